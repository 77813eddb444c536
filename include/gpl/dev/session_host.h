#pragma once

#include <string>

#include "gpl/core/result.h"

/// The processes of a development session that run inside its job. They share the directory
/// $GPL_SESSION, which docs/internals/sessions.md describes.
namespace gpl::dev {

/// The job's first process. It prepares the directory and runs sshd. Returns only on failure.
Error host_session(const std::string& name);

/// sshd's forced command. It restores the job's variables and working directory, and runs what the
/// client has requested. Returns an exit code, unless it replaces the process.
Result<int> log_in(const std::string& directory);

}  // namespace gpl::dev
