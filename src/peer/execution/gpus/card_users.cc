#include "peer/execution/gpus/card_users.h"

#include <algorithm>
#include <limits>
#include <optional>

#include "gpl/attempt/device_ledger.h"
#include "gpl/posix/process_info.h"

namespace gpl::peer {
namespace {

constexpr int max_process_ancestors = 64;

const std::string& reservation_name(const Accelerator& card) {
  return card.uuid.empty() ? card.id : card.uuid;
}

bool is_valid_pid(std::int64_t number) {
  return number > 1 && number <= std::numeric_limits<pid_t>::max();
}

/// Every job, including a local run, is below a guard. A PID that cannot be traced to the root of
/// the process tree may be one of another PID namespace.
bool is_foreign_process(std::int64_t number) {
  if (!is_valid_pid(number)) return false;
  auto pid = static_cast<pid_t>(number);
  for (int depth = 0; depth < max_process_ancestors; ++depth) {
    const std::optional<posix::ProcessStatus> process = posix::process_status(pid);
    // The MPS server holds memory on behalf of its clients.
    if (!process || process->name == "gpl-guard" || process->name == "gpl-keeper" ||
        process->name == "nvidia-cuda-mps")
      return false;
    if (process->parent <= 1) return true;
    pid = process->parent;
  }
  return false;
}

}  // namespace

ReservedCards::ReservedCards(const std::vector<Accelerator>& cards) {
  if (cards.empty()) return;
  // Without a ledger, no GPU job can start.
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (!ledger.ok()) return;
  for (const DeviceHold& hold : ledger.value().holds(cards))
    for (const Accelerator& card : cards)
      if (card.kind == hold.kind && card.index == hold.index) names_.insert(reservation_name(card));
}

bool ReservedCards::contains(const Accelerator& card) const {
  return names_.contains(reservation_name(card));
}

std::uint64_t foreign_gpu_bytes(const std::vector<probe::GpuProcess>& processes) {
  std::uint64_t sum = 0;
  for (const probe::GpuProcess& process : processes)
    if (is_foreign_process(process.pid))
      sum += std::min(process.memory_bytes, std::numeric_limits<std::uint64_t>::max() - sum);
  return sum;
}

bool can_attribute(const std::vector<probe::GpuProcess>& processes) {
  return std::ranges::any_of(processes, [](const probe::GpuProcess& process) {
    return process.memory_bytes > 0 && is_valid_pid(process.pid) &&
           posix::process_status(static_cast<pid_t>(process.pid)).has_value();
  });
}

}  // namespace gpl::peer
