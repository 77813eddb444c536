#include "peer/execution/ended_attempts.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "gpl/artifact/made_directories.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/loss_reason.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/session_edits.h"
#include "gpl/posix/fd.h"
#include "peer/base/job_news.h"
#include "peer/results/stranded_results.h"

namespace gpl::peer {
namespace {

constexpr std::size_t attempts_a_turn = 100;  // each may cost some system calls

/// Returns the job that the attempt belongs to, or JobId{}. It may search the whole history.
JobId find_job_of(const ClusterState& state, const ResultStore& results, const Fence& attempt) {
  if (const PlacedTasks* placed = state.find_under_way(attempt)) return placed->job;
  for (const JobId job : results.jobs())
    if (results.find(job, attempt) != nullptr) return job;
  for (const auto& [number, job] : state.ends())
    for (const StoredTasks& row : state.stored(job, TaskRange{attempt.task, attempt.task}))
      if (row.placing == attempt.placing()) return job;
  return {};
}

bool attempt_has(const std::string& attempt, const char* name) {
  return ::access((attempt + "/" + name).c_str(), F_OK) == 0;
}

/// Whether `work` started with files, so that it is empty only if the job deleted them.
bool started_with_files(const std::string& attempt) {
  if (!attempt_has(attempt, "staged") || !attempt_has(attempt, "work")) return false;
  if (!attempt_has(attempt, attempt::AttemptFolder::overlay_name)) return true;
  const auto folder = attempt::AttemptFolder::open(attempt);
  const auto mark = folder.ok() ? folder.value().staged() : folder.error();
  return !mark.ok() || !mark.value() || !mark.value()->upper.empty();
}

/// Puts an empty file in the place of `work`. A later job that has stored this path then fails to
/// write below it, instead of losing its files. Returns false while the keeper still has the copy.
bool block_work_path(const std::string& attempt) {
  if (!attempt_has(attempt, "files")) return true;
  const std::string work = attempt + "/work";
  // A copy that is reused takes `staged` along, and leaves an empty directory.
  if (!attempt_has(attempt, "staged")) ::rmdir(work.c_str());
  return posix::Fd(::open(work.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600)).valid();
}

/// A collection that is repeated after a crash must not take that file for the job's copy.
void unblock_work_path(const std::string& attempt) {
  const std::string work = attempt + "/work";
  if (struct stat status{}; ::lstat(work.c_str(), &status) == 0 && S_ISREG(status.st_mode))
    ::unlink(work.c_str());
}

}  // namespace

EndedAttempts::EndedAttempts(const Dependencies& deps, ClusterEvents& events,
                             std::size_t max_delivered_jobs)
    : deps_(deps), max_delivered_jobs_(max_delivered_jobs) {
  events.job_forgotten.subscribe(ticket_, [this](JobId job) { forgotten(job); });
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) { look_at_all(); });
  events.tick.subscribe(ticket_, [this] { look(); });
}

void EndedAttempts::look() {
  due_.merge(deps_.attempts.take_changed_ends());
  due_.merge(later_);
  if (!next_turn_.pending()) look_at_some();
}

void EndedAttempts::look_at_all() {
  for (const Fence& fence : deps_.attempts.all()) due_.insert(due_.end(), fence);
  look();
}

void EndedAttempts::forgotten(JobId job) {
  for (const Fence& fence : deps_.attempts.of(job)) due_.insert(fence);
  if (!due_.empty() && !next_turn_.pending())
    next_turn_ = deps_.local.loop.after({}, [this] { look_at_some(); });
}

void EndedAttempts::look_at_some() {
  if (deps_.replicated.known_state() == nullptr || !deps_.attempts.complete()) return;
  for (std::size_t count = 0; count < attempts_a_turn && !due_.empty(); ++count)
    look_at(due_.extract(due_.begin()).value());
  if (!due_.empty()) next_turn_ = deps_.local.loop.after({}, [this] { look_at_some(); });
}

