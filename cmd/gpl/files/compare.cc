#include <optional>
#include <ranges>
#include <utility>

#include "commands.h"
#include "gpl/cli/job_groups.h"
#include "gpl/client/compared_runs.h"
#include "gpl/client/comparison.h"
#include "gpl/client/metrics_search.h"
#include "gpl/client/source_diff.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/out_of_memory.h"
#include "gpl/views/metrics_file.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow compare_rows[] = {
    {"metrics", Kind::value, "FILE", "Options:",
     "read the metrics from this output file of each run: JSON, JSON Lines, CSV or TensorBoard's "
     "events. 'stdout' reads the log. On a terminal, gpl finds the file"},
    {"sort", Kind::value, "COLUMN", "Options:",
     "sort by this column, lowest first, or by METRIC.min or METRIC.max. Diverged runs and missing "
     "values come last"},
    {"reverse", Kind::flag, "", "Options:", "sort highest first"},
    {"limit", Kind::value, "N", "Options:", "print only the first N rows"},
    {"all-columns", Kind::flag, "", "Options:", "also print the columns that do not differ"},
    {"diff", Kind::flag, "", "Options:", "print the changes between the code of two jobs"},
    {"json", Kind::flag, "", "Options:", "print one JSON object"},
    {"csv", Kind::flag, "", "Options:", "print CSV"},
    {"quiet", Kind::flag, "", "Options:", "suppress warnings"},
    everyone_row,
    local_row,
    peers_row,
};

constexpr const char* compare_help =
    R"(Print a row for each job or task, with the columns in which they differ.

  gpl compare sweep --sort val_loss.min
  gpl compare 12 15 --metrics log.csv --sort accuracy --reverse --limit 1
  gpl compare 12 15 --diff

Usage: gpl compare [OPTIONS] JOB...

The exit code is 1 if metrics could not be read, so that the order may be wrong.
)";

std::string compare_fault(const ParsedOptions& options) {
  if (options.rest.empty()) return missing_job_message;
  if (options.has("json") && options.has("csv")) return "--json and --csv exclude each other";
  for (const std::string name :
       {"metrics", "sort", "reverse", "limit", "all-columns", "json", "csv"})
    if (options.has("diff") && options.has(name))
      return "--diff prints no table, so it cannot be combined with --" + name;
  for (const std::string name : {"metrics", "sort"})
    if (options.has(name) && options.last(name).empty()) return "--" + name + " must not be empty";
  if (options.has("limit") && number_in<std::size_t>(options.last("limit")).value_or(0) == 0)
    return "--limit needs a positive integer, not " + in_quotes(options.last("limit"));
  const Status valid = views::validate_metrics_pattern(stored_path(options.last("metrics")));
  return valid.ok() ? "" : valid.error().message;
}

int print_code_changes(Call& call, const std::vector<JobGroup>& groups) {
  const JobGroup& selected = groups.front();
  if (groups.size() > 1) return usage_error("compare", "--diff needs two jobs of the same queue");
  if (selected.jobs.size() != 2) return usage_error("compare", "--diff needs exactly two jobs");
  JobId from = selected.jobs[0].job.id;
  JobId to = selected.jobs[1].job.id;
  // The selection is ordered by number, but the first argument is the old side.
  const auto first = client::choose_jobs(*selected.session, {call.options.rest.front()},
                                         {.everyone = call.options.has("everyone")});
  if (!first.ok()) return complain_for("compare", first.error(), 1);
  if (first.value().front().job.id == to) std::swap(from, to);
  const Result<std::string> changes = client::diff_sources(*selected.session, from, to);
  if (!changes.ok()) return complain_for("compare", changes.error(), 1);
  if (changes.value().empty()) call.voice.say("both jobs have the same code");
  return print(changes.value());
}

Result<std::vector<client::ComparedRun>> collect_runs(Call& call, const JobGroup& selected,
                                                      const std::string& metrics) {
  // A whole job absorbs its tasks in the selection, but a distributed one means only node 0.
  std::vector<client::ChosenJob> jobs = selected.jobs;
  if (std::ranges::any_of(jobs, [](const client::ChosenJob& each) {
        return !each.tasks && each.job.description && is_single_gang(*each.job.description);
      }))
    for (const std::string& word : selected.arguments)
      for (const std::string_view part : split(word, ',')) {
        if (part.find('.') == std::string_view::npos) continue;
        const auto nodes =
            client::choose_jobs(*selected.session, {std::string(part)},
                                {.everyone = call.options.has("everyone"), .details = true});
        if (nodes.ok()) jobs.insert(jobs.end(), nodes.value().begin(), nodes.value().end());
      }
  std::optional<Result<std::vector<client::ComparedRun>>> runs;
  client::RunCollector collector(*selected.session, metrics, 0,
                                 [&](auto collected) { runs = std::move(collected); });
  collector.start(jobs);
  const Status waited = selected.session->run_until([&] { return runs.has_value(); });
  return waited.ok() ? *std::move(runs) : waited.error();
}

