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
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/migrate/format_1.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/process_settings.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "startup/daemon.h"
#include "startup/upgrade_checks.h"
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

/// Checks that this binary can replace the worker, and adopts the environment of a running one.
Status check_worker(pid_t pid, const config::Folders& folders, const CheckWorkerArguments& check) {
  if (std::string advice = migrate::upgrade_advice(folders.state); !advice.empty())
    return Error{Code::unsupported, std::move(advice)};
  if (migrate::has_uncontrollable_keeper(folders.state)) {
    const auto jobs = list_running_jobs(folders.state, [](const JobDescription&) { return true; });
    if (!jobs.ok()) return jobs.error();
    if (!jobs.value().empty())
      return Error{
          Code::busy,
          "the keeper is too old to hand over its running jobs: " + short_list(jobs.value()) +
              ". Cancel them, or run 'gpl peers drain' with the cluster's version of gpl"};
  }
  // Without the worker's options, only its configuration can be checked.
  if (pid <= 0) return check({"coordinator"});
  // The signal would kill a worker without a SelfRestart.
  if (!posix::blocks_signal(pid, restart_signal).value_or(true))
    return Error{Code::unsupported,
                 "the worker is too old to restart in place. When its jobs have ended, run 'gpl "
                 "worker stop', and start it again with this gpl"};
  const Result<std::vector<std::string>> found = posix::process_arguments(pid);
  if (!found.ok())
    return found.error().code == Code::unsupported ? check({"worker"}) : found.error();
  if (found.value().size() < 2) return no_worker();
  if (!config::is_system_state(folders.state))
    if (Status adopted = adopt_environment(pid); !adopted.ok()) return adopted;
  return check({found.value().begin() + 1, found.value().end()});
}

Status restart_private_queue(const config::Folders& folders) {
  if (const auto settings = cli::own_configuration(folders); !settings.ok())
    return Error{settings.error().code,
                 "the private queue was not restarted: " + settings.error().message};
  // One lock covers the stop and the start, or a waiting client would start its own version.
  posix::Command command =
      posix::command_here({posix::own_program(), "__service", "queue", "replace"});
  command.working_folder = "/";
  if (posix::ToolRun starter(command); starter.failure() != 0 || starter.wait_for_status() != 0)
    return Error{Code::io, "the private queue was not restarted: " +
                               (starter.failure() != 0 ? posix::errno_text(starter.failure())
                                                       : std::string(trimmed(starter.err())))};
  const client::Voice quiet(true);
  if (const auto next = client::open_private_queue(folders, client::QueueUse::if_present, quiet);
      !next.ok())
    return next.error();
  cli::complain("the private queue has restarted with gpl " GPL_VERSION);
  return success();
}

Status restart(const config::Folders& folders, const CheckWorkerArguments& check) {
  const pid_t pid = listening_peer(folders.state);
  // The queue may have been moved aside for a worker.
  if (const std::optional<std::string> queue = config::find_private_queue(folders.state))
    if (const pid_t queue_pid = listening_peer(*queue); queue_pid > 0)
      if (Status done = restart_private_queue(folders); !done.ok() || pid <= 0 || pid == queue_pid)
        return done;
  if (pid <= 0 && config::uses_system_worker(folders)) return no_worker(folders, "reload");
  if (pid <= 0)
    return Error{Code::not_found, no_worker().message + ". Start one with 'gpl worker --detach'"};
  if (Status ready = check_worker(pid, folders, check); !ready.ok())
    return Error{ready.error().code, "the worker was not restarted: " + ready.error().message};
  return restart_in_place(pid, folders, posix::started_as());
}

Status check_restart_alone(const config::Folders& folders, const CheckWorkerArguments& check) {
  const pid_t pid = listening_peer(folders.state);
  if (pid <= 0) return success();
  if (Status ready = check_worker(pid, folders, check); !ready.ok()) return ready;
  if (connect_to_worker(folders).ok()) return success();
  const auto jobs = list_running_jobs(folders.state, needs_contact);
  if (!jobs.ok()) return jobs.error();
  if (jobs.value().empty()) return success();
  return Error{Code::busy,
               "a restart would cut this machine off from peers of the old version. That would "
               "interrupt its services and jobs with --on-loss retry or fail: " +
                   short_list(jobs.value())};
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

int check_upgrade(const std::string& old_program, const CheckWorkerArguments& check) {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return cli::complain_of(folders.error(), 1);
  const std::string peers = old_program.empty() ? "" : list_reachable_peers(old_program);
  const Status ready = check_worker(listening_peer(folders.value().state), folders.value(), check);
  return ready.ok() ? cli::print(peers) : cli::complain_of(ready.error(), 1);
}

int check_package_restart(const CheckWorkerArguments& check) {
  const Result<config::Folders> folders = cli::own_folders();
  const Status ready = folders.ok() ? check_restart_alone(folders.value(), check) : folders.error();
  return ready.ok() ? 0 : cli::complain_of(ready.error(), 1);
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
