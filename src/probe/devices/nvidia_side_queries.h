#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "probe/devices/reading_store.h"
#include "probe/devices/sampler_stop.h"
#include "probe/devices/sampler_times.h"

namespace gpl::probe {

/// The short queries that run beside NvidiaMonitor's loop, on a thread of their own. They list the
/// processes of cards that are in use. They also check that a new process can still open the
/// driver, because the loop keeps working after a driver upgrade, or after a container has lost
/// its devices.
class NvidiaSideQueries {
 public:
  /// Shared with the monitor.
  struct Link {
    SamplerStop stop;  ///< woken after each reading
    std::atomic<bool> suspects_driver = false;
  };

  NvidiaSideQueries(std::vector<Accelerator> cards, DeviceProbeOptions options, SamplerTimes times,
                    ReadingStore& store, Link& link);

  /// Returns when a stop is requested.
  void run();

 private:
  /// The used memory of the cards that are in use, by Accelerator::id.
  using Usage = std::map<std::string, std::uint64_t>;

  Usage current_usage() const;
  /// Returns false if the query fails.
  bool list_processes(const Usage& usage);
  void check_driver();

  std::vector<Accelerator> cards_;
  DeviceProbeOptions options_;
  SamplerTimes times_;
  ReadingStore& store_;
  Link& link_;
};

}  // namespace gpl::probe
