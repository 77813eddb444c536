#pragma once

#include <optional>

#include "gpl/wire/load_message.h"

namespace gpl::views {

/// Combines all machines. The result has no name, history or idle GPUs.
wire::MachineResources combine_machines(const wire::JobResources& resources);
/// The mean number of CPUs that one attempt used.
std::optional<double> mean_cpus(const wire::ResourceTotals& totals);
std::optional<double> mean_gpu_percent(const wire::ResourceTotals& totals);

}  // namespace gpl::views
