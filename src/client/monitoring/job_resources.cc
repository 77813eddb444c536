#include "gpl/client/job_resources.h"

#include <algorithm>
#include <cmath>

#include "gpl/client/job_choice.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/views/resource_totals.h"

namespace gpl::client {
namespace {

std::string format_tenths(double value) {
  const long long tenths = std::llround(value * 10);
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10);
}

std::string format_used_size(std::optional<std::uint64_t> bytes) {
  return bytes ? format_memory_size(*bytes) : "";
}

/// "0.9 on average of 4 reserved; 1.0 now". Empty arguments are unknown or do not apply.
std::string format_use(const std::string& used, const std::string& measure,
                       const std::string& reserved, const std::string& current) {
  std::string text = used.empty() ? "unknown" : used + " " + measure;
  if (!reserved.empty()) text += ", of " + reserved;
  return current.empty() ? text : text + "; " + current;
}

/// The samples usually miss the peak for which a job was killed, and its outcome shows that too.
void adopt_peak_of_outcome(const wire::JobSummary& job, wire::JobResources& resources) {
  const auto* killed = job.outcome ? std::get_if<Signalled>(&*job.outcome) : nullptr;
  if (killed == nullptr || !*killed->exceeded || resources.machines.size() != 1) return;
  const LimitExceeded& exceeded = **killed->exceeded;
  if (exceeded.resource != LimitExceeded::Resource::memory) return;
  std::optional<std::uint64_t>& peak = resources.machines.front().totals.peak_memory_bytes;
  peak = job.tasks > 1 ? std::max(peak.value_or(0), exceeded.peak) : exceeded.peak;
}

}  // namespace

std::vector<wire::JobResources> fetch_resources(Session& session,
                                                const std::vector<wire::JobSummary>& jobs) {
  std::vector<wire::JobResources> all(jobs.size());
  std::vector<wire::Question> requests;
  requests.reserve(jobs.size());
  for (const wire::JobSummary& job : jobs) requests.emplace_back(wire::AskResources{job.id});
  // The status is worth printing even if the peer fails now.
  (void)ask_each(session, requests, [&](std::size_t index, const wire::Answer& response) {
    if (const auto* resources = std::get_if<wire::JobResources>(&response)) all[index] = *resources;
  });
  for (std::size_t i = 0; i < jobs.size(); ++i) adopt_peak_of_outcome(jobs[i], all[i]);
  return all;
}

std::vector<std::pair<std::string, std::string>> format_resources(
    const wire::JobResources& resources, const std::string& unit) {
  const bool has_several_tasks = !unit.empty();
  const std::string each = has_several_tasks ? " per " + unit : "";
  std::vector<std::pair<std::string, std::string>> lines;
  const wire::MachineResources all = views::combine_machines(resources);
  const wire::ResourceSample sample = all.current.value_or(wire::ResourceSample());
  const std::string reserved = " reserved";
  const auto now = [](const std::string& value, bool is_sum) {
    return value.empty() ? "" : "now " + value + (is_sum ? " in total" : "");
  };
  if (!resources.machines.empty()) {
    const std::optional<double> cpus = views::mean_cpus(all.totals);
    const std::string current =
        sample.cpu_percent ? format_tenths(static_cast<double>(*sample.cpu_percent) / 100) : "";
    // Rounding and start-up work would dominate the average of a very short job.
    constexpr std::uint64_t min_average_ms = 100;
    const bool is_short = cpus && all.totals.run_ms < min_average_ms;
    const std::string average = cpus ? format_tenths(*cpus) : "";
    lines.emplace_back("CPU use",
                       format_use(is_short ? std::to_string(all.totals.cpu_ms) : average,
                                  is_short ? "ms in total" : "on average" + each,
                                  all.cpus > 0 ? counted(all.cpus, "CPU") + reserved : "",
                                  now(current, has_several_tasks)));
    lines.emplace_back(
        "memory use",
        format_use(format_used_size(all.totals.peak_memory_bytes), "at peak" + each,
                   all.memory_bytes > 0 ? format_memory_size(all.memory_bytes) + reserved : "",
                   now(format_used_size(sample.memory_bytes), has_several_tasks)));
  }
  if (all.gpus > 0) {
    const std::optional<double> percent = views::mean_gpu_percent(all.totals);
    const bool has_several = has_several_tasks || all.gpus > 1;
    lines.emplace_back(
        "GPU use",
        format_use(
            percent ? std::to_string(std::lround(*percent)) + "%" : "", "on average",
            counted(all.gpus, "GPU") + reserved + each,
            now(sample.gpu_percent ? std::to_string(*sample.gpu_percent) + "%" : "", false)));
    lines.emplace_back(
        "GPU memory",
        format_use(format_used_size(all.totals.peak_gpu_memory_bytes), "at peak",
                   all.gpu_memory_bytes > 0 ? format_memory_size(all.gpu_memory_bytes) +
                                                  (has_several ? " per GPU" : reserved)
                                            : "",
                   now(format_used_size(sample.gpu_memory_bytes), has_several)));
  }
  if (all.gpus > 0 && all.totals.gpu_ms == 0)
    lines.emplace_back("", "(the card is shared, or has given no reading during the run)");
  if (all.memory_bytes > 0 && sample.memory_bytes > all.memory_bytes &&
      all.totals.peak_memory_bytes > all.memory_bytes)
    lines.emplace_back("warning", "the job has used more memory than it reserved");
  for (const wire::MachineResources& machine : resources.machines) {
    std::vector<SameWords> groups;
    for (const wire::IdleGpu& idle : machine.idle)
      add_same(groups, idle.device, format_short(idle.duration));
    for (const SameWords& group : groups)
      lines.emplace_back("warning", printable(machine.name + " " + subjects_of(group)) +
                                        ": held, but idle for " + group.words);
  }
  if (!resources.unreachable.empty())
    lines.emplace_back("warning", "no measurements were received from " +
                                      printable(short_list(resources.unreachable, "see --json")));
  return lines;
}

}  // namespace gpl::client
