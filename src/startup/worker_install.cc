#include "gpl/startup/worker_install.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/machine.h"
#include "gpl/startup/worker_start.h"
#include "startup/daemon.h"
#include "startup/last_start.h"
#include "startup/service_files.h"
#include "startup/service_manager.h"
#include "startup/worker_process.h"
#include "startup/worker_settings.h"

namespace gpl::startup {
namespace {

using ManagerCommand = std::vector<std::string>;

/// The worker's place in a service manager.
struct Registration {
  bool is_systemd = true;
  std::string path;
  std::string host;  ///< set if other machines may see the same file
  std::vector<ManagerCommand> enable;
  ManagerCommand stop;  ///< fails if the manager does not know the worker
  ManagerCommand start;
  std::string log_hint;
};

Result<Registration> find_registration(const config::Folders& folders) {
  const auto has = [](const char* program) {
    return posix::find_program(posix::command_here({program})).failure.errno_value == 0;
  };
  Registration found;
  if (has("systemctl")) {
    const std::string root = std::filesystem::path(folders.configuration).parent_path();
    if (config::may_be_shared(::access(root.c_str(), F_OK) == 0 ? root
                                                                : root.substr(0, root.rfind('/'))))
      found.host = probe::host_name();
    const std::string unit =
        found.host.empty() ? "gpl-worker.service" : "gpl-worker-" + found.host + ".service";
    found.path = root + "/systemd/user/" + unit;
    // By its path, because the manager's XDG_CONFIG_HOME may differ from this process's.
    found.enable = {{"systemctl", "--user", "enable", "--force", found.path},
                    {"systemctl", "--user", "daemon-reload"}};
    found.stop = {"systemctl", "--user", "stop", unit};
    found.start = {"systemctl", "--user", "start", unit};
    found.log_hint = "'journalctl --user -u " + unit + "'";
    return found;
  }
  if (!has("launchctl"))
    return Error{Code::unsupported,
                 "this machine has neither systemd nor launchd. Run 'gpl worker --detach' after "
                 "each boot instead, for example from an @reboot line in your crontab"};
  const char* home = std::getenv("HOME");
  const std::string domain = "gui/" + std::to_string(::getuid());
  found.is_systemd = false;
  found.path = (home != nullptr ? home : probe::current_user().home) +
               "/Library/LaunchAgents/gpl.worker.plist";
  found.enable = {{"launchctl", "enable", domain + "/gpl.worker"}};
  found.stop = {"launchctl", "bootout", domain + "/gpl.worker"};
  found.start = {"launchctl", "bootstrap", domain, found.path};
  found.log_hint = "~/Library/Logs/gpl-worker.log";
  return found;
}

Status run_manager(const ManagerCommand& command) {
  const ManagerResponse response = ask_manager(command);
  return response.ok ? success() : Status(Error{Code::io, response.message});
}

Status check_manager(const Registration& registration) {
  Status reached =
      run_manager(registration.is_systemd
                      ? ManagerCommand{"systemctl", "--user", "show-environment"}
                      : ManagerCommand{"launchctl", "print", "gui/" + std::to_string(::getuid())});
  if (reached.ok()) return reached;
  return Error{Code::io, reached.error().message +
                             (registration.is_systemd
                                  ? "\nyour service manager is unreachable. Log in as this user, "
                                    "through ssh or at the console; su and sudo are not enough"
                                  : "\nan agent needs a login at this Mac's screen")};
}

/// Relative paths in the options start from `directory`.
Result<WorkerCommand> make_worker_command(const cli::ParsedOptions& options,
                                          const std::string& directory) {
  WorkerCommand command{posix::started_as(), format_worker_options(options, directory), {}};
  std::vector<std::string> texts = command.options;
  texts.push_back(command.program);
  for (const char* name :
       {"PATH", "LANG", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "CUDA_VISIBLE_DEVICES"})
    if (const char* value = std::getenv(name)) texts.push_back(command.environment[name] = value);
  for (const std::string& text : texts)
    if (printable(text) != text)
      return Error{Code::invalid,
                   "cannot put " + in_quotes(text) +
                       " into a service file: it has control characters or is not UTF-8"};
  return command;
}

/// Returns the options of the worker `pid`, and sets `directory` to its working directory.
Result<cli::ParsedOptions> running_options(pid_t pid, std::span<const cli::OptionRow> rows,
                                           std::string& directory) {
  const Result<std::vector<std::string>> arguments = posix::process_arguments(pid);
  if (!arguments.ok() || arguments.value().size() < 2)
    return Error{Code::io,
                 "cannot read the options of the running worker. Run 'gpl worker stop' first"};
  if (arguments.value()[1] != "worker")
    return Error{Code::busy, "a coordinator is running here. Run 'gpl coordinator stop' first"};
  if (std::string own = posix::process_directory(pid); !own.empty()) directory = std::move(own);
  return cli::parse_options(rows, {arguments.value().begin() + 2, arguments.value().end()});
}

Status write_service_file(const Registration& registration, const WorkerCommand& command) {
  const std::filesystem::path path = registration.path;
  if (Status made = posix::make_folders(path.parent_path(), 0755); !made.ok()) return made;
  const Result<posix::Fd> directory = posix::open_folder(path.parent_path());
  if (!directory.ok()) return directory.error();
  const std::string text = registration.is_systemd ? format_user_unit(command, registration.host)
                                                   : format_launchd_agent(command);
  Status written = posix::replace_file_at(directory.value().get(), path.filename(), text,
                                          posix::Durability::synced);
  if (written.ok()) (void)::chmod(path.c_str(), 0644);  // systemd warns about a private unit
  return written;
}

/// The keeper runs the jobs meanwhile.
Status replace_worker(const Registration& registration, const std::string& state) {
  constexpr Duration start_timeout = seconds(30);
  (void)run_manager(registration.stop);
  if (const pid_t pid = listening_peer(state); pid > 0)
    if (Status stopped = stop_process(pid, state); !stopped.ok()) return stopped;
  Status started = run_manager(registration.start);
  const Instant deadline = posix::awake_clock() + start_timeout;
  while (started.ok() && listening_peer(state) <= 0) {
    if (posix::awake_clock() >= deadline)
      started =
          Error{Code::io, "the worker has not started within " + format_duration(start_timeout)};
    ::usleep(50'000);
  }
  if (started.ok()) return started;
  return Error{Code::io, started.error().message + "\nsee " + registration.log_hint +
                             ". Running jobs are not affected"};
}

/// In the state directory, if `gpl init` has turned lingering on.
constexpr const char* lingering_mark = "/lingering";

bool is_lingering() {
  return ::access(("/var/lib/systemd/linger/" + probe::current_user().name).c_str(), F_OK) == 0;
}

Status enable_lingering() {
  const std::string user = probe::current_user().name;
  if (is_lingering()) return success();
  Status enabled = run_manager({"loginctl", "--no-ask-password", "enable-linger"});
  if (enabled.ok()) return enabled;
  return Error{Code::denied,
               enabled.error().message +
                   "\nthe worker is running, but it and its jobs end at your last logout, and it "
                   "does not start at boot. To complete the installation, have an administrator "
                   "run: sudo " +
                   shell_words({"loginctl", "enable-linger", user})};
}

/// systemd's services do not keep a WSL distribution running.
bool runs_under_wsl() { return ::access("/run/WSL", F_OK) == 0; }
constexpr const char* wsl_lifetime =
    "WSL stops the worker and its jobs soon after its last terminal closes, and does not start "
    "with Windows. Keep a terminal open, or let Windows run 'wsl --exec sleep infinity' at logon";

Status install(cli::ParsedOptions options, std::span<const cli::OptionRow> rows) {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  const std::string& state = folders.value().state;
  complete_ssh_path();
  std::string directory = probe::working_folder();
  if (const pid_t pid =
          options.values.empty() && !config::is_private_queue(state) ? listening_peer(state) : 0;
      pid > 0) {
    Result<cli::ParsedOptions> running = running_options(pid, rows, directory);
    if (!running.ok()) return running.error();
    options = std::move(running).value();
    options.values.erase("json");
  }
  // With --join no key is created, so a missing one is an error.
  const Result<Service> service =
      options.has("join") ? make_service_with_key(options, true) : make_service(options, true);
  if (!service.ok()) return service.error();
  const Result<WorkerCommand> command = make_worker_command(options, directory);
  if (!command.ok()) return command.error();
  const Result<Registration> found = find_registration(folders.value());
  if (!found.ok()) return found.error();
  const Registration& registration = found.value();
  if (Status reached = check_manager(registration); !reached.ok()) return reached;
  if (Status written = write_service_file(registration, command.value()); !written.ok())
    return written;
  for (const ManagerCommand& each : registration.enable)
    if (Status enabled = run_manager(each); !enabled.ok()) return enabled;
  std::vector<std::string> shown = command.value().options;
  shown.insert(shown.begin(), {"gpl", "worker"});
  cli::complain("installed " + registration.path + ", which runs: " + shell_words(shown));
  // A worker that is still searching for its cluster needs lingering too.
  Status lingers = registration.is_systemd ? enable_lingering() : success();
  if (Status replaced = replace_worker(registration, state); !replaced.ok()) return replaced;
  if (lingers.ok())
    cli::complain(std::string("the worker is running, and starts ") +
                  (registration.is_systemd ? "at boot" : "when you log in") +
                  ". 'gpl worker uninstall' undoes this");
  if (runs_under_wsl()) cli::complain(std::string("warning: ") + wsl_lifetime);
  return lingers;
}

Status unregister(const Registration& registration) {
  if (registration.is_systemd) {
    if (Status reached = check_manager(registration); !reached.ok()) return reached;
    (void)run_manager(registration.stop);
    if (Status disabled = run_manager({"systemctl", "--user", "disable", registration.stop.back()});
        !disabled.ok())
      return disabled;
  } else {
    (void)run_manager(registration.stop);
  }
  if (::unlink(registration.path.c_str()) != 0 && errno != ENOENT)
    return posix::io_error("cannot remove " + registration.path);
  if (registration.is_systemd) (void)run_manager({"systemctl", "--user", "daemon-reload"});
  return success();
}

Status uninstall() {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  const Result<Registration> found = find_registration(folders.value());
  if (!found.ok()) return found.error();
  const Registration& registration = found.value();
  if (::access(registration.path.c_str(), F_OK) != 0 && errno == ENOENT) {
    cli::complain("nothing to uninstall: " + registration.path + " does not exist");
    return success();
  }
  if (Status removed = unregister(registration); !removed.ok()) return removed;
  cli::complain("removed " + registration.path +
                " and stopped its worker. Running jobs continue; 'gpl worker --detach' reattaches "
                "to them");
  return success();
}

bool is_unit(const Registration& registration, const std::string& state) {
  return ask_manager({"systemctl", "--user", "is-" + state, registration.start.back()}).out ==
         state;
}

/// The package's unit needs no file in the user's directory.
bool is_installed(const Registration& registration) {
  return ::access(registration.path.c_str(), F_OK) == 0 ||
         (registration.is_systemd && is_unit(registration, "enabled"));
}

Status start_lasting_service() {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  const std::string& state = folders.value().state;
  const Result<Registration> found = find_registration(folders.value());
  if (!found.ok()) return found.error();
  const Registration& registration = found.value();
  if (Status reached = check_manager(registration); !reached.ok()) return reached;
  const bool was_lingering = is_lingering();
  Status lingers = registration.is_systemd ? enable_lingering() : success();
  if (!was_lingering && is_lingering() &&
      !(config::use_state_folder(state).ok() &&
        posix::Fd(::open((state + lingering_mark).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600))
            .valid()))
    cli::complain("warning: cannot create " + state + lingering_mark +
                  ", so 'gpl init --remove' will leave lingering on. Turn it off then with "
                  "'loginctl disable-linger'");
  // Installing again would discard the options that the user has chosen.
  if (is_installed(registration)) return replace_worker(registration, state);
  // Without lingering, a service ends with the ssh connection. A detached worker usually does not.
  return lingers.ok() ? install({}, {}) : lingers;
}

/// For a peer that gpl's service does not run.
std::string describe_logout(const std::vector<std::string>& arguments) {
  if (std::ranges::count(arguments, "--detach") == 0)
    return "may end with the terminal or program that started it";
  if (::access("/run/systemd/system", F_OK) != 0) return "survives logout";
  const std::string kills =
      ask_manager({"busctl", "get-property", "org.freedesktop.login1", "/org/freedesktop/login1",
                   "org.freedesktop.login1.Manager", "KillUserProcesses"})
          .out;
  if (kills == "b true") return "and its jobs end at logout (KillUserProcesses=yes)";
  return kills == "b false" ? "survives logout" : "may end at logout";
}

std::string describe_persistence(const config::Folders& folders) {
  if (runs_under_wsl()) return wsl_lifetime;
  if (config::uses_system_worker(folders))
    return ask_manager({"systemctl", "is-enabled", "gpl-worker"}).out == "enabled"
               ? "the system worker survives logout and reboot"
               : "the system worker survives logout, but is not enabled at boot. An administrator "
                 "can run: sudo systemctl enable gpl-worker";
  const std::vector<std::string> arguments =
      posix::process_arguments(listening_peer(folders.state)).value_or({});
  if (arguments.size() > 1 && arguments[1] == "coordinator")
    return "the coordinator " + describe_logout(arguments) +
           ". After a reboot, run 'gpl coordinator --detach' there";
  const Result<Registration> found = find_registration(folders);
  if (!found.ok() || !check_manager(found.value()).ok())
    return "the worker " + describe_logout(arguments) +
           ". It does not start at boot, because your account has no service manager\n"
           "after a reboot, repeat 'gpl init'. Or add this to your crontab there: @reboot " +
           shell_words({posix::started_as(), "worker", "--detach"});
  const Registration& registration = found.value();
  if (!registration.is_systemd && ::access(registration.path.c_str(), F_OK) == 0)
    return "the worker runs only while you are logged in at that Mac's screen";
  const bool is_active = registration.is_systemd && is_unit(registration, "active");
  const bool lingers = !registration.is_systemd || is_lingering();
  const bool boots = registration.is_systemd && lingers && is_unit(registration, "enabled");
  if (is_active && boots) return "the worker survives logout and reboot";
  const std::string logout = !is_active ? describe_logout(arguments)
                             : lingers  ? "survives logout"
                                        : "and its jobs end at logout";
  if (boots) return "the worker " + logout + ". It starts at boot";
  return "the worker " + logout + ". It does not start at boot\nto change that, run there: " +
         (lingers ? ""
                  : shell_words({"sudo", "loginctl", "enable-linger", probe::current_user().name}) +
                        "; ") +
         shell_words({posix::started_as(), "worker", "install"});
}

int exit_code_of(const Status& status) {
  if (status.ok()) return 0;
  cli::complain(status.error().message);
  return status.error().code == Code::invalid ? cli::exit_usage : exit_no_service;
}

}  // namespace

int install_worker(cli::ParsedOptions options, std::span<const cli::OptionRow> rows) {
  return exit_code_of(install(std::move(options), rows));
}

int start_worker_service() { return exit_code_of(start_lasting_service()); }

int report_worker_persistence() {
  const Result<config::Folders> folders = cli::own_folders();
  return folders.ok() ? cli::print(describe_persistence(folders.value()) + "\n")
                      : exit_code_of(folders.error());
}

int uninstall_worker() { return exit_code_of(uninstall()); }

Status remove_worker_service() {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  const Result<Registration> found = find_registration(folders.value());
  if (found.ok() && ::access(found.value().path.c_str(), F_OK) == 0)
    if (Status removed = unregister(found.value()); !removed.ok()) return removed;
  return success();
}

Status restore_lingering(const std::string& state_directory) {
  if (::access((state_directory + lingering_mark).c_str(), F_OK) != 0 || !is_lingering())
    return success();
  return run_manager({"loginctl", "--no-ask-password", "disable-linger"});
}

int resume_worker() {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return exit_code_of(folders.error());
  const Result<Registration> found = find_registration(folders.value());
  const bool has_service =
      found.ok() && is_installed(found.value()) && check_manager(found.value()).ok();
  return has_service ? 0 : exit_code_of(repeat_last_start(folders.value().state));
}

}  // namespace gpl::startup