/// Not before the state is known: it tells which jobs are forgotten.
void EndedAttempts::look_at(const Fence& fence) {
  const ClusterState* state = deps_.replicated.known_state();
  const LocalAttempt* attempt = deps_.attempts.find(fence);
  if (attempt == nullptr) return;
  if (state == nullptr || !deps_.attempts.complete()) {
    later_.insert(fence);
    return;
  }
  // A power cut has taken its launch spec, so the keeper does not know the job.
  if (attempt->job == JobId{}) {
    if (fence.attempt >= state->next_attempt()) return static_cast<void>(later_.insert(fence));
    deps_.attempts.identify(fence, find_job_of(*state, deps_.results, fence));
  }
  const bool is_copy = attempt->ran_on != PeerId{};
  if (!deps_.local.is_ephemeral && is_stranded_uncollected(*state, deps_.results, *attempt)) {
    later_.insert(fence);
    if (!attempt->outcome || collecting_.contains(fence)) return;
    JobRecord unknown;
    unknown.id = attempt->job;
    unknown.description = std::make_shared<const JobDescription>();
    return collect(*attempt, unknown);
  }
  if (is_forgotten(*state, attempt->job)) {
    // The leader may not have heard of files that are kept here: they go when space is needed.
    if (is_copy || (attempt->outcome && !deps_.results.has_kept(attempt->job, fence)))
      discard(fence);
    return;
  }
  if (!attempt->outcome) return;
  const JobRecord* job = state->find_job(attempt->job);
  if (attempt->is_adopted && job != nullptr && is_service(*job->description))
    drop_old_replicas(job->id, fence.task);
  if (is_copy) return;
  if (attempt->outcome_taken && deps_.handover.is_adopted(fence))
    return deps_.watch.is_watched(fence) ? static_cast<void>(later_.insert(fence)) : discard(fence);
  if (job == nullptr || !attempt->collected) later_.insert(fence);
  if (job == nullptr) return;
  if (awaits_checkpoint(*attempt, *job)) return;
  if (attempt->outcome_taken) checkpointed_.erase(fence);
  if (attempt->collected)
    report(fence);
  else if (!collecting_.contains(fence))
    collect(*attempt, *job);
  if (std::holds_alternative<Array>(job->description->shape)) drop_if_empty(fence);
  if (is_service(*job->description)) drop_old_replicas(job->id, fence.task);
}

/// A replica may restart for months. An old attempt stays only if it has the newest version of a
/// file.
void EndedAttempts::drop_old_replicas(JobId job, TaskId task) {
  constexpr std::size_t kept_attempts = 5;
  std::vector<Fence> ended = deps_.attempts.of(job);
  std::erase_if(ended, [&](const Fence& fence) {
    const LocalAttempt& attempt = *deps_.attempts.find(fence);
    return fence.task != task ||
           !(attempt.outcome_taken || (attempt.is_adopted && attempt.outcome));
  });
  ended.resize(ended.size() - std::min(ended.size(), kept_attempts));
  if (ended.empty()) return;
  const std::set<Fence> needed = deps_.results.with_newest_files(job, task);
  for (const Fence& fence : ended) {
    const LocalAttempt& attempt = *deps_.attempts.find(fence);
    if (!attempt.collected || needed.contains(fence)) continue;
    if (attempt.is_adopted) deps_.results.remove(job, fence);
    discard(fence);
  }
}

/// There may be millions of tasks that write and make nothing: all of them is in the state.
void EndedAttempts::drop_if_empty(const Fence& fence) {
  const LocalAttempt* attempt = deps_.attempts.find(fence);
  if (attempt != nullptr && attempt->outcome_taken && attempt->collected &&
      attempt->output_complete && attempt->out_bytes == 0 && attempt->err_bytes == 0 &&
      deps_.results.find(attempt->job, fence) == nullptr) {
    deps_.attempts.retain_times(*attempt);
    discard(fence);
  }
}

