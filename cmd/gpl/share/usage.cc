#include <algorithm>
#include <cmath>

#include "commands.h"
#include "gpl/client/text_table.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/text.h"
#include "gpl/views/quota_output.h"
#include "gpl/views/usage_json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow usage_report_rows[] = {
    {"json", Kind::flag, "", "Options:", "print the report as JSON"},
    peers_row,
};

constexpr const char* usage_report_help =
    R"(Show each person's GPU-hours, CPU-hours, current use, share and caps.

  gpl usage
  gpl usage --json

Usage: gpl usage [OPTIONS]

The hours are totals of reserved resources, including running jobs. RECENT is
the person's part of the cluster's recent usage. The person with the lowest
RECENT for their SHARE goes first. GPUS, CPUS and MEMORY show the current use:
2/4+1 means 2 in use under a cap of 4, and 1 more in preemptible jobs.
BUSY is the mean GPU utilization during the GPU-hours that were measured.
)";

std::string format_usage_hours(std::uint64_t ms) {
  const std::uint64_t hundredths = (ms / 18'000 + 1) / 2;
  return std::to_string(hundredths / 100) + "." + std::to_string(100 + hundredths % 100).substr(1);
}

std::string format_busy_part(const GpuTime& time) {
  if (time.measured_ms == 0) return "-";
  return std::to_string(std::lround(100 * static_cast<double>(time.busy_ms) /
                                    static_cast<double>(time.measured_ms))) +
         "%";
}

std::string format_current_use(const wire::PersonUsage& usage,
                               std::uint64_t ResourceAmounts::*resource) {
  const auto format = [&](const ResourceAmounts& amounts) {
    const std::uint64_t value = amounts.*resource;
    return resource == &ResourceAmounts::memory_bytes && value > 0 ? format_memory_size(value)
                                                                   : std::to_string(value);
  };
  return format(usage.use.regular) +
         (usage.quota.caps.*resource == no_cap ? "" : "/" + format(usage.quota.caps)) +
         (usage.use.preemptible.*resource == 0 ? "" : "+" + format(usage.use.preemptible));
}

int run_usage(Call& call) {
  const auto report = call.session->ask_for<wire::UsageReport>(wire::AskUsage{});
  if (!report.ok()) return complain_of_answer(report.error(), *call.session);
  const std::vector<wire::PersonUsage>& people = report.value().people;
  if (call.options.has("json")) return print(to_text(views::usage_report_json(report.value())));
  const auto recent = views::recent_fraction_among(people);
  if (people.empty()) {
    call.voice.say("no usage has been recorded yet");
    return 0;
  }
  client::TextTable table{{"USER", "GPU-HOURS", "CPU-HOURS", "RECENT", "SHARE", "QUEUED", "GPUS",
                           "CPUS", "MEMORY", "BUSY"},
                          {}};
  for (const wire::PersonUsage& each : people)
    table.rows.push_back(
        {{format_person(each.person), format_usage_hours(each.gpu_ms),
          format_usage_hours(each.cpu_ms), std::to_string(std::lround(100 * recent(each))) + "%",
          std::to_string(each.quota.share), std::to_string(each.queued_jobs),
          format_current_use(each, &ResourceAmounts::gpus),
          format_current_use(each, &ResourceAmounts::cpus),
          format_current_use(each, &ResourceAmounts::memory_bytes),
          format_busy_part(*each.gpu_time)},
         ""});
  return print(client::to_text(table, terminal_width()));
}

}  // namespace

const Command usage_command = {.name = "usage",
                               .summary = "show GPU-hours and current use by person",
                               .run = run_usage,
                               .options = usage_report_rows,
                               .help = usage_report_help,
                               .needs = Needs::cluster};

}  // namespace gpl::cmd
