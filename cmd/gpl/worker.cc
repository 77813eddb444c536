#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <span>
#include <thread>

#include "commands.h"
#include "daemon.h"
#include "enrolment.h"
#include "ephemeral_join.h"
#include "gpl/attempt/keeper.h"
#include "gpl/auth/key.h"
#include "gpl/client/job_words.h"
#include "gpl/core/text.h"
#include "gpl/engine/allocation.h"
#include "gpl/migrate/format_1.h"
#include "gpl/net/listener.h"
#include "gpl/peer/cluster_search.h"
#include "gpl/peer/offer.h"
#include "gpl/peer/peer.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/job_environment.h"
#include "gpl/probe/last_crash.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/set_up_check.h"
#include "gpl/probe/system_worker.h"
#include "input_warnings.h"
#include "json.h"
#include "scratch_directory.h"
#include "worker_control.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow worker_rows[] = {
    {"offer", Kind::value, "DEVICES", "Resources:",
     "GPUs to offer to jobs: 'all' (default), 'none', or a list of IDs from 'gpl devices' (cuda:0) "
     "and GPU types (rocm), such as cuda:0,rocm"},
    {"cpus", Kind::value, "N", "Resources:", "offer at most N CPUs (default: all)"},
    {"memory", Kind::value, "SIZE",
     "Resources:", "offer at most this much memory, such as 24Gi (default: all)"},
    {"limits", Kind::value, "MODE", "Resources:",
     "'warn' or 'enforce' (kill the job) when a job exceeds its --memory or the process limit "
     "(default: warn; the system worker enforces)"},
    {"max-processes", Kind::value, "N",
     "Resources:", "processes and threads allowed per task, or 0 for no limit (default: 16384)"},
    {"ephemeral", Kind::flag, "", "Batch jobs and spot machines:",
     "offer only this allocation, keep no state, and requeue running jobs on SIGTERM or SIGUSR1"},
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
     "Install the cluster key first, with 'gpl key set'"},
    {"listen", Kind::value, "ADDR:PORT", "Cluster:",
     "address for peers and clients (default: all addresses, port 7457, or a free port if that is "
     "taken). With several machines, 'gpl peers' shows the ports in use"},
    {"detach", Kind::flag, "", "Process:", "run in the background, and return once it is ready"},
    {"log", Kind::value, "FILE", "Process:",
     "append the log to FILE (default: stderr). With --detach the default is "
     "~/.local/state/gpl/ID/peer.log, where ID identifies this machine"},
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
       gpl worker stop|restart

  stop     stop the worker; running jobs continue and the queue is kept
  restart  restart the worker with this gpl binary and the same options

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

struct Service {
  probe::Folders folders;
  peer::PeerOptions options;
  std::string log_path;
  bool detached = false;
  bool events = false;
  bool told_to_end = false;      ///< by a signal, before it served
  bool may_found = true;         ///< else it waits until it has found a cluster
  bool new_key = false;          ///< nobody else can have it
  std::optional<Error> refusal;  ///< of the cluster that was searched for
};

std::string describe(const peer::Peer& peer, const Service& service) {
  using Begin = peer::Peer::Begin;
  const PeerOffer& offer = *peer.offer();
  std::string line = peer.begin() == Begin::founded  ? "created cluster "
                     : peer.begin() == Begin::joined ? "joined cluster "
                                                     : "resumed cluster ";
  line += peer::short_name(peer.identity().cluster) + ", listening on " + peer.address() +
          ", offering " + counted(offer.accelerators.size(), "device") + ", " +
          counted(static_cast<std::uint64_t>(offer.host.cpus), "CPU") + ", " +
          format_memory_size(offer.host.memory_bytes);
  if (!offer.closed.empty()) line += " (not accepting jobs now: " + offer.closed + ")";
  if (*offer.awaits_gpus)
    line += "\nthe driver has not listed the GPUs yet. GPU jobs wait until it does";
  if (const std::string& visible = service.options.visible_cards; !visible.empty())
    line += "\nonly the NVIDIA GPUs in CUDA_VISIBLE_DEVICES=" + printable(visible) +
            " are offered. To offer the others too, pass --offer all";
  if (const std::vector<std::string> others = peer.neighbours(); !others.empty())
    line += "\nthis machine also has a worker run by " + in_words(others) +
            ". The workers share its CPUs, memory and devices without overbooking them";
  if (::geteuid() == 0)
    line += "\nwarning: jobs run as root here, because root started this worker";
  if (const Status usable = posix::check_inspection_tools(); !usable.ok())
    line += "\nwarning: " + usable.error().message;
  if (service.new_key)
    line +=
        "\nto add a machine, run here:  gpl key show | ssh HOST gpl key set"
        "\nthen on that machine:        gpl worker --join --detach";
  return line;
}

