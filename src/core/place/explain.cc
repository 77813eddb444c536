#include "gpl/core/explain.h"

#include <algorithm>
#include <cassert>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "core/place/steering.h"
#include "core/pool/pool_explanation.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/one_of.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/core/upgrade.h"

namespace gpl {
namespace {

// Facts this old are told with their age.
constexpr Duration stale_after = seconds(60);

std::string describe(const Requirement& requirement, const Placement& placement,
                     const PeerView& peer) {
  std::vector<std::string> parts;
  for (const DeviceChoice& choice : placement.devices) {
    std::string id = shown_name(choice, peer.accelerators);
    if (!choice.slice.empty()) id += " " + choice.slice;
    if (placement.shared_memory_bytes) {
      id.insert(0, format_memory_size(*placement.shared_memory_bytes) + " of ");
    }
    parts.push_back(std::move(id));
  }
  if (placement.environment) {
    parts.push_back("environment " + peer.environments[*placement.environment].name);
  } else if (requirement.python) {
    parts.push_back("environment " + requirement.python->environment.name +
                    (has_python(peer, *requirement.python) ? "" : " will be uploaded"));
  }
  for (const DataSet& set : requirement.data) {
    const std::string what = set.name + " (" + format_file_size(set.size_bytes) + ")";
    parts.push_back(has_data(peer, requirement, set) ? "preferred: already has " + what
                                                     : "must download " + what);
  }
  return joined(parts, ", ");
}

// The texts, those in a row that say the same of several devices as one.
std::string describe(const std::vector<Reason>& reasons) {
  std::vector<SameWords> said;
  for (const Reason& reason : reasons) {
    const std::string start = reason.subject + ": ";
    const bool of_device = reason.subject.find(':') != std::string::npos;
    if (of_device && reason.text.starts_with(start)) {
      add_same(said, reason.subject, reason.text.substr(start.size()));
    } else {
      said.push_back({{}, reason.text});
    }
  }
  std::vector<std::string> texts;
  texts.reserve(said.size());
  for (const SameWords& same : said) {
    texts.push_back(same.subjects.empty() ? same.words : subjects_of(same) + ": " + same.words);
  }
  return joined(texts, "; ");
}

PeerAnswer answer_of(const Requirement& requirement, const PeerView& peer, Instant now) {
  PeerAnswer answer;
  answer.peer = peer.name;
  answer.fit = judge(requirement, peer, now);
  if (peer.reported_at) answer.report_age = now - *peer.reported_at;
  if (answer.fit.fits()) {
    answer.fits = PeerAnswer::Fits::yes;
    answer.why = describe(requirement, *answer.fit.placement, peer);
    if (const auto& chosen = answer.fit.placement->environment) {
      answer.environment = peer.environments[*chosen].name;
    } else if (requirement.python) {
      answer.environment = requirement.python->environment.name;
    }
  } else {
    answer.fits = answer.fit.will_fit() ? PeerAnswer::Fits::soon : PeerAnswer::Fits::no;
    answer.why = describe(answer.fit.reasons);
  }
  if (answer.report_age && *answer.report_age > stale_after) {
    answer.why += (answer.why.empty() ? "" : "; ") + std::string("reported ") +
                  format_short(*answer.report_age) + " ago";
  }
  return answer;
}

bool has(const PeerAnswer& answer, ReasonCode code) {
  return std::any_of(answer.fit.reasons.begin(), answer.fit.reasons.end(),
                     [&](const Reason& reason) { return reason.code == code; });
}

bool waits_for_device(const Reason& reason) {
  return reason.code == ReasonCode::gpu_held || reason.code == ReasonCode::gpu_memory_used;
}

// The smaller, the sooner it may be.
std::pair<int, std::int64_t> delay_of(const PeerAnswer& answer) {
  if (has(answer, ReasonCode::pool)) return {-1, 0};
  if (*answer.pool_workers) return {2, -1};
  if (has(answer, ReasonCode::not_reported)) return {4, 0};
  if (has(answer, ReasonCode::unreachable)) return {3, 0};
  if (has(answer, ReasonCode::closed)) return {2, 0};
  if (has(answer, ReasonCode::failing) || has(answer, ReasonCode::gpu_unusable) ||
      has(answer, ReasonCode::gpu_none))
    return {1, 2};
  if (!answer.fit.free_by) return {1, has(answer, ReasonCode::gpu_memory_used) ? 1 : 0};
  return {0, answer.fit.free_by->since_epoch_ms};
}

std::string fits_headline(const std::vector<const PeerAnswer*>& fitting) {
  const PeerAnswer& first = *fitting.front();
  std::string text = "fits: " + first.peer + (first.why.empty() ? "" : " (" + first.why + ")");
  if (fitting.size() > 1) text += ", and " + std::to_string(fitting.size() - 1) + " more";
  return text;
}

std::string waiting_headline(const PeerAnswer& peer, Instant now) {
  std::string text = waiting_words(peer);
  if (peer.fit.free_by && *peer.fit.free_by > now) {
    text += " (at most " + format_short(*peer.fit.free_by - now) + " more)";
  }
  return text;
}

// What of a peer's reasons no wait mends.
std::string lasting(const PeerAnswer& answer) {
  std::vector<Reason> reasons;
  for (const Reason& reason : answer.fit.reasons) {
    if (!reason.passes) reasons.push_back(reason);
  }
  return describe(reasons);
}

std::string never_headline(const Requirement& requirement, const std::vector<PeerAnswer>& peers) {
  if (peers.empty()) return "never: the cluster has no peers";
  std::vector<const PeerAnswer*> meant;
  for (const PeerAnswer& peer : peers) {
    if (!has(peer, ReasonCode::other_peer)) meant.push_back(&peer);
  }
  const std::string asked = " (" + counted(peers.size(), "peer") + " checked)";
  if (meant.empty() && !requirement.exclude->empty() && requirement.on.empty())
    return "never: --exclude leaves no peer" + asked;
  if (meant.empty() && !requirement.exclude->empty())
    return "never: no peer outside --exclude is named " + requirement.on + asked;
  if (meant.empty()) return "never: no peer is named " + requirement.on + asked;
  const std::string why = lasting(*meant.front());
  if (meant.size() == 1) return "never: " + meant.front()->peer + " cannot run this job: " + why;
  const bool all_the_same = std::all_of(
      meant.begin(), meant.end(), [&](const PeerAnswer* each) { return lasting(*each) == why; });
  return "never: no peer can run this job" + (all_the_same ? ": " + why : "") + asked;
}

std::vector<Remedy> lasting_remedies(const PeerAnswer& answer) {
  std::vector<Remedy> remedies;
  for (const Reason& reason : answer.fit.reasons) {
    if (reason.passes) continue;
    for (const Remedy& remedy : reason.remedies) {
      const bool said = std::any_of(remedies.begin(), remedies.end(), [&](const Remedy& other) {
        return other.change == remedy.change;
      });
      if (!said) remedies.push_back(remedy);
    }
  }
  return remedies;
}

// By how much a peer misses: one that --on does not name comes last, and of equals one that would
// not have to be waited for comes first.
std::tuple<bool, int, bool> miss_of(const PeerAnswer& answer) {
  int effort = 0;
  for (const Remedy& remedy : lasting_remedies(answer)) effort += remedy.effort;
  const bool waits = std::any_of(answer.fit.reasons.begin(), answer.fit.reasons.end(),
                                 [](const Reason& reason) { return reason.passes; });
  return {has(answer, ReasonCode::other_peer), effort, waits};
}

// "lab2 could run it if jax >=0.4.30 (it has 0.4.26)".
std::string describe_miss(const PeerAnswer& answer) {
  const std::vector<Remedy> remedies = lasting_remedies(answer);
  std::vector<std::string> changes;
  for (const Remedy& remedy : remedies) {
    changes.push_back(remedy.change);
    if (!remedy.now.empty()) changes.back() += " (" + remedy.now + ")";
  }
  const std::string waits = awaited(answer.fit.reasons);
  return answer.peer +
         (waits.empty() ? " could run it if " : " could run it, once " + waits + ", if ") +
         in_words(changes);
}

// Whether it helps a person to be told what is missing there.
bool comes_near(const PeerAnswer& answer) {
  constexpr std::size_t most = 4;
  const std::vector<Remedy> remedies = lasting_remedies(answer);
  return answer.fits == PeerAnswer::Fits::no && !remedies.empty() && remedies.size() <= most &&
         std::all_of(remedies.begin(), remedies.end(),
                     [](const Remedy& remedy) { return remedy.effort < Remedy::out_of_reach; });
}

std::string nearest_miss(const std::vector<PeerAnswer>& peers) {
  const PeerAnswer* nearest = nullptr;
  for (const PeerAnswer& peer : peers) {
    if (!comes_near(peer)) continue;
    if (nearest == nullptr || miss_of(peer) < miss_of(*nearest)) nearest = &peer;
  }
  return nearest == nullptr ? "" : describe_miss(*nearest);
}

constexpr std::size_t most_peers_named = 4;
constexpr const char* waiting_for_any_peer = "waiting for a free peer";

// The first few, and how many there are beside them.
std::string some_of(std::vector<std::string> names) {
  if (names.size() <= most_peers_named) return in_words(names);
  const std::size_t more = names.size() - most_peers_named;
  names.resize(most_peers_named);
  names.push_back(std::to_string(more) + " more");
  return in_words(names);
}

std::vector<PeerView> all_views(const ClusterState& state) {
  std::vector<PeerView> views;
  for (const PeerId peer : state.peers()) views.push_back(state.view_of(peer));
  return views;
}

std::string outcome_words(const Outcome& outcome) {
  return std::visit(
      Overloaded{[](const Exited& o) { return "exit code " + std::to_string(o.code); },
                 [](const Signalled& o) { return "signal " + std::to_string(o.signal); },
                 [](const TimedOut&) { return std::string("time limit reached"); },
                 [](const Cancelled&) { return std::string("cancelled"); },
                 [](const FailedToStart& o) { return "failed to start: " + o.message; },
                 [](const Lost& o) { return "lost: " + o.why; }},
      outcome);
}

std::string ended_headline(const ClusterState& state, const JobRecord& job, Instant now) {
  const std::vector<EndedTasks> ended = state.ended(job.id);
  std::string text = "ended " + format_short(now - *job.ended_at) + " ago: ";
  if (ended.size() != 1)
    return text + std::to_string(job.failed_count) + " of " + counted(job.ended_count, "task") +
           " failed";
  if (job.ended_count > 1 && !job.gang)
    text += "all " + std::to_string(job.ended_count) + " tasks: ";
  return text + outcome_words(ended.front().outcome);
}

// ". Its current state is unknown, because lab2 has been unreachable for 20s".
std::string doubt_about(const PeerRecord& peer, Instant now) {
  if (!peer.down_at) return "";
  return ". Its current state is unknown, because " + peer.offer.name +
         " has been unreachable for " + format_short(now - *peer.down_at);
}

std::string running_headline(const ClusterState& state, const JobRecord& job, Instant now) {
  const std::vector<AttemptId> all = state.placed_of(job.id);
  if (job.under_way_count == 1) {
    const PlacedTasks& placed = *state.find_placed(all.front());
    const PeerRecord& peer = *state.find_peer(placed.peer);
    std::string text = !placed.begun ? "starting on " + peer.offer.name
                                     : "running on " + peer.offer.name + " for " +
                                           format_short(now - placed.begun->at);
    if (!placed.cancelled.empty())
      text += ", being cancelled";
    else if (*placed.is_preempted)
      text += ", being preempted";
    return text + doubt_about(peer, now);
  }
  std::set<PeerId> peers;
  for (const AttemptId id : all) peers.insert(state.find_placed(id)->peer);
  std::vector<std::string> names;
  names.reserve(peers.size());
  for (const PeerId peer : peers) names.push_back(state.find_peer(peer)->offer.name);
  return counted(all.size(), job.gang ? "node" : "task") + " running on " +
         some_of(std::move(names));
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
                         Instant now) {
  std::vector<std::string> parts;
  const auto since = held_since(answer, views);
  if (since && !has(answer, ReasonCode::gpu_unusable))
    parts.push_back("running " + format_short(now - *since));
  if (answer.fit.free_by && *answer.fit.free_by > now)
    parts.push_back("at most " + format_short(*answer.fit.free_by - now) + " more");
  const std::string times = joined(parts, ", ");
  return waiting_words(answer) + (times.empty() ? "" : " (" + times + ")");
}

// It fits, and has not been placed.
std::string turn_headline(const Explanation& explanation, std::size_t in_front) {
  const auto fitting =
      std::find_if(explanation.peers.begin(), explanation.peers.end(),
                   [](const PeerAnswer& peer) { return peer.fits == PeerAnswer::Fits::yes; });
  assert(fitting != explanation.peers.end());
  if (in_front == 0) return "waiting: about to start on " + fitting->peer + " or another peer";
  return "waiting: " + fitting->peer + " can run it, but other jobs go first";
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
  return "waiting: " + in_words(names) + " could not start it (" + cause + "). Retrying in " +
         format_short(milliseconds(soonest.count_ms + 999));
}

/// Without retries, a pause between attempts cannot come from a failure.
bool pauses_after_preemption(const JobRecord& job) {
  return *job.description->preemptible && job.description->retries == 0;
}

/// Whether an ephemeral worker handed the job back.
bool pauses_after_interruption(const JobRecord& job) {
  return job.description->retries == 0 && !is_service(*job.description) && !job.gang;
}

std::string format_last_attempt(const JobRecord& job) {
  if (pauses_after_preemption(job)) return "was preempted";
  if (pauses_after_interruption(job)) return "was interrupted";
  return *job.description->preemptible ? "failed or was preempted" : "failed";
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
  } else if (const std::string quota = format_quota_wait(state, job);
             !quota.empty() && explanation.verdict != Verdict::never) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: " + quota + ". See 'gpl quota'";
  } else if (std::string refused = refusal_headline(state, job, now); !refused.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = std::move(refused);
  } else if (const std::string keeper = format_keeper_wait(state, *job.description);
             !keeper.empty() && explanation.verdict == Verdict::fits) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = keeper;
  } else if (explanation.verdict == Verdict::fits) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = turn_headline(explanation, in_front) + words_in_front(in_front);
  } else if (is_gang(*job.description)) {
    explanation.headline += words_in_front(in_front);
  } else if (explanation.verdict == Verdict::waiting) {
    explanation.headline =
        job_headline(*soonest(explanation.peers), views, now) + words_in_front(in_front);
  }
}

