#include "cluster/reservations.h"
#include "commands.h"
#include "gpl/client/job_words.h"
#include "gpl/client/status_table.h"
#include "gpl/client/submission.h"
#include "gpl/client/text_table.h"
#include "gpl/core/unknown_queue.h"
#include "gpl/posix/clock.h"
#include "gpl/startup/peer_addition.h"
#include "gpl/views/json.h"
#include "gpl/wire/client_message.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow peers_rows[] = {
    {"role", Kind::value, "ROLE", "Options:",
     "with add: worker (the default) only runs jobs; admin may also vote and keep second copies"},
    {"binary", Kind::list, "FILE", "Options:", "with add: a build of gpl for another platform"},
    {"no-wait", Kind::flag, "", "Options:", "with drain: do not wait for the peer's jobs to end"},
    {"deadline", Kind::value, "TIME",
     "Options:", "with drain: stop preemptible jobs now, and all others at TIME"},
    {"for", Kind::list, "NAME,...",
     "Options:", "with reserve: these people. Others run only preemptible jobs there"},
    {"maintenance", Kind::flag, "", "Options:", "with reserve: nobody. Remaining jobs are stopped"},
    {"from", Kind::value, "TIME", "Options:", "with reserve: the start (default: now)"},
    {"until", Kind::value, "TIME",
     "Options:", "with reserve: the end (default: none). A duration counts from the start"},
    {"reason", Kind::value, "TEXT", "Options:", "with reserve: shown to everybody"},
    {"json", Kind::flag, "", "Options:", "print the list as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only peer names and errors"},
    peers_row,
};

constexpr const char* peers_help_head =
    R"(List the cluster's machines (peers), or add, drain, reserve or remove one.

  gpl peers
  gpl peers add ssh://lab2          make lab2 a worker of this cluster
  gpl peers drain lab2              prepare lab2 for a reboot
  gpl peers drain lab2 cuda:1 --deadline 30m
  gpl peers reserve lab2 --for ana,bob
  gpl peers reserve lab2 --maintenance --from '2027-03-01 08:00' --until 4h
  gpl peers forget lab3             remove lab3, which is permanently down

Usage: gpl peers [OPTIONS] [drain|resume [PEER] [GPU]]
       gpl peers [OPTIONS] add ssh://[USER@]HOST[:PORT]
       gpl peers [OPTIONS] reserve PEER [GPU]
       gpl peers [OPTIONS] unreserve PEER [NUMBER]
       gpl peers [OPTIONS] forget PEER
       gpl peers [OPTIONS] recover

  add       copy gpl to HOST if it is missing, enrol HOST and start a worker
  drain     start no new jobs on PEER, and wait until its running jobs end
  resume    let a drained PEER start jobs again
  reserve   keep PEER for some people, or for maintenance; unreserve undoes it
  forget    remove an unreachable PEER. Its running jobs are lost, and so are
            output files that have no second copy. If no job can start
            without PEER, the command offers to recover first
  recover   continue from this machine's copy of the queue, when so many
            machines are permanently lost that no job can start. Recently
            submitted jobs may be lost, and recently started ones may run again

PEER is a name or an ID from 'gpl peers --json'. For drain and resume, the
default is this machine. With a GPU, such as cuda:1, they apply only to that
GPU. Resuming a machine also resumes its GPUs. TIME is a local time, a duration
such as 2h, or 'now'.
)";

int list_peers(client::Session& session, const ParsedOptions& options) {
  Result<wire::ClusterStatus> status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok()) return complain_of_answer(status.error(), session);
  if (*status.value().is_incomplete) {
    if (status.value().peers.empty()) return complain_of(unknown_queue_error(), 1);
    complain("warning: this list may be old. The peer has reached no leader since it started");
  }
  if (options.has("json")) return print(views::peers_json(status.value()));
  if (options.has("quiet")) {
    std::string names;
    for (const wire::PeerSummary& peer : status.value().peers)
      names += printable(peer.view.name) + "\n";
    return print(names);
  }
  const client::Screen screen{
      .now = posix::wall_clock(), .width = terminal_width(), .has_colour = takes_colour()};
  const auto& peers = status.value().peers;
  return print(client::peers_text(peers, screen, peers.size() > 1, true) +
               format_reservations(status.value()));
}

/// Returns the GPU that follows drain, resume or reserve, or "". A peer's name has no colon.
std::string named_gpu(const std::vector<std::string>& words) {
  const bool takes_gpu =
      words.size() > 1 && (words[0] == "drain" || words[0] == "resume" || words[0] == "reserve");
  const std::size_t colon = words.back().find(':');
  return takes_gpu && colon != std::string::npos && accelerator_kind(words.back().substr(0, colon))
             ? words.back()
             : "";
}

