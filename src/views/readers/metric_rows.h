#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/views/table_reader.h"
#include "views/readers/metric_series.h"

namespace gpl::views {

/// Finds the series in the records of one metrics file: its columns, the names of the long form,
/// and the arrays of a history. The records may come from several tables, one after the other.
class MetricRows {
 public:
  /// Call this before the first record of each table.
  void start_table() { numbers_.clear(); }
  /// May move from the record. One that `is_skipped` only shows how the file starts.
  void add(const Table& table, TableRecord& record, bool is_skipped = false);
  MetricSeries& series() { return series_; }

  /// `table` is the file's first one. Code::invalid names the reason why there is no metric.
  Result<std::vector<wire::MetricValue>> finish(const Table& table,
                                                std::vector<std::string>& notes);

 private:
  enum class Role { other, name, value, qualifier, step, epoch, axis };
  struct Column {
    std::optional<std::size_t> number;
    Role role = Role::other;
  };

  void add_named_value(const std::string& name, const std::string& text, bool is_ambiguous);
  void add_split_values(const TableRecord& record, const std::string& qualifiers);
  void add_numbered_keys();
  void add_histories();
  void note_doubtful_rows(const Table& table, std::vector<std::string>& notes) const;

  MetricSeries series_;
  std::vector<Column> numbers_;        ///< by column of the current table
  std::optional<std::string> prefix_;  ///< while the records of a history are added
  std::vector<TableField> first_;
  std::vector<TableField> last_;
  std::size_t records_ = 0;
  bool starts_with_names_ = true;  ///< no record starts with a number or an empty cell
  bool is_long_form_ = false;
  bool is_trainer_state_ = false;
  std::string repeated_name_;
  std::string first_step_;
  bool is_before_first_step_ = false;  ///< the last record is, as in a file with the newest first
};

}  // namespace gpl::views
