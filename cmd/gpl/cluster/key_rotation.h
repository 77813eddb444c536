#pragma once

#include "commands.h"

namespace gpl::cmd {

/// Runs `gpl key rotate` and returns its exit code.
int rotate_shared_key(Call& call, const config::Folders& folders);

}  // namespace gpl::cmd
