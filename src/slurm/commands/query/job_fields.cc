#include "slurm/commands/query/job_fields.h"

#include <algorithm>
#include <filesystem>
#include <format>
#include <utility>

#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "gpl/slurm/syntax/file_pattern.h"
#include "gpl/slurm/syntax/host_list.h"
#include "slurm/commands/query/invocation.h"

namespace gpl::slurm_commands {
namespace {
namespace job_field {

using Row = const JobRow&;
using Reason = wire::QueueJob::Wait;
using std::to_string;

std::string or_null(const std::string& text, Dialect dialect) {
  return text.empty() && dialect != Dialect::sacct ? "(null)" : text;
}

std::string date(std::optional<Instant> at, Dialect dialect) {
  return at ? format_timestamp(*at) : dialect == Dialect::squeue ? "N/A" : "Unknown";
}

std::string duration(std::optional<Duration> time, Dialect dialect, const char* if_absent) {
  if (!time) return if_absent;
  const std::int64_t total = std::max<std::int64_t>(time->count_ms, 0) / 1000;
  if (dialect == Dialect::sort) return to_string(total);
  std::string text =
      std::format("{:02}:{:02}:{:02}", total / 3600 % 24, total / 60 % 60, total % 60);
  if (total >= 86400) return to_string(total / 86400) + "-" + text;
  if (dialect != Dialect::squeue) return text;
  return text.substr(std::min<std::size_t>(text.find_first_not_of("0:"), 4));
}

std::string size(std::uint64_t bytes, Dialect dialect) {
  if (bytes == 0 || dialect == Dialect::sort) return to_string(bytes);
  std::uint64_t count = ((bytes - 1) >> 20U) + 1;
  const char* unit = "MGT";
  for (; count % 1024 == 0 && unit[1] != '\0'; ++unit) count /= 1024;
  return to_string(count) + *unit;
}

const BatchScript& script(Row row) {
  static const BatchScript none;
  return row.job->details->batch ? *row.job->details->batch : none;
}

std::uint64_t nodes(Row row) {
  return std::max<std::uint64_t>({1, row.job->nodes, row.status->peers.size()});
}
std::uint64_t requested_cpus(Row row) {
  return row.is_exclusive() ? std::uint64_t{script(row).tasks} * script(row).cpus_per_task
                            : nodes(row) * row.job->details->cpus;
}
std::uint64_t cpus(Row row) { return row.exclusive_cpus.value_or(requested_cpus(row)); }
bool is_held(Row row) { return row.is_pending() && row.job->wait == Reason::held; }

std::string task_id(Row row, Dialect dialect) {
  if (row.tasks.empty()) return "N/A";
  if (!row.is_group || dialect == Dialect::sort) return to_string(row.tasks.front().first.value);
  std::string text;
  for (const TaskRange& range : row.tasks) {
    text.append(text.empty() ? "" : ",").append(to_string(range.first.value));
    if (range.count() > 1) text.append("-").append(to_string(range.last.value));
  }
  return row.job->task_limit && !row.is_subset ? text + "%" + to_string(*row.job->task_limit)
                                               : text;
}

std::string id(Row row, Dialect dialect) {
  std::string number = to_string(row.job->id.value);
  if (row.tasks.empty() || dialect == Dialect::sort) return number;
  return number + (row.is_group ? "_[" : "_") + task_id(row, dialect) + (row.is_group ? "]" : "");
}

/// A larger index would give the raw ID of another job's task.
std::string raw_id(Row row, Dialect dialect) {
  if (row.tasks.empty() || row.is_group) return to_string(row.job->id.value);
  const std::uint64_t task = row.tasks.front().first.value;
  return task < raw_id_factor ? to_string(row.job->id.value * raw_id_factor + task)
                              : id(row, dialect);
}

/// sacct has no state COMPLETING, and tools take a state that they do not know for a final one.
std::string state(Row row, Dialect dialect) {
  return std::string(dialect == Dialect::sacct && row.state->code == "CG" ? "RUNNING"
                                                                          : row.state->name);
}

std::pair<int, int> code_and_signal(Row row) {
  if (!row.status->outcome) return {0, 0};
  return std::visit(Overloaded{[](const Exited& end) { return std::pair(end.code, 0); },
                               [](const FailedToStart& end) { return std::pair(end.exit, 0); },
                               [](const Lost&) { return std::pair(1, 0); },
                               [](const auto& end) { return std::pair(0, end.signal); }},
                    *row.status->outcome);
}

std::string exit_code(Row row, Dialect dialect) {
  // Slurm reports these in place of the signal that ended the script.
  if (dialect != Dialect::squeue && row.state->code == "OOM") return "0:125";
  if (dialect == Dialect::sacct && row.state->code == "TO") return "0:0";
  const auto [code, signal] = code_and_signal(row);
  return dialect == Dialect::squeue ? to_string(code * 256 + signal)
                                    : to_string(code) + ":" + to_string(signal);
}

std::string reason(Row row, Dialect) {
  const std::string_view code = row.state->code;
  if (code == "F")
    return std::holds_alternative<Exited>(*row.status->outcome) ? "NonZeroExitCode"
                                                                : "JobLaunchFailure";
  if (code == "TO") return "TimeLimit";
  if (code == "NF") return "NodeDown";
  if (code == "OOM") return "OutOfMemory";
  if (!row.is_pending()) return "None";
  switch (row.job->wait) {
    case Reason::resources:
      break;
    case Reason::priority:
      return "Priority";
    case Reason::held:
      return "JobHeldUser";
    case Reason::dependency:
      return "Dependency";
    case Reason::start_time:
      return "BeginTime";
    case Reason::task_limit:
      return "JobArrayTaskLimit";
    case Reason::quota:
      return "AssociationResourceLimit";
  }
  return "Resources";
}

std::string node_list(Row row, Dialect dialect) {
  if (row.status->peers.empty()) return dialect == Dialect::sacct ? "None assigned" : "";
  return slurm::compress_host_list(row.status->peers);
}

std::string nodes_or_reason(Row row, Dialect dialect) {
  const std::string cause = reason(row, dialect);
  return cause == "None" ? node_list(row, dialect) : "(" + cause + ")";
}

std::string batch_host(Row row, Dialect dialect) {
  if (row.status->peers.empty()) return dialect == Dialect::scontrol ? "" : "n/a";
  return row.status->peers.front();
}

/// An array's estimate is that of its first pending task.
const StartEstimate* estimate_of(Row row) {
  if (!row.is_pending() || !*row.job->start) return nullptr;
  const auto first = std::ranges::find(row.job->tasks, row.status->phase, &wire::QueueTasks::phase);
  return row.tasks.empty() || row.tasks.front().first == first->tasks.first ? row.job->start->get()
                                                                            : nullptr;
}

/// The start of a very short job is not recorded. A job that never ran starts at its end.
std::optional<Instant> start(Row row) {
  if (const StartEstimate* estimate = estimate_of(row)) return estimate->at;
  if (row.is_pending())
    return row.job->wait == Reason::start_time ? row.job->eligible_at : std::nullopt;
  return row.started_at ? row.started_at : row.ended_at;
}

std::optional<Duration> elapsed(Row row) {
  if (row.is_pending()) return Duration{};
  if (!start(row) || (row.has_ended() && !row.ended_at)) return std::nullopt;
  return row.ended_at.value_or(row.now) - *start(row);
}

std::string end_time(Row row, Dialect dialect) {
  if (row.has_ended() || dialect == Dialect::sacct || !start(row) || !row.job->time_limit)
    return date(row.ended_at, dialect);
  return date(*start(row) + *row.job->time_limit, dialect);
}

std::string time_left(Row row, Dialect dialect) {
  if (!row.job->time_limit) return "UNLIMITED";
  if (!elapsed(row)) return "INVALID";
  return duration(milliseconds(row.job->time_limit->count_ms - elapsed(row)->count_ms), dialect,
                  "");
}

std::string eligible_time(Row row, Dialect dialect) {
  if (is_held(row) || (row.is_pending() && row.job->wait == Reason::dependency))
    return date({}, dialect);
  return date(row.job->eligible_at.value_or(row.job->submitted_at), dialect);
}

/// As in Slurm, a descending sort puts held jobs last, with the newest of them first.
std::string priority(Row row, Dialect dialect) {
  if (dialect != Dialect::sort) return to_string(is_held(row) ? 0 : row.job->priority);
  return is_held(row) ? to_string(row.job->id.value) : to_string(INT64_MAX / 2 + row.job->priority);
}

std::string dependency_type(After after) {
  switch (after) {
    case After::ok:
      break;
    case After::any:
      return "afterany";
    case After::fail:
      return "afternotok";
    case After::each:
      return "aftercorr";
    case After::start:
      return "after";
  }
  return "afterok";
}

std::string dependencies(Row row, Dialect dialect) {
  std::string text;
  for (const Dependency& each : row.job->details->blocked_by)
    text += (text.empty() ? "" : ",") + dependency_type(each.after) + ":" +
            to_string(each.job.value) + "(unfulfilled)";
  return or_null(text, dialect);
}

std::string tres(Row row, Dialect dialect, std::uint64_t cpu_count) {
  std::string text = format_tres(cpu_count, nodes(row) * row.job->details->memory_bytes, nodes(row),
                                 nodes(row) * row.job->details->gpus);
  if (dialect != Dialect::sacct) return text;
  std::vector<std::string> parts;
  for (const std::string_view part : split(text, ',')) parts.emplace_back(part);
  std::ranges::sort(parts);
  return joined(parts, ",");
}

std::string allocated_tres(Row row, Dialect dialect) {
  return dialect == Dialect::sacct && row.status->peers.empty() ? ""
                                                                : tres(row, dialect, cpus(row));
}

std::string peak_memory(Row row, Dialect) {
  return row.peak_memory_bytes ? to_string(*row.peak_memory_bytes >> 10U) + "K" : "";
}

std::string gres(Row row, Dialect dialect) {
  if (row.job->details->gpus == 0) return dialect == Dialect::scontrol ? "" : "N/A";
  return "gres:gpu:" + to_string(row.job->details->gpus);
}

std::string directory(Row row, Dialect) {
  if (row.job->details->directory.empty()) return "";
  const std::filesystem::path base = row.job->details->directory;
  return (base / script(row).directory / "").lexically_normal().parent_path();
}

/// Scripts find their own file through this field. The path of an uploaded script stays relative,
/// because the job runs in a copy.
std::string command(Row row, Dialect dialect) {
  const wire::QueueDetails& job = *row.job->details;
  if (job.command.empty() || !job.batch) return or_null(joined(job.command, " "), dialect);
  if (!*job.batch->is_in_place) return job.command.front();
  if (job.command.front() == "wrap" || job.command.front() == "sbatch") return or_null("", dialect);
  return (std::filesystem::path(job.directory) / job.command.front()).lexically_normal();
}

std::string output_path(Row row, Dialect dialect, const std::string& pattern) {
  if (pattern.empty()) return "";
  const auto value_of = [&](char symbol) -> std::optional<std::string> {
    if (symbol == 'A') return to_string(row.job->id.value);
    if (symbol == 'a')
      return row.is_group || row.tasks.empty() ? "4294967294" : task_id(row, dialect);
    if (symbol == 'j' || symbol == 'J') return raw_id(row, dialect);
    if (symbol == 'u') return row.job->user;
    if (symbol == 'x') return row.job->name;
    if (symbol == '%') return "%";
    return std::nullopt;
  };
  return std::filesystem::path(directory(row, dialect)) /
         slurm::expand_file_pattern(pattern, value_of);
}

std::string comment(Row row, Dialect dialect) {
  const std::string& text = script(row).labels->comment;
  return dialect == Dialect::scontrol ? text : or_null(text, dialect);
}

std::string system_comment(Row row, Dialect) {
  if (const auto* failure = std::get_if<FailedToStart>(row.status->outcome.get()))
    return failure->message;
  const auto* loss = std::get_if<Lost>(row.status->outcome.get());
  return loss != nullptr ? loss->why : "";
}

constexpr auto nothing = JobField::Needs::nothing;
constexpr auto details = JobField::Needs::details;
constexpr auto times = JobField::Needs::times;

// clang-format off
constexpr JobField table[] = {
    {{'i', "jobarrayid", "JOBID"}, "JobID", -12, nothing, id},
    {{'A', "jobid", "JOBID"}, "JobIDRaw", -12, nothing, raw_id},
    {{'F', "arrayjobid", "ARRAY_JOB_ID"}, "", 0, nothing,
     [](Row r, Dialect) { return to_string(r.job->id.value); }},
    {{'K', "arraytaskid", "ARRAY_TASK_ID"}, "", 0, nothing, task_id},
    {{'j', "name", "NAME"}, "JobName", 10, nothing, [](Row r, Dialect) { return r.job->name; }},
    {{'u', "username", "USER"}, "User", 9, nothing, [](Row r, Dialect) { return r.job->user; }},
    {{'P', "partition", "PARTITION"}, "Partition", 10, nothing,
     [](Row r, Dialect) { return r.job->partition; }},
    {{'a', "account", "ACCOUNT"}, "Account", 10, nothing,
     [](Row r, Dialect d) { return or_null(r.job->account, d); }},
    {{'q', "qos", "QOS"}, "QOS", 10, details,
     [](Row r, Dialect d) { return or_null(script(r).labels->qos, d); }},
    {{'k', "comment", "COMMENT"}, "Comment", 14, details, comment},
    {{0, "cluster", "CLUSTER"}, "Cluster", 10, nothing,
     [](Row, Dialect) { return std::string(cluster_name); }},
    {{'T', "state", "STATE"}, "State", 10, nothing, state},
    {{'t', "statecompact", "ST"}, "", 0, nothing,
     [](Row r, Dialect) { return std::string(r.state->code); }},
    {{'r', "reason", "REASON"}, "Reason", 22, nothing, reason},
    {{'R', "reasonlist", "NODELIST(REASON)"}, "", 0, nothing, nodes_or_reason},
    {{0, "system_comment", "SYSTEM_COMMENT"}, "SystemComment", 15, nothing, system_comment},
    {{0, "exit_code", "EXIT_CODE"}, "ExitCode", 8, nothing, exit_code},
    {{0, "restartcnt", "RESTART_COUNT"}, "Restarts", 8, nothing,
     [](Row r, Dialect) { return to_string(r.status->restarts); }},
    {{0, "requeue", "REQUEUE"}, "", 0, details,
     [](Row r, Dialect) { return to_string(int{*script(r).requeue == RequeuePolicy::allowed}); }},
    {{0, "batchflag", "BATCH_FLAG"}, "", 0, details,
     [](Row r, Dialect) { return to_string(int{r.job->details->batch.has_value()}); }},
    {{'p', "priority", "PRIORITY"}, "", 0, nothing, priority},
    {{'Q', "prioritylong", "PRIORITY"}, "Priority", 10, details, priority},
    {{'E', "dependency", "DEPENDENCY"}, "", 0, details, dependencies},
    {{'V', "submittime", "SUBMIT_TIME"}, "Submit", 19, nothing,
     [](Row r, Dialect d) { return date(r.job->submitted_at, d); }},
    {{'S', "starttime", "START_TIME"}, "Start", 19, times,
     [](Row r, Dialect d) {
       return date(d == Dialect::sacct && r.is_pending() ? std::nullopt : start(r), d);
     }},
    {{'e', "endtime", "END_TIME"}, "End", 19, times, end_time},
    {{'M', "timeused", "TIME", true}, "Elapsed", 10, times,
     [](Row r, Dialect d) { return duration(elapsed(r), d, "INVALID"); }},
    {{}, "ElapsedRaw", 10, times,
     [](Row r, Dialect) { return duration(elapsed(r), Dialect::sort, ""); }},
    {{0, "eligibletime", "ELIGIBLE_TIME"}, "Eligible", 19, details, eligible_time},
    {{'l', "timelimit", "TIME_LIMIT", true}, "Timelimit", 10, nothing,
     [](Row r, Dialect d) { return duration(r.job->time_limit, d, "UNLIMITED"); }},
    {{'L', "timeleft", "TIME_LEFT", true}, "", 0, times, time_left},
    {{'N', "nodelist", "NODELIST"}, "NodeList", 15, nothing, node_list},
    {{'B', "batchhost", "EXEC_HOST"}, "", 0, nothing, batch_host},
    {{'Y', "schednodes", "SCHEDNODES"}, "", 0, nothing,
     [](Row r, Dialect d) {
       return or_null(estimate_of(r) != nullptr ? joined(estimate_of(r)->peers, ",") : "", d);
     }},
    {{'D', "numnodes", "NODES"}, "NNodes", 8, nothing,
     [](Row r, Dialect) { return to_string(nodes(r)); }},
    {{'C', "numcpus", "CPUS"}, "AllocCPUS NCPUS", 10, details,
     [](Row r, Dialect) { return to_string(cpus(r)); }},
    {{}, "ReqCPUS", 8, details, [](Row r, Dialect) { return to_string(requested_cpus(r)); }},
    {{'c', "mincpus", "MIN_CPUS"}, "", 0, details,
     [](Row r, Dialect) { return to_string((requested_cpus(r) + nodes(r) - 1) / nodes(r)); }},
    {{0, "numtasks", "TASKS"}, "NTasks", 8, details,
     [](Row r, Dialect) { return to_string(r.job->details->batch ? script(r).tasks : nodes(r)); }},
    {{0, "cpus-per-task", "CPUS_PER_TASK"}, "", 0, details,
     [](Row r, Dialect) {
       return to_string(r.job->details->batch ? script(r).cpus_per_task : r.job->details->cpus);
     }},
    {{'m', "minmemory", "MIN_MEMORY"}, "", 0, details,
     [](Row r, Dialect d) { return size(r.job->details->memory_bytes, d); }},
    {{}, "ReqMem", 10, details,
     [](Row r, Dialect d) { return size(nodes(r) * r.job->details->memory_bytes, d); }},
    {{'b', "tres-per-node gres", "TRES_PER_NODE"}, "", 0, details, gres},
    {{0, "tres-alloc tres", "TRES_ALLOC"}, "AllocTRES", 10, details, allocated_tres},
    {{}, "ReqTRES", 10, details, [](Row r, Dialect d) { return tres(r, d, requested_cpus(r)); }},
    {{}, "MaxRSS", 10, JobField::Needs::usage, peak_memory},
    {{}, "TotalCPU", 10, JobField::Needs::usage,
     [](Row r, Dialect d) { return duration(r.cpu_time, d, ""); }},
    // Slurm fills these only in the lines of job steps.
    {{}, "AveRSS MaxVMSize AveCPU", 10, nothing, [](Row, Dialect) { return std::string(); }},
    {{'o', "command", "COMMAND"}, "", 0, details, command},
    {{'Z', "workdir", "WORK_DIR"}, "WorkDir", 20, details, directory},
    {{0, "stdout", "STDOUT"}, "StdOut", 20, details,
     [](Row r, Dialect d) { return output_path(r, d, script(r).output); }},
    {{0, "stderr", "STDERR"}, "StdErr", 20, details,
     [](Row r, Dialect d) {
       return output_path(r, d, script(r).error.empty() ? script(r).output : script(r).error);
     }},
};
// clang-format on

}  // namespace job_field
}  // namespace

std::span<const JobField> job_fields() { return job_field::table; }

std::string format_tres(std::uint64_t cpus, std::uint64_t memory_bytes, std::uint64_t nodes,
                        std::uint64_t gpus) {
  std::vector<std::string> parts;
  if (cpus > 0) parts.push_back("cpu=" + std::to_string(cpus));
  if (memory_bytes > 0) parts.push_back("mem=" + job_field::size(memory_bytes, Dialect::squeue));
  if (nodes > 0)
    parts.push_back("node=" + std::to_string(nodes) + ",billing=" + std::to_string(cpus));
  if (gpus > 0) parts.push_back("gres/gpu=" + std::to_string(gpus));
  return joined(parts, ",");
}

}  // namespace gpl::slurm_commands
