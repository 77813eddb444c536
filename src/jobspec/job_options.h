#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "gpl/cli/option_table.h"
#include "gpl/core/job_kind.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/probe/toml_table.h"

namespace gpl::jobspec {

/// The declaration of a job option. The commands' options, their help and completions, and the keys
/// of job files are all derived from it. So are the lists in the Python package and the man pages:
/// see cmake/option_lists.cmake.
struct JobOption {
  /// The type of the value. It determines the TOML type, and whether ~/ is expanded.
  enum class Type : std::uint8_t {
    flag,
    text,
    path,
    integer,
    integer_or_text,
    duration,
    size,
    version,
    range,
    exit_codes,
    loss_policy,
    variables,  ///< K=V entries, or a TOML table
  };
  /// The bits of `scope`.
  enum Scope : std::uint16_t {
    in_run = 1,
    in_submit = 2,
    in_serve = 4,
    in_call = 8,
    in_map = 16,
    in_dev = 64,
    in_rerun = 128,  ///< `gpl rerun` also has every option that `describes_job`
    in_file =
        32,  ///< a key of the job files of `gpl run` and of `gpl serve`, if they have the option
    for_queue = 256,  ///< a job for which the user gives it is no plain run
  };

  cli::OptionRow row;
  Type type;
  std::uint16_t scope;
  /// Called for each value, and with "" for a flag. Null if the option only has a meaning together
  /// with others, and is read with those.
  Status (*read)(const std::string& text, JobRequest& request) = nullptr;
  /// What the option makes of a job. A command in `scope` lacks it if `kind_rules` says so.
  JobKind traits = {};

  /// The kind of job that a command submits.
  static constexpr JobKind kind_for(int command) {
    if (command == in_serve) return {JobTrait::service};
    if (command == in_dev) return {JobTrait::session};
    if (command == in_map) return {JobTrait::call, JobTrait::map};
    return command == in_call ? JobKind{JobTrait::call} : JobKind();
  }
  /// Whether a command, which is one bit of `scope`, has the option.
  constexpr bool is_in(int command) const {
    return (scope & command) != 0 && option_alternative(kind_for(command), traits).empty();
  }

  /// Whether the option is part of a submitted job, rather than of the command that submits it.
  constexpr bool describes_job() const {
    return (scope & in_submit) != 0 && (scope & in_file) != 0;
  }
};

/// In the order of --help. An option whose help depends on the command has one entry for each text.
extern const std::span<const JobOption> job_options;

/// Returns the TOML key of an option.
std::string key_of(std::string_view option);
/// Reads an option's key into `options`. A flag that is false becomes a value of --no-default.
void read_key(probe::TomlTable& table, const JobOption& option, cli::ParsedOptions& options);

}  // namespace gpl::jobspec