/// Limits that this machine cannot keep are an error of who set them: told before anything runs.
Status check_lending(const Service& service) {
  const peer::Lending& lending = service.options.lending;
  if (!lending.devices && !lending.cpus && !lending.memory_bytes) return success();
  PeerOffer machine;
  machine.name = probe::host_name();
  machine.host = probe::host_facts(probe::SystemRoot(""));
  if (lending.devices && !lending.devices->empty()) {
    probe::DeviceProbeOptions options;
    // The worker itself waits for a slower driver, and runs CPU jobs meanwhile.
    options.deadline_ms = 10'000;
    options.reads_topology = false;
    probe::DeviceReport report = probe::probe_devices(options);
    machine.accelerators = std::move(report.accelerators);
    machine.problems = std::move(report.problems);
  }
  return peer::check_limits(machine, lending);
}

/// An allocation's GPUs are selected only once, so this waits for a driver that fails at first.
Result<peer::Lending> find_allocation(const peer::Lending& lending) {
  constexpr Duration driver_timeout = seconds(180);
  constexpr std::chrono::seconds retry_delay(2);
  Result<peer::Lending> allocated = engine::restrict_to_allocation(lending);
  const std::string granted = probe::inherited_visible_cards();
  const auto is_none = [](const peer::Lending& each) {
    return each.devices && each.devices->empty();
  };
  if (!allocated.ok() || !is_none(allocated.value()) || is_none(lending) || granted.empty() ||
      granted == "-1" || granted == "NoDevFiles")
    return allocated;
  const Instant deadline = posix::awake_clock() + driver_timeout;
  for (bool is_first = true; posix::awake_clock() < deadline; is_first = false) {
    const probe::DeviceReport report = probe::probe_devices({});
    const std::string failure = peer::nvidia_failure(report.accelerators, report.problems);
    if (failure.empty()) return engine::restrict_to_allocation(lending);
    if (is_first)
      complain("waiting up to " + format_duration(driver_timeout) +
               " for the NVIDIA driver: " + printable(failure));
    std::this_thread::sleep_for(retry_delay);
  }
  return allocated;
}

constexpr Duration others_answer_within = seconds(2);
constexpr Duration silent_search = seconds(2);

/// What of a cluster with this key is there, looked for until it is found, a signal came, or
/// `at_most` has passed.
std::optional<peer::FoundCluster> search(posix::Loop& loop, Service& service,
                                         const Announcement& announcement,
                                         std::optional<Duration> at_most) {
  std::optional<peer::FoundCluster> found;
  const peer::ClusterSearch searching = peer::search_cluster(
      loop, *service.options.key, service.options.seeds, service.options.mdns,
      [&](peer::FoundCluster cluster) {
        found = std::move(cluster);
        loop.stop();
      },
      [&](const std::string& note) { announcement.report_progress(note); },
      [&](const Error& error) {
        service.refusal = error;
        loop.stop();
      });
  posix::Timer limit;
  posix::Timer word;
  if (at_most) {
    limit = loop.after(*at_most, [&] { loop.stop(); });
  } else {
    word = loop.after(silent_search, [&] {
      announcement.report_progress(
          service.options.seeds.empty()
              ? "no peer with this cluster key found on the local network yet; still "
                "searching. If multicast is blocked, use: gpl worker --join=HOST:PORT"
              : "none of the listed peers has responded yet; still trying");
    });
  }
  loop.run();
  return found;
}

