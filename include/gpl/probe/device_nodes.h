#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/device_visibility.h"

namespace gpl::probe {

/// The device nodes through which programs reach GPUs.
struct DeviceNodes {
  std::vector<std::string> nvidia;  ///< paths, such as /dev/nvidia1
  std::vector<std::string> drm;     ///< names in /dev/dri, of AMD cards and discrete Intel cards
  bool empty() const { return nvidia.empty() && drm.empty(); }
};

/// The nodes of all of this machine's GPUs except `given`, including those that the worker does not
/// offer. Nothing if the node of a given card is unknown. `root` stands in for / in tests.
std::optional<DeviceNodes> nodes_of_other_cards(const std::vector<Accelerator>& given,
                                                const std::string& root = "");

/// The path of each chosen card's render node, or "" if it has none. All must be among `cards`.
std::vector<std::string> render_nodes_of(const std::vector<DeviceChoice>& chosen,
                                         const std::vector<Accelerator>& cards,
                                         const std::string& root = "");

}  // namespace gpl::probe
