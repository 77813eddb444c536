#include "gpl/web/web_token.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"

namespace gpl::web {
namespace {

constexpr std::size_t generated_token_bytes = 48;
constexpr std::size_t min_token_bytes = 32;
constexpr std::size_t max_token_bytes = 256;

/// These characters need no escaping in a URL, in a header or in HTML.
bool is_valid_web_token(std::string_view token) {
  return token.size() >= min_token_bytes && token.size() <= max_token_bytes &&
         std::ranges::all_of(token,
                             [](char c) { return is_alphanumeric(c) || c == '-' || c == '_'; });
}

Status create_token_file(const std::string& path) {
  const Result<std::string> token = make_web_token();
  if (!token.ok()) return token.error();
  const std::size_t name_start = path.rfind('/') + 1;  // 0 without a slash
  const auto directory = posix::open_folder(name_start == 0 ? "." : path.substr(0, name_start));
  if (!directory.ok()) return directory.error();
  return posix::create_file_at(directory.value().get(), path.substr(name_start),
                               token.value() + "\n");
}

}  // namespace

Result<std::string> make_web_token() {
  std::string token;
  while (token.size() < generated_token_bytes) {
    const Result<std::uint64_t> number = posix::drawn_number();
    if (!number.ok()) return number.error();
    token += hex(number.value());
  }
  return token;
}

Result<std::string> load_web_token(const std::string& path) {
  const std::string name = "the token file " + path;
  if (::access(path.c_str(), F_OK) != 0) {
    const Status created = create_token_file(path);
    if (!created.ok() && created.error().code != Code::busy)
      return Error{Code::io, "cannot create " + name + ": " + created.error().message};
  }
  const posix::Fd file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  struct stat info {};
  if (!file.valid() || ::fstat(file.get(), &info) != 0)
    return posix::io_error("cannot open " + name);
  if (!S_ISREG(info.st_mode)) return Error{Code::io, name + " is not a regular file"};
  if (info.st_uid != ::geteuid() && info.st_uid != 0)
    return Error{Code::denied, name + " belongs to another user. Use a file of your own"};
  if ((info.st_mode & (S_IWGRP | S_IRWXO)) != 0)
    return Error{Code::denied, name + " is accessible to other users. Run: " +
                                   shell_words({"chmod", "600", path})};
  const std::optional<std::string> content = posix::read_bytes(file.get(), 2 * max_token_bytes);
  if (!content) return posix::io_error("cannot read " + name);
  if (!is_valid_web_token(trimmed(*content)))
    return Error{Code::io, name +
                               " must contain 32 to 256 letters, digits, '-' or '_'. To "
                               "generate a token, name a file that does not exist"};
  return std::string(trimmed(*content));
}

}  // namespace gpl::web
