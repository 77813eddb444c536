#include "gpl/posix/spawn.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <string_view>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "posix/child_process.h"

namespace gpl::posix {
namespace {

std::string join(std::string_view folder, std::string_view name) {
  std::string path(folder);
  if (!path.empty() && path.back() != '/') path += '/';
  return path.append(name);
}

std::string absolute_in(const Command& command, std::string_view path) {
  return path.starts_with('/') ? std::string(path) : join(command.working_folder, path);
}

// Whether exec can work on `path`; 0, or the errno value that says why not.
int executable_error(const std::string& path) {
  struct stat status;
  if (::stat(path.c_str(), &status) != 0) return errno;
  if (!S_ISREG(status.st_mode)) return EISDIR;
  return ::faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) == 0 ? 0 : errno;
}

SpawnFailure failure_of(int errno_value) {
  const bool absent = errno_value == ENOENT || errno_value == ENOTDIR;
  return SpawnFailure{errno_value, absent ? 127 : 126};
}

int executable_error(const Command& command, const std::string& path) {
  return executable_error(seen_in(command.view, path));
}

std::vector<char*> pointers(const std::vector<std::string>& words) {
  std::vector<char*> list;
  list.reserve(words.size() + 1);
  for (const std::string& word : words) list.push_back(const_cast<char*>(word.c_str()));
  list.push_back(nullptr);
  return list;
}

// The crash handler ends the process as the default action does, and exec removes it.
bool is_by_default(int signal_number) {
  struct sigaction action;
  return ::sigaction(signal_number, nullptr, &action) != 0 || action.sa_handler == SIG_DFL ||
         is_crash_handler(action);
}

// The three can overlap each other and 0..2, so they are first moved out of the way.
bool place_stdio(const Stdio& stdio) {
  const int in = above_stdio(stdio.in);
  const int out = above_stdio(stdio.out);
  const int err = above_stdio(stdio.err);
  return ::dup2(in, 0) == 0 && ::dup2(out, 1) == 1 && ::dup2(err, 2) == 2;
}

constexpr Duration kill_grace = milliseconds(300);

std::size_t size_of(const Fd& file) {
  struct stat status;
  return ::fstat(file.get(), &status) == 0 ? static_cast<std::size_t>(status.st_size) : 0;
}

std::string text_in(const Fd& file) {
  ::lseek(file.get(), 0, SEEK_SET);
  return read_bytes(file.get(), size_of(file)).value_or("");
}

}  // namespace

int above_stdio(int fd) { return fd > 2 ? fd : ::fcntl(fd, F_DUPFD_CLOEXEC, 3); }

std::vector<int> signals_not_by_default() {
  std::vector<int> found;
  for (int number = 1; number < NSIG; ++number)
    if (!is_by_default(number)) found.push_back(number);
  return found;
}

// exec keeps ignored signals ignored: a job would inherit our SIGPIPE. And a handler that ran
// before exec would do so on the memory of the parent.
void reset_signals(const std::vector<int>& signals) {
  struct sigaction by_default = {};
  by_default.sa_handler = SIG_DFL;
  for (const int number : signals) ::sigaction(number, &by_default, nullptr);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
}

void exec_prepared(const PreparedExec& prepared) {
  if (!place_stdio(prepared.stdio)) return;
  if (prepared.stdio.controls && ::ioctl(0, TIOCSCTTY, 0) != 0) return;
  if (::chdir(prepared.working_directory) != 0) return;
  reset_signals(*prepared.signals);
  ::execve(prepared.program, prepared.argv, prepared.environment);
  if (errno == ENOEXEC) ::execve("/bin/sh", prepared.shell_argv, prepared.environment);
}

std::optional<std::string_view> value_in(const std::vector<std::string>& environment,
                                         std::string_view name) {
  for (const std::string_view entry : environment) {
    if (entry.substr(0, entry.find('=')) == name && entry.size() > name.size())
      return entry.substr(name.size() + 1);
  }
  return std::nullopt;
}

Command command_here(std::vector<std::string> words) {
  std::error_code gone;
  Command command{std::move(words), {}, std::filesystem::current_path(gone)};
  for (char** entry = ::environ; *entry != nullptr; ++entry)
    command.environment.emplace_back(*entry);
  return command;
}

