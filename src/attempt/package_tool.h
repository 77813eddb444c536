#pragma once

#include "gpl/posix/spawn.h"

namespace gpl::attempt {

/// Runs uv, pixi or Python until it exits. A tool that is not on the command's PATH is looked for
/// where its installer puts it. Unless `is_quiet`, the output is copied to standard error. The
/// error is the tool's own message, in one line of at most 700 bytes, or Code::unsupported if the
/// tool is not installed.
Status run_package_tool(posix::Command command, bool is_quiet);

}  // namespace gpl::attempt
