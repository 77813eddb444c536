#include "slurm/commands/query/scontrol_show.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "gpl/cli/output.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/slurm/syntax/host_list.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/job_fields.h"
#include "slurm/commands/query/job_usage.h"
#include "slurm/commands/query/node_fields.h"

namespace gpl::slurm_commands {
namespace {

std::string job_record_pattern(const wire::QueueJob& job) {
  std::string pattern = "JobId={jobid} ";
  if (job.is_array) pattern += "ArrayJobId={arrayjobid} ArrayTaskId={arraytaskid} ";
  if (job.task_limit) pattern += "ArrayTaskThrottle=" + std::to_string(*job.task_limit) + " ";
  pattern += "JobName={name}\nUserId={username}";
  if (job.is_own) pattern += "(" + std::to_string(::getuid()) + ")";
  return pattern + R"(
Priority={prioritylong} Account={account} QOS={qos}
JobState={state} Reason={reason} Dependency={dependency}
Requeue={requeue} Restarts={restartcnt} BatchFlag={batchflag} Reboot=0 ExitCode={exit_code}
RunTime={timeused} TimeLimit={timelimit} TimeMin=N/A
SubmitTime={submittime} EligibleTime={eligibletime}
StartTime={starttime} EndTime={endtime} Deadline=N/A
Partition={partition}
NodeList={nodelist}
?BatchHost={batchhost}
NumNodes={numnodes} NumCPUs={numcpus} NumTasks={numtasks} CPUs/Task={cpus-per-task}
TRES={tres}
MinCPUsNode={mincpus} MinMemoryNode={minmemory} MinTmpDiskNode=0
Command={command}
?WorkDir={workdir}
?Comment={comment}
?SystemComment={system_comment}
?StdErr={stderr}
?StdOut={stdout}
?TresPerNode={gres})";
}

constexpr std::string_view node_record_pattern = R"(NodeName={nodehost} Arch={:arch}
CPUAlloc={:cpualloc} CPUEfctv={cpus} CPUTot={cpus}
AvailableFeatures={features}
Gres={gres}
NodeHostName={nodehost}
RealMemory={memory} AllocMem={allocmem}
State={:state}
Partitions={partitionname}
CfgTRES={:cfgtres},billing={cpus}
AllocTRES={:alloctres}
?Reason={:reason})";

constexpr std::string_view partition_record_pattern = R"(PartitionName={partitionname}
AllowGroups=ALL AllowAccounts=ALL AllowQos=ALL
AllocNodes=ALL Default={:default} QoS=N/A
DefaultTime=NONE
MaxNodes=UNLIMITED MaxTime=UNLIMITED
Nodes={nodelist}
State=UP TotalCPUs={:totalcpus} TotalNodes={nodes}
DefMemPerNode=UNLIMITED MaxMemPerNode=UNLIMITED)";

Result<int> show_jobs(const std::vector<std::string>& ids, bool on_one_line) {
  const auto references = parse_job_references(ids);
  if (!references.ok()) return fail_plainly("scontrol_print_job error: Invalid job id specified");
  Result<JobListing> listing = JobListing::fetch(
      references.value(), {.ended_within = ids.empty() ? min_job_age : longest_duration,
                           .details = true,
                           .estimates_starts = true});
  if (!listing.ok()) return listing.error();
  for (const JobReference& reference : listing.value().references())
    if (listing.value().rows_of(reference).empty())
      return fail_plainly("slurm_load_jobs error: Invalid job id specified");
  std::vector<JobRow> rows = listing.value().rows();
  if (Status added = add_job_usage(listing.value().session(), rows, false); !added.ok())
    return added.error();
  const std::vector<FieldName> fields = field_names(job_fields());
  return listing.value().print(
      rows.empty() ? "No jobs in the system\n" : "", rows, true, [&](const JobRow& row) {
        return format_record(
            job_record_pattern(*row.job), fields,
            [&](std::size_t field) { return job_fields()[field].value(row, Dialect::scontrol); },
            on_one_line);
      });
}

std::string format_node_record(std::string_view pattern, const NodeRow& row, bool on_one_line) {
  return format_record(
      pattern, field_names(node_fields()),
      [&](std::size_t field) { return node_fields()[field].format(row); }, on_one_line);
}