/// The cluster that a state folder without one is to join. An Error: it must not be one of its own,
/// or a signal has ended the search.
Status choose_cluster(posix::Loop& loop, Service& service, const Announcement& announcement) {
  const Result<std::optional<peer::Identity>> known =
      peer::read_identity(service.options.state_folder);
  if (!known.ok()) return known.error();
  if (known.value() || service.options.join) return success();
  if (!service.may_found) {
    const auto found = search(loop, service, announcement, std::nullopt);
    if (!found)
      return service.refusal.value_or(Error{Code::busy, "interrupted before a cluster was found"});
    service.options.join = found->cluster;
    service.options.seeds.push_back(found->seed);
    return success();
  }
  if (service.new_key || (!service.options.mdns && service.options.seeds.empty())) return success();
  const auto found = search(loop, service, announcement, others_answer_within);
  if (service.told_to_end)
    return Error{Code::busy, "interrupted while checking for an existing cluster"};
  if (!found) return service.refusal ? Status(*service.refusal) : success();
  return Error{Code::busy, "cluster " + peer::short_name(found->cluster) +
                               " already uses this key (found " + found->name + " at " +
                               net::to_text(found->seed) + "). Run 'gpl worker --join' to join it"};
}

/// Opens the log file for appending. On failure the result is invalid and errno is set.
posix::Fd open_log_file(const Service& service) {
  return posix::Fd(::open(service.log_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC,
                          service.detached ? 0600 : 0666));
}

/// The loop, until a signal or `gpl leave`. Returns the exit code, or nothing for a restart.
std::optional<int> serve_once(Service service, Announcement& announcement) {
  const auto failed = [&](const Error& error) {
    announcement.tell(error.message, exit_no_service);
    return exit_no_service;
  };
  if (!service.log_path.empty() && !service.detached) {
    // Unlike freopen, this leaves standard error open for the message if it fails.
    const posix::Fd log = open_log_file(service);
    if (!log.valid() || ::dup2(log.get(), STDERR_FILENO) < 0)
      return failed(posix::io_error("cannot open log file " + service.log_path));
  }
  posix::set_crash_role("the peer");
  posix::record_crash_in(probe::last_crash_path(service.folders.state));
  auto loop = posix::Loop::create();
  if (!loop.ok()) return failed(loop.error());
  std::unique_ptr<peer::Peer> peer;
  // Before the first thread: others must not be interrupted.
  std::optional<Moment> interrupted_at;
  bool restarts = false;
  auto signals = posix::Signals::create(
      *loop.value(), {SIGINT, SIGTERM, SIGHUP, restart_signal}, [&](int number) {
        if (service.options.ephemeral && peer) {
          // The supervisor passes on a Ctrl-C that this process has received too.
          const Moment now = loop.value()->now();
          if (number == SIGINT && !interrupted_at) interrupted_at = now;
          const bool insists = number == SIGINT && now - *interrupted_at > seconds(1);
          return insists ? loop.value()->stop() : peer->hand_back(number == SIGTERM);
        }
        if (number == restart_signal && (!peer || service.told_to_end)) return;
        restarts = number == restart_signal;
        service.told_to_end = true;
        peer ? peer->stop() : loop.value()->stop();
      });
  if (!signals.ok()) return failed(signals.error());
  ::signal(SIGPIPE, SIG_IGN);
  ::signal(SIGCHLD, SIG_DFL);  // An inherited SIG_IGN would discard the exit status of each probe.
  if (Status chosen = choose_cluster(*loop.value(), service, announcement); !chosen.ok())
    return failed(chosen.error());
  service.options.log = [path = service.log_path, events = service.events](
                            peer::PeerOptions::Matter matter, const std::string& line) {
    if (matter == peer::PeerOptions::Matter::event && !events) return;
    if (!path.empty()) keep_log_short(path);
    const Instant now = posix::wall_clock();
    complain((path.empty() ? "" : client::local_time(now, client::Shown::second) + " ") + line);
  };
  auto opened = peer::Peer::open(*loop.value(), service.options);
  if (!opened.ok()) {
    // With it every command would look for a cluster that never was.
    if (service.new_key) std::remove(probe::key_file_path(service.folders.configuration).c_str());
    return failed(opened.error());
  }
  peer = std::move(opened).value();
  peer->ready = [&] { announcement.tell(describe(*peer, service), 0); };
  if (service.told_to_end) peer->stop();
  loop.value()->run();
  const bool left = peer->has_left();
  const bool key_is_of_no_use = left && peer->was_whole_cluster();
  const std::optional<Error> failure = peer->failure();
  peer.reset();
  if (failure) return failed(*failure);
  if (!left) return restarts ? std::nullopt : std::optional(0);
  if (const Status cleaned = peer::Peer::clean_up(service.options.state_folder); !cleaned.ok()) {
    complain(cleaned.error().message);
    return exit_no_service;
  }
  if (const Status removed = remove_membership(service.folders.state, !key_is_of_no_use);
      !removed.ok())
    complain(removed.error().message);
  // With it every command would look for a cluster that is no more.
  if (key_is_of_no_use) std::remove(probe::key_file_path(service.folders.configuration).c_str());
  return 0;
}

