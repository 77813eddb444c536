#include "gpl/views/resource_totals.h"

#include <algorithm>
#include <cmath>

namespace gpl::views {
namespace {

void add_known(std::optional<std::uint64_t>& sum, const std::optional<std::uint64_t>& value) {
  if (value) sum = sum.value_or(0) + *value;
}

}  // namespace

wire::MachineResources combine_machines(const wire::JobResources& resources) {
  wire::MachineResources all;
  std::uint64_t gpu_samples = 0;
  for (const wire::MachineResources& machine : resources.machines) {
    wire::ResourceTotals& sum = all.totals;
    sum.cpu_ms += machine.totals.cpu_ms;
    sum.run_ms += machine.totals.run_ms;
    sum.gpu_busy_ms += machine.totals.gpu_busy_ms;
    sum.gpu_ms += machine.totals.gpu_ms;
    sum.peak_memory_bytes = std::max(sum.peak_memory_bytes, machine.totals.peak_memory_bytes);
    sum.peak_gpu_memory_bytes =
        std::max(sum.peak_gpu_memory_bytes, machine.totals.peak_gpu_memory_bytes);
    all.cpus = std::max(all.cpus, machine.cpus);
    all.memory_bytes = std::max(all.memory_bytes, machine.memory_bytes);
    all.gpus = std::max(all.gpus, machine.gpus);
    all.gpu_memory_bytes = std::max(all.gpu_memory_bytes, machine.gpu_memory_bytes);
    if (!machine.current) continue;
    if (!all.current) all.current.emplace();
    add_known(all.current->cpu_percent, machine.current->cpu_percent);
    add_known(all.current->memory_bytes, machine.current->memory_bytes);
    add_known(all.current->gpu_percent, machine.current->gpu_percent);
    add_known(all.current->gpu_memory_bytes, machine.current->gpu_memory_bytes);
    if (machine.current->gpu_percent) ++gpu_samples;
  }
  if (gpu_samples > 0) *all.current->gpu_percent /= gpu_samples;
  return all;
}

std::optional<double> mean_cpus(const wire::ResourceTotals& totals) {
  if (totals.run_ms == 0) return std::nullopt;
  return std::round(100 * static_cast<double>(totals.cpu_ms) / static_cast<double>(totals.run_ms)) /
         100;
}

std::optional<double> mean_gpu_percent(const wire::ResourceTotals& totals) {
  if (totals.gpu_ms == 0) return std::nullopt;
  return std::round(1000 * static_cast<double>(totals.gpu_busy_ms) /
                    static_cast<double>(totals.gpu_ms)) /
         10;
}

}  // namespace gpl::views
