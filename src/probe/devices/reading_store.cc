#include "probe/devices/reading_store.h"

#include <utility>

#include "gpl/core/text.h"

namespace gpl::probe {

ReadingStore::ReadingStore(const std::vector<Accelerator>& cards, Duration max_age, Instant now)
    : max_age_(max_age) {
  for (const Accelerator& card : cards) {
    Entry& entry = entries_[card.id];
    entry.updated_at = now;
    if (*card.outage != DeviceOutage::none)
      entry.fault = GpuFault{*card.outage, card.problems.empty() ? "" : card.problems.front()};
  }
}

void ReadingStore::record(const std::string& device, const GpuReading& reading, Instant now) {
  const std::lock_guard lock(mutex_);
  Entry& entry = entries_[device];
  entry.updated_at = now;
  entry.reading = reading;
  entry.problem = reading == GpuReading{} ? "the driver reports no measurements" : "";
}

void ReadingStore::set_problem(const std::string& device, const std::string& problem) {
  const std::lock_guard lock(mutex_);
  entries_[device].problem = problem;
}

void ReadingStore::set_fault(const std::string& device, std::optional<GpuFault> fault) {
  const std::lock_guard lock(mutex_);
  entries_[device].fault = std::move(fault);
}

void ReadingStore::set_deadline(const std::string& device, Instant deadline) {
  const std::lock_guard lock(mutex_);
  entries_[device].deadline = deadline;
}

void ReadingStore::set_processes(const std::string& device,
                                 std::optional<std::vector<GpuProcess>> processes,
                                 Instant listed_at) {
  const std::lock_guard lock(mutex_);
  entries_[device].processes = std::move(processes);
  entries_[device].listed_at = listed_at;
}

void ReadingStore::record_event(std::string text) {
  const std::lock_guard lock(mutex_);
  last_event_ = std::move(text);
  ++event_count_;
}

GpuReadings ReadingStore::latest(Instant now) const {
  const std::lock_guard lock(mutex_);
  GpuReadings result;
  result.last_event = last_event_;
  result.event_count = event_count_;
  std::vector<SameWords> problems;
  for (const auto& [device, entry] : entries_) {
    if (entry.fault)
      result.faults.emplace(device, *entry.fault);
    else if (entry.deadline && now > *entry.deadline)
      result.faults.emplace(device, GpuFault{DeviceOutage::unknown, "the driver does not respond"});
    const bool stale = now - entry.updated_at > max_age_;
    if (!stale && entry.reading != GpuReading{}) {
      result.by_device.emplace(device, entry.reading);
      result.ages.emplace(device, now - entry.updated_at);
      if (entry.processes) {
        result.processes.emplace(device, *entry.processes);
        result.process_ages.emplace(device, now - entry.listed_at);
      }
    } else if (entry.fault) {
      add_same(problems, device, entry.fault->reason);
    } else if (!entry.problem.empty()) {
      add_same(problems, device, entry.problem);
    } else if (stale) {
      add_same(problems, device,
               "the driver has not responded for over " + format_duration(max_age_));
    }
  }
  for (const SameWords& problem : problems) {
    if (!result.problem.empty()) result.problem += "; ";
    result.problem += subjects_of(problem) + ": " + problem.words;
  }
  return result;
}

}  // namespace gpl::probe
