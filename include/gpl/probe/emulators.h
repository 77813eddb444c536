#pragma once

#include <string>
#include <vector>

namespace gpl::probe {

/// The architectures for which the kernel starts an emulator. If its list is hidden, as in a
/// container, the first call tests each one in a child process, and later calls repeat that result.
std::vector<std::string> find_emulated_architectures();

}  // namespace gpl::probe