/// The checkpoint is taken from `work`. This repeats the condition under which Worker asks for one.
bool EndedAttempts::awaits_checkpoint(const LocalAttempt& attempt, const JobRecord& job) const {
  return takes_checkpoints(job) && attempt.started_at && !checkpointed_.contains(attempt.fence) &&
         deps_.replicated.known_state()->find_under_way(attempt.fence) != nullptr &&
         (!std::holds_alternative<Lost>(*attempt.outcome) || has_last_save(attempt.fence));
}

bool EndedAttempts::has_last_save(const Fence& fence) const {
  const auto folder = attempt::AttemptFolder::open(
      attempt::AttemptFolder::path_of(deps_.local.attempts_folder(), fence));
  return folder.ok() && folder.value().has_intact_last_save();
}

void EndedAttempts::checkpoint_saved(const Fence& fence) {
  if (deps_.attempts.find(fence) == nullptr) return deps_.saved(fence, {});
  checkpointed_.insert(fence);
  look_at(fence);
}

bool EndedAttempts::has_begun_collecting(const Fence& fence) const {
  const std::string directory =
      attempt::AttemptFolder::path_of(deps_.local.attempts_folder(), fence);
  return checkpointed_.contains(fence) || ::access((directory + "/files").c_str(), F_OK) == 0 ||
         ::access((directory + "/collected").c_str(), F_OK) == 0;
}

/// Returns why the attempt's files may have lost data before they get a manifest, or "".
std::string EndedAttempts::doubt_about(const LocalAttempt& attempt) const {
  const std::string& name = deps_.local.identity.name;
  const AttemptResults* known = deps_.results.find(attempt.job, attempt.fence);
  if (attempt.outcome_taken && known != nullptr && !known->has_manifest)
    return "the output files cannot be verified, because their manifest on " + name +
           " is missing or damaged";
  // The state has the earlier incarnation until the attempts that ended in it have been reported.
  // The new keeper may report a lost attempt later than that.
  const PeerRecord* self = deps_.replicated.known_state()->find_peer(deps_.local.identity.peer);
  const bool ended_before_reboot = !attempt.outcome_taken && self != nullptr &&
                                   deps_.keeper.hello() &&
                                   self->life != life_of(deps_.keeper.hello()->instance);
  const auto* lost = std::get_if<Lost>(&*attempt.outcome);
  if (!ended_before_reboot && (lost == nullptr || !lost->why.starts_with(attempt::lost_in_reboot)))
    return "";
  const auto folder = attempt::AttemptFolder::open(
      attempt::AttemptFolder::path_of(deps_.local.attempts_folder(), attempt.fence));
  if (folder.ok() && folder.value().is_synced()) return "";
  return "the output files may be incomplete, because " + name +
         " restarted before they were written to disk";
}

void EndedAttempts::collect(const LocalAttempt& attempt, const JobRecord& job) {
  const JobDescription& description = *job.description;
  const Fence fence = attempt.fence;
  // An earlier process may have written the manifest of an unreported attempt without syncing it.
  const AttemptResults* known = deps_.results.find(attempt.job, fence);
  if (known != nullptr && attempt.outcome_taken && (known->has_manifest || job.rules->has_no_rows))
    return deps_.attempts.collected(fence);
  const StagingMode mode = description.spec.staging;
  // The keeper of a job without rows recorded no sync, so its files are trusted as they are.
  const bool is_checked = mode != StagingMode::none &&
                          (attempt.started_at || std::holds_alternative<Lost>(*attempt.outcome)) &&
                          !job.rules->has_no_rows;
  std::string doubt = is_checked ? doubt_about(attempt) : "";
  // A power cut can take the names of the files too. For a lost attempt, its outcome says enough.
  const bool may_have_lost_all = !doubt.empty() &&
                                 !std::holds_alternative<Lost>(*attempt.outcome) &&
                                 deps_.replicated.known_state()->find_under_way(fence) != nullptr;
  const std::string path = attempt::AttemptFolder::path_of(deps_.local.attempts_folder(), fence);
  if (known == nullptr && !may_have_lost_all && mode != StagingMode::none &&
      deps_.staging.made_nothing(fence, layout_of(description.spec).directory) &&
      (description.tree.empty() || !started_with_files(path))) {
    deps_.attempts.collected(fence, true);
    return report(fence);
  }
  unblock_work_path(path);
  collecting_.insert(fence);
  clearing_.insert(fence);
  deps_.staging.collect(
      attempt.job, attempt.task, fence, mode,
      [this,
       request = ManifestRequest{job.id, fence, description.spec.outputs, std::move(doubt),
                                 is_dev_session(description.spec)},
       may_have_lost_all](const Result<std::vector<wire::ResultFile>>& files,
                          const ContentId& copy) {
        if (!copy.empty()) deps_.keeper.send(wire::to_keeper::TakeCopy{request.attempt, copy});
        if (files.ok()) return seal(request, may_have_lost_all || !files.value().empty());
        clearing_.erase(request.attempt);
        finish(request.attempt, files.error());
      },
      [this, fence] { cleared(fence); }, description.tree.empty(), layout_of(description.spec));
}