std::string with_more(const std::string& first, std::size_t more) {
  return more == 0 ? first : first + " and " + std::to_string(more) + " more";
}

std::string wait_for_jobs(const std::vector<Dependency>& jobs) {
  return with_more("waiting for job " + std::to_string(jobs.front().job.value), jobs.size() - 1);
}

/// Why no peer takes anything; "" when one does.
std::string closed_words(const ClusterState& state, Instant now) {
  std::vector<const PeerRecord*> peers;
  for (const PeerId id : state.peers()) {
    peers.push_back(state.find_peer(id));
    if (!peers.back()->down_at && peers.back()->offer.closed.empty()) return "";
  }
  if (peers.empty()) return "waiting for a peer";
  if (peers.size() > 1) return "waiting for a peer that accepts jobs";
  const PeerRecord& only = *peers.front();
  if (only.down_at)
    return "waiting for " + only.offer.name + ", unreachable for " +
           format_short(now - *only.down_at);
  return "waiting for " + only.offer.name + ": " + only.offer.closed;
}

std::string asked_devices(const Requirement& asked) {
  const std::string count = std::to_string(asked.gpus) + " ";
  return count + (asked.kind ? std::string(name_of(*asked.kind)) + " " : "") +
         (asked.gpus == 1 ? "GPU" : "GPUs");
}

