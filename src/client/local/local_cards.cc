#include "client/local/local_cards.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "gpl/attempt/device_ledger.h"
#include "gpl/config/job_environment.h"
#include "gpl/core/text.h"
#include "gpl/core/visible_cards.h"
#include "gpl/posix/clock.h"

namespace gpl::client {
namespace {

/// A probe that starts this soon after a job's end may still count the job's memory.
constexpr Duration card_release_time = seconds(2);
constexpr Duration min_probe_interval = seconds(2);
constexpr Duration max_probe_interval = seconds(30);

Moment probe_clock() { return Moment{posix::boot_clock().since_epoch_ms}; }

void report_broken_cards(const std::vector<Accelerator>& before,
                         const std::vector<Accelerator>& after, const Voice& voice) {
  for (const Accelerator& card : before) {
    const auto now = std::ranges::find(after, card.id, &Accelerator::id);
    if (!card.usable || (now != after.end() && now->usable)) continue;
    const std::string reason = now == after.end()      ? ": the driver no longer lists it"
                               : now->problems.empty() ? ""
                                                       : ": " + printable(now->problems.front());
    voice.say(card.id + " has become unusable" + reason);
  }
}

}  // namespace

LocalCards::LocalCards(const config::Configuration& configuration)
    : visible_(configuration.has_devices ? "" : config::inherited_visible_cards()) {}

probe::DeviceReport LocalCards::first_probe() {
  probe_started_at_ = probe_clock();
  probe::DeviceReport report = probe::probe_devices({});
  complete(report.accelerators);
  return report;
}

bool LocalCards::refresh(std::vector<Accelerator>& cards, const Voice& voice) {
  const Moment now = probe_clock();
  note_holds(cards);
  if (thread_.joinable()) {
    if (!is_done_) return false;
    thread_.join();
    complete(probed_);
    report_broken_cards(cards, probed_, voice);
    cards = std::exchange(probed_, {});
    // One repetition is enough, or the ends of other jobs could delay this one forever.
    return !has_release_ || probe_follows_release_ || !start_probe();
  }
  if (!waiting_since_) {
    waiting_since_ = now;
    return true;
  }
  // A job may have ended because its card broke. Otherwise, a long wait needs few probes.
  const Duration interval = std::clamp(milliseconds((now - *waiting_since_).count_ms / 10),
                                       min_probe_interval, max_probe_interval);
  return (!has_release_ && now - probe_ended_at_ < interval) || !start_probe();
}

void LocalCards::stop() {
  is_stopped_ = true;
  if (thread_.joinable()) thread_.join();
}

bool LocalCards::start_probe() {
  probe_started_at_ = probe_clock();
  probe_follows_release_ = std::exchange(has_release_, false);
  is_done_ = false;
  try {
    thread_ = std::thread([this] {
      probe::DeviceProbeOptions options;
      options.given_up = &is_stopped_;
      probed_ = probe::probe_devices(options).accelerators;
      is_done_ = true;
    });
  } catch (const std::system_error&) {
    return false;  // At the process limit, the last reading has to do.
  }
  return true;
}

void LocalCards::note_holds(const std::vector<Accelerator>& cards) {
  // Taking the cards reports a ledger that cannot be opened.
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (!ledger.ok()) return;
  // This run's own claim would hide the release of the card.
  std::vector<DeviceHold> holds = ledger.value().obstacles(cards, {});
  for (const DeviceHold& hold : holds) held_at_[device_id(hold.kind, hold.index)] = probe_clock();
  if (holds.size() < holds_.size()) has_release_ = true;
  holds_ = std::move(holds);
}

void LocalCards::complete(std::vector<Accelerator>& cards) {
  probe_ended_at_ = probe_clock();
  keep_visible_cards(visible_, cards);
  note_holds(cards);
  for (Accelerator& card : cards) {
    if (!has_own_usage(card) || !card.memory_used_bytes) continue;
    const bool is_shared = std::ranges::any_of(holds_, [&](const DeviceHold& hold) {
      return hold.kind == card.kind && hold.index == card.index && hold.shared_memory_bytes;
    });
    // Placement then counts the used memory that exceeds the shares.
    if (is_shared) continue;
    const auto held = held_at_.find(card.id);
    if (held != held_at_.end() && probe_started_at_ < held->second + card_release_time)
      card.memory_used_bytes = 0;
    card.outside_bytes = card.memory_used_bytes;
  }
}

}  // namespace gpl::client
