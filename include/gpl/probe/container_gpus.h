#pragma once

#include <string>
#include <vector>

#include "gpl/core/device_visibility.h"

namespace gpl::probe {

/// The options that make a runtime pass GPUs to a container.
struct ContainerGpus {
  std::vector<std::string> options;
  /// Whether they leave out the other cards. Unset: the container has the job's own /dev.
  std::optional<OtherCards> others;
};

/// Requires that `chosen` is not empty, and that `cards` has each of its devices.
ContainerGpus container_gpus(ContainerRuntime runtime, const std::vector<DeviceChoice>& chosen,
                             const std::vector<Accelerator>& cards);

/// Whether the runtime gets NVIDIA cards as CDI devices. Docker does where --gpus cannot work.
/// Reads only files, so that a job's start does not wait for the daemon.
bool uses_cdi(ContainerRuntime runtime);

/// The options that pass all NVIDIA cards.
std::vector<std::string> all_nvidia_options(ContainerRuntime runtime);

}  // namespace gpl::probe
