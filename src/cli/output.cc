#include "gpl/cli/output.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "gpl/client/local_terminal.h"
#include "gpl/core/text.h"

namespace gpl::cli {

int print(std::string_view text, int failed) {
  return wants_json() ? hold_json(text, failed) : write_output(text, failed);
}

int write_output(std::string_view text, int failed) {
  ::signal(SIGPIPE, SIG_IGN);
  while (!text.empty()) {
    const ssize_t put = ::write(STDOUT_FILENO, text.data(), text.size());
    if (put < 0 && errno == EINTR) continue;
    if (put < 0 && errno == EPIPE) return 128 + SIGPIPE;
    if (put < 0) {
      std::fprintf(stderr, "gpl: cannot write to standard output: %s\n", std::strerror(errno));
      return failed;
    }
    text.remove_prefix(static_cast<std::size_t>(put));
  }
  return 0;
}

void complain(std::string_view words) {
  std::string text = "gpl: ";
  for (const std::string_view line : split(words, '\n')) text += printable(line) + "\n";
  std::fputs(text.c_str(), stderr);
  client::last_complaint() = words;
}

int usage_error(const std::string& command, const std::string& what) {
  complain(command + ": " + what);
  report_failure({Code::invalid, command + ": " + what});
  return exit_usage;
}

std::optional<std::size_t> terminal_width() {
  if (::isatty(STDOUT_FILENO) == 0) return std::nullopt;
  return client::terminal_size(STDOUT_FILENO).columns;
}

bool takes_colour() {
  const char* no = std::getenv("NO_COLOR");
  const char* kind = std::getenv("TERM");
  const bool dumb = kind == nullptr || std::string_view(kind) == "dumb";
  return ::isatty(STDOUT_FILENO) != 0 && !dumb && (no == nullptr || *no == '\0');
}

}  // namespace gpl::cli