int serve(const Service& service, Announcement& announcement) {
  const SelfRestart restart(service.folders.state);
  const std::optional<int> exit_code = serve_once(service, announcement);
  return exit_code ? *exit_code : restart.execute();
}

/// The cluster's key: the user's, or a new one for who may found a cluster.
Result<auth::Key> find_key(const probe::Folders& folders, bool joins, bool& is_new) {
  Result<std::optional<auth::Key>> present = probe::read_key(folders.configuration);
  if (!present.ok()) return std::move(present).error();
  if (present.value()) {
    if (present.value()->role() == auth::Role::peer) return *std::move(present).value();
    return Error{Code::invalid, "this machine has only a derived key (" +
                                    std::string(auth::name_of(present.value()->role())) +
                                    "), but a worker needs the cluster key. Run 'gpl key show' on "
                                    "a machine in the cluster, then 'gpl key set --force' here"};
  }
  if (joins)
    return Error{Code::invalid,
                 "--join needs the cluster key. Run 'gpl key show' on a machine in the cluster, "
                 "then 'gpl key set' here"};
  const auth::Key key = auth::Key::draw();
  const Status created = probe::create_key_file(folders.configuration, key.text());
  // Another one was quicker.
  if (!created.ok() && created.error().code == Code::busy) return find_key(folders, joins, is_new);
  if (!created.ok()) return created.error();
  is_new = true;
  return key;
}

/// How it meets its cluster: the configuration, and what the command line says beside it.
Status set_meeting(const ParsedOptions& options, Service& service) {
  const probe::Meeting& meeting = service.options.configuration.meeting;
  service.may_found = !options.has("join");
  service.options.mdns = meeting.mdns;
  const auto add_seeds = [&](const std::string& list) -> Status {
    Result<std::vector<net::PeerAddress>> seeds = net::parse_peer_addresses(list);
    if (!seeds.ok()) return std::move(seeds).error();
    service.options.seeds.insert(service.options.seeds.end(), seeds.value().begin(),
                                 seeds.value().end());
    return success();
  };
  if (const std::string named = options.last("join"); !named.empty())
    if (Status added = add_seeds(named); !added.ok()) return added;
  for (const std::string& peer : meeting.peers)
    if (Status added = add_seeds(peer); !added.ok()) return added;
  const std::string listen = options.has("listen") ? options.last("listen") : meeting.listen;
  if (listen.empty()) return success();
  Result<net::PeerAddress> address = net::parse_listen_address(listen);
  if (!address.ok()) return std::move(address).error();
  Result<std::vector<std::string>> hosts = net::resolve(address.value().host);
  if (!hosts.ok()) return Error{Code::invalid, "listen: " + hosts.error().message};
  if (hosts.value().empty())
    return Error{Code::invalid, "listen: " + listen + " does not resolve to an address"};
  service.options.listen = {std::move(hosts.value().front()), address.value().port};
  return success();
}