/// Returns "; 1 is faulty, 2 are busy", or "" if all cards are in order.
std::string format_withdrawn_cards(const ClusterState& state, const Requirement& asked) {
  std::map<std::string_view, std::size_t> counts;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (peer.down_at || (!asked.on.empty() && asked.on != peer.offer.name)) continue;
    if (*peer.offer.awaits_gpus) counts.try_emplace("", 0);
    for (const Accelerator& card : peer.offer.accelerators)
      if (is_withdrawn(card) || is_busy(card))
        ++counts[is_withdrawn(card) ? withdrawal_name(card) : "busy"];
  }
  std::vector<std::string> parts;
  parts.reserve(counts.size());
  for (const auto& [name, count] : counts)
    parts.push_back(count == 0 ? "a driver is not ready"
                               : std::to_string(count) + (count == 1 ? " is " : " are ") +
                                     std::string(name));
  return parts.empty() ? "" : "; " + joined(parts, ", ");
}

/// What it asks for, in a few words: what of that is missing takes the scheduler to say.
Wait wait_for_room(const ClusterState& state, const Requirement& asked, Instant now) {
  if (std::string closed = closed_words(state, now); !closed.empty())
    return {JobReason::peer_unavailable, std::move(closed)};
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (!asked.on.empty() && peer.offer.name == asked.on && peer.down_at)
      return {JobReason::peer_unavailable,
              "waiting for " + asked.on + ", unreachable for " + format_short(now - *peer.down_at)};
  }
  std::vector<std::string> parts;
  if (asked.gpus > 0) parts.push_back(asked_devices(asked));
  if (asked.cpus)
    parts.push_back(std::to_string(*asked.cpus) + (*asked.cpus == 1 ? " CPU" : " CPUs"));
  if (asked.memory_bytes) parts.push_back(format_memory_size(*asked.memory_bytes));
  for (const FrameworkWish& wish : asked.frameworks) parts.push_back(wish.shown_name());
  for (const Label& label : asked.labels) parts.push_back(label.key + "=" + label.value);
  if (*asked.platform) parts.push_back("platform " + to_string(**asked.platform));
  if (*asked.image) parts.emplace_back("a machine with a container runtime");
  if (parts.empty())
    return {JobReason::resources,
            asked.on.empty() ? waiting_for_any_peer : "waiting for " + asked.on};
  std::string words = "waiting for " + joined(parts, ", ");
  if (!asked.on.empty()) words += " on " + asked.on;
  return {JobReason::resources, std::move(words)};
}

}  // namespace

