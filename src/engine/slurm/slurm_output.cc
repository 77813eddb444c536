#include "engine/slurm/slurm_output.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl::engine {
namespace {

/// See JOB STATE CODES and JOB REASON CODES in squeue(1).
void describe_slurm_job(SlurmJob& job, const std::string& reason) {
  using Phase = EngineAllocation::Phase;
  constexpr std::string_view ended =
      "COMPLETED FAILED CANCELLED TIMEOUT PREEMPTED OUT_OF_MEMORY DEADLINE BOOT_FAIL";
  EngineAllocation& allocation = job.allocation;
  allocation.status = to_lower(job.state);
  if (job.state == "PENDING" || job.state == "CONFIGURING") {
    const bool is_stuck =
        mentions_any(reason, {"partitiontimelimit", "partitionconfig", "badconstraints",
                              "invalidaccount", "invalidqos", "notallowed", "neversatisfied",
                              "perjob", "pernode", "maxmemperlimit", "qosmin", "requeued held"});
    allocation.phase = is_stuck ? Phase::stuck : Phase::pending;
    if (!reason.empty() && reason != "None") allocation.status += " (" + reason + ")";
  } else if (job.state == "RUNNING") {
    allocation.phase = reason == "Prolog" ? Phase::pending : Phase::running;
    if (!job.node.empty()) allocation.status += " on " + job.node;
  } else if (job.state == "NODE_FAIL" || std::ranges::count(split(ended, ' '), job.state) > 0) {
    allocation.phase = job.state == "NODE_FAIL" ? Phase::lost : Phase::ended;
    allocation.status = "over (" + job.state + ")";
  }
}

}  // namespace

std::vector<SlurmJob> parse_slurm_jobs(std::string_view text, std::string_view prefix) {
  std::vector<SlurmJob> jobs;
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> fields = split(trimmed(line), '|');
    if (fields.size() < 5 || !number_in<std::uint64_t>(fields[0]) || !fields[1].starts_with(prefix))
      continue;
    const auto number = number_in<std::uint64_t>(fields[1].substr(prefix.size()));
    if (!number) continue;
    // sacct prints "CANCELLED by UID".
    SlurmJob job{{*number, std::string(fields[0])},
                 std::string(fields[2].substr(0, fields[2].find(' '))),
                 std::string(fields.back() == "None assigned" ? "" : fields.back())};
    describe_slurm_job(job, std::string(fields[3]));
    jobs.push_back(std::move(job));
  }
  return jobs;
}

EngineSubmission parse_sbatch_result(const ToolResult& result) {
  using Submit = EngineSubmission::Outcome;
  const std::string& message = result.message;
  if (result.ok()) {
    // A site's wrapper may print other lines, or drop --parsable.
    std::string id;
    for (const std::string_view line : split(result.out, '\n')) {
      TextCursor cursor(trimmed(line));
      cursor.take("Submitted batch job ");
      const std::string_view digits = cursor.take_while(is_digit);
      if (!digits.empty() && (cursor.at_end() || cursor.next_is(';'))) id = digits;
    }
    if (!id.empty()) return {Submit::accepted, id};
    return {Submit::unknown, "", "sbatch printed no job ID: " + in_quotes(result.out)};
  }
  if (result.ending == ToolResult::Ending::not_started) return {Submit::rejected, "", message};
  if (result.ending == ToolResult::Ending::interrupted) return {Submit::unknown, "", message};
  if (mentions_any(message, {"maxsubmit", "grpsubmit", "temporarily", "inactive or drain"}))
    return {Submit::postponed, "", message};
  const bool is_refusal = mentions_any(
      message, {"invalid", "violates", "denied", "not available", "not permitted", "unrecognized",
                "can not be satisfied", "than permitted", "no partition specified"});
  return {is_refusal ? Submit::rejected : Submit::unknown, "", message};
}

std::optional<Duration> parse_time_left(std::string_view text) {
  std::string fields(trimmed(text));
  std::ranges::replace(fields, '-', ':');
  const std::vector<std::string_view> parts = split(fields, ':');
  if (parts.size() < 2 || parts.size() > 4) return std::nullopt;
  constexpr std::int64_t unit_seconds[] = {1, 60, 3600, 86400};
  std::int64_t total = 0;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    const auto number = number_in<std::uint16_t>(parts[parts.size() - 1 - i]);
    if (!number) return std::nullopt;
    total += *number * unit_seconds[i];
  }
  return seconds(total);
}

std::vector<std::string> parse_unreachable_nodes(std::string_view text) {
  std::vector<std::string> nodes;
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> fields = split(trimmed(line), '|');
    if (fields.size() == 2 && (fields[1].starts_with("down") || fields[1].ends_with('*')))
      nodes.emplace_back(fields[0]);
  }
  return nodes;
}

}  // namespace gpl::engine
