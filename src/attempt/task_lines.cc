#include "gpl/attempt/task_lines.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>

#include "gpl/core/bytes.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t offset_bytes = line_offset_bytes;

}  // namespace

std::string encode_lines(const std::vector<std::string_view>& lines) {
  std::string bytes;
  std::uint64_t offset = (lines.size() + 1) * offset_bytes;
  append_le(bytes, offset, offset_bytes);
  for (const std::string_view line : lines) append_le(bytes, offset += line.size(), offset_bytes);
  for (const std::string_view line : lines) bytes += line;
  return bytes;
}

Result<std::string> read_line(const std::string& path, std::uint64_t number, int at) {
  const posix::Fd file = posix::open_job_path(at, path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  if (!file.valid()) return posix::io_error("cannot open the job's --each-line data");
  const auto read_at = [&](std::uint64_t offset, std::size_t bytes) -> std::optional<std::string> {
    if (::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0) return std::nullopt;
    return posix::read_bytes(file.get(), bytes);
  };
  const auto ends = read_at(number * offset_bytes, 2 * offset_bytes);
  if (!ends || ends->size() != 2 * offset_bytes)
    return Error{Code::not_found, "the job's --each-line data has no line for this task"};
  const std::uint64_t from = read_u64(*ends, 0);
  const std::uint64_t to = read_u64(*ends, offset_bytes);
  if (to < from || to - from > most_line_bytes)
    return Error{Code::invalid, "the job's --each-line data is damaged"};
  std::optional<std::string> line = read_at(from, to - from);
  if (!line || line->size() != to - from)
    return Error{Code::invalid, "the job's --each-line data is damaged"};
  return *std::move(line);
}

std::optional<std::string_view> line_at(std::string_view encoded, std::uint64_t number) {
  if (encoded.size() < offset_bytes ||
      number + 1 >= std::min<std::uint64_t>(read_u64(encoded, 0), encoded.size()) / offset_bytes)
    return std::nullopt;
  const std::uint64_t from = read_u64(encoded, number * offset_bytes);
  const std::uint64_t to = read_u64(encoded, (number + 1) * offset_bytes);
  if (from > to || to > encoded.size()) return std::nullopt;
  return encoded.substr(from, to - from);
}

GridValues line_values(LineUse use, std::string_view line) {
  switch (use) {
    case LineUse::file: {
      // A program must not take the path for an option.
      const std::filesystem::path path = (line.starts_with('-') ? "./" : "") + std::string(line);
      return {{"", path},
              {"name", path.filename()},
              {"stem", path.stem()},
              {"dir", path.has_parent_path() ? path.parent_path() : "."}};
    }
    case LineUse::chunk:
      return {{"first", std::string(line.substr(0, line.find('-')))},
              {"last", std::string(line.substr(line.find('-') + 1))}};
    case LineUse::argument:
      break;
  }
  return {};
}

Result<std::vector<std::string>> line_command(std::vector<std::string> command, LineUse use,
                                              std::string_view line) {
  const GridValues values = line_values(use, line);
  const auto is_used = [text = joined(command, " ")](const GridValue& value) {
    return has_placeholder(text, value.name);
  };
  if (use == LineUse::file && std::ranges::none_of(values, is_used)) command.emplace_back("{}");
  return task_command(std::move(command), values);
}

}  // namespace gpl::attempt