void EndedAttempts::seal(ManifestRequest request, bool needs_manifest) {
  const Fence fence = request.attempt;
  if (!needs_manifest) {
    const auto folder = attempt::AttemptFolder::open(
        attempt::AttemptFolder::path_of(deps_.local.attempts_folder(), fence));
    const auto left_out = folder.ok() ? folder.value().left_out() : folder.error();
    if (!left_out.ok() ||
        (left_out.value().empty() && folder.value().removed().value_or({}).empty() &&
         artifact::read_made_directories(folder.value().descriptor()).empty()))
      return finish(fence, success());
  }
  deps_.results.seal(std::move(request),
                     ticket_.guard([this, fence](const Status& sealed) { finish(fence, sealed); }));
}

/// After a failure the files stay where they are, and the collection is repeated. The outcome is
/// reported anyway, because a full disk must not hold up the job's dependents and resources.
void EndedAttempts::finish(const Fence& fence, const Status& status) {
  collecting_.erase(fence);
  if (status.ok()) {
    deps_.attempts.collected(fence);
  } else {
    deps_.local.note(status.error().message);
    deps_.attempts.not_collected(fence, status.error());
    later_.insert(fence);
  }
  report(fence);
  if (to_discard_.erase(fence) > 0) discard(fence);
}

void EndedAttempts::report(const Fence& fence) {
  const LocalAttempt* attempt = deps_.attempts.find(fence);
  if (attempt == nullptr || attempt->outcome_taken) return;
  const TaskResults results = results_of(*attempt);
  if (!deps_.local.is_ephemeral || (results == TaskResults{} && !deps_.handover.has(fence)))
    return deps_.saved(fence, results);
  // Files that are collected after the report would never be handed over.
  const ClusterState* state = deps_.replicated.known_state();
  if (!attempt->collected && (state == nullptr || !may_skip_handover(*state, fence))) return;
  const bool has_manifest = deps_.results.find(attempt->job, fence) != nullptr;
  deps_.handover.add(attempt->job, {fence, output_bytes(*attempt), has_manifest}, results);
}

void EndedAttempts::handed_over(const Fence& fence, TaskResults results) {
  // No listing may name this worker as a holder once it is free to leave.
  if (const LocalAttempt* attempt = deps_.attempts.find(fence);
      attempt != nullptr && *results.holder != PeerId{})
    deps_.results.remove(attempt->job, fence);
  deps_.saved(fence, results);
}

std::uint64_t EndedAttempts::output_bytes(const LocalAttempt& attempt) const {
  if (attempt.output_complete) return attempt.out_bytes + attempt.err_bytes;
  // The keeper has not sent the final sizes.
  const auto folder = attempt::AttemptFolder::open(
      attempt::AttemptFolder::path_of(deps_.local.attempts_folder(), attempt.fence));
  if (!folder.ok()) return 0;
  return folder.value().output_bytes("stdout") + folder.value().output_bytes("stderr");
}

