#include "engine/slurm/slurm_engine.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"

namespace gpl::engine {
namespace {

bool is_over(const SlurmJob& job) {
  return job.allocation.phase == EngineAllocation::Phase::ended ||
         job.allocation.phase == EngineAllocation::Phase::lost;
}

bool is_named(const SlurmJob& job, const AllocationName& name) {
  return job.allocation.number == name.number &&
         (name.engine_id.empty() || job.allocation.engine_id == name.engine_id);
}

/// See "filename pattern" in sbatch(1). A backslash anywhere turns off the expansion of '%'.
std::string as_filename_pattern(const std::string& path) {
  const char special = path.find('\\') == std::string::npos ? '%' : '\\';
  std::string pattern;
  for (const char c : path) pattern.append(c == special ? 2 : 1, c);
  return pattern;
}

}  // namespace

SlurmEngine::SlurmEngine(EngineOptions options)
    : options_(std::move(options)),
      files_(options_.directory),
      request_(make_sbatch_request(options_.pool)) {}

ToolResult SlurmEngine::run(std::vector<std::string> argv) const {
  if (request_.ok() && !request_.value().cluster.empty())
    argv.insert(argv.begin() + 1, "--clusters=" + request_.value().cluster);
  return run_engine_tool(std::move(argv), options_.is_stopping.get());
}

ToolResult SlurmEngine::run_sbatch(const std::string& mode, std::uint64_t number,
                                   const std::string& program) const {
  std::vector<std::string> worker = options_.worker_arguments;
  worker.insert(worker.begin(), program);
  worker.insert(worker.end(), {"--ticket-file", files_.ticket_path(number)});
  std::vector<std::string> argv{"sbatch", mode,
                                "--job-name=" + options_.prefix + std::to_string(number),
                                "--output=" + as_filename_pattern(files_.log_path(number))};
  argv.insert(argv.end(), request_.value().options.begin(), request_.value().options.end());
  // The warning signal reaches only the batch shell, so the worker replaces it.
  return run_engine_tool(std::move(argv), options_.is_stopping.get(),
                         "#!/bin/sh\nexec " + shell_words(worker) + "\n");
}

Result<DryRun> SlurmEngine::dry_run() {
  if (!request_.ok()) return request_.error();
  const ToolResult tested = run_sbatch("--test-only", 0, "gpl");
  if (!tested.ok()) return tested.error();
  DryRun result{options_.pool, request_.value().expected, ""};
  result.pool.time_limit = request_.value().time_limit;
  if (const std::size_t at = tested.message.find(" to start at "); at != std::string::npos)
    result.note = "if the partition's time limit allows it, Slurm expects an allocation" +
                  tested.message.substr(at, tested.message.find('\n', at) - at);
  if (const std::uint32_t gpus = result.expected.gpus.value_or(0);
      gpus > result.expected.cpus.value_or(1))
    result.note += std::string(result.note.empty() ? "" : ". ") +
                   "Each task needs a CPU: to use all GPUs at once, an allocation needs at least " +
                   std::to_string(gpus) + " (--cpus)";
  return result;
}

EngineSubmission SlurmEngine::submit(std::uint64_t number, const std::string& ticket) {
  const auto rejected = [](const Error& error) {
    return EngineSubmission{EngineSubmission::Outcome::rejected, "", error.message};
  };
  if (!request_.ok()) return rejected(request_.error());
  const Result<std::string> program =
      options_.pool.program.empty() ? files_.install_program() : options_.pool.program;
  if (!program.ok()) return rejected(program.error());
  if (const Status written = files_.write_ticket(number, ticket); !written.ok())
    return rejected(written.error());
  EngineSubmission result = parse_sbatch_result(run_sbatch("--parsable", number, program.value()));
  if (result.outcome == EngineSubmission::Outcome::postponed) files_.remove_ticket(number);
  return result;
}

Result<std::vector<EngineAllocation>> SlurmEngine::poll(const std::vector<AllocationName>& known) {
  // --all includes hidden partitions.
  const ToolResult listed =
      run({"squeue", "--me", "--all", "-h", "-t", "all", "-o", squeue_format});
  if (!listed.ok()) return listed.error();
  std::vector<SlurmJob> jobs = parse_slurm_jobs(listed.out, options_.prefix);
  add_from_accounting(known, jobs);
  std::erase_if(jobs, [&](const SlurmJob& job) {
    return is_over(job) &&
           std::ranges::none_of(known, [&](const auto& name) { return is_named(job, name); });
  });
  check_killed_jobs(jobs);
  std::vector<EngineAllocation> allocations;
  for (SlurmJob& job : jobs) {
    if (is_over(job)) job.allocation.log_tail = log_tail(job);
    allocations.push_back(std::move(job.allocation));
  }
  return allocations;
}

void SlurmEngine::add_from_accounting(const std::vector<AllocationName>& known,
                                      std::vector<SlurmJob>& jobs) const {
  std::vector<std::string> vanished;
  for (const AllocationName& name : known) {
    if (!name.engine_id.empty() &&
        std::ranges::none_of(jobs, [&](const SlurmJob& job) { return is_named(job, name); }))
      vanished.push_back(name.engine_id);
  }
  if (vanished.empty()) return;
  // Many sites have no accounting. The jobs then stay absent.
  const ToolResult listed = run({"sacct", "-nPX", "-j", joined(vanished, ","), "-o", sacct_format});
  if (!listed.ok()) return;
  for (SlurmJob& job : parse_slurm_jobs(listed.out, options_.prefix))
    if (is_over(job)) jobs.push_back(std::move(job));
}

// Slurm also reports a job as cancelled or timed out after giving up on reaching its node.
void SlurmEngine::check_killed_jobs(std::vector<SlurmJob>& jobs) const {
  const auto was_killed = [](const SlurmJob& job) {
    return !job.node.empty() &&
           (job.state == "CANCELLED" || job.state == "TIMEOUT" || job.state == "PREEMPTED");
  };
  std::vector<std::string> nodes;
  for (const SlurmJob& job : jobs)
    if (was_killed(job)) nodes.push_back(job.node);
  if (nodes.empty()) return;
  // At sites that hide their nodes, the job's state is the only evidence.
  const std::vector<std::string> unreachable = parse_unreachable_nodes(
      run({"sinfo", "--all", "-h", "-N", "-n", joined(nodes, ","), "-o", "%N|%T"}).out);
  for (SlurmJob& job : jobs) {
    if (!was_killed(job) || std::ranges::count(unreachable, job.node) == 0) continue;
    job.allocation.phase = EngineAllocation::Phase::lost;
    job.allocation.status = "over (" + job.state + ", " + job.node + " is unreachable)";
  }
}

std::string SlurmEngine::log_tail(const SlurmJob& job) const {
  const Result<std::string> log = files_.read_log(job.allocation.number);
  if (log.ok()) return log.value();
  if (job.state != "FAILED") return "";
  return log.error().message + ". Check that the compute nodes can write to this directory";
}

Status SlurmEngine::cancel(const std::vector<AllocationName>& allocations) {
  std::vector<std::vector<std::string>> calls{{"scancel"}};
  for (const AllocationName& name : allocations) {
    if (name.engine_id.empty())
      calls.push_back({"scancel", "--user=" + std::to_string(::getuid()),
                       "--name=" + options_.prefix + std::to_string(name.number)});
    else
      calls.front().push_back(name.engine_id);
  }
  for (const std::vector<std::string>& argv : calls) {
    if (argv.size() == 1) continue;
    const ToolResult result = run(argv);
    const auto is_gone = [](std::string_view line) {
      return mentions_any(line, {"invalid job id", "already completing or completed"});
    };
    if (!result.ok() && !std::ranges::all_of(split(result.message, '\n'), is_gone))
      return result.error();
  }
  return success();
}

void SlurmEngine::clean_up(const AllocationName& allocation) {
  files_.remove_ticket(allocation.number);
  files_.prune_logs();
}

Result<std::string> SlurmEngine::read_log(std::uint64_t number) { return files_.read_log(number); }

}  // namespace gpl::engine
