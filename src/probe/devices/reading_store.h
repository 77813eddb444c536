#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "gpl/probe/gpu_sampler.h"

namespace gpl::probe {

/// The last reading, the fault and the processes of each card. Thread-safe; the lock is never held
/// during I/O.
class ReadingStore {
 public:
  ReadingStore(const std::vector<Accelerator>& cards, Duration max_age, Instant now);

  /// Replaces the card's reading and problem. A reading without any value becomes a problem.
  void record(const std::string& device, const GpuReading& reading, Instant now);
  /// Sets the explanation that is reported while the card has no recent reading.
  void set_problem(const std::string& device, const std::string& problem);
  /// Sets or clears the card's fault.
  void set_fault(const std::string& device, std::optional<GpuFault> fault);
  /// After `deadline`, the card counts as unavailable until this is called again. It therefore
  /// does so even if the sampling thread is stuck in the driver.
  void set_deadline(const std::string& device, Instant deadline);
  /// Sets or clears the card's processes. They are reported only together with a recent reading.
  void set_processes(const std::string& device, std::optional<std::vector<GpuProcess>> processes,
                     Instant listed_at);
  void record_event(std::string text);
  GpuReadings latest(Instant now) const;

 private:
  struct Entry {
    Instant updated_at;
    GpuReading reading;
    std::string problem;
    std::optional<GpuFault> fault;
    std::optional<Instant> deadline;
    std::optional<std::vector<GpuProcess>> processes;
    Instant listed_at;
  };

  const Duration max_age_;
  mutable std::mutex mutex_;
  std::map<std::string, Entry> entries_;
  std::string last_event_;
  std::uint64_t event_count_ = 0;
};

}  // namespace gpl::probe
