#include "core/state/notification_jobs.h"

#include <algorithm>

#include "core/state/state_change.h"
#include "gpl/core/job_fields.h"
#include "gpl/core/notification.h"

namespace gpl {
namespace {

bool is_former_member(const Roster& roster, const std::string& person, Instant at) {
  return !person.empty() && std::ranges::none_of(roster.members, [&](const MemberRecord& member) {
    return member.name == person && member.is_current(at);
  });
}

JobDescription notification_for(JobId id, const JobDescription& subject) {
  JobDescription job;
  copy_fields(FieldUse::notification, subject, job);
  job.spec.command = {"sh", "-c", *subject.notify};
  job.spec.name = "notify-" + std::to_string(id.value);
  job.spec.pass_stdin = true;
  job.spec.time_limit = notification_time_limit;
  for (const DataSet& set : subject.requirement.data)
    if (set.kind == DataSet::Kind::folder || set.kind == DataSet::Kind::data)
      job.requirement.data.push_back(set);
  // The dependency keeps the subject's record until the notification has ended.
  job.after = {{id, After::any}};
  job.notifies = id;
  return job;
}

}  // namespace

void queue_notifications(State& state, const Applied& applied, Instant at) {
  // Abridging removes `notify`, so every job that has one is in this list.
  for (const auto& [id, description] : applied.abridged) {
    if (description.notify->empty()) continue;
    const JobRecord& subject = *state.jobs.find(id);
    if (is_former_member(*state.roster, *subject.submitter.person, at)) continue;
    JobRecord job = new_job(state);
    job.id = state.counters.next_job;
    ++state.counters.next_job.value;
    job.request = {~subject.request.high, subject.request.low};
    while (state.index.requests.contains(job.request)) ++job.request.low;
    job.submitter = subject.submitter;
    job.description = std::make_shared<const JobDescription>(notification_for(id, description));
    job.submitted_at = at;
    Applied unused;
    StateChange(state, unused, at).add_job(std::move(job));
  }
}

}  // namespace gpl
