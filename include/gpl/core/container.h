#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/result.h"

namespace gpl {

/// The value of --image.
struct ContainerImage {
  static constexpr std::size_t max_reference_bytes = 4096;
  /// The location of an uploaded image in the job's directory.
  static constexpr std::string_view staged_path = ".gpl/image.sif";

  /// A name in a registry, a URI, or an absolute path.
  std::string reference;
  bool is_staged = false;  ///< the path is the submitter's, and the file is at `staged_path`
  friend bool operator==(const ContainerImage&, const ContainerImage&) = default;
};

Status validate(const ContainerImage& image);

/// In the default order of preference.
inline constexpr std::array all_container_runtimes = {
    ContainerRuntime::apptainer, ContainerRuntime::singularity, ContainerRuntime::podman,
    ContainerRuntime::docker};

/// singularity is apptainer's predecessor, and has the same options.
inline bool is_apptainer_like(ContainerRuntime runtime) {
  return runtime == ContainerRuntime::apptainer || runtime == ContainerRuntime::singularity;
}

bool can_run(ContainerRuntime runtime, const ContainerImage& image);

struct Requirement;
/// Whether the job may be given NVIDIA cards.
bool may_use_cuda(const Requirement& requirement);
/// The first of the host's runtimes that suits the job. Nothing also for a job without an image.
std::optional<ContainerRuntime> choose_runtime(const Requirement& requirement,
                                               const HostFacts& host);

/// The argument that names the image to a runtime. All resolve short names as Docker does.
std::string image_argument(const ContainerImage& image, ContainerRuntime runtime);

}  // namespace gpl
