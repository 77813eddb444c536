#include "peer/execution/measurement/job_meter.h"

#include <algorithm>
#include <utility>

#include "gpl/core/gpu_idle.h"
#include "peer/execution/measurement/gpu_history.h"

namespace gpl::peer {
namespace {

/// A reading says nothing about a longer gap, such as a suspend or a change of the date.
constexpr Duration max_measured_interval = seconds(10);
/// The kernel counts CPU time in steps of 10 ms.
constexpr Duration min_measured_interval = milliseconds(200);
constexpr Duration driver_averaging_time = seconds(1);

wire::ResourceSample merge_samples(const wire::ResourceSample& a, const wire::ResourceSample& b) {
  return {Mean<std::uint64_t>().add(a.cpu_percent).add(b.cpu_percent).value(),
          std::max(a.memory_bytes, b.memory_bytes),
          Mean<std::uint64_t>().add(a.gpu_percent).add(b.gpu_percent).value(),
          std::max(a.gpu_memory_bytes, b.gpu_memory_bytes)};
}

}  // namespace

JobMeter::JobMeter(wire::ResourceRecord record, Instant since, Duration idle_after)
    : record_(std::move(record)),
      idle_after_(idle_after),
      interval_start_(since),
      before_interval_(record_.resources.totals) {
  for (const wire::IdleGpu& gpu : record_.resources.idle) idle_[gpu.device] = gpu.duration;
  if (!record_.resources.history.empty()) return;
  record_.resources.history_start = since;
  record_.resources.history_step = sample_interval;
}

wire::CountedAttempt JobMeter::counted(const Fence& attempt) const {
  const auto found = std::ranges::find(record_.running, attempt, &wire::CountedAttempt::attempt);
  return found != record_.running.end() ? *found : wire::CountedAttempt{attempt};
}

void JobMeter::count(const wire::CountedAttempt& total) {
  const wire::CountedAttempt before = counted(total.attempt);
  const wire::CountedAttempt after{total.attempt, std::max(before.cpu_ms, total.cpu_ms),
                                   std::max(before.run_ms, total.run_ms)};
  record_.resources.totals.cpu_ms += after.cpu_ms - before.cpu_ms;
  record_.resources.totals.run_ms += after.run_ms - before.run_ms;
  longest_count_ms_ = std::max(longest_count_ms_, after.run_ms - before.run_ms);
  end_attempt(total.attempt);
  record_.running.push_back(after);
}

void JobMeter::end_attempt(const Fence& attempt) {
  std::erase_if(record_.running, [&](const auto& each) { return each.attempt == attempt; });
}

void JobMeter::add_memory(std::uint64_t bytes) {
  memory_bytes_ = memory_bytes_.value_or(0) + bytes;
  raise_peak_memory(bytes);
}

void JobMeter::raise_peak_memory(std::uint64_t bytes) {
  std::optional<std::uint64_t>& peak = record_.resources.totals.peak_memory_bytes;
  peak = std::max(peak.value_or(0), bytes);
}

void JobMeter::close_interval(Instant now, const HeldGpus& gpus) {
  wire::ResourceSample sample;
  sample.memory_bytes = std::exchange(memory_bytes_, std::nullopt);
  Duration elapsed = now - interval_start_;
  if (elapsed >= Duration{} && elapsed < min_measured_interval) return;
  const wire::ResourceTotals& totals = record_.resources.totals;
  if (elapsed < Duration{} || elapsed > max_measured_interval) elapsed = sample_interval;
  // After a late or missed measurement, the CPU time covers more than this interval.
  if (const std::uint64_t counted_ms = std::exchange(longest_count_ms_, 0); counted_ms > 0)
    sample.cpu_percent = (totals.cpu_ms - before_interval_.cpu_ms) * 100 /
                         std::max(counted_ms, static_cast<std::uint64_t>(elapsed.count_ms));
  add_gpus(gpus, elapsed, sample);
  update_idle(gpus, elapsed);
  add_to_history(now + milliseconds(-elapsed.count_ms), now, sample);
  record_.resources.current = sample;
  before_interval_ = totals;
  interval_start_ = now;
  is_first_interval_ = false;
}

void JobMeter::add_gpus(const HeldGpus& gpus, Duration elapsed, wire::ResourceSample& sample) {
  wire::ResourceTotals& totals = record_.resources.totals;
  const auto elapsed_ms = static_cast<std::uint64_t>(elapsed.count_ms);
  Mean<std::uint64_t> utilization;
  const std::map<std::string, Duration> before = std::exchange(held_alone_, {});
  for (const auto& [device, gpu] : gpus) {
    if (gpu.is_shared) continue;
    Duration& held = held_alone_[device];
    if (const auto found = before.find(device); found != before.end())
      held = milliseconds(found->second.count_ms + elapsed.count_ms);
    else if (is_first_interval_)
      held = elapsed;
    // An earlier reading shows the card's previous holder.
    if (held.count_ms < gpu.age.count_ms + driver_averaging_time.count_ms) continue;
    if (const auto percent = gpu.reading.utilization_percent) {
      utilization.add(*percent);
      totals.gpu_ms += elapsed_ms;
      totals.gpu_busy_ms += (elapsed_ms * *percent + 50) / 100;
    }
    if (const auto bytes = gpu.reading.memory_used_bytes) {
      sample.gpu_memory_bytes = sample.gpu_memory_bytes.value_or(0) + *bytes;
      totals.peak_gpu_memory_bytes = std::max(totals.peak_gpu_memory_bytes, bytes);
    }
  }
  sample.gpu_percent = utilization.value();
}

void JobMeter::update_idle(const HeldGpus& gpus, Duration elapsed) {
  const std::map<std::string, Duration> before = std::exchange(idle_, {});
  record_.resources.idle.clear();
  for (const auto& [device, gpu] : gpus) {
    if (gpu.reading.utilization_percent.value_or(100) > max_idle_percent) continue;
    Duration& idle = idle_[device];
    if (const auto found = before.find(device); found != before.end())
      idle = milliseconds(found->second.count_ms + elapsed.count_ms);
    if (idle >= idle_after_) record_.resources.idle.push_back({JobId{}, device, idle});
  }
}

void JobMeter::add_to_history(Instant from, Instant now, const wire::ResourceSample& sample) {
  wire::MachineResources& resources = record_.resources;
  std::vector<wire::ResourceSample>& history = resources.history;
  const auto step_at = [&](Instant at) {
    return static_cast<std::size_t>(std::max(at - resources.history_start, Duration{}).count_ms /
                                    resources.history_step.count_ms);
  };
  const Instant last = now + milliseconds(-1);
  while (step_at(last) >= wire::MachineResources::max_history) halve_history();
  if (history.size() <= step_at(last)) {
    history.resize(std::max(history.size(), step_at(from)));
    history.resize(step_at(last) + 1, sample);
    step_cpu_ = step_gpu_ = {};
  }
  history.back() = merge_samples(history.back(), sample);
  history.back().cpu_percent = step_cpu_.add(sample.cpu_percent).value();
  history.back().gpu_percent = step_gpu_.add(sample.gpu_percent).value();
}

void JobMeter::halve_history() {
  std::vector<wire::ResourceSample>& history = record_.resources.history;
  history.resize(history.size() + history.size() % 2);
  for (std::size_t i = 0; i < history.size() / 2; ++i)
    history[i] = merge_samples(history[2 * i], history[2 * i + 1]);
  history.resize(history.size() / 2);
  record_.resources.history_step.count_ms *= 2;
}

}  // namespace gpl::peer
