#include <algorithm>
#include <utility>

#include "commands.h"
#include "gpl/client/text_table.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/text.h"
#include "gpl/views/quota_output.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow quota_rows[] = {
    {"share", Kind::value, "N", "Options:", "relative share of a busy cluster (default: 1)"},
    {"gpus", Kind::value, "N", "Options:", "cap on GPUs in use at once, or 'none'"},
    {"cpus", Kind::value, "N", "Options:", "cap on CPUs in use at once, or 'none'"},
    {"memory", Kind::value, "SIZE", "Options:", "cap on memory reserved at once, or 'none'"},
    {"default-time", Kind::value, "DUR",
     "Options:", "time limit of a job that sets none, or 'none'"},
    {"max-time", Kind::value, "DUR", "Options:", "longest time limit of a job, or 'none'"},
    {"default-memory", Kind::value, "SIZE",
     "Options:", "memory of a job that requests none, or 'none'"},
    {"default", Kind::flag, "", "Options:", "change the default for everybody instead of NAME"},
    {"reset", Kind::flag, "", "Options:", "remove the earlier settings"},
    {"json", Kind::flag, "", "Options:", "print the list as JSON"},
    {"quiet", Kind::flag, "", "Options:", "do not confirm a change"},
    peers_row,
};

constexpr const char* quota_help =
    R"(List or set people's shares of the cluster, resource caps and time limits.

  gpl quota --default --gpus 4          at most 4 GPUs for each person
  gpl quota ana --share 2 --gpus none   twice the share, and no GPU cap
  gpl quota --default --default-time 4h --max-time 3d
  gpl quota ana --reset                 back to the default

Usage: gpl quota [OPTIONS] [NAME]

Without a setting, the command lists the quotas. NAME is a person as shown by
'gpl usage'. Only administrators can change quotas. A lower cap does not stop
running jobs, and jobs with --preemptible do not count against caps.
)";

bool changes_quota(const QuotaChange& change) {
  return change.resets || change.settings != QuotaSettings{};
}

Result<std::uint64_t> parse_quota_value(const std::string& option, const std::string& text) {
  if (text == "none" && option != "share") return no_cap;
  std::optional<std::uint64_t> value = number_in<std::uint64_t>(text);
  if (option.ends_with("time")) {
    const Result<Duration> time = parse_duration(text);
    if (!time.ok()) return Error{Code::invalid, "--" + option + ": " + time.error().message};
    return static_cast<std::uint64_t>(time.value().count_ms);
  }
  if (option.ends_with("memory")) {
    const Result<std::uint64_t> size = parse_size(text);
    if (!size.ok()) return Error{Code::invalid, "--" + option + ": " + size.error().message};
    if (value > 0U)
      return Error{Code::invalid,
                   "--" + option + " " + text + " needs a unit, such as " + text + "GiB"};
    value = size.value();
  }
  if (value) return std::min(*value, no_cap - 1);
  return Error{Code::invalid, "--" + option + " " + in_quotes(text) +
                                  " is not valid: expected a whole number" +
                                  (option == "share" ? "" : " or 'none'")};
}

Result<QuotaChange> parse_quota_change(const ParsedOptions& options) {
  if (options.rest.size() + (options.has("default") ? 1 : 0) > 1)
    return Error{Code::invalid, "expected either one NAME or --default"};
  QuotaChange change{std::nullopt, {}, options.has("reset")};
  if (!options.rest.empty()) change.person = options.rest.front();
  QuotaSettings& to = change.settings;
  for (const auto& [option, field] :
       {std::pair{"share", &to.share}, std::pair{"gpus", &to.gpus}, std::pair{"cpus", &to.cpus},
        std::pair{"memory", &to.memory_bytes}, std::pair{"default-time", &*to.default_time_ms},
        std::pair{"max-time", &*to.max_time_ms},
        std::pair{"default-memory", &*to.default_memory_bytes}}) {
    if (!options.has(option)) continue;
    const Result<std::uint64_t> value = parse_quota_value(option, options.last(option));
    if (!value.ok()) return value.error();
    *field = value.value();
  }
  if (const Status valid = validate(change); !valid.ok()) return valid.error();
  if (changes_quota(change) && !change.person && !options.has("default"))
    return Error{Code::invalid, "name a person, or pass --default to change everybody's default"};
  return change;
}

