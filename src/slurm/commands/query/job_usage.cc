#include "slurm/commands/query/job_usage.h"

#include <algorithm>
#include <map>
#include <utility>

#include "slurm/commands/query/invocation.h"

namespace gpl::slurm_commands {
namespace {

using JobMeasurements = std::map<std::pair<JobId, std::string>, wire::MachineResources>;
using OfferedCpus = std::map<std::string, std::uint64_t>;

Result<JobMeasurements> fetch_measurements(client::Session& session,
                                           const std::vector<JobId>& jobs) {
  std::vector<wire::Question> requests;
  requests.reserve(jobs.size());
  for (const JobId job : jobs) requests.emplace_back(wire::AskResources{job});
  const Result<std::vector<wire::Answer>> responses = send_requests(session, requests);
  if (!responses.ok()) return responses.error();
  JobMeasurements measured;
  // A request is refused if its job has left the history since the listing.
  for (std::size_t i = 0; i < jobs.size(); ++i)
    if (const auto* resources = std::get_if<wire::JobResources>(&responses.value()[i]))
      for (const wire::MachineResources& machine : resources->machines)
        measured[{jobs[i], machine.name}] = machine;
  return measured;
}

/// An ended job prefers its worker's record, because the worker's offer may have changed.
std::optional<std::uint64_t> exclusive_cpus_of(const JobRow& row, const JobMeasurements& measured,
                                               const OfferedCpus& offered) {
  std::uint64_t total = 0;
  for (const std::string& node : row.status->peers) {
    const auto record = measured.find({row.job->id, node});
    if (row.has_ended() && record != measured.end())
      total += record->second.cpus;
    else if (offered.contains(node))
      total += offered.at(node);
    else
      return std::nullopt;
  }
  return total;
}

void set_measured_usage(JobRow& row, const JobMeasurements& measured) {
  std::optional<std::uint64_t> peak;
  std::uint64_t cpu_ms = 0;
  for (const std::string& node : row.status->peers) {
    const auto record = measured.find({row.job->id, node});
    if (record == measured.end()) return;
    cpu_ms += record->second.totals.cpu_ms;
    peak = std::max(peak, record->second.totals.peak_memory_bytes);
  }
  row.peak_memory_bytes = peak;
  row.cpu_time = milliseconds(static_cast<std::int64_t>(cpu_ms));
}

}  // namespace

Status add_job_usage(client::Session& session, std::vector<JobRow>& rows, bool needs_usage) {
  std::vector<JobId> jobs;
  for (const JobRow& row : rows) {
    if (row.status->peers.empty() || (!jobs.empty() && jobs.back() == row.job->id)) continue;
    if ((needs_usage && !row.job->is_array) || (row.is_exclusive() && row.has_ended()))
      jobs.push_back(row.job->id);
  }
  const Result<JobMeasurements> measured = fetch_measurements(session, jobs);
  if (!measured.ok()) return measured.error();
  OfferedCpus offered;
  if (std::ranges::any_of(rows, &JobRow::is_exclusive)) {
    const auto cluster = send_request<wire::ClusterStatus>(session, wire::AskCluster{});
    if (!cluster.ok()) return cluster.error();
    for (const wire::PeerSummary& node : cluster.value().peers)
      offered[node.view.name] = static_cast<std::uint64_t>(node.cpus_lent);
  }
  for (JobRow& row : rows) {
    if (row.status->peers.empty()) continue;
    if (row.is_exclusive()) row.exclusive_cpus = exclusive_cpus_of(row, measured.value(), offered);
    // A worker keeps one record for all tasks of an array.
    if (needs_usage && !row.job->is_array) set_measured_usage(row, measured.value());
  }
  return success();
}

}  // namespace gpl::slurm_commands
