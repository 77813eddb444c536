#include "gpl/core/explain.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "gpl/core/one_of.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/text.h"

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
                    (has_python(peer, *requirement.python) ? "" : " travels"));
  }
  for (const DataSet& set : requirement.data) {
    const std::string what = set.name + " (" + format_file_size(set.size_bytes) + ")";
    parts.push_back(has_data(peer, requirement, set) ? "preferred: has " + what : "lacks " + what);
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
  if (has(answer, ReasonCode::not_reported)) return {4, 0};
  if (has(answer, ReasonCode::unreachable)) return {3, 0};
  if (has(answer, ReasonCode::closed)) return {2, 0};
  if (!answer.fit.free_by) return {1, 0};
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
  if (peers.empty()) return "never: there is no peer to ask";
  std::vector<const PeerAnswer*> meant;
  for (const PeerAnswer& peer : peers) {
    if (!has(peer, ReasonCode::other_peer)) meant.push_back(&peer);
  }
  const std::string asked = " (" + counted(peers.size(), "peer") + " asked)";
  if (meant.empty()) return "never: no peer is called " + requirement.on + asked;
  const std::string why = lasting(*meant.front());
  if (meant.size() == 1) return "never: " + meant.front()->peer + " cannot run this: " + why;
  const bool all_the_same = std::all_of(
      meant.begin(), meant.end(), [&](const PeerAnswer* each) { return lasting(*each) == why; });
  return "never: no peer can run this" + (all_the_same ? ": " + why : "") + asked;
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

// "lab2 fits if jax >=0.4.30; it has 0.4.26".
std::string describe_miss(const PeerAnswer& answer) {
  const std::vector<Remedy> remedies = lasting_remedies(answer);
  std::vector<std::string> changes;
  for (const Remedy& remedy : remedies) {
    const bool alone = remedies.size() == 1;
    changes.push_back(remedy.change);
    if (!remedy.now.empty())
      changes.back() += (alone ? "; " : " (") + remedy.now + (alone ? "" : ")");
  }
  const std::string waits = awaited(answer.fit.reasons);
  return answer.peer + (waits.empty() ? " fits if " : " fits, once " + waits + ", if ") +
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
                 [](const TimedOut&) { return std::string("its time limit was over"); },
                 [](const Cancelled&) { return std::string("cancelled"); },
                 [](const FailedToStart& o) { return "could not be started: " + o.message; },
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
    text += "each of " + std::to_string(job.ended_count) + " tasks: ";
  return text + outcome_words(ended.front().outcome);
}

// ", as far as is known: lab2 is unreachable for 20s".
std::string doubt_about(const PeerRecord& peer, Instant now) {
  if (!peer.down_at) return "";
  return ", as far as is known: " + peer.offer.name + " is unreachable for " +
         format_short(now - *peer.down_at);
}

std::string running_headline(const ClusterState& state, const JobRecord& job, Instant now) {
  const std::vector<AttemptId> all = state.placed_of(job.id);
  if (job.under_way_count == 1) {
    const PlacedTasks& placed = *state.find_placed(all.front());
    const PeerRecord& peer = *state.find_peer(placed.peer);
    std::string text = !placed.begun ? "is being started on " + peer.offer.name
                                     : "runs on " + peer.offer.name + " since " +
                                           format_short(now - placed.begun->at);
    if (!placed.cancelled.empty()) text += ", and has been told to end";
    return text + doubt_about(peer, now);
  }
  std::set<PeerId> peers;
  for (const AttemptId id : all) peers.insert(state.find_placed(id)->peer);
  std::vector<std::string> names;
  names.reserve(peers.size());
  for (const PeerId peer : peers) names.push_back(state.find_peer(peer)->offer.name);
  return counted(all.size(), job.gang ? "node" : "task") +
         (all.size() == 1 ? " runs on " : " run on ") + some_of(std::move(names));
}

std::string blocked_headline(const ClusterState& state, const JobRecord& job) {
  std::vector<std::string> parts;
  for (const Dependency& dependency : state.blocked_by(job.id)) {
    const std::string name = name_of_job(dependency.job);
    switch (dependency.after) {
      case After::ok:
        parts.push_back(name + " ends well");
        break;
      case After::any:
        parts.push_back(name + " ends");
        break;
      case After::fail:
        parts.push_back(name + " fails");
        break;
    }
  }
  return "blocked: until " + some_of(std::move(parts));
}

std::string words_in_front(std::size_t count) {
  if (count == 0) return "";
  return "; " + std::string(count == most_places_counted ? "at least " : "") +
         counted(count, "job") + (count == 1 ? " is" : " are") + " in front";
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
  if (const auto since = held_since(answer, views))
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
  if (in_front == 0) return "waiting: it is about to start, on " + fitting->peer + " or elsewhere";
  return "waiting: " + fitting->peer + " fits, and its turn has not come";
}

/// "lab1 and lab2 could not begin it just now (a full disk, a device in use), asked again in 20s".
std::string refusal_headline(const ClusterState& state, const JobRecord& job, Instant now) {
  std::vector<std::string> names;
  Duration soonest = longest_duration;
  for (const RefusedBy& each : job.refused_by) {
    const PeerRecord* peer = state.find_peer(each.peer);
    if (peer == nullptr || !each.until || is_due(*each.until, now)) continue;
    names.push_back(peer->offer.name);
    soonest = std::min(soonest, *each.until - now);
  }
  if (names.empty()) return "";
  return "waiting: " + in_words(names) +
         " could not begin it just now (a full disk, or a device in use), tried again in " +
         format_short(soonest);
}

void explain_waiting(const ClusterState& state, const JobRecord& job,
                     const std::vector<PeerView>& views, Instant now, JobExplanation& result) {
  Explanation& explanation = result.explanation;
  const QueuePlace place{job.description->priority, job.id};
  const std::size_t in_front = state.placeable_before(place, most_places_counted);
  result.position = in_front + 1;
  if (state.placings_left(job.id) == 0) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: as many of its tasks are under way as its array's limit lets";
  } else if (const auto at = state.ready_at(job.id); at && !is_due(*at, now)) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = "waiting: it failed, and is tried again in " + format_short(*at - now);
  } else if (std::string refused = refusal_headline(state, job, now); !refused.empty()) {
    explanation.verdict = Verdict::waiting;
    explanation.headline = std::move(refused);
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
  return with_more("waits for job " + std::to_string(jobs.front().job.value), jobs.size() - 1);
}

