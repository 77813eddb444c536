#include "core/state/run_records.h"

#include <algorithm>
#include <map>
#include <utility>

#include "core/state/state_change.h"

namespace gpl {
namespace {

bool has_run_record(const JobRecord& job) { return !job.rules->has_no_run_record; }

AttemptSetup describe_setup(const State& state, const PlacedTasks& placed) {
  const PeerOffer& offer = state.peers.find(placed.peer)->offer;
  const Requirement& requirement = state.jobs.find(placed.job)->description->requirement;
  const Allocation& allocation =
      (waits_in_slot(placed) ? *find_slot_holder(state, placed.slot_name()) : placed).granted();
  AttemptSetup setup{offer.name};
  for (const DeviceClaim& claim : allocation.devices) {
    const Accelerator* card = find_device(offer.accelerators, claim.device);
    setup.gpus.push_back(card != nullptr ? card->name
                                         : device_id(claim.device.kind, claim.device.index));
    if (card == nullptr) continue;
    setup.driver = card->driver;
    for (const Partition& slice : card->partitions)
      if (slice.uuid == claim.device.slice) setup.gpus.back() += " " + slice.profile;
  }
  if (requirement.python || *requirement.locked) return setup;
  setup.environment = allocation.environment;
  const auto found =
      std::ranges::find(offer.environments, allocation.environment, &PythonEnvironment::root);
  if (found == offer.environments.end()) return setup;
  setup.python_version = found->python_version;
  for (const auto& [name, build] : found->frameworks)
    setup.frameworks.push_back(name + " " + build.version);
  return setup;
}

/// Groups the tasks of one job by setup. A task of a gang array has the setup of each node.
class SetupCollector {
 public:
  SetupCollector(const JobRecord& job, RunRecord& record) : job_(job), record_(record) {
    for (const AttemptSetup& setup : *job.setups) record.setups.push_back({setup});
  }

  void add(TaskRange tasks, std::uint32_t setup, PeerId worker) {
    if (setup > job_.setups->size()) return;
    std::vector<TaskRange>& ranges = record_.setups[setup > 0 ? setup - 1 : plain(worker)].tasks;
    tasks = array_tasks_of(tasks);
    const auto next = std::ranges::upper_bound(ranges, tasks.first, {}, &TaskRange::first);
    if (next != ranges.begin() && next[-1].last.value + 1 >= tasks.first.value)
      next[-1].last = std::max(next[-1].last, tasks.last);
    else if (++range_count_ <= RunRecord::max_ranges)
      ranges.insert(next, tasks);
    else
      record_.is_truncated = true;
  }

 private:
  /// Returns the position of the setup that has only the worker's name.
  std::size_t plain(PeerId worker) {
    const auto [at, is_new] = plain_.try_emplace(worker, record_.setups.size());
    if (is_new) {
      const auto named = std::ranges::find(*job_.attempt_peers, worker, &JobWorker::id);
      record_.setups.push_back({{named != job_.attempt_peers->end() ? named->name : ""}});
    }
    return at->second;
  }

  const JobRecord& job_;
  RunRecord& record_;
  std::map<PeerId, std::size_t> plain_;
  std::size_t range_count_ = 0;
};

}  // namespace

namespace run_records {

void collect_setups(const State& state, const JobRecord& job, RunRecord& record) {
  SetupCollector collector(job, record);
  std::map<TaskId, const PlacedTasks*> running;
  for_each_of(state.index.by_job, job.id, [&](AttemptId id) {
    if (const PlacedTasks* placed = state.placed.find(id); placed->begun)
      running[placed->begun->task] = placed;
  });
  auto next = running.begin();
  const auto add_running = [&] {
    collector.add({next->first, next->first}, *next->second->setup, next->second->peer);
    ++next;
  };
  for (const StoredTasks* row = run_from(state.stored, job.id, TaskId{});
       row != nullptr && row->job == job.id && !record.is_truncated;
       row = state.stored.after(key_of(*row))) {
    // A task that is running again still has the row of its previous attempt.
    TaskRange rest = row->tasks;
    for (; next != running.end() && next->first <= rest.last; add_running()) {
      if (next->first > rest.first)
        collector.add({rest.first, TaskId{next->first.value - 1}}, *row->setup, row->worker);
      rest.first = std::max(rest.first, TaskId{next->first.value + 1});
    }
    if (rest.first <= rest.last) collector.add(rest, *row->setup, row->worker);
  }
  while (next != running.end()) add_running();
  if (!record.setups.empty() || is_spread(*job.description)) return;
  // The job may be running before the state has recorded its start.
  for_each_of(state.index.by_job, job.id, [&](AttemptId id) {
    const PlacedTasks& placed = *state.placed.find(id);
    record.setups.push_back({describe_setup(state, placed), placed.tasks});
  });
}

std::uint32_t record_setup(State& state, const PlacedTasks& placed) {
  const JobRecord& job = *state.jobs.find(placed.job);
  if (!placed.setup.is_default() || !has_run_record(job)) return *placed.setup;
  AttemptSetup setup = describe_setup(state, placed);
  // The name alone is in `attempt_peers`, but the rows of an ephemeral worker name another peer.
  if (setup.gpus.empty() && setup.environment.empty() && !state.roster->is_ephemeral(placed.peer))
    return 0;
  const auto position =
      static_cast<std::uint32_t>(std::ranges::find(*job.setups, setup) - job.setups->begin());
  if (position == job.setups->size() && position < AttemptSetup::max_count)
    state.jobs.write(placed.job).setups->push_back(std::move(setup));
  return position + 1;
}

void add_packages(State& state, JobRecord& job, const std::string& list) {
  const JobPython* python = job.description->requirement.python.get();
  if (python == nullptr || python->environment.packages.empty() || !has_run_record(job)) return;
  const std::string& digest = python->environment.packages;
  const bool is_known = state.index.package_users.contains({job.submitter, digest});
  if (!is_known && (list.empty() || list.size() > PackageRecord::max_list_bytes)) return;
  *job.packages = PackageRecord{digest, is_known ? "" : list};
  index_packages(state, job);
}

void remove_packages(State& state, const JobRecord& job) {
  if (!*job.packages) return;
  PackageRecord own = **job.packages;
  const auto users = state.index.package_users.find({job.submitter, own.digest});
  users->second.erase(job.id);
  if (users->second.empty())
    state.index.package_users.erase(users);
  else if (!own.list.empty())
    *state.jobs.write(*users->second.begin()).packages = std::move(own);
}

void index_packages(State& state, const JobRecord& job) {
  if (*job.packages)
    state.index.package_users[{job.submitter, (*job.packages)->digest}].insert(job.id);
}

}  // namespace run_records

}  // namespace gpl
