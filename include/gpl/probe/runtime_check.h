#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/finding.h"

namespace gpl::probe {

/// The result of testing an installed container runtime.
struct RuntimeCheck {
  ContainerRuntime runtime = ContainerRuntime::apptainer;
  std::string failure = {};       ///< why it cannot run containers; "" if it can
  bool has_tested_cuda = false;   ///< only on a machine with nvidia-smi
  std::string cuda_failure = {};  ///< why it cannot pass NVIDIA cards
  std::string warning = {};

  bool has_passed() const { return failure.empty() && cuda_failure.empty(); }
  friend bool operator==(const RuntimeCheck&, const RuntimeCheck&) = default;
};

/// Tests the runtime without an image or a network, and with `tests_cuda` also its support for
/// NVIDIA cards. Blocks for up to a minute, or until another thread sets `given_up`.
RuntimeCheck check_runtime(ContainerRuntime runtime, bool tests_cuda,
                           const std::atomic<bool>* given_up = nullptr);

/// Removes the runtime from the host's list if it has failed, or notes its lack of GPU support.
void apply_check(const RuntimeCheck& check, HostFacts& host);

/// The row of `gpl doctor`.
Finding finding_of(const RuntimeCheck& check);

}  // namespace gpl::probe
