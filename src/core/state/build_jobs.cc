#include "core/state/build_jobs.h"

#include <algorithm>

#include "gpl/core/job_fields.h"
#include "gpl/core/owner.h"
#include "gpl/core/service.h"

namespace gpl {
namespace {

constexpr Duration build_time_limit = seconds(std::int64_t{4} * 3600);

JobDescription build_for(const JobRecord& record, bool holds_gpu) {
  const JobDescription& subject = *record.description;
  JobDescription job;
  copy_fields(FieldUse::build, subject, job);
  // Only for listings: the keeper derives the real command from `locked`.
  job.spec.command = {"build", (*subject.requirement.locked)->file};
  job.spec.name = "environment-" + std::to_string(record.id.value);
  job.spec.time_limit = build_time_limit;
  for (const DataSet& set : subject.requirement.data)
    if (set.kind == DataSet::Kind::folder || set.kind == DataSet::Kind::data)
      job.requirement.data.push_back(set);
  // The waiting jobs can go elsewhere as soon as the worker is unreachable.
  job.on_loss = OnLoss::fail;
  job.builds_for = record.id;
  job.requirement.gpus = holds_gpu ? 1 : 0;
  return job;
}

JobId find_shared_build(const State& state, const JobRecord& subject, PeerId peer) {
  JobId found;
  for_each_of(state.index.by_peer, peer, [&](AttemptId id) {
    const JobRecord& other = *state.jobs.find(state.placed.find(id)->job);
    const LockedEnvironment* locked = other.description->requirement.locked->get();
    // A build that may be refused for another job's data must not decide about this job.
    if (const auto data = worker_data_of(other.description->spec);
        !data.empty() && !state.placed.find(id)->begun &&
        !std::ranges::equal(data, worker_data_of(subject.description->spec)))
      return;
    if (is_build(*other.description) && !other.cancelled && locked != nullptr &&
        locked->key == (*subject.description->requirement.locked)->key &&
        is_same_owner(other.submitter, subject.submitter))
      found = other.id;
  });
  return found;
}

/// Whether the assignment's devices are free once these tasks have left it.
bool releases_devices(const State& state, const PlacedTasks& placed, TaskRange tasks) {
  bool is_shared = false;
  for_each_of(state.index.by_peer, placed.peer, [&](AttemptId id) {
    is_shared = is_shared || (id != placed.name.attempt &&
                              state.placed.find(id)->slot_name() == placed.slot_name());
  });
  return !is_shared && !*placed.is_preempted && placed.tasks.size() == 1 &&
         tasks.contains(placed.tasks.front().first) && tasks.contains(placed.tasks.front().last);
}

JobId start_build(State& state, StateChange& change, const PlacedTasks& placed,
                  const FailedToStart& request, Instant at) {
  Allocation allocation;
  if (*request.lends_gpu && !placed.allocation.devices.empty())
    allocation.devices = {placed.allocation.devices.front()};
  const JobRecord& subject = *state.jobs.find(placed.job);
  const JobId id = state.counters.next_job;
  ++state.counters.next_job.value;
  JobRecord job = new_job(state);
  job.id = id;
  job.request = {~subject.request.high, subject.request.low + id.value};
  while (state.index.requests.contains(job.request)) ++job.request.low;
  job.submitter = subject.submitter;
  job.description =
      std::make_shared<const JobDescription>(build_for(subject, !allocation.devices.empty()));
  job.submitted_at = at;
  job.input_copies = subject.input_copies;
  change.add_job(std::move(job));
  change.place(id, {{}, placed.peer, allocation});
  return id;
}

/// The next attempt may have a new build. The tasks of an array share a failed one, or each would
/// repeat it. A build that its worker could not start yet is repeated after the job's pause.
void reset_build_count(State& state, const PlacedTasks& placed, const TasksEnd& end) {
  if (std::holds_alternative<Cancelled>(end.outcome)) return;
  JobRecord& job = state.jobs.write(placed.job);
  const auto entry = std::ranges::find(*job.builds, placed.peer, &EnvironmentBuild::peer);
  if (entry == job.builds->end()) return;
  const JobRecord* build = state.jobs.find(entry->job);
  if (end.refusal != TasksEnd::Refusal::none) {
    const EndedTasks* ended = run_from(state.ended, entry->job, TaskId{0});
    if (ended == nullptr) return;
    const bool lacks_tool = ended->outcome == Outcome{Exited{127}};
    if (!lacks_tool && !std::holds_alternative<FailedToStart>(ended->outcome)) return;
  }
  if (!std::holds_alternative<Array>(job.description->shape) ||
      end.refusal == TasksEnd::Refusal::not_now ||
      (has_begun(end.outcome) && build != nullptr && build->failed_count == 0))
    entry->count = 0;
}

}  // namespace

bool update_builds(State& state, StateChange& change, const PlacedTasks& placed,
                   const TasksEnd& end, Instant at) {
  const JobRecord& job = *state.jobs.find(placed.job);
  if (!*job.description->requirement.locked) return false;
  if (!asks_for_build(end.outcome)) {
    reset_build_count(state, placed, end);
    return false;
  }
  const PeerRecord& peer = *state.peers.find(placed.peer);
  if (job.cancelled || peer.down_at || !peer.offer.closed.empty()) return true;
  // The last task to leave starts such a build.
  if (*std::get<FailedToStart>(end.outcome).lends_gpu &&
      !releases_devices(state, placed, end.tasks))
    return true;
  EnvironmentBuild build{placed.peer, find_shared_build(state, job, placed.peer), 1};
  if (build.job == JobId{})
    build.job = start_build(state, change, placed, std::get<FailedToStart>(end.outcome), at);
  std::vector<EnvironmentBuild>& builds = *change.write_job(placed.job).builds;
  if (const auto last = std::ranges::find(builds, placed.peer, &EnvironmentBuild::peer);
      last != builds.end())
    build.count = last->job == build.job ? std::max(last->count, 1U) : last->count + 1;
  std::erase_if(builds, [&](const EnvironmentBuild& each) {
    return each.peer == placed.peer || state.peers.find(each.peer) == nullptr;
  });
  builds.push_back(build);
  return true;
}

}  // namespace gpl
