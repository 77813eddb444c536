#include "slurm/commands/submit/job_submission.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/batch_sizing.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/slurm/submit/shared_directory.h"
#include "slurm/commands/common.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/layout.h"
#include "slurm/commands/submit/exported_variables.h"

namespace gpl::slurm_commands {
namespace {

// SUFFIX:OPTION, or only OPTION if the variable's suffix is that name in capitals.
constexpr std::string_view shared_input_variables =
    "account constraint cpus-per-gpu exclusive gpus gpus-per-node gpus-per-task gres job-name "
    "mem-per-cpu mem-per-gpu MEM_PER_NODE:mem open-mode overcommit partition qos reservation "
    "signal TIMELIMIT:time";
constexpr std::string_view sbatch_input_variables =
    "ARRAY_INX:array container error export input no-requeue output requeue wait";
constexpr std::string_view srun_input_variables =
    "dependency EXPORT_ENV:export LABELIO:label NNODES:nodes ntasks ntasks-per-node";

void read_input_variables(std::string_view prefix, std::string_view table,
                          std::vector<slurm::Option>& options) {
  for (const std::string_view entry : split(table, ' ')) {
    std::string name(prefix);
    for (const char c : entry.substr(0, entry.find(':')))
      name += is_lower(c) ? static_cast<char>(c - 'a' + 'A') : c == '-' ? '_' : c;
    const char* value = std::getenv(name.c_str());
    if (value == nullptr) continue;
    const std::string option(entry.substr(entry.find(':') + 1));
    const bool is_flag =
        std::ranges::count(split("exclusive label no-requeue overcommit requeue wait", ' '),
                           option) > 0;
    if (is_flag ? to_lower(value) != "no" && std::string_view(value) != "0" : *value != '\0')
      options.push_back({option, is_flag ? "" : value});
  }
}

int exit_code_for_option(const std::string& name) {
  constexpr std::string_view others = "array cpus-per-task dependency gres ntasks ntasks-per-node";
  return name.empty() || std::ranges::count(split(others, ' '), name) > 0 ? 1 : exit_bad_option;
}

Status choose_job_directory(slurm::InPlaceJob& job) {
  Result<std::string> here = cli::current_folder();
  if (!here.ok()) return here.error();
  job.directory = here.value();
  const std::optional<std::string> chosen = take_option(job.options, "chdir");
  if (!chosen) return success();
  job.flags.values["env"].push_back("SLURM_SUBMIT_DIR=" + here.value());
  if (::chdir(chosen->c_str()) != 0) return posix::io_error("--chdir: cannot enter " + *chosen);
  here = cli::current_folder();
  if (!here.ok()) return here.error();
  job.directory = here.value();
  return success();
}

Result<client::SubmissionRequest> in_place_submission(const jobspec::JobRequest& asked,
                                                      const std::string& directory,
                                                      std::string variables) {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  auto request = jobspec::submission_of(asked, folders.value(), directory);
  if (!request.ok()) return request;
  // This requests the owner of the enclosing job: see JobDescription in gpl-protocol(7).
  if (const char* peer = std::getenv("GPL_PEER"); peer != nullptr && enclosing_slurm_job())
    request.value().job.submitted_by = std::string("@") + peer;
  JobSpec& spec = request.value().job.spec;
  if (Status required = slurm::require_shared_directory(spec); !required.ok())
    return required.error();
  if (variables.empty()) return request;
  spec.secrets.emplace_back(environment_secret);
  request.value().secrets.push_back({environment_secret, std::move(variables)});
  return request;
}

/// A quota applies to the sum over all nodes.
Status check_total_against_quota(client::Session& session, const JobDescription& job) {
  const ResourceAmounts demand = demand_of(job);
  Requirement total = job.requirement;
  total.cpus = static_cast<int>(demand.cpus);
  total.gpus = static_cast<int>(demand.gpus);
  if (total.memory_bytes) total.memory_bytes = demand.memory_bytes;
  const auto response = session.ask_for<wire::Explained>(wire::AskExplanation{std::nullopt, total});
  if (!response.ok()) return response.error();
  if (!*response.value().explanation.is_deadlocked) return success();
  return Error{Code::denied, "the job exceeds your quota. See 'gpl quota'"};
}

/// Implements --test-only. It uses no job number, and does not predict when a waiting job starts.
int report_expected_start(std::string_view program, client::Session& session,
                          const JobDescription& job) {
  const auto response = session.ask_for<wire::Explained>(
      wire::AskExplanation{std::nullopt, job.requirement, job.spec.time_limit});
  if (!response.ok()) return fail(program, response.error().message);
  const std::uint32_t count = least_peers(job.shape);
  const Explanation why = for_nodes(response.value().explanation, count);
  if (why.verdict == Verdict::never) {
    report("allocation failure", headline_without_verdict(why));
    return 1;
  }
  if (Status allowed = check_total_against_quota(session, job); !allowed.ok()) {
    report("allocation failure", allowed.error().message);
    return 1;
  }
  const bool fits = why.verdict == Verdict::fits;
  std::vector<std::string> nodes;
  for (const PeerAnswer& peer : why.peers)
    if (nodes.size() < count &&
        (fits ? peer.fits == PeerAnswer::Fits::yes : peer.fits != PeerAnswer::Fits::no))
      nodes.push_back(peer.peer);
  const Instant start = std::max(posix::wall_clock(), begin_time_of(job.spec).value_or(Instant{}));
  const std::string& partition = (*job.spec.batch)->labels->partition;
  report(program,
         "Job 0 to start at " +
             (fits && job.after.empty() && !job.held ? format_timestamp(start) : "Unknown") +
             " using " +
             std::to_string(static_cast<std::uint64_t>(job.requirement.cpus.value_or(1)) * count) +
             " processors on nodes " + joined(nodes, ",") + " in partition " +
             (partition.empty() ? std::string(default_partition) : partition));
  return 0;
}

}  // namespace

std::optional<std::string> last_value(const std::vector<slurm::Option>& options,
                                      std::string_view name) {
  std::optional<std::string> value;
  for (const slurm::Option& option : options)
    if (option.name == name) value = option.value;
  return value;
}

std::optional<std::string> take_option(std::vector<slurm::Option>& options, std::string_view name) {
  std::optional<std::string> value = last_value(options, name);
  std::erase_if(options, [&](const slurm::Option& option) { return option.name == name; });
  return value;
}

void override_options(std::vector<slurm::Option>& options,
                      const std::vector<slurm::Option>& overrides) {
  for (const char* group :
       {"gres gpus gpus-per-node", "cpus-per-task cpus-per-gpu", "ntasks-per-gpu gpus-per-task",
        "ntasks-per-gpu ntasks-per-node", "exclusive oversubscribe"}) {
    const auto is_in_group = [&](const slurm::Option& option) {
      return std::ranges::count(split(group, ' '), option.name) > 0;
    };
    if (std::ranges::any_of(overrides, is_in_group)) std::erase_if(options, is_in_group);
  }
  options.insert(options.end(), overrides.begin(), overrides.end());
}

std::vector<slurm::Option> options_from_variables(slurm::Program program) {
  std::vector<slurm::Option> options;
  if (program == slurm::Program::sbatch) {
    read_input_variables("SBATCH_", shared_input_variables, options);
    read_input_variables("SBATCH_", sbatch_input_variables, options);
  } else if (std::getenv("SLURMD_NODENAME") == nullptr) {  // else they describe an enclosing job
    read_input_variables("SLURM_", shared_input_variables, options);
    read_input_variables("SLURM_", srun_input_variables, options);
    read_input_variables("SRUN_", "cpus-per-task", options);
  }
  return options;
}

std::optional<int> print_information(const std::vector<slurm::Option>& options,
                                     std::string_view help) {
  if (last_value(options, "help") || last_value(options, "usage")) return cli::print(help);
  if (last_value(options, "version")) return print_version();
  return std::nullopt;
}

int submit_in_place(std::string_view program, slurm::InPlaceJob job, const SubmitAction& submit) {
  const client::Voice voice(take_option(job.options, "quiet").has_value());
  const bool is_held = take_option(job.options, "hold").has_value();
  const bool is_test = take_option(job.options, "test-only").has_value();
  if (take_option(job.options, "allow-pending")) job.flags.values["allow-pending"] = {};
  auto variables = exported_variables(last_value(job.options, "export").value_or("ALL"));
  if (!variables.ok()) return fail(program, variables.error().message);
  if (Status chosen = choose_job_directory(job); !chosen.ok())
    return fail(program, chosen.error().message);
  if (enclosing_slurm_job()) job.flags.values["env"].push_back("SLURM_JOB_USER=" + login_name());
  std::string faulty;
  Result<jobspec::JobRequest> asked = jobspec::read_in_place_request(job, faulty);
  if (!asked.ok()) return fail(program, asked.error().message, exit_code_for_option(faulty));
  asked.value().job.held = is_held;
  if (!voice.is_quiet())
    for (const std::string& warning : asked.value().warnings) report(program, warning);
  const auto session = connect_to_cluster(client::QueueUse::create);
  if (!session.ok()) return fail(program, session.error().message);
  jobspec::size_batch_job(*session.value(), asked.value(), asked.value().job, voice);
  auto request = in_place_submission(asked.value(), job.directory, std::move(variables).value());
  if (!request.ok()) return fail(program, request.error().message);
  auto submission = client::Submission::begin(*session.value(), std::move(request).value(), voice);
  if (!submission.ok()) return fail(program, submission.error().message);
  return is_test ? report_expected_start(program, *session.value(), submission.value().job())
                 : submit(*session.value(), submission.value(), voice);
}

}  // namespace gpl::slurm_commands
