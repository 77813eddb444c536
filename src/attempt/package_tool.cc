#include "attempt/package_tool.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t max_tool_output_bytes = 65536;

/// Both tools start an error with one of these words, and draw boxes around its causes.
std::string tool_error_in(std::string_view output) {
  constexpr std::size_t max_half_bytes = 345;
  const std::size_t start =
      std::min({output.find("\nerror:"), output.find("\nError:"), output.find(" \u00d7 ")});
  std::string line;
  for (const char c : output.substr(start != std::string_view::npos ? start : 0)) {
    if (c > ' ' && c <= '~')
      line.push_back(c);
    else if (!line.empty() && line.back() != ' ')
      line.push_back(' ');
  }
  if (line.size() > 2 * max_half_bytes)
    line.replace(max_half_bytes, line.size() - 2 * max_half_bytes, " ... ");
  return std::string(trimmed(line));
}

std::string find_package_tool(const posix::Command& command) {
  if (const posix::Program program = posix::find_program(command); program.failure.errno_value == 0)
    return program.path;
  const std::string home(posix::value_in(command.environment, "HOME").value_or(""));
  for (const char* directory : {"/.local/bin/", "/.pixi/bin/", "/.cargo/bin/"})
    if (std::string path = home + directory + command.argv.front();
        ::access(path.c_str(), X_OK) == 0)
      return path;
  return "";
}

/// Returns the wait status. A compiler's daemon may keep the pipe open after the tool has exited.
int relay_tool_output(pid_t pid, int pipe, bool is_quiet, std::string& tail) {
  std::array<char, 4096> buffer{};
  int status = -1;
  bool has_exited = false;
  for (;;) {
    pollfd ready{pipe, POLLIN, 0};
    if (::poll(&ready, 1, has_exited ? 0 : 200) <= 0) {
      if (has_exited) break;
      has_exited = ::waitpid(pid, &status, WNOHANG) != 0;
      continue;
    }
    const ssize_t count = ::read(pipe, buffer.data(), buffer.size());
    if (count <= 0) break;
    const std::string_view bytes(buffer.data(), static_cast<std::size_t>(count));
    if (!is_quiet) (void)posix::write_all(STDERR_FILENO, bytes);
    tail += bytes;
    tail.erase(0, tail.size() - std::min(tail.size(), max_tool_output_bytes));
  }
  while (!has_exited) has_exited = ::waitpid(pid, &status, 0) >= 0 || errno != EINTR;
  return status;
}

}  // namespace

Status run_package_tool(posix::Command command, bool is_quiet) {
  const std::string name = command.argv.front();
  const std::string program = command.argv.front() = find_package_tool(command);
  if (program.empty())
    return Error{Code::unsupported,
                 name + " is not installed there. Install it on the job's PATH or in ~/.local/bin"};
  Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) return pipe.error();
  const posix::Fd nothing(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  const int output = pipe.value().write.get();
  posix::Watchdog watchdog;
  posix::SpawnFailure failure;
  const pid_t pid = posix::spawn(program, command, {nothing.get(), output, output}, failure,
                                 posix::signals_not_by_default(), watchdog.descriptor());
  if (pid < 0) {
    watchdog.dismiss();
    return posix::io_error("cannot run " + program, failure.errno_value);
  }
  pipe.value().write.reset();
  std::string tail = "\n";
  // macOS's W macros reject a const argument.
  int status = relay_tool_output(pid, pipe.value().read.get(), is_quiet, tail);
  watchdog.dismiss();
  if (status == 0) return success();
  if (WIFSIGNALED(status))
    return Error{Code::io, name + " was killed by signal " + std::to_string(WTERMSIG(status))};
  const std::string error = tool_error_in(tail);
  return Error{
      Code::io,
      name + ": " + (error.empty() ? "exit code " + std::to_string(WEXITSTATUS(status)) : error)};
}

}  // namespace gpl::attempt
