#include "attempt/keeper/journal_file.h"

#include <unistd.h>

#include <cerrno>

#ifndef __clang_analyzer__  // it takes the library's check for null as a sign that there is one
#define XXH_INLINE_ALL
#endif
#include <xxhash.h>

#include "gpl/core/bytes.h"
#include "gpl/posix/error.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t checksum_bytes = 8;
constexpr std::size_t length_bytes = 4;
constexpr std::size_t head_bytes = length_bytes + checksum_bytes;

Status write_at(int file, std::string_view bytes, std::size_t at) {
  while (!bytes.empty()) {
    const ssize_t put = ::pwrite(file, bytes.data(), bytes.size(), static_cast<off_t>(at));
    if (put < 0 && errno == EINTR) continue;
    if (put <= 0)
      return posix::io_error("cannot write the journal of attempt outcomes",
                             put < 0 ? errno : ENOSPC);
    bytes.remove_prefix(static_cast<std::size_t>(put));
    at += static_cast<std::size_t>(put);
  }
  return success();
}

}  // namespace

std::uint64_t append_frame(std::string& to, std::string_view payload, std::uint64_t seed) {
  const std::uint64_t checksum = XXH64(payload.data(), payload.size(), seed);
  append_le(to, payload.size(), length_bytes);
  append_le(to, checksum, checksum_bytes);
  to += payload;
  return checksum;
}

std::optional<Frame> read_frame(std::string_view bytes, std::uint64_t seed) {
  if (bytes.size() < head_bytes) return std::nullopt;
  const std::uint64_t length = read_le(bytes, 0, length_bytes);
  if (length == 0 || length > bytes.size() - head_bytes) return std::nullopt;
  const std::string_view payload = bytes.substr(head_bytes, length);
  const std::uint64_t checksum = read_u64(bytes, length_bytes);
  if (XXH64(payload.data(), payload.size(), seed) != checksum) return std::nullopt;
  return Frame{payload, checksum, head_bytes + payload.size()};
}

Status JournalFile::make_room(std::size_t bytes) {
  if (has_room(bytes)) return success();
  const std::size_t wanted = (end + bytes + size_step - 1) / size_step * size_step;
  // The size changes in one step, because a reader takes any other size for damage.
  if (::ftruncate(descriptor.get(), static_cast<off_t>(wanted)) != 0)
    return posix::io_error("cannot extend the journal of attempt outcomes");
  Status written = write_at(descriptor.get(), std::string(wanted - size, '\0'), size);
  if (written.ok())
    size = wanted;
  else
    (void)!::ftruncate(descriptor.get(), static_cast<off_t>(size));
  return written;
}

Status JournalFile::append(const std::vector<std::string_view>& payloads) {
  std::string frames;
  std::uint64_t last = checksum;
  for (const std::string_view payload : payloads) last = append_frame(frames, payload, last);
  Status written = write_at(descriptor.get(), frames, end);
  if (!written.ok()) return written;
  end += frames.size();
  checksum = last;
  return written;
}

std::size_t JournalFile::frame_bytes(std::string_view payload) {
  return head_bytes + payload.size();
}

}  // namespace gpl::attempt
