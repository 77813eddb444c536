#include "gpl/attempt/docker_lifeline.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <optional>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/random.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"

namespace gpl::attempt {
namespace {

/// The proxy's title, before the init's process ID.
constexpr std::string_view proxy_title = "gpl-docker ";
constexpr int init_poll_ms = 50;
constexpr int exit_own_failure = 125;

/// Returns errno.
int execute(std::vector<std::string> arguments) {
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  std::vector<char*> argv;
  argv.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) argv.push_back(argument.data());
  argv.push_back(nullptr);
  ::execvp(argv.front(), argv.data());
  return errno;
}

bool asks_to_stop(int number) {
  return number == SIGINT || number == SIGTERM || number == SIGHUP || number == SIGQUIT;
}

struct Proxy {
  pid_t client = 0;
  std::string docker;
  std::string container;
  std::string path;  ///< of the lifeline, which the init unlinks when it has opened it
  posix::Fd lifeline;
};

struct flock whole_file_lock(short type) {
  struct flock lock = {};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  return lock;
}

/// The kernel reports the holder of a lock by its ID in the caller's PID namespace.
bool publish_init(int lifeline) {
  struct flock lock = whole_file_lock(F_WRLCK);
  if (::fcntl(lifeline, F_GETLK, &lock) != 0 || lock.l_type == F_UNLCK) return false;
  // The crash handler keeps the pointer.
  static const std::string title = std::string(proxy_title) + std::to_string(lock.l_pid);
  posix::set_process_title(title.c_str());
  return true;
}

[[noreturn]] void run_proxy(Proxy proxy) {
  if (const int null = ::open("/dev/null", O_RDWR); null >= 0)
    for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(null, fd);
  Result<posix::Signals> signals = posix::Signals::create(
      {SIGCHLD, SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM, SIGURG, SIGXCPU});
  posix::signal_when_parent_ends(SIGCHLD);
  bool is_aborted = false;
  bool knows_init = false;
  while (signals.ok() && ::getppid() == proxy.client) {
    pollfd event{signals.value().descriptor(), POLLIN, 0};
    (void)::poll(&event, 1, knows_init ? -1 : init_poll_ms);
    knows_init = knows_init || publish_init(proxy.lifeline.get());
    for (const int number : signals.value().take()) {
      if (number == SIGCHLD) continue;
      // The client may still be pulling the image. Without the FIFO, no command can start.
      if (asks_to_stop(number) && ::unlink(proxy.path.c_str()) == 0) {
        is_aborted = true;
        proxy.lifeline.reset();
        ::kill(proxy.client, number);
      }
      const char byte = static_cast<char>(number);
      if (proxy.lifeline.valid()) (void)!::write(proxy.lifeline.get(), &byte, 1);
    }
  }
  proxy.lifeline.reset();
  ::unlink(proxy.path.c_str());
  // --rm does not apply to a container that was created, but never started.
  if (is_aborted) execute({proxy.docker, "rm", "--force", proxy.container});
  ::_exit(0);
}

int report_init_failure(const std::string& message, int exit_code) {
  (void)posix::write_all(STDERR_FILENO, std::string(container_init_prefix) + message + "\n");
  return exit_code;
}

[[noreturn]] void become_command(std::vector<std::string> command) {
  ::setpgid(0, 0);
  if (::isatty(STDIN_FILENO) != 0) {
    ::signal(SIGTTOU, SIG_IGN);
    ::tcsetpgrp(STDIN_FILENO, ::getpid());
    ::signal(SIGTTOU, SIG_DFL);
  }
  const std::string name = command.front();
  const int error = execute(std::move(command));
  ::_exit(error == ENOENT ? report_init_failure(name + ": executable file not found", 127)
                          : report_init_failure(name + ": " + posix::errno_text(error), 126));
}

/// Delivers the signals that wait in the lifeline. Returns false if the proxy is gone.
bool deliver_signals(int lifeline, pid_t command, bool& is_terminating) {
  unsigned char number = 0;
  ssize_t got = 0;
  // As without a container, SIGTERM goes to every process, and the others to the command's group.
  while ((got = ::read(lifeline, &number, 1)) == 1) {
    ::kill(number == SIGTERM ? -1 : -command, number);
    is_terminating = is_terminating || number == SIGTERM;
  }
  return got < 0 && (errno == EAGAIN || errno == EINTR);
}

}  // namespace

