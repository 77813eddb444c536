#include "gpl/startup/worker_control.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/client/cluster.h"
#include "gpl/client/private_queue.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/migrate/format_1.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/process_settings.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "startup/daemon.h"
#include "startup/worker_process.h"

namespace gpl::startup {
namespace {

constexpr Duration restart_timeout = seconds(30);
constexpr std::size_t max_file_bytes = std::size_t{16} << 20;
/// Holds the path of the binary to restart with. The worker removes it just before it does so.
constexpr const char* restart_request = "restart";

Error no_worker() { return {Code::not_found, "you have no worker running on this machine"}; }

/// For a caller without a worker of their own. `action` is the verb of systemctl.
Error no_worker(const config::Folders& folders, const std::string& action) {
  if (!config::uses_system_worker(folders)) return no_worker();
  return {Code::not_found, no_worker().message + ". For the system worker, run 'sudo systemctl " +
                               action + " gpl-worker'"};
}

/// For files whose absence is not an error.
std::string read_or_empty(const std::string& path) {
  Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, max_file_bytes);
  return bytes.ok() ? std::move(bytes).value() : "";
}

/// Whether the worker has a SelfRestart. It cannot be asked: one that still waits to be admitted to
/// its cluster responds to nothing.
bool handles_restart_signal(pid_t pid) {
  // gpl 0.1.0, which has none, ran only on Linux.
  return posix::blocks_signal(pid, restart_signal).value_or(true);
}

/// Points to the reason why a worker failed. `log` is the file of its standard error, if any.
std::string format_log_hint(const std::string& log) {
  std::error_code no_file;
  if (!std::filesystem::is_regular_file(log, no_file)) return "; see its log";
  const std::string text = read_or_empty(log);
  const std::string_view lines = trimmed(text);
  return "; its log, " + log + ", ends with:\n" + std::string(lines.substr(lines.rfind('\n') + 1));
}

std::vector<char*> pointers_to(std::vector<std::string>& strings) {
  std::vector<char*> pointers;
  pointers.reserve(strings.size() + 1);
  for (std::string& each : strings) pointers.push_back(each.data());
  pointers.push_back(nullptr);
  return pointers;
}

/// The command that restarts the process through systemd, or nothing if no unit of gpl runs it.
std::vector<std::string> systemctl_restart(pid_t pid) {
  const std::string groups = posix::control_groups_of(pid);
  for (const std::string_view line : split(groups, '\n')) {
    const std::string unit(line.substr(line.rfind('/') + 1));
    if (!unit.starts_with("gpl") || !unit.ends_with(".service")) continue;
    const bool is_user_unit = line.find("/user@") != std::string_view::npos;
    return {"systemctl", is_user_unit ? "--user" : "--system", "restart", unit};
  }
  return {};
}

/// Whether the process is the child of a container's first process, which would end with it.
bool runs_container(pid_t pid) {
  const std::string first = posix::process_name(1);
  return posix::parent_of(pid) == 1 && first != "systemd" && first != "init";
}

/// Gives this process the worker's environment and working directory.
Status adopt_environment(pid_t pid) {
  const Result<std::vector<std::string>> variables = posix::process_environment(pid);
  if (!variables.ok() && variables.error().code == Code::unsupported) return success();
  if (!variables.ok()) return variables.error();
  if (!posix::enter_directory_of(pid))
    return posix::io_error("cannot enter the worker's working directory");
  for (const std::string& variable : posix::command_here({}).environment)
    ::unsetenv(variable.substr(0, variable.find('=')).c_str());
  for (const std::string& variable : variables.value())
    if (const std::size_t equals = variable.find('='); equals != std::string::npos)
      ::setenv(variable.substr(0, equals).c_str(), variable.c_str() + equals + 1, 0);
  return success();
}

/// For a worker of gpl 0.1.0: stops it, and executes `arguments`. Returns only on failure.
Error replace_process(pid_t pid, const std::string& state_directory,
                      std::vector<std::string> arguments) {
  if (!posix::belongs_to_caller(pid))
    return {Code::denied, "the worker belongs to another user; run this command as that user"};
  posix::adopt_limits_of(pid);
  cli::complain("restarting the worker with gpl " GPL_VERSION);
  if (Status stopped = stop_process(pid, state_directory); !stopped.ok()) return stopped.error();
  ::execv(arguments.front().c_str(), pointers_to(arguments).data());
  return posix::io_error("the worker has stopped, but cannot be started again from " +
                         arguments.front());
}

Result<std::unique_ptr<client::Session>> connect_to_worker(const config::Folders& folders) {
  static const client::Voice quiet(true);
  client::ClusterChoice choice;
  choice.only_here = true;
  return client::need_cluster(choice, folders, quiet);
}

/// The worker executes `binary` itself, and so keeps its user, limits, cgroup and supervisor.
Status restart_in_place(pid_t pid, const config::Folders& folders, const std::string& binary) {
  const Result<posix::Fd> directory = posix::open_folder(folders.state + "/peer");
  if (!directory.ok()) return directory.error();
  const int at = directory.value().get();
  if (Status written = posix::replace_file_at(at, restart_request, binary); !written.ok())
    return written;
  const std::string log = posix::descriptor_path(pid, STDERR_FILENO);
  const Instant deadline = posix::boot_clock() + restart_timeout;
  bool alive = ::kill(pid, restart_signal) == 0;
  while (alive && ::faccessat(at, restart_request, F_OK, 0) == 0 &&
         posix::boot_clock() < deadline) {
    ::usleep(10'000);
    alive = ::kill(pid, 0) == 0;
  }
  if (::unlinkat(at, restart_request, 0) == 0)
    return Error{Code::busy, "the worker did not restart" + format_log_hint(log)};
  const auto session = connect_to_worker(folders);
  if (!session.ok())
    return Error{
        Code::io,
        "the new worker does not respond" + format_log_hint(log) +
            "\nrunning jobs are not affected. Correct the cause and start the worker again"};
  if (const std::string& version = session.value()->peer_version(); version != GPL_VERSION)
    return Error{Code::io,
                 "the worker restarted, but still runs gpl " + version + format_log_hint(log)};
  cli::complain("the worker has restarted with gpl " GPL_VERSION);
  return success();
}

Status restart(const config::Folders& folders, const CheckWorkerArguments& check) {
  const pid_t pid = listening_peer(folders.state);
  if (pid > 0 && config::is_private_queue(folders.state)) {
    if (Status stopped = stop_process(pid, folders.state); !stopped.ok()) return stopped;
    const client::Voice quiet(true);
    if (const auto next = client::open_private_queue(folders, false, quiet); !next.ok())
      return next.error();
    cli::complain("the private queue has restarted with gpl " GPL_VERSION);
    return success();
  }
  if (pid <= 0 && config::uses_system_worker(folders)) return no_worker(folders, "reload");
  if (pid <= 0)
    return Error{Code::not_found, no_worker().message + ". Start one with 'gpl worker --detach'"};
  if (std::string advice = migrate::upgrade_advice(folders.state); !advice.empty())
    return Error{Code::unsupported, std::move(advice)};
  Result<std::vector<std::string>> found = posix::process_arguments(pid);
  // Without the worker's options, only its configuration can be checked.
  if (!found.ok() && found.error().code == Code::unsupported)
    found = std::vector<std::string>{"gpl", "worker"};
  if (!found.ok()) return found.error();
  std::vector<std::string>& arguments = found.value();
  if (arguments.size() < 2) return no_worker();
  arguments.front() = posix::started_as();
  const bool restarts_itself = handles_restart_signal(pid);
  const std::string running = "gpl 0.1.0";
  std::vector<std::string> systemctl = systemctl_restart(pid);
  if (!restarts_itself && !systemctl.empty()) {
    cli::complain(running + " cannot restart in place; running " + shell_words(systemctl));
    ::execvp(systemctl.front().c_str(), pointers_to(systemctl).data());
    return posix::io_error("cannot run systemctl");
  }
  // The environment of a process with capabilities is unreadable.
  if (!restarts_itself || !config::is_system_state(folders.state))
    if (Status adopted = adopt_environment(pid); !adopted.ok()) return adopted;
  const Result<bool> detached = check({arguments.begin() + 1, arguments.end()});
  if (!detached.ok())
    return Error{detached.error().code,
                 "the worker was not restarted, because it could not start again: " +
                     detached.error().message};
  if (restarts_itself) return restart_in_place(pid, folders, arguments.front());
  if (!detached.value()) {
    if (runs_container(pid))
      return Error{Code::unsupported,
                   running + " cannot restart in place, and stopping it may end this container " +
                       "and its jobs. Run 'gpl peers drain', then restart the container"};
    cli::complain(running + " cannot restart in place, so the new worker runs in the background");
    arguments.emplace_back("--detach");
  }
  return replace_process(pid, folders.state, arguments);
}

}  // namespace

int stop_worker(bool is_coordinator) {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return cli::complain_of(folders.error(), exit_no_service);
  const std::string& own = folders.value().state;
  const std::string state =
      config::has_cluster_peer(own) ? own : config::find_private_queue(own).value_or(own);
  const pid_t pid = listening_peer(state);
  const Status stopped = pid > 0 ? stop_process(pid, state) : no_worker(folders.value(), "stop");
  if (!stopped.ok()) {
    cli::complain(stopped.error().message);
    return exit_no_service;
  }
  if (config::is_private_queue(state)) {
    cli::complain(
        "the private queue has stopped. Running jobs continue, and the next command that "
        "needs the queue starts it again");
    return 0;
  }
  const std::string start = config::is_system_state(folders.value().state)
                                ? "sudo systemctl start gpl-worker"
                                : "gpl worker --detach";
  cli::complain(is_coordinator ? "the coordinator has stopped. Jobs on other machines and in pools "
                                 "continue; 'gpl coordinator --detach' starts it again"
                               : "the worker has stopped. Running jobs continue; '" + start +
                                     "' starts the worker again and reattaches to them");
  return 0;
}

int restart_worker(const CheckWorkerArguments& check) {
  const Result<config::Folders> folders = cli::own_folders();
  const Status done = folders.ok() ? restart(folders.value(), check) : Status(folders.error());
  if (done.ok()) return 0;
  cli::complain(done.error().message);
  return done.error().code == Code::invalid ? cli::exit_usage : exit_no_service;
}

SelfRestart::SelfRestart(std::string state_directory)
    : state_directory_(std::move(state_directory)) {
  ::getrlimit(RLIMIT_NOFILE, &open_files_);
  sigset_t blocked;
  sigemptyset(&blocked);
  sigaddset(&blocked, restart_signal);
  ::sigprocmask(SIG_BLOCK, &blocked, nullptr);
  ::signal(restart_signal, SIG_DFL);  // posix::Signals does not watch an ignored signal
}

int SelfRestart::execute() const {
  const std::string request = state_directory_ + "/peer/" + restart_request;
  std::string binary = read_or_empty(request);
  // The system worker must run the same binary as the root helper.
  if (binary.empty() || posix::isolates_jobs()) binary = posix::started_as();
  std::vector<std::string> arguments = posix::own_arguments();
  if (arguments.empty())
    return cli::complain_of(posix::io_error("cannot read the worker's arguments"), exit_no_service);
  ::unlink(request.c_str());
  // Jobs inherit the limit that the worker was started with, not the one that it raised.
  ::setrlimit(RLIMIT_NOFILE, &open_files_);
  arguments.front() = binary;
  const std::vector<char*> pointers = pointers_to(arguments);
  ::execv(binary.c_str(), pointers.data());
  cli::complain(posix::io_error("cannot execute " + binary).message + "; keeping gpl " GPL_VERSION);
  ::execv(posix::own_program().c_str(), pointers.data());
  return cli::complain_of(posix::io_error("cannot restart the worker"), exit_no_service);
}

}  // namespace gpl::startup
