#include "gpl/posix/spawn.h"

#include <fcntl.h>
#include <linux/close_range.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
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
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"

namespace gpl::posix {
namespace {

void close_range_of(unsigned first, unsigned last) {
  if (::close_range(first, last, 0) == 0) return;
  // Before Linux 5.9, or where a container's filter refuses it with whatever errno: one by one, as
  // far as descriptors can go.
  rlimit limit;
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t end = std::min<rlim_t>({rlim_t{last} + 1, limit.rlim_cur, rlim_t{1} << 20});
  for (rlim_t fd = first; fd < end; ++fd) ::close(static_cast<int>(fd));
}

// The kernel's signal numbers, with the two that glibc keeps for itself.
constexpr int last_signal = 64;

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

// Everything that the child needs, made before vfork: between vfork and exec the child may only
// make system calls, as it runs on its parent's memory.
struct Prepared {
  const char* program;
  char* const* argv;
  char* const* shell_argv;  // ["/bin/sh", program, argv[1]...]
  char* const* environment;
  const char* working_folder;
  Stdio stdio;
  pid_t parent;
  const std::vector<int>* signals;  // that this process ignores or handles
  int users;                        // namespaces to enter; -1: none
  int mounts;
  int cgroup;
  const JobAccount* account;
  bool is_privileged;
};

bool is_by_default(int signal_number) {
  struct sigaction action;
  return ::sigaction(signal_number, nullptr, &action) != 0 || action.sa_handler == SIG_DFL;
}

// exec keeps ignored signals ignored: a job would inherit our SIGPIPE. And a handler that ran
// before exec would do so on the memory of the parent.
void reset_signals(const std::vector<int>& signals) {
  struct sigaction by_default = {};
  by_default.sa_handler = SIG_DFL;
  for (const int number : signals) ::sigaction(number, &by_default, nullptr);
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
}

// The three can overlap each other and 0..2, so they are first moved out of the way.
bool place_stdio(const Stdio& stdio) {
  const int in = above_stdio(stdio.in);
  const int out = above_stdio(stdio.out);
  const int err = above_stdio(stdio.err);
  return ::dup2(in, 0) == 0 && ::dup2(out, 1) == 1 && ::dup2(err, 2) == 2;
}

// Runs in the child. Returns only on failure, with errno set.
void become(const Prepared& prepared) {
  if (prepared.cgroup >= 0 && ::write(prepared.cgroup, "0", 1) != 1) return;
  // EINVAL: it is this process's own.
  if (prepared.users >= 0 && ::setns(prepared.users, CLONE_NEWUSER) != 0 && errno != EINVAL) return;
  if (prepared.mounts >= 0 && ::setns(prepared.mounts, CLONE_NEWNS) != 0) return;
  // This comes before PR_SET_PDEATHSIG, which a change of IDs clears.
  if (prepared.account != nullptr && !become_account(*prepared.account)) return;
  if (prepared.is_privileged && !withhold_privileges()) return;
  ::setsid();
  // If whoever watches over this process dies, so does it; the parent may be gone already.
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != prepared.parent) ::_exit(127);
  if (!place_stdio(prepared.stdio)) return;
  if (prepared.stdio.controls && ::ioctl(0, TIOCSCTTY, 0) != 0) return;
  if (::chdir(prepared.working_folder) != 0) return;
  reset_signals(*prepared.signals);
  ::execve(prepared.program, prepared.argv, prepared.environment);
  if (errno == ENOEXEC) ::execve("/bin/sh", prepared.shell_argv, prepared.environment);
}

[[gnu::noinline]] pid_t vfork_and_become(const Prepared& prepared, volatile int* child_errno) {
  const pid_t pid = ::vfork();  // NOLINT(clang-analyzer-security.insecureAPI.vfork): see Prepared
  if (pid == 0) {
    become(prepared);  // NOLINT(clang-analyzer-unix.Vfork)
    *child_errno = errno;
    ::_exit(127);
  }
  return pid;
}

constexpr Duration kill_grace = milliseconds(300);

Fd memory_file() { return Fd(::memfd_create("gpl-tool", MFD_CLOEXEC)); }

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
  for (int number = 1; number <= last_signal; ++number)
    if (!is_by_default(number)) found.push_back(number);
  return found;
}

