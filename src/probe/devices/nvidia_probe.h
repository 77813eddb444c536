#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "gpl/probe/device_probe.h"
#include "probe/devices/probe_process.h"

namespace gpl::probe {

/// Runs nvidia-smi with each of these lists of words, all at once; the answers in their order.
using NvidiaRuns =
    std::function<std::vector<ProbeAnswer>(const std::vector<std::vector<std::string>>& runs)>;

/// The optional parts of a probe.
struct NvidiaPlan {
  enum class Topology : std::uint8_t {
    never,
    afterwards,  ///< if several cards were found
    at_once,     ///< beside the first query, which saves time
  };
  Topology topology = Topology::never;
  std::optional<int> driver_branch = {};  ///< such as 550; newer fields are not queried
};

/// Asks nvidia-smi about the cards of a machine, which come by index.
///
/// A field that the tool does not know is left out and the rest asked again. Where one bad card
/// fails the whole query, each card is asked alone. MIG slices are joined from -L (UUID, profile)
/// and -q -x (GPU instance, memory). A tool that timed out is not run again.
DeviceFindings ask_nvidia(const NvidiaRuns& run, const NvidiaPlan& plan = {});

}  // namespace gpl::probe
