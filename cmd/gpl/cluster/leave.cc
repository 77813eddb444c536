#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "commands.h"
#include "gpl/client/private_queue.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/startup/enrolment.h"
#include "gpl/startup/private_peer.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow leave_rows[] = {
    {"end-jobs", Kind::flag, "", "Options:", "cancel the jobs that prevent leaving, then leave"},
    {"force", Kind::flag, "",
     "Options:", "delete what no other machine takes, even if a job needs it"},
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
};

constexpr const char* leave_help_head =
    R"(Remove this machine from its cluster permanently and stop its worker.

  gpl peers drain && gpl leave      wait for running jobs, then leave
  gpl leave --end-jobs              cancel them instead

Usage: gpl leave [OPTIONS]

Other machines first copy the inputs, checkpoints, logs and output files that
only this one has. Results that they cannot take and that nobody has downloaded
move to the private queue. The rest of this machine's data is deleted.
The command fails while jobs are running here, or if an unfinished job would
lose data. On the cluster's last machine, it also fails while jobs are queued.
To stop the worker and keep its data, use 'gpl worker stop'.

On a device without a worker, this removes the credentials of 'gpl join'.
Without a cluster, it deletes the private queue.
)";

constexpr useconds_t look_every_us = 50'000;
constexpr int most_looks = 600;  // half a minute

bool is_there(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

/// Until the peer's process has gone: its socket and what it had to remove are gone then, too.
bool wait_until_gone(const std::vector<std::string>& paths) {
  for (int look = 0; look < most_looks; ++look) {
    bool gone = true;
    for (const std::string& path : paths) gone = gone && !is_there(path);
    if (gone) return true;
    ::usleep(look_every_us);
  }
  return false;
}

using KeptJobs = std::vector<wire::HandingOver::Kept>;

Status ask_to_leave(client::Session& session, const wire::LeaveCluster& request,
                    const client::Voice& voice, KeptJobs& kept) {
  posix::Timer word = say_if_long(session, voice, "waiting for this machine's jobs to end");
  std::optional<Moment> next_report;
  std::optional<Status> result;
  const client::Asked asked = session.ask(request, [&](wire::Answer&& answer) {
    const auto* progress = std::get_if<wire::HandingOver>(&answer);
    if (progress == nullptr) {
      result = std::holds_alternative<wire::Done>(answer)
                   ? success()
                   : Status(client::Session::unexpected(answer));
      return;
    }
    word.cancel();
    kept = progress->kept;
    for (const std::string& lost : progress->lost)
      voice.complain("warning: no other machine could take " + printable(lost) +
                     ". Deleting the last copy");
    const Moment now = session.loop().now();
    if (progress->items == 0 || now < next_report.value_or(now)) return;
    voice.say("handing over to the other machines: " + counted(progress->items, "item") + " left");
    next_report = now + seconds(5);
  });
  const Status waited = session.run_until([&] { return result.has_value(); });
  return result.value_or(waited);
}

void report_kept(KeptJobs jobs, bool is_system_worker, const client::Voice& voice) {
  constexpr std::size_t max_named = 5;
  const auto id_of = [](const auto& job) { return "L" + std::to_string(job.id.value); };
  std::ranges::reverse(jobs);
  std::vector<std::string> names;
  for (const auto& job : jobs)
    if (names.size() < max_named) names.push_back(printable(job.label) + " as " + id_of(job));
  if (jobs.size() > max_named) names.push_back(counted(jobs.size() - max_named, "older job"));
  const std::string program = is_system_worker ? "sudo -u gpl gpl" : "gpl";
  voice.complain(
      "kept the results that no other machine could take in the private queue: " + in_words(names) +
      ". List them with '" + program + " status --local --all', and download one with '" + program +
      " get " + id_of(jobs.front()) + "'");
  if (const auto call = std::ranges::find_if(jobs, &wire::HandingOver::Kept::has_value);
      call != jobs.end())
    voice.say("read the value of a spawned call with gpulayer.job('" + id_of(*call) +
              "').result(trust=True)");
}

bool uses_cluster(const config::Folders& folders) {
  return !client::preferred_cluster(folders).empty() || config::uses_system_worker(folders) ||
         !own_configuration(folders).value_or({}).meeting.ssh_peers.empty();
}

int leave(Call& call) {
  const ParsedOptions& options = call.options;
  const client::Voice& voice = call.voice;
  Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return complain_of(folders.error(), 125);
  const bool names_queue = cluster_choice(options).peers == config::private_queue_url;
  if (const std::string& own = folders.value().state;
      !names_queue && is_there(config::membership_path(own)) && !config::has_cluster_peer(own)) {
    Status removed =
        config::is_private_queue(own) ? success() : posix::remove_tree_at(AT_FDCWD, own + "/peer");
    if (removed.ok()) removed = startup::remove_membership(own, false);
    if (!removed.ok()) return complain_of(removed.error(), 1);
    voice.say(
        "this device no longer uses the cluster. An administrator removes it from the members with "
        "'gpl revoke'");
    return 0;
  }
  client::ClusterChoice choice = cluster_choice(options);
  choice.only_here = true;
  const bool is_private = config::is_private_queue(folders.value().state);
  if (const auto queue = config::find_private_queue(folders.value().state);
      names_queue && queue != folders.value().state)
    return usage_error("leave", queue ? "to remove the private queue, delete " + *queue
                                      : "you have no private queue on this machine");
  if (is_private && !names_queue && uses_cluster(folders.value()))
    return complain_of({Code::not_found,
                        "this machine is not in a cluster. To delete its private "
                        "queue, run 'GPL_PEERS=private:// gpl leave'"},
                       125);
  if (is_private) choice.queue = client::QueueUse::if_present;
  Result<std::unique_ptr<client::Session>> session =
      client::need_cluster(choice, folders.value(), voice);
  if (!session.ok()) return complain_of(session.error(), 125);
  const std::string& state = folders.value().state;
  Result<std::string> socket = config::socket_path(state, "peer.sock");
  // A system service's is its own business, and goes by itself.
  std::vector<std::string> paths;
  if (socket.ok() && is_there(socket.value())) {
    paths = {socket.value()};
    for (const char* name : {"/peer", "/attempts", "/store", "/secrets", "/left"})
      paths.push_back(state + name);
  }
  const bool is_system_worker =
      config::uses_system_worker(folders.value()) || config::is_system_state(state);
  // Another command must not start the next peer while this one deletes its data.
  const Result<posix::Fd> lock = is_private ? startup::lock_private_queue(state) : posix::Fd();
  if (!lock.ok()) return complain_of(lock.error(), 1);
  KeptJobs kept;
  const Status done =
      ask_to_leave(*session.value(), {options.has("end-jobs"), options.has("force")}, voice, kept);
  if (!done.ok()) return complain_of_answer(done.error(), *session.value());
  if (!kept.empty()) report_kept(kept, is_system_worker, voice);
  if (!wait_until_gone(paths)) {
    complain(
        "this machine has left its cluster, but the worker has not exited within 30 s. See the "
        "worker's log");
    return 1;
  }
  voice.say(
      std::string(is_private
                      ? "deleted the private queue, with"
                      : "this machine has left its cluster. Deleted its copy of the queue and") +
      " its job records, logs and " + std::string(kept.empty() ? "" : "other ") + "output files" +
      (paths.empty() ? std::string() : " (" + state + ")"));
  return 0;
}

}  // namespace

const Command leave_command = {.name = "leave",
                               .summary = "remove this machine from its cluster",
                               .run = leave,
                               .options = leave_rows,
                               .help = leave_help_head};

}  // namespace gpl::cmd
