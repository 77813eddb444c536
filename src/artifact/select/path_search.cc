#include "gpl/artifact/path_search.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#include <algorithm>
#include <cstring>
#include <memory>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"

namespace gpl::artifact {
namespace {

constexpr std::size_t search_piece_bytes = std::size_t{2} << 20U;
constexpr std::size_t max_unpacked_bytes = std::size_t{8} << 20U;

bool continues_name(char c) { return is_alphanumeric(c) || c == '-' || c == '_'; }

/// A copy that is not mounted has the project's path below an attempt's directory.
bool ends_with_attempt(std::string_view text) {
  const std::size_t name = text.find_last_not_of("0123456789.") + 1;
  return text.ends_with("/work") || text.substr(0, name).ends_with("/.at-");
}

std::string unpack_zstd_start(std::string_view bytes) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                     ZSTD_freeDCtx);
  std::string content(max_unpacked_bytes, '\0');
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  ZSTD_outBuffer out{content.data(), content.size(), 0};
  while (context && in.pos < in.size && out.pos < out.size &&
         ZSTD_isError(ZSTD_decompressStream(context.get(), &out, &in)) == 0) {
  }
  content.resize(out.pos);
  return content;
}

std::string unpack_gzip_start(std::string_view bytes) {
  posix::ToolRun gzip(
      {{"/bin/sh", "-c", "gzip -dc | head -c " + std::to_string(max_unpacked_bytes)}, {}, "/"},
      bytes);
  if (gzip.failure() == 0) gzip.wait_for_status();
  return gzip.out();
}

}  // namespace

bool mentions_path(std::string_view text, std::string_view path, std::string_view except) {
  // Any byte can precede a string in a binary file, but /app is too short to do without that test.
  const bool is_short = path.rfind('/') == 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const void* found = ::memmem(text.data() + at, text.size() - at, path.data(), path.size());
    if (found == nullptr) break;
    at = static_cast<std::size_t>(static_cast<const char*>(found) - text.data());
    std::string_view rest = text.substr(at + path.size());
    if (rest.starts_with('.')) rest.remove_prefix(1);
    if ((rest.empty() || !continues_name(rest.front())) &&
        !(is_short && at > 0 && (continues_name(text[at - 1]) || text[at - 1] == '.')) &&
        !ends_with_attempt(text.substr(0, at)) &&
        (except.empty() || !text.substr(at).starts_with(except)))
      return true;
  }
  return false;
}

bool search_file(const std::string& path, const std::function<bool(std::string_view)>& look,
                 const std::function<bool()>& may_unpack) {
  constexpr std::size_t overlap_bytes = 4096;
  constexpr std::uint64_t half_bytes = max_searched_bytes / 2;
  const posix::Fd file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  struct stat status = {};
  if (!file.valid() || ::fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode)) return false;
  const auto size = static_cast<std::uint64_t>(status.st_size);
  std::string buffer(std::min<std::uint64_t>(size, search_piece_bytes + overlap_bytes), '\0');
  for (std::uint64_t at = 0; at < size; at += search_piece_bytes) {
    if (at == half_bytes) at = std::max(at, size - half_bytes);
    const ssize_t count = ::pread(file.get(), buffer.data(), buffer.size(), static_cast<off_t>(at));
    if (count <= 0) break;
    const std::string_view piece(buffer.data(), static_cast<std::size_t>(count));
    const bool is_gzip = piece.starts_with("\x1f\x8b\x08");
    if (at == 0 && (is_gzip || piece.starts_with("\x28\xb5\x2f\xfd")) && may_unpack && may_unpack())
      return look(is_gzip ? unpack_gzip_start(piece) : unpack_zstd_start(piece));
    if (look(piece)) return true;
  }
  return false;
}

}  // namespace gpl::artifact