std::string quota_fault(const ParsedOptions& options) {
  const Result<QuotaChange> change = parse_quota_change(options);
  return change.ok() ? "" : change.error().message;
}

Json quota_json(const Quota& quota, Json json) {
  const auto value = [](std::uint64_t amount) { return amount == no_cap ? Json() : Json(amount); };
  json.update({{"share", quota.share},
               {"caps", views::amounts_json(quota.caps)},
               {"default_time_ms", value(quota.job->default_time_ms)},
               {"max_time_ms", value(quota.job->max_time_ms)},
               {"default_memory_bytes", value(quota.job->default_memory_bytes)}});
  return json;
}

int print_quotas(const wire::UsageReport& report, bool as_json) {
  if (as_json) {
    const auto row = [](const wire::PersonUsage& each) {
      return quota_json(each.quota, {{"name", each.person}});
    };
    return print(to_text({{"schema", 1},
                          {"default", quota_json(report.defaults, Json::object())},
                          {"people", list_of(report.people, row)}}));
  }
  client::TextTable table{{"USER", "SHARE", "GPUS", "CPUS", "MEMORY"}, {}};
  const bool has_job_limits =
      !report.defaults.job.is_default() || std::ranges::any_of(report.people, [](const auto& each) {
        return !each.quota.job.is_default();
      });
  if (has_job_limits)
    table.header.insert(table.header.end(), {"DEFAULT TIME", "MAX TIME", "DEFAULT MEMORY"});
  table.numbers.assign(table.header.begin() + 1, table.header.end());
  const auto add = [&](const std::string& name, const Quota& quota) {
    const auto count = [](std::uint64_t cap) {
      return cap == no_cap ? "no cap" : std::to_string(cap);
    };
    const std::uint64_t memory = quota.caps.memory_bytes;
    table.rows.push_back(
        {{name, std::to_string(quota.share), count(quota.caps.gpus), count(quota.caps.cpus),
          memory == no_cap ? "no cap" : format_memory_size(memory),
          format_time_limit(quota.job->default_time_ms), format_time_limit(quota.job->max_time_ms),
          format_memory_limit(quota.job->default_memory_bytes)},
         ""});
    table.rows.back().cells.resize(table.header.size());
  };
  add("(default)", report.defaults);
  for (const wire::PersonUsage& each : report.people) add(format_person(each.person), each.quota);
  return print(client::to_text(table, terminal_width(), takes_colour()));
}

int run_quota(Call& call) {
  const QuotaChange change = parse_quota_change(call.options).value();
  if (changes_quota(change)) {
    const auto done = call.session->ask_for<wire::Done>(wire::SetQuota{change});
    if (!done.ok()) return complain_of_answer(done.error(), *call.session);
    call.voice.say(format_quota_change(change));
  }
  auto response = call.session->ask_for<wire::UsageReport>(wire::AskUsage{});
  if (!response.ok()) return complain_of_answer(response.error(), *call.session);
  wire::UsageReport report = std::move(response).value();
  if (change.person || call.options.has("default"))
    std::erase_if(report.people, [&](const auto& each) { return each.person != change.person; });
  if (change.person && report.people.empty())
    report.people.push_back({*change.person, report.defaults, {}});
  if (!changes_quota(change) || call.options.has("json"))
    return print_quotas(report, call.options.has("json"));
  for (const wire::PersonUsage& each : report.people)
    if (!change.resets && each.cpu_ms == 0 && each.queued_jobs == 0 && each.use == CurrentUse{})
      call.voice.say(format_person(each.person) +
                     " has not run any jobs yet. If the name is wrong, undo this with --reset");
  return 0;
}

}  // namespace

const Command quota_command = {.name = "quota",
                               .summary = "list or set people's shares and resource caps",
                               .run = run_quota,
                               .options = quota_rows,
                               .help = quota_help,
                               .takes = Takes::specifier,
                               .needs = Needs::cluster,
                               .fault = quota_fault};

}  // namespace gpl::cmd
