// Chooses the parts of a text file to parse, and passes them to MetricRows one block at a time.
#include <algorithm>
#include <set>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "views/readers/metric_rows.h"
#include "views/readers/metrics_formats.h"

namespace gpl::views {
namespace {

constexpr std::uint64_t first_head_bytes = 2048;
constexpr std::uint64_t text_block_bytes = 1U << 20U;
constexpr std::uint64_t max_whole_file_bytes = 16U << 20U;

std::string_view through_last_line_end(std::string_view text) {
  return text.substr(0, text.rfind('\n') + 1);
}

std::string_view after_first_line_end(std::string_view text) {
  const std::size_t end = text.find('\n');
  return end == std::string_view::npos ? std::string_view() : text.substr(end + 1);
}

/// Whether no record continues over a line end, so that any lines can be left out.
bool has_one_record_per_line(std::string_view text) {
  for (text = through_last_line_end(text); !text.empty(); text = after_first_line_end(text)) {
    const std::string_view line = trimmed(text.substr(0, text.find('\n')));
    if (line.starts_with('{') ? !line.ends_with('}') : std::ranges::count(line, '"') % 2 != 0)
      return false;
  }
  return true;
}

Result<Table> check_table(std::string text) {
  return read_table(std::move(text), {.allows_cut_end = true}, [](const Table&, TableRecord&) {});
}

Result<MetricsReading> finish_reading(MetricRows& rows, const Table& table,
                                      std::vector<std::string> notes, bool is_partial = false) {
  Result<std::vector<wire::MetricValue>> values = rows.finish(table, notes);
  if (!values.ok()) return std::move(values).error();
  return MetricsReading{std::move(values).value(), std::move(notes), is_partial};
}

Result<MetricsReading> read_whole_text(const MetricsSource& source) {
  if (source.size_bytes > max_whole_file_bytes)
    return Error{Code::too_large,
                 "a file over 16 MiB must be readable UTF-8 with one valid record on each line"};
  Result<std::string> bytes = source.read(0, source.size_bytes);
  if (!bytes.ok()) return std::move(bytes).error();
  MetricRows rows;
  const Result<Table> table =
      read_table(std::move(bytes).value(),
                 {.allows_cut_end = true,
                  .is_growing = source.is_growing,
                  .keeps_bare_rows = true,
                  .checks_first = false},
                 [&](const Table& so_far, TableRecord& record) { rows.add(so_far, record); });
  if (!table.ok()) return table.error();
  return finish_reading(rows, table.value(), table.value().notes);
}

/// The first lines of a file. They precede each block, which then has the same header and dialect.
struct TextHead {
  std::string text;
  Table table;
  std::size_t lines = 0;
};

/// Returns nothing for a small file, and for one whose records span lines.
std::optional<TextHead> read_text_head(const MetricsSource& source) {
  for (std::uint64_t size = first_head_bytes;
       size <= text_block_bytes && 4 * size < source.size_bytes; size *= 8) {
    const std::string text(through_last_line_end(source.read(0, size).value_or("")));
    const std::string decoded = decode_text(text).value_or("");
    if (is_utf16(text) || trimmed(decoded).starts_with('[') || !has_one_record_per_line(decoded))
      break;
    if (Result<Table> table = check_table(text); table.ok() && table.value().record_count >= 2)
      return TextHead{text, std::move(table).value(), split_lines(decoded).size()};
  }
  return std::nullopt;
}

/// Whether a CSV file keeps its columns. Only lines that name one and have no number are parsed.
bool keeps_its_header(const MetricsSource& source, const TextHead& head) {
  constexpr std::size_t max_lines = 64;
  const auto names_a_column = [&](std::string_view line) {
    return std::ranges::any_of(
        head.table.columns, [&](const std::string& name) { return line.find(name) != line.npos; });
  };
  const auto starts_number = [](char before, char c) {
    return is_digit(c) && std::string_view(",;\t\"").find(before) != std::string_view::npos;
  };
  std::set<std::string> found;
  for (std::uint64_t offset = head.text.size(); offset < source.size_bytes;) {
    const auto bytes = source.read(offset, std::min(text_block_bytes, source.size_bytes - offset));
    if (!bytes.ok()) return false;
    const std::string_view lines = through_last_line_end(bytes.value());
    offset += lines.empty() ? bytes.value().size() : lines.size();
    for (const std::string_view line : split_lines(lines))
      if (!line.empty() && !is_digit(line[0]) &&
          std::ranges::adjacent_find(line, starts_number) == line.end() && names_a_column(line))
        found.emplace(line);
    if (found.size() > max_lines) return false;
  }
  return check_table(head.text + joined({found.begin(), found.end()}, "\n") + "\n").ok();
}

/// Parses ranges of a file with one record on each line, in order.
class LineScan {
 public:
  /// A killed writer leaves half a line, or NUL bytes, which its successor continues.
  enum class BadLines { fail, skip };

  LineScan(const MetricsSource& source, const TextHead& head, BadLines bad)
      : source_(source), head_(head), skips_(bad == BadLines::skip) {}