Error be_docker_client(const std::string& directory, std::vector<std::string> docker_run,
                       const std::vector<std::string>& command) {
  Proxy proxy;
  proxy.client = ::getpid();
  proxy.docker = docker_run.front();
  proxy.container = "gpl-" + std::to_string(posix::some_number());
  proxy.path = directory + "/." + proxy.container;
  if (::mkfifo(proxy.path.c_str(), 0600) != 0)
    return posix::io_error("cannot create " + proxy.path);
  proxy.lifeline.reset(::open(proxy.path.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC));
  if (!proxy.lifeline.valid()) return posix::io_error("cannot open " + proxy.path);

  const mode_t umask = ::umask(0);
  ::umask(umask);
  docker_run.insert(docker_run.end() - 1,
                    {"--name=" + proxy.container, std::string("--entrypoint=") + program_in_image});
  docker_run.insert(docker_run.end(), {"__init", proxy.path, std::to_string(umask)});
  docker_run.insert(docker_run.end(), command.begin(), command.end());
  const pid_t child = ::fork();
  if (child < 0) return posix::io_error("cannot fork");
  if (child == 0) run_proxy(std::move(proxy));
  const std::string docker = docker_run.front();
  return posix::io_error("cannot run " + docker, execute(std::move(docker_run)));
}

std::vector<pid_t> with_docker_processes(const std::vector<pid_t>& processes) {
  std::vector<pid_t> all = processes;
  for (const pid_t pid : processes) {
    // Unlike the arguments, the short name can be read while a process hangs in a page fault.
    if (!posix::process_name(pid).starts_with(proxy_title)) continue;
    const std::string title = posix::process_first_argument(pid);
    if (!title.starts_with(proxy_title)) continue;
    const pid_t init =
        number_in<pid_t>(trimmed(std::string_view(title).substr(proxy_title.size()))).value_or(0);
    if (init <= 1) continue;
    const std::vector<pid_t> inside = posix::descendants(false, init);
    all.insert(all.end(), inside.begin(), inside.end());
  }
  return all;
}

int be_container_init(const std::string& lifeline_path, std::uint32_t umask,
                      std::vector<std::string> command) {
  // Anywhere else, kill(-1) would reach all of the user's processes.
  if (::getpid() != 1) return report_init_failure("not a container's process 1", exit_own_failure);
  const posix::Fd lifeline(::open(lifeline_path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (!lifeline.valid() || ::unlink(lifeline_path.c_str()) != 0)
    return report_init_failure(posix::io_error("cannot open " + lifeline_path).message,
                               exit_own_failure);
  const struct flock lock = whole_file_lock(F_RDLCK);
  (void)::fcntl(lifeline.get(), F_SETLK, &lock);
  // poll would not report a writer that was gone before the FIFO was opened. Signals that have
  // arrived so early have no receiver.
  char early[64];
  ssize_t got = 0;
  while ((got = ::read(lifeline.get(), early, sizeof early)) > 0) continue;
  if (got == 0) return 128 + SIGKILL;
  Result<posix::Signals> children = posix::Signals::create({SIGCHLD});
  if (!children.ok()) return report_init_failure(children.error().message, exit_own_failure);
  ::umask(umask & 0777U);
  const pid_t first = ::fork();
  if (first < 0)
    return report_init_failure(posix::io_error("cannot fork").message, exit_own_failure);
  if (first == 0) become_command(std::move(command));
  ::setpgid(first, first);
  bool is_terminating = false;
  std::optional<int> exit_code;
  while (deliver_signals(lifeline.get(), first, is_terminating)) {
    int status = 0;
    pid_t pid = 0;
    while ((pid = ::waitpid(-1, &status, WNOHANG)) > 0)
      if (pid == first)
        exit_code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    // SIGTERM ends a shell at once, but its children may be saving. The grace period limits this.
    if (exit_code && (!is_terminating || pid < 0)) return *exit_code;
    pollfd events[] = {{lifeline.get(), POLLIN, 0}, {children.value().descriptor(), POLLIN, 0}};
    (void)::poll(events, 2, -1);
    (void)children.value().take();
  }
  return 128 + SIGKILL;
}

}  // namespace gpl::attempt
