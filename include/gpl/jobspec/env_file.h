#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/core/result.h"

namespace gpl::jobspec {

/// Parses decoded text in the .env format of gpl-run(1) into arguments of --env: NAME=VALUE, or
/// NAME alone. Errors start with `file` and the line number.
Result<std::vector<std::string>> parse_env_file(std::string_view text, const std::string& file);

Result<std::vector<std::string>> read_env_file(const std::string& path);

/// Turns --env-file into --env, so that it too overrides the variables of a job file or a batch
/// script.
Status inline_env_files(cli::ParsedOptions& flags);

}  // namespace gpl::jobspec
