#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/views/table_reader.h"
#include "gpl/wire/task_message.h"
#include "views/readers/metric_curve.h"

namespace gpl::views {

/// Reduces the rows of a metrics file to the last value and the curve of each metric. Its memory
/// does not depend on the number of rows.
class MetricSeries {
 public:
  /// Returns the number of a metric, or nothing if there are too many. An `is_derived` metric is
  /// not a column of the file. `name` starts with a prefix of `prefix_bytes`.
  std::optional<std::size_t> number_of(std::string_view name, bool is_derived,
                                       std::size_t prefix_bytes = 0);
  const std::string& name_of(std::size_t number) const { return metrics_[number].name; }
  bool has_value(std::size_t number) const { return metrics_[number].has_value(); }
  bool has_column(std::string_view name) const;
  bool has_dropped_columns() const { return has_dropped_columns_; }
  std::size_t rows() const { return rows_; }

  /// Adds a row whose `column`s are numbers of metrics.
  void add_row(std::span<const TableField> fields);
  enum class Earlier { none, some, in_step };
  /// Adds a value to the last row. Returns whether the metric already had one.
  Earlier add_value(std::size_t number, std::string_view text);
  /// The same for a value that does not become the last one.
  void add_point(std::size_t number, std::string_view text);
  /// Discards the values of the metrics that an unreadable line may have changed.
  void forget_named_in(std::string_view text);
  /// The values so far describe the whole run. They belong to the last step, and to no curve.
  void pin_values();
  /// Leaves a metric out of the curves.
  void omit_curve(std::size_t number) { metrics_[number].has_curve = false; }

  /// Code::too_large if the last values are.
  Result<std::vector<wire::MetricValue>> finish(std::vector<std::string>& notes) const;

 private:
  using ColumnSet = std::bitset<Table::max_columns>;

  struct Metric {
    std::string name;
    bool is_derived = false;
    bool has_curve = true;
    std::optional<AxisKind> axis_kind = {};  ///< it is an axis of other metrics
    std::vector<LoggedPoint> points = {};
    std::array<std::size_t, axis_kind_count> axes = {};  ///< the metrics behind their positions
    std::string text = {};
    std::string unreadable = {};  ///< a value such as tensor(0.5), which may be an extreme
    std::size_t row = 0;          ///< of `text`, from 1; 0: there is none
    std::shared_ptr<const ColumnSet> filled = {};  ///< the cells of that row
    std::size_t gap = 0;                           ///< empty cells since then that may be NaN
    std::size_t last_gap = 0;
    std::size_t usual_gap = 0;
    bool has_interval = false;  ///< it had two values

    /// A metric that is empty for longer than usual has become NaN.
    bool has_value() const { return row > 0 && gap <= usual_gap; }
  };

  bool is_in_last_step(const Metric& metric) const;
  void start_row(std::span<const TableField> fields);
  wire::MetricValue value_of(const Metric& metric) const;

  std::vector<Metric> metrics_;
  std::map<std::string, std::size_t, std::less<>> numbers_;
  bool has_dropped_names_ = false;
  bool has_dropped_columns_ = false;
  std::size_t rows_ = 0;
  std::size_t pinned_rows_ = 0;
  std::array<double, axis_kind_count> positions_ = {};  ///< of the last row; NaN: none
  std::array<std::size_t, axis_kind_count> axes_ = {};  ///< the metrics that have them
  std::size_t step_start_row_ = 0;
  std::shared_ptr<const ColumnSet> filled_ = std::make_shared<ColumnSet>();
};

}  // namespace gpl::views
