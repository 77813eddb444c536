#include "attempt/keeper/journaled_output.h"

#include <fcntl.h>
#include <unistd.h>

#include "gpl/attempt/kept_output.h"
#include "gpl/core/bytes.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t packed_length_bytes = 4;
constexpr std::array<const char*, 3> packed_files{"stdout", "stderr", "times"};

void restore_file(int directory, const char* name, std::string_view content) {
  const Result<std::string> found = posix::read_file_at(directory, name, content.size());
  if (found.ok() && found.value() == content) return;
  const posix::Fd file(
      ::openat(directory, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600));
  // After a failure, readers report the short file, and the next keeper tries again.
  if (file.valid()) (void)posix::write_all(file.get(), content);
}

}  // namespace

StreamSizes restore_journaled_files(int directory, std::string_view packed) {
  StreamSizes sizes{};
  // Nothing was skipped, but a power failure can have left that file unreadable.
  if (directory >= 0 && !read_skipped(directory).ok()) ::unlinkat(directory, "skipped", 0);
  for (std::size_t i = 0; i < packed_files.size() && packed.size() >= packed_length_bytes; ++i) {
    const std::string_view content =
        packed.substr(packed_length_bytes, read_le(packed, 0, packed_length_bytes));
    packed.remove_prefix(packed_length_bytes + content.size());
    if (i < sizes.size()) sizes[i] = content.size();
    if (directory >= 0) restore_file(directory, packed_files[i], content);
  }
  return sizes;
}

}  // namespace gpl::attempt