/// Why no peer takes anything; "" when one does.
std::string closed_words(const ClusterState& state, Instant now) {
  std::vector<const PeerRecord*> peers;
  for (const PeerId id : state.peers()) {
    peers.push_back(state.find_peer(id));
    if (!peers.back()->down_at && peers.back()->offer.closed.empty()) return "";
  }
  if (peers.empty()) return "waits for a peer";
  if (peers.size() > 1) return "waits for a peer that takes work";
  const PeerRecord& only = *peers.front();
  if (only.down_at)
    return only.offer.name + " unreachable for " + format_short(now - *only.down_at);
  return only.offer.name + " " + only.offer.closed;
}

std::string asked_devices(const Requirement& asked) {
  const std::string count = std::to_string(asked.gpus) + " ";
  if (asked.kind) return count + std::string(name_of(*asked.kind));
  return count + (asked.gpus == 1 ? "gpu" : "gpus");
}

/// What it asks for, in a few words: what of that is missing takes the scheduler to say.
std::string wait_for_room(const ClusterState& state, const Requirement& asked, Instant now) {
  if (std::string closed = closed_words(state, now); !closed.empty()) return closed;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (!asked.on.empty() && peer.offer.name == asked.on && peer.down_at)
      return "waits for " + asked.on + ", unreachable for " + format_short(now - *peer.down_at);
  }
  std::vector<std::string> parts;
  if (asked.gpus > 0) parts.push_back(asked_devices(asked));
  if (asked.cpus)
    parts.push_back(std::to_string(*asked.cpus) + (*asked.cpus == 1 ? " cpu" : " cpus"));
  if (asked.memory_bytes) parts.push_back(format_memory_size(*asked.memory_bytes));
  for (const FrameworkWish& wish : asked.frameworks) parts.push_back(wish.shown_name());
  std::string words = "waits for ";
  for (std::size_t i = 0; i < parts.size(); ++i) words += (i == 0 ? "" : ", ") + parts[i];
  if (parts.empty()) words += "its turn";
  if (!asked.on.empty()) words += " on " + asked.on;
  return words;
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
  if (has(peer, ReasonCode::not_reported)) {
    return "waiting: " + peer.peer + " has not reported yet what it has";
  }
  return "waiting: " + peer.peer + " will fit when " + awaited(peer.fit.reasons);
}

