#include "core/place/peer_load.h"

#include <algorithm>
#include <cassert>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "gpl/core/text.h"

namespace gpl {
namespace {

std::string describe_hold(const DeviceHold& hold, Instant now) {
  return hold.holder + (hold.since ? " for " + format_short(now - *hold.since) : "");
}

std::string describe_set_aside(const DeviceCandidate& candidate) {
  const Accelerator& device = *candidate.device;
  if (candidate.reservation) return candidate.reservation->text.substr(device.id.size() + 2);
  if (candidate.set_aside == ReasonCode::failing)
    return "avoided after " + counted(candidate.failures, "failure") + " of this job";
  if (candidate.set_aside == ReasonCode::gpu_memory_used)
    return "busy, " + format_memory_size(**device.outside_bytes) + " of " +
           format_memory_size(*device.memory_bytes) + " used by processes outside gpl";
  const bool has_reason = *device.outage != DeviceOutage::none && !device.problems.empty();
  return std::string(withdrawal_name(device)) + (has_reason ? ": " + device.problems.front() : "");
}

/// Completes "it can run when ...".
std::string awaited_return(const DeviceCandidate& candidate) {
  if (candidate.reservation) return candidate.reservation->remedies.front().change;
  const std::string name = candidate.shown_name();
  if (candidate.set_aside == ReasonCode::failing) return name + " is tried again";
  if (candidate.set_aside == ReasonCode::gpu_memory_used)
    return "the processes outside gpl free " + name;
  return name + (*candidate.device->outage != DeviceOutage::none ? " works again" : " is resumed");
}

// Why an able one is not free, as "held by job 12 for 3m" behind its name.
std::string describe_use(const DeviceCandidate& candidate, Instant now) {
  if (candidate.set_aside) return describe_set_aside(candidate);
  std::vector<std::string> parts;
  if (!candidate.holds.empty()) {
    for (const DeviceHold* hold : candidate.holds) parts.push_back(describe_hold(*hold, now));
    return "held by " + in_words(parts);
  }
  for (const DeviceHold* hold : candidate.sharers) {
    parts.push_back(format_memory_size(*hold->shared_memory_bytes) + " held by " +
                    describe_hold(*hold, now));
  }
  if (candidate.outside_bytes > 0) {
    parts.push_back(format_memory_size(candidate.outside_bytes) + " used by processes outside gpl");
  }
  return "has " + format_memory_size(candidate.left_bytes()) + " of " +
         format_memory_size(*candidate.memory_bytes) + " free, " + in_words(parts);
}

// What ends by itself does not help where too much is used outside gpl.
bool frees_by_jobs(const Requirement& requirement, const DeviceCandidate& candidate) {
  if (candidate.set_aside) return false;
  if (!candidate.memory_is_used) return true;
  return *candidate.memory_bytes - std::min(*candidate.memory_bytes, candidate.outside_bytes) >=
         min_gpu_memory(requirement);
}

// When the last of the jobs in its way must be over; nothing when one has no limit.
std::optional<Instant> free_by(const Requirement& requirement, const DeviceCandidate& candidate) {
  if (!frees_by_jobs(requirement, candidate)) return std::nullopt;
  std::optional<Instant> last;
  for (const auto* holds : {&candidate.holds, &candidate.sharers}) {
    for (const DeviceHold* hold : *holds) {
      if (!hold->ends_by) return std::nullopt;
      last = last ? std::max(*last, *hold->ends_by) : *hold->ends_by;
    }
  }
  return last;
}

const DeviceCandidate* first_set_aside(const KindFit& fit) {
  const auto found = std::ranges::find_if(
      fit.able, [](const DeviceCandidate* each) { return each->set_aside.has_value(); });
  return found != fit.able.end() ? *found : nullptr;
}

// What has to happen until enough are free.
Remedy wait_for(const Requirement& requirement, const KindFit& fit) {
  Candidates by_jobs;
  for (const DeviceCandidate* candidate : fit.able) {
    if (!candidate->free() && frees_by_jobs(requirement, *candidate)) by_jobs.push_back(candidate);
  }
  const std::vector<std::string> holders = holders_of(by_jobs);
  const std::size_t free_then = fit.ready.size() + by_jobs.size();
  std::string ends = format_ends(holders, holders.size() == 1 || free_then <= fit.asked);
  if (free_then >= fit.asked) return {std::move(ends)};
  std::string rest = "enough memory on its " + std::string(name_of(fit.kind)) +
                     (fit.all.size() == 1 ? " device" : " devices") + " is free";
  if (const DeviceCandidate* aside = first_set_aside(fit))
    rest = free_then + 1 == fit.asked
               ? awaited_return(*aside)
               : std::to_string(fit.asked - free_then) + " more of its GPUs are available";
  return {ends.empty() ? rest : ends + " and " + rest};
}

constexpr std::size_t most_users_named = 4;

Status check_claim(const PeerOffer& offer, const PeerLoad& load,
                   const std::vector<DeviceClaim>& before, const DeviceClaim& claim) {
  const std::string name = shown_name(claim.device, offer.accelerators);
  const Accelerator* device = find_device(offer.accelerators, claim.device);
  const Partition* slice = device != nullptr ? find_slice(*device, claim.device) : nullptr;
  if (device == nullptr || (slice == nullptr && !claim.device.slice.empty()))
    return Error{Code::invalid, "it has no " + name};
  if (!device->usable) return Error{Code::invalid, name + " is not usable"};
  if (*device->drained) return Error{Code::busy, name + " is drained"};
  std::uint64_t held_bytes = 0;
  const auto count = [&](const DeviceClaim& other) {
    if (other.device == claim.device) held_bytes += other.shared_memory_bytes.value_or(0);
  };
  for (const HeldClaim& held : load.claims) {
    if (!can_coexist(held.claim, claim))
      return Error{Code::busy, name + " is held by " + name_of_job(held.job) + " (attempt " +
                                   std::to_string(held.slot.value) + ")"};
    count(held.claim);
  }
  for (const DeviceClaim& other : before) {
    if (!can_coexist(other, claim)) return Error{Code::invalid, name + " is claimed twice"};
    count(other);
  }
  if (!claim.shared_memory_bytes) return success();
  const std::uint64_t asked = *claim.shared_memory_bytes;
  const std::optional<std::uint64_t> has = memory_of(offer.host, *device, slice);
  if (asked == 0) return Error{Code::invalid, "a share of 0 bytes of " + name};
  if (!has) return Error{Code::invalid, "a share of " + name + ", whose memory is unknown"};
  // What is claimed beyond it, after a changed offer, is not below nothing.
  const std::uint64_t left = *has - std::min(*has, held_bytes);
  if (asked <= left) return success();
  return Error{Code::busy, name + " has " + std::to_string(left) + " of " + std::to_string(*has) +
                               " bytes free, " + std::to_string(asked) + " are claimed"};
}

Status check_amounts(const PeerOffer& offer, const PeerLoad& load, const Allocation& allocation) {
  const std::int64_t cpus = std::max<std::int64_t>(offer.host.cpus, 0);
  const std::int64_t cpus_left = std::max<std::int64_t>(cpus - load.cpus, 0);
  if (allocation.cpus < 0) return Error{Code::invalid, "a negative number of cpus"};
  if (allocation.cpus > (*allocation.borrows_cpus ? cpus : cpus_left))
    return Error{allocation.cpus > cpus ? Code::invalid : Code::busy,
                 std::to_string(allocation.cpus) + " CPUs requested, " + std::to_string(cpus_left) +
                     " of " + std::to_string(cpus) + " are free"};
  const std::uint64_t memory = offer.host.memory_bytes;
  const std::uint64_t memory_left = memory - std::min(memory, load.memory_bytes);
  if (allocation.host_bytes() <= memory_left) return success();
  if (memory == 0)
    return Error{Code::invalid, "memory requested, but the peer's memory size is unknown"};
  return Error{allocation.host_bytes() > memory ? Code::invalid : Code::busy,
               std::to_string(allocation.host_bytes()) + " bytes of memory requested, " +
                   std::to_string(memory_left) + " of " + std::to_string(memory) + " are free"};
}

}  // namespace

std::string describe_uses(const Candidates& candidates, Instant now) {
  std::vector<SameWords> uses;
  for (const DeviceCandidate* candidate : candidates) {
    if (!candidate->free()) {
      add_same(uses, candidate->shown_name(), describe_use(*candidate, now));
    }
  }
  std::vector<std::string> parts;
  parts.reserve(uses.size());
  for (const SameWords& use : uses) parts.push_back(subjects_of(use) + " " + use.words);
  return parts.empty() ? "" : " (" + joined(parts, "; ") + ")";
}

std::vector<std::string> holders_of(const Candidates& candidates) {
  std::vector<std::string> holders;
  const auto add = [&](const DeviceHold* hold) {
    const bool known = std::find(holders.begin(), holders.end(), hold->holder) != holders.end();
    if (!known) holders.push_back(hold->holder);
  };
  for (const DeviceCandidate* candidate : candidates) {
    if (candidate->free()) continue;
    std::for_each(candidate->holds.begin(), candidate->holds.end(), add);
    if (!candidate->memory_is_used) continue;
    std::for_each(candidate->sharers.begin(), candidate->sharers.end(), add);
  }
  return holders;
}

std::optional<Instant> free_by(const Requirement& requirement, const KindFit& fit) {
  std::vector<Instant> ends;
  for (const DeviceCandidate* candidate : fit.able) {
    if (candidate->free()) continue;
    if (const auto end = free_by(requirement, *candidate)) ends.push_back(*end);
  }
  std::sort(ends.begin(), ends.end());
  const std::size_t missing = fit.asked - fit.ready.size();
  return missing <= ends.size() ? std::optional<Instant>(ends[missing - 1]) : std::nullopt;
}

Reason busy_reason(const Requirement& requirement, const KindFit& fit, Instant now) {
  const bool held = std::any_of(fit.able.begin(), fit.able.end(),
                                [](const DeviceCandidate* each) { return !each->holds.empty(); });
  Reason reason;
  reason.code = held ? ReasonCode::gpu_held : ReasonCode::gpu_memory_used;
  // The ends of jobs are not enough.
  const auto available =
      std::ranges::count_if(fit.able, [](const DeviceCandidate* each) { return !each->set_aside; });
  if (static_cast<std::size_t>(available) < fit.asked)
    reason.code = *first_set_aside(fit)->set_aside;
  reason.subject = name_of(fit.kind);
  reason.asked = std::to_string(requirement.gpus);
  reason.has = std::to_string(fit.able.size());
  reason.free = std::to_string(fit.ready.size());
  reason.holder = joined(holders_of(fit.able), ", ");
  reason.text = reason.subject + ": " + reason.asked + " requested, " + reason.free + " free" +
                describe_uses(fit.able, now);
  reason.passes = true;
  reason.remedies = {wait_for(requirement, fit)};
  return reason;
}

LoadUse LoadUse::of_cpus(const PeerView& peer, std::uint64_t missing) {
  LoadUse use(missing, static_cast<std::uint64_t>(std::max(peer.cpus_held, 0)), false);
  for (const LoadHold& hold : peer.loads)
    use.add(hold, static_cast<std::uint64_t>(std::max(hold.cpus, 0)));
  return use;
}

LoadUse LoadUse::of_memory(const PeerView& peer, std::uint64_t missing_bytes) {
  LoadUse use(missing_bytes, peer.memory_held_bytes, true);
  for (const LoadHold& hold : peer.loads) use.add(hold, hold.memory_bytes);
  return use;
}

void LoadUse::add(const LoadHold& hold, std::uint64_t amount) {
  if (amount == 0) return;
  shares_.push_back({&hold, amount});
  others_ -= std::min(others_, amount);
  const auto known = std::find_if(holders_.begin(), holders_.end(),
                                  [&](const Holder& each) { return each.name == hold.holder; });
  if (known == holders_.end()) {
    holders_.push_back({hold.holder, amount, hold.since});
    return;
  }
  known->amount += amount;
  if (hold.since && (!known->since || *hold.since < *known->since)) known->since = hold.since;
}

std::string LoadUse::holders() const {
  std::vector<std::string> names;
  for (const Holder& holder : holders_) names.push_back(holder.name);
  return joined(names, ", ");
}

std::string LoadUse::amount_words(std::uint64_t amount) const {
  return is_memory_ ? format_memory_size(amount) : std::to_string(amount);
}

std::string LoadUse::described(Instant now) const {
  std::vector<std::string> parts;
  std::uint64_t others = others_;
  for (const Holder& holder : holders_) {
    if (parts.size() == most_users_named) {
      others += holder.amount;
      continue;
    }
    parts.push_back(amount_words(holder.amount) + (parts.empty() ? " held by " : " by ") +
                    holder.name +
                    (holder.since ? " for " + format_short(now - *holder.since) : ""));
  }
  if (parts.empty()) return "";
  if (others > 0) parts.push_back(amount_words(others) + " by others");
  return " (" + joined(parts, ", ") + ")";
}

bool LoadUse::all_must_end() const {
  std::uint64_t sum = 0;
  std::uint64_t least = std::numeric_limits<std::uint64_t>::max();
  for (const Share& share : shares_) {
    sum += share.amount;
    least = std::min(least, share.amount);
  }
  return sum - least < missing_;
}

std::string LoadUse::awaited_ends() const {
  if (holders_.empty() || holders_.size() > most_users_named || others_ > 0) return "";
  std::vector<std::string> names;
  for (const Holder& holder : holders_) names.push_back(holder.name);
  return format_ends(names, all_must_end());
}

std::string format_ends(const std::vector<std::string>& holders, bool needs_all) {
  if (holders.empty()) return "";
  const bool is_one = holders.size() == 1;
  if (needs_all) return in_words(holders) + (is_one ? " ends" : " end");
  return (is_one ? "enough tasks of " : "enough of ") + in_words(holders) + " end";
}

std::optional<Instant> LoadUse::free_by() const {
  std::vector<std::pair<Instant, std::uint64_t>> ends;
  for (const Share& share : shares_) {
    if (share.hold->ends_by) ends.emplace_back(*share.hold->ends_by, share.amount);
  }
  std::sort(ends.begin(), ends.end());
  std::uint64_t free = 0;
  for (const auto& [end, amount] : ends) {
    free += amount;
    if (free >= missing_) return end;
  }
  return std::nullopt;
}

bool can_coexist(const DeviceClaim& a, const DeviceClaim& b) {
  if (a.device.kind != b.device.kind || a.device.index != b.device.index) return true;
  if (a.device.slice != b.device.slice) return !a.device.slice.empty() && !b.device.slice.empty();
  return a.shared_memory_bytes && b.shared_memory_bytes;
}

void PeerLoad::add(AttemptId slot, JobId job, Instant since, const Allocation& allocation) {
  cpus += allocation.cpus;
  memory_bytes += allocation.host_bytes();
  for (const DeviceClaim& claim : allocation.devices) claims.push_back({claim, slot, job, since});
  if (allocation.cpus > 0 || allocation.host_bytes() > 0)
    shares.insert({slot, {job, allocation.cpus, allocation.host_bytes(), since}});
}

void PeerLoad::remove(AttemptId slot, const Allocation& allocation) {
  cpus -= allocation.cpus;
  memory_bytes -= allocation.host_bytes();
  shares.erase(slot);
  if (allocation.devices.empty()) return;
  std::erase_if(claims, [&](const HeldClaim& held) { return held.slot == slot; });
}

Status check_free(const PeerOffer& offer, const PeerLoad& load, const Allocation& allocation) {
  Status amounts = check_amounts(offer, load, allocation);
  if (!amounts.ok()) return amounts;
  std::vector<DeviceClaim> before;
  for (const DeviceClaim& claim : allocation.devices) {
    Status free = check_claim(offer, load, before, claim);
    if (!free.ok()) return free;
    before.push_back(claim);
  }
  if (allocation.environment.empty()) return success();
  const auto& environments = offer.environments;
  if (std::any_of(environments.begin(), environments.end(),
                  [&](const auto& one) { return one.root == allocation.environment; }))
    return success();
  return Error{Code::invalid, "it has no environment '" + allocation.environment + "'"};
}

}  // namespace gpl
