#include "gpl/posix/process_settings.h"

#include <unistd.h>

#include "gpl/posix/process_info.h"

namespace gpl::posix {

std::optional<bool> blocks_signal(pid_t, int) { return std::nullopt; }

std::string control_groups_of(pid_t) { return ""; }

bool enter_directory_of(pid_t pid) { return ::chdir(process_directory(pid).c_str()) == 0; }

void adopt_limits_of(pid_t) {}

}  // namespace gpl::posix