std::string awaited(const std::vector<Reason>& reasons) {
  std::vector<std::string> devices;  // of kinds of which any will do
  std::vector<std::string> parts;
  for (const Reason& reason : reasons) {
    if (!reason.passes || reason.remedies.empty()) continue;
    std::vector<std::string>& list = waits_for_device(reason) ? devices : parts;
    const std::string& change = reason.remedies.front().change;
    if (std::find(list.begin(), list.end(), change) == list.end()) list.push_back(change);
  }
  // One job may have both a device and the processors.
  if (devices.size() == 1) std::erase(parts, devices.front());
  if (!devices.empty()) parts.push_back(joined(devices, " or "));
  return in_words(parts);
}

const PeerAnswer* soonest(const std::vector<PeerAnswer>& peers) {
  const PeerAnswer* first = nullptr;
  for (const PeerAnswer& peer : peers) {
    if (peer.fits != PeerAnswer::Fits::soon) continue;
    if (first == nullptr || delay_of(peer) < delay_of(*first)) first = &peer;
  }
  return first;
}

std::string waiting_words(const PeerAnswer& peer) {
  if (*peer.pool_workers) return "waiting: " + peer.peer + ": " + peer.why;
  if (has(peer, ReasonCode::not_reported)) {
    return "waiting: " + peer.peer + " has not reported its resources yet";
  }
  return "waiting: " + peer.peer + " can run it when " + awaited(peer.fit.reasons);
}

