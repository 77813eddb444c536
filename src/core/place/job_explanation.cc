// What `gpl explain JOB` says about a submitted job.

#include <algorithm>
#include <cassert>
#include <set>
#include <utility>

#include "core/place/call_deadlock.h"
#include "core/place/card_fitness.h"
#include "core/place/data_search.h"
#include "core/place/explanation_parts.h"
#include "core/place/steering.h"
#include "gpl/core/call_grants.h"
#include "gpl/core/environment_builds.h"
#include "gpl/core/eviction.h"
#include "gpl/core/explain.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/core/links.h"
#include "gpl/core/one_of.h"
#include "gpl/core/path_checks.h"
#include "gpl/core/requeue.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/service.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

std::string outcome_words(const Outcome& outcome) {
  return std::visit(
      Overloaded{[](const Exited& o) { return "exit code " + std::to_string(o.code); },
                 [](const Signalled& o) { return "signal " + std::to_string(o.signal); },
                 [](const TimedOut& o) { return format_timeout(o); },
                 [](const Cancelled&) { return std::string("cancelled"); },
                 [](const FailedToStart& o) { return "failed to start: " + o.message; },
                 [](const Lost& o) { return "lost: " + o.why; }},
      outcome);
}

std::string ended_headline(const ClusterState& state, const JobRecord& job, Instant now) {
  const std::vector<EndedTasks> ended = state.ended(job.id);
  std::string text = "ended " + format_short(now - *job.ended_at) + " ago: ";
  if (ended.size() != 1)
    return text + std::to_string(job.failed_count - *job.pruned_count) + " of " +
           counted(job.ended_count, "task") + " failed";
  if (job.ended_count > 1 && !job.gang)
    text += "all " + std::to_string(job.ended_count) + " tasks: ";
  const Outcome& outcome = ended.front().outcome;
  return text + outcome_words(outcome) +
         (std::holds_alternative<Cancelled>(outcome) ? format_author(job.oversight->get(), "cancel")
                                                     : "");
}

// ". Its current state is unknown, because lab2 has been unreachable for 20s".
std::string doubt_about(const PeerRecord& peer, Instant now) {
  if (!peer.down_at) return "";
  return ". Its current state is unknown, because " + peer.offer.name +
         " has been unreachable for " + format_short(now - *peer.down_at);
}

/// Why an assignment has been told to end.
std::string format_stop_cause(const JobRecord& job, const PlacedTasks& placed) {
  if (is_being_requeued(job, placed)) return "being requeued";
  const GangTry* gang = job.gang_at(placed.tasks.front().first);
  if (gang == nullptr || !gang->failure || job.cancelled || *gang->is_cancelled)
    return "being cancelled";
  return *placed.is_preempted ? "being preempted" : "stopping because another node failed";
}

/// Returns "" unless another queue has locked a card since the assignment.
std::string format_card_wait(const ClusterState& state, const PlacedTasks& placed) {
  const PeerOffer& offer = state.find_peer(placed.peer)->offer;
  const DeviceHold* lock = placed.begun ? nullptr : find_foreign_obstacle(offer, placed.allocation);
  if (lock == nullptr) return "";
  return "waiting on " + offer.name + " for " + device_id(lock->kind, lock->index) +
         ", which is in use by " + lock->holder;
}

std::string running_headline(const ClusterState& state, const JobRecord& job, Instant now) {
  const std::vector<AttemptId> all = state.placed_of(job.id);
  if (job.under_way_count == 1 && all.size() == 1) {
    const PlacedTasks& placed = *state.find_placed(all.front());
    const PeerRecord& peer = *state.find_peer(placed.peer);
    std::string text = !placed.begun ? "starting on " + peer.offer.name
                                     : "running on " + peer.offer.name + " for " +
                                           format_short(now - placed.begun->at);
    if (std::string wait = format_card_wait(state, placed); !wait.empty()) text = std::move(wait);
    if (*placed.freed)
      text += ", saving results";
    else if (!placed.cancelled.empty())
      text += ", " + format_stop_cause(job, placed);
    else if (const std::string idleness = format_idleness(state, placed); !idleness.empty())
      text += ", " + idleness;
    else if (*placed.is_preempted)
      text += *job.description->preemptible ? ", being preempted" : ", being stopped";
    else if (const std::optional<Eviction> eviction = find_coming_eviction(state, placed, now))
      text += "; " + format_eviction(*eviction, peer.offer.name, now);
    return text + doubt_about(peer, now);
  }
  std::set<PeerId> peers;
  std::string wait;
  for (const AttemptId id : all) {
    peers.insert(state.find_placed(id)->peer);
    if (wait.empty()) wait = format_card_wait(state, *state.find_placed(id));
  }
  std::vector<std::string> names;
  names.reserve(peers.size());
  for (const PeerId peer : peers) names.push_back(state.find_peer(peer)->offer.name);
  return counted(all.size(), is_gang(*job.description) ? "node" : "task") + " running on " +
         some_of(std::move(names)) + (wait.empty() ? "" : "; at least one is " + wait);
}

