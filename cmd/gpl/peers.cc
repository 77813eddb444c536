#include "commands.h"
#include "gpl/client/status_table.h"
#include "gpl/client/submission.h"
#include "gpl/posix/clock.h"
#include "json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow peers_rows[] = {
    {"no-wait", Kind::flag, "",
     "Options:", "of drain: return at once, not when the last job there has ended"},
    {"json", Kind::flag, "", "Options:", "print one object"},
    {"quiet", Kind::flag, "", "Options:", "print just the peers' names; say nothing but errors"},
    peers_row,
};

constexpr const char* peers_help_head =
    R"(List the cluster's peers; let one end its jobs and take no new ones, or take them again.

  gpl peers
  gpl peers drain                   this machine: returns once nothing runs on it
  gpl peers resume lab2
  gpl peers forget old              an unreachable one is given up: what ran there is lost
  gpl peers recover                 the leader is gone for good: this machine takes over

Usage: gpl peers [OPTIONS] [drain|resume|forget|recover [PEER]]

PEER is a name that gpl peers shows, or an id; without one, the peer of this machine. What
runs on a peer that drains goes on; nothing new is started there until it resumes.
)";

int list_peers(client::Session& session, const ParsedOptions& options) {
  Result<wire::ClusterStatus> status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!status.ok()) return complain_of_answer(status.error(), session);
  if (options.has("json")) return print(peers_json(status.value()));
  if (options.has("quiet")) {
    std::string names;
    for (const wire::PeerSummary& peer : status.value().peers)
      names += printable(peer.view.name) + "\n";
    return print(names);
  }
  const client::Screen screen{posix::wall_clock(), terminal_width()};
  const auto& peers = status.value().peers;
  return print(client::peers_text(peers, screen, peers.size() > 1));
}

/// "" when the words make sense.
std::string peers_fault(const ParsedOptions& options) {
  const std::vector<std::string>& words = options.rest;
  if (words.empty()) return options.has("no-wait") ? "--no-wait is of drain" : "";
  if (words.front() == "recover")
    return words.size() == 1 ? "" : "recover is said on the machine that takes over, alone";
  if (words.front() != "drain" && words.front() != "resume" && words.front() != "forget")
    return "'" + words.front() + "' is neither drain, resume, forget nor recover";
  if (words.front() == "forget" && words.size() < 2) return "forget whom? gpl peers forget PEER";
  if (words.size() > 2) return "one peer at a time: " + shell_words(words);
  if (options.has("no-wait") && words.front() != "drain") return "--no-wait is of drain";
  return "";
}

/// `peer`: its name or its id.
bool is_only_given_up(client::Session& session, const std::string& peer) {
  const auto status = session.ask_for<wire::ClusterStatus>(wire::AskCluster{});
  return status.ok() && std::ranges::any_of(status.value().peers, [&](const auto& each) {
           return each.state == "given up" &&
                  (each.view.name == peer || hex(each.id.value) == peer);
         });
}

int do_peers(Call& call) {
  const ParsedOptions& options = call.options;
  if (options.rest.empty()) return list_peers(*call.session, options);
  const std::string peer = options.rest.size() > 1 ? options.rest.back() : "";
  posix::Timer word;
  wire::Question question = wire::ResumePeer{peer};
  std::optional<client::NotTaken> not_taken;
  if (options.rest.front() == "forget") {
    question = wire::ForgetPeer{peer};
    not_taken.emplace(*call.session, nullptr, call.voice);
  }
  if (options.rest.front() == "recover") question = wire::RecoverCluster{};
  if (options.rest.front() == "drain") {
    question = wire::DrainPeer{peer, !options.has("no-wait")};
    word = say_if_long(*call.session, call.voice,
                       "waiting for what runs there to end (Ctrl-C: it drains all the same)");
  }
  const Status done = call.session->do_it(question);
  if (!done.ok()) return complain_of_answer(done.error(), *call.session);
  if (options.rest.front() == "forget" && is_only_given_up(*call.session, peer))
    call.voice.say(printable(peer) +
                   " is given up, and is forgotten as soon as nothing can run there any more: jobs "
                   "with --on-loss retry go elsewhere when their lease is over");
  if (options.rest.front() == "recover")
    call.voice.say(
        "this machine has taken the cluster over with all that it knows of the queue; the others "
        "follow it when they are back. What they began while this one lagged behind is not known "
        "here, and runs again");
  return 0;
}

}  // namespace

const Command peers_command = {.name = "peers",
                               .summary = "list the peers; drain, resume and forget them",
                               .run = do_peers,
                               .options = peers_rows,
                               .help = peers_help_head,
                               .takes = Takes::peer_word,
                               .needs = Needs::cluster,
                               .fault = peers_fault};

}  // namespace gpl::cmd