/// With `state`, whose peers must be `peers`, it also considers pools and the time limit.
static Explanation explain_over(const Requirement& requirement, const std::vector<PeerView>& peers,
                                Instant now, const ClusterState* state,
                                const std::optional<Duration>& time_limit,
                                const JobRecord* job = nullptr) {
  Explanation explanation;
  for (const PeerView& peer : peers) {
    explanation.peers.push_back(answer_of(requirement, peer, now));
  }
  if (state != nullptr)
    add_pool_answers(*state, requirement, time_limit, job, now, explanation.peers);
  std::vector<const PeerAnswer*> fitting;
  for (const PeerAnswer& peer : explanation.peers) {
    if (peer.fits == PeerAnswer::Fits::yes) fitting.push_back(&peer);
  }
  const auto lacks = [&](const PeerAnswer* answer) {
    return lacking_bytes(peers[static_cast<std::size_t>(answer - explanation.peers.data())],
                         requirement);
  };
  std::stable_sort(fitting.begin(), fitting.end(),
                   [&](const PeerAnswer* a, const PeerAnswer* b) { return lacks(a) < lacks(b); });
  if (!fitting.empty()) {
    explanation.verdict = Verdict::fits;
    explanation.headline = fits_headline(fitting);
  } else if (const PeerAnswer* soon = soonest(explanation.peers)) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = waiting_headline(*soon, now);
  } else {
    explanation.headline = never_headline(requirement, explanation.peers);
    const auto offers_cpus = [](const PeerView& peer) { return peer.host.cpus > 0; };
    if (state != nullptr && state->pools().empty() && !peers.empty() &&
        std::ranges::none_of(peers, offers_cpus))
      explanation.headline += ". Add a worker, or a pool with 'gpl pool add'";
  }
  if (fitting.empty()) explanation.nearest = nearest_miss(explanation.peers);
  return explanation;
}