TaskResults EndedAttempts::results_of(const LocalAttempt& attempt) const {
  const Fence& fence = attempt.fence;
  TaskResults left;
  left.has_output = output_bytes(attempt) > 0;
  if (const AttemptResults* results = deps_.results.find(attempt.job, fence)) {
    left.has_files = true;
    std::uint64_t bytes = 0;
    for (const wire::ResultFile& file : results->files) bytes += file.size_bytes;
    for (std::uint8_t size_class = 1; size_class <= max_size_class; ++size_class)
      if (bytes >= bytes_of_size_class(size_class)) left.size_class = size_class;
    left.has_declared_files = std::ranges::any_of(results->files, [](const wire::ResultFile& file) {
      return *file.stored && file.stored->value().is_declared;
    });
  }
  left.has_files = left.has_files || attempt.not_collected.has_value();
  return left;
}

/// Nothing but what is kept is left in its folder, which may go if it was to.
void EndedAttempts::cleared(const Fence& fence) {
  clearing_.erase(fence);
  if (to_discard_.erase(fence) > 0) return discard(fence);
  block_work(fence, 0);
}

/// The keeper does not report when it has taken a copy, so this tries at growing intervals.
void EndedAttempts::block_work(const Fence& fence, int tries) {
  constexpr int max_tries = 12;
  deps_.results.pool().ask(
      ticket_,
      [path = attempt::AttemptFolder::path_of(deps_.local.attempts_folder(), fence)] {
        return block_work_path(path);
      },
      [this, fence, tries](bool is_done) {
        if (is_done || tries == max_tries) return static_cast<void>(blocking_.erase(fence));
        blocking_[fence] = deps_.local.loop.after(
            milliseconds(5 << tries), [this, fence, tries] { block_work(fence, tries + 1); });
      });
}

void EndedAttempts::discard(const Fence& fence) {
  if (deps_.mirrors.has(fence)) return deps_.mirrors.discard(fence);
  if (clearing_.contains(fence) || collecting_.contains(fence)) {
    to_discard_.insert(fence);
    return;
  }
  checkpointed_.erase(fence);
  if (const LocalAttempt* attempt = deps_.attempts.find(fence))
    deps_.results.remove(attempt->job, fence);
  deps_.handover.forget(fence);
  deps_.records.remove(fence);
  deps_.keeper.send(wire::to_keeper::Discard{fence});
  deps_.attempts.discarded(fence);
}

void EndedAttempts::discard_job(JobId job) {
  deps_.replicator.abandon(job, true);
  for (const Fence& fence : deps_.attempts.of(job)) discard(fence);
  deps_.records.erase_removed();
  deps_.mirrors.syncs().records().flush();
}

void EndedAttempts::delivered(JobId job) {
  const JobRecord* record = deps_.replicated.known_job(job);
  // Attaching to a spawned call shows only a summary of its value.
  if (record != nullptr && is_irreplaceable({.kind = output_kind(*record)})) return;
  std::deque<JobId>& jobs =
      record != nullptr && record->description->spec.calls ? delivered_calls_ : delivered_;
  if (std::ranges::find(jobs, job) == jobs.end()) jobs.push_back(job);
  if (jobs.size() <= max_delivered_jobs_) return;
  const JobId oldest = jobs.front();
  jobs.pop_front();
  deps_.replicator.expire_output(oldest);
  for (const Fence& fence : deps_.attempts.of(oldest)) expired_.push_back(fence);
  if (!next_expiry_.pending()) discard_expired();
}

void EndedAttempts::discard_expired() {
  for (std::size_t count = 0; count < attempts_a_turn && !expired_.empty(); ++count) {
    const Fence fence = expired_.front();
    expired_.pop_front();
    const LocalAttempt* attempt = deps_.attempts.find(fence);
    if (attempt != nullptr && attempt->collected && !deps_.watch.is_watched(fence) &&
        ((attempt->ran_on != PeerId{} && !attempt->is_adopted) ||
         deps_.results.find(attempt->job, fence) == nullptr))
      discard(fence);
  }
  if (!expired_.empty()) next_expiry_ = deps_.local.loop.after({}, [this] { discard_expired(); });
}

}  // namespace gpl::peer
