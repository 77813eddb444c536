#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/client/cluster.h"
#include "gpl/client/submission.h"
#include "gpl/client/taken_files.h"
#include "gpl/config/configuration.h"
#include "gpl/config/folders.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

namespace gpl::jobspec {

/// The options of `gpl run`, those of later versions included.
extern const std::span<const cli::OptionRow> run_options;

/// The same for `gpl submit`: without those that need somebody who waits.
extern const std::span<const cli::OptionRow> submit_options;
/// And for `gpl call` and `gpl map`.
extern const std::span<const cli::OptionRow> call_options, map_options;
extern const std::span<const cli::OptionRow> serve_options, dev_options, rerun_options;

/// What this process knows besides what it was asked.
struct Surroundings {
  config::Folders folders;
  config::Configuration configuration;
  std::string here;
};
Result<Surroundings> look_around();

/// Where one value of an option came from.
struct OptionOrigin {
  std::string option;
  std::string value;        ///< "" for a flag
  std::string origin;       ///< "command line", FILE or FILE:LINE
  bool is_default = false;  ///< it is from the project file
};

/// What the words of `gpl run` or `gpl submit` ask for.
struct JobRequest {
  cli::ParsedOptions options;
  JobDescription job;  ///< but its folder and its tree
  std::vector<client::DataWish> data;
  attempt::Attachments attachments;
  std::vector<std::string> warnings;  ///< about the files that the options name
  std::optional<net::PeerAddress> forward;
  std::vector<std::string> invocation;  ///< see SubmissionRequest
  std::vector<OptionOrigin> origins = {};
  std::vector<std::string> after_names = {};  ///< see SubmissionRequest
  /// Set for a batch script whose tasks may span machines. Translates it for at least that many.
  std::function<Result<JobRequest>(std::uint32_t)> with_nodes = {};
  std::vector<std::string> unstaged = {};         ///< see SubmissionRequest
  std::vector<std::string> skipped_outputs = {};  ///< likewise
  std::uint64_t skipped_tasks = 0;                ///< by --skip-existing
  bool skips_all_tasks = false;
  bool downloads_changes = false;                  ///< see client::Attachment
  std::vector<std::string> required_outputs = {};  ///< likewise
};

/// Like `check_kind`, but ignores `checkpoint` and `preemptible`, which a submission checks later.
Status check_request_kind(const JobDescription& job);

/// The part of `read_job` that prints nothing. If an error concerns one option's value, `faulty`
/// is set to that option; otherwise the message names it.
Result<JobRequest> read_options(const cli::ParsedOptions& given, std::string& faulty,
                                JobRequest asked = {});

/// Makes the job that these options describe, with the command in `rest`, and checks it. An error
/// names the option and the value. The options are applied to `base`, whose requirement is
/// replaced.
Result<JobRequest> read_job(const cli::ParsedOptions& options, JobRequest base = {});

/// Returns the typed values of --out that have no wildcard.
std::vector<std::string> required_outputs_of(const JobRequest& asked);

/// Reads a job file (gpl-job(5)) as what it stands for: the options of `gpl run`, which are its
/// keys with `_` for `-`, and the command as `rest`. `read_job` takes what it gives. Errors begin
/// with `file_name` and the line: Code::invalid for what is wrong, Code::unsupported for an option
/// that a later version has, Code::too_large over 1 MiB. The file of a service has the keys of `gpl
/// serve`. `arguments` are appended to the command.
Result<cli::ParsedOptions> parse_job_file(std::string_view text, const std::string& file_name,
                                          bool is_service = false,
                                          const std::vector<std::string>& arguments = {});

bool is_job_file(const std::string& path);

/// Whether the file is named *.sbatch or *.slurm, or has an #SBATCH line.
bool is_batch_script(const std::string& path);

/// Makes a request of the options and words given to `gpl COMMAND`, with those of the job file
/// or batch script among them in front. Errors begin with the command's name, or the file's.
Result<JobRequest> read_job_request(const std::string& command,
                                    std::span<const cli::OptionRow> table,
                                    const cli::ParsedOptions& given);

/// Whether it is a single job, and the user has given no option that concerns queueing. In the
/// private queue, such a job behaves like a child of `gpl run`. A project's defaults do not count.
bool is_plain_run(const JobRequest& asked);
/// Whether it depends on a job or a service.
bool refers_to_queue(const JobRequest& asked);

/// What the job is to whoever runs it, with the secrets' values, from the environment here.
/// Code::invalid for a secret that is not set.
Result<client::SubmissionRequest> submission_of(const JobRequest& asked,
                                                const config::Folders& folders,
                                                const std::string& here);

struct SubmittedJob {
  std::unique_ptr<client::Session> session;
  JobId id;
};
/// Connects to the cluster, uploads the job's files and queues it. `voice` must outlive the result.
Result<SubmittedJob> submit_request(const JobRequest& asked, const client::Voice& voice);

/// Reads the options of a function's calls, with the project's defaults.
Result<JobRequest> read_function_job(const cli::ParsedOptions& options);
/// The job of a function's calls, but for those and its Python: `options.rest` is what listings
/// show.
Result<client::SubmissionRequest> function_request(const cli::ParsedOptions& options,
                                                   const Surroundings& around);
}  // namespace gpl::jobspec