Explanation explain(const Requirement& requirement, const std::vector<PeerView>& peers,
                    Instant now) {
  return explain_over(requirement, peers, now, nullptr, std::nullopt);
}

Explanation for_nodes(Explanation explanation, std::uint32_t nodes) {
  if (nodes == 1 || explanation.verdict == Verdict::never) return explanation;
  std::vector<std::string> now;
  std::vector<std::string> ever;
  std::vector<PeerAnswer> others;
  std::size_t possible = 0;
  for (const PeerAnswer& peer : explanation.peers) {
    if (peer.fits == PeerAnswer::Fits::yes) now.push_back(peer.peer);
    if (peer.fits == PeerAnswer::Fits::no) {
      others.push_back(peer);
    } else if (const std::uint32_t count = peer.pool_workers->value_or(1); count > 0) {
      ever.push_back((*peer.pool_workers
                          ? counted(count, "new worker") + " of " + peer.peer + " (up to its --max)"
                          : peer.peer));
      possible += count;
    }
  }
  if (ever.empty() || now.size() >= nodes) return explanation;
  if (possible < nodes) {
    explanation.verdict = Verdict::never;
    explanation.headline = "never: the job needs " + counted(nodes, "node") + ", but only " +
                           some_of(ever) + " can run it";
    explanation.nearest = nearest_miss(others);
  } else {
    explanation.verdict = Verdict::waiting;
    explanation.headline = waiting_words(*soonest(explanation.peers)) + "; " +
                           std::to_string(now.size()) + " of " + counted(nodes, "node") +
                           " available now";
  }
  return explanation;
}

/// Returns the reasons for waiting that concern services, if the job has one.
static std::optional<Wait> service_wait(const ClusterState& state, const JobRecord& job) {
  if (!job.awaited_services->empty())
    return Wait{JobReason::service,
                "waiting for service " + job.awaited_services->front() + " to become ready"};
  if (!is_active_service(&job)) return std::nullopt;
  const ServiceState& service = job.service_state();
  if (service.is_idle) return Wait{JobReason::idle, "starts at the next connection"};
  if (state.ready_at(job.id) || service.reservations.empty()) return std::nullopt;
  const JobId borrower = service.reservations.front().lent_to;
  return Wait{JobReason::update, is_active_service(state.find_job(borrower))
                                     ? "stopped to make room for " + name_of_job(borrower)
                                     : "waiting for the previous replica to stop"};
}

/// Returns "" unless the service's --port is all that keeps it from starting.
static std::string format_port_wait(const ClusterState& state, const JobRecord& job, Instant now) {
  const std::uint16_t port = fixed_port_of(*job.description);
  if (port == 0) return "";
  std::string text;
  for (const PeerId peer : state.peers()) {
    const PeerView view = state.view_of(peer);
    if (!judge(asked_in_cluster(job.description->requirement), view, now).fits()) continue;
    text.clear();
    for (const AttemptId id : state.placed_on(peer))
      if (const JobId other = state.find_placed(id)->job;
          fixed_port_of(*state.find_job(other)->description) == port)
        text = "waiting for port " + std::to_string(port) + ", which " + name_of_job(other) +
               " uses on " + view.name;
    if (text.empty()) break;
  }
  return text;
}