std::string blocked_headline(const ClusterState& state, const JobRecord& job) {
  std::vector<std::string> parts;
  for (const Dependency& dependency : state.blocked_by(job.id)) {
    const std::string name = name_of_job(dependency.job);
    switch (dependency.after) {
      case After::ok:
        parts.push_back(name + " succeeds");
        break;
      case After::any:
        parts.push_back(name + " ends");
        break;
      case After::fail:
        parts.push_back(name + " fails");
        break;
      case After::start:
        parts.push_back(name + " starts");
        break;
      case After::each:
        parts.push_back("the matching tasks of " + name + " succeed");
        break;
    }
  }
  return "blocked: waiting until " + some_of(std::move(parts));
}

std::string words_in_front(std::size_t count) {
  if (count == 0) return "";
  return "; " + std::string(count == most_places_counted ? "at least " : "") +
         counted(count, "job") + (count == 1 ? " is" : " are") + " ahead in the queue";
}

// Since when the only job that has what is asked for has it.
std::optional<Instant> held_since(const PeerAnswer& answer, const std::vector<PeerView>& views) {
  std::set<std::string> holders;
  for (const Reason& reason : answer.fit.reasons) holders.insert(reason.holder);
  if (holders.size() != 1) return std::nullopt;
  std::optional<Instant> since;
  const auto look_at = [&](const auto& hold) {
    if (hold.holder != *holders.begin() || !hold.since) return;
    since = since ? std::min(*since, *hold.since) : *hold.since;
  };
  for (const PeerView& view : views) {
    if (view.name != answer.peer) continue;
    std::for_each(view.holds.begin(), view.holds.end(), look_at);
    std::for_each(view.loads.begin(), view.loads.end(), look_at);
  }
  return since;
}

std::string job_headline(const PeerAnswer& answer, const std::vector<PeerView>& views,
                         bool is_first, Instant now) {
  std::vector<std::string> parts;
  const auto since = held_since(answer, views);
  if (since && !has(answer, ReasonCode::gpu_unusable))
    parts.push_back("running " + format_short(now - *since));
  if (is_first && answer.fit.free_by && *answer.fit.free_by > now)
    parts.push_back("at most " + format_short(*answer.fit.free_by - now) + " more");
  const std::string times = joined(parts, ", ");
  return waiting_words(answer) + (times.empty() ? "" : " (" + times + ")");
}

// It fits, and has not been placed.
void explain_turn(const ClusterState& state, const JobRecord& job, std::size_t in_front,
                  Instant now, Explanation& explanation) {
  const auto fitting =
      std::find_if(explanation.peers.begin(), explanation.peers.end(),
                   [](const PeerAnswer& peer) { return peer.fits == PeerAnswer::Fits::yes; });
  assert(fitting != explanation.peers.end());
  std::string text = fitting->peer + " can run it, " +
                     (in_front == 0 ? "and it is first in the queue" : "but other jobs go first");
  // The answers of pools follow those of the peers.
  const auto index = static_cast<std::size_t>(fitting - explanation.peers.begin());
  if (const std::vector<PeerId> peers = state.peers(); index < peers.size())
    if (const auto holder = find_reserving_job(state, job, peers[index], now)) {
      text = holder->text;
      explanation.blocking_job = holder->job;
    }
  explanation.verdict = Verdict::waiting;
  explanation.headline = "waiting: " + text + words_in_front(in_front);
}

/// Names the peers that recently declined the job; "" if there are none.
std::string refusal_headline(const ClusterState& state, const JobRecord& job, Instant now) {
  std::vector<std::string> names;
  Duration soonest = longest_duration;
  std::string cause = "full disk, busy GPU or no free processes";
  for (const RefusedBy& each : job.refused_by) {
    const PeerRecord* peer = state.find_peer(each.peer);
    if (peer == nullptr || !each.until || is_due(*each.until, now)) continue;
    names.push_back(peer->offer.name);
    soonest = std::min(soonest, *each.until - now);
    if (!each.cause->empty()) cause = *each.cause;
  }
  if (names.empty()) return "";
  return "waiting: " + short_list(names) + " could not start it (" + cause + "). Retrying in " +
         format_short(milliseconds(soonest.count_ms + 999));
}

/// Names the peers that lack the job's program or --worker-data; "" if there are none.
std::string data_headline(const ClusterState& state, const JobRecord& job, Instant now) {
  if (const std::string lack = missing_program(job); !lack.empty())
    return "waiting for another machine: " + lack;
  const std::string lacking = peers_without_data(state, job);
  if (lacking.empty()) return "";
  std::vector<std::string> others;
  for (const PeerId id : possible_data_holders(state, job, now)) {
    const PeerRecord& peer = *state.find_peer(id);
    others.push_back(peer.offer.name + (peer.down_at ? " (unreachable)" : ""));
  }
  return (needs_shared_directory(job.description->spec)
              ? "waiting: its directory is not shared with "
              : "waiting: its --worker-data is not on ") +
         lacking + (others.empty() ? "" : ", which leaves " + in_words(others));
}

