#include "sim/job_checker.h"

#include "gpl/core/copies.h"
#include "gpl/core/irreplaceable.h"

#include <algorithm>
#include <string>

namespace gpl::sim {

bool can_end(const ClusterState& state, const JobRecord& job) {
  const auto gpus = static_cast<std::size_t>(job.description->requirement.gpus);
  const auto peers = state.peers();
  const auto blocking = state.blocked_by(job.id);
  const auto has_as_many = [&](PeerId peer) {
    return state.find_peer(peer)->offer.accelerators.size() >= gpus;
  };
  const auto ends = [&](const Dependency& on) { return can_end(state, *state.find_job(on.job)); };
  return std::count_if(peers.begin(), peers.end(), has_as_many) >=
             least_peers(job.description->shape) &&
         std::all_of(blocking.begin(), blocking.end(), ends);
}

namespace {

std::string name_of(JobId id) { return "job " + std::to_string(id.value); }
std::string name_of(AttemptId id) { return "placing " + std::to_string(id.value); }

bool share_device(const PlacedTasks& one, const PlacedTasks& other) {
  for (const auto& claim : one.allocation.devices)
    for (const auto& another : other.allocation.devices)
      if (claim.device == another.device) return true;
  return false;
}

}  // namespace

void JobChecker::acknowledged(const RequestId& request, JobId job, raft::Term term) {
  const auto [known, first] = acknowledged_.try_emplace(request, Acknowledged{job, term});
  if (first) world_.count(Figure::jobs_acknowledged);
  // What is asked again after its job was pruned is a new job.
  if (!first && pruned_) known->second = {job, term};
  if (known->second.job != job)
    world_.violate("one request was acknowledged as " + name_of(known->second.job) + " and as " +
                   name_of(job));
}

void JobChecker::applied(const peer::AppliedEntry& entry, const ClusterState& state) {
  if (entry.index <= seen_) return;
  seen_ = entry.index;
  for (std::size_t i = 0; i < entry.commands.size(); ++i)
    applied(entry.commands[i], entry.results[i], state);
}

void JobChecker::applied(const Command& command, const Applied& result, const ClusterState& state) {
  if (!state.is_past_cut()) world_.violate("'" + describe(command) + "' precedes the cut");
  if (result.refused) return;
  if (const auto* submit = std::get_if<command::Submit>(&command)) submitted(*submit, result);
  if (const auto* report = std::get_if<command::Report>(&command)) reported(*report, state);
  if (const auto* over = std::get_if<command::LeasesOver>(&command)) {
    world_.count(Figure::leases_over, over->placings.size());
  }
  if (const auto* modify = std::get_if<command::Modify>(&command))
    descriptions_[modify->job].shape = state.find_job(modify->job)->description->shape;
  if (std::holds_alternative<command::RecallCalls>(command)) world_.count(Figure::recalls);
  if (std::holds_alternative<command::Prune>(command)) pruned_ = true;
  if (std::holds_alternative<command::FreeResources>(command)) world_.count(Figure::early_releases);
  if (const auto* copied = std::get_if<command::Copied>(&command)) check_copy(*copied, state);
  for (const auto id : result.placed) placed(id, state);
  world_.count(Figure::overlaps_reported, result.overlaps.size());
  world_.count(Figure::jobs_ended, result.ended.size());
  for (const JobId id : result.ended) {
    const JobRecord* job = state.find_job(id);
    if (job == nullptr || !descriptions_.contains(id)) continue;
    if (is_spawned_call(job->description->spec) != is_spawned_call(descriptions_.at(id).spec))
      world_.violate("the summary of " + name_of(id) + " is wrong about whether it was spawned");
  }
  ended_.insert(result.ended.begin(), result.ended.end());
}

void JobChecker::submitted(const command::Submit& submit, const Applied& result) {
  if (!result.job) return world_.violate("a submit was taken and made no job");
  descriptions_.try_emplace(*result.job, submit.job);  // two clients may draw one request id
  const auto [known, first] = jobs_.try_emplace(submit.request, *result.job);
  if (!first && pruned_) known->second = *result.job;
  if (known->second != *result.job)
    world_.violate("one request made " + name_of(known->second) + " and " + name_of(*result.job));
}

void JobChecker::placed(AttemptId id, const ClusterState& state) {
  const auto* placed = state.find_placed(id);
  if (placed == nullptr) return;
  jobs_placed_[id] = placed->job;
  for (const Dependency& on : state.find_job(placed->job)->description->after) {
    const JobShape& shape = state.find_job(on.job)->description->shape;
    if (on.after != After::each || !std::holds_alternative<Array>(shape)) continue;
    for (const TaskRange& own : placed->tasks)
      for (const TaskRange& tasks : tasks_among(shape, array_tasks_of(own)))
        for (TaskId task = tasks.first; task <= tasks.last; ++task.value)
          if (state.outcome_of(on.job, task) != Outcome{Exited{0}})
            world_.violate(name_of(id) + " has a task whose counterpart has not succeeded");
  }
  for (const auto other_id : state.placed_on(placed->peer)) {
    if (*placed->freed || *state.find_placed(other_id)->freed) continue;
    const auto is_exclusive = [&](AttemptId each) {
      return *state.find_job(state.find_placed(each)->job)->description->requirement.is_exclusive;
    };
    if (other_id != id && (is_exclusive(id) || is_exclusive(other_id)))
      world_.violate(name_of(id) + " and " + name_of(other_id) + " share an exclusive machine");
    if (other_id != id && share_device(*placed, *state.find_placed(other_id)))
      world_.violate(name_of(id) + " and " + name_of(other_id) + " hold one device of peer " +
                     std::to_string(placed->peer.value));
  }
  const JobRecord& job = *state.find_job(placed->job);
  if (is_gang_array(*job.description)) {
    std::set<TaskId> tasks;
    for (const AttemptId node : state.placed_of(job.id))
      tasks.insert(array_task_of(state.find_placed(node)->tasks.front().first));
    if (tasks.size() != job.under_way_count ||
        tasks.size() > std::get<Array>(job.description->shape).limit.value_or(most_tasks))
      world_.violate(name_of(job.id) + " miscounts its gangs, or exceeds its limit");
  }
  for (const auto other_id : state.placed_of(placed->job)) {
    if (other_id == id) continue;
    if (*state.find_placed(other_id)->replica->is_outgoing || *placed->replica->is_outgoing)
      continue;
    const TaskId other_task = state.find_placed(other_id)->tasks.front().first;
    if (const GangTry* gang = job.gang_at(other_task); gang && other_id < gang->name.attempt)
      world_.violate(name_of(other_id) + " is of an earlier try of a gang than " + name_of(id));
    for (const TaskRange& tasks : placed->tasks)
      for (TaskId task = tasks.first; task <= tasks.last; ++task.value)
        if (has_task(state.find_placed(other_id)->tasks, task))
          world_.violate(name_of(id) + " and " + name_of(other_id) + " are at one task of " +
                         name_of(placed->job));
  }
}

/// What a task has ended with stays so, whatever is reported later.
void JobChecker::reported(const command::Report& report, const ClusterState& state) {
  const auto job = jobs_placed_.find(report.placing.attempt);
  if (job == jobs_placed_.end()) return;
  for (const TasksEnd& end : report.ends)
    for (TaskId task = end.tasks.first; task <= end.tasks.last; ++task.value) {
      const auto outcome = state.outcome_of(job->second, task);
      if (!outcome) continue;
      const auto [known, first] = outcomes_.try_emplace({job->second, task}, *outcome);
      if (known->second != *outcome)
        world_.violate("task " + std::to_string(task.value) + " of " + name_of(job->second) +
                       " had ended, and has another outcome now");
    }
}

/// Requires that the command was the only one of its entry.
void JobChecker::check_copy(const command::Copied& copied, const ClusterState& state) {
  world_.count(Figure::copies_recorded);
  for (const TaskRange& tasks : copied.tasks) {
    for (const StoredTasks& row : state.stored(copied.job, tasks)) {
      if (row.placing != copied.placing) continue;
      const bool is_recorded = std::ranges::count(copies_of(row, copied.what), copied.holder) > 0;
      if (is_recorded == copied.dropped)
        world_.violate("the state does not show a change to a copy of " + name_of(copied.job));
    }
  }
}

void JobChecker::leads(const std::string& name, raft::Term term, const ClusterState& state) {
  for (const auto& [request, known] : acknowledged_) {
    // One that slept through an election may still think that it leads its old term.
    // A follower may apply and acknowledge an entry of this term before the new leader applies it.
    if (known.term >= term) continue;
    const bool pruned = pruned_ && ended_.contains(known.job);
    if (state.find_request(request) == known.job || pruned) continue;
    world_.violate(name + " leads and does not know " + name_of(known.job) +
                   ", which was acknowledged");
    return;
  }
}

void JobChecker::look_at_history(const std::string& name, const peer::Replica& member) {
  std::vector<JobId> jobs;
  member.state().for_each_job([&](const JobRecord& job) {
    if (job.is_abridged) jobs.push_back(job.id);
  });
  const auto told = std::make_shared<std::optional<peer::JobHistory::Descriptions>>();
  member.history().read(jobs, [told](peer::JobHistory::Descriptions all) { *told = all; });
  if (!world_.run_until(world_.now() + millis(60'000), [&] { return told->has_value(); }))
    return world_.violate(name + " does not read its history");
  for (const JobId job : jobs) {
    if (!(*told)->contains(job))
      world_.violate(name + " has lost the description of " + name_of(job));
    else if ((*told)->at(job) != descriptions_[job])
      world_.violate(name + " has another description of " + name_of(job) + " than was submitted");
  }
}

void JobChecker::settled(raft::Term term, const ClusterState& state, bool jobs_end) {
  leads("the settled leader", term + 1, state);  // It has applied its own term too.
  if (!jobs_end) return;
  state.for_each_job([&](const JobRecord& job) {
    if (!job.has_ended() && can_end(state, job)) world_.violate(name_of(job.id) + " has not ended");
  });
}

}  // namespace gpl::sim
