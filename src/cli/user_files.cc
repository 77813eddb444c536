#include "gpl/cli/user_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <utility>

#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"

namespace gpl::cli {

Result<std::string> read_text_file(const std::string& path, std::size_t max_bytes) {
  const std::string name = path == "-" ? "standard input" : path;
  const posix::Fd file(path == "-" ? ::dup(STDIN_FILENO)
                                   : ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY));
  std::optional<std::string> bytes =
      file.valid() ? posix::read_bytes(file.get(), max_bytes) : std::nullopt;
  if (!bytes) return posix::io_error("cannot read " + name);
  if (bytes->size() == max_bytes)
    return Error{Code::too_large, name + " must be smaller than " + format_memory_size(max_bytes)};
  Result<std::string> text = decode_text(*std::move(bytes));
  if (!text.ok()) return Error{Code::invalid, name + " " + text.error().message};
  return text;
}

std::string read_file_head(const std::string& path) {
  constexpr std::size_t head_bytes = 65536;
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return "";
  const posix::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  return file.valid() ? posix::read_bytes(file.get(), head_bytes).value_or("") : "";
}

std::string expand_home(const std::string& path) {
  if (!path.starts_with("~/") || ::access(path.c_str(), F_OK) == 0) return path;
  const char* home = std::getenv("HOME");
  return (home != nullptr && *home != '\0' ? home : probe::current_user().home) + path.substr(1);
}

std::string format_line_numbers(const std::vector<std::size_t>& numbers) {
  std::vector<std::string> parts;
  parts.reserve(numbers.size());
  for (const std::size_t number : numbers) parts.push_back(std::to_string(number));
  return (numbers.size() == 1 ? "line " : "lines ") + short_list(parts);
}

}  // namespace gpl::cli
