// Sorts the runs, and finds the reasons why the first one may not be the best.
#include "gpl/client/comparison.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <set>
#include <tuple>
#include <utility>

#include "client/compare/run_columns.h"
#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/out_of_memory.h"
#include "gpl/core/short_list.h"
#include "gpl/views/metrics_file.h"
#include "gpl/views/table_reader.h"

namespace gpl::client {
namespace {

/// Groups runs by message, so that thousands of runs need few lines.
class RunMessages {
 public:
  void add(const ComparedRun& run, const std::string& message) {
    constexpr std::size_t max_messages = 5;
    if (message.empty()) return;
    const bool has_room = groups_.size() < max_messages ||
                          std::ranges::count(groups_, message, &SameWords::words) > 0;
    add_same(groups_, run.id(), has_room ? message : "compare these alone to see their messages");
  }

  void move_to(std::vector<std::string>& lines) {
    for (const auto& [runs, message] : groups_)
      lines.push_back((runs.size() == 1 ? "run " : "runs ") + short_list(runs) + ": " + message);
  }

 private:
  std::vector<SameWords> groups_;
};

/// Metrics may be absent while a task runs or after it has failed. After a success, that is a
/// problem.
void report_absence(ComparedRun& run, const std::string& message, RunMessages& warnings) {
  if (!run.row.metrics.problem.empty()) return;
  if (run.row.outcome == Outcome{Exited{0}})
    run.row.metrics.problem = message;
  else if (run.row.outcome || run.row.is_running)
    warnings.add(run, message);
}

void check_run_metrics(ComparedRun& run, const ComparisonOptions& options, RunMessages& warnings) {
  wire::TaskMetrics& metrics = run.row.metrics;
  if (options.is_found && metrics.values.empty()) return;
  warnings.add(run, run.row.outcome ? metrics.note : "not ended, so the metrics may still change");
  if (options.metrics == wire::AskTasks::log_pattern) {
    if (metrics.values.empty())
      report_absence(run, "its log is gone or unreachable, or has no named numbers", warnings);
    return;
  }
  if (run.job->description->spec.staging == StagingMode::none)
    metrics.problem =
        "gpl does not store the files of a job with --no-stage. Read them in its directory";
  else if (metrics.path.empty())
    report_absence(run, "no output file matches " + options.metrics, warnings);
  else if (metrics.values.empty())
    report_absence(run, metrics.path + " has no complete record", warnings);
}

/// Finds the runs with a loss, or a metric to sort by, that does not end with a finite number.
/// Unless it has turned into NaN, that counts only if another run has such a number.
void mark_diverged(std::vector<ComparedRun>& runs, const std::string& sort) {
  const auto is_finite = [](const wire::MetricValue& metric) {
    const std::optional<double> number = views::table_number(metric.text);
    return number && std::isfinite(*number);
  };
  std::set<std::string_view> finite_names;
  for (const ComparedRun& run : runs)
    for (const wire::MetricValue& metric : run.row.metrics.values)
      if (is_finite(metric)) finite_names.insert(metric.name);
  for (ComparedRun& run : runs) {
    const std::vector<wire::MetricValue>& values = run.row.metrics.values;
    // Hugging Face's Trainer logs a loss of NaN as 0, beside a gradient of NaN.
    const bool has_zero_loss = std::ranges::any_of(values, [](const wire::MetricValue& metric) {
      return has_word("loss train/loss", metric.name) && views::table_number(metric.text) == 0.0;
    });
    const auto diverged = std::ranges::find_if(values, [&](const wire::MetricValue& metric) {
      if (is_finite(metric)) return false;
      const bool is_nan = views::table_number(metric.text).has_value();
      if (is_nan && has_zero_loss && metric.name.ends_with("grad_norm")) return true;
      return (views::is_loss(metric.name) || sorts_by_metric(sort, metric.name)) &&
             (metric.min.empty() ? is_nan && finite_names.contains(metric.name)
                                 : is_nan || finite_names.contains(metric.name));
    });
    if (diverged != values.end()) run.diverged_metric = diverged->name;
  }
}

struct RunSortKey {
  enum class Rank { number, text, diverged, not_a_number, missing };
  Rank rank = Rank::missing;
  double number = 0;
  std::string_view text = {};

