#include "core/place/search.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include "core/place/card_choice.h"
#include "core/place/fragmentation.h"
#include "core/state/state_change.h"
#include "gpl/core/claimant.h"
#include "gpl/core/scheduler.h"

namespace gpl {
namespace {

bool is_claimed(const Allocation& allocation, const Accelerator& device) {
  return std::any_of(
      allocation.devices.begin(), allocation.devices.end(), [&](const DeviceClaim& claim) {
        return claim.device.kind == device.kind && claim.device.index == device.index;
      });
}

Drawbacks drawbacks_in(const PeerView& view, const Requirement& asked,
                       const Allocation& allocation) {
  const auto failures_at = [&](std::string_view device) {
    const AvoidedPlace* place = find_avoided(asked, view, device);
    return place != nullptr ? place->failures : 0;
  };
  Drawbacks drawbacks{failures_at("")};
  if (allocation.devices.empty()) return drawbacks;
  for (const Accelerator& device : view.accelerators) {
    if (device.kind == AcceleratorKind::cuda && *device.outage == DeviceOutage::faulty)
      drawbacks.has_lost_card = true;
    if (!is_claimed(allocation, device)) continue;
    drawbacks.card_failures += failures_at(device.id);
    drawbacks.is_busy = drawbacks.is_busy || is_busy(device);
    drawbacks.outside_eighths = std::max(drawbacks.outside_eighths, outside_eighths(device));
  }
  return drawbacks;
}

Rank rank_of(Room& room, const Allocation& allocation, const RecentRequests& recent) {
  const PeerView& view = room.view();
  Rank rank;
  for (const Accelerator& device : view.accelerators) {
    if (allocation.devices.empty() && device.usable && !*device.drained)
      rank.has_unwanted_gpus = true;
    if (!is_claimed(allocation, device)) continue;
    rank.device_memory = std::max(rank.device_memory, device.memory_bytes.value_or(0));
    rank.capability =
        std::max(rank.capability, device.compute_capability.value_or(ComputeCapability{}));
  }
  const std::uint64_t held = view.memory_held_bytes + allocation.host_bytes();
  rank.memory_left = view.host.memory_bytes - std::min(view.host.memory_bytes, held);
  rank.cpus_left = room.free_cpus() - allocation.cpus;

  const FreeCapacity left(view, allocation);
  rank.lost_gpus = FreeCapacity(view, {}).usable_gpus(recent) - left.usable_gpus(recent);
  constexpr std::int64_t precision = 1 << 20;
  if (allocation.devices.empty())
    rank.gpus_per_cpu = left.gpus() * precision / (std::max<std::int64_t>(rank.cpus_left, 0) + 1);
  else
    rank.gpus_left = left.gpus();
  return rank;
}

}  // namespace

bool lacks_free_gpus(const Requirement& asked, const PeerView& view) {
  int missing = asked.gpus;
  for (const Accelerator& device : view.accelerators) {
    if (missing == 0 || !device.partitions.empty()) return false;
    const auto takes_it_all = [&](const DeviceHold& hold) {
      return hold.kind == device.kind && hold.index == device.index && hold.slice.empty() &&
             !hold.shared_memory_bytes;
    };
    if (std::ranges::none_of(view.holds, takes_it_all)) --missing;
  }
  return missing > 0 && !view.holds.empty();
}

Fit Search::judge_in(const Requirement& asked, Room& room) {
  ++checks_;
  return judge(asked, room.view(), now_);
}

bool Search::fits_in_the_end(const ClusterState& state, const Requirement& asked, Room& room) {
  ++checks_;
  return judge(asked, with_services_only(state, room, true), now_).fits();
}

bool Search::finds_busy_gpu(const ClusterState& state) const {
  for (const Room& room : rooms_)
    for (const Accelerator& device : state.find_peer(room.peer())->offer.accelerators)
      if (*device.when_busy == BusyGpus::automatic && is_busy(device)) return true;
  return false;
}

Wish& Search::wish_for(const Requirement& requirement) {
  std::vector<Wish>& alike = wishes_[digest_of(requirement)];
  for (Wish& wish : alike) {
    if (wish.requirement == requirement) return wish;
  }
  Wish wish;
  wish.requirement = requirement;
  wish.asked = asked_in_cluster(requirement);
  wish.seen.resize(rooms_.size());
  alike.push_back(std::move(wish));
  return alike.back();
}

void Search::look(Wish& wish, std::size_t number) {
  Room& room = rooms_[number];
  Wish::Seen& seen = wish.seen[number];
  if (seen.changes == room.changes()) return;
  seen = {};
  seen.changes = room.changes();
  // What `judge` would say too.
  if (*wish.asked.cpus > room.free_cpus() || lacks_free_gpus(wish.asked, room.view())) return;
  const Fit fit = judge_in(wish.asked, room);
  seen.could_fit = fit.fits() || fit.will_fit();
  if (!fit.fits()) return;
  seen.allocation = allocation_of(wish.asked, *fit.placement, room.view());
  seen.rank = rank_of(room, *seen.allocation, *recent_);
  seen.drawbacks = drawbacks_in(room.view(), wish.asked, *seen.allocation);
  seen.lacking_bytes = lacking_bytes(room.view(), wish.asked);
}

bool Search::fits_somewhere(const Requirement& requirement) {
  Wish& wish = wish_for(requirement);
  for (std::size_t room = 0; room < rooms_.size() && !wish.fits_nowhere; ++room) {
    look(wish, room);
    if (wish.seen[room].allocation) return true;
  }
  wish.fits_nowhere = true;
  return false;
}

Locality::Locality(const ClusterState& state, const JobDescription& job, PeerId submitted_at,
                   std::string_view person)
    : home(submitted_at) {
  if (!state.peers_with_rules().empty()) claimant = claimant_of(job, person);
  // The files of a larger array are everywhere.
  constexpr std::uint64_t max_tasks = 256;
  std::set<std::pair<JobId, TaskRange>> counted_tasks;
  for (const JobInput& input : *job.spec.inputs) {
    const JobRecord* producer = state.find_job(input.job);
    if (producer == nullptr) continue;
    const TaskRange tasks = input.tasks->value_or(tasks_of(producer->description->shape));
    if (tasks.count() > max_tasks || !counted_tasks.emplace(input.job, tasks).second) continue;
    for (const StoredTasks& row : state.stored(input.job, tasks)) {
      const std::uint64_t bytes =
          bytes_of_size_class(*row.results.size_class) * std::min(row.tasks.count(), tasks.count());
      input_bytes += bytes;
      held_bytes[row.worker] += bytes;
    }
  }
}

std::uint64_t Locality::lacking_input_bytes(PeerId peer) const {
  const auto held = held_bytes.find(peer);
  return input_bytes - (held != held_bytes.end() ? held->second : 0);
}

std::optional<std::size_t> Search::best(Wish& wish, const Locality& locality,
                                        const std::function<bool(std::size_t)>& lets,
                                        bool is_gang) {
  const PeerId home = locality.home;
  std::vector<std::size_t> fitting;
  if (!wish.fits_nowhere) {
    for (std::size_t room = 0; room < rooms_.size(); ++room) {
      look(wish, room);
      if (wish.seen[room].allocation) fitting.push_back(room);
    }
  }
  wish.fits_nowhere = fitting.empty();  // rooms only become smaller
  if (locality.claimant)
    std::erase_if(fitting, [&](std::size_t room) {
      Wish::Seen& seen = wish.seen[room];
      seen.access = access_to(rooms_[room].rules(), *seen.allocation, *locality.claimant, now_);
      return seen.access == Access::barred;
    });
  const auto order = [&](std::size_t room) {
    const Rank& rank = wish.seen[room].rank;
    const PeerId peer = rooms_[room].peer();
    const std::uint64_t lacking =
        (peer == home ? 0 : wish.seen[room].lacking_bytes) + locality.lacking_input_bytes(peer);
    Drawbacks drawbacks = wish.seen[room].drawbacks;
    if (!is_gang && wish.asked.gpus < 2) drawbacks.has_lost_card = false;
    // Less than this arrives within seconds, which is not worth stranding a GPU.
    constexpr std::uint64_t slow_transfer_bytes = std::uint64_t{256} << 20U;
    return std::tuple(drawbacks, wish.seen[room].access, rank.device_memory, rank.capability,
                      rank.has_unwanted_gpus, lacking / slow_transfer_bytes, rank.lost_gpus,
                      rank.gpus_left, lacking, rank.gpus_per_cpu, rank.cpus_left, peer != home,
                      rank.memory_left, peer);
  };
  // The best room is usually allowed, which saves sorting the others.
  if (fitting.empty()) return std::nullopt;
  const auto first = std::ranges::min_element(fitting, {}, order);
  if (lets(*first)) return *first;
  fitting.erase(first);
  std::ranges::sort(fitting, {}, order);
  const auto found = std::find_if(fitting.begin(), fitting.end(), lets);
  if (found == fitting.end()) return std::nullopt;
  return *found;
}

}  // namespace gpl
