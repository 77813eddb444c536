#include "core/place/device_fit.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <tuple>

#include "core/place/access_fit.h"
#include "core/place/build_fit.h"
#include "core/place/card_choice.h"
#include "core/place/card_fitness.h"
#include "core/place/peer_load.h"
#include "gpl/core/explain.h"
#include "gpl/core/text.h"
#include "gpl/core/visible_cards.h"

namespace gpl {
namespace {

std::uint64_t saturating_add(std::uint64_t a, std::uint64_t b) {
  return a > std::numeric_limits<std::uint64_t>::max() - b
             ? std::numeric_limits<std::uint64_t>::max()
             : a + b;
}

// The variables that would show it to a job; an Error when none can.
Result<DeviceEnvironment> show(const PeerView& peer, const DeviceCandidate& candidate) {
  return device_environment({candidate.choice()}, peer.accelerators);
}

void check_abilities(const Requirement& requirement, const PeerView& peer,
                     DeviceCandidate& candidate) {
  const Accelerator& device = *candidate.device;
  const bool sliced = candidate.slice == nullptr && !device.partitions.empty();
  if (sliced) candidate.lacks.push_back(ReasonCode::gpu_sliced);
  if (device.usable ? !sliced && !show(peer, candidate).ok() : !is_serviceable(device))
    candidate.lacks.push_back(ReasonCode::gpu_unusable);
  if (is_unrequested_integrated(requirement, peer, device))
    candidate.lacks.push_back(ReasonCode::gpu_integrated);
  if (!requirement.gpu_model.empty() && !matches_model(requirement.gpu_model, device.name)) {
    candidate.lacks.push_back(ReasonCode::gpu_model);
  }
  if (requirement.gpu_memory_bytes && !candidate.memory_bytes) {
    candidate.lacks.push_back(ReasonCode::gpu_memory_unknown);
  } else if (requirement.gpu_memory_bytes &&
             *candidate.memory_bytes < min_gpu_memory(requirement)) {
    candidate.lacks.push_back(ReasonCode::gpu_memory);
  }
  if (!requirement.compute_capability) return;
  if (!device.compute_capability) {
    candidate.lacks.push_back(ReasonCode::gpu_compute_capability_unknown);
  } else if (*device.compute_capability < *requirement.compute_capability) {
    candidate.lacks.push_back(ReasonCode::gpu_compute_capability);
  }
}

bool is_of(const DeviceHold& hold, const DeviceCandidate& candidate) {
  if (hold.kind != candidate.device->kind || hold.index != candidate.device->index) return false;
  // A hold of the card is in the way of its slices, and a hold of a slice in that of the card.
  return hold.slice.empty() || candidate.slice == nullptr || hold.slice == candidate.slice->uuid;
}

void check_holds(const Requirement& requirement, const PeerView& peer, DeviceCandidate& candidate) {
  std::uint64_t shared_bytes = 0;
  const auto add = [&](const DeviceHold& hold) {
    if (requirement.gpu_share && hold.shared_memory_bytes && !*candidate.device->exclusive) {
      shared_bytes = saturating_add(shared_bytes, *hold.shared_memory_bytes);
      candidate.sharers.push_back(&hold);
    } else {
      candidate.holds.push_back(&hold);
    }
  };
  for (const DeviceHold& hold : peer.holds)
    if (is_of(hold, candidate)) add(hold);
  for (const DeviceHold& hold : *candidate.device->foreign_holds)
    if (is_of(hold, candidate)) add(hold);
  if (!requirement.gpu_memory_bytes || !candidate.memory_bytes || !candidate.holds.empty()) return;
  // A worker of an earlier release reports only the total use. The driver counts none for a slice.
  const std::uint64_t used = candidate.device->memory_used_bytes.value_or(0);
  if (candidate.slice == nullptr)
    candidate.outside_bytes = counted_outside_bytes(
        *candidate.device,
        candidate.device->outside_bytes->value_or(used - std::min(used, shared_bytes)),
        requirement);
  candidate.memory_is_used = min_gpu_memory(requirement) > candidate.left_bytes();
}

void check_condition(const Requirement& requirement, const PeerView& peer,
                     DeviceCandidate& candidate) {
  const Accelerator& device = *candidate.device;
  const Avoidance* avoid = requirement.avoid->get();
  const bool waits_if_busy =
      *device.when_busy == BusyGpus::wait ||
      (*device.when_busy == BusyGpus::automatic && avoid != nullptr && avoid->busy_gpus);
  if (waits_if_busy && !requirement.gpu_share && is_busy(device))
    candidate.set_aside = ReasonCode::gpu_memory_used;
  if (const AvoidedPlace* place = find_avoided(requirement, peer, device.id)) {
    candidate.failures = place->failures;
    if (place->is_barred) candidate.set_aside = ReasonCode::failing;
  }
  if (is_withdrawn(device)) candidate.set_aside = ReasonCode::gpu_unusable;
}

void check_card_access(const Requirement& requirement, const PeerView& peer, Instant now,
                       DeviceCandidate& candidate) {
  const Claimant* claimant = find_claimant(requirement);
  if (claimant == nullptr || !has_card_rule(*peer.rules) || !candidate.able()) return;
  candidate.access = access_to(*peer.rules, candidate.device->id, *claimant, now);
  if (candidate.access != Access::barred) return;
  std::optional<Reason> reason = check_access(requirement, peer, candidate.device->id, now);
  if (reason->passes)
    candidate.set_aside = ReasonCode::reserved;
  else
    candidate.lacks.push_back(ReasonCode::reserved);
  (reason->passes ? candidate.reservation : candidate.mismatch) = std::move(reason);
}

bool less_capable(const DeviceCandidate& one, const DeviceCandidate& other) {
  const auto rank = [](const DeviceCandidate& candidate) {
    return std::tuple(candidate.memory_bytes.value_or(0),
                      candidate.device->compute_capability.value_or(ComputeCapability{}),
                      candidate.device->index);
  };
  return rank(one) < rank(other);
}

/// All of a kind that the peer has, the least capable first. A card cut into slices is given out by
/// the slice; where several devices are asked for it is one candidate that lacks gpu_sliced.
std::vector<DeviceCandidate> device_candidates(const Requirement& requirement, const PeerView& peer,
                                               AcceleratorKind kind,
                                               const PythonEnvironment* environment, Instant now) {
  std::vector<DeviceCandidate> all;
  const SubmittingShell* shell = requirement.shell->get();
  std::optional<std::vector<Accelerator>> visible;
  if (shell != nullptr && !shell->visible_cards.empty())
    keep_visible_cards(shell->visible_cards, visible.emplace(peer.accelerators));
  const auto is_visible = [&](const Accelerator& device, const Partition* slice) {
    const auto card = std::ranges::find(*visible, device.id, &Accelerator::id);
    return card != visible->end() &&
           (slice == nullptr ||
            std::ranges::count(card->partitions, slice->uuid, &Partition::uuid) > 0);
  };
  const auto add = [&](const Accelerator& device, const Partition* slice) {
    if (visible && !is_visible(device, slice)) return;
    DeviceCandidate candidate;
    candidate.device = &device;
    candidate.slice = slice;
    candidate.memory_bytes = memory_of(peer.host, device, slice);
    check_abilities(requirement, peer, candidate);
    if (environment != nullptr)
      candidate.mismatch = check_builds(requirement, *environment, peer, device);
    if (!candidate.mismatch) candidate.mismatch = check_gpu_code(requirement, peer, device);
    if (candidate.mismatch) candidate.lacks.push_back(candidate.mismatch->code);
    check_holds(requirement, peer, candidate);
    check_condition(requirement, peer, candidate);
    check_card_access(requirement, peer, now, candidate);
    all.push_back(std::move(candidate));
  };
  for (const Accelerator& device : peer.accelerators) {
    if (device.kind != kind) continue;
    if (device.partitions.empty() || requirement.gpus > 1) {
      add(device, nullptr);
    } else {
      for (const Partition& slice : device.partitions) add(device, &slice);
    }
  }
  std::stable_sort(all.begin(), all.end(), less_capable);
  return all;
}

/// By what the device falls short, and what would mend that.
Reason lack_of(ReasonCode code, const Requirement& requirement, const DeviceCandidate& candidate) {
  const Accelerator& device = *candidate.device;
  const std::string who = candidate.shown_name();
  const auto lack = [&](const std::string& text, Remedy remedy, std::string asked = {},
                        std::string has = {}) {
    Reason reason{code, who + ": " + text, who, std::move(asked), std::move(has)};
    reason.remedies = {std::move(remedy)};
    return reason;
  };
  if (candidate.mismatch && code == candidate.mismatch->code) return *candidate.mismatch;
  if (code == ReasonCode::gpu_integrated) {
    return lack("an integrated GPU, which is used only on request",
                {"you pass --gpu-model '" + device.name + "'", "", 35});
  }
  if (code == ReasonCode::gpu_sliced) {
    return lack("partitioned into MIG slices, and a job can use only one",
                {who + " is not partitioned", "", 30});
  }
  if (code == ReasonCode::gpu_unusable && device.usable) {
    return lack("its UUID is unknown, so it cannot be assigned to a job",
                {"the UUID of " + who + " is known", "", 30});
  }
  if (code == ReasonCode::gpu_unusable) {
    return lack("unusable" + (device.problems.empty() ? "" : ", " + device.problems.front()),
                {who + " is usable", "", 30});
  }
  if (code == ReasonCode::gpu_model) {
    const std::string& asked = requirement.gpu_model;
    const std::string inside = "*" + asked + "*";
    Remedy remedy{(device.name.empty() ? "any model" : device.name) + " is acceptable",
                  "the job requests " + asked, 30};
    if (matches_model(inside, device.name))
      return lack(
          device.name + ", but --gpu-model must match the whole name, as '" + inside + "' does",
          {"you pass --gpu-model '" + inside + "'"}, asked, device.name);
    return lack((device.name.empty() ? "its model is unknown" : device.name) + ", not " + asked,
                std::move(remedy), asked, device.name.empty() ? "unknown" : device.name);
  }
  if (code == ReasonCode::gpu_memory_unknown) {
    const std::uint64_t asked = *requirement.gpu_memory_bytes;
    return lack("memory unknown, " + format_memory_size(asked) + " requested",
                {"you omit --gpu-memory", "the memory of " + who + " is unknown", 20},
                std::to_string(asked), "unknown");
  }
  if (code == ReasonCode::gpu_memory) {
    const std::uint64_t asked = *requirement.gpu_memory_bytes;
    const std::uint64_t has = *candidate.memory_bytes;
    const MemoryWords words(has, asked);
    return lack(words.one + " memory, " + words.other + " requested",
                {words.one + " of GPU memory is enough", "the job requests " + words.other,
                 Remedy::effort_of_less(has, asked)},
                std::to_string(asked), std::to_string(has));
  }
  const ComputeCapability asked = *requirement.compute_capability;
  const std::string words = to_string(asked);
  if (code == ReasonCode::gpu_compute_capability_unknown) {
    return lack(
        "compute capability unknown, " + words + " requested",
        {"you omit --compute-capability", "the compute capability of " + who + " is unknown", 20},
        words, "unknown");
  }
  const std::string has = to_string(*device.compute_capability);
  const int gap = (asked.major_number - device.compute_capability->major_number) * 2;
  return lack("compute capability " + has + ", " + words + " requested",
              {"compute capability " + has + " is enough", "the job requests " + words,
               30 + std::clamp(gap, 1, 10)},
              words, has);
}

Candidates unable_ones(const KindFit& fit) {
  Candidates unable;
  for (const DeviceCandidate& candidate : fit.all) {
    if (!candidate.able()) unable.push_back(&candidate);
  }
  // The most capable first, so that of equals the least has to be given up.
  std::reverse(unable.begin(), unable.end());
  std::stable_sort(unable.begin(), unable.end(),
                   [](const DeviceCandidate* a, const DeviceCandidate* b) {
                     return a->lacks.size() < b->lacks.size();
                   });
  return unable;
}

Remedy fewer_devices(const KindFit& fit, std::size_t enough) {
  const bool held = fit.ready.size() < fit.able.size();
  std::string change = counted(enough, "GPU") + (enough == 1 ? " is" : " are") + " enough";
  if (held) change += ", once free";
  return {std::move(change), "the job requests " + std::to_string(fit.asked),
          Remedy::effort_of_less(enough, fit.asked)};
}

// What would make enough of them serve: of those that come nearest, all that they lack.
std::vector<Remedy> remedies_of(const Requirement& requirement, const KindFit& fit) {
  if (fit.all.size() < fit.asked && !fit.able.empty()) return {fewer_devices(fit, fit.able.size())};
  const Candidates unable = unable_ones(fit);
  if (fit.able.empty() && unable.front()->lacks == std::vector{ReasonCode::gpu_sliced}) {
    return {{"one MIG slice is enough", "the job requests " + counted(fit.asked, "GPU"), 35}};
  }
  std::vector<Remedy> remedies;
  if (fit.all.size() < fit.asked) remedies.push_back(fewer_devices(fit, fit.all.size()));
  std::vector<ReasonCode> spoken;
  for (std::size_t i = std::min(unable.size(), fit.asked - fit.able.size()); i-- > 0;) {
    for (const ReasonCode code : unable[i]->lacks) {
      // The worst of them speaks for the others, except where each has a name.
      const bool named = code == ReasonCode::gpu_unusable || code == ReasonCode::gpu_model ||
                         code == ReasonCode::gpu_sliced;
      if (!named && std::find(spoken.begin(), spoken.end(), code) != spoken.end()) continue;
      spoken.push_back(code);
      Remedy remedy = lack_of(code, requirement, *unable[i]).remedies.front();
      if (std::find(remedies.begin(), remedies.end(), remedy) == remedies.end()) {
        remedies.push_back(std::move(remedy));
      }
    }
  }
  return remedies;
}

// "cuda: 2 asked, 1 usable".
std::string describe_count(const KindFit& fit, Instant now) {
  bool only_unusable = true;
  for (const DeviceCandidate& candidate : fit.all) {
    only_unusable = only_unusable && (candidate.able() || !candidate.device->usable);
  }
  const std::string able = std::to_string(fit.able.size());
  std::string text =
      std::string(name_of(fit.kind)) + ": " + std::to_string(fit.asked) + " requested, ";
  if (fit.able.size() == fit.all.size()) {
    text += able + " offered";
  } else if (only_unusable) {
    text += able + " usable";
  } else {
    text += able + " of " + std::to_string(fit.all.size()) + " suitable";
  }
  return text + describe_uses(fit.able, now);
}

/// The kinds that will do, in the order of preference.
std::vector<AcceleratorKind> kinds_for(const Requirement& requirement) {
  if (requirement.kind) return {*requirement.kind};
  for (const FrameworkWish& wish : requirement.frameworks) {
    if (wish.backend) return {*wish.backend};
  }
  return {AcceleratorKind::cuda, AcceleratorKind::rocm, AcceleratorKind::mps, AcceleratorKind::xpu};
}

/// The peer has no device that could do.
Reason no_device_reason(const Requirement& requirement, const PeerView& peer) {
  const std::vector<AcceleratorKind> kinds = kinds_for(requirement);
  std::vector<std::string> others;
  for (const Accelerator& device : peer.accelerators) {
    std::string kind(name_of(device.kind));
    if (std::find(others.begin(), others.end(), kind) == others.end()) {
      others.push_back(std::move(kind));
    }
  }
  const std::string failure = probe_failure(peer, kinds.front());
  const std::string kind = kinds.size() == 1 ? std::string(name_of(kinds.front())) : "gpu";
  const std::string devices = counted(static_cast<std::size_t>(requirement.gpus), "device");
  Reason reason;
  reason.code = ReasonCode::gpu_none;
  reason.subject = kind;
  reason.asked = std::to_string(requirement.gpus);
  reason.has = failure.empty() ? "0" : "unknown";
  reason.free = reason.has;
  reason.text = kind + ": " + (failure.empty() ? "none offered" : "none found (" + failure + ")");
  if (!others.empty()) reason.text += "; it has " + joined(others, ", ");
  if (others.empty() && failure.empty()) reason.text = "the machine offers no GPU";
  if (failure.empty()) {
    reason.remedies = {{"it has " + devices + " of kind " + kind, "", Remedy::out_of_reach}};
  } else {
    const std::string tool = failure.substr(0, failure.find(':'));
    reason.remedies = {{tool + " finds " + devices + " there", "", 40}};
  }
  return reason;
}

/// The peer may still turn out to have the devices.
Reason awaited_devices_reason(const Requirement& requirement, const PeerView& peer) {
  const std::string failure = probe_failure(peer, AcceleratorKind::cuda);
  return {.code = ReasonCode::gpu_none,
          .text = "its GPUs are unavailable for now (" +
                  (failure.empty() ? "the driver has not responded yet" : failure) + ")",
          .subject = "gpu",
          .asked = std::to_string(requirement.gpus),
          .has = "unknown",
          .free = "unknown",
          .passes = true,
          .remedies = {{"its GPU driver responds"}}};
}

/// It has some of the kind, and too few of them serve, ever: one reason for the count, and one for
/// everything by which each falls short.
std::vector<Reason> shortage_reasons(const Requirement& requirement, const KindFit& fit,
                                     Instant now) {
  Reason count;
  count.code = ReasonCode::gpu_count;
  count.subject = name_of(fit.kind);
  count.asked = std::to_string(fit.asked);
  count.has = std::to_string(fit.able.size());
  count.free = std::to_string(fit.ready.size());
  count.holder = joined(holders_of(fit.able), ", ");
  count.text = describe_count(fit, now);
  count.remedies = remedies_of(requirement, fit);
  std::vector<Reason> reasons = {std::move(count)};
  for (const DeviceCandidate& candidate : fit.all) {
    for (const ReasonCode code : candidate.lacks) {
      reasons.push_back(lack_of(code, requirement, candidate));
      reasons.back().remedies.clear();  // the count's cover them
    }
  }
  return reasons;
}

// Any of these kinds would serve: each says what it waits for, and the first to be free counts.
void explain_busy(const Requirement& requirement, const std::vector<KindFit>& busy, Instant now,
                  Fit& result) {
  for (const KindFit& fit : busy) {
    result.reasons.push_back(busy_reason(requirement, fit, now));
    const std::optional<Instant> by = free_by(requirement, fit);
    if (by && (!result.free_by || *by < *result.free_by)) result.free_by = by;
  }
}

}  // namespace

std::optional<std::uint64_t> memory_of(const HostFacts& host, const Accelerator& device,
                                       const Partition* slice) {
  if (slice != nullptr) return slice->memory_bytes;
  if (device.memory_bytes || !device.unified_memory || host.memory_bytes == 0) {
    return device.memory_bytes;
  }
  return host.memory_bytes;
}

DeviceChoice DeviceCandidate::choice() const {
  return {device->kind, device->index, slice != nullptr ? slice->uuid : ""};
}

std::uint64_t DeviceCandidate::left_bytes() const {
  std::uint64_t taken = outside_bytes;
  for (const DeviceHold* hold : sharers) taken = saturating_add(taken, *hold->shared_memory_bytes);
  return *memory_bytes - std::min(*memory_bytes, taken);
}

std::string DeviceCandidate::shown_name() const {
  const std::string id = device_id(device->kind, device->index);
  return slice != nullptr ? id + " " + slice->profile : id;
}

bool matches_model(std::string_view glob, std::string_view name) {
  std::size_t g = 0;
  std::size_t n = 0;
  std::size_t star = std::string_view::npos;
  std::size_t resume = 0;
  while (n < name.size()) {
    if (g < glob.size() && glob[g] == '*') {
      star = g++;
      resume = n;
    } else if (g < glob.size() && (glob[g] == '?' || to_lower(glob[g]) == to_lower(name[n]))) {
      ++g;
      ++n;
    } else if (star != std::string_view::npos) {
      g = star + 1;
      n = ++resume;
    } else {
      return false;
    }
  }
  while (g < glob.size() && glob[g] == '*') ++g;
  return g == glob.size();
}

bool is_unrequested_integrated(const Requirement& requirement, const PeerView& peer,
                               const Accelerator& device) {
  if (!*device.integrated) return false;
  const std::vector<AcceleratorKind> kinds = kinds_for(requirement);
  return std::ranges::any_of(peer.accelerators, [&](const Accelerator& other) {
    return !*other.integrated && std::ranges::count(kinds, other.kind) > 0 &&
           (requirement.gpu_model.empty() || matches_model(requirement.gpu_model, other.name));
  });
}

KindFit::KindFit(const Requirement& requirement, const PeerView& peer, AcceleratorKind of_kind,
                 const PythonEnvironment* environment, Instant now)
    : kind(of_kind),
      asked(static_cast<std::size_t>(requirement.gpus)),
      all(device_candidates(requirement, peer, of_kind, environment, now)) {
  for (const DeviceCandidate& candidate : all) {
    if (candidate.able()) able.push_back(&candidate);
    if (candidate.able() && candidate.free()) ready.push_back(&candidate);
  }
}

std::string probe_failure(const PeerView& peer, AcceleratorKind kind) {
  const auto found =
      std::find_if(peer.problems.begin(), peer.problems.end(), [&](const ProbeProblem& problem) {
        return kind == AcceleratorKind::cuda && problem.source == "nvidia-smi";
      });
  return found == peer.problems.end() ? "" : found->source + ": " + found->message;
}

const AvoidedPlace* find_avoided(const Requirement& requirement, const PeerView& peer,
                                 std::string_view device) {
  if (const Avoidance* avoid = requirement.avoid->get())
    for (const AvoidedPlace& place : avoid->places)
      if (place.device == device && place.peer == peer.id) return &place;
  return nullptr;
}

std::uint64_t unified_bytes_of(const Requirement& requirement, const PeerView& peer,
                               const std::vector<DeviceChoice>& devices) {
  if (!requirement.gpu_memory_bytes) return 0;
  std::uint64_t bytes = 0;
  for (const DeviceChoice& choice : devices)
    if (const Accelerator* device = find_device(peer.accelerators, choice);
        device != nullptr && device->unified_memory)
      bytes = saturating_add(bytes, *requirement.gpu_memory_bytes);
  const std::uint64_t host = peer.host.memory_bytes;
  return std::min(bytes, host - std::min(host, requirement.memory_bytes.value_or(0)));
}

void choose_devices(const Requirement& requirement, const PeerView& peer,
                    const PythonEnvironment* environment, Instant now, Placement& placement,
                    Fit& fit) {
  if (requirement.gpus == 0) return;
  std::vector<KindFit> busy;
  std::vector<KindFit> unable;
  for (const AcceleratorKind kind : kinds_for(requirement)) {
    KindFit of_kind(requirement, peer, kind, environment, now);
    if (of_kind.ready.size() >= of_kind.asked) {
      for (const DeviceCandidate* each : choose_cards(std::move(of_kind.ready), of_kind.asked))
        placement.devices.push_back(each->choice());
      if (requirement.gpu_share) placement.shared_memory_bytes = requirement.gpu_memory_bytes;
      return;
    }
    if (of_kind.able.size() >= of_kind.asked) {
      busy.push_back(std::move(of_kind));
    } else if (!of_kind.all.empty()) {
      unable.push_back(std::move(of_kind));
    }
  }
  if (!busy.empty()) return explain_busy(requirement, busy, now, fit);
  if (*peer.awaits_gpus) return fit.reasons.push_back(awaited_devices_reason(requirement, peer));
  if (unable.empty()) fit.reasons.push_back(no_device_reason(requirement, peer));
  for (const KindFit& of_kind : unable) {
    std::vector<Reason> reasons = shortage_reasons(requirement, of_kind, now);
    std::move(reasons.begin(), reasons.end(), std::back_inserter(fit.reasons));
  }
}

}  // namespace gpl
