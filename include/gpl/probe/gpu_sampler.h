#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/gpu_reading.h"
#include "gpl/core/time.h"
#include "gpl/probe/device_probe.h"

namespace gpl::probe {

/// A process that holds memory on a card.
struct GpuProcess {
  std::int64_t pid = 0;  ///< as the driver reports it, which may be in another PID namespace
  std::uint64_t memory_bytes = 0;
};

/// Why a card cannot be used at the moment.
struct GpuFault {
  DeviceOutage outage = DeviceOutage::unknown;  ///< never `none`
  std::string reason;
};

struct GpuReadings {
  std::map<std::string, GpuReading> by_device;  ///< by Accelerator::id; only recent readings
  std::map<std::string, Duration> ages;         ///< of those readings
  std::string problem;                          ///< why some are missing; "" if none are
  /// The cards that are known to be unusable now. A card that merely lacks sensors, or whose first
  /// reading is not yet overdue, is in neither this map nor `by_device`.
  std::map<std::string, GpuFault> faults = {};
  /// The compute processes of the cards for which they were listed recently.
  std::map<std::string, std::vector<GpuProcess>> processes = {};
  /// The driver's latest notice, such as an Xid or ECC error, and how many there have been.
  std::string last_event = {};
  std::uint64_t event_count = 0;
  std::map<std::string, Duration> process_ages = {};  ///< of each list in `processes`
};

/// Measures cards in the background. No member, including the destructor, waits for a driver.
class GpuSampler {
 public:
  /// Requires a positive interval. `options.given_up` is ignored.
  GpuSampler(const std::vector<Accelerator>& cards, const DeviceProbeOptions& options,
             Duration interval);
  ~GpuSampler();
  GpuSampler(const GpuSampler&) = delete;
  GpuSampler& operator=(const GpuSampler&) = delete;

  /// A reading expires after 10 seconds or three intervals, whichever is longer. A driver has
  /// `options.deadline_ms` to start before its silence is a fault. A card that was given with an
  /// outage keeps it as its fault until the driver has responded.
  GpuReadings latest() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace gpl::probe
