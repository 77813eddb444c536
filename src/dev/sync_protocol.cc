#include "dev/sync_protocol.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/folder.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::dev {

Result<std::string> content_at(int directory, const std::string& path) {
  const auto failure = [] { return posix::io_error("cannot read it"); };
  struct stat status {};
  if (::fstatat(directory, path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) {
    if (errno == ENOENT || errno == ENOTDIR) return std::string();
    return failure();
  }
  if (S_ISDIR(status.st_mode)) return std::string("d");
  if (S_ISLNK(status.st_mode))
    return "l" +
           artifact::digest_of(artifact::read_link(directory, path.c_str()).value_or("")).hex();
  if (!S_ISREG(status.st_mode)) return Error{Code::io, "it is not a regular file"};
  const posix::Fd file(
      ::openat(directory, path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  std::string hashes;
  for (bool has_more = true; has_more;) {
    const auto chunk =
        file.valid() ? posix::read_bytes(file.get(), artifact::chunk_size_bytes) : std::nullopt;
    if (!chunk) return failure();
    hashes += artifact::digest_of(*chunk).bytes();
    has_more = chunk->size() == artifact::chunk_size_bytes;
  }
  return ((status.st_mode & S_IXUSR) != 0 ? "x" : "f") + artifact::digest_of(hashes).hex();
}

void append_fields(std::string& text, std::initializer_list<std::string_view> fields) {
  for (const std::string_view field : fields) text.append(field).push_back('\0');
}

void FieldReader::fill() {
  constexpr std::size_t max_field_bytes = std::size_t{1} << 20U;
  buffer_.erase(0, std::exchange(position_, 0));
  std::array<char, 65536> piece;
  const ssize_t size = ::read(descriptor_, piece.data(), piece.size());
  is_ok_ = (size > 0 || (size < 0 && errno == EINTR)) && buffer_.size() <= max_field_bytes;
  if (size > 0) buffer_.append(piece.data(), static_cast<std::size_t>(size));
}

std::string FieldReader::field() {
  for (; is_ok_; fill())
    if (const std::size_t end = buffer_.find('\0', position_); end != buffer_.npos) {
      const std::size_t start = std::exchange(position_, end + 1);
      return buffer_.substr(start, end - start);
    }
  return "";
}

std::string FieldReader::bytes(std::size_t max_bytes) {
  while (is_ok_ && position_ == buffer_.size()) fill();
  std::string piece = is_ok_ ? buffer_.substr(position_, max_bytes) : "";
  position_ += piece.size();
  return piece;
}

std::string FieldReader::sized_bytes() {
  const std::size_t size = number_in<std::size_t>(field()).value_or(max_run_bytes + 1);
  if (size > max_run_bytes) is_ok_ = false;
  std::string all;
  while (is_ok_ && all.size() < size) all += bytes(size - all.size());
  return all;
}

}  // namespace gpl::dev
