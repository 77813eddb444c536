#include <fcntl.h>
#include <unistd.h>

#include <optional>
#include <vector>

#include "commands.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/startup/enrolment.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow leave_rows[] = {
    {"end-jobs", Kind::flag, "", "Options:", "cancel the jobs that prevent leaving, then leave"},
    {"force", Kind::flag, "", "Options:", "leave even if an unfinished job loses data"},
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
};

constexpr const char* leave_help_head =
    R"(Remove this machine from its cluster permanently and stop its worker.

  gpl peers drain && gpl leave      wait for running jobs, then leave
  gpl leave --end-jobs              cancel them instead

Usage: gpl leave [OPTIONS]

Other machines first copy the inputs, checkpoints, logs and output files that
only this one has. What they cannot take is named, and deleted with the rest of
this machine's data. The command fails while jobs are running here, or if an
unfinished job would lose data. On the cluster's last machine, it also fails
while jobs are queued. To stop the worker and keep its data, use
'gpl worker stop'.

On a device without a worker, this removes the credentials of 'gpl join'.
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

Status ask_to_leave(client::Session& session, const wire::LeaveCluster& request,
                    const client::Voice& voice) {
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

int leave(Call& call) {
  const ParsedOptions& options = call.options;
  const client::Voice& voice = call.voice;
  Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return complain_of(folders.error(), 125);
  if (const std::string& own = folders.value().state;
      is_there(config::membership_path(own)) && !is_there(own + "/peer/identity")) {
    Status removed = posix::remove_tree_at(AT_FDCWD, own + "/peer");
    if (removed.ok()) removed = startup::remove_membership(own, false);
    if (!removed.ok()) return complain_of(removed.error(), 1);
    voice.say(
        "this device no longer uses the cluster. An administrator removes it from the members with "
        "'gpl revoke'");
    return 0;
  }
  client::ClusterChoice choice = cluster_choice(options);
  choice.only_here = true;
  Result<std::unique_ptr<client::Session>> session =
      client::need_cluster(choice, folders.value(), voice);
  if (!session.ok()) return complain_of(session.error(), 125);
  const std::string& state = folders.value().state;
  Result<std::string> socket = config::socket_path(state, "peer.sock");
  // A system service's is its own business, and goes by itself.
  std::vector<std::string> paths;
  if (socket.ok() && is_there(socket.value())) {
    paths = {socket.value()};
    for (const char* name : {"/peer", "/attempts", "/store", "/secrets"})
      paths.push_back(state + name);
  }
  const Status done =
      ask_to_leave(*session.value(), {options.has("end-jobs"), options.has("force")}, voice);
  if (!done.ok()) return complain_of_answer(done.error(), *session.value());
  if (!wait_until_gone(paths)) {
    complain(
        "this machine has left its cluster, but the worker has not exited within 30 s. See the "
        "worker's log");
    return 1;
  }
  voice.say(
      "this machine has left its cluster. Deleted its copy of the queue and its job records, logs "
      "and output files" +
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
