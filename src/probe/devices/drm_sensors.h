#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/gpu_reading.h"
#include "gpl/core/time.h"
#include "gpl/probe/gpu_sampler.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {

/// Reads an AMD or Intel card's sensors from sysfs. Not thread-safe. File names and units follow
/// the kernel's amdgpu_pm.c and Documentation/ABI/testing/sysfs-driver-intel-{i915,xe}-hwmon.
class DrmSensors {
 public:
  DrmSensors(SystemRoot root, Accelerator card);

  /// Blocks if the driver hangs. Intel's utilization and power are averages since the previous
  /// call, so the first call omits them. A runtime-suspended card is reported as idle and is not
  /// woken.
  GpuReading read(Instant now);

  /// Returns why the card is gone, or "" if it is still there. Does not wake the card.
  std::string find_fault();

  /// The ROCm processes that hold memory on an AMD card. Call it after `find_fault`.
  std::vector<GpuProcess> processes() const;

 private:
  /// A cumulative counter.
  class Counter {
   public:
    /// Returns the increase per millisecond, or nothing after a gap or a reset.
    std::optional<double> rate(std::optional<double> value, Instant now);

   private:
    std::optional<double> value_;
    Instant read_at_;
  };

  void locate();
  std::optional<std::uint64_t> memory_used_bytes() const;
  /// Returns the number in the first of `files` that has one.
  std::optional<double> number(const std::string& directory,
                               std::initializer_list<const char*> files) const;
  GpuReading read_amd() const;
  GpuReading read_intel(Instant now);
  Duration time_to_suspend() const;

  SystemRoot root_;
  Accelerator card_;
  std::string drm_;  ///< the card's directory in /sys/class/drm; "" if not found
  std::string hwmon_;
  bool was_in_drm_ = false;  ///< a partition of an AMD card never is
  std::vector<std::string> compute_paths_;
  Instant next_locate_at_;
  Instant next_read_at_;
  Counter idle_ms_;
  Counter media_idle_ms_;
  Counter energy_microjoules_;
  GpuReading last_;
};

}  // namespace gpl::probe