void close_descriptors_but(std::vector<int> kept) {
  std::sort(kept.begin(), kept.end());
  unsigned first = 3;
  for (const int fd : kept) {
    const auto number = static_cast<unsigned>(fd);
    if (number > first) close_range_of(first, number - 1);
    first = std::max(first, number + 1);
  }
  close_range_of(first, ~0U);
}

// The arguments lie in one piece before the environment: proc(5), cmdline.
void set_process_title(const char* title) {
  ::prctl(PR_SET_NAME, title);
  char* begin = ::program_invocation_name;
  char* end = ::environ != nullptr ? ::environ[0] : nullptr;
  if (begin == nullptr || end == nullptr || end <= begin + 1) return;
  const auto room = static_cast<std::size_t>(end - begin);
  std::memset(begin, 0, room);
  std::copy_n(title, std::min(room - 1, std::strlen(title)), begin);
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

std::string seen_in(pid_t view, const std::string& path) {
  return view == 0 ? path : "/proc/" + std::to_string(view) + "/root" + path;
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
            SpawnFailure& failure, const std::vector<int>& signals) {
  const std::vector<char*> argv = pointers(command.argv);
  const std::vector<char*> environment = pointers(command.environment);
  std::vector<std::string> shell_words = {"/bin/sh", program};
  shell_words.insert(shell_words.end(), command.argv.begin() + 1, command.argv.end());
  const std::vector<char*> shell_argv = pointers(shell_words);
  Fd users;
  Fd mounts;
  if (command.view != 0) {
    const std::string namespaces = "/proc/" + std::to_string(command.view) + "/ns/";
    users.reset(::open((namespaces + "user").c_str(), O_RDONLY | O_CLOEXEC));
    mounts.reset(::open((namespaces + "mnt").c_str(), O_RDONLY | O_CLOEXEC));
    if (!mounts.valid()) {
      failure = SpawnFailure{errno, 125};
      return -1;
    }
  }
  const Prepared prepared{program.c_str(),
                          argv.data(),
                          shell_argv.data(),
                          environment.data(),
                          command.working_folder.c_str(),
                          stdio,
                          ::getpid(),
                          &signals,
                          users.get(),
                          mounts.get(),
                          command.cgroup,
                          command.account ? &*command.account : nullptr,
                          is_privileged()};
  if (command.account)
    for (const int end : {stdio.in, stdio.out, stdio.err}) share_pipe(end);
  volatile int child_errno = 0;
  // Until the child has reset its handlers.
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  if (!signals.empty()) ::pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t pid = vfork_and_become(prepared, &child_errno);
  const int vfork_errno = errno;
  if (!signals.empty()) ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid < 0) {
    failure = SpawnFailure{vfork_errno, 125};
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
    : out_(memory_file()), err_(memory_file()) {
  const Fd in = memory_file();
  if (!in.valid() || !out_.valid() || !err_.valid() || !write_all(in.get(), input).ok() ||
      ::lseek(in.get(), 0, SEEK_SET) != 0) {
    failure_ = errno;
    return;
  }
  const Program program = find_program(command);
  SpawnFailure failure = program.failure;
  if (failure.errno_value == 0)
    pid_ = spawn(program.path, command, {in.get(), out_.get(), err_.get()}, failure,
                 signals_not_by_default());
  failure_ = failure.errno_value;
  if (pid_ >= 0) process_.reset(static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0)));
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
  do got = ::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOWAIT | options);
  while (got != 0 && errno == EINTR);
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
}

std::size_t ToolRun::printed_bytes() const { return std::max(size_of(out_), size_of(err_)); }

std::string ToolRun::out() const { return text_in(out_); }
std::string ToolRun::err() const { return text_in(err_); }

}  // namespace gpl::posix