std::vector<std::string> find_metrics_files(Call& call, const std::vector<JobGroup>& groups) {
  for (const JobGroup& group : groups) {
    std::optional<std::vector<std::string>> found;
    client::MetricsFileSearch search(*group.session, [&](auto files) { found = std::move(files); });
    search.start(group.jobs);
    if (Status waited = group.session->run_until([&] { return found.has_value(); }); !waited.ok())
      call.voice.say("cannot search for metrics files: " + waited.error().message);
    else if (!found->empty())
      return *std::move(found);
  }
  return {};
}

void suggest_metrics_files(Call& call, const std::vector<JobGroup>& groups) {
  std::vector<std::string> found = find_metrics_files(call, groups);
  for (std::string& pattern : found) pattern = "--metrics " + shell_words({pattern});
  if (!found.empty()) call.voice.say("for the metrics of these runs, use " + joined(found, " or "));
}

Result<client::Comparison> make_comparison(Call& call, const std::vector<JobGroup>& groups,
                                           const std::string& metrics) {
  std::vector<client::ComparedRun> runs;
  for (const JobGroup& group : groups) {
    auto some = collect_runs(call, group, metrics);
    if (!some.ok()) return some.error();
    for (client::ComparedRun& run : some.value()) run.is_local = !group.prefix.empty();
    runs.append_range(some.value() | std::views::as_rvalue);
  }
  const ParsedOptions& options = call.options;
  return client::compare_runs(std::move(runs),
                              {metrics, options.last("sort"), options.has("reverse"),
                               options.has("all-columns"), !options.has("metrics")});
}

/// Replaces `table` with that of the first source that has the column to sort by, or else with that
/// of the likeliest one.
void add_found_metrics(Call& call, const std::vector<JobGroup>& groups, client::Comparison& table) {
  std::vector<std::string> patterns = find_metrics_files(call, groups);
  if (!patterns.empty() && patterns.back() != wire::AskTasks::log_pattern)
    patterns.emplace_back(wire::AskTasks::log_pattern);
  std::string used;
  for (const std::string& pattern : patterns) {
    Result<client::Comparison> other = make_comparison(call, groups, pattern);
    if (!other.ok()) call.voice.say("cannot read " + pattern + ": " + other.error().message);
    if (!other.ok() || (!used.empty() && other.value().lacks_sort_column)) continue;
    table = std::move(other).value();
    used = pattern;
    if (!table.lacks_sort_column) break;
  }
  if (!used.empty())
    table.warnings.insert(table.warnings.begin(), "using --metrics " + shell_words({used}));
}

int print_comparison(Call& call) {
  const ParsedOptions& options = call.options;
  const auto selected =
      choose_job_groups(options, call.voice, options.rest,
                        {.details = true, .records = true, .whole_sweep = !options.has("diff")});
  if (!selected.ok()) return complain_for("compare", selected.error(), 1);
  if (options.has("diff")) return print_code_changes(call, selected.value());
  auto compared = make_comparison(call, selected.value(), options.last("metrics"));
  if (!compared.ok()) return complain_for("compare", compared.error(), 1);
  const bool is_text = !options.has("json") && !options.has("csv");
  const bool finds_metrics = !options.has("metrics") &&
                             ((is_text && terminal_width()) || compared.value().lacks_sort_column);
  if (finds_metrics) add_found_metrics(call, selected.value(), compared.value());
  client::Comparison& table = compared.value();
  if (const auto limit = number_in<std::size_t>(options.last("limit")))
    table.order.resize(std::min(table.order.size(), *limit));
  const int status =
      print(options.has("json") ? to_text(client::comparison_json(table))
            : options.has("csv")
                ? client::comparison_csv(table, terminal_width().has_value())
                : client::comparison_text(
                      table,
                      {.sort = options.last("sort"), .has_all_columns = options.has("all-columns")},
                      terminal_width(), takes_colour()));
  for (const std::string& warning : table.warnings) call.voice.say(warning);
  for (const std::string& problem : table.problems) call.voice.complain(problem);
  if (!table.problems.empty() && options.has("sort"))
    call.voice.complain("the first row may not be the best run");
  const bool has_metrics = std::ranges::any_of(
      table.runs, [](const client::ComparedRun& run) { return !run.row.metrics.values.empty(); });
  if (!has_metrics && !finds_metrics && !table.runs.empty() && !options.has("quiet") &&
      (options.has("metrics") || is_text))
    suggest_metrics_files(call, selected.value());
  return table.problems.empty() ? status : 1;
}

int compare_jobs(Call& call) {
  const Result<int> status =
      unless_out_of_memory([&]() -> Result<int> { return print_comparison(call); });
  return status.ok() ? status.value() : complain_for("compare", status.error(), 1);
}

}  // namespace

const Command compare_command = {.name = "compare",
                                 .summary = "compare the settings and metrics of jobs",
                                 .run = compare_jobs,
                                 .options = compare_rows,
                                 .help = compare_help,
                                 .takes = Takes::job,
                                 .fault = compare_fault};

}  // namespace gpl::cmd