/// Settles the limits and the isolation of jobs in the service's configuration.
Status set_confinement(const ParsedOptions& options, Service& service) {
  probe::Configuration& settings = service.options.configuration;
  if (options.has("limits")) {
    const Result<bool> enforces = probe::parse_limit_mode(options.last("limits"));
    if (!enforces.ok()) return Error{Code::invalid, "--limits: " + enforces.error().message};
    settings.enforce_limits = enforces.value();
  }
  if (options.has("max-processes")) {
    const Result<std::uint32_t> count = probe::parse_process_limit(options.last("max-processes"));
    if (!count.ok()) return Error{Code::invalid, "--max-processes: " + count.error().message};
    settings.max_processes = count.value();
  }
  const bool is_system = probe::is_system_state(service.folders.state);
  settings.enforce_limits = settings.enforce_limits.value_or(is_system);
  settings.isolate_jobs = settings.isolate_jobs.value_or(is_system);
  if (*settings.isolate_jobs && !is_system)
    return Error{Code::invalid, "gpl.toml: isolate_jobs = true needs the system worker"};
  return success();
}

Result<Service> make_service(const ParsedOptions& options, bool lends) {
  Result<probe::Folders> folders = own_folders();
  // A container may have no home directory.
  if (!folders.ok() && options.has("ephemeral")) folders = probe::Folders{"/etc/gpl", ""};
  if (!folders.ok()) return std::move(folders).error();
  Result<probe::Configuration> configuration = own_configuration(folders.value());
  if (!configuration.ok()) return std::move(configuration).error();
  Service service;
  service.folders = std::move(folders).value();
  service.options.state_folder = service.folders.state;
  service.options.program = posix::own_program();
  service.options.format_job = notification_json;
  service.options.configuration = std::move(configuration).value();
  if (options.has("ephemeral")) {
    // On a shared home directory, these settings describe another machine.
    probe::Configuration& settings = service.options.configuration;
    settings.meeting = {.peers = {}, .listen = "", .mdns = false};
    settings.lending.labels = std::exchange(settings.lending, {}).labels;
    settings.isolate_jobs = false;
  }
  if (Status meeting = set_meeting(options, service); !meeting.ok())
    return std::move(meeting).error();
  service.options.lending = peer::lend_nothing();
  if (lends) {
    if (Status set = set_confinement(options, service); !set.ok()) return set.error();
    peer::LendingOptions asked;
    if (options.has("offer")) asked.offer = options.last("offer");
    if (options.has("cpus")) asked.cpus = options.last("cpus");
    if (options.has("memory")) asked.memory = options.last("memory");
    Result<peer::Lending> lending =
        peer::with_options(service.options.configuration.lending, asked);
    if (!lending.ok()) return std::move(lending).error();
    service.options.lending = std::move(lending).value();
    if (!asked.offer && !service.options.configuration.has_devices && !options.has("ephemeral"))
      service.options.visible_cards = probe::inherited_visible_cards();
    if (const auto bytes = service.options.lending.memory_bytes)
      warn_if_size_lacks_unit(asked.memory ? "--memory" : "gpl.toml: memory",
                              asked.memory.value_or(std::to_string(*bytes)));
    if (const Status fine = check_lending(service); !fine.ok()) return fine.error();
  }
  const std::string level = options.has("log-level") ? options.last("log-level") : "trouble";
  if (level != "trouble" && level != "info")
    return Error{Code::invalid,
                 "invalid --log-level " + in_quotes(level) + ": expected trouble or info"};
  service.events = level == "info";
  service.detached = options.has("detach");
  service.log_path = options.last("log");
  if (service.detached && service.log_path.empty())
    service.log_path = service.folders.state + "/peer.log";
  return service;
}

/// The key comes last, so that none is created for invalid options.
Result<Service> make_service_with_key(const ParsedOptions& options, bool lends) {
  Result<Service> service = make_service(options, lends);
  if (!service.ok()) return service;
  if (Status joined = configure_member_peer(service.value().options, service.value().folders);
      !joined.ok())
    return joined.error();
  if (service.value().options.key) return service;
  Result<auth::Key> key =
      find_key(service.value().folders, options.has("join"), service.value().new_key);
  if (!key.ok()) return std::move(key).error();
  service.value().options.key = std::move(key).value();
  return service;
}