/// "" when the words make sense.
std::string peers_fault(const ParsedOptions& options) {
  const std::vector<std::string>& words = options.rest;
  constexpr std::pair<const char*, const char*> actions[] = {
      {"binary", "add"},     {"role", "add"},      {"no-wait", "drain"},
      {"deadline", "drain"}, {"for", "reserve"},   {"maintenance", "reserve"},
      {"from", "reserve"},   {"until", "reserve"}, {"reason", "reserve"}};
  for (const auto& [option, action] : actions)
    if (options.has(option) && (words.empty() || words.front() != action))
      return std::string("--") + option + " applies only to 'gpl peers " + action + "'";
  if (options.has("role") && options.last("role") != "worker" && options.last("role") != "admin")
    return "--role must be worker or admin";
  if (options.has("deadline"))
    if (const auto at = future_time_of(options, "deadline", posix::wall_clock()); !at.ok())
      return at.error().message;
  if (words.empty()) return "";
  if (words.front() == "reserve" || words.front() == "unreserve")
    return reservation_fault(options, named_gpu(words));
  if (words.front() == "recover")
    return words.size() == 1
               ? ""
               : "recover takes no argument. Run it on the machine that should become the leader";
  if (words.front() == "add") {
    if (words.size() != 2) return "add needs one machine, as in 'gpl peers add ssh://lab2'";
    if (const auto address = client::SshAddress::parse(words[1]); !address.ok())
      return address.error().message;
  } else if (words.front() != "drain" && words.front() != "resume" && words.front() != "forget")
    return "unknown action '" + words.front() +
           "'. Expected add, drain, resume, reserve, unreserve, forget or recover";
  if (words.front() == "forget" && words.size() < 2)
    return "forget needs the name of the peer to remove";
  if (words.size() > (named_gpu(words).empty() ? 2U : 3U) ||
      (words.size() == 3 && !named_gpu({words[0], words[1]}).empty()))
    return "expected only one peer: " + shell_words(words) +
           (words.front() == "forget" ? "" : ". One GPU, such as cuda:1, may follow it");
  return "";
}

bool has_name_or_id(const wire::PeerSummary& peer, const std::string& word) {
  return peer.view.name == word || hex(peer.id.value) == word;
}

/// `peer`: its name or its id.
bool is_only_given_up(client::Session& session, const std::string& peer) {
  const auto status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  return status.ok() && std::ranges::any_of(status.value().peers, [&](const auto& each) {
           return each.state == wire::PeerState::given_up && has_name_or_id(each, peer);
         });
}

/// Whether the cluster lacks a majority only because of this peer, and the user may recover it.
bool needs_recovery_without(client::Session& session, const std::string& peer) {
  if (std::holds_alternative<net::PeerAddress>(session.peer_place())) return false;
  const auto asked = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!asked.ok()) return false;
  const wire::ClusterStatus& status = asked.value();
  std::vector<wire::PeerSummary> missing = status.peers;
  std::erase_if(missing,
                [](const auto& each) { return each.part != "voter" || is_reachable(each); });
  return status.leader.empty() && !*status.cannot_recover && status.voters <= 2 &&
         missing.size() == 1 && has_name_or_id(missing.front(), peer);
}

std::string queried_machine(const client::Session& session) {
  return session.ssh() ? session.ssh()->address().host : "this machine";
}

int recover_cluster(Call& call, const std::string& advice) {
  const Status done = call.session->do_it(wire::RecoverCluster{});
  if (!done.ok()) return complain_of_answer(done.error(), *call.session);
  call.voice.complain(queried_machine(*call.session) +
                      " is now the leader, using its own copy of the queue. " + advice +
                      "If you have recently revoked a member or rotated the key, check 'gpl "
                      "members'");
  return 0;
}

int forget_peer(Call& call, const std::string& peer) {
  client::Session& session = *call.session;
  const auto request = [&] {
    const client::NotTaken not_taken(session, nullptr, call.voice);
    return session.do_it(wire::ForgetPeer{peer});
  };
  Status done = request();
  if (!done.ok() && needs_recovery_without(session, peer)) {
    const std::optional<std::string> reply = call.voice.prompt(
        "the cluster has no leader without " + peer + ". Recovery makes " +
        queried_machine(session) + " the leader. It can lose or repeat the latest jobs, and " +
        peer + " must really be off. Recover, and remove " + peer + "? [y/N]");
    if (reply == "y" || reply == "yes") {
      if (const int code = recover_cluster(call, ""); code != 0) return code;
      done = request();
    }
  }
  if (!done.ok()) return complain_of_answer(done.error(), session);
  call.voice.say(
      !is_only_given_up(session, peer)
          ? "removed " + printable(peer) +
                " from the cluster. Find the jobs that it lost with 'gpl status --failed'. "
                "'gpl rerun --missing JOB' repeats the tasks whose files it stored"
          : printable(peer) +
                " will be removed when the leases of its jobs have expired. Jobs with --on-loss "
                "retry then restart on another peer");
  return 0;
}

