#include "gpl/core/fit.h"

#include <algorithm>
#include <limits>

#include "core/place/access_fit.h"
#include "core/place/device_fit.h"
#include "core/place/peer_load.h"
#include "core/place/platform_fit.h"
#include "gpl/core/explain.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

void judge_name(const Requirement& requirement, const PeerView& peer,
                std::vector<Reason>& reasons) {
  if (requirement.on.empty() || is_meant(requirement.on, peer)) return;
  Reason reason;
  reason.code = ReasonCode::other_peer;
  reason.subject = "on";
  reason.asked = requirement.on;
  reason.has = peer.name;
  reason.text = "excluded by --on " + requirement.on;
  reason.remedies = {{"you omit --on " + requirement.on}};
  reasons.push_back(std::move(reason));
}

void judge_exclusion(const Requirement& requirement, const PeerView& peer,
                     std::vector<Reason>& reasons) {
  const auto named = std::ranges::find_if(
      *requirement.exclude, [&](const std::string& word) { return is_meant(word, peer); });
  if (named != requirement.exclude->end())
    reasons.push_back({.code = ReasonCode::other_peer,
                       .text = "excluded by --exclude " + *named,
                       .subject = "exclude",
                       .asked = *named,
                       .has = peer.name,
                       .remedies = {{"you omit --exclude " + *named}}});
  if (const AvoidedPlace* place = find_avoided(requirement, peer, ""); place && place->is_barred)
    reasons.push_back(
        {.code = ReasonCode::failing,
         .text = "avoided after " + counted(place->failures, "failure") + " of this job",
         .subject = "peer",
         .passes = true,
         .remedies = {{"it is tried again"}}});
}

void judge_hosts(const HostSelection& hosts, const PeerView& peer, std::vector<Reason>& reasons) {
  const auto names_peer = [&](const std::string& name) { return is_meant(name, peer); };
  const bool is_excluded = std::ranges::any_of(hosts.excluded, names_peer);
  if (!is_excluded && (hosts.allowed.empty() || std::ranges::any_of(hosts.allowed, names_peer)))
    return;
  const std::string option = is_excluded ? "exclude" : "nodelist";
  reasons.push_back({.code = ReasonCode::other_peer,
                     .text = "excluded by the script's --" + option,
                     .subject = option,
                     .has = peer.name,
                     .remedies = {{"you omit --" + option}}});
}

void judge_contact(const PeerView& peer, Instant now, std::vector<Reason>& reasons) {
  Reason reason;
  reason.subject = "peer";
  reason.passes = true;
  if (peer.unreachable_since) {
    reason.code = ReasonCode::unreachable;
    reason.text = "unreachable for " + format_short(now - *peer.unreachable_since);
    reason.remedies = {{"it is reachable again"}};
    reasons.push_back(reason);
  }
  if (!peer.closed.empty()) {
    reason.code = ReasonCode::closed;
    reason.text = peer.closed;
    // Unlike a drain or the owner's hours, a fault needs somebody's attention.
    const bool is_fault = peer.closed.starts_with("cannot ");
    reason.remedies = {{"it accepts new jobs again" + (is_fault ? " (" + peer.closed + ")" : "")}};
    reasons.push_back(reason);
  }
  if (!peer.reported_at) {
    reason.code = ReasonCode::not_reported;
    reason.text = "has not reported its resources yet";
    reason.remedies = {{"it reports its resources"}};
    reasons.push_back(reason);
  }
}

void judge_labels(const Requirement& requirement, const PeerView& peer,
                  std::vector<Reason>& reasons) {
  for (const Label& wanted : requirement.labels) {
    if (std::find(peer.labels.begin(), peer.labels.end(), wanted) != peer.labels.end()) continue;
    std::vector<std::string> has;
    for (const Label& label : peer.labels) {
      if (label.key == wanted.key) has.push_back(label.value);
    }
    Reason reason;
    reason.code = ReasonCode::label;
    reason.subject = wanted.key;
    reason.asked = wanted.value;
    reason.has = joined(has, ", ");
    const std::string now = has.empty() ? "no label " + wanted.key : wanted.key + "=" + reason.has;
    reason.text = "label " + wanted.key + "=" + wanted.value + " requested, but it has " + now;
    reason.remedies = {{"its label " + wanted.key + " is " + wanted.value, "it has " + now}};
    reasons.push_back(std::move(reason));
  }
}

/// When each of the things that jobs have will be free; nothing of one whose time is not known.
using FreeTimes = std::vector<std::optional<Instant>>;

