#pragma once

#include <string>
#include <vector>

namespace gpl::client {

/// Whether the command seems to start Python without the PYTHONPATH that it inherits: it replaces
/// or removes the variable, or passes -I or -E. The scripts and makefiles that it names below
/// `directory` are read too, and those that they name, up to 32 files of 256 KiB.
bool drops_python_path(const std::vector<std::string>& command, const std::string& directory);

}  // namespace gpl::client
