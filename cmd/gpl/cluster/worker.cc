#include "cluster/worker.h"

#include <cstdlib>
#include <span>

#include "commands.h"
#include "gpl/attempt/isolation.h"
#include "gpl/attempt/keeper.h"
#include "gpl/attempt/keeper_files.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/engine/allocation.h"
#include "gpl/helper/root_helper.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/last_crash.h"
#include "gpl/startup/worker_control.h"
#include "gpl/startup/worker_install.h"
#include "gpl/startup/worker_start.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow worker_rows[] = {
    {"offer", Kind::value, "DEVICES", "Resources:",
     "GPUs to offer to jobs: 'all' (default), 'none', or a list of IDs from 'gpl devices' (cuda:0) "
     "and GPU types (rocm), such as cuda:0,rocm",
     0, "GPUs to offer: 'all' (default), 'none' or a list"},
    {"cpus", Kind::value, "N", "Resources:", "offer at most N CPUs (default: all)", 0,
     "offer at most N CPUs"},
    {"memory", Kind::value, "SIZE",
     "Resources:", "offer at most this much memory, such as 24Gi (default: all)", 0,
     "offer at most this much memory"},
    {"limits", Kind::value, "MODE", "Resources:",
     "'warn' or 'enforce' (kill the job) when a job exceeds its --memory or the process limit "
     "(default: warn; the system worker enforces)"},
    {"max-processes", Kind::value, "N",
     "Resources:", "processes and threads allowed per task, or 0 for no limit (default: 16384)"},
    {"ephemeral", Kind::flag, "", "Batch jobs and spot machines:",
     "offer only this allocation, keep no state, and requeue running jobs on SIGTERM or SIGUSR1", 0,
     "work inside a batch job or on a spot machine"},
    {"ticket-file", Kind::value, "FILE", "Batch jobs and spot machines:",
     "the output of 'gpl invite NAME --role worker', or '-' for standard input (default: request a "
     "ticket with this account's key)"},
    {"time-limit", Kind::value, "DUR", "Batch jobs and spot machines:",
     "requeue running jobs and leave before DUR has passed (default: Slurm's limit, or none)"},
    {"idle-timeout", Kind::value, "DUR",
     "Batch jobs and spot machines:", "leave after DUR without jobs (default: 5m)"},
    {"scratch-dir", Kind::value, "DIR", "Batch jobs and spot machines:",
     "node-local directory for the files of jobs (default: $TMPDIR or /tmp)"},
    {"join", Kind::optional_value, "HOST:PORT,...", "Cluster:",
     "join a cluster instead of creating one. Searches the local network and any peers listed. "
     "Install the cluster key first, with 'gpl key set'",
     0, "join a cluster instead of creating one"},
    {"listen", Kind::value, "ADDR:PORT", "Cluster:",
     "address for peers and clients (default: all addresses, port 7457, or a free port if that is "
     "taken). With several machines, 'gpl peers' shows the ports in use",
     0, "address for peers and clients"},
    {"detach", Kind::flag, "", "Process:", "run in the background, and return once it is ready", 0,
     "run in the background"},
    {"log", Kind::value, "FILE", "Process:",
     "append the log to FILE (default: stderr). With --detach the default is "
     "~/.local/state/gpl/ID/peer.log, where ID identifies this machine",
     0, "append the log to FILE"},
    {"log-level", Kind::value, "LEVEL", "Process:",
     "'trouble' (default) means warnings and errors only; 'info' also logs normal events"},

    {"system", Kind::later_flag, "", "", ""},
};

/// All but what it lends.
constexpr std::span<const OptionRow> coordinator_rows = std::span(worker_rows).subspan(10);

constexpr const char* worker_help =
    R"(Start a worker on this machine, creating a cluster or joining one.

  gpl worker --detach                    first machine: create a cluster
  gpl worker --join --detach             other machines, after 'gpl key set'
  gpl worker --join=lab1:7457 --detach   if multicast discovery is blocked
  gpl worker --ephemeral --join=login1   in a batch script; see also 'gpl pool'

Usage: gpl worker [OPTIONS]
       gpl worker install [OPTIONS]
       gpl worker stop|restart|uninstall

  install    run it under systemd or launchd, so that it returns after a reboot
  stop       stop the worker; running jobs continue and the queue is kept
  restart    restart the worker with this gpl binary and the same options
  uninstall  stop the installed worker and undo 'install'

A machine that already belongs to a cluster rejoins it. Jobs run as the user who
starts the worker, except under the system worker. Options override
~/.config/gpl/gpl.toml. To wait for running jobs before you stop the worker, run
'gpl peers drain'.
)";

constexpr const char* coordinator_help =
    R"(Start a cluster member that stores the queue and can lead, but runs no jobs.

  gpl coordinator --detach          create a cluster
  gpl coordinator --join --detach   join one, after 'gpl key set'

Usage: gpl coordinator [OPTIONS]
       gpl coordinator stop|restart

  stop     stop the coordinator; the queue is kept
  restart  restart the coordinator with this gpl binary and the same options

A coordinator is optional, because workers do the same work. Use one on a
machine that is always on, or as a third peer so that a cluster of two workers
can lose any one machine.
)";

