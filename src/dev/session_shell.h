#pragma once

#include <string>

#include "gpl/core/result.h"

namespace gpl::dev {

/// Start-up files such as /etc/profile reset PATH, and many set CUDA_VISIBLE_DEVICES. This writes a
/// wrapper into `directory` that starts the user's shell and then restores the values that this
/// process has now. Returns the wrapper's path, for $SHELL.
Result<std::string> install_shell(const std::string& directory);

}  // namespace gpl::dev
