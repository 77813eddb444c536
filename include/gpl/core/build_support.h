#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "gpl/core/device.h"
#include "gpl/core/environment.h"

/// Decides whether a framework build can drive a card. gpl-devices(1) has the same table
/// with its sources. Anything that is unknown counts as compatible.
namespace gpl {

/// One way in which a build and a card do not match.
struct BuildMismatch {
  enum class Cause { driver, architecture };
  Cause cause = Cause::driver;
  std::string needs;  ///< follows "needs": "NVIDIA driver 580 or newer"
  std::string has;    ///< the card's driver version, compute capability or gfx target
  friend bool operator==(const BuildMismatch&, const BuildMismatch&) = default;
};

/// Returns the first mismatch, checking the driver before the architecture. A build for another
/// kind of device has none.
std::optional<BuildMismatch> find_mismatch(std::string_view framework, const FrameworkBuild& build,
                                           const HostFacts& host, const Accelerator& card);

/// The newest official variant of the framework that supports the card, such as "cu126". Variants
/// of the build's own version come first. Empty if the table has none.
std::string suggest_variant(std::string_view framework, const FrameworkBuild& build,
                            const HostFacts& host, const Accelerator& card);

/// A warning for a job that requests GPUs in an environment whose frameworks are all CPU-only
/// builds. Empty for any other environment.
std::string cpu_only_warning(const PythonEnvironment& environment);

}  // namespace gpl
