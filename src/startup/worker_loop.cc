#include "startup/worker_loop.h"

#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>

#include "gpl/cli/output.h"
#include "gpl/client/job_words.h"
#include "gpl/config/key_file.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/process_settings.h"
#include "gpl/posix/signals.h"
#include "gpl/probe/last_crash.h"
#include "gpl/startup/enrolment.h"
#include "gpl/startup/host_links.h"
#include "gpl/startup/private_peer.h"
#include "gpl/startup/unit_limits.h"
#include "gpl/startup/worker_control.h"
#include "startup/cluster_to_join.h"
#include "startup/last_start.h"
#include "startup/pod_memory_watch.h"
#include "startup/service_manager.h"

namespace gpl::startup {
namespace {

/// The units do not restart the worker after this exit code.
constexpr int exit_without_restart = 2;

bool is_run_by_gpl_unit() {
  const char* pid = std::getenv("SYSTEMD_EXEC_PID");
  return pid != nullptr && pid == std::to_string(::getpid()) &&
         posix::control_groups_of(::getpid()).find("/gpl-worker.service") != std::string::npos;
}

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
  if (service.was_private)
    line += "\nyour private queue is now an ordinary cluster, and keeps its jobs";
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
  if (peer::was_restored_lately(peer.identity()))
    line += std::string("\nwarning: ") + peer::restore_warning;
  if (const Status usable = posix::check_inspection_tools(); !usable.ok())
    line += "\nwarning: " + usable.error().message;
  if (service.new_key && config::is_system_state(service.folders.state))
    line +=
        "\nto add a machine that has the package, run there:"
        "\n  sudo gpl leave"
        "\n  ssh " +
        printable(offer.name) +
        " sudo -u gpl gpl key show | sudo -u gpl gpl key set"
        "\n  echo GPL_WORKER_OPTIONS=--join | sudo tee /etc/default/gpl"
        "\n  sudo systemctl restart gpl-worker";
  else if (service.new_key || service.was_private)
    line +=
        "\nto add a machine, run here:  gpl key show | ssh HOST gpl key set"
        "\nthen on that machine:        gpl worker --join --detach";
  return line;
}

}  // namespace

posix::Fd open_log_file(const Service& service) {
  return posix::Fd(::open(service.log_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC,
                          service.detached ? 0600 : 0666));
}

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
  bool is_terminating = false;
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
        // systemd can follow its SIGTERM with a SIGHUP, which must not cut a shutdown short.
        if (is_terminating && number != SIGINT) return;
        restarts = number == restart_signal;
        service.told_to_end = true;
        is_terminating = peer && number == SIGTERM;
        if (is_terminating) return peer->terminate(is_system_shutting_down);
        peer ? peer->stop() : loop.value()->stop();
      });
  if (!signals.ok()) return failed(signals.error());
  ::signal(SIGPIPE, SIG_IGN);
  ::signal(SIGCHLD, SIG_DFL);  // An inherited SIG_IGN would discard the exit status of each probe.
  if (is_run_by_gpl_unit() && config::is_system_state(service.folders.state))
    if (const std::optional<Finding> limits = check_unit_limits())
      cli::complain("warning: " + limits->text);
  if (Status chosen = choose_cluster(*loop.value(), service, announcement); !chosen.ok())
    return failed(chosen.error());
  service.options.log = [path = service.log_path, events = service.events](
                            peer::PeerOptions::Matter matter, const std::string& line) {
    if (matter == peer::PeerOptions::Matter::event && !events) return;
    if (!path.empty()) keep_log_short(path);
    const Instant now = posix::wall_clock();
    cli::complain((path.empty() ? "" : client::local_time(now, client::Shown::second) + " ") +
                  line);
  };
  auto opened = peer::Peer::open(*loop.value(), service.options);
  if (!opened.ok()) {
    // With it every command would look for a cluster that never was.
    if (service.new_key) std::remove(config::key_file_path(service.folders.configuration).c_str());
    if (service.was_private) restore_private_queue(service.folders, *service.options.key);
    if (is_run_by_gpl_unit() && peer::find_copy_error(service.folders.state)) {
      announcement.tell(opened.error().message, exit_without_restart);
      return exit_without_restart;
    }
    return failed(opened.error());
  }
  peer = std::move(opened).value();
  if (!service.options.ephemeral && !service.options.private_queue) {
    record_listening_address(service.folders.state, peer->address());
    if (const Status recorded = record_last_start(service); !recorded.ok())
      cli::complain("warning: 'gpl init' would restart this worker with other options: " +
                    recorded.error().message);
  }
  peer->ready = [&] { announcement.tell(describe(*peer, service), 0); };
  if (service.told_to_end) peer->stop();
  posix::Watch lifeline;
  if (service.lifeline >= 0) {
    auto watch = loop.value()->watch(service.lifeline, posix::Ready::read, [&] {
      lifeline.cancel();
      peer->terminate([] { return true; });
    });
    if (!watch.ok()) return failed(watch.error());
    lifeline = std::move(watch).value();
  }
  std::optional<PodMemoryWatch> pod_memory;
  if (service.options.ephemeral) pod_memory.emplace(*loop.value(), ::getppid());
  {
    const posix::SyncRule rule(posix::SyncRule::Syncs::forbidden);
    loop.value()->run();
  }
  const bool left = peer->has_left();
  const bool key_is_of_no_use = left && peer->was_whole_cluster();
  const bool has_credentials = !service.options.private_queue;
  const std::optional<Error> failure = peer->failure();
  peer.reset();
  if (failure) return failed(*failure);
  if (!left) return restarts ? std::nullopt : std::optional(0);
  const auto remove_credentials = [&] {
    if (!has_credentials) return;
    (void)remove_host_links(service.folders.state);
    if (const Status removed = remove_membership(service.folders.state, !key_is_of_no_use);
        !removed.ok())
      cli::complain(removed.error().message);
    // With it every command would look for a cluster that is no more.
    if (key_is_of_no_use) std::remove(config::key_file_path(service.folders.configuration).c_str());
  };
  if (const Status cleaned = peer::Peer::clean_up(service.options.state_folder, remove_credentials);
      !cleaned.ok()) {
    cli::complain(cleaned.error().message);
    return exit_no_service;
  }
  return 0;
}

int serve(const Service& service, Announcement& announcement) {
  const SelfRestart restart(service.folders.state);
  const std::optional<int> exit_code = serve_once(service, announcement);
  return exit_code ? *exit_code : restart.execute();
}

}  // namespace gpl::startup