  /// Adds the whole lines between the offsets. Returns false if they cannot be read or parsed.
  bool add_range(std::uint64_t start, std::uint64_t end) {
    bool is_inside_line = start > head_.text.size();
    includes_head_ = !is_inside_line;
    for (std::uint64_t offset = is_inside_line ? start - 1 : head_.text.size(); offset < end;) {
      const std::uint64_t size = std::min(text_block_bytes, end - offset);
      const Result<std::string> bytes = source_.read(offset, size);
      if (!bytes.ok()) return false;
      std::string_view lines = bytes.value();
      if (offset + size < source_.size_bytes) lines = through_last_line_end(lines);
      if (lines.empty()) return offset + size == end;
      offset += lines.size();
      if (std::exchange(is_inside_line, false)) lines = after_first_line_end(lines);
      if (!add_lines(lines, source_.size_bytes - offset)) return false;
    }
    return true;
  }

  const MetricSeries& series() { return rows_.series(); }

  /// `omission` is the note on lines that were not added.
  Result<MetricsReading> finish(const std::string& omission = "") {
    std::vector<std::string> notes = notes_;
    if (!omission.empty()) notes.push_back(omission);
    if (skipped_ > 0) notes.push_back("skipped " + counted(skipped_, "invalid line"));
    return finish_reading(rows_, head_.table, std::move(notes), !omission.empty());
  }

 private:
  /// Finds invalid lines by bisection. One near the end may hold the last values, and is an error.
  bool add_lines(std::string_view lines, std::uint64_t bytes_after) {
    constexpr std::size_t max_skipped_lines = 100;
    if (parse(lines, bytes_after == 0)) return true;
    if (!skips_) return false;
    std::size_t middle = through_last_line_end(lines.substr(0, lines.size() / 2)).size();
    if (middle == 0) middle = lines.size() - after_first_line_end(lines).size();
    if (middle == lines.size()) {
      rows_.series().forget_named_in(lines);
      return bytes_after >= first_head_bytes && ++skipped_ <= max_skipped_lines;
    }
    return add_lines(lines.substr(0, middle), bytes_after + lines.size() - middle) &&
           add_lines(lines.substr(middle), bytes_after);
  }

  bool parse(std::string_view lines, bool is_last) {
    if (!head_.table.is_json && !has_one_record_per_line(lines)) return false;
    rows_.start_table();
    const Result<Table> table =
        read_table(head_.text + std::string(lines),
                   {.allows_cut_end = is_last,
                    .is_growing = is_last && source_.is_growing,
                    .keeps_bare_rows = true,
                    .checks_first = skips_},
                   [&](const Table& so_far, TableRecord& record) {
                     const bool is_in_head = record.line <= head_.lines;
                     if (!is_in_head || !has_parsed_)
                       rows_.add(so_far, record, is_in_head && !includes_head_);
                   });
    if (!table.ok()) return false;
    // The notes of a block do not have the file's line numbers.
    if (!std::exchange(has_parsed_, true)) notes_ = head_.table.notes;
    if (table.value().notes != head_.table.notes) notes_ = {"some lines were skipped or converted"};
    return true;
  }

  const MetricsSource& source_;
  const TextHead& head_;
  MetricRows rows_;
  bool skips_;
  bool includes_head_ = false;
  bool has_parsed_ = false;
  std::size_t skipped_ = 0;
  std::vector<std::string> notes_;
};

using ScanResult = std::optional<Result<MetricsReading>>;  ///< nothing: some lines are invalid

/// Reads only the last step, of a file whose other lines are too many or too irregular.
ScanResult scan_last_step(const MetricsSource& source, const TextHead& head,
                          const std::string& reason) {
  constexpr std::size_t min_rows = 8;
  for (std::uint64_t tail = first_head_bytes; tail <= text_block_bytes; tail *= 8) {
    LineScan scan(source, head, LineScan::BadLines::fail);
    if (!scan.add_range(source.size_bytes - std::min(tail, source.size_bytes), source.size_bytes))
      break;
    if (scan.series().rows() >= min_rows)
      return scan.finish("only its last lines were read, because " + reason);
  }
  return std::nullopt;
}

/// Parses a file that is too large only at its end, or for curves in evenly spaced windows.
ScanResult scan_lines(const MetricsSource& source, const TextHead& head, LineScan::BadLines bad) {
  const std::uint64_t size = source.size_bytes;
  const bool is_whole = size <= source.max_parsed_bytes + head.text.size();
  const std::uint64_t windows = is_whole || !source.needs_curves ? 1 : 128;
  const std::uint64_t window_bytes = is_whole ? size : source.part_bytes() / windows;
  LineScan scan(source, head, bad);
  for (std::uint64_t i = 0; i < windows; ++i) {
    const std::uint64_t start =
        (size - window_bytes) * (windows > 1 ? i : 1) / std::max<std::uint64_t>(windows - 1, 1);
    if (!scan.add_range(start, start + window_bytes)) return std::nullopt;
  }
  if (scan.series().has_dropped_columns() || scan.series().rows() == 0) return std::nullopt;
  return scan.finish(is_whole ? "" : partial_reading_note(source));
}

}  // namespace

Result<MetricsReading> read_text_metrics(const MetricsSource& source) {
  const std::optional<TextHead> head = read_text_head(source);
  if (!head || (!head->table.is_json && !keeps_its_header(source, *head)))
    return read_whole_text(source);
  if (ScanResult strict = scan_lines(source, *head, LineScan::BadLines::fail))
    return *std::move(strict);
  // Later records may span lines. Otherwise this gives the error with its line number.
  Result<MetricsReading> whole = read_whole_text(source);
  if (whole.ok()) return whole;
  ScanResult partial = scan_lines(source, *head, LineScan::BadLines::skip);
  if (!partial) partial = scan_last_step(source, *head, whole.error().message);
  return partial.value_or(whole);
}

}  // namespace gpl::views
