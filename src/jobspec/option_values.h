#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// Parsers for the values of job options. Their errors do not name the option.
namespace gpl::jobspec {

Result<std::uint32_t> parse_retries(std::string_view text);
Result<std::vector<std::int32_t>> parse_codes(std::string_view text);
Result<std::uint64_t> parse_max_failures(std::string_view text);
Result<OnLoss> parse_on_loss(std::string_view text);
Result<std::int32_t> parse_priority(std::string_view text);
/// A name or "last" is appended to `names`, and the dependency has job 0.
Result<Dependency> parse_after(std::string_view text, std::vector<std::string>& names);
Result<std::string> parse_secret(std::string_view text);
/// Splits PATH[=NAME] at its last `=`. The parts are validated with the job.
WorkerData parse_worker_data(const std::string& text);
/// The lock file in a value of --environment, without the names after it; "" if there is none.
std::string lock_file_in(const std::string& text);
/// "ckpt" of "./ckpt/".
std::string plain_path(const std::string& text);
/// Parses SIG@DUR. Without DUR, the signal comes a minute ahead, as in Slurm.
Result<std::pair<std::int32_t, Duration>> parse_warning_signal(std::string_view text);

}  // namespace gpl::jobspec
