#include "gpl/probe/device_nodes.h"

#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/posix/machine_info.h"
#include "probe/devices/drm.h"

namespace gpl::probe {
namespace {

/// A node's number need not be the card's index, so the driver is asked.
std::string nvidia_node_of(const SystemRoot& root, const Accelerator& card) {
  const std::optional<posix::KernelFiles> kernel = posix::kernel_files();
  if (!kernel) return "";
  const std::string information =
      sysfs_text(root, kernel->nvidia_gpus + card.pci + "/information").value_or("");
  for (const std::string_view line : lines_with_text(information))
    if (TextCursor text(line); text.take("Device Minor:"))
      return "/dev/nvidia" + std::string(trimmed(text.rest()));
  return "";
}

}  // namespace

std::optional<DeviceNodes> nodes_of_other_cards(const std::vector<Accelerator>& given,
                                                const std::string& root_prefix) {
  const SystemRoot root(root_prefix);
  DeviceNodes others;
  for (const std::string& name : root.names("/dev"))
    if (TextCursor text(name); text.take("nvidia") && number_in<unsigned>(text.rest()))
      others.nvidia.push_back("/dev/" + name);
  std::vector<RenderNode> render_nodes;
  if (root.is_folder("/dev/dri")) render_nodes = compute_render_nodes(root);
  for (const Accelerator& card : given) {
    const auto is_its = [&](const RenderNode& node) { return node.device_id == card.id; };
    const std::size_t found = card.kind == AcceleratorKind::cuda
                                  ? std::erase(others.nvidia, nvidia_node_of(root, card))
                                  : std::erase_if(render_nodes, is_its);
    if (found == 0) return std::nullopt;
  }
  for (const RenderNode& node : render_nodes)
    if (root.exists("/dev/dri/" + node.name)) others.drm.push_back(node.name);
  return others;
}

std::vector<std::string> render_nodes_of(const std::vector<DeviceChoice>& chosen,
                                         const std::vector<Accelerator>& cards,
                                         const std::string& root_prefix) {
  const SystemRoot root(root_prefix);
  std::vector<std::string> paths(chosen.size());
  for (std::size_t i = 0; i < chosen.size(); ++i) {
    const Accelerator& card = *find_device(cards, chosen[i]);
    if (card.kind == AcceleratorKind::cuda) {
      for (const DrmCard& drm : drm_cards(root, nvidia_pci_vendor))
        if (drm.pci == card.pci) paths[i] = drm.render_node;
    } else {
      for (const RenderNode& node : compute_render_nodes(root))
        if (node.device_id == card.id) paths[i].assign("/dev/dri/").append(node.name);
    }
    // A container's sysfs also lists the nodes that it was not given.
    if (!root.exists(paths[i])) paths[i].clear();
  }
  return paths;
}

}  // namespace gpl::probe