void say_remaining_jobs(const wire::JobList& list, const client::Voice& voice) {
  constexpr std::size_t max_jobs = 20;
  for (const wire::JobSummary& job :
       std::span(list.jobs).first(std::min(list.jobs.size(), max_jobs)))
    voice.say(name_of_job(job.id) + " of " + client::format_user(job) +
              (job.started_at
                   ? " has been running for " + format_short(posix::wall_clock() - *job.started_at)
                   : " is starting") +
              ": " + client::shortened(job.name.empty() ? shell_words(job.command) : job.name, 60));
  if (list.jobs.size() > max_jobs) voice.say("'gpl status' lists the other jobs");
}

int drain_peer(Call& call, const std::string& peer, const std::string& gpu) {
  std::optional<Instant> deadline;
  if (call.options.has("deadline")) {
    const Result<Instant> at = future_time_of(call.options, "deadline", posix::wall_clock());
    if (!at.ok()) return usage_error("peers", at.error().message);
    deadline = at.value();
  }
  const bool waits = !call.options.has("no-wait");
  // A request that is repeated after a lost connection keeps its deadline.
  const auto make_request = [&]() -> wire::Question {
    wire::DrainPeer request{peer, waits, gpu};
    if (deadline) *request.deadline = std::max(*deadline - posix::wall_clock(), Duration{});
    request.lists_jobs = true;
    return request;
  };
  const std::string place = gpu.empty() ? "peer" : "GPU";
  const std::string waiting = "waiting for the " + place +
                              "'s jobs to end. Ctrl-C stops waiting; the " + place +
                              " keeps draining";
  posix::Timer notice = say_if_long(*call.session, call.voice, waiting);
  bool has_listed = false;
  std::optional<wire::Answer> last;
  const auto receive = [&](wire::Answer&& answer) {
    const auto* list = std::get_if<wire::JobList>(&answer);
    if (list == nullptr) last = std::move(answer);
    if (list == nullptr || list->jobs.empty() || std::exchange(has_listed, true)) return;
    say_remaining_jobs(*list, call.voice);
    call.voice.say(deadline ? "preemptible jobs are stopped now, and all others at " +
                                  client::local_time(*deadline, client::Shown::second) +
                                  ". Each then has its grace period, up to the worker's max_grace"
                            : "--deadline DUR sets or changes the time at which they are stopped");
    notice.cancel();
    if (waits) call.voice.say(waiting);
  };
  const client::Asked asked = call.session->ask(make_request(), receive, make_request);
  const Status waited = call.session->run_until([&] { return last.has_value(); });
  if (waited.ok() && std::holds_alternative<wire::Done>(*last)) return 0;
  return complain_of_answer(waited.ok() ? client::Session::unexpected(*last) : waited.error(),
                            *call.session);
}

int do_peers(Call& call) {
  const ParsedOptions& options = call.options;
  if (options.rest.empty()) return list_peers(*call.session, options);
  const std::string gpu = named_gpu(options.rest);
  if (options.rest.front() == "reserve") return reserve_peer(call, gpu);
  if (options.rest.front() == "unreserve") return unreserve_peer(call);
  const std::string peer = options.rest.size() > (gpu.empty() ? 1U : 2U) ? options.rest[1] : "";
  if (options.rest.front() == "add") {
    const Status added =
        startup::add_peer(*call.session, client::SshAddress::parse(peer).value(),
                          {options.last("role") == "admin" ? MemberRole::admin : MemberRole::worker,
                           options.all("binary")},
                          call.voice);
    return added.ok() ? 0 : complain_of_answer(added.error(), *call.session);
  }
  if (call.session->ssh() && peer.empty() && options.rest.front() != "recover")
    return usage_error("peers",
                       "with ssh://, name the peer that you mean ('gpl peers' lists them)");
  if (options.rest.front() == "drain") return drain_peer(call, peer, gpu);
  if (options.rest.front() == "forget") return forget_peer(call, peer);
  if (options.rest.front() == "recover")
    return recover_cluster(
        call,
        "If that copy was out of date, some jobs will run again. Other peers rejoin when they "
        "return. Remove those that will not with 'gpl peers forget PEER'. ");
  const Status done = call.session->do_it(wire::ResumePeer{peer, gpu});
  return done.ok() ? 0 : complain_of_answer(done.error(), *call.session);
}

}  // namespace

const Command peers_command = {.name = "peers",
                               .summary = "list machines, or add, drain, reserve or forget one",
                               .run = do_peers,
                               .options = peers_rows,
                               .help = peers_help_head,
                               .takes = Takes::peer_word,
                               .needs = Needs::cluster,
                               .fault = peers_fault};

}  // namespace gpl::cmd
