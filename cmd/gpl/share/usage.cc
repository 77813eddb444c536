#include <algorithm>
#include <cctype>
#include <cmath>
#include <ctime>

#include "commands.h"
#include "gpl/client/text_table.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/views/quota_output.h"
#include "gpl/views/usage_json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow usage_report_rows[] = {
    {"since", Kind::value, "DAY",
     "Options:", "count from this day: a date in UTC, or an age such as 30d"},
    {"until", Kind::value, "DAY",
     "Options:", "count up to and including this day (default: today)"},
    {"csv", Kind::flag, "", "Options:", "print the hours as CSV"},
    {"json", Kind::flag, "", "Options:", "print the report as JSON"},
    peers_row,
};

constexpr const char* usage_report_help =
    R"(Show each person's GPU-hours, CPU-hours, current use, share and caps.

  gpl usage
  gpl usage --since 2027-01-01 --until 2027-01-31 --csv

Usage: gpl usage [OPTIONS]

The hours are totals of reserved resources, including running jobs. RECENT is
the person's part of the cluster's recent usage. The person with the lowest
RECENT for their SHARE goes first. GPUS, CPUS and MEMORY show the current use:
2/4+1 means 2 in use under a cap of 4, and 1 more in preemptible jobs.
BUSY is the mean GPU utilization during the GPU-hours that were measured.
)";

/// `scale` is 100 for two decimals.
std::string format_usage_hours(std::uint64_t ms, std::uint64_t scale = 100) {
  const std::uint64_t units = (ms / (1'800'000 / scale) + 1) / 2;
  return std::to_string(units / scale) + "." + std::to_string(scale + units % scale).substr(1);
}

std::string format_busy_part(const GpuTime& time) {
  if (time.measured_ms == 0) return "-";
  return std::to_string(std::lround(100 * static_cast<double>(time.busy_ms) /
                                    static_cast<double>(time.measured_ms))) +
         "%";
}

std::string format_current_use(const wire::PersonUsage& usage,
                               std::uint64_t ResourceAmounts::* resource) {
  const auto format = [&](const ResourceAmounts& amounts) {
    const std::uint64_t value = amounts.*resource;
    return resource == &ResourceAmounts::memory_bytes && value > 0 ? format_memory_size(value)
                                                                   : std::to_string(value);
  };
  return format(usage.use.regular) +
         (usage.quota.caps.*resource == no_cap ? "" : "/" + format(usage.quota.caps)) +
         (usage.use.preemptible.*resource == 0 ? "" : "+" + format(usage.use.preemptible));
}

Result<Day> parse_day(const ParsedOptions& options, const std::string& name, Day otherwise) {
  if (!options.has(name)) return otherwise;
  const std::string text = options.last(name);
  std::tm date{};
  if (const char* end = ::strptime(text.c_str(), "%F", &date); end != nullptr && *end == '\0') {
    const int day_of_month = date.tm_mday;
    const Day day = ::timegm(&date) / (ms_per_day / 1000);
    if (date.tm_mday == day_of_month && day >= 0) return day;
  } else if (const Result<Duration> age = parse_duration(text);
             age.ok() && text.find('-') == text.npos) {
    // As an age, the month 2027-03 would be 2027 days and 3 hours.
    return std::max<Day>(posix::wall_clock().since_epoch_ms - age.value().count_ms, 0) / ms_per_day;
  }
  return Error{Code::invalid, "invalid --" + name + " " + in_quotes(text) +
                                  ": expected a date such as 2027-03-01, or an age such as 30d"};
}

std::string format_day(Day day) {
  const std::time_t time = day * (ms_per_day / 1000);
  std::tm date{};
  char text[32];
  if (::gmtime_r(&time, &date) == nullptr) return "an invalid date";
  return {text, std::strftime(text, sizeof text, "%F", &date)};
}

Result<std::optional<DayRange>> parse_period(const ParsedOptions& options) {
  if (!options.has("since") && !options.has("until")) return std::optional<DayRange>();
  const Result<Day> first = parse_day(options, "since", 0);
  if (!first.ok()) return first.error();
  const Result<Day> last =
      parse_day(options, "until", posix::wall_clock().since_epoch_ms / ms_per_day);
  if (!last.ok()) return last.error();
  if (last.value() < first.value())
    return Error{Code::invalid, "--since must not be later than " + format_day(last.value())};
  return std::optional(DayRange{first.value(), last.value()});
}

std::string usage_fault(const ParsedOptions& options) {
  if (options.has("csv") && options.has("json")) return "--csv and --json exclude each other";
  const auto period = parse_period(options);
  return period.ok() ? "" : period.error().message;
}

/// Whether a spreadsheet may take the name for a formula, a number, a date or a truth value.
bool may_not_stay_text(std::string name) {
  constexpr std::string_view months =
      " january february march april may june july august september october november december";
  for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  const std::string word(name.begin(), std::ranges::find_if(name, [](unsigned char c) {
                           return c <= 127 && std::isalpha(c) == 0;
                         }));
  return word.empty() || name == "true" || name == "false" ||
         (word.size() >= 3 && word != name && months.find(" " + word) != std::string_view::npos);
}

std::string format_usage_csv(const std::vector<wire::PersonUsage>& people) {
  std::string text = "user,gpu_hours,gpu_measured_hours,gpu_busy_hours,cpu_hours\n";
  for (const wire::PersonUsage& each : people) {
    const std::string name = printable(each.person);
    text += client::csv_cell(name, may_not_stay_text(name));
    for (const std::uint64_t ms :
         {each.gpu_ms, each.gpu_time->measured_ms, each.gpu_time->busy_ms, each.cpu_ms})
      text += "," + format_usage_hours(ms, 10'000);
    text += "\n";
  }
  return text;
}

int run_usage(Call& call) {
  const std::optional<DayRange> period = parse_period(call.options).value();
  const auto report = call.session->ask_for<wire::UsageReport>(wire::AskUsage{period});
  if (!report.ok()) return complain_of_answer(report.error(), *call.session);
  const std::vector<wire::PersonUsage>& people = report.value().people;
  if (const std::optional<Day>& first = *report.value().first_day)
    return complain_of({Code::not_found, "the daily totals are complete only after " +
                                             format_day(*first) + ". Pass a later --since"},
                       exit_failed);
  if (call.options.has("csv")) return print(format_usage_csv(people));
  if (call.options.has("json")) {
    Json json = views::usage_report_json(report.value());
    if (period)
      json.update({{"since", format_day(period->first)}, {"until", format_day(period->last)}});
    return print(to_text(json));
  }
  const auto recent = views::recent_fraction_among(people);
  if (people.empty()) {
    call.voice.say("no usage has been recorded yet");
    return 0;
  }
  client::TextTable table{{"USER", "GPU-HOURS", "CPU-HOURS", "RECENT", "SHARE", "QUEUED", "GPUS",
                           "CPUS", "MEMORY", "BUSY"},
                          {}};
  table.numbers.assign(table.header.begin() + 1, table.header.end());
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
  if (period) {
    // The columns between the hours and BUSY describe the present.
    table.header.erase(table.header.begin() + 3, table.header.end() - 1);
    for (auto& row : table.rows) row.cells.erase(row.cells.begin() + 3, row.cells.end() - 1);
  }
  return print(client::to_text(table, terminal_width(), takes_colour()));
}

}  // namespace

const Command usage_command = {.name = "usage",
                               .summary = "show GPU-hours and current use by person",
                               .run = run_usage,
                               .options = usage_report_rows,
                               .help = usage_report_help,
                               .needs = Needs::cluster,
                               .fault = usage_fault};

}  // namespace gpl::cmd
