#include "gpl/client/private_queue.h"

#include <unistd.h>

#include <cstdlib>
#include <utility>

#include "gpl/config/configuration.h"
#include "gpl/config/job_environment.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/slurm/syntax/command_links.h"

namespace gpl::client {
namespace {

/// A peer that a job starts would end with that job, and see its mounts.
bool is_inside_job() { return std::getenv("GPL_JOB_ID") != nullptr; }

config::Configuration configuration_or_default(const config::Folders& folders) {
  return config::read_configuration(folders.configuration + "/gpl.toml").value_or({});
}

/// Without a site's configuration, as on a workstation with Slurm's packages, sbatch only fails.
bool is_slurm_site() {
  if (std::getenv("SLURM_JOB_ID") != nullptr) return true;
  const char* path = std::getenv("PATH");
  const std::string program = slurm::find_real_command("sbatch", path != nullptr ? path : "");
  if (program.empty()) return false;
  posix::Command command = posix::command_here({program, "--version"});
  command.working_folder = "/";
  posix::ToolRun sbatch(command);
  const Instant deadline = posix::awake_clock() + seconds(2);
  for (; sbatch.failure() == 0 && posix::awake_clock() < deadline; ::usleep(1000))
    if (const std::optional<int> status = sbatch.status()) return *status == 0;
  return true;
}

/// Returns whether the peer was started, as opposed to found running.
Result<bool> start_private_peer(bool may_create) {
  posix::Command command = posix::command_here({posix::own_program(), "__service", "queue"});
  if (may_create) command.argv.emplace_back("create");
  command.working_folder = "/";
  posix::ToolRun starter(command);
  const bool has_run = starter.failure() == 0;
  if (has_run && starter.wait_for_status() == 0) return !starter.out().empty();
  const std::string errors = has_run ? starter.err() : posix::errno_text(starter.failure());
  TextCursor reason(trimmed(errors));
  reason.take("gpl: ");
  return Error{Code::io, "cannot start the private queue: " + std::string(reason.rest())};
}

}  // namespace

std::string preferred_cluster(const config::Folders& folders) {
  if (config::system_worker_access() == config::SystemWorkerAccess::denied)
    return "this machine has a system worker";
  for (const std::string& file :
       {config::key_file_path(folders.configuration), config::membership_path(folders.state)})
    if (::access(file.c_str(), F_OK) == 0) return "this machine has joined a cluster";
  return configuration_or_default(folders).meeting.peers.empty() ? "" : "gpl.toml lists peers";
}

std::string private_queue_obstacle(const config::Folders& folders) {
  if (is_inside_job()) return "this command runs inside a job";
  if (std::string cluster = preferred_cluster(folders); !cluster.empty()) return cluster;
  return is_slurm_site() ? "Slurm manages this machine" : "";
}

Result<std::unique_ptr<Session>> open_private_queue(const config::Folders& folders, bool may_create,
                                                    const Voice& voice) {
  const std::optional<std::string> found = config::find_private_queue(folders.state);
  if (!found && (!may_create || !private_queue_obstacle(folders).empty()))
    return std::unique_ptr<Session>();
  const std::string directory = found.value_or(folders.state);
  Result<std::string> socket = config::socket_path(directory, "peer.sock");
  if (!socket.ok()) return std::move(socket).error();
  PeerPlace place;
  place.sockets = {std::move(socket).value()};
  place.start_peer = [state = folders.state, directory, &voice, creates = !found,
                      announces = may_create]() mutable -> Result<bool> {
    // Its socket would lead to the worker that has taken its place.
    const auto is_gone = [&] {
      return config::find_private_queue(state) != directory &&
             (config::find_private_queue(state) || !config::has_cluster_peer(state));
    };
    Result<bool> started = is_inside_job() || (!creates && is_gone())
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

Boxed<SubmittingShell> shell_for(const Session& session) {
  if (!session.is_private_queue()) return {};
  config::Configuration settings;
  settings.forward_env.clear();  // JobSpec::env has those.
  SubmittingShell shell{config::inherited_visible_cards(),
                        config::worker_variables(settings, false)};
  if (const auto folders = config::user_folders();
      folders.ok() && !shell.visible_cards.empty() &&
      configuration_or_default(folders.value()).has_devices)
    shell.visible_cards.clear();
  for (const char* name : {"PATH", "LANG", "VIRTUAL_ENV"})
    if (const char* value = std::getenv(name)) shell.variables.push_back({name, value});
  // The job's own submissions stay in this queue, whichever cluster the user chooses later.
  shell.variables.push_back({"GPL_PEERS", config::private_queue_url});
  return shell;
}

void report_private_queue(const config::Folders& folders, const Voice& voice) {
  if (config::find_private_queue(folders.state))
    voice.say(std::string("your private queue keeps its jobs. To reach them, pass --peers ") +
              config::private_queue_url);
}

}  // namespace gpl::client
