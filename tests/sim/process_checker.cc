#include "sim/process_checker.h"

#include <algorithm>

#include "gpl/core/service.h"

namespace gpl::sim {

namespace {

std::string name_of(const ProcessKey& key) {
  return "attempt " + std::to_string(key.fence.attempt.value) + "." +
         std::to_string(key.fence.task.value) + " on peer " + std::to_string(key.peer.value);
}

bool share_device(const Allocation& one, const Allocation& other) {
  return std::any_of(one.devices.begin(), one.devices.end(), [&](const DeviceClaim& claim) {
    return std::any_of(other.devices.begin(), other.devices.end(),
                       [&](const DeviceClaim& another) { return claim.device == another.device; });
  });
}

}  // namespace

void ProcessChecker::began(const ProcessKey& key, const AttemptOrder& order) {
  const JobId job = order.job;
  const TaskId task = key.fence.task;
  world_.count(Figure::attempts_run);
  if (*order.description.caller_site != CallerSite::none) calls_.insert(key.fence);
  if (!order.slot.is_default()) world_.count(Figure::attempts_run_ahead);
  if (!begun_.insert(key.fence).second) return world_.violate(name_of(key) + " is started twice");
  ProcessKey& last = last_runs_[{job, task}];
  if (forbids_repeats_ && last.peer != PeerId{}) check_repeat(last, order);
  if (const auto former = former_ids_.find(key.peer); last.fence < key.fence)
    last = {former != former_ids_.end() ? former->second : key.peer, key.fence};
  const bool is_replaceable =
      is_service(order.description) && order.description.on_loss != OnLoss::retry;
  const auto place =
      running_.emplace(key, Process{job, task, order.allocation, *order.slot, is_replaceable})
          .first;
  for (const auto& [other_key, other] : running_)
    if (other_key != key) beside(key, place->second, other_key, other);
}

void ProcessChecker::check_repeat(const ProcessKey& last, const AttemptOrder& order) {
  const JobDescription& job = order.description;
  // A gang's node also runs again because of the others.
  if (is_gang(job) || job.on_loss == OnLoss::retry || job.on_loss == OnLoss::restart) return;
  if (const auto end = ends_.find(last); end != ends_.end()) {
    const Outcome& outcome = end->second.second;
    // A requeue also applies to an attempt whose exit has not been reported yet.
    const bool may_retry =
        (job.retries > 0 && outcome != Outcome{Exited{0}}) ||
        (*job.spec.batch && *(*job.spec.batch)->requeue == RequeuePolicy::allowed);
    if (!std::holds_alternative<Lost>(outcome) && (may_retry || interrupted_.contains(last.fence)))
      return;
  }
  world_.violate("the task of " + name_of(last) + " runs again, which its job does not allow");
}

void ProcessChecker::signalled(PeerId peer) {
  for (const auto& [key, end] : ends_)
    if (key.peer == peer && world_.now() - end.first < millis(1100)) interrupted_.insert(key.fence);
}

void ProcessChecker::beside(const ProcessKey& key, const Process& process,
                            const ProcessKey& other_key, const Process& other) {
  const bool is_replacement =
      other.is_replaceable &&
      (key.peer != other_key.peer || other.ending || outgoing_.contains(other_key.fence.placing()));
  if (process.job == other.job && process.task == other.task && !is_replacement) {
    if (!other.excused) {
      world_.violate("task " + std::to_string(process.task.value) + " of job " +
                     std::to_string(process.job.value) + " runs twice at once: " + name_of(key) +
                     " beside " + name_of(other_key));
      return;
    }
    if (!nobodies_.contains(other_key.peer))
      overlaps_.push_back({other_key, process.job, process.task});
  } else if (key.peer == other_key.peer && key.fence.epoch == other_key.fence.epoch &&
             (process.slot == other_key.fence.attempt || other.slot == key.fence.attempt ||
              (process.slot != AttemptId{} && process.slot == other.slot))) {
    world_.violate("a slot has two processes: " + name_of(key) + " and " + name_of(other_key));
  } else if (key.peer == other_key.peer && share_device(process.allocation, other.allocation)) {
    world_.violate("a device of peer " + std::to_string(key.peer.value) +
                   " has two processes: " + name_of(key) + " and " + name_of(other_key));
  }
}

const ProcessKey* ProcessChecker::last_run(JobId job, TaskId task) const {
  const auto found = last_runs_.find({job, task});
  return found != last_runs_.end() ? &found->second : nullptr;
}

bool ProcessChecker::locked(PeerId peer, const Allocation& allocation) const {
  return std::any_of(running_.begin(), running_.end(), [&](const auto& one) {
    const auto& [key, process] = one;
    return key.peer == peer && (process.excused || process.ending) &&
           share_device(process.allocation, allocation);
  });
}

void ProcessChecker::ended(const ProcessKey& key, const Outcome& outcome) {
  // An attempt that only waited in a keeper that is gone can still start in the next one.
  if (running_.erase(key) > 0 && forbids_repeats_) ends_.try_emplace(key, world_.now(), outcome);
  if (const auto* exited = std::get_if<Exited>(&outcome)) exits_[key.fence] = exited->code;
}

void ProcessChecker::told_exit(const Fence& fence, int code) {
  const auto exit = exits_.find(fence);
  if (exit == exits_.end() || exit->second != code)
    world_.violate("attempt " + std::to_string(fence.attempt.value) + "." +
                   std::to_string(fence.task.value) + " is said to have exited with " +
                   std::to_string(code) + ", and has not");
}

void ProcessChecker::excuse(const ProcessKey& key) {
  if (const auto found = running_.find(key); found != running_.end()) found->second.excused = true;
}

void ProcessChecker::left_behind(PeerId peer, PeerId nobody) {
  nobodies_.insert(nobody);
  former_ids_[nobody] = peer;
  std::map<ProcessKey, Process> running;
  for (auto& [key, process] : running_)
    running.emplace(key.peer == peer ? ProcessKey{nobody, key.fence} : key, std::move(process));
  running_ = std::move(running);
  silence(peer);
}

void ProcessChecker::lease_over(const PlacingName& placing) {
  for (const auto& [key, process] : running_)
    if (key.fence.placing() == placing && !process.excused)
      world_.violate(name_of(key) + " runs, and the leader has counted its lease as over");
}

void ProcessChecker::ending(const ProcessKey& key) {
  interrupted_.insert(key.fence);
  if (const auto found = running_.find(key); found != running_.end()) found->second.ending = true;
}

void ProcessChecker::silence(PeerId peer) {
  std::erase_if(overlaps_, [&](const Overlap& o) { return o.excused.peer == peer; });
}

void ProcessChecker::retired(PeerId peer) {
  nobodies_.insert(peer);
  silence(peer);
}

std::optional<std::string> ProcessChecker::unreported(const ClusterState& state) const {
  for (const auto& overlap : overlaps_) {
    const auto* job = state.find_job(overlap.job);
    if (job == nullptr) continue;
    if (!std::binary_search(job->overlaps.begin(), job->overlaps.end(), overlap.task))
      return "task " + std::to_string(overlap.task.value) + " of job " +
             std::to_string(overlap.job.value) + " ran twice at once (" + name_of(overlap.excused) +
             " ran on), and nobody was told";
  }
  return std::nullopt;
}

std::optional<std::string> ProcessChecker::find_mismatch(const ClusterState& state) const {
  for (const auto& [key, process] : running_)
    if (state.find_peer(key.peer) != nullptr && state.find_under_way(key.fence) == nullptr)
      return name_of(key) + " runs without an assignment";
  for (const PeerId peer : state.peers())
    for (const AttemptId id : state.placed_on(peer))
      if (const ProcessKey key{peer, attempt_of(*state.find_placed(id))}; !running_.contains(key))
        return name_of(key) + " has no process";
  return std::nullopt;
}

}  // namespace gpl::sim
