#include "views/readers/metric_series.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "gpl/core/text.h"

namespace gpl::views {
namespace {

constexpr std::size_t max_metric_record_bytes = 32U << 10U;
constexpr std::size_t max_metric_text_bytes = 200;
constexpr std::size_t max_rows_of_step = 8;

std::string shortened_metric(std::string text) {
  if (text.size() > max_metric_text_bytes) text.replace(max_metric_text_bytes, text.size(), "...");
  return text;
}

bool starts_like_number(const std::string& text) {
  return !text.empty() && (is_digit(text[0]) || table_number(text).has_value());
}

Error metric_record_too_large() {
  return {Code::too_large, "the names and values of a record exceed 32 KiB"};
}

}  // namespace

std::optional<std::size_t> MetricSeries::number_of(std::string_view name, bool is_derived) {
  if (const auto at = numbers_.find(name); at != numbers_.end()) {
    metrics_[at->second].is_derived = metrics_[at->second].is_derived && is_derived;
    return at->second;
  }
  // Names of the long form must leave room for later columns.
  if (metrics_.size() >= Table::max_columns / (is_derived ? 2 : 1)) {
    (is_derived ? has_dropped_names_ : has_dropped_columns_) = true;
    return std::nullopt;
  }
  if (name == "step") step_column_ = metrics_.size();
  if (name == "epoch") epoch_column_ = metrics_.size();
  numbers_.emplace(name, metrics_.size());
  metrics_.push_back({std::string(name), is_derived});
  return metrics_.size() - 1;
}

bool MetricSeries::has_column(std::string_view name) const {
  const auto at = numbers_.find(name);
  return at != numbers_.end() && !metrics_[at->second].is_derived;
}

bool MetricSeries::is_complete() const {
  return rows_ > 0 && std::ranges::all_of(metrics_, [](const Metric& metric) {
           return !metric.is_derived && metric.has_value();
         });
}

/// Loggers such as Lightning's write the training and validation metrics of a step separately.
bool MetricSeries::is_in_last_step(const Metric& metric) const {
  return metric.row >= step_start_row_ && rows_ - metric.row < max_rows_of_step;
}

void MetricSeries::start_row(std::span<const TableField> fields) {
  ++rows_;
  std::string_view step;
  std::string_view epoch;
  for (const TableField& field : fields) {
    if (field.column == step_column_ && !field.is_null) step = field.text;
    if (field.column == epoch_column_ && !field.is_null) epoch = field.text;
  }
  // Some programs count the steps of each epoch from the start.
  if (step.empty() || step != step_ || (!epoch.empty() && !epoch_.empty() && epoch != epoch_))
    step_start_row_ = rows_;
  step_ = step;
  epoch_ = epoch;
  if (max_points_ == 0) return;
  if (rows_ > rows_per_point_ * 2 * max_points_) {
    merge_points(max_points_);
    rows_per_point_ *= 2;
  }
  if (rows_ > rows_per_point_ * points_.size()) points_.emplace_back();
}

void MetricSeries::add_row(std::span<const TableField> fields) {
  start_row(fields);
  ColumnSet filled;
  for (const TableField& field : fields)
    if (!step_.empty() && !field.is_null && starts_like_number(field.text))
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
  if (max_points_ > 0 && metric.has_curve && table_number(metric.text))
    points_.back()[number] = metric.text;
  metric.gap = 0;
  const std::size_t earlier = std::exchange(metric.row, rows_);
  return earlier == 0                ? Earlier::none
         : earlier < step_start_row_ ? Earlier::some
                                     : Earlier::in_step;
}

/// A later value replaces an earlier one, so that a rarely logged metric is not skipped.
void MetricSeries::merge_points(std::size_t count) {
  if (points_.size() <= count) return;
  std::vector<Point> merged(count);
  for (std::size_t i = points_.size(); i-- > 0;)
    merged[i * count / points_.size()].merge(points_[i]);
  points_ = std::move(merged);
}

Result<std::vector<wire::MetricValue>> MetricSeries::last_values(
    std::vector<std::string>& notes) const {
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
    if (!metric.has_value()) continue;
    bytes += metric.name.size() + shortened_metric(metric.text).size();
    fits[number] = bytes <= max_metric_record_bytes;
    if (!fits[number] && is_current(metric)) return metric_record_too_large();
  }
  std::vector<wire::MetricValue> record;
  std::string earlier;
  std::string emptied;
  for (std::size_t number = 0; number < metrics_.size(); ++number) {
    const Metric& metric = metrics_[number];
    if (emptied.empty() && metric.row > 0 && !metric.has_value() && table_number(metric.text))
      emptied = metric.name;
    if (!fits[number]) continue;
    record.push_back({metric.name, shortened_metric(metric.text)});
    if (earlier.empty() && !metric.is_derived && !is_current(metric)) earlier = metric.name;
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

Result<std::vector<std::vector<wire::MetricValue>>> MetricSeries::finish(
    std::vector<std::string>& notes) {
  std::vector<std::vector<wire::MetricValue>> records;
  if (max_points_ == 0 && rows_ > 0) {
    Result<std::vector<wire::MetricValue>> last = last_values(notes);
    if (!last.ok()) return std::move(last).error();
    records.push_back(std::move(last).value());
  }
  merge_points(max_points_);
  for (const Point& point : points_) {
    std::vector<wire::MetricValue>& record = records.emplace_back();
    std::size_t bytes = 0;
    for (const auto& [number, text] : point) {
      if (!metrics_[number].has_curve) continue;
      record.push_back({metrics_[number].name, text});
      bytes += metrics_[number].name.size() + text.size();
    }
    if (bytes > max_metric_record_bytes) return metric_record_too_large();
  }
  return records;
}

}  // namespace gpl::views