Result<int> show_nodes(const std::vector<std::string>& lists, bool on_one_line) {
  Result<std::vector<std::string>> names = std::vector<std::string>();
  if (!lists.empty()) names = slurm::expand_host_list(lists.front());
  if (!names.ok()) return names.error();
  const Result<wire::ClusterStatus> cluster = fetch_nodes();
  if (!cluster.ok()) return cluster.error();
  std::string text;
  std::vector<std::string> missing = names.value();
  for (const wire::PeerSummary& node : cluster.value().peers)
    if (lists.empty() || std::erase(missing, node.view.name) > 0)
      text += format_node_record(node_record_pattern, {default_partition, {&node}}, on_one_line);
  for (const std::string& name : missing) text += "Node " + printable(name) + " not found\n";
  return std::max(cli::print(text), missing.empty() ? 0 : 1);
}

Result<int> show_partition(const std::vector<std::string>& names, bool on_one_line) {
  const Result<wire::ClusterStatus> cluster = fetch_nodes();
  if (!cluster.ok()) return cluster.error();
  NodeRow row{names.empty() ? default_partition : names.front(), {}};
  for (const wire::PeerSummary& node : cluster.value().peers) row.nodes.push_back(&node);
  return cli::print(format_node_record(partition_record_pattern, row, on_one_line));
}

std::string controller_line(const wire::ClusterStatus& cluster) {
  return "Slurmctld(primary) at " + printable(cluster.leader) + " is UP\n";
}

Result<int> show_config() {
  const Result<wire::ClusterStatus> cluster = fetch_nodes();
  if (!cluster.ok()) return cluster.error();
  return cli::print("Configuration data as of " + format_timestamp(posix::wall_clock()) +
                    "\nClusterName             = " + cluster_name +
                    "\nMaxArraySize            = " + std::to_string(raw_id_factor) +
                    "\nMinJobAge               = " + std::to_string(min_job_age.count_ms / 1000) +
                    " sec\nSlurmctldHost[0]        = " + printable(cluster.value().leader) +
                    "\n\n" + controller_line(cluster.value()));
}

Result<int> show_hosts(std::string_view entity, const std::vector<std::string>& lists) {
  const bool expands = is_keyword(entity, "hostnames", 5);
  std::string list = joined(lists, ",");
  if (expands && lists.empty()) {
    const char* inherited = std::getenv("SLURM_JOB_NODELIST");
    if (inherited == nullptr) inherited = std::getenv("SLURM_NODELIST");
    list = inherited != nullptr ? inherited : "";
  }
  if (list.empty()) return Error{Code::invalid, "host list is empty"};
  if (list.starts_with('/')) return Error{Code::invalid, "gpl does not read host lists from files"};
  Result<std::vector<std::string>> names = slurm::expand_host_list(list);
  if (!names.ok()) return names.error();
  for (std::string& name : names.value()) name = printable(name);
  if (is_keyword(entity, "hostlistsorted", 9)) std::ranges::sort(names.value(), is_host_before);
  return cli::print(
      (expands ? joined(names.value(), "\n") : slurm::compress_host_list(names.value())) + "\n");
}

}  // namespace

bool is_keyword(std::string_view word, std::string_view keyword, std::size_t min_size) {
  return word.size() >= min_size && keyword.starts_with(to_lower(word));
}

Result<int> scontrol_show(std::vector<std::string> operands, bool on_one_line) {
  const std::size_t equals = operands.front().find('=');
  const std::string entity = operands.front().substr(0, equals);
  if (equals == std::string::npos)
    operands.erase(operands.begin());
  else
    operands.front().erase(0, equals + 1);
  if (is_keyword(entity, "hostnames", 5) || is_keyword(entity, "hostlistsorted", 5))
    return show_hosts(entity, operands);
  if (operands.size() > 1) return fail_plainly("too many arguments for keyword:show");
  if (is_keyword(entity, "jobs", 1) || is_keyword(entity, "jobid", 1))
    return show_jobs(operands, on_one_line);
  if (is_keyword(entity, "nodes", 1)) return show_nodes(operands, on_one_line);
  if (is_keyword(entity, "partitions", 1)) return show_partition(operands, on_one_line);
  if (is_keyword(entity, "config", 1)) return show_config();
  return fail_plainly("invalid entity:" + entity + " for keyword:show ");
}

Result<int> scontrol_ping() {
  const Result<wire::ClusterStatus> cluster = fetch_nodes();
  if (!cluster.ok()) return cluster.error();
  return cli::print(controller_line(cluster.value()));
}

}  // namespace gpl::slurm_commands
