#pragma once

#include "commands.h"

namespace gpl::cmd {

/// Runs `gpl python --serve`, and returns its exit code. It makes the calls of one Python program,
/// and cancels those that are left when that program ends (gpl-protocol(7), FUNCTIONS).
int serve_package(const Call& call);

}  // namespace gpl::cmd
