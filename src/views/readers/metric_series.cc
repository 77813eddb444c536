#include "views/readers/metric_series.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>
#include <utility>

#include "gpl/core/text.h"

namespace gpl::views {
namespace {

constexpr std::size_t max_metric_record_bytes = 32U << 10U;
constexpr std::size_t max_metric_text_bytes = 200;
constexpr std::size_t max_rows_of_step = 8;
constexpr auto step_position = static_cast<std::size_t>(AxisKind::step);
constexpr auto epoch_position = static_cast<std::size_t>(AxisKind::epoch);

std::string shortened_metric(std::string text) {
  if (text.size() > max_metric_text_bytes) text.replace(max_metric_text_bytes, text.size(), "...");
  return text;
}

bool starts_like_number(const std::string& text) {
  return !text.empty() && (is_digit(text[0]) || table_number(text).has_value());
}

}  // namespace

std::optional<std::size_t> MetricSeries::number_of(std::string_view name, bool is_derived,
                                                   std::size_t prefix_bytes) {
  if (const auto at = numbers_.find(name); at != numbers_.end()) {
    metrics_[at->second].is_derived = metrics_[at->second].is_derived && is_derived;
    return at->second;
  }
  // Names of the long form must leave room for later columns.
  if (metrics_.size() >= Table::max_columns / (is_derived ? 2 : 1)) {
    (is_derived ? has_dropped_names_ : has_dropped_columns_) = true;
    return std::nullopt;
  }
  const std::string_view column = name.substr(prefix_bytes);
  const std::optional<AxisKind> kind = axis_kind_of(column);
  const bool is_clock = has_word("timestamp _timestamp wall_time", column);
  numbers_.emplace(name, metrics_.size());
  metrics_.push_back({std::string(name), is_derived, !kind && !is_clock, kind});
  return metrics_.size() - 1;
}

bool MetricSeries::has_column(std::string_view name) const {
  const auto at = numbers_.find(name);
  return at != numbers_.end() && !metrics_[at->second].is_derived;
}

void MetricSeries::pin_values() {
  pinned_rows_ = rows_;
  for (Metric& metric : metrics_) metric.points.clear();
}

/// Loggers such as Lightning's write the training and validation metrics of a step separately.
bool MetricSeries::is_in_last_step(const Metric& metric) const {
  return metric.row >= step_start_row_ && rows_ - metric.row < max_rows_of_step;
}

void MetricSeries::start_row(std::span<const TableField> fields) {
  ++rows_;
  const auto before = positions_;
  positions_.fill(std::numeric_limits<double>::quiet_NaN());
  for (const TableField& field : fields) {
    const std::optional<AxisKind> kind = metrics_[field.column].axis_kind;
    if (!kind || !std::isnan(positions_[static_cast<std::size_t>(*kind)])) continue;
    if (const auto position = table_number(field.text); position && std::isfinite(*position)) {
      positions_[static_cast<std::size_t>(*kind)] = *position;
      axes_[static_cast<std::size_t>(*kind)] = field.column;
    }
  }
  // Some programs count the steps of each epoch from the start.
  if (positions_[step_position] != before[step_position] ||
      std::islessgreater(positions_[epoch_position], before[epoch_position]))
    step_start_row_ = rows_;
}

void MetricSeries::add_row(std::span<const TableField> fields) {
  start_row(fields);
  ColumnSet filled;
  for (const TableField& field : fields)
    if (!std::isnan(positions_[step_position]) && !field.is_null && starts_like_number(field.text))
      filled.set(field.column);
  if (filled != *filled_) filled_ = std::make_shared<ColumnSet>(filled);
  for (const TableField& field : fields) {
    Metric& metric = metrics_[field.column];
    if (field.is_null) {
      // pandas writes NaN as an empty cell. Lightning's kinds of rows have a step and other
      // columns.
      const bool is_other_kind =
          field.text.empty() && metric.filled && (filled & ~*metric.filled).any();
      if (!is_other_kind && !is_in_last_step(metric)) ++metric.gap;
      continue;
    }
    if (metric.row == 0) metric.gap = 0;
    // One earlier NaN must not make the metric look rarely logged.
    metric.usual_gap = metric.has_interval ? std::min(metric.gap, metric.last_gap) : metric.gap;
    metric.has_interval = metric.row > 0;
    metric.last_gap = std::exchange(metric.gap, 0);
    if (metric.filled != filled_) metric.filled = filled_;
    add_value(field.column, field.text);
  }
}

void MetricSeries::forget_named_in(std::string_view text) {
  for (Metric& metric : metrics_)
    if (text.find(metric.name) != std::string_view::npos) metric.gap = metric.usual_gap + 1;
}

MetricSeries::Earlier MetricSeries::add_value(std::size_t number, std::string_view text) {
  Metric& metric = metrics_[number];
  // One byte beyond the limit shows that a text was cut.
  metric.text = text.substr(0, max_metric_text_bytes + 1);
  add_point(number, text);
  metric.gap = 0;
  const std::size_t earlier = std::exchange(metric.row, rows_);
  return earlier == 0                ? Earlier::none
         : earlier < step_start_row_ ? Earlier::some
                                     : Earlier::in_step;
}

void MetricSeries::add_point(std::size_t number, std::string_view text) {
  Metric& metric = metrics_[number];
  const std::optional<double> y = metric.has_curve ? table_number(text) : std::nullopt;
  const auto may_be_digit = [](char c) { return is_digit(c) || static_cast<signed char>(c) < 0; };
  if (!y && metric.has_curve && std::ranges::any_of(text, may_be_digit))
    metric.unreadable = shortened_metric(std::string(text.substr(0, max_metric_text_bytes + 1)));
  if (!y) return;
  const std::size_t max_points =
      std::clamp<std::size_t>((std::size_t{1} << 20U) / metrics_.size(), 512, 1U << 16U);
  if (metric.points.size() >= max_points) sample_points(metric.points, max_points / 2);
  metric.points.push_back(
      {{metric.points.empty() ? 0 : metric.points.back().x + 1, *y}, positions_});
  for (std::size_t i = 0; i < axis_kind_count; ++i)
    if (!std::isnan(positions_[i])) metric.axes[i] = axes_[i];
}

wire::MetricValue MetricSeries::value_of(const Metric& metric) const {
  wire::MetricValue value{metric.name, metric.has_value() ? shortened_metric(metric.text) : ""};
  if (metric.points.empty() || !metric.has_curve) return value;
  std::optional<AxisKind> kind;
  set_curve(value, make_curve(metric.points, kind));
  set_extremes(value);
  if (!metric.unreadable.empty()) value.min = value.max = metric.unreadable;
  value.axis =
      kind ? name_of(metric.axes[static_cast<std::size_t>(*kind)]) : std::string(index_axis);
  return value;
}

Result<std::vector<wire::MetricValue>> MetricSeries::finish(std::vector<std::string>& notes) const {
  const auto is_current = [&](const Metric& metric) {
    return !metric.is_derived && (metric.row <= pinned_rows_ || is_in_last_step(metric));
  };
  std::vector<std::size_t> order(metrics_.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::stable_sort(order, std::greater(), [&](std::size_t number) {
    return std::pair(is_current(metrics_[number]), metrics_[number].row);
  });
  std::vector<bool> fits(metrics_.size());
  std::size_t bytes = 0;
  for (const std::size_t number : order) {
    const Metric& metric = metrics_[number];
    if (!metric.has_value() && metric.points.empty()) continue;
    bytes += metric.name.size() + shortened_metric(metric.text).size();
    fits[number] = bytes <= max_metric_record_bytes;
    if (!fits[number] && is_current(metric))
      return Error{Code::too_large, "the names and values of a record exceed 32 KiB"};
  }
  std::vector<wire::MetricValue> record;
  std::string earlier;
  std::string emptied;
  for (std::size_t number = 0; number < metrics_.size(); ++number) {
    const Metric& metric = metrics_[number];
    if (emptied.empty() && metric.row > 0 && !metric.has_value() && table_number(metric.text))
      emptied = metric.name;
    if (!fits[number]) continue;
    record.push_back(value_of(metric));
    if (earlier.empty() && metric.has_value() && !metric.is_derived && !is_current(metric))
      earlier = metric.name;
  }
  if (!earlier.empty())
    notes.push_back("metrics that the last step lacks, such as " + in_quotes(earlier) +
                    ", are from earlier steps");
  if (!emptied.empty())
    notes.push_back(in_quotes(emptied) + " ends with empty values, which may stand for NaN");
  if (has_dropped_names_ || has_dropped_columns_ || bytes > max_metric_record_bytes)
    notes.emplace_back("it has too many metrics, and some were left out");
  return record;
}

}  // namespace gpl::views
