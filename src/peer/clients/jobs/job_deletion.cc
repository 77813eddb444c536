#include "peer/clients/jobs/job_deletion.h"

#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>
#include <vector>

#include "gpl/core/consumers.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::peer {
namespace {

std::string marker_name(const wire::ForgetJob& request) {
  return std::to_string(request.job.value) + (request.everything ? ".everything" : "");
}

Status write_marker(const std::string& directory, const std::string& name) {
  if (Status made = posix::make_folders(directory, 0700); !made.ok()) return made;
  const Result<posix::Fd> opened = posix::open_folder(directory);
  if (!opened.ok()) return opened.error();
  return posix::replace_file_at(opened.value().get(), name, "", posix::Durability::synced);
}

}  // namespace

JobDeletion::JobDeletion(const LocalPeer& local, Cluster& cluster, Storage& storage,
                         ResultStore& results, Execution& execution)
    : local_(local),
      cluster_(cluster),
      storage_(storage),
      results_(results),
      execution_(execution) {
  cluster.events().tick.subscribe(ticket_, [this] { resume_postponed(); });
  const Result<posix::Fd> opened = posix::open_folder(directory());
  const auto names = opened.ok() ? posix::names_in(opened.value().get()) : opened.error();
  if (!names.ok()) return;  // no deletion was ever postponed
  for (const std::string& name : names.value()) {
    JobId job;
    std::from_chars(name.data(), name.data() + name.size(), job.value);
    if (name == marker_name({job, true})) postponed_[job].everything = true;
    if (name == marker_name({job, false})) postponed_.try_emplace(job);
  }
}

bool JobDeletion::request(const wire::ForgetJob& request, Done done) {
  if (knows_all_jobs() && find_consumer(request.job, request.job) == JobId{})
    return remove(request, std::move(done));
  storage_.pool().ask(
      ticket_,
      [path = directory(), name = marker_name(request)] { return write_marker(path, name); },
      [this, request, done = std::move(done)](const Status& written) {
        if (written.ok()) postponed_[request.job].everything |= request.everything;
        done(written);
      });
  return true;
}

/// After a restart without a leader, the state is that of the last snapshot.
bool JobDeletion::knows_all_jobs() const {
  return cluster_.replicated().known_state() != nullptr && cluster_.consensus().has_caught_up();
}

/// Returns the first unfinished job from `first` on that has an input from `producer`, or JobId{}.
JobId JobDeletion::find_consumer(JobId producer, JobId first) const {
  const ClusterState* state = cluster_.replicated().known_state();
  if (!state->has_dependents(producer)) return {};
  const JobId before{std::max(first, producer).value - 1};
  for (const JobRecord* job = state->job_after(before); job != nullptr;
       job = state->job_after(job->id))
    if (!job->has_ended() && consumes(*job, producer)) return job->id;
  return {};
}

bool JobDeletion::remove(const wire::ForgetJob& request, Done done) {
  const LocalAttempts& attempts = storage_.attempts();
  if (!attempts.complete() || !storage_.trees().is_restored()) return false;
  std::vector<Fence> uncollected;
  for (const Fence& fence : attempts.of(request.job))
    if (const LocalAttempt& attempt = *attempts.find(fence);
        attempt.outcome && attempt.ran_on == PeerId{} && !attempt.collected) {
      if (!attempt.not_collected) return false;
      uncollected.push_back(fence);
    }
  execution_.replicator().abandon(request.job, false);
  results_.remove_job(request.job, uncollected,
                      ticket_.guard([this, request, done = std::move(done)](const Status& removed) {
                        removed.ok() ? release_trees(request, done) : done(removed);
                      }));
  return true;
}

void JobDeletion::release_trees(const wire::ForgetJob& request, const Done& done) {
  std::vector<ContentId> trees;
  if (const JobRecord* job = cluster_.replicated().known_job(request.job)) {
    if (request.everything) trees = trees_of(*job->description);
    for (const ContentId& tree : job->checkpoint_trees()) trees.push_back(tree);
  }
  // A job that has just ended may have resumed from one of these checkpoints.
  storage_.input_pins().unpin_ended();
  execution_.replicator().abandon(request.job, false);  // It must see the pins gone.
  if (request.everything) execution_.ended().discard_job(request.job);
  // No record names the copies of a job's inputs, and other jobs may keep all of its own trees.
  const bool has_copies = request.everything && storage_.input_pins().take_fetch(request.job);
  storage_.trees().free(request.job, std::move(trees), ticket_.guard([this, has_copies, done] {
    has_copies ? erase_copies(done) : done(success());
  }),
                        request.everything);
}

void JobDeletion::erase_copies(const Done& done) {
  storage_.data().collect(DataSets::Need::erasure, ticket_.guard([done] { done(success()); }));
}

void JobDeletion::resume_postponed() {
  if (postponed_.empty() || !knows_all_jobs()) return;
  for (auto at = postponed_.begin(); at != postponed_.end();) {
    const JobId job = at->first;
    const auto removed = [this, job](const Status& status) {
      if (!status.ok())
        return local_.note("cannot delete the files of " + name_of_job(job) + ": " +
                           status.error().message);
      for (const bool everything : {false, true})
        ::unlink((directory() + "/" + marker_name({job, everything})).c_str());
    };
    at->second.consumer = find_consumer(job, at->second.consumer);
    const bool has_started =
        at->second.consumer == JobId{} && remove({job, at->second.everything}, removed);
    at = has_started ? postponed_.erase(at) : std::next(at);
  }
}

}  // namespace gpl::peer
