#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// The command-line syntax that sbatch(1) and srun(1) share. Callers decide what an option means.
namespace gpl::slurm {

struct Option {
  std::string name;  ///< the long name, without dashes
  std::string value;
};

struct Arguments {
  std::vector<Option> options;
  std::vector<std::string> rest;  ///< from the first argument that is not an option
};

enum class Program { sbatch, srun };

/// Parses as getopt_long(3) does, including abbreviations. Returns Code::invalid for an unknown
/// option or a missing value.
Result<Arguments> parse_arguments(Program program, const std::vector<std::string>& words);

/// The options of another Slurm command. Spaces separate the entries.
struct OptionSyntax {
  std::string_view names;    ///< a name that ends in '=' needs a value
  std::string_view letters;  ///< each letter is followed by its option's name
};
/// These options may also follow other arguments, all of which are in `rest`.
Result<Arguments> parse_arguments(OptionSyntax syntax, const std::vector<std::string>& words);

/// Whether the option only concerns a site's policy, placement or tuning, and so can be skipped.
bool is_site_option(std::string_view name);

/// Returns the option's value if it is a number from 1 to BatchScript::max_tasks. For a range
/// of --nodes, returns the minimum.
Result<std::uint32_t> parse_count(const Option& option);

/// Parses MINUTES, MM:SS, HH:MM:SS or DAYS-HH[:MM[:SS]], and rounds up to whole minutes as Slurm
/// does. 0 stands for no limit.
Result<std::uint64_t> parse_minutes(const Option& option);

/// Parses "USR1", "SIGUSR1" or "10", and returns the signal's number on Linux.
std::optional<int> parse_signal(std::string_view text);

/// Parses `--signal=[{R|B}:]SIGNAL[@SECONDS]`.
Result<StopOptions> parse_signal_option(const Option& option);

struct GpuRequest {
  std::uint32_t count = 0;
  std::string model;  ///< empty: any
};

/// Parses `--gres=gpu[:MODEL][:COUNT]`, or `[MODEL:]COUNT` for the other GPU options.
Result<GpuRequest> parse_gpus(const Option& option);

}  // namespace gpl::slurm
