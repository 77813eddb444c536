#include "core/place/card_choice.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <tuple>
#include <utility>

namespace gpl {
namespace {

/// Beyond this number of cards, the search for a connected set would slow the scheduler down.
constexpr std::size_t max_connected_cards = 16;

auto drawbacks_of(const DeviceCandidate* card) {
  return std::tuple(card->failures, is_busy(*card->device), card->access);
}

auto capability_of(const DeviceCandidate* card) {
  return std::pair(card->memory_bytes.value_or(0),
                   card->device->compute_capability.value_or(ComputeCapability{}));
}

auto preference_of(const DeviceCandidate* card) {
  constexpr std::uint64_t noticeable_bytes = std::uint64_t{512} << 20U;
  return std::tuple(
      drawbacks_of(card), outside_eighths(*card->device), capability_of(card),
      card->device->outside_bytes->value_or(0) / noticeable_bytes,
      card->sharers.empty() ? std::numeric_limits<std::uint64_t>::max() : card->left_bytes());
}

std::int64_t link_between(const DeviceCandidate* one, const DeviceCandidate* other) {
  const std::vector<std::uint32_t>& links = *one->device->links;
  const auto index = static_cast<std::size_t>(other->device->index);
  return index < links.size() ? links[index] : 0;
}

/// The worst link from a card to the members of a set, and the sum of those links.
std::pair<std::int64_t, std::int64_t> links_to(const DeviceCandidate* card, const Candidates& set) {
  std::pair<std::int64_t, std::int64_t> links(std::numeric_limits<std::int64_t>::max(), 0);
  for (const DeviceCandidate* member : set) {
    if (member == card) continue;
    links.first = std::min(links.first, link_between(card, member));
    links.second += link_between(card, member);
  }
  return links;
}

/// Higher is better: the worst link within the set, the sum of the links within it, and the negated
/// sum of the links to the other free cards.
std::tuple<std::int64_t, std::int64_t, std::int64_t> score_of(const Candidates& set,
                                                              const Candidates& ready) {
  std::int64_t worst = std::numeric_limits<std::int64_t>::max();
  std::int64_t within = 0;
  std::int64_t all = 0;
  for (const DeviceCandidate* card : set) {
    const auto [worst_of_card, sum] = links_to(card, set);
    worst = std::min(worst, worst_of_card);
    within += sum;
    all += links_to(card, ready).second;
  }
  return {worst, within, within - all};
}

/// Adds the best-connected card until the set is complete. That is optimal if the links form a
/// hierarchy, as switches and NUMA nodes do.
Candidates grow_from(const DeviceCandidate* seed, Candidates pool, std::size_t count) {
  Candidates set = {seed};
  std::erase(pool, seed);
  while (set.size() < count) {
    const auto best = std::ranges::max_element(
        pool, {}, [&](const DeviceCandidate* card) { return links_to(card, set); });
    set.push_back(*best);
    pool.erase(best);
  }
  return set;
}

/// The cards that may take the place of one in `first_choice` for the sake of the topology.
Candidates alternatives_to(const Candidates& first_choice, const Candidates& ready) {
  const DeviceCandidate* last = first_choice.back();
  const auto capability = capability_of(std::ranges::max(first_choice, {}, capability_of));
  Candidates pool;
  for (const DeviceCandidate* card : ready)
    if (first_choice.size() == 1
            ? preference_of(card) == preference_of(last)
            : drawbacks_of(card) <= drawbacks_of(last) && capability_of(card) <= capability)
      pool.push_back(card);
  return pool;
}

}  // namespace

std::uint32_t outside_eighths(const Accelerator& device) {
  const std::uint64_t eighth = device.memory_bytes.value_or(0) / 8;
  if (eighth == 0 || !device.partitions.empty()) return 0;
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>(device.outside_bytes->value_or(0) / eighth, 8));
}

Candidates choose_cards(Candidates ready, std::size_t count) {
  if (ready.size() == count) return ready;
  std::ranges::stable_sort(ready, {}, preference_of);
  Candidates best(ready.begin(), ready.begin() + static_cast<std::ptrdiff_t>(count));
  const auto has_links = [](const DeviceCandidate* card) { return !card->device->links->empty(); };
  if (ready.size() <= max_connected_cards && std::ranges::all_of(ready, has_links)) {
    const Candidates pool = alternatives_to(best, ready);
    auto best_score = score_of(best, ready);
    for (const DeviceCandidate* seed : pool) {
      Candidates set = grow_from(seed, pool, count);
      const auto score = score_of(set, ready);
      if (score <= best_score) continue;
      best = std::move(set);
      best_score = score;
    }
  }
  // All candidates are elements of one vector, so this restores their original order.
  std::ranges::sort(best, std::less{});
  return best;
}

}  // namespace gpl
