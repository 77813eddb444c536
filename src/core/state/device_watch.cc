#include "gpl/core/device_watch.h"

#include <algorithm>
#include <utility>

namespace gpl {
namespace {

/// A sample that was taken this soon after a job's end may still count the job's memory.
constexpr Duration memory_release_time = seconds(1);
constexpr Duration first_good_news_delay = milliseconds(1500);
constexpr int max_delay_doublings = 6;
constexpr Duration calm_per_halving = seconds(120);
/// Rises that do not make a card busy are published at this rate, after a burst.
constexpr Duration rise_interval = seconds(60);
constexpr std::int64_t rise_burst = 4;
/// After the memory of short jobs has been mistaken for outside use, nothing is presumed this long.
constexpr Duration presumption_pause = seconds(3600);
/// A rise counts from this fraction of the card's memory, and a fall from the other.
constexpr std::uint64_t rise_parts = 32;
constexpr std::uint64_t fall_parts = 256;

}  // namespace

bool DeviceWatch::Delay::has_passed(Moment since, Moment now) {
  const std::int64_t halvings = (now - used_at_).count_ms / calm_per_halving.count_ms;
  const int doublings = doublings_ - static_cast<int>(std::min<std::int64_t>(halvings, doublings_));
  if (now - since < milliseconds(first_good_news_delay.count_ms << doublings)) return false;
  doublings_ = std::min(doublings + 1, max_delay_doublings);
  used_at_ = now;
  return true;
}

void DeviceWatch::note_use(const std::string& device, Moment now) { cards_[device].used_at = now; }

void DeviceWatch::note_turnover(const std::string& device) { ++cards_[device].turnovers; }

bool DeviceWatch::observe(const Accelerator& card, const CardSample& sample) {
  Card& state = cards_[card.id];
  bool has_changed = !std::exchange(state.is_sampled, true);
  has_changed = observe_health(state, sample) || has_changed;
  if (sample.outage == DeviceOutage::none && sample.used_bytes && card.memory_bytes &&
      has_own_usage(card))
    has_changed = observe_memory(state, *card.memory_bytes, sample) || has_changed;
  return has_changed;
}

bool DeviceWatch::observe_health(Card& state, const CardSample& sample) {
  if (sample.outage != DeviceOutage::none) {
    state.healthy_since.reset();
    // The first reason stays, unless a silent driver now reports a fault.
    if (state.outage == sample.outage || state.outage == DeviceOutage::faulty) return false;
    state.outage = sample.outage;
    state.reason = sample.reason;
    return true;
  }
  if (state.outage == DeviceOutage::none) return false;
  if (!state.healthy_since) state.healthy_since = sample.taken_at;
  if (!state.recovery.has_passed(*state.healthy_since, sample.taken_at)) return false;
  state.outage = DeviceOutage::none;
  return true;
}

void DeviceWatch::estimate_idle_use(Card& state, std::uint64_t total_bytes,
                                    const CardSample& sample) {
  const Moment now = sample.taken_at;
  const std::uint64_t used = std::min(*sample.used_bytes, total_bytes);
  const std::uint64_t half = total_bytes / 2;
  const bool is_idle = !state.used_at || *state.used_at + memory_release_time <= now;
  if (state.is_presumed && used <= half) state.presumes_from = now + presumption_pause;
  if (is_idle || used <= half) state.is_presumed = false;
  state.idle_bytes = is_idle ? used : std::min(state.idle_bytes, used);

  state.lists_processes = state.lists_processes || sample.lists_processes;
  const std::uint64_t latest = std::exchange(state.turnovers, 0) >= 2 ? used : 0;
  const std::uint64_t lasting = std::min(std::exchange(state.turnover_bytes, latest), latest);
  if (state.lists_processes || now < state.presumes_from || lasting <= half ||
      state.idle_bytes > half)
    return;
  state.idle_bytes = lasting;
  state.is_presumed = true;
}

bool DeviceWatch::observe_memory(Card& state, std::uint64_t total_bytes, const CardSample& sample) {
  const Moment now = sample.taken_at;
  const std::uint64_t used = std::min(*sample.used_bytes, total_bytes);
  estimate_idle_use(state, total_bytes, sample);
  const std::uint64_t outside = std::max(state.idle_bytes, std::min(sample.foreign_bytes, used));
  if (!state.outside_bytes) {
    state.outside_bytes = outside;
    return true;
  }
  const std::uint64_t published = *state.outside_bytes;
  const bool was_busy = published > total_bytes / 2;
  const bool is_now_busy = outside > total_bytes / 2;
  if (outside + total_bytes / fall_parts < published || (was_busy && !is_now_busy)) {
    state.lower_peak_bytes =
        state.lower_since ? std::max(state.lower_peak_bytes, outside) : outside;
    if (!state.lower_since) state.lower_since = now;
    if (!state.fall.has_passed(*state.lower_since, now)) return false;
    state.lower_since.reset();
    state.outside_bytes = state.lower_peak_bytes;
    return true;
  }
  state.lower_since.reset();
  if (was_busy || !is_now_busy) {
    const Moment paid_at = std::max(state.rises_paid_at, now) + rise_interval;
    if (outside <= published + total_bytes / rise_parts ||
        paid_at - now > milliseconds(rise_burst * rise_interval.count_ms))
      return false;
    state.rises_paid_at = paid_at;
  }
  state.outside_bytes = outside;
  return true;
}

void DeviceWatch::publish(Accelerator& card) const {
  const auto found = cards_.find(card.id);
  if (found == cards_.end() || !found->second.is_sampled) return;
  const Card& state = found->second;
  card.outside_bytes = state.outside_bytes;
  card.memory_used_bytes = state.outside_bytes;
  card.outage = state.outage;
  if (state.outage == DeviceOutage::none) return;
  card.usable = false;
  std::erase(card.problems, state.reason);
  card.problems.insert(card.problems.begin(), state.reason);
}

}  // namespace gpl