  static RunSortKey of(const std::string& cell) {
    if (cell.empty()) return {};
    const std::optional<double> value = views::table_number(cell);
    if (!value) return {Rank::text, 0, cell};
    return std::isnan(*value) ? RunSortKey{Rank::not_a_number} : RunSortKey{Rank::number, *value};
  }
};

/// The job that the run resumes, if its metrics did not come with the checkpoint. Otherwise
/// JobId{}.
JobId unread_predecessor(const ComparedRun& run) {
  const CheckpointWish* checkpoint = run.job->description->checkpoint.get();
  const std::string& path = run.row.metrics.path;
  if (checkpoint == nullptr || !*checkpoint->resumes || run.row.metrics.values.empty() ||
      (!path.empty() && path != wire::AskTasks::log_pattern &&
       artifact::covers(*checkpoint, stored_path(path))))
    return {};
  return *checkpoint->rerun_of;
}

void sort_runs(Comparison& table, const ComparisonColumn& column, const ComparisonOptions& options,
               RunMessages& warnings) {
  using Rank = RunSortKey::Rank;
  std::vector<RunSortKey> keys(column.cells.size());
  std::ranges::transform(column.cells, keys.begin(), RunSortKey::of);
  const bool is_metric = column.kind == ComparisonColumn::Kind::metric;
  for (std::size_t i = 0; i < keys.size(); ++i)
    if (is_metric && keys[i].rank == Rank::number && !table.runs[i].diverged_metric.empty())
      keys[i].rank = Rank::diverged;
  std::ranges::stable_sort(table.order, [&](std::size_t one, std::size_t other) {
    if (keys[one].rank != keys[other].rank) return keys[one].rank < keys[other].rank;
    if (options.is_reversed) std::swap(one, other);
    return std::tie(keys[one].number, keys[one].text) <
           std::tie(keys[other].number, keys[other].text);
  });
  if (!is_metric) {
    for (std::size_t i = 0; i < keys.size(); ++i)
      if (keys[i].rank == Rank::missing) warnings.add(table.runs[i], "no value for " + column.name);
    return;
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    wire::TaskMetrics& metrics = table.runs[i].row.metrics;
    if (keys[i].rank == Rank::missing && (!metrics.values.empty() || options.is_found))
      report_absence(table.runs[i],
                     (metrics.path.empty() ? "it" : metrics.path) + " has no value for " +
                         column.key + " at its end",
                     warnings);
    if (const JobId earlier = unread_predecessor(table.runs[i]);
        earlier != JobId{} && metrics.problem.empty() &&
        (column.key.ends_with(".min") || column.key.ends_with(".max")))
      metrics.problem = column.key + " lacks the values of " + name_of_job(earlier) +
                        ", which it resumes, because the checkpoint does not hold them. Check that "
                        "job's values too";
    if (keys[i].rank == Rank::text && metrics.problem.empty())
      metrics.problem = column.key + " is " + in_quotes(keys[i].text) + ", which is not a number";
  }
  if (keys[table.order.front()].rank == Rank::diverged)
    table.problems.push_back("every run with a number for " + column.key + " has diverged");
  else if (keys[table.order.front()].rank != Rank::number)
    table.problems.push_back("no run has a number for " + column.key);
}

const ComparisonColumn* find_sort_column(const Comparison& table, const std::string& name) {
  auto at = std::ranges::find(table.columns, name, &ComparisonColumn::name);
  // The name of a history stands for its last value.
  if (const auto last = std::ranges::find(table.columns, name + ".last", &ComparisonColumn::name);
      last != table.columns.end() &&
      (at == table.columns.end() ||
       std::ranges::any_of(at->cells, [](const auto& cell) { return cell.starts_with('['); })))
    return &*last;
  if (at == table.columns.end()) at = std::ranges::find(table.columns, name, qualified_name);
  if (at == table.columns.end())
    at = std::ranges::find(table.columns, name, &ComparisonColumn::key);
  return at == table.columns.end() ? nullptr : &*at;
}

std::string format_unknown_column(const Comparison& table, const ComparisonOptions& options) {
  std::vector<std::string> names(table.columns.size());
  std::ranges::transform(table.columns, names.begin(), &ComparisonColumn::name);
  constexpr std::size_t max_named_metrics = 5;
  std::vector<std::string> metrics;
  for (const ComparisonColumn& column : table.columns)
    if (column.kind == ComparisonColumn::Kind::metric && metrics.size() < max_named_metrics)
      metrics.push_back(in_quotes(column.key));
  std::string message =
      "the rows are not sorted: no run has a value for " + in_quotes(options.sort);
  if (const std::optional<std::string> similar = nearest(options.sort, names))
    message += ". Did you mean " + in_quotes(*similar) + "?";
  else if (options.metrics.empty())
    message += ". A metric needs --metrics FILE";
  else if (!metrics.empty())
    message += ". The metrics include " + in_words(metrics);
  return message;
}

}  // namespace

Result<Comparison> compare_runs(std::vector<ComparedRun> runs, const ComparisonOptions& options) {
  mark_diverged(runs, options.sort);
  Result<std::vector<ComparisonColumn>> columns =
      unless_out_of_memory([&] { return make_run_columns(runs, options); });
  if (!columns.ok()) return std::move(columns).error();
  Comparison table{std::move(runs), std::move(columns).value()};
  table.order.resize(table.runs.size());
  std::iota(table.order.begin(), table.order.end(), std::size_t{0});
  RunMessages warnings;
  for (ComparedRun& run : table.runs) {
    warnings.add(run, run.warning);
    if (!options.metrics.empty()) check_run_metrics(run, options, warnings);
  }
  const ComparisonColumn* column =
      options.sort.empty() ? nullptr : find_sort_column(table, options.sort);
  table.lacks_sort_column = column == nullptr && !options.sort.empty() && options.sort != "job";
  if (column != nullptr)
    sort_runs(table, *column, options, warnings);
  else if (table.lacks_sort_column)
    table.problems.push_back(format_unknown_column(table, options));
  else if (options.is_reversed)
    std::ranges::reverse(table.order);
  RunMessages problems;
  for (const ComparedRun& run : table.runs) problems.add(run, run.row.metrics.problem);
  problems.move_to(table.problems);
  warnings.move_to(table.warnings);
  return table;
}

}  // namespace gpl::client