std::string action_fault(const ParsedOptions& options, bool lends) {
  if (options.rest.empty()) return "";
  const std::string& action = options.rest.front();
  const bool installs = lends && (action == "install" || action == "uninstall");
  if (options.rest.size() > 1 || (action != "stop" && action != "restart" && !installs))
    return "unexpected argument: " + shell_words(options.rest) + ". Expected stop or restart" +
           (lends ? ", or install or uninstall" : "");
  if (action != "install")
    return options.values.size() == options.values.count("json") ? ""
                                                                 : action + " takes no options";
  return options.has("ephemeral") ? "an --ephemeral worker cannot be installed" : "";
}

std::string coordinator_fault(const ParsedOptions& options) { return action_fault(options, false); }

std::string worker_fault(const ParsedOptions& options) {
  for (const std::string name : {"ticket-file", "time-limit", "idle-timeout", "scratch-dir"})
    if (options.has(name) && !options.has("ephemeral")) return "--" + name + " needs --ephemeral";
  if (options.has("ephemeral") && options.has("detach") && engine::is_in_slurm_allocation())
    return "--detach would let the Slurm job end before its worker. Use 'exec gpl worker "
           "--ephemeral', or '&' and 'wait'";
  return action_fault(options, true);
}

int control(ParsedOptions options, bool lends) {
  options.values.erase("json");  // The others are stored for later starts.
  if (options.has("ephemeral")) return startup::start_ephemeral(options);
  if (options.rest.empty()) return startup::start_worker(options, lends);
  if (options.rest.front() == "install") return startup::install_worker(options, worker_rows);
  if (options.rest.front() == "uninstall") return startup::uninstall_worker();
  return options.rest.front() == "stop" ? startup::stop_worker(!lends)
                                        : startup::restart_worker(check_worker_arguments);
}

int work(Call& call) { return control(call.options, true); }
int coordinate(Call& call) { return control(call.options, false); }

int keep(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  const auto generation = number_in<std::uint32_t>(words.size() == 2 ? words.back() : "0");
  if (words.empty() || words.size() > 2 || !generation || *generation >= attempt::max_generations) {
    complain(
        "keeper: this internal command is started by 'gpl worker'. Usage: gpl keeper STATE_DIR "
        "[GENERATION]");
    return 2;
  }
  attempt::KeeperOptions options;
  options.state_folder = words.front();
  options.generation = *generation;
  options.version = GPL_VERSION;
  posix::record_crash_in(probe::last_crash_path(options.state_folder));
  options.hides_other_gpus = config::is_system_state(options.state_folder);
  bool isolates_jobs = options.hides_other_gpus;
  // A configuration that cannot be read is the peer's to complain of.
  if (const Result<config::Folders> folders = config::user_folders(); folders.ok()) {
    const Result<config::Configuration> configuration = own_configuration(folders.value());
    if (configuration.ok()) {
      isolates_jobs = isolates_jobs && configuration.value().isolate_jobs != false;
      options.forward_env = configuration.value().forward_env;
      options.hides_other_gpus =
          configuration.value().hide_other_gpus.value_or(options.hides_other_gpus);
    }
  }
  if (isolates_jobs) {
    posix::start_isolating_jobs();
    // Now the helper is still this binary. A failure is reported with the first job.
    (void)attempt::connect_to_helper();
  }
  const Status kept = attempt::run_keeper(options);
  if (kept.ok()) return 0;
  complain("keeper: " + kept.error().message);
  return 1;
}

int help_as_root(Call&) {
  // systemd passes the connection as standard input, which guards and their jobs must not inherit.
  posix::Fd connection(posix::above_stdio(STDIN_FILENO));
  ::close(STDIN_FILENO);
  posix::open_missing_stdio();
  const Status served = helper::serve_connection(std::move(connection), attempt::serve_as_job);
  if (served.ok()) return 0;
  complain("helper: " + served.error().message);
  return 1;
}

}  // namespace

Status check_worker_arguments(const std::vector<std::string>& arguments) {
  const bool lends = arguments.front() == "worker";
  const Result<ParsedOptions> options =
      parse_options(lends ? std::span<const OptionRow>(worker_rows) : coordinator_rows,
                    {arguments.begin() + 1, arguments.end()});
  if (!options.ok()) return options.error();
  return startup::check_restart(options.value(), lends);
}

const Command worker_command = {.name = "worker",
                                .summary = "start, stop or restart this machine's worker",
                                .run = work,
                                .options = worker_rows,
                                .help = worker_help,
                                .takes = Takes::worker_word,
                                .fault = worker_fault};

const Command coordinator_command = {.name = "coordinator",
                                     .summary = "start a cluster member that runs no jobs",
                                     .run = coordinate,
                                     .options = coordinator_rows,
                                     .help = coordinator_help,
                                     .takes = Takes::stop_word,
                                     .fault = coordinator_fault};

/// gpl keeper STATE_FOLDER: a peer starts it (gpl/attempt/keeper.h).
const Command keeper_command = {.name = "keeper", .summary = "", .run = keep};
/// gpl-helper.socket starts it (gpl/helper/root_helper.h).
const Command helper_command = {.name = "__helper", .summary = "", .run = help_as_root};

}  // namespace gpl::cmd
