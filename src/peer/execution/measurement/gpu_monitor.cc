#include "peer/execution/measurement/gpu_monitor.h"

#include <utility>

namespace gpl::peer {
namespace {

constexpr Duration sampler_poll_interval = milliseconds(500);

}  // namespace

GpuMonitor::GpuMonitor(const Dependencies& deps, ClusterEvents& events) : deps_(deps) {
  events.tick.subscribe(ticket_, [this] { record(); });
  deps_.cards.changed.subscribe(ticket_, [this] {
    if (!next_poll_.pending()) next_poll_ = deps_.local.loop.after({}, [this] { poll(); });
  });
}

void GpuMonitor::poll() {
  const std::optional<PeerOffer>& offer = deps_.lender.offered();
  if (!offer || !deps_.cards.is_probed()) return;
  choose_cards(*offer);
  if (offer->accelerators.empty()) return;
  next_poll_ = deps_.local.loop.after(sampler_poll_interval, [this] { poll(); });
  deps_.cards.take(latest());
}

/// A running nvidia-smi prevents a GPU reset, a change of MIG mode and a driver reload.
void GpuMonitor::choose_cards(const PeerOffer& offer) {
  const bool is_drained = offer.closed == draining_word && deps_.replicated.is_drained();
  std::vector<Accelerator> cards;
  std::map<std::string, std::string> uuids;
  pause_.clear();
  for (const Accelerator& card : offer.accelerators) {
    if (!deps_.is_enabled) {
      pause_ = "sample_gpus is false in gpl.toml";
    } else if (is_drained) {
      pause_ = "sampling is paused while the machine is drained";
    } else if (*card.drained && deps_.cards.is_drained_and_free(card.id)) {
      pause_ = "sampling is paused for drained GPUs";
    } else {
      // The sampler must reach its own verdict.
      cards.emplace_back(card).outage = DeviceOutage::none;
      uuids[card.id] = card.uuid;
    }
  }
  std::vector<std::string> preceding;
  if (!cards.empty())
    for (Accelerator& card : deps_.cards.preceding_cards())
      preceding.push_back(cards.emplace_back(std::move(card)).uuid);
  // After a recovery, the old sampler may wait for a long time before it tries again.
  if (uuids == sampled_uuids_ && preceding == preceding_uuids_ &&
      recoveries_ == deps_.cards.recoveries())
    return;
  preceding_uuids_ = std::move(preceding);
  sampled_uuids_ = std::move(uuids);
  recoveries_ = deps_.cards.recoveries();
  sampler_.reset();
  if (!cards.empty()) sampler_.emplace(cards, probe::DeviceProbeOptions(), sample_interval);
}

probe::GpuReadings GpuMonitor::latest() const {
  probe::GpuReadings readings = sampler_ ? sampler_->latest() : probe::GpuReadings();
  if (!pause_.empty()) readings.problem += (readings.problem.empty() ? "" : "; ") + pause_;
  return readings;
}

void GpuMonitor::record() {
  if (!next_poll_.pending()) poll();
  readings_ = latest();
  sampled_at_ = deps_.local.loop.now();
  for (const auto& [device, uuid] : sampled_uuids_)
    histories_[device].add(sampled_at_, reading_of(device));
}

bool GpuMonitor::is_sampling(const std::string& device) const {
  return sampled_uuids_.contains(device);
}

GpuReading GpuMonitor::reading_of(const std::string& device) const {
  const auto found = readings_.by_device.find(device);
  return found != readings_.by_device.end() ? found->second : GpuReading();
}

Duration GpuMonitor::age_of(const std::string& device) const {
  const auto found = readings_.ages.find(device);
  return found != readings_.ages.end() ? deps_.local.loop.now() + found->second - sampled_at_
                                       : Duration{};
}

void GpuMonitor::report(const wire::AskLoad& request, wire::PeerLoad& load) const {
  probe::GpuReadings readings = latest();
  load.problem = std::move(readings.problem);
  for (const auto& [device, history] : histories_)
    load.gpus.push_back({device, readings.by_device[device],
                         history.series(deps_.local.loop.now(), request.span, request.points)});
}

}  // namespace gpl::peer
