#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/core/fit.h"

namespace gpl {

/// Finds a build by its framework's name, or by a distribution that provides it, such as
/// "onnxruntime-gpu". Null if it is not installed.
const FrameworkBuild* find_build(const PythonEnvironment& environment, const std::string& name);

/// Explains why the job's frameworks in `environment` cannot drive `card`, if they cannot. The
/// frameworks that the job names are checked. If it names none, the first installed one that drives
/// this kind of card is, in the order of device_frameworks().
std::optional<Reason> check_builds(const Requirement& requirement,
                                   const PythonEnvironment& environment, const PeerView& peer,
                                   const Accelerator& card);

/// The same for Requirement::gpu_code.
std::optional<Reason> check_gpu_code(const Requirement& requirement, const PeerView& peer,
                                     const Accelerator& card);

}  // namespace gpl
