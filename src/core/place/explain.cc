#include "gpl/core/explain.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "core/place/explanation_parts.h"
#include "core/place/peer_load.h"
#include "core/place/steering.h"
#include "core/pool/pool_explanation.h"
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
  if (*requirement.locked) {
    parts.push_back("environment from " + (*requirement.locked)->file);
  } else if (placement.environment) {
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

bool waits_for_device(const Reason& reason) {
  return reason.code == ReasonCode::gpu_held || reason.code == ReasonCode::gpu_memory_used;
}

/// The change that ends one reason to wait.
struct AwaitedChange {
  std::string text;
  std::set<std::string> jobs;  ///< the holders, if the change is that some or all of them end
  bool needs_all = false;

  explicit AwaitedChange(const Reason& reason) : text(reason.remedies.front().change) {
    std::vector<std::string> holders;
    for (const std::string_view each : split(reason.holder, ','))
      holders.emplace_back(trimmed(each));
    needs_all = text == format_ends(holders, true);
    if (needs_all || text == format_ends(holders, false))
      jobs.insert(holders.begin(), holders.end());
  }

  bool implies(const AwaitedChange& other) const {
    if (text == other.text || other.jobs.empty()) return text == other.text;
    return needs_all ? std::ranges::includes(jobs, other.jobs)
                     : !other.needs_all && jobs == other.jobs;
  }
};

void add_change(std::vector<AwaitedChange>& changes, AwaitedChange added) {
  if (std::ranges::any_of(changes, [&](const AwaitedChange& each) { return each.implies(added); }))
    return;
  std::erase_if(changes, [&](const AwaitedChange& each) { return added.implies(each); });
  changes.push_back(std::move(added));
}

// The smaller, the sooner it may be.
std::pair<int, std::int64_t> delay_of(const PeerAnswer& answer) {
  if (has(answer, ReasonCode::pool)) return {-1, 0};
  if (*answer.pool_workers) return {2, -1};
  if (has(answer, ReasonCode::not_reported)) return {4, 0};
  if (has(answer, ReasonCode::unreachable)) return {3, 0};
  if (has(answer, ReasonCode::closed) || has(answer, ReasonCode::reserved)) return {2, 0};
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
  if (meant.empty() && *requirement.hosts)
    return "never: the script's --exclude or --nodelist leaves no peer" + asked;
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

}  // namespace

bool has(const PeerAnswer& answer, ReasonCode code) {
  return std::any_of(answer.fit.reasons.begin(), answer.fit.reasons.end(),
                     [&](const Reason& reason) { return reason.code == code; });
}

std::string some_of(std::vector<std::string> names) {
  constexpr std::size_t most_peers_named = 4;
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

std::string awaited(const std::vector<Reason>& reasons) {
  std::vector<AwaitedChange> changes;
  std::vector<AwaitedChange> devices;  // of kinds of which any will do
  for (const Reason& reason : reasons) {
    if (!reason.passes || reason.remedies.empty()) continue;
    if (!waits_for_device(reason))
      add_change(changes, AwaitedChange(reason));
    else if (std::ranges::count(devices, reason.remedies.front().change, &AwaitedChange::text) == 0)
      devices.emplace_back(reason);
  }
  const auto is_implied = [&](const AwaitedChange& change) {
    return std::ranges::any_of(changes,
                               [&](const AwaitedChange& each) { return each.implies(change); });
  };
  if (devices.size() == 1)
    std::erase_if(changes, [&](const AwaitedChange& each) { return devices[0].implies(each); });
  if (std::ranges::any_of(devices, is_implied)) devices.clear();

  // A job that must end is not named again among those of which some must.
  std::set<std::string> certain;
  if (devices.size() == 1 && devices[0].needs_all) certain = devices[0].jobs;
  for (const AwaitedChange& each : changes)
    if (each.needs_all) certain.insert(each.jobs.begin(), each.jobs.end());
  const bool may_need_more =
      std::erase_if(changes, [&](const AwaitedChange& each) {
        return !each.needs_all && std::ranges::find_first_of(each.jobs, certain) != each.jobs.end();
      }) > 0;
  const auto texts_of = [](const std::vector<AwaitedChange>& list) {
    std::vector<std::string> texts(list.size());
    std::ranges::transform(list, texts.begin(), &AwaitedChange::text);
    return texts;
  };
  std::vector<std::string> parts = texts_of(changes);
  if (!devices.empty()) parts.push_back(joined(texts_of(devices), " or "));
  if (may_need_more) parts.emplace_back("enough resources are free");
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

Explanation explain_over(const Requirement& requirement, const std::vector<PeerView>& peers,
                         Instant now, const ClusterState* state,
                         const std::optional<Duration>& time_limit, const JobRecord* job) {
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

std::string suggest_nodes(const JobDescription& job, const Explanation& refusal) {
  if (!std::holds_alternative<Single>(job.shape) || is_service(job) || job.spec.calls ||
      *job.spec.is_session)
    return "";
  std::vector<int> counts;  // of the peers that lack only cards
  for (const PeerAnswer& peer : refusal.peers) {
    const std::vector<Reason>& reasons = peer.fit.reasons;
    const auto count = std::ranges::find(reasons, ReasonCode::gpu_count, &Reason::code);
    if (count != reasons.end() && std::ranges::count(reasons, false, &Reason::passes) == 1)
      counts.push_back(number_in<int>(count->has).value_or(0));
  }
  for (int nodes = 2; nodes <= std::ssize(counts); ++nodes) {
    const int each = job.requirement.gpus / nodes;
    if (each * nodes == job.requirement.gpus &&
        std::ranges::count_if(counts, [&](int count) { return count >= each; }) >= nodes)
      return ". For a distributed job, pass --nodes " + std::to_string(nodes) +
             (*job.spec.batch ? " --gpus-per-node " : " --gpus ") + std::to_string(each);
  }
  return "";
}

std::string headline_without_verdict(const Explanation& explanation) {
  const std::string prefix = std::string(name_of(explanation.verdict)) + ": ";
  return explanation.headline.substr(explanation.headline.starts_with(prefix) ? prefix.size() : 0);
}

}  // namespace gpl