std::string format_missing_paths(const ClusterState& state, const JobRecord& job) {
  std::vector<std::string> names;
  for (const PeerId id : state.peers())
    if (const PeerOffer& offer = state.find_peer(id)->offer; lacks_paths(offer, job))
      names.push_back(offer.name);
  if (names.empty()) return "";
  return "; no job is stopped for it on " + some_of(std::move(names)) + ", because its " +
         (needs_shared_directory(job.description->spec) ? "directory or data" : "--worker-data") +
         " is missing there";
}

void explain_waiting(const ClusterState& state, const JobRecord& job,
                     const std::vector<PeerView>& views, Instant now, JobExplanation& result) {
  Explanation& explanation = result.explanation;
  const std::size_t in_front = count_jobs_ahead(state, job, now, most_places_counted);
  result.position = in_front + 1;
  if (state.placings_left(job.id) == 0) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: the array has reached its limit of concurrent tasks";
  } else if (const auto at = state.ready_at(job.id); at && !is_due(*at, now)) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: the last attempt " + format_last_attempt(job) +
                           ". Retrying in " + format_short(*at - now);
  } else if (const auto parent = find_blocking_parent(state, job, now);
             parent && explanation.verdict != Verdict::never) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: " + parent->text;
    explanation.blocking_job = parent->job;
  } else if (const std::string quota = format_quota_wait(state, job);
             !quota.empty() && explanation.verdict != Verdict::never) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: " + quota + ". See 'gpl quota'";
  } else if (std::string refused = refusal_headline(state, job, now); !refused.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = std::move(refused);
  } else if (std::string data = data_headline(state, job, now); !data.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = std::move(data);
  } else if (const std::string links = format_gang_obstacle(state, *job.description, now);
             !links.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: " + links;
  } else if (explanation.verdict == Verdict::fits) {
    explain_turn(state, job, in_front, now, explanation);
  } else if (is_gang(*job.description)) {
    explanation.headline += words_in_front(in_front);
  } else if (explanation.verdict == Verdict::waiting) {
    explanation.headline = job_headline(*soonest(explanation.peers), views, in_front == 0, now) +
                           words_in_front(in_front);
  }
}

}  // namespace

JobExplanation explain_job(const ClusterState& state, JobId id, Instant now) {
  const JobRecord* job = state.find_job(id);
  assert(job != nullptr);
  JobExplanation result;
  Explanation& explanation = result.explanation;
  if (is_queued_call(state, *job)) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: earlier calls of the same program come first";
    return result;
  }
  const bool has_all_it_needs = job->gang || (is_service(*job->description) && !state.ready_at(id));
  if (job->waiting_count == 0 || (has_all_it_needs && job->under_way_count > 0)) {
    explanation.verdict = Verdict::fits;
    explanation.headline =
        job->has_ended() ? ended_headline(state, *job, now) : running_headline(state, *job, now);
    return result;
  }
  const std::vector<PeerView> views = all_views(state);
  explanation = for_nodes(explain_over(steered_requirement(state, *job, now), views, now, &state,
                                       job->description->spec.time_limit, job),
                          least_peers(job->description->shape));
  if (job->held) {
    explanation.verdict = Verdict::held;
    explanation.headline = "held: " + format_hold(id, job->oversight->get());
  } else if (!state.blocked_by(id).empty()) {
    explanation.verdict = Verdict::blocked;
    explanation.headline = blocked_headline(state, *job);
  } else if (*job->is_deferred) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: " + why_it_waits(state, id, now).text;
  } else if (const std::optional<Wait> wait = service_wait(state, *job)) {
    explanation.verdict = Verdict::blocked;
    explanation.headline = (wait->reason == JobReason::idle ? "idle: " : "blocked: ") + wait->text;
  } else if (const std::string build = format_build_wait(state, *job); !build.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: " + build;
  } else if (std::string port = format_port_wait(state, *job, now); !port.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = std::move(port);
  } else {
    explain_waiting(state, *job, views, now, result);
    explanation.headline += format_missing_paths(state, *job);
    for (const ServiceUse& use : *job->description->services)
      for (const JobRecord* service : active_versions(state, use.name))
        explanation.headline +=
            "; it must fit beside service " + use.name + " (" + name_of_job(service->id) + ")";
  }
  explanation.reason = why_it_waits(state, id, now).reason;
  if (*explanation.reason == JobReason::fair_share && explanation.verdict == Verdict::waiting)
    explanation.headline += "; " + format_share_wait(state, *job, now) + " (see 'gpl usage')";
  if (const std::string deadlock = format_deadlock(state, *job, now); !deadlock.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: " + deadlock;
    explanation.is_deadlocked = true;
  }
  explanation.started_tasks = job->under_way_count;
  if (job->under_way_count > 0)
    explanation.headline += "; " + counted(job->under_way_count, "task") + " in progress";
  return result;
}

}  // namespace gpl
