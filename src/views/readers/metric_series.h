#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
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

namespace gpl::views {

/// Reduces the rows of a metrics file to the last value of each metric, or to the points of its
/// curves. Its memory does not depend on the number of rows.
class MetricSeries {
 public:
  /// With 0 points, only the last values are kept.
  explicit MetricSeries(std::uint32_t points) : max_points_(points) {}

  /// Returns the number of a metric, or nothing if there are too many. An `is_derived` metric is
  /// not a column of the file.
  std::optional<std::size_t> number_of(std::string_view name, bool is_derived);
  const std::string& name_of(std::size_t number) const { return metrics_[number].name; }
  bool has_value(std::size_t number) const { return metrics_[number].has_value(); }
  bool has_column(std::string_view name) const;
  /// Whether every column has a last value.
  bool is_complete() const;
  bool has_dropped_columns() const { return has_dropped_columns_; }
  std::size_t rows() const { return rows_; }

  /// Adds a row whose `column`s are numbers of metrics.
  void add_row(std::span<const TableField> fields);
  enum class Earlier { none, some, in_step };
  /// Adds a value to the last row. Returns whether the metric already had one.
  Earlier add_value(std::size_t number, std::string_view text);
  /// Discards the values of the metrics that an unreadable line may have changed.
  void forget_named_in(std::string_view text);
  /// The values so far belong to the last step, whatever rows follow.
  void pin_values() { pinned_rows_ = rows_; }
  /// Leaves a metric out of the curves.
  void omit_curve(std::size_t number) { metrics_[number].has_curve = false; }

  /// Returns one record of last values, or the points. Code::too_large if a record is.
  Result<std::vector<std::vector<wire::MetricValue>>> finish(std::vector<std::string>& notes);

 private:
  using ColumnSet = std::bitset<Table::max_columns>;
  using Point = std::map<std::size_t, std::string>;

  struct Metric {
    std::string name;
    bool is_derived = false;
    bool has_curve = true;
    std::string text = {};
    std::size_t row = 0;                           ///< of `text`, from 1; 0: there is none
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
  void merge_points(std::size_t count);
  Result<std::vector<wire::MetricValue>> last_values(std::vector<std::string>& notes) const;

  std::uint32_t max_points_;
  std::vector<Metric> metrics_;
  std::map<std::string, std::size_t, std::less<>> numbers_;
  bool has_dropped_names_ = false;
  bool has_dropped_columns_ = false;
  std::size_t rows_ = 0;
  std::size_t pinned_rows_ = 0;
  std::optional<std::size_t> step_column_;
  std::optional<std::size_t> epoch_column_;
  std::string epoch_;
  std::string step_;  ///< of the last row; "": none
  std::size_t step_start_row_ = 0;
  std::shared_ptr<const ColumnSet> filled_ = std::make_shared<ColumnSet>();
  std::vector<Point> points_;
  std::size_t rows_per_point_ = 1;
};

}  // namespace gpl::views
