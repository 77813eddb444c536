#include "gpl/client/private_queue.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <utility>

#include "client/session/child_peer.h"
#include "gpl/config/configuration.h"
#include "gpl/config/job_environment.h"
#include "gpl/config/job_numbers.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/set_up_check.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/process_settings.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/syntax/command_links.h"

namespace gpl::client {
namespace {

bool is_inside_job() { return std::getenv("GPL_JOB_ID") != nullptr; }

/// Whether the enclosing job belongs to the private queue, whose peer therefore needs no start.
bool is_inside_queue() {
  const char* peers = std::getenv("GPL_PEERS");
  return is_inside_job() && peers != nullptr &&
         std::string_view(peers) == config::private_queue_url;
}

bool is_in_allocation() { return !is_inside_job() && std::getenv("SLURM_JOB_ID") != nullptr; }

config::Configuration configuration_or_default(const config::Folders& folders) {
  return config::read_configuration(folders.configuration + "/gpl.toml").value_or({});
}

bool has_credentials(const config::Folders& folders) {
  return ::access(config::key_file_path(folders.configuration).c_str(), F_OK) == 0 ||
         ::access(config::membership_path(folders.state).c_str(), F_OK) == 0;
}

/// Returns the output of a program that succeeds, or "" if it takes over 2 seconds.
std::optional<std::string> ask_program(std::vector<std::string> words) {
  posix::Command command = posix::command_here(std::move(words));
  command.working_folder = "/";
  posix::ToolRun run(command);
  if (run.failure() != 0) return std::nullopt;
  const Instant deadline = posix::awake_clock() + seconds(2);
  for (; posix::awake_clock() < deadline; ::usleep(1000))
    if (const std::optional<int> status = run.status())
      return *status == 0 ? std::optional(run.out()) : std::nullopt;
  return "";
}

/// Without a site's configuration, as on a workstation with Slurm's packages, sbatch only fails.
bool is_slurm_site() {
  const char* path = std::getenv("PATH");
  const std::string program = slurm::find_real_command("sbatch", path != nullptr ? path : "");
  return !program.empty() && ask_program({program, "--version"});
}

/// Returns why this process must leave no daemon behind, or "". The text follows "because".
std::string daemon_obstacle() {
  if (is_inside_job()) return "this command runs inside a job";
  return is_in_allocation() || is_slurm_site() ? "Slurm manages this machine" : "";
}

/// Returns whether the peer was started, as opposed to found running.
Result<bool> start_private_peer(bool creates) {
  posix::Command command = posix::command_here(
      {posix::own_program(), "__service", "queue", creates ? "create" : "resume"});
  if (!daemon_obstacle().empty()) command.argv.emplace_back("brief");
  command.working_folder = "/";
  posix::ToolRun starter(command);
  const bool has_run = starter.failure() == 0;
  if (has_run && starter.wait_for_status() == 0) return !starter.out().empty();
  return queue_start_error(has_run ? starter.err() : posix::errno_text(starter.failure()));
}

Result<std::unique_ptr<Session>> connect_to_queue(const config::Folders& folders, PeerPlace place,
                                                  QueueUse use, const Voice& voice) {
  place.start_peer = [state = folders.state, directory = place.queue_directory, &voice,
                      creates = !config::find_private_queue(folders.state),
                      announces = use == QueueUse::create]() mutable -> Result<bool> {
    // Its socket would lead to the worker that has taken its place.
    const auto is_gone = [&] {
      return config::find_private_queue(state) != directory &&
             (config::find_private_queue(state) || !config::has_cluster_peer(state));
    };
    Result<bool> started = !creates && (is_inside_queue() || is_gone())
                               ? Result(false)
                               : start_private_peer(std::exchange(creates, false));
    if (started.ok() && is_gone())
      return Error{Code::not_found, "the private queue was moved or deleted meanwhile"};
    if (started.ok() && started.value() && std::exchange(announces, false))
      voice.say("started a private queue on this machine. It exits when idle, and keeps its jobs");
    return started;
  };
  return Session::connect(std::move(place), voice);
}

/// Whether attached work must not use the peer at this socket, or start one there.
bool needs_child_peer(const config::Folders& folders, const std::string& socket, bool is_plain) {
  if (is_inside_job() || is_in_allocation()) return true;
  config::Lending lending =
      is_plain ? configuration_or_default(folders).lending : config::Lending();
  lending.labels.clear();
  if (lending != config::Lending()) return true;
  struct stat peer = {};
  if (::stat(socket.c_str(), &peer) != 0) return !daemon_obstacle().empty();
  // A peer reads its settings only when it starts.
  struct stat settings = {};
  return ::stat((folders.configuration + "/gpl.toml").c_str(), &settings) == 0 &&
         posix::mtime_ns(settings) > posix::mtime_ns(peer);
}

/// Each child peer leaves a copy of its jobs' source until the queue has imported it.
void import_if_due(const config::Folders& folders) {
  constexpr std::size_t max_pending_imports = 8;
  if (config::list_jobs_to_import(folders.state).size() < max_pending_imports) return;
  const Voice quiet(true);
  // After a failure the directories stay, and a command that needs their jobs reports it.
  if (const auto queue = open_private_queue(folders, QueueUse::if_present, quiet);
      queue.ok() && queue.value())
    (void)queue.value()->ask_once(wire::ListJobs{});
}

/// Returns why the peer and its jobs will be killed at logout, or "".
std::string find_logout_risk(pid_t peer) {
  const std::string groups = posix::control_groups_of(peer);
  if (groups.contains("/user@")) {
    const probe::User user = probe::current_user();
    if (config::check_lingering(user, "").level == Finding::Level::ok) return "";
    return "systemd then stops your services. To prevent that, run 'loginctl enable-linger " +
           user.name + "'";
  }
  if (!groups.contains("/session-") ||
      ask_program({"busctl", "get-property", "org.freedesktop.login1", "/org/freedesktop/login1",
                   "org.freedesktop.login1.Manager", "KillUserProcesses"}) != "b true\n")
    return "";
  return "systemd has KillUserProcesses=yes. To prevent that, run 'gpl worker install' first";
}

}  // namespace

std::string preferred_cluster(const config::Folders& folders) {
  if (config::system_worker_access() == config::SystemWorkerAccess::denied)
    return "this machine has a system worker";
  if (has_credentials(folders)) return "this machine has joined a cluster";
  return configuration_or_default(folders).meeting.peers.empty() ? "" : "gpl.toml lists peers";
}

std::string private_queue_directory(const config::Folders& folders) {
  if (std::optional<std::string> found = config::find_private_queue(folders.state)) return *found;
  return config::has_cluster_peer(folders.state) || has_credentials(folders)
             ? config::moved_queue_directory(folders.state)
             : folders.state;
}

Result<std::unique_ptr<Session>> open_private_queue(const config::Folders& folders, QueueUse use,
                                                    const Voice& voice, bool is_plain) {
  if (use == QueueUse::if_present && !config::find_private_queue(folders.state) &&
      !config::has_jobs_to_import(folders.state))
    return std::unique_ptr<Session>();
  if (const std::string why =
          use == QueueUse::create && !is_inside_queue() ? daemon_obstacle() : "";
      !why.empty())
    return Error{Code::not_found,
                 "work that outlives this command needs a cluster, because " + why +
                     ". Use 'gpl run', or run 'gpl worker --detach' to start a cluster here. On a "
                     "login node, use 'gpl coordinator --detach'"};
  PeerPlace place;
  place.queue_directory = private_queue_directory(folders);
  const Result<std::string> socket = config::socket_path(place.queue_directory, "peer.sock");
  if (!socket.ok()) return socket.error();
  place.sockets = {socket.value()};
  const bool may_have_child = use == QueueUse::attached && !is_inside_queue();
  if (may_have_child) {
    if (auto joined = join_child_peer(voice); !joined.ok() || joined.value()) return joined;
    if (needs_child_peer(folders, socket.value(), is_plain)) {
      import_if_due(folders);
      return open_child_peer(folders, is_plain, voice);
    }
  }
  Result<std::unique_ptr<Session>> session =
      connect_to_queue(folders, std::move(place), use, voice);
  // The peer has another version, or does not see what this process sees.
  if (may_have_child && (session.ok() ? !can_offer_guard(*session.value())
                                      : session.error().code == Code::unsupported))
    return open_child_peer(folders, is_plain, voice);
  if (session.ok() && use == QueueUse::create && !is_inside_job() && session.value()->local_peer())
    if (const std::string risk = find_logout_risk(session.value()->local_peer()->pid);
        !risk.empty())
      voice.complain("warning: submitted jobs will be killed when you log out, because " + risk);
  return session;
}

void leave_enclosing_queue(ClusterChoice& choice) {
  ::unsetenv(child_peer_variable);
  if (!is_inside_queue() || choice.peers != config::private_queue_url) return;
  ::unsetenv("GPL_PEERS");
  choice.local = true;
}

Error queue_start_error(std::string_view output) {
  TextCursor reason(trimmed(output));
  reason.take("gpl: ");
  return Error{Code::io, "cannot start the private queue: " + std::string(reason.rest())};
}

bool can_offer_guard(const Session& session) {
  return session.is_private_queue() &&
         (!session.local_peer() || posix::shares_surroundings(session.local_peer()->pid));
}

Boxed<SubmittingShell> shell_for(const Session& session) {
  if (!session.is_private_queue()) return {};
  SubmittingShell shell{config::inherited_visible_cards()};
  if (const auto folders = config::user_folders();
      folders.ok() && !shell.visible_cards.empty() &&
      configuration_or_default(folders.value()).has_devices)
    shell.visible_cards.clear();
  // The job's own submissions stay in this queue, whichever cluster the user chooses later.
  if (session.is_child_peer())
    shell.variables.push_back({child_peer_variable, session.queue_directory()});
  else
    shell.variables.push_back({"GPL_PEERS", config::private_queue_url});
  return shell;
}

void report_private_queue(const config::Folders& folders, const Voice& voice) {
  if (config::find_private_queue(folders.state))
    voice.say(std::string("your private queue keeps its jobs. To reach them, pass --peers ") +
              config::private_queue_url);
}

}  // namespace gpl::client
