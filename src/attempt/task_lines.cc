#include "gpl/attempt/task_lines.h"

#include <fcntl.h>
#include <unistd.h>

#include <optional>

#include "gpl/core/bytes.h"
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

}  // namespace gpl::attempt
