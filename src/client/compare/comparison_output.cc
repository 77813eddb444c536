// Formats a comparison as CSV and JSON.
#include <array>
#include <bit>
#include <cmath>
#include <cstdio>

#include "client/compare/run_columns.h"
#include "gpl/client/comparison.h"
#include "gpl/client/text_table.h"
#include "gpl/views/table_reader.h"

namespace gpl::client {
namespace {

bool is_time_column(const ComparisonColumn& column) {
  return column.kind == ComparisonColumn::Kind::detail && column.key == "time";
}

std::string spreadsheet_cell(const std::string& text) {
  const std::optional<double> number = views::table_number(text);
  if (number && std::isfinite(*number)) return text;
  return csv_cell(text, trimmed(text).find_first_of("=+-@") == 0);
}

Json metric_json(const std::string& text) {
  if (const auto integer = number_in<std::int64_t>(text)) return *integer;
  const std::optional<double> number = views::table_number(text);
  if (!number) return or_null(text);
  if (std::isfinite(*number)) return *number;
  return std::isnan(*number) ? "NaN" : *number < 0 ? "-Infinity" : "Infinity";
}

Json compared_run_json(const Comparison& comparison, std::size_t position) {
  const ComparedRun& run = comparison.runs[position];
  Json values = Json::object();
  Json metrics = Json::object();
  Json details = Json::object();
  for (const ComparisonColumn& column : comparison.columns) {
    const std::string& cell = column.cells[position];
    switch (column.kind) {
      case ComparisonColumn::Kind::value:
        values[column.key] = or_null(cell);
        break;
      case ComparisonColumn::Kind::metric:
        metrics[column.key] = metric_json(cell);
        break;
      case ComparisonColumn::Kind::detail:
        details[column.key] = is_time_column(column) ? metric_json(cell) : or_null(cell);
        break;
    }
  }
  return {{"id", run.id()},
          {"job", run.job->id},
          {"task", run.is_task ? Json(run.row.attempt.task) : Json()},
          {"outcome", run.row.outcome ? views::outcome_json(*run.row.outcome) : Json()},
          {"values", std::move(values)},
          {"metrics", std::move(metrics)},
          {"details", std::move(details)},
          {"diverged", !run.diverged_metric.empty()},
          {"problem", or_null(run.row.metrics.problem)}};
}

}  // namespace

std::string format_cell(const ComparisonColumn& column, std::size_t run) {
  constexpr std::size_t max_exact_characters = 10;
  const std::string& cell = column.cells[run];
  const std::optional<double> number = views::table_number(cell);
  if (number && is_time_column(column))
    return *number < 10 ? cell + "s" : format_short(milliseconds(std::llround(*number * 1000)));
  if (!number || column.kind != ComparisonColumn::Kind::metric ||
      cell.size() <= max_exact_characters || cell.find('.') == std::string::npos)
    return cell;
  std::array<char, 32> rounded = {};
  return std::snprintf(rounded.data(), rounded.size(), "%.6g", *number) > 0 ? rounded.data() : cell;
}

std::string comparison_csv(const Comparison& comparison, bool for_terminal) {
  // A spreadsheet would take the ID 12.10 for the number 12.1.
  std::string text = "job,task";
  const auto add = [&](const std::string& cell) {
    text.append(",").append(spreadsheet_cell(for_terminal ? printable(cell) : cell));
  };
  for (const ComparisonColumn& column : comparison.columns) add(column.name);
  for (const std::size_t position : comparison.order) {
    const ComparedRun& run = comparison.runs[position];
    text.append("\n").append(run.job_id());
    add(run.is_task ? std::to_string(run.row.attempt.task.value) : "");
    for (const ComparisonColumn& column : comparison.columns) add(column.cells[position]);
  }
  return text + "\n";
}

Json comparison_json(const Comparison& comparison) {
  const auto row = [&](std::size_t run) { return compared_run_json(comparison, run); };
  return {{"schema", 1},
          {"total", comparison.runs.size()},
          {"problems", comparison.problems},
          {"warnings", comparison.warnings},
          {"runs", list_of(comparison.order, row)}};
}

Json series_json(const ComparedRun& run) {
  Json list = Json::array();
  for (const wire::MetricValue& metric : run.row.metrics.values) {
    Json points = Json::array();
    for (std::size_t i = 0; i + 1 < metric.points.size(); i += 2) {
      const auto y = std::bit_cast<double>(metric.points[i + 1]);
      points.push_back(Json::array(
          {std::bit_cast<double>(metric.points[i]), std::isfinite(y) ? Json(y) : Json()}));
    }
    const std::string name = metric.name.substr(
        0, metric.name.size() - (metric.name.ends_with(last_suffix) ? last_suffix.size() : 0));
    if (!points.empty())
      list.push_back({{"name", name}, {"axis", metric.axis}, {"points", std::move(points)}});
  }
  return list;
}

}  // namespace gpl::client
