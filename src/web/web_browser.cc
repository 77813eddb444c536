#include "gpl/web/web_browser.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <utility>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/random.h"
#include "gpl/posix/spawn.h"

namespace gpl::web {
namespace {

constexpr Duration redirect_file_lifetime = seconds(60);

std::string desktop_variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

std::string redirect_directory() {
  // A snap has its own /tmp, and cannot read the hidden files of the home directory.
  std::string home = desktop_variable("HOME");
  if (home.starts_with('/') && ::access((home + "/snap").c_str(), F_OK) == 0) return home;
  const std::string temporary = desktop_variable("TMPDIR");
  return temporary.starts_with('/') ? temporary : "/tmp";
}

bool is_browser_installed(const std::string& program) {
  return posix::find_program(posix::command_here({program})).failure.errno_value == 0;
}

/// Returns the first installed command of a colon-separated list, or an empty one.
std::vector<std::string> find_browser(const std::string& list) {
  for (const std::string_view entry : split(list, ':')) {
    std::vector<std::string> command;
    for (const std::string_view argument : split(entry, ' '))
      if (!argument.empty()) command.emplace_back(argument);
    if (command.empty()) continue;
    if (is_browser_installed(std::string(entry))) return {std::string(entry)};
    if (is_browser_installed(command.front())) return command;
  }
  return {};
}

void add_browser_target(std::vector<std::string>& command, const std::string& path) {
  for (std::string& argument : command)
    if (const std::size_t at = argument.find("%s"); at != std::string::npos) {
      argument.replace(at, 2, path);
      return;
    }
  command.push_back(path);
}

/// Forks twice, because posix::spawn would kill the browser when gpl exits.
Status start_browser(std::vector<std::string> command) {
  std::vector<char*> arguments;
  arguments.reserve(command.size() + 1);
  for (std::string& argument : command) arguments.push_back(argument.data());
  arguments.push_back(nullptr);
  const pid_t child = ::fork();
  if (child < 0) return posix::io_error("cannot start " + command.front());
  if (child == 0) {
    ::setsid();
    if (::fork() != 0) ::_exit(0);
    const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(null, stream);
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::signal(SIGPIPE, SIG_DFL);
    ::execvp(arguments.front(), arguments.data());
    ::_exit(127);
  }
  ::waitpid(child, nullptr, 0);
  return success();
}

}  // namespace

Status BrowserLaunch::open(posix::Loop& loop, const std::string& url) {
  std::string browsers = desktop_variable("BROWSER");
  if (browsers.empty() && posix::is_macos() && desktop_variable("SSH_CONNECTION").empty())
    browsers = "open";
  if (browsers.empty()) {
    if (desktop_variable("DISPLAY").empty() && desktop_variable("WAYLAND_DISPLAY").empty())
      return success();
    browsers = "xdg-open";
  }
  std::vector<std::string> command = find_browser(browsers);
  if (command.empty()) return Error{Code::not_found, in_quotes(browsers) + " is not installed"};
  if (Status written = write_file(url); !written.ok()) return written;
  removal_ = loop.after(redirect_file_lifetime, [this] { remove_file(); });
  add_browser_target(command, path_);
  return start_browser(std::move(command));
}

Status BrowserLaunch::write_file(const std::string& url) {
  const std::string path = redirect_directory() + "/gpl-web-" + hex(posix::some_number()) + ".html";
  const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.valid()) return posix::io_error("cannot create " + path);
  path_ = path;
  return posix::write_all(
      file.get(),
      "<!DOCTYPE html>\n<title>gpl</title>\n<meta http-equiv=\"refresh\" content=\"0;url=" + url +
          "\">\n<a href=\"" + url + "\">Open gpl</a>\n");
}

void BrowserLaunch::remove_file() {
  if (!path_.empty()) ::unlink(std::exchange(path_, {}).c_str());
}

}  // namespace gpl::web