Explanation explain(const Requirement& requirement, const std::vector<PeerView>& peers,
                    Instant now) {
  Explanation explanation;
  for (const PeerView& peer : peers) {
    explanation.peers.push_back(answer_of(requirement, peer, now));
  }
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
  }
  if (fitting.empty()) explanation.nearest = nearest_miss(explanation.peers);
  return explanation;
}

Explanation for_nodes(Explanation explanation, std::uint32_t nodes) {
  if (nodes == 1 || explanation.verdict == Verdict::never) return explanation;
  std::vector<std::string> now;
  std::vector<std::string> ever;
  std::vector<PeerAnswer> others;
  for (const PeerAnswer& peer : explanation.peers) {
    if (peer.fits == PeerAnswer::Fits::yes) now.push_back(peer.peer);
    peer.fits == PeerAnswer::Fits::no ? others.push_back(peer) : ever.push_back(peer.peer);
  }
  if (ever.empty() || now.size() >= nodes) return explanation;
  if (ever.size() < nodes) {
    explanation.verdict = Verdict::never;
    explanation.headline =
        "never: it needs " + counted(nodes, "node") + ", and only " + some_of(ever) + " can run it";
    explanation.nearest = nearest_miss(others);
  } else {
    explanation.verdict = Verdict::waiting;
    explanation.headline = waiting_words(*soonest(explanation.peers)) + "; of its " +
                           counted(nodes, "node") + " " + std::to_string(now.size()) +
                           " could begin now";
  }
  return explanation;
}

JobExplanation explain_job(const ClusterState& state, JobId id, Instant now) {
  const JobRecord* job = state.find_job(id);
  assert(job != nullptr);
  JobExplanation result;
  Explanation& explanation = result.explanation;
  if (job->waiting_count == 0 || (job->gang && job->under_way_count > 0)) {
    explanation.verdict = Verdict::fits;
    explanation.headline =
        job->has_ended() ? ended_headline(state, *job, now) : running_headline(state, *job, now);
    return result;
  }
  const std::vector<PeerView> views = all_views(state);
  explanation = for_nodes(explain(asked_in_cluster(job->description->requirement), views, now),
                          least_peers(job->description->shape));
  if (job->held) {
    explanation.verdict = Verdict::held;
    explanation.headline =
        "held: until it is released (gpl release " + std::to_string(id.value) + ")";
  } else if (!state.blocked_by(id).empty()) {
    explanation.verdict = Verdict::blocked;
    explanation.headline = blocked_headline(state, *job);
  } else {
    explain_waiting(state, *job, views, now, result);
  }
  if (job->under_way_count > 0)
    explanation.headline += "; " + counted(job->under_way_count, "task") +
                            (job->under_way_count == 1 ? " is" : " are") + " under way";
  return result;
}

Explanation explain_new(const ClusterState& state, const Requirement& requirement,
                        bool all_reported, Instant now, std::uint32_t nodes) {
  Explanation explanation =
      for_nodes(explain(asked_in_cluster(requirement), all_views(state), now), nodes);
  if (explanation.verdict != Verdict::never || all_reported) return explanation;
  explanation.verdict = Verdict::waiting;
  explanation.headline = "waiting: not all peers have reported yet";
  return explanation;
}

std::string why_it_waits(const ClusterState& state, JobId id, Instant now) {
  const JobRecord& job = *state.find_job(id);
  if (job.held) return "held";
  const std::vector<Dependency> blocking = state.blocked_by(id);
  if (!blocking.empty()) return wait_for_jobs(blocking);
  if (const auto at = state.ready_at(id); at && !is_due(*at, now))
    return "it failed, and is tried again in " + format_short(*at - now);
  const std::uint32_t nodes = least_peers(job.description->shape);
  return wait_for_room(state, job.description->requirement, now) +
         (nodes > 1 ? " on " + counted(nodes, "node") : "");
}

}  // namespace gpl
