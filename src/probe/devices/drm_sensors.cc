#include "probe/devices/drm_sensors.h"

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"
#include "probe/devices/drm.h"
#include "probe/devices/reading_limits.h"

namespace gpl::probe {

std::optional<double> DrmSensors::Counter::rate(std::optional<double> value, Instant now) {
  const std::optional<double> previous = std::exchange(value_, value);
  const Duration elapsed = now - std::exchange(read_at_, now);
  if (!value || !previous || *value < *previous || elapsed.count_ms <= 0) return std::nullopt;
  return (*value - *previous) / static_cast<double>(elapsed.count_ms);
}

DrmSensors::DrmSensors(SystemRoot root, Accelerator card)
    : root_(std::move(root)), card_(std::move(card)) {}

GpuReading DrmSensors::read(Instant now) {
  if (now >= next_locate_at_) {
    // Reloading the driver renumbers the directories.
    locate();
    next_locate_at_ = now + seconds(300);
  }
  if (drm_.empty()) return {};
  const std::string status = sysfs_word(root_, drm_ + "/device/power/runtime_status");
  if (status == "suspended" || status == "suspending") {
    idle_ms_ = {};
    media_idle_ms_ = {};
    energy_microjoules_ = {};
    next_read_at_ = now;
    return {.utilization_percent = 0, .memory_used_bytes = memory_used_bytes()};
  }
  if (now < next_read_at_ && memory_used_bytes() == last_.memory_used_bytes) return last_;
  last_ = card_.kind == AcceleratorKind::rocm ? read_amd() : read_intel(now);
  last_.temperature_celsius = scaled_in_range<std::int32_t>(
      number(hwmon_, {"temp1_input", "temp2_input"}), 1e-3, min_gpu_celsius, max_gpu_celsius);
  // Reading a sensor restarts the autosuspend timer, which would keep an idle card awake forever.
  if (last_.utilization_percent == 0U) next_read_at_ = now + time_to_suspend();
  return last_;
}

std::string DrmSensors::find_fault() {
  const auto exists = [this](const std::string& path) { return root_.exists(path); };
  const auto is_in_drm = [&] { return !was_in_drm_ || (!drm_.empty() && exists(drm_)); };
  if (!compute_paths_.empty() && std::ranges::all_of(compute_paths_, exists) && is_in_drm())
    return "";
  // The card may be back under other numbers.
  locate();
  compute_paths_ = compute_paths(root_, card_);
  if (compute_paths_.empty() || !is_in_drm()) return "the driver no longer lists the GPU";
  const auto missing = std::ranges::find_if_not(compute_paths_, exists);
  return missing == compute_paths_.end() ? "" : *missing + " no longer exists";
}

// KFD has a directory for each process, with a file of bytes for each card.
std::vector<GpuProcess> DrmSensors::processes() const {
  if (card_.kind != AcceleratorKind::rocm || compute_paths_.empty()) return {};
  const std::string parent = "/sys/class/kfd/kfd/proc/";
  const std::string file = "/vram_" + sysfs_word(root_, compute_paths_.front() + "/gpu_id");
  std::vector<GpuProcess> found;
  for (const std::string& name : sysfs_names(root_, parent)) {
    std::string path = parent + name;
    const auto pid = number_in<std::int64_t>(name);
    const auto bytes = number_in<std::uint64_t>(sysfs_word(root_, path.append(file)));
    if (pid && bytes.value_or(0) > 0) found.push_back({*pid, *bytes});
  }
  return found;
}

// The kernel counts this itself, so reading it neither wakes the card nor keeps it awake.
std::optional<std::uint64_t> DrmSensors::memory_used_bytes() const {
  if (card_.kind != AcceleratorKind::rocm) return std::nullopt;
  return amd_memory_used_bytes(root_, drm_ + "/device", card_);
}

void DrmSensors::locate() {
  drm_.clear();
  hwmon_.clear();
  const bool amd = card_.kind == AcceleratorKind::rocm;
  for (const DrmCard& drm : drm_cards(root_, amd ? amd_pci_vendor : intel_pci_vendor))
    if (!drm.pci.empty() && drm.pci == card_.pci) drm_ = drm.folder;
  if (drm_.empty()) return;
  was_in_drm_ = true;
  const std::string parent = drm_ + "/device/hwmon/";
  for (const std::string& name : sysfs_names(root_, parent)) {
    const std::string directory = parent + name;
    // An "i915_gtN" device covers only one tile of the card.
    if (!sysfs_word(root_, directory + "/name").starts_with("i915_gt")) hwmon_ = directory;
  }
}

std::optional<double> DrmSensors::number(const std::string& directory,
                                         std::initializer_list<const char*> files) const {
  if (directory.empty()) return std::nullopt;
  for (const char* file : files) {
    if (const auto value = number_in<std::int64_t>(sysfs_word(root_, directory + "/" + file)))
      return static_cast<double>(*value);
  }
  return std::nullopt;
}

GpuReading DrmSensors::read_amd() const {
  const std::string device = drm_ + "/device";
  GpuReading reading;
  reading.utilization_percent =
      scaled_in_range<std::uint32_t>(number(device, {"gpu_busy_percent"}), 1, 0, 100);
  add_video_load(number(device, {"vcn_busy_percent"}), reading);
  reading.memory_used_bytes = memory_used_bytes();
  reading.power_milliwatts = scaled_in_range<std::uint32_t>(
      number(hwmon_, {"power1_average", "power1_input"}), 1e-3, 0, max_gpu_milliwatts);
  return reading;
}

GpuReading DrmSensors::read_intel(Instant now) {
  GpuReading reading;
  // With RC6 disabled, the counter stands still and an idle card would appear fully busy.
  if (number(drm_, {"gt/gt0/rc6_enable", "power/rc6_enable"}) != 0.0) {
    const std::optional<double> residency =
        number(drm_, {"device/tile0/gt0/gtidle/idle_residency_ms", "gt/gt0/rc6_residency_ms",
                      "power/rc6_residency_ms"});
    if (const std::optional<double> idle = idle_ms_.rate(residency, now))
      reading.utilization_percent =
          scaled_in_range<std::uint32_t>(1 - std::min(*idle, 1.0), 100, 0, 100);
  }
  // Since Battlemage, the video engines sleep separately.
  const std::optional<double> media = number(drm_, {"device/tile0/gt1/gtidle/idle_residency_ms"});
  if (const std::optional<double> idle = media_idle_ms_.rate(media, now))
    add_video_load(100 * (1 - *idle), reading);
  // Microjoules per millisecond are milliwatts.
  const std::optional<double> power =
      energy_microjoules_.rate(number(hwmon_, {"energy1_input", "energy2_input"}), now);
  reading.power_milliwatts = scaled_in_range<std::uint32_t>(power, 1, 0, max_gpu_milliwatts);
  return reading;
}

Duration DrmSensors::time_to_suspend() const {
  constexpr double max_delay_ms = 10'000;
  constexpr std::int64_t margin_ms = 1000;
  const std::string power = drm_ + "/device/power";
  if (sysfs_word(root_, power + "/control") != "auto") return {};
  const auto delay_ms =
      scaled_in_range<std::int64_t>(number(power, {"autosuspend_delay_ms"}), 1, 0, max_delay_ms);
  return milliseconds(delay_ms ? *delay_ms + margin_ms : 0);
}

}  // namespace gpl::probe
