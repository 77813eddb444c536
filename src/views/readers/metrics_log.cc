// Reads the named numbers in a job's log, such as "step 100: train loss 2.59" or "loss=0.3".
#include <algorithm>
#include <utility>

#include "gpl/core/text.h"
#include "views/readers/metric_series.h"
#include "views/readers/metrics_formats.h"

namespace gpl::views {
namespace {

constexpr std::uint64_t log_block_bytes = 1U << 20U;
constexpr std::size_t max_log_line_bytes = 16U << 10U;
constexpr std::size_t max_name_words = 3;

bool is_in_log_word(char c) {
  return is_alphanumeric(c) || c == '_' || c == '.' || c == '/' || c == '@' || c == '-' ||
         c == '+' || c == '%';
}

struct NamedNumber {
  std::string name;
  std::string_view text;
  bool is_assigned = false;  ///< by = or :, not only by a space
};

/// Splits a line into numbers, each named by the words that precede it.
class LogLine {
 public:
  explicit LogLine(std::string_view line) : cursor_(line) {
    while (!cursor_.at_end()) {
      const std::string_view word = cursor_.take_while(is_in_log_word);
      word.empty() ? take_separator() : take_word(word);
    }
    // Without a step on their line, "Using 4 workers" and the like are no metrics.
    const auto is_axis = [](const NamedNumber& each) {
      return axis_kind_of(each.name).has_value();
    };
    if (std::ranges::none_of(numbers, is_axis))
      std::erase_if(numbers, [](const NamedNumber& each) {
        return !each.is_assigned && !is_loss(each.name) && !each.name.contains("acc");
      });
  }

  std::vector<NamedNumber> numbers;

 private:
  void take_separator() {
    const char c = cursor_.take_while([](char) { return true; }, 1)[0];
    if (c == '\x1b' && cursor_.take('[')) {
      cursor_.take_while([](char each) { return is_digit(each) || each == ';'; });
      cursor_.take_while(is_alphanumeric, 1);
    } else if (c == '=' || c == ':') {
      assignment_ = c;
    } else if (c != ' ' && c != '\'' && c != '"' && (c != '[' || assignment_ != 0)) {
      start_name();
    }
  }

  void take_word(std::string_view word) {
    if (assignment_ != 0 && has_word("tensor np.float32 np.float64", word) && cursor_.take('('))
      return;
    word = word.substr(0, word.find_last_not_of('.') + 1);
    const bool is_word = !word.empty() && is_alphanumeric(word[0]) && !is_digit(word[0]);
    if (!is_word || table_number(word)) {
      if (!words_.empty()) add_number(word);
      return start_name();
    }
    if (assignment_ != 0) start_name();
    std::string lower = to_lower(word);
    if (has_word("train training val valid validation eval test", lower))
      split_ = lower + "_";
    else if (!has_word("info debug warning", lower))
      words_.push_back(std::move(lower));
  }

  void add_number(std::string_view text) {
    const bool is_axis = axis_kind_of(words_.back()) && words_.size() == 1;
    if (is_axis) text = text.substr(0, text.find('/'));
    for (const std::string_view unit : {"%", "ms", "us", "s"})
      if (text.ends_with(unit)) text.remove_suffix(unit.size());
    // Times such as 10:30 and numbers such as 16,384 continue.
    const std::string_view rest = cursor_.rest();
    if (!table_number(text) || (rest.size() > 1 && is_digit(rest[1]) && !is_whitespace(rest[0])))
      return;
    if (assignment_ == '=' && words_.size() > max_name_words) words_ = {words_.back()};
    if (words_.size() > max_name_words) return;
    std::string name = joined(words_, "_");
    if (!is_axis && !has_word("lr learning_rate time", name) && !name.starts_with(split_))
      name.insert(0, split_);
    if (std::ranges::count(numbers, name, &NamedNumber::name) == 0)
      numbers.push_back({std::move(name), text, assignment_ != 0});
  }

  void start_name() {
    words_.clear();
    assignment_ = 0;
  }

  TextCursor cursor_;
  std::vector<std::string> words_;
  std::string split_;  ///< "val_" after the word "val", for the rest of the line
  char assignment_ = 0;
};

/// `epoch` carries over to later lines, because Keras prints it on a line of its own.
void add_log_line(std::string_view line, MetricSeries& series, std::optional<TableField>& epoch) {
  if (line.size() > max_log_line_bytes) return;
  std::vector<TableField> fields;
  for (const NamedNumber& each : LogLine(line).numbers) {
    const std::optional<std::size_t> number = series.number_of(each.name, true);
    if (number && each.name == "epoch")
      epoch = {*number, std::string(each.text)};
    else if (number)
      fields.push_back({*number, std::string(each.text)});
  }
  if (fields.empty()) return;
  if (epoch) fields.insert(fields.begin(), *epoch);
  series.add_row(fields);
}

}  // namespace

Result<MetricsReading> read_log_metrics(const MetricsSource& source) {
  MetricSeries series;
  std::optional<TableField> epoch;
  const std::uint64_t size = source.size_bytes;
  const std::uint64_t start = size > source.max_parsed_bytes ? size - source.part_bytes() : 0;
  std::string line;
  bool is_cut = start > 0;
  for (std::uint64_t offset = start; offset < size; offset += log_block_bytes) {
    const Result<std::string> block = source.read(offset, std::min(log_block_bytes, size - offset));
    if (!block.ok()) return block.error();
    for (const char c : block.value()) {
      // The omitted middle of a long log reads as NUL bytes.
      is_cut = is_cut || c == '\0';
      if (c != '\n' && c != '\r') {
        if (line.size() <= max_log_line_bytes) line += c;
        continue;
      }
      if (!std::exchange(is_cut, false)) add_log_line(line, series, epoch);
      line.clear();
    }
  }
  if (!source.is_growing && !is_cut) add_log_line(line, series, epoch);
  MetricsReading reading{.is_partial = start > 0};
  if (start > 0) reading.notes.push_back(partial_reading_note(source));
  Result<std::vector<wire::MetricValue>> values = series.finish(reading.notes);
  if (!values.ok()) return std::move(values).error();
  reading.values = std::move(values).value();
  return reading;
}

}  // namespace gpl::views