void judge_cpus(const Requirement& requirement, const PeerView& peer, Instant now,
                std::vector<Reason>& reasons, FreeTimes& free_times) {
  const int has = peer.host.cpus;
  const int free = std::max(has - std::max(peer.cpus_held, 0), 0);
  const int needed = std::max(requirement.cpus.value_or(0), *requirement.is_exclusive ? has : 0);
  if (needed <= free) return;
  Reason reason;
  reason.passes = needed <= has;
  reason.code = reason.passes ? ReasonCode::cpus_held : ReasonCode::cpus;
  reason.subject = "cpus";
  reason.asked = std::to_string(needed);
  reason.has = has > 0 ? std::to_string(has) : "unknown";
  reason.free = has > 0 ? std::to_string(free) : "unknown";
  reason.text =
      "CPUs: " + reason.asked +
      (*requirement.is_exclusive && reason.passes ? " needed for --exclusive, " : " requested, ") +
      (reason.passes ? reason.free + " of " + reason.has + " free" : reason.has + " offered");
  if (reason.passes) {
    const std::int64_t missing = std::int64_t{needed} + peer.cpus_held - has;
    const LoadUse use = LoadUse::of_cpus(peer, static_cast<std::uint64_t>(missing));
    reason.holder = use.holders();
    reason.text += use.described(now);
    const std::string ends = use.awaited_ends();
    const std::string amount = reason.asked + (needed == 1 ? " CPU is" : " CPUs are") + " free";
    reason.remedies = {{ends.empty() ? amount : ends}};
    free_times.push_back(use.free_by());
  } else if (has == 0) {
    reason.text = "it offers no CPUs, so it runs no jobs";
    reason.remedies = {{"it offers CPUs", "", Remedy::out_of_reach}};
  } else {
    reason.remedies = {{reason.has + (has == 1 ? " CPU is" : " CPUs are") + " enough",
                        "the job requests " + reason.asked,
                        Remedy::effort_of_less(static_cast<std::uint64_t>(std::max(has, 0)),
                                               static_cast<std::uint64_t>(needed))}};
  }
  reasons.push_back(std::move(reason));
}

// More may be held than there is, after a changed offer.
std::uint64_t missing_memory(std::uint64_t asked, const PeerView& peer) {
  const std::uint64_t has = peer.host.memory_bytes;
  const std::uint64_t held = peer.memory_held_bytes;
  if (held <= has) return asked - (has - held);
  const std::uint64_t over = held - has;
  return asked > std::numeric_limits<std::uint64_t>::max() - over
             ? std::numeric_limits<std::uint64_t>::max()
             : asked + over;
}

/// Returns whether `asked` bytes are free.
bool judge_memory(std::uint64_t asked, const PeerView& peer, Instant now,
                  std::vector<Reason>& reasons, FreeTimes& free_times) {
  const std::uint64_t has = peer.host.memory_bytes;
  const std::uint64_t held = std::min(has, peer.memory_held_bytes);
  if (asked <= has - held) return true;
  const bool known = has > 0;
  const MemoryWords words(asked, has);
  Reason reason;
  reason.passes = asked <= has;
  reason.code = reason.passes ? ReasonCode::memory_held : ReasonCode::memory;
  reason.subject = "memory";
  reason.asked = std::to_string(asked);
  reason.has = known ? std::to_string(has) : "unknown";
  reason.free = known ? std::to_string(has - held) : "unknown";
  reason.text = "memory: " + words.one + " requested, ";
  if (reason.passes) {
    const LoadUse use = LoadUse::of_memory(peer, missing_memory(asked, peer));
    reason.holder = use.holders();
    reason.text +=
        format_memory_size(has - held) + " of " + words.other + " free" + use.described(now);
    const std::string ends = use.awaited_ends();
    reason.remedies = {{ends.empty() ? words.one + " of memory is free" : ends}};
    free_times.push_back(use.free_by());
  } else if (known) {
    reason.text += words.other + " offered";
    reason.remedies = {{words.other + " of memory is enough", "the job requests " + words.one,
                        Remedy::effort_of_less(has, asked)}};
  } else {
    reason.text += "but its memory size is unknown";
    reason.remedies = {{"you omit --memory", "its memory size is unknown", 20}};
  }
  reasons.push_back(std::move(reason));
  return false;
}

/// A waiting job has no cards yet, so this assumes that it will get those with unified memory.
void add_unified_free_time(const Requirement& requirement, const PeerView& peer, Instant now,
                           FreeTimes& free_times) {
  const auto cards = std::min<std::int64_t>(
      requirement.gpus, std::ranges::count(peer.accelerators, true, &Accelerator::unified_memory));
  if (cards == 0 || !requirement.gpu_memory_bytes) return;
  std::uint64_t bytes = requirement.memory_bytes.value_or(0);
  for (std::int64_t i = 0; i < cards; ++i)
    bytes += std::min(*requirement.gpu_memory_bytes, peer.host.memory_bytes);
  std::vector<Reason> unreported;
  judge_memory(std::min(bytes, peer.host.memory_bytes), peer, now, unreported, free_times);
}