Program find_program(const Command& command) {
  const std::string& name = command.argv.front();
  if (name.find('/') != std::string::npos) {
    // Left as it is written: the child runs it from its working folder, and a script sees its name.
    const int error = executable_error(command, absolute_in(command, name));
    return Program{name, error == 0 ? SpawnFailure{} : failure_of(error)};
  }
  // Without one, what a shell looks through.
  const std::string_view path =
      value_in(command.environment, "PATH").value_or("/usr/local/bin:/usr/bin:/bin");
  int worst = ENOENT;
  for (const std::string_view folder : split(path, ':')) {
    std::string file = join(absolute_in(command, folder.empty() ? "." : folder), name);
    const int error = executable_error(command, file);
    if (error == 0) return Program{std::move(file), SpawnFailure{}};
    if (error == EACCES) worst = EACCES;
  }
  return Program{"", failure_of(worst)};
}

pid_t spawn(const std::string& program, const Command& command, const Stdio& stdio,
            SpawnFailure& failure, const std::vector<int>& signals, int watchdog) {
  const std::vector<char*> argv = pointers(command.argv);
  const std::vector<char*> environment = pointers(command.environment);
  std::vector<std::string> shell_words = {"/bin/sh", program};
  shell_words.insert(shell_words.end(), command.argv.begin() + 1, command.argv.end());
  const std::vector<char*> shell_argv = pointers(shell_words);
  const PreparedExec prepared{program.c_str(),
                              argv.data(),
                              shell_argv.data(),
                              environment.data(),
                              command.working_folder.c_str(),
                              stdio,
                              &signals,
                              watchdog};
  int child_errno = 0;
  // Until the child has reset its handlers.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  if (!signals.empty()) ::pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t pid = start_child(prepared, command, child_errno);
  const int fork_errno = errno;
  if (!signals.empty()) ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid < 0) {
    failure = SpawnFailure{fork_errno, 125};
    return -1;
  }
  if (child_errno == 0) return pid;
  // The program was found, so ENOENT means the interpreter of its #! line or its loader: 126.
  failure = SpawnFailure{child_errno, 126};
  while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
  return -1;
}

ToolRun::ToolRun(const Command& command, std::string_view input)
    : out_(make_memory_file()), err_(make_memory_file()) {
  const Fd in = make_memory_file();
  if (!in.valid() || !out_.valid() || !err_.valid() || !write_all(in.get(), input).ok() ||
      ::lseek(in.get(), 0, SEEK_SET) != 0) {
    failure_ = errno;
    watchdog_.dismiss();
    return;
  }
  const Program program = find_program(command);
  SpawnFailure failure = program.failure;
  if (failure.errno_value == 0)
    pid_ = spawn(program.path, command, {in.get(), out_.get(), err_.get()}, failure,
                 signals_not_by_default(), watchdog_.descriptor());
  failure_ = failure.errno_value;
  if (pid_ >= 0)
    process_ = open_exit_descriptor(pid_);
  else
    watchdog_.dismiss();
}

ToolRun::~ToolRun() {
  if (pid_ < 0) return;
  kill();
  while (::waitpid(pid_, nullptr, WNOHANG) == 0 && awake_clock() < killed_at_ + kill_grace) {
    pollfd ended{process_.get(), POLLIN, 0};
    ::poll(&ended, 1, 10);
  }
}

std::optional<int> ToolRun::take_status(int options) {
  siginfo_t info = {};
  int got = 0;
  // The zombie stays until its group has been killed: till then nobody else can get its number.
  while (true) {
    got = ::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOWAIT | options);
    if (got != 0 && errno == EINTR) continue;
    // macOS also reports a stopped child.
    if (got != 0 || info.si_code != CLD_STOPPED) break;
    if (options == WNOHANG) return std::nullopt;
    ::poll(nullptr, 0, 10);
  }
  if (got == 0 && info.si_pid != pid_) return std::nullopt;
  kill();
  int status = 0;
  ::waitpid(pid_, &status, 0);
  pid_ = -1;
  return status;
}

void ToolRun::kill() {
  if (killed_at_ == Instant()) killed_at_ = awake_clock();
  ::kill(-pid_, SIGKILL);
  watchdog_.dismiss();
}

std::size_t ToolRun::printed_bytes() const { return std::max(size_of(out_), size_of(err_)); }

std::string ToolRun::out() const { return text_in(out_); }
std::string ToolRun::err() const { return text_in(err_); }

}  // namespace gpl::posix
