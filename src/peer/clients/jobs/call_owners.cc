#include "peer/clients/jobs/call_owners.h"

#include <algorithm>
#include <utility>

#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

constexpr Duration local_caller_timeout = seconds(2);
/// A client tries to reconnect for five minutes.
constexpr Duration remote_caller_timeout = seconds(310);
constexpr Duration caller_check_interval = seconds(5);

}  // namespace

void CallOwners::remove(std::uint64_t session, const RequestId& call) {
  if (const auto calls = calls_.find(session); calls != calls_.end()) calls->second.erase(call);
}

void CallOwners::abandon(std::uint64_t session, bool is_remote) {
  auto calls = calls_.extract(session);
  if (!calls || calls.mapped().empty()) return;
  Abandoned& client = abandoned_[session] = {std::move(calls.mapped()), is_remote};
  client.timer = local_.loop.after(is_remote ? remote_caller_timeout : local_caller_timeout,
                                   [this, session] { check(session); });
}

bool CallOwners::has_owner(JobId job) const {
  const ClusterState* state = replicated_.state();
  const JobRecord* record = state != nullptr ? state->find_job(job) : nullptr;
  return record != nullptr && std::ranges::any_of(calls_, [&](const auto& session) {
           return session.second.contains(record->request);
         });
}

std::vector<JobId> CallOwners::orphans_of(const Abandoned& client) const {
  const ClusterState& state = *replicated_.state();
  std::vector<JobId> jobs;
  for (const RequestId& call : client.calls)
    if (const JobRecord* job = state.find_job(state.find_request(call).value_or(JobId{}));
        job != nullptr && !job->has_ended() && !job->cancelled && !has_owner(job->id))
      jobs.push_back(job->id);
  return jobs;
}

/// Repeats until the log has the cancellations.
void CallOwners::check(std::uint64_t session) {
  Abandoned& client = abandoned_.at(session);
  client.timer = local_.loop.after(caller_check_interval, [this, session] { check(session); });
  const ClusterState* state = replicated_.state();
  if (state == nullptr || !replicated_.consensus().led_since()) return;
  const std::vector<JobId> orphans = orphans_of(client);
  if (orphans.empty()) return static_cast<void>(abandoned_.erase(session));
  std::vector<PeerId> others = client.is_remote ? state->peers() : std::vector<PeerId>();
  std::erase_if(others, [&](PeerId peer) {
    return peer == local_.identity.peer || state->find_peer(peer)->down_at;
  });
  if (others.empty()) return cancel(session);
  // A client that reconnects follows all its calls again, so one stands for all. That one may
  // just have ended, which the second round rules out.
  client.round = {};
  client.awaited_peers = others.size();
  const auto on_notes = [this, session, &client](const Result<wire::Answer>& response) {
    const auto* notes = response.ok() ? std::get_if<wire::JobNotes>(&response.value()) : nullptr;
    if (notes != nullptr && *notes->has_caller)
      abandoned_.erase(session);
    else if (notes != nullptr && --client.awaited_peers == 0 &&
             std::exchange(client.was_missed, true))
      cancel(session);
  };
  const auto guarded = client.round.guard(on_notes);
  for (const PeerId peer : others)
    static_cast<void>(far_.ask(peer, wire::AskJobNotes{orphans.front()}, guarded));
}

void CallOwners::cancel(std::uint64_t session) {
  if (replicated_.state() == nullptr) return;
  for (const JobId job : orphans_of(abandoned_.at(session)))
    replicated_.propose(command::Cancel{job, std::nullopt, posix::wall_clock()},
                        [](const auto&) {});
}

}  // namespace gpl::peer