int start_ephemeral(const ParsedOptions& options) {
  const auto failed = [](const Error& error) { return complain_of(error, exit_no_service); };
  if (posix::is_privileged()) posix::drop_privileges();
  const Result<EphemeralOptions> ephemeral = read_ephemeral_options(options);
  if (!ephemeral.ok()) return failed(ephemeral.error());
  Result<Service> made = make_service(options, true);
  if (!made.ok()) return failed(made.error());
  Service& service = made.value();
  const Result<peer::Lending> lending = find_allocation(service.options.lending);
  if (!lending.ok()) return failed(lending.error());
  const Result<auth::JoinTicket> ticket = obtain_worker_ticket(options);
  if (!ticket.ok()) return failed(ticket.error());
  const Result<ScratchDirectory> scratch = ScratchDirectory::create(options.last("scratch-dir"));
  if (!scratch.ok()) return failed(scratch.error());
  engine::remove_allocation_variables();
  service.options.ephemeral = ephemeral.value();
  service.options.lending = lending.value();
  service.options.state_folder = scratch.value().path();
  service.folders = {scratch.value().path(), scratch.value().path()};
  if (service.detached && !options.has("log"))
    service.log_path = service.folders.state + "/peer.log";
  const auto supervise = [&](Announcement& announcement) {
    if (service.detached)
      announcement.report_progress("to stop this worker, run 'kill " + std::to_string(::getpid()) +
                                   "'");
    return scratch.value().supervise(
        [&] {
          const Status joined = join_as_ephemeral(ticket.value(), service.options, announcement);
          if (joined.ok()) return serve_once(service, announcement).value_or(0);
          announcement.tell(joined.error().message, exit_no_service);
          return exit_no_service;
        },
        announcement);
  };
  Announcement to_stderr;
  return service.detached ? detach(service.log_path, supervise) : supervise(to_stderr);
}

int start(const ParsedOptions& options, bool lends) {
  // The system unit's capabilities are meant for the keeper. The peer enables them only briefly.
  const posix::PrivilegeScope unprivileged(posix::PrivilegeScope::Use::none);
  Result<Service> service = make_service_with_key(options, lends);
  if (!service.ok()) {
    complain(service.error().message);
    return service.error().code == Code::invalid ? exit_usage : exit_no_service;
  }
  const std::string& state = service.value().folders.state;
  if (posix::is_privileged() && service.value().options.configuration.isolate_jobs != true)
    posix::drop_privileges();
  const Result<bool> is_known = posix::exists_at(AT_FDCWD, state);
  if (is_known.ok() && !is_known.value())
    if (const std::string words = probe::words_on_other_peers(state); !words.empty())
      complain(words);
  if (Status made = probe::use_state_folder(state); !made.ok()) {
    complain(made.error().message);
    return exit_no_service;
  }
  if (Status migrated = migrate::migrate_peer(state, complain); !migrated.ok()) {
    complain(migrated.error().message);
    return exit_no_service;
  }
  // A new key must not outlive this failure: later commands would search for its cluster. A FIFO
  // is not opened here, because closing it would end its reader.
  std::error_code ignored;
  if (const std::string& log = service.value().log_path; !log.empty() &&
                                                         !std::filesystem::is_fifo(log, ignored) &&
                                                         !open_log_file(service.value()).valid()) {
    complain(posix::io_error("cannot open log file " + log).message);
    if (service.value().new_key)
      std::remove(probe::key_file_path(service.value().folders.configuration).c_str());
    return exit_no_service;
  }
  const auto in_foreground = [&] {
    Announcement announcement;
    return serve(service.value(), announcement);
  };
  if (service.value().detached) {
    // On macOS, looking up the account here could crash the name lookups of the forked worker.
    if (!posix::is_macos()) {
      const Finding lingering = probe::check_lingering(probe::current_user(), "");
      if (lingering.level != Finding::Level::ok) complain(lingering.text);
    }
    return detach(service.value().log_path,
                  [&](Announcement& announcement) { return serve(service.value(), announcement); });
  }
  return ::getpid() == 1 ? serve_as_init(in_foreground) : in_foreground();
}

