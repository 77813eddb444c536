#pragma once

#include <string>
#include <vector>

#include "engine/variables.h"
#include "gpl/config/configuration.h"
#include "gpl/core/device.h"

namespace gpl::engine {

/// Whether the variables can exclude any device.
bool restricts_devices(const Variables& environment);

/// Returns the IDs of the cards, and the UUIDs of the MIG slices, that the variables grant and that
/// `lending` offers.
std::vector<std::string> allocated_devices(const Variables& environment,
                                           const std::vector<Accelerator>& devices,
                                           const config::Lending& lending);

/// Lowers the CPUs and memory of `lending` to what the variables grant.
void limit_cpus_and_memory(const Variables& environment, const HostFacts& host,
                           config::Lending& lending);

}  // namespace gpl::engine
