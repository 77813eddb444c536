#pragma once

#include <string>

#include "gpl/core/result.h"

namespace gpl::attempt {

/// Writes a script named uv below the state directory, and returns the directory that holds it.
/// With that directory first on PATH, `uv run` uses the job's VIRTUAL_ENV as it is, and warns if
/// the machine's uv would change it. Other uv commands go to the machine's own uv, or to $GPL_UV.
///
/// Setting UV_PROJECT_ENVIRONMENT would need uv on every worker, and would let a `uv sync` in a job
/// rewrite the submitter's own environment.
Result<std::string> install_uv_stand_in(const std::string& state_folder);

}  // namespace gpl::attempt
