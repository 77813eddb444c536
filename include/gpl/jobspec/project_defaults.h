#pragma once

#include <span>
#include <string>
#include <vector>

#include "gpl/jobspec/job_request.h"

/// Job options from .gpl.toml or [tool.gpl]: PROJECT DEFAULTS in gpl-job(5).
namespace gpl::jobspec {

/// The project's defaults that apply to one job.
class ProjectDefaults {
 public:
  /// Selects the defaults that `table` has, and that `given` neither replaces, contradicts nor
  /// turns off. Code::invalid for a mistake in the file, or a default that the user has not
  /// allowed.
  static Result<ProjectDefaults> select(std::span<const cli::OptionRow> table,
                                        const cli::ParsedOptions& given);

  /// Like `read_job`, with the defaults below `given`. The result's `origins` are the defaults.
  Result<JobRequest> read_job_with(cli::ParsedOptions given) const;

 private:
  std::vector<OptionOrigin> values_;
};

/// Adds the job options of `options` to `request.origins`. Those that are also in `flags` come from
/// the command line, and the others from `file`.
void record_origins(JobRequest& request, const cli::ParsedOptions& options,
                    const cli::ParsedOptions& flags, const std::string& file);

/// A key of the project that this job, or some command, does not use.
struct SkippedDefault {
  std::string key;
  std::string origin;                 ///< FILE:LINE
  std::string reason;                 ///< why this job skips it; "" if it does not
  std::vector<std::string> commands;  ///< those that always skip it
};
/// `origins` are those of a job that the command with the options `table` has read.
std::vector<SkippedDefault> skipped_defaults(std::span<const cli::OptionRow> table,
                                             const std::vector<OptionOrigin>& origins);

/// Allows the current settings and uploads of the project, and prints those that needed it.
Status trust_project(const client::Voice& voice);

}  // namespace gpl::jobspec
