#include "gpl/wire/status_fields.h"

#include <cstddef>
#include <string>
#include <string_view>

#include "gpl/core/members.h"

namespace gpl::wire {
namespace {

constexpr std::string_view started_tasks_suffix = "under way";

std::string_view state_name(JobState state) { return enumerator_name(state); }

std::string_view state_name(PeerState state) {
  return state == PeerState::given_up ? "given up" : enumerator_name(state);
}

template <class State>
State state_named(std::string_view name) {
  for (std::size_t index = 0; index < enumerator_count<State>; ++index)
    if (state_name(static_cast<State>(index)) == name) return static_cast<State>(index);
  return State::unknown;
}

}  // namespace

JobStatus status_of(const JobSummary& job) {
  if (job.status->state != JobState::unknown) return *job.status;
  JobStatus status;
  status.state = state_named<JobState>(job.state);
  if (job.why.starts_with(lost_contact_prefix)) status.reason = JobReason::lost_contact;
  if (job.why == max_failures_text) status.reason = JobReason::max_failures;
  if (job.checkpoint.starts_with(checkpoint_saved_prefix))
    status.checkpoint = CheckpointState::saved;
  else if (!job.checkpoint.empty())
    status.checkpoint = CheckpointState::not_saved;
  return status;
}

PeerState state_of(const PeerSummary& peer) {
  return *peer.status != PeerState::unknown ? *peer.status : state_named<PeerState>(peer.state);
}

bool has_started_tasks(const Explanation& explanation) {
  return *explanation.started_tasks > 0 || explanation.headline.ends_with(started_tasks_suffix);
}

void set_state(JobSummary& job, JobState state) {
  job.status->state = state;
  job.state = state_name(state);
}

void set_state(PeerSummary& peer, PeerState state) {
  peer.status = state;
  peer.state = state_name(state);
}

void adapt_to_level(Explanation& explanation, FeatureLevel level) {
  if (*explanation.started_tasks > 0 && level < decltype(Explanation::started_tasks)::added_in)
    explanation.headline.append(", so the job is ").append(started_tasks_suffix);
}

bool is_reachable(const PeerSummary& peer) {
  const PeerState state = state_of(peer);
  return state != PeerState::unreachable && state != PeerState::given_up;
}

}  // namespace gpl::wire