bool is_of_devices(const Reason& reason) {
  return reason.code == ReasonCode::gpu_held || reason.code == ReasonCode::gpu_memory_used;
}

// The last of them. Nothing when more than jobs' ends is waited for, or one of the times is not
// known: nobody knows how long anything else takes.
std::optional<Instant> last_free(const std::vector<Reason>& reasons, const FreeTimes& free_times) {
  const bool only_jobs = std::all_of(reasons.begin(), reasons.end(), [](const Reason& reason) {
    return is_of_devices(reason) || reason.code == ReasonCode::cpus_held ||
           reason.code == ReasonCode::memory_held;
  });
  if (!only_jobs || free_times.empty()) return std::nullopt;
  std::optional<Instant> last = free_times.front();
  for (const std::optional<Instant>& time : free_times) {
    if (!time) return std::nullopt;
    last = std::max(last, time);
  }
  return last;
}

// A device that is usable goes without saying where --gpus already has to explain why there is
// none.
void leave_out_twice_said(std::vector<Reason>& reasons) {
  const bool no_device = std::any_of(reasons.begin(), reasons.end(), [](const Reason& reason) {
    return reason.code == ReasonCode::gpu_none || reason.code == ReasonCode::gpu_count;
  });
  for (Reason& reason : reasons) {
    if (no_device && reason.code == ReasonCode::framework_device) reason.remedies.clear();
  }
}

}  // namespace

bool Fit::will_fit() const {
  return std::all_of(reasons.begin(), reasons.end(), [](const Reason& r) { return r.passes; });
}

Fit judge(const Requirement& requirement, const PeerView& peer, Instant now) {
  Fit fit;
  judge_name(requirement, peer, fit.reasons);
  judge_exclusion(requirement, peer, fit.reasons);
  if (*requirement.hosts) judge_hosts(**requirement.hosts, peer, fit.reasons);
  judge_contact(peer, now, fit.reasons);
  if (!peer.reported_at) return fit;
  Placement placement;
  judge_labels(requirement, peer, fit.reasons);
  // Otherwise each card is judged by itself.
  if (requirement.gpus == 0 || !has_card_rule(*peer.rules))
    if (std::optional<Reason> barred = check_access(requirement, peer, "", now))
      fit.reasons.push_back(std::move(*barred));
  judge_platform(requirement, peer.host, fit.reasons);
  FreeTimes free_times;
  judge_cpus(requirement, peer, now, fit.reasons, free_times);
  const std::uint64_t memory = requirement.memory_bytes.value_or(0);
  const bool has_memory = judge_memory(memory, peer, now, fit.reasons, free_times);
  std::vector<Reason> of_environment;
  choose_environment(requirement, peer, placement, of_environment);
  std::optional<Requirement> narrowed;
  if (const auto kind = kind_for_environment(requirement, peer, placement))
    narrowed.emplace(requirement).kind = kind;
  // An environment that does not fit has explained its builds already.
  const PythonEnvironment* environment =
      of_environment.empty() ? environment_of(requirement, peer, placement) : nullptr;
  choose_devices(narrowed ? *narrowed : requirement, peer, environment, now, placement, fit);
  if (const std::uint64_t unified = unified_bytes_of(requirement, peer, placement.devices);
      has_memory && !judge_memory(memory + unified, peer, now, fit.reasons, free_times))
    fit.reasons.back().text += ", including --gpu-memory, because its GPU has unified memory";
  fit.reasons.insert(fit.reasons.end(), of_environment.begin(), of_environment.end());
  leave_out_twice_said(fit.reasons);
  if (std::any_of(fit.reasons.begin(), fit.reasons.end(), is_of_devices))
    free_times.push_back(fit.free_by);
  if (!free_times.empty()) add_unified_free_time(requirement, peer, now, free_times);
  fit.free_by = last_free(fit.reasons, free_times);
  if (fit.reasons.empty()) fit.placement = std::move(placement);
  return fit;
}

bool has_python(const PeerView& peer, const JobPython& python) {
  return peer.id == python.peer || same_as(python, peer.environments) != nullptr;
}

bool has_data(const PeerView& peer, const Requirement& requirement, const DataSet& set) {
  if (std::find(peer.data.begin(), peer.data.end(), set.tree) != peer.data.end()) return true;
  return set.kind == DataSet::Kind::python && requirement.python &&
         has_python(peer, *requirement.python);
}

std::uint64_t lacking_bytes(const PeerView& peer, const Requirement& requirement) {
  std::uint64_t bytes = 0;
  for (const DataSet& set : requirement.data)
    if (set.kind != DataSet::Kind::task_files && !has_data(peer, requirement, set))
      bytes += set.size_bytes;
  return bytes;
}

}  // namespace gpl
