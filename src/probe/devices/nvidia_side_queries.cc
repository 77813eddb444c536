#include "probe/devices/nvidia_side_queries.h"

#include <algorithm>
#include <utility>

#include "gpl/posix/clock.h"
#include "probe/devices/nvidia_query.h"
#include "probe/devices/nvidia_run.h"
#include "probe/devices/nvidia_sample.h"

namespace gpl::probe {
namespace {

/// The time between two queries if nothing changes, in sample intervals.
constexpr int intervals_per_side_query = 15;
/// A card is in use from this fraction of its memory on. A desktop alone takes less.
constexpr std::uint64_t in_use_parts = 16;

}  // namespace

NvidiaSideQueries::NvidiaSideQueries(std::vector<Accelerator> cards, DeviceProbeOptions options,
                                     SamplerTimes times, ReadingStore& store, Link& link)
    : cards_(std::move(cards)),
      options_(std::move(options)),
      times_(times),
      store_(store),
      link_(link) {}

void NvidiaSideQueries::run() {
  // No reading shows when the processes of such a card change.
  const bool always_lists =
      std::ranges::any_of(cards_, [](const Accelerator& card) { return *card.counts_processes; });
  Usage listed;
  bool has_failed = false;
  Instant due_at = posix::awake_clock() + times_.intervals(intervals_per_side_query);
  while (link_.stop.wait_for_wake()) {
    Usage usage = current_usage();
    const bool is_due = posix::awake_clock() >= due_at;
    if (!is_due && ((usage == listed && !always_lists) || has_failed)) continue;
    has_failed = !list_processes(usage);
    listed = std::move(usage);
    if (is_due) {
      if (has_failed || listed.empty()) check_driver();
      due_at = posix::awake_clock() + times_.intervals(intervals_per_side_query);
    }
    if (!link_.stop.sleep(times_.interval)) return;
  }
}

NvidiaSideQueries::Usage NvidiaSideQueries::current_usage() const {
  GpuReadings readings = store_.latest(posix::boot_clock());
  Usage usage;
  for (const Accelerator& card : cards_) {
    const std::uint64_t used = readings.by_device[card.id].memory_used_bytes.value_or(0);
    const bool is_used = card.memory_bytes && used > *card.memory_bytes / in_use_parts;
    if ((is_used || *card.counts_processes) && !readings.faults.contains(card.id))
      usage[card.id] = used;
  }
  return usage;
}

bool NvidiaSideQueries::list_processes(const Usage& usage) {
  const Instant started_at = posix::boot_clock();
  if (usage.empty()) {
    for (const Accelerator& card : cards_) store_.set_processes(card.id, std::nullopt, started_at);
    return true;
  }
  NvidiaRun tool(options_, nvidia_process_query(), times_.interval, link_.stop);
  const std::string text = tool.read_all(posix::awake_clock() + times_.start);
  NvidiaProcesses processes = parse_nvidia_processes(text);
  const bool has_worked = !processes.empty() || (tool.exit_status() == 0 && text.empty());
  for (const Accelerator& card : cards_)
    store_.set_processes(card.id, has_worked ? std::optional(processes[card.uuid]) : std::nullopt,
                         started_at);
  return has_worked;
}

void NvidiaSideQueries::check_driver() {
  NvidiaRun tool(options_, plain_nvidia_query(), times_.interval, link_.stop);
  const std::string text = tool.read_all(posix::awake_clock() + times_.start);
  if (text.find("GPU-") == std::string::npos && tool.exit_status() != 0 && !is_card_verdict(text))
    link_.suspects_driver = true;
}

}  // namespace gpl::probe
