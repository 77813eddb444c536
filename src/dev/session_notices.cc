#include "dev/session_notices.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <set>
#include <system_error>
#include <thread>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::dev {
namespace {

std::set<std::string> registered_terminals(const std::string& path) {
  std::set<std::string> terminals;
  const Result<posix::Fd> directory = posix::open_folder(path);
  if (!directory.ok()) return terminals;
  const int at = directory.value().get();
  for (const std::string& name : posix::names_in(at).value_or({})) {
    // The terminal of a shell that has exited may belong to another login by now.
    if (const pid_t shell = number_in<pid_t>(name).value_or(0); shell > 0 && ::kill(shell, 0) == 0)
      terminals.emplace(trimmed(posix::read_file_at(at, name, 256).value_or("")));
    else
      ::unlinkat(at, name.c_str(), 0);
  }
  return terminals;
}

void relay_notices(const std::string& registry) {
  std::array<char, 4096> text{};
  for (;;) {
    const ssize_t size = ::read(STDIN_FILENO, text.data(), text.size());
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) return;
    for (const std::string& path : registered_terminals(registry)) {
      const posix::Fd terminal(::open(path.c_str(), O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC));
      if (terminal.valid() && ::isatty(terminal.get()) == 1)
        (void)posix::write_all(terminal.get(), {text.data(), static_cast<std::size_t>(size)});
    }
  }
}

}  // namespace

void start_relaying_notices(const std::string& session_directory) {
  const std::string registry = session_directory + "/terminals";
  ::mkdir(registry.c_str(), 0700);
  try {
    std::thread(relay_notices, registry).detach();
  } catch (const std::system_error&) {
    (void)posix::write_all(STDERR_FILENO, "gpl: warning: warnings will appear only in this log\n");
  }
}

}  // namespace gpl::dev
