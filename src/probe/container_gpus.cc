#include "gpl/probe/container_gpus.h"

#include <algorithm>

#include "gpl/core/container.h"
#include "gpl/core/text.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "probe/devices/drm.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

/// WSL2 has one device node for all cards.
bool is_wsl() { return SystemRoot().exists("/dev/dxg"); }

/// Older releases of nvidia-ctk name the cards only by index.
bool cdi_mentions(const std::string& uuid) {
  constexpr std::size_t max_spec_bytes = std::size_t{4} << 20;
  const SystemRoot root;
  for (const std::string directory : {"/etc/cdi/", "/run/cdi/"})
    for (const std::string& name : root.names(directory))
      if (root.read(directory + name, max_spec_bytes).value_or("").find(uuid) != std::string::npos)
        return true;
  return false;
}

ContainerGpus nvidia_gpus(ContainerRuntime runtime, const std::vector<DeviceChoice>& chosen,
                          const std::vector<Accelerator>& cards) {
  if (is_apptainer_like(runtime)) return {all_nvidia_options(runtime), std::nullopt};
  if (is_wsl()) return {all_nvidia_options(runtime), OtherCards::accessible};
  const bool by_cdi = uses_cdi(runtime);
  std::vector<std::string> names;
  for (const DeviceChoice& choice : chosen) {
    const std::string& uuid =
        choice.slice.empty() ? find_device(cards, choice)->uuid : choice.slice;
    if (!uuid.empty() && (!by_cdi || cdi_mentions(uuid)))
      names.push_back(uuid);
    else if (choice.slice.empty())
      names.push_back(std::to_string(choice.index));
    else  // The variables name a slice by its UUID.
      return {all_nvidia_options(runtime), OtherCards::accessible};
  }
  // Docker reads the value as CSV, so a list needs the quotes.
  if (!by_cdi) return {{"--gpus=\"device=" + joined(names, ",") + "\""}, OtherCards::hidden};
  for (std::string& name : names) name.insert(0, "--device=nvidia.com/gpu=");
  return {std::move(names), OtherCards::hidden};
}

ContainerGpus drm_gpus(const std::vector<DeviceChoice>& chosen) {
  const std::vector<RenderNode> nodes = compute_render_nodes(SystemRoot());
  ContainerGpus gpus{{}, OtherCards::hidden};
  for (const DeviceChoice& choice : chosen) {
    const auto node =
        std::ranges::find(nodes, device_id(choice.kind, choice.index), &RenderNode::device_id);
    if (node == nodes.end()) {
      gpus = {{"--device=/dev/dri"}, OtherCards::accessible};
      break;
    }
    gpus.options.push_back("--device=/dev/dri/" + node->name);
  }
  if (chosen.front().kind == AcceleratorKind::rocm) gpus.options.emplace_back("--device=/dev/kfd");
  return gpus;
}

}  // namespace

ContainerGpus container_gpus(ContainerRuntime runtime, const std::vector<DeviceChoice>& chosen,
                             const std::vector<Accelerator>& cards) {
  const AcceleratorKind kind = chosen.front().kind;
  if (kind == AcceleratorKind::cuda) return nvidia_gpus(runtime, chosen, cards);
  if (kind == AcceleratorKind::mps) return {};
  if (!is_apptainer_like(runtime)) return drm_gpus(chosen);
  return kind == AcceleratorKind::rocm ? ContainerGpus{{"--rocm"}, std::nullopt} : ContainerGpus();
}

bool uses_cdi(ContainerRuntime runtime) {
  if (runtime != ContainerRuntime::docker) return runtime == ContainerRuntime::podman;
  const posix::Command hook{{"nvidia-container-runtime-hook"}, own_environment(), "/"};
  if (posix::find_program(hook).failure.errno_value != 0) return true;
  // In CDI mode the hook rejects --gpus. NVIDIA's runtime, as Docker's default, replaces the hook.
  const auto settings = [](const std::string& path) {
    std::string text = sysfs_word(SystemRoot(), path);
    std::erase_if(text, [](char c) { return c == ' ' || c == '\t' || c == '"' || c == '\''; });
    return text;
  };
  return settings("/etc/nvidia-container-runtime/config.toml").find("\nmode=cdi") !=
             std::string::npos &&
         settings("/etc/docker/daemon.json").find("default-runtime:nvidia") == std::string::npos;
}

std::vector<std::string> all_nvidia_options(ContainerRuntime runtime) {
  if (uses_cdi(runtime)) return {"--device=nvidia.com/gpu=all"};
  if (runtime == ContainerRuntime::docker) return {"--gpus=all"};
  // --nv alone does not find the driver of WSL2.
  if (is_wsl() &&
      posix::find_program({{"nvidia-container-cli"}, own_environment(), "/"}).failure.errno_value ==
          0)
    return {"--nv", "--nvccli"};
  return {"--nv"};
}

}  // namespace gpl::probe
