#include <algorithm>
#include <memory>
#include <utility>

#include "core/state/run_records.h"
#include "core/state/state_change.h"
#include "core/state/stored_tasks.h"

namespace gpl {
namespace {

bool fits_job(const State& state, const JobRecord& job, const command::Import& part) {
  const JobDescription& description = *job.description;
  const auto has_tasks = [&](TaskRange tasks) {
    return tasks.first <= tasks.last && tasks_among(description.shape, tasks) == std::vector{tasks};
  };
  const std::uint64_t count = state.jobs.find(job.id) == nullptr
                                  ? part.assignment_count
                                  : state.counters.next_attempt.value - 1 - *job.import_offset;
  const auto is_issued = [&](AttemptId id) { return id != AttemptId{} && id.value <= count; };
  return std::ranges::all_of(part.ended,
                             [&](const command::Import::Ended& row) {
                               return has_tasks(row.tasks) && !is_node_id(row.tasks.first) &&
                                      validate(row.outcome).ok();
                             }) &&
         std::ranges::all_of(part.stored,
                             [&](const command::Import::Stored& row) {
                               return has_tasks(row.tasks) && is_issued(row.assignment);
                             }) &&
         std::ranges::all_of(part.checkpoints, [&](const command::Checkpoint& saved) {
           return description.checkpoint && saved.tree.size() == 32 &&
                  is_issued(saved.attempt.attempt);
         });
}

Result<JobRecord> new_imported_job(const State& state, const command::Import& part) {
  const JobDescription& description = part.job;
  if (Status valid = validate(description); !valid.ok()) return valid.error();
  if (part.id == JobId{} || part.id > command::Submit::max_lowest_id ||
      part.assignment_count > command::Import::max_assignments || is_service(description) ||
      is_notification(description) || !description.after.empty() || !description.notify->empty())
    return Error{Code::invalid, "this job cannot be imported"};
  if (state.jobs.find(part.id) != nullptr)
    return Error{Code::busy, name_of_job(part.id) + " exists already"};
  const PeerRecord* peer = state.peers.find(part.submitter.peer);
  if (peer == nullptr) return no_such_peer(part.submitter.peer);
  JobRecord job = new_job(state);
  job.id = part.id;
  job.request = part.request;
  job.submitter = part.submitter;
  job.description = std::make_shared<const JobDescription>(description);
  job.submitted_at = part.submitted_at;
  job.started_at = part.started_at;
  job.held = true;
  job.ran_on = peer->offer.name;
  job.attempt_peers->push_back({peer->id, peer->offer.name});
  if (std::holds_alternative<Array>(description.shape)) job.workers = {peer->id};
  job.setups = part.setups;
  job.import_offset = state.counters.next_attempt.value - 1;
  return job;
}

}  // namespace

Status apply(State& state, const command::Import& part, Effect& effect) {
  const auto known = state.index.requests.find(part.request);
  const bool is_new = known == state.index.requests.end();
  Result<JobRecord> record =
      is_new ? new_imported_job(state, part) : *state.jobs.find(known->second);
  if (!record.ok()) return record.error();
  const JobRecord& job = record.value();
  effect.applied.job = job.id;
  effect.changed = !job.has_ended();
  if (!effect.changed) return success();
  if (!job.held || job.under_way_count > 0 || job.attempt_peers->size() != 1 ||
      is_service(*job.description) || !fits_job(state, job, part))
    return Error{Code::invalid, "the imported records do not match " + name_of_job(job.id)};

  StateChange change(state, effect.applied, part.at);
  if (is_new) {
    state.counters.next_job = std::max(state.counters.next_job, JobId{job.id.value + 1});
    state.counters.next_attempt.value += part.assignment_count;
    run_records::add_packages(state, record.value(), part.packages);
    change.add_job(job);
  }
  const PeerId holder = job.attempt_peers->front().id;
  const auto renumbered = [&](const Fence& attempt) {
    return Fence{state.counters.epoch, {attempt.attempt.value + *job.import_offset}, attempt.task};
  };
  for (const command::Import::Stored& each : part.stored) {
    StoredTasks row{job.id, each.tasks, renumbered({0, each.assignment}).placing(), holder,
                    each.results};
    row.setup = each.setup;
    take_runs(state.stored, job.id, row.tasks);
    add_run(state.stored, row);
    stored_tasks::index(state, row);
  }
  for (command::Checkpoint saved : part.checkpoints) {
    saved.attempt = renumbered(saved.attempt);
    saved.holders = {holder};
    saved.older->reset();
    if (std::ranges::count(job.checkpoints, saved) == 0)
      change.write_job(job.id).checkpoints.push_back(std::move(saved));
  }
  for (const auto& [tasks, outcome] : part.ended) change.end_waiting(job.id, tasks, outcome);
  change.settle();
  if (JobRecord& added = change.write_job(job.id); added.has_ended()) added.held = false;
  return success();
}

}  // namespace gpl
