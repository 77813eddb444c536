#include <unistd.h>

#include <algorithm>

#include "gpl/posix/machine_info.h"

namespace gpl::posix {

int allowed_cpus() { return static_cast<int>(std::max(::sysconf(_SC_NPROCESSORS_ONLN), 1L)); }

std::optional<KernelFiles> kernel_files() { return std::nullopt; }

bool has_binary_handler(std::string_view /*header*/) { return false; }

}  // namespace gpl::posix
