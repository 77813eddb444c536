#include "gpl/views/metrics_file.h"

#include <sys/stat.h>

#include <algorithm>
#include <utility>

#include "gpl/artifact/extendable_file.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/core/out_of_memory.h"
#include "gpl/core/text.h"
#include "views/readers/metrics_formats.h"

namespace gpl::views {
namespace {

constexpr std::ptrdiff_t max_metrics_notes = 3;

/// A CSV row that was cut within its last cell looks complete. Requires a file that is not empty.
bool ends_inside_number(const MetricsSource& source) {
  const std::string last = source.read(source.size_bytes - 1, 1).value_or("");
  return last.find_first_of("0123456789.,") == 0;
}

wire::TaskMetrics unreadable_metrics(const MetricsSource& source, const std::string& reason) {
  return {.path = source.path, .problem = source.path + ": " + reason};
}

Result<MetricsReading> read_any_metrics(const MetricsSource& source) {
  if (source.is_log) return read_log_metrics(source);
  const Result<std::string> start =
      source.read(0, std::min<std::uint64_t>(source.size_bytes, event_header_bytes));
  if (!start.ok()) return start.error();
  if (is_event_header(start.value())) return read_event_metrics(source);
  Result<MetricsReading> read = read_text_metrics(source);
  if (read.ok() && !read.value().values.empty() && ends_inside_number(source))
    read.value().notes.emplace_back("the last line has no line end, and may be incomplete");
  return read;
}

}  // namespace

std::string partial_reading_note(const MetricsSource& source) {
  return "best values, and metrics that its last " + format_memory_size(source.part_bytes()) +
         " lack, were not searched for" +
         (source.size_bytes <= max_parsed_metrics_bytes ? " in time. Repeat the command" : "");
}

wire::TaskMetrics read_metrics(const MetricsSource& source) {
  Result<MetricsReading> read = unless_out_of_memory([&] { return read_any_metrics(source); });
  if (!read.ok()) return unreadable_metrics(source, read.error().message);
  wire::TaskMetrics metrics{.path = source.path, .values = std::move(read.value().values)};
  if (read.value().is_partial && !source.needs_curves)
    for (wire::MetricValue& value : metrics.values) value = {value.name, value.text};
  const std::vector<std::string>& notes = read.value().notes;
  if (const auto shown = std::min(std::ssize(notes), max_metrics_notes); shown > 0)
    metrics.note = source.path + ": " + joined({notes.end() - shown, notes.end()}, "; ");
  return metrics;
}

wire::TaskMetrics read_chunked_metrics(
    MetricsSource source,
    const std::function<Result<std::string>(std::uint64_t index)>& read_chunk) {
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
  return read_metrics(source);
}

wire::TaskMetrics read_metrics_file(int file, MetricsSource source, const std::string& hash) {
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
    return read_chunked_metrics(std::move(source), read_chunk);
  }
  source.size_bytes = size_bytes;
  source.read = [file](std::uint64_t offset, std::uint64_t count) -> Result<std::string> {
    if (auto bytes = artifact::read_exactly(file, offset, count)) return *std::move(bytes);
    return Error{Code::io, "the read failed, or the file was truncated meanwhile"};
  };
  return read_metrics(source);
}

Status validate_metrics_pattern(const std::string& pattern) {
  if (pattern.size() > wire::AskTasks::max_pattern_bytes)
    return Error{Code::invalid, "the name of the metrics file exceeds 1024 bytes"};
  if (pattern.starts_with('/') || std::ranges::count(split(pattern, '/'), "..") > 0)
    return Error{Code::invalid, "the metrics file " + in_quotes(pattern) +
                                    " must be a relative path inside the job's directory"};
  return success();
}

}  // namespace gpl::views
