#include "gpl/views/metrics_file.h"

#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "gpl/artifact/extendable_file.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/core/out_of_memory.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/views/table_reader.h"

namespace gpl::views {
namespace {

constexpr std::uint64_t first_window_bytes = 2048;
constexpr std::uint64_t max_window_bytes = 1U << 20U;
constexpr std::uint64_t max_whole_file_bytes = 16U << 20U;
constexpr std::size_t max_metric_record_bytes = 32U << 10U;
constexpr std::size_t max_metric_text_bytes = 200;
constexpr std::size_t max_merged_records = 8;
constexpr std::size_t max_sparse_records = 1000;
constexpr std::ptrdiff_t max_metrics_notes = 3;

using MetricTexts = std::map<std::size_t, std::string>;  ///< by column

/// The parts of a table that a request needs.
struct MetricsTable : Table {
  std::vector<TableRecord> records;  ///< the first one, and the last ones
  std::vector<MetricTexts> points;
};

/// A later value replaces an earlier one. One byte beyond the limit shows that a text was cut.
void merge_record(const TableRecord& record, MetricTexts& texts) {
  for (const TableField& field : record.fields)
    if (!field.is_null) texts[field.column].assign(field.text, 0, max_metric_text_bytes + 1);
}

const TableField* find_step(const MetricsTable& table, const TableRecord& record) {
  for (const TableField& field : record.fields)
    if (!field.is_null && table.columns[field.column] == "step") return &field;
  return nullptr;
}

/// Loggers such as Lightning's write the training and validation metrics of one step as separate
/// records. Returns the position of the first record of the last step. Requires a record.
std::size_t start_of_last_step(const MetricsTable& table) {
  std::size_t first = table.records.size() - 1;
  const TableField* step = find_step(table, table.records.back());
  for (; step != nullptr && first > 0 && table.records.size() - first < max_merged_records;
       --first) {
    const TableField* earlier = find_step(table, table.records[first - 1]);
    if (earlier == nullptr || earlier->text != step->text) break;
  }
  return first;
}

struct EarlierValues {
  std::vector<TableField> fields = {};
  std::size_t first_searched = 0;  ///< the position of the earliest record that was needed
};

/// Lightning's CSV has rows for training, validation and testing, each with the others' cells
/// empty. Finds values for the empty cells of the last step in the newest row of each other kind.
/// Requires a record.
EarlierValues find_earlier_values(const MetricsTable& table) {
  const std::size_t last_step = start_of_last_step(table);
  EarlierValues found{.first_searched = last_step};
  if (find_step(table, table.records.back()) == nullptr) return found;
  std::set<std::size_t> missing;
  for (const TableField& field : table.records.back().fields)
    if (field.is_null && field.text.empty()) missing.insert(field.column);
  std::set<std::vector<std::size_t>> later_kinds;
  const std::size_t total = table.records.size();
  for (std::size_t i = total; !missing.empty() && i-- > 0 && total - i <= max_sparse_records;) {
    found.first_searched = std::min(i, last_step);
    std::vector<std::size_t> kind;
    std::vector<TableField> values;
    for (const TableField& field : table.records[i].fields) {
      if (field.is_null) continue;
      kind.push_back(field.column);
      if (missing.erase(field.column) > 0) values.push_back(field);
    }
    // pandas writes NaN as an empty cell. A run that diverged must not keep its last good value.
    const auto supersedes = [&](const auto& later) { return std::ranges::includes(kind, later); };
    if (i < last_step && !values.empty() && std::ranges::none_of(later_kinds, supersedes))
      found.fields.insert(found.fields.end(), values.begin(), values.end());
    later_kinds.insert(std::move(kind));
  }
  return found;
}

/// Fills the last record's empty cells, and adds a note. Requires a record.
void add_earlier_values(MetricsTable& table) {
  const EarlierValues earlier = find_earlier_values(table);
  if (earlier.fields.empty()) return;
  // A CSV record has a field for each column up to its last one.
  for (const TableField& field : earlier.fields) table.records.back().fields[field.column] = field;
  table.notes.push_back("metrics that the last step lacks, such as " +
                        in_quotes(table.columns[earlier.fields.front().column]) +
                        ", are from earlier steps");
}

/// Whether there are two columns, of which the first has no numbers.
bool has_name_value_rows(const MetricsTable& table) {
  return table.columns.size() == 2 &&
         std::ranges::none_of(table.records, [](const TableRecord& record) {
           return record.fields.empty() || record.fields[0].is_null ||
                  table_number(record.fields[0].text);
         });
}

/// Whether a row such as "loss,0.25" was taken for the header.
bool lacks_metrics_header(const MetricsTable& table) {
  if (!has_name_value_rows(table)) return false;
  std::string value = table.columns[1];
  std::ranges::replace(value, ',', '.');
  return table_number(value).has_value();
}

bool is_summary_label(std::string text) {
  for (char& c : text) c = to_lower(c);
  return std::ranges::count(split("mean average avg median std sum total best done", ' '), text) >
         0;
}

/// Adds notes on a title or a summary that has as many cells as a record. Requires a record.
void note_doubtful_rows(MetricsTable& table) {
  if (table.records.size() < 2) return;
  const auto is_number = [](const TableField& field) {
    return table_number(field.text).has_value();
  };
  const std::vector<TableField>& first = table.records.front().fields;
  const std::vector<TableField>& last = table.records.back().fields;
  if (first.size() == table.columns.size() && std::ranges::none_of(first, is_number) &&
      std::ranges::none_of(first, &TableField::is_null) && std::ranges::any_of(last, is_number))
    table.notes.emplace_back(
        "the first record has no numbers. If it is the header, put an empty row above it");
  if (first[0].column == last[0].column && is_number(first[0]) && !last[0].is_null &&
      !is_number(last[0]))
    table.notes.push_back("the last record starts with " + in_quotes(last[0].text) +
                          " instead of a number, and may be a summary");
  else if (std::ranges::any_of(first, is_number) && std::ranges::none_of(last, is_number))
    table.notes.emplace_back("the last record has no numbers, and may be a summary");
  else if (is_summary_label(last[0].text) && last[0].text != first[0].text)
    table.notes.push_back("the last record starts with " + in_quotes(last[0].text) +
                          ", and may be a summary");
  else if (has_name_value_rows(table) && last[0].text != first[0].text)
    table.notes.push_back("only the last record, " + in_quotes(last[0].text) +
                          ", counts. Each metric needs its own column");
}

std::string_view through_last_line_end(std::string_view text) {
  return text.substr(0, text.rfind('\n') + 1);
}

std::string_view after_first_line_end(std::string_view text) {
  const std::size_t end = text.find('\n');
  return end == std::string_view::npos ? std::string_view() : text.substr(end + 1);
}

/// Whether no record continues over a line end, so that any lines can be left out.
bool has_one_record_per_line(std::string_view text) {
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  if (is_utf16(text) || trimmed(text).starts_with('[')) return false;
  for (text = through_last_line_end(text); !text.empty(); text = after_first_line_end(text)) {
    const std::string_view line = trimmed(text.substr(0, text.find('\n')));
    if (line.starts_with('{') ? !line.ends_with('}') : std::ranges::count(line, '"') % 2 != 0)
      return false;
  }
  return true;
}

Result<MetricsTable> read_metrics_table(std::string text, const MetricsSource& source,
                                        std::uint32_t points) {
  MetricsTable kept;
  std::size_t seen = 0;
  std::size_t tail = max_sparse_records;
  const auto keep = [&](const Table& table, TableRecord& record) {
    const std::size_t total = table.record_count;
    // Only `find_earlier_values` and `has_name_value_rows` look far back.
    if (seen == 0 && table.columns.size() > 2 && std::ranges::count(table.columns, "step") == 0)
      tail = 1;
    if (points > 0) {
      // Each point merges its share of the records, so that a rarely logged metric is not skipped.
      if (seen == total * kept.points.size() / std::min<std::size_t>(points, total))
        kept.points.emplace_back();
      merge_record(record, kept.points.back());
    }
    if (++seen == 1 || total - seen <= tail) kept.records.push_back(std::move(record));
  };
  Result<Table> read =
      read_table(std::move(text), {.allows_cut_end = true, .is_growing = source.is_growing}, keep);
  if (!read.ok()) return std::move(read).error();
  static_cast<Table&>(kept) = std::move(read).value();
  return kept;
}

/// Returns the distinct lines after `offset` that name one of the columns and have no number.
Result<std::string> find_later_headers(const MetricsSource& source, std::uint64_t offset,
                                       const MetricsTable& head) {
  constexpr std::size_t max_lines = 64;
  const auto names_a_column = [&](std::string_view line) {
    return std::ranges::any_of(
        head.columns, [&](const std::string& name) { return line.find(name) != line.npos; });
  };
  const auto starts_number = [](char before, char c) {
    return is_digit(c) && std::string_view(",;\t\"").find(before) != std::string_view::npos;
  };
  std::set<std::string> found;
  while (offset < source.size_bytes) {
    const auto bytes = source.read(offset, std::min(max_window_bytes, source.size_bytes - offset));
    if (!bytes.ok()) return bytes.error();
    const std::string_view lines = through_last_line_end(bytes.value());
    offset += lines.empty() ? bytes.value().size() : lines.size();
    for (const std::string_view line : split_lines(lines))
      if (!line.empty() && !is_digit(line[0]) &&
          std::ranges::adjacent_find(line, starts_number) == line.end() && names_a_column(line))
        found.emplace(line);
    if (found.size() > max_lines) return Error{Code::too_large, "too many lines resemble a header"};
  }
  return joined({found.begin(), found.end()}, "\n") + "\n";
}

/// Parses the lines in evenly spaced windows, of which the first and the last are at the ends of
/// the file. Returns nothing if they do not certainly have the header and the last step.
std::optional<MetricsTable> read_windows(const MetricsSource& source, std::uint32_t points,
                                         std::uint64_t window_bytes) {
  const std::uint64_t count = std::max(points, 2U);
  const std::uint64_t last_offset = source.size_bytes - window_bytes;
  std::string text;
  for (std::uint64_t i = 0; i + 1 < count; ++i) {
    const Result<std::string> bytes = source.read(last_offset / (count - 1) * i, window_bytes);
    if (!bytes.ok()) return std::nullopt;
    text += through_last_line_end(i == 0 ? bytes.value() : after_first_line_end(bytes.value()));
    if (i > 0) continue;
    const Result<MetricsTable> head = read_metrics_table(text, source, 0);
    if (!head.ok() || head.value().records.size() < 2) return std::nullopt;
    if (trimmed(text).starts_with('{') || text.starts_with("\xEF\xBB\xBF{")) continue;
    const Result<std::string> headers = find_later_headers(source, text.size(), head.value());
    if (!headers.ok()) return std::nullopt;
    text += headers.value();
  }
  const auto lines_before_tail = static_cast<std::size_t>(std::ranges::count(text, '\n'));
  const Result<std::string> tail = source.read(last_offset, window_bytes);
  if (!tail.ok()) return std::nullopt;
  text += after_first_line_end(tail.value());
  if (!has_one_record_per_line(text)) return std::nullopt;
  Result<MetricsTable> read = read_metrics_table(std::move(text), source, points);
  if (!read.ok() || read.value().records.empty()) return std::nullopt;
  MetricsTable& table = read.value();
  const std::size_t first = start_of_last_step(table);
  if (first == 0 || table.records[first - 1].line <= lines_before_tail) return std::nullopt;
  if (count == 2 &&
      table.records[find_earlier_values(table).first_searched].line <= lines_before_tail) {
    if (window_bytes < max_window_bytes) return std::nullopt;
    // A record before the gap may not be the newest of its kind.
    std::erase_if(table.records,
                  [&](const TableRecord& record) { return record.line <= lines_before_tail; });
  }
  // The notes have the line numbers of the excerpt.
  if (!table.notes.empty()) table.notes = {"some lines were skipped or converted"};
  return std::move(table);
}

Result<MetricsTable> read_needed_records(const MetricsSource& source, std::uint32_t points) {
  const std::uint64_t count = std::max(points, 2U);
  for (std::uint64_t bytes = first_window_bytes;
       bytes <= max_window_bytes &&
       2 * count * bytes < std::min(source.size_bytes, 2 * max_whole_file_bytes);
       bytes *= 8)
    if (std::optional<MetricsTable> table = read_windows(source, points, bytes))
      return *std::move(table);
  if (source.size_bytes > max_whole_file_bytes)
    return Error{Code::too_large,
                 "a file over 16 MiB must be readable UTF-8 with one valid record on each line"};
  Result<std::string> bytes = source.read(0, source.size_bytes);
  if (!bytes.ok()) return std::move(bytes).error();
  return read_metrics_table(std::move(bytes).value(), source, points);
}

Result<wire::MetricRecord> make_metric_record(const Table& table, const MetricTexts& texts) {
  wire::MetricRecord record;
  record.reserve(texts.size());
  std::size_t bytes = 0;
  for (const auto& [column, text] : texts) {
    record.push_back({table.columns[column], text.substr(0, max_metric_text_bytes)});
    if (text.size() > max_metric_text_bytes) record.back().text += "...";
    bytes += record.back().name.size() + record.back().text.size();
  }
  if (bytes > max_metric_record_bytes)
    return Error{Code::too_large, "the names and values of a record exceed 32 KiB"};
  return record;
}

/// A CSV row that was cut within its last cell looks complete. Requires a file that is not empty.
bool ends_inside_number(const MetricsSource& source) {
  const std::string last = source.read(source.size_bytes - 1, 1).value_or("");
  return last.find_first_of("0123456789.,") == 0;
}

wire::TaskMetrics unreadable_metrics(const MetricsSource& source, const std::string& reason) {
  return {.path = source.path, .problem = source.path + ": " + reason};
}

}  // namespace

wire::TaskMetrics read_metrics(const MetricsSource& source, std::uint32_t points) {
  Result<MetricsTable> read =
      unless_out_of_memory([&] { return read_needed_records(source, points); });
  if (!read.ok()) return unreadable_metrics(source, read.error().message);
  MetricsTable& table = read.value();
  if (lacks_metrics_header(table))
    return unreadable_metrics(source,
                              "it has name,value rows and no header. Write the names in one row "
                              "and the values in the next");
  if (points == 0 && !table.records.empty()) {
    add_earlier_values(table);
    note_doubtful_rows(table);
    MetricTexts& last = table.points.emplace_back();
    for (std::size_t i = start_of_last_step(table); i < table.records.size(); ++i)
      merge_record(table.records[i], last);
  }
  wire::TaskMetrics metrics{.path = source.path};
  if (!table.records.empty() && ends_inside_number(source))
    table.notes.emplace_back("the last line has no line end, and may be incomplete");
  const auto shown = std::min(std::ssize(table.notes), max_metrics_notes);
  if (shown > 0)
    metrics.note =
        source.path + ": " + joined({table.notes.end() - shown, table.notes.end()}, "; ");
  for (const MetricTexts& texts : table.points) {
    Result<wire::MetricRecord> record = make_metric_record(table, texts);
    if (!record.ok()) return unreadable_metrics(source, record.error().message);
    if (points > 0)
      std::erase_if(record.value(),
                    [](const wire::MetricValue& value) { return !table_number(value.text); });
    metrics.records.push_back(std::move(record).value());
  }
  return metrics;
}

wire::TaskMetrics read_chunked_metrics(
    MetricsSource source, const std::function<Result<std::string>(std::uint64_t index)>& read_chunk,
    std::uint32_t points) {
  std::optional<std::uint64_t> cached_index;
  std::string cached;
  source.read = [&](std::uint64_t offset, std::uint64_t count) -> Result<std::string> {
    std::string bytes;
    while (bytes.size() < count) {
      const std::uint64_t index = (offset + bytes.size()) / artifact::chunk_size_bytes;
      const std::uint64_t start = (offset + bytes.size()) % artifact::chunk_size_bytes;
      if (index != cached_index) {
        Result<std::string> chunk = read_chunk(index);
        if (!chunk.ok()) return chunk.error();
        cached = std::move(chunk).value();
        cached_index = index;
      }
      if (start >= cached.size()) return Error{Code::io, "the stored file is truncated"};
      bytes.append(cached, start, count - bytes.size());
    }
    return bytes;
  };
  return read_metrics(source, points);
}

wire::TaskMetrics read_metrics_file(int file, MetricsSource source, const std::string& hash,
                                    std::uint32_t points) {
  struct stat status = {};
  if (::fstat(file, &status) != 0 || !S_ISREG(status.st_mode))
    return unreadable_metrics(source, "it is missing, unreadable or not a regular file");
  const auto size_bytes = static_cast<std::uint64_t>(status.st_size);
  if (!hash.empty()) {
    const Error damaged{Code::io, "the stored file is damaged"};
    if (size_bytes != source.size_bytes) return unreadable_metrics(source, damaged.message);
    const auto read_chunk = [&](std::uint64_t index) -> Result<std::string> {
      auto bytes = artifact::read_exactly(file, index * artifact::chunk_size_bytes,
                                          artifact::chunk_size_at(size_bytes, index));
      if (!bytes || artifact::digest_of(*bytes) != artifact::chunk_id_at(hash, index))
        return damaged;
      return *std::move(bytes);
    };
    return read_chunked_metrics(std::move(source), read_chunk, points);
  }
  source.size_bytes = size_bytes;
  source.read = [file](std::uint64_t offset, std::uint64_t count) -> Result<std::string> {
    if (auto bytes = artifact::read_exactly(file, offset, count)) return *std::move(bytes);
    return Error{Code::io, "the read failed, or the file was truncated meanwhile"};
  };
  return read_metrics(source, points);
}

Status validate_metrics_pattern(const std::string& pattern) {
  if (pattern.size() > wire::AskTasks::max_pattern_bytes)
    return Error{Code::invalid, "the name of the metrics file exceeds 1024 bytes"};
  if (pattern.starts_with('/') || std::ranges::count(split(pattern, '/'), "..") > 0)
    return Error{Code::invalid, "the metrics file " + in_quotes(pattern) +
                                    " must be a relative path inside the job's directory"};
  return success();
}

std::string format_ambiguous_metrics(const std::string& one, const std::string& other) {
  return "several files match, such as " + one + " and " + other + ". Name only one";
}

}  // namespace gpl::views
