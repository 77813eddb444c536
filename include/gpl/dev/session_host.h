#pragma once

#include <string>
#include <vector>

#include "gpl/core/result.h"

/// The processes of a development session that run inside its job. They share the directory
/// $GPL_SESSION, which docs/internals/sessions.md describes.
namespace gpl::dev {

/// The job's first process. It prepares the directory and runs sshd. Returns only on failure.
/// With an image, `runtime` is the command that runs `serve_image` in it, and `name` is unused.
Error host_session(const std::string& name, const std::vector<std::string>& runtime);

/// The first process of a session's container. It starts the commands of `enter_image`.
Result<int> serve_image(const std::string& name);

/// Runs a command in the container, or `log_in` if there are no arguments. Returns its exit code.
Result<int> enter_image(const std::string& directory, const std::vector<std::string>& arguments);

/// sshd's forced command. It restores the job's variables and working directory, and runs what the
/// client has requested. Returns an exit code, unless it replaces the process.
Result<int> log_in(const std::string& directory);

}  // namespace gpl::dev
