#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/probe/device_probe.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {

/// The value after `NAME=` on a line of its own, as in uevent files; "" none.
std::string uevent_value(std::string_view text, std::string_view name);

inline constexpr std::uint64_t amd_pci_vendor = 0x1002;
inline constexpr std::uint64_t intel_pci_vendor = 0x8086;
inline constexpr std::uint64_t nvidia_pci_vendor = 0x10de;

/// One /sys/class/drm/cardN, as the kernel describes its device.
struct DrmCard {
  std::string folder;         ///< /sys/class/drm/cardN
  std::string render_node;    ///< /dev/dri/renderDN; "" none
  std::string pci;            ///< normalised; "" unknown
  std::string pci_id;         ///< "8086:56A0"; "" unknown
  std::string kernel_driver;  ///< "i915"
};

/// The cards of a PCI vendor by their number: not its connectors, nor other vendors' cards that may
/// come first (a board's own display chip).
std::vector<DrmCard> drm_cards(const SystemRoot& root, std::uint64_t vendor);

/// Reads the used VRAM from the sysfs directory `device`, or the used GTT if an APU allocates
/// there.
std::optional<std::uint64_t> amd_memory_used_bytes(const SystemRoot& root,
                                                   const std::string& device,
                                                   const Accelerator& card);

/// The version of a kernel module, else that of the kernel that it came with.
std::string kernel_driver_version(const SystemRoot& root, const std::string& module);

/// Why this process cannot use a device node, with the way out; "" when it can.
std::string node_problem(const SystemRoot& root, const std::string& node);

/// What /sys/class/kfd/kfd/topology/nodes/N/properties says of a node. KFD is the compute side of
/// the kernel's amdgpu driver; a node is a CPU or a GPU. Only old APUs are both in one.
struct KfdProperties {
  std::uint64_t cpu_cores = 0;
  std::uint64_t simds = 0;  ///< 0: no GPU
  std::uint64_t vendor = 0;
  std::uint64_t gfx_target = 0;  ///< 90402 for gfx942
  std::uint64_t location = 0;    ///< bus << 8 | device << 3 | function
  std::uint64_t domain = 0;
  std::uint64_t render_minor = 0;
  std::uint64_t unique_id = 0;  ///< 0: the card has none
  std::uint64_t device = 0;     ///< the PCI device ID
};

/// Reads `NAME NUMBER` lines; others are passed over.
KfdProperties parse_kfd_properties(std::string_view text);

/// The compiler's name of a target: "gfx90a" of 90010. "" for 0.
std::string gfx_name(std::uint64_t gfx_target);

/// AMD's GPUs: those that KFD offers, in its order, which is ROCr's; then those that only have a
/// display driver, as not usable. A card is usable when /dev/kfd and its render node are. The
/// partitions of one card have no UUID if KFD gives them all the same.
DeviceFindings find_amd(const SystemRoot& root);

/// Intel's discrete GPUs: that they are there, and their PCI identity for a name. The integrated
/// one is left out: it always sits at bus 00, device 02 of the first PCI domain (its virtual
/// functions too), where no card in a slot can be.
DeviceFindings find_intel(const SystemRoot& root);

/// The sysfs entry and the device nodes that a job needs to use an AMD or Intel card, whether or
/// not the nodes exist. Empty if the kernel does not list the card.
std::vector<std::string> compute_paths(const SystemRoot& root, const Accelerator& card);

struct RenderNode {
  std::string device_id;  ///< "rocm:0"
  std::string name;       ///< "renderD128"
};
/// The render nodes of the cards that KFD lists, and of the cards of find_intel.
std::vector<RenderNode> compute_render_nodes(const SystemRoot& root);

}  // namespace gpl::probe
