#include "views/readers/metric_rows.h"

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/views/metrics_file.h"

namespace gpl::views {
namespace {

bool is_number_field(const TableField& field) { return table_number(field.text).has_value(); }

/// Reads the elements of a JSON array of numbers, in which null stands for NaN.
class NumberArray {
 public:
  explicit NumberArray(std::string_view source) : cursor_(source) { cursor_.take('['); }

  static bool is_valid(std::string_view source) {
    NumberArray array(source);
    std::size_t count = 0;
    for (; const auto element = array.next(); ++count)
      if (!table_number(*element)) return false;
    return count > 0;
  }

  std::optional<std::string_view> next() {
    const std::string_view element =
        trimmed(cursor_.take_while([](char c) { return c != ',' && c != ']'; }));
    if (!cursor_.take(',') && (element.empty() || !cursor_.take(']'))) return std::nullopt;
    return element == "null" ? "NaN" : element;
  }

 private:
  TextCursor cursor_;
};

/// Returns why a file that was read as CSV has no number, or "" if it may be a table of text.
std::string find_other_format(const Table& table) {
  if (table.is_json || table.columns.empty()) return "";
  for (const std::string& name : table.columns)
    if (name.find(": ") != std::string::npos || name.ends_with(':') || name == "---" ||
        name.find('=') != std::string::npos)
      return "it has lines such as " + in_quotes(name) + ", as in YAML or a log. Write JSON or CSV";
  const std::string& name = table.columns.front();
  if (table.columns.size() == 1 && name.find(' ') != std::string::npos)
    return "it has no numbers, and " + in_quotes(name) +
           " is its only column. Separate the columns by commas or tabs, not spaces";
  return "";
}

/// Hugging Face's file has the Trainer's internal state before its metrics.
void tidy_trainer_state(std::vector<wire::MetricValue>& values) {
  std::erase_if(values, [](const wire::MetricValue& value) {
    return value.axis.empty() && (value.name == "log_history" || value.name.starts_with("is_") ||
                                  value.name.starts_with("stateful_callbacks."));
  });
  std::ranges::stable_sort(values, {}, [](const wire::MetricValue& value) {
    return std::pair(value.axis.empty(), !is_loss(value.name));
  });
}

}  // namespace

void MetricRows::add(const Table& table, TableRecord& record, bool is_skipped) {
  while (numbers_.size() < table.columns.size()) {
    const std::string name = prefix_.value_or("") + table.columns[numbers_.size()];
    const std::string lower = to_lower(table.columns[numbers_.size()]);
    Column& column = numbers_.emplace_back();
    if (!prefix_ || !series_.has_column(name))
      column.number = series_.number_of(name, prefix_.has_value(), prefix_.value_or("").size());
    if (has_word("metric metric_name name key tag variable", lower)) column.role = Role::name;
    if (has_word("value metric_value", lower)) column.role = Role::value;
    if (has_word("split phase stage mode subset", lower)) column.role = Role::qualifier;
    if (has_word("global_step _step iteration iter time timestamp wall_time", lower))
      column.role = Role::axis;
    if (lower == "step") column.role = Role::step;
    if (lower == "epoch") column.role = Role::epoch;
  }
  std::string qualifiers;
  std::string name;
  std::optional<std::string> value;
  // A short CSV row lacks its last cells.
  if (!table.is_json && std::ranges::count(numbers_, Role::value, &Column::role) > 0) value = "NaN";
  std::string_view step;
  bool has_epoch = false;
  bool has_axis = false;
  bool has_other = false;
  for (const TableField& field : record.fields) {
    const Column& column = numbers_[field.column];
    if (column.role == Role::step) step = field.text;
    has_epoch = has_epoch || column.role == Role::epoch;
    has_axis = has_axis || has_epoch || !step.empty() || column.role == Role::axis;
    has_other = has_other || column.role == Role::other;
    if (column.role == Role::value) value = field.is_null ? "NaN" : field.text;
    if (column.role == Role::value && column.number && is_long_form_)
      series_.omit_curve(*column.number);
    if (column.role == Role::qualifier && !field.is_null) qualifiers += field.text + "/";
    if (column.role == Role::name && !field.is_null && !is_number_field(field))
      name += (name.empty() ? "" : "/") + field.text;
  }
  if (records_ == 0) first_step_ = step;
  const auto step_number = number_in<std::int64_t>(step);
  is_before_first_step_ =
      !has_epoch && step_number && step_number < number_in<std::int64_t>(first_step_);
  std::erase_if(record.fields,
                [&](const TableField& field) { return !numbers_[field.column].number; });
  for (TableField& field : record.fields) field.column = *numbers_[field.column].number;
  if (!is_skipped) series_.add_row(record.fields);
  if (!is_skipped && value && !name.empty())
    add_named_value(prefix_.value_or("") + qualifiers + name, *value, has_other && !has_axis);
  else if (!is_skipped && has_axis && !qualifiers.empty() && !prefix_)
    add_split_values(record, qualifiers);
  if (prefix_ || record.fields.empty()) return;
  starts_with_names_ =
      starts_with_names_ && !record.fields[0].is_null && !is_number_field(record.fields[0]);
  std::swap(record.fields, records_++ == 0 ? first_ : last_);
}

/// A name that repeats `is_ambiguous` if the rows may stand for folds or models instead of steps.
void MetricRows::add_named_value(const std::string& name, const std::string& text,
                                 bool is_ambiguous) {
  constexpr std::size_t max_name_bytes = 1024;
  is_long_form_ = true;
  if (series_.has_column(name) || name.size() > max_name_bytes) return;
  const std::optional<std::size_t> number = series_.number_of(name, true);
  if (number && is_before_first_step_ && series_.has_value(*number))
    return series_.add_point(*number, text);
  using Earlier = MetricSeries::Earlier;
  const Earlier earlier = number ? series_.add_value(*number, text) : Earlier::none;
  if (earlier == Earlier::in_step || (earlier == Earlier::some && is_ambiguous))
    repeated_name_ = name;
}

/// In a table such as epoch,split,loss, the column loss alternates between several series.
void MetricRows::add_split_values(const TableRecord& record, const std::string& qualifiers) {
  for (const TableField& field : record.fields) {
    const std::string name = series_.name_of(field.column);
    if (!is_number_field(field) || axis_kind_of(name) || series_.has_column(qualifiers + name))
      continue;
    series_.omit_curve(field.column);
    if (const auto number = series_.number_of(qualifiers + name, true))
      series_.add_value(*number, field.text);
  }
}

/// pandas saves a column as {"loss": {"0": 0.9, "1": 0.5}}, which has become loss.0 and loss.1.
void MetricRows::add_numbered_keys() {
  for (const TableField& field : first_) {
    const std::string key = series_.name_of(field.column);
    const std::size_t dot = key.rfind('.');
    if (dot == key.npos || !number_in<std::size_t>(key.substr(dot + 1)) ||
        !(field.is_null || is_number_field(field)))
      continue;
    const std::string name = key.substr(0, dot) + ".last";
    if (series_.has_column(name)) continue;
    series_.omit_curve(field.column);
    if (const auto number = series_.number_of(name, true))
      series_.add_value(*number, field.is_null ? "NaN" : field.text);
  }
}

/// Keras saves an array of numbers for each metric, and Hugging Face an array of records.
void MetricRows::add_histories() {
  std::vector<std::pair<std::string, std::string_view>> sources;
  for (const TableField& field : first_)
    if (field.text.starts_with('['))
      sources.emplace_back(series_.name_of(field.column), field.text);
  if (sources.empty()) return;
  series_.pin_values();
  std::vector<std::pair<std::size_t, NumberArray>> arrays;
  for (const auto& [key, source] : sources) {
    if (NumberArray::is_valid(source)) {
      const std::string name = key + ".last";
      if (series_.has_column(name)) continue;
      if (const auto number = series_.number_of(name, true)) arrays.emplace_back(*number, source);
      continue;
    }
    is_trainer_state_ = is_trainer_state_ || key == "log_history";
    prefix_ = key == "log_history" ? "" : key + ".";
    start_table();
    // Any other array stays text.
    (void)read_table(std::string(source), {},
                     [this](const Table& table, TableRecord& record) { add(table, record); });
  }
  while (!arrays.empty()) {
    std::vector<TableField> fields;
    std::erase_if(arrays, [&](auto& array) {
      const std::optional<std::string_view> element = array.second.next();
      if (element) fields.push_back({array.first, std::string(*element)});
      return !element;
    });
    if (fields.empty()) break;
    series_.add_row(fields);
  }
}

/// Adds a note on a title or a summary that has as many cells as a record.
void MetricRows::note_doubtful_rows(const Table& table, std::vector<std::string>& notes) const {
  if (records_ < 2 || std::ranges::all_of(last_, &TableField::is_null)) return;
  if (first_.size() == table.columns.size() && std::ranges::none_of(first_, is_number_field) &&
      std::ranges::none_of(first_, &TableField::is_null) &&
      std::ranges::any_of(last_, is_number_field) && !table.is_json)
    notes.emplace_back(
        "the first record has no numbers. If it is the header, put an empty row above it");
  const std::string& label = last_[0].text;
  if (first_[0].column == last_[0].column && is_number_field(first_[0]) && !last_[0].is_null &&
      !is_number_field(last_[0]))
    notes.push_back("the last record starts with " + in_quotes(label) +
                    " instead of a number, and may be a summary");
  else if (is_long_form_ || table.is_json)
    return;
  else if (std::ranges::any_of(first_, is_number_field) &&
           std::ranges::none_of(last_, is_number_field))
    notes.emplace_back("the last record has no numbers, and may be a summary");
  else if (has_word("mean average avg median std sum total best done", to_lower(label)) &&
           label != first_[0].text)
    notes.push_back("the last record starts with " + in_quotes(label) + ", and may be a summary");
  else if (table.columns.size() == 2 && starts_with_names_ && label != first_[0].text)
    notes.push_back("only the last record, " + in_quotes(label) +
                    ", counts. Each metric needs its own column, or the header metric,value");
}

Result<std::vector<wire::MetricValue>> MetricRows::finish(const Table& table,
                                                          std::vector<std::string>& notes) {
  if (table.columns.size() == 2 && starts_with_names_) {
    std::string value = table.columns[1];
    std::ranges::replace(value, ',', '.');
    if (table_number(value))
      return Error{Code::invalid,
                   "it has name,value rows and no header. Add the header metric,value"};
  }
  if (table.is_json && records_ == 1) {
    add_histories();
    add_numbered_keys();
  }
  Result<std::vector<wire::MetricValue>> values = series_.finish(notes);
  if (!values.ok()) return values;
  if (is_trainer_state_) tidy_trainer_state(values.value());
  const auto is_number = [](const wire::MetricValue& value) {
    return table_number(value.text).has_value();
  };
  if (std::ranges::none_of(values.value(), is_number)) {
    if (std::string format = find_other_format(table); !format.empty())
      return Error{Code::invalid, std::move(format)};
    if (records_ > 0 && std::ranges::none_of(first_, is_number_field))
      notes.emplace_back("none of its values is a number");
  }
  if (!repeated_name_.empty())
    notes.push_back(in_quotes(repeated_name_) +
                    " has several values without a later step. The last counts");
  if (is_before_first_step_ && !is_long_form_)
    notes.emplace_back("its last record counts, although the first one has a later step");
  note_doubtful_rows(table, notes);
  return values;
}

}  // namespace gpl::views