Result<bool> check_arguments(const std::vector<std::string>& arguments) {
  const bool lends = arguments.front() == "worker";
  const Result<ParsedOptions> options =
      parse_options(lends ? std::span<const OptionRow>(worker_rows) : coordinator_rows,
                    {arguments.begin() + 1, arguments.end()});
  if (!options.ok()) return options.error();
  const Result<Service> service = make_service(options.value(), lends);
  if (!service.ok()) return service.error();
  const auto joined = probe::read_membership(service.value().folders.state);
  if (!joined.ok()) return joined.error();
  if (joined.value()) return service.value().detached;
  const std::string& configuration = service.value().folders.configuration;
  const Result<std::optional<auth::Key>> key = probe::read_key(configuration);
  if (!key.ok()) return key.error();
  if (!key.value() || key.value()->role() != auth::Role::peer)
    return Error{Code::invalid,
                 "the cluster's key is not in " + probe::key_file_path(configuration)};
  return service.value().detached;
}

std::string worker_fault(const ParsedOptions& options) {
  for (const std::string name : {"ticket-file", "time-limit", "idle-timeout", "scratch-dir"})
    if (options.has(name) && !options.has("ephemeral")) return "--" + name + " needs --ephemeral";
  if (options.has("ephemeral") && options.has("detach") && std::getenv("SLURM_JOB_ID") != nullptr)
    return "--detach would let the Slurm job end before its worker. Use 'exec gpl worker "
           "--ephemeral', or '&' and 'wait'";
  if (options.rest.empty()) return "";
  const std::string& action = options.rest.front();
  if (options.rest.size() > 1 || (action != "stop" && action != "restart"))
    return "unexpected argument: " + shell_words(options.rest) + ". Expected stop or restart";
  return options.values.empty() ? "" : action + " takes no options";
}

int control(const ParsedOptions& options, bool lends) {
  if (options.has("ephemeral")) return start_ephemeral(options);
  if (options.rest.empty()) return start(options, lends);
  return options.rest.front() == "stop" ? stop_worker(!lends) : restart_worker(check_arguments);
}

int work(Call& call) { return control(call.options, true); }
int coordinate(Call& call) { return control(call.options, false); }

int keep(Call& call) {
  if (call.options.rest.size() != 1) {
    complain(
        "keeper: this internal command is started by 'gpl worker'. Usage: gpl keeper STATE_DIR");
    return 2;
  }
  attempt::KeeperOptions options;
  options.state_folder = call.options.rest.front();
  options.version = GPL_VERSION;
  posix::record_crash_in(probe::last_crash_path(options.state_folder));
  options.hides_other_gpus = probe::is_system_state(options.state_folder);
  // A configuration that cannot be read is the peer's to complain of.
  if (const Result<probe::Folders> folders = probe::user_folders(); folders.ok()) {
    const Result<probe::Configuration> configuration = own_configuration(folders.value());
    if (configuration.ok()) {
      options.forward_env = configuration.value().forward_env;
      options.hides_other_gpus =
          configuration.value().hide_other_gpus.value_or(options.hides_other_gpus);
    }
  }
  const Status kept = attempt::run_keeper(options);
  if (kept.ok()) return 0;
  complain("keeper: " + kept.error().message);
  return 1;
}

}  // namespace

const Command worker_command = {.name = "worker",
                                .summary = "start, stop or restart this machine's worker",
                                .run = work,
                                .options = worker_rows,
                                .help = worker_help,
                                .takes = Takes::stop_word,
                                .fault = worker_fault};

const Command coordinator_command = {.name = "coordinator",
                                     .summary = "start a cluster member that runs no jobs",
                                     .run = coordinate,
                                     .options = coordinator_rows,
                                     .help = coordinator_help,
                                     .takes = Takes::stop_word,
                                     .fault = worker_fault};

/// gpl keeper STATE_FOLDER: a peer starts it (gpl/attempt/keeper.h).
const Command keeper_command = {.name = "keeper", .summary = "", .run = keep};

}  // namespace gpl::cmd
