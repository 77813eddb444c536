#include "peer/results/last_copies.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "gpl/core/consumers.h"
#include "gpl/core/text.h"
#include "peer/base/task_ranges.h"

namespace gpl::peer {
namespace {

std::string name_of_copy(const JobRecord& job, CopyKind kind, std::vector<TaskRange> tasks) {
  if (kind == CopyKind::inputs)
    return std::string(job.has_ended() || job.description->spec.secrets.empty()
                           ? "the input files"
                           : "the input files and secrets") +
           " of " + name_of_job(job.id);
  const char* what = kind == CopyKind::output       ? "the output of "
                     : kind == CopyKind::checkpoint ? "the checkpoint of "
                                                    : "output files of ";
  return what + describe_tasks(job, merge_task_ranges(std::move(tasks)));
}

/// Whether an unfinished job takes an input from this one. A running one may start again.
bool has_consumer(const ClusterState& state, JobId producer) {
  if (!state.has_dependents(producer)) return false;
  for (const JobRecord* job = state.job_after(producer); job != nullptr;
       job = state.job_after(job->id))
    if (!job->has_ended() && consumes(*job, producer)) return true;
  return false;
}

}  // namespace

void LastCopies::add(const ClusterState& state, const JobRecord& job) {
  std::map<CopyKind, std::vector<TaskRange>> lost;
  for (const CopyItem& item : copy_items(state, job)) {
    const HandOverState progress = hand_over_state(state, item, self_);
    if (progress == HandOverState::done) continue;
    TaskId task = item.tasks.first;
    const auto is_here = [&](TaskId each) {
      const Holding holding = replicator_->holding(item, each);
      return holding != Holding::absent && holding != Holding::arriving;
    };
    while (task <= item.tasks.last && !is_here(task)) ++task.value;
    if (task > item.tasks.last) continue;
    count_ += item.tasks.count();
    outlook_ = outlook_ == HandOverState::done ? progress : std::min(outlook_, progress);
    // The item with all files includes these.
    if (item.kind != CopyKind::files && !has_other_holder(state, item, self_))
      lost[item.kind].push_back(item.tasks);
  }
  if (lost.empty()) return;
  const bool is_consumed = has_consumer(state, job.id);
  for (auto& [kind, tasks] : lost) {
    const std::string name = name_of_copy(job, kind, std::move(tasks));
    losses_[job.id][kind] = name;
    if (kind != CopyKind::output && (!job.has_ended() || is_consumed))
      needed_[job.id][kind] = name + (job.has_ended() ? ", which another job needs" : "");
  }
}

void LastCopies::add_unrecorded(JobId job, CopyKind kind) {
  losses_[job][kind] = (kind == CopyKind::output ? "the logs of " : "the results of ") +
                       name_of_job(job) + " that are stored here";
}

void LastCopies::add_unreported(JobId job, CopyKind kind) {
  add_unrecorded(job, kind);
  if (kind != CopyKind::output) needed_[job][kind] = losses_[job][kind];
  ++count_;
  outlook_ = HandOverState::awaited;
}

void LastCopies::exclude_salvaged(const std::set<JobId>& with_output) {
  for (auto& [job, kinds] : losses_) {
    for (const CopyKind kind : {CopyKind::files, CopyKind::all_files, CopyKind::checkpoint})
      kinds.erase(kind);
    if (with_output.contains(job)) kinds.erase(CopyKind::output);
  }
  std::erase_if(losses_, [](const auto& job) { return job.second.empty(); });
}

std::vector<std::string> LastCopies::describe(const Losses& losses) {
  constexpr std::size_t max_named_jobs = 5;
  std::vector<std::string> lines;
  std::size_t named = 0;
  for (auto at = losses.rbegin(); at != losses.rend() && named < max_named_jobs; ++at, ++named)
    for (const auto& [kind, line] : at->second) lines.push_back(line);
  if (named < losses.size())
    lines.push_back("data of " + counted(losses.size() - named, "older job"));
  return lines;
}

}  // namespace gpl::peer