JobExplanation explain_job(const ClusterState& state, JobId id, Instant now) {
  const JobRecord* job = state.find_job(id);
  assert(job != nullptr);
  JobExplanation result;
  Explanation& explanation = result.explanation;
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
    explanation.headline = "held: release it with 'gpl release " + std::to_string(id.value) + "'";
  } else if (!state.blocked_by(id).empty()) {
    explanation.verdict = Verdict::blocked;
    explanation.headline = blocked_headline(state, *job);
  } else if (const std::optional<Wait> wait = service_wait(state, *job)) {
    explanation.verdict = Verdict::blocked;
    explanation.headline = (wait->reason == JobReason::idle ? "idle: " : "blocked: ") + wait->text;
  } else if (std::string port = format_port_wait(state, *job, now); !port.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = std::move(port);
  } else {
    explain_waiting(state, *job, views, now, result);
    for (const ServiceUse& use : *job->description->services)
      for (const JobRecord* service : active_versions(state, use.name))
        explanation.headline +=
            "; it must fit beside service " + use.name + " (" + name_of_job(service->id) + ")";
  }
  explanation.reason = why_it_waits(state, id, now).reason;
  if (*explanation.reason == JobReason::fair_share && explanation.verdict == Verdict::waiting)
    explanation.headline += "; " + format_share_wait(state, *job, now) + " (see 'gpl usage')";
  explanation.started_tasks = job->under_way_count;
  if (job->under_way_count > 0)
    explanation.headline += "; " + counted(job->under_way_count, "task") + " in progress";
  return result;
}

Explanation explain_new(const ClusterState& state, const Requirement& requirement,
                        bool all_reported, Instant now, std::uint32_t nodes,
                        std::optional<Duration> time_limit) {
  Explanation explanation =
      for_nodes(explain_over(steered_requirement(state, requirement, nodes, now), all_views(state),
                             now, &state, time_limit),
                nodes);
  if (explanation.verdict != Verdict::never || all_reported) return explanation;
  explanation.verdict = Verdict::waiting;
  explanation.headline = "waiting: some peers have not reported their resources yet";
  return explanation;
}

std::string headline_without_verdict(const Explanation& explanation) {
  const std::string prefix = std::string(name_of(explanation.verdict)) + ": ";
  return explanation.headline.substr(explanation.headline.starts_with(prefix) ? prefix.size() : 0);
}

Wait why_it_waits(const ClusterState& state, JobId id, Instant now) {
  const JobRecord& job = *state.find_job(id);
  if (job.held) return {JobReason::held, "held"};
  const std::vector<Dependency> blocking = state.blocked_by(id);
  if (!blocking.empty()) return {JobReason::dependency, wait_for_jobs(blocking)};
  if (std::optional<Wait> wait = service_wait(state, job)) return std::move(*wait);
  if (const auto at = state.ready_at(id); at && !is_due(*at, now))
    return {pauses_after_preemption(job) ? JobReason::preempted : JobReason::retry_delay,
            format_last_attempt(job) + ", retrying in " + format_short(*at - now)};
  if (std::string quota = format_quota_wait(state, job); !quota.empty())
    return {JobReason::quota, std::move(quota)};
  if (std::string keeper = format_keeper_wait(state, *job.description); !keeper.empty())
    return {JobReason::keeper_upgrade, std::move(keeper)};
  if (is_notification(*job.description))
    return {JobReason::peer_unavailable, "waiting for a worker to run this notification"};
  if (std::string port = format_port_wait(state, job, now); !port.empty())
    return {JobReason::resources, std::move(port)};
  if (std::optional<Wait> wait = wait_for_pool(state, job, now)) return std::move(*wait);
  Wait wait = wait_for_room(state, job.description->requirement, now);
  if (const std::uint32_t nodes = least_peers(job.description->shape);
      nodes > 1 && wait.reason == JobReason::resources)
    wait.text = wait.text == waiting_for_any_peer ? "waiting for " + counted(nodes, "node")
                                                  : wait.text + " on " + counted(nodes, "node");
  if (wait.reason == JobReason::resources && job.description->requirement.gpus > 0)
    wait.text += format_withdrawn_cards(state, job.description->requirement);
  if (wait.reason == JobReason::resources)
    if (const std::string share = format_share_wait(state, job, now); !share.empty())
      return {JobReason::fair_share, wait.text + "; " + share};
  return wait;
}

}  // namespace gpl
