#pragma once

#include <string>
#include <string_view>

#include "gpl/core/device.h"
#include "gpl/core/environment.h"
#include "gpl/core/requirement.h"

/// Builds that pass the check of build_support.h, but may still fail on a card.
namespace gpl {

/// Whether the card is a Jetson's, and the build has only machine code for other GPUs of its
/// generation. Before CUDA 13.2, such code is not guaranteed to run there.
bool may_lack_jetson_code(std::string_view framework, const FrameworkBuild& build,
                          const HostFacts& host, const Accelerator& card);

/// Returns a warning if that applies to a framework that the job uses, and "" otherwise.
std::string jetson_build_warning(const Requirement& requirement,
                                 const PythonEnvironment& environment, const HostFacts& host,
                                 const Accelerator& card);

}  // namespace gpl
