#include "commands.h"
#include "gpl/auth/join_ticket.h"
#include "gpl/client/submission.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow revoke_rows[] = {
    {"quiet", Kind::flag, "", "Options:", "print only warnings and errors"},
    peers_row,
};

constexpr const char* revoke_help =
    R"(End the access of a person, device or machine.

  gpl revoke bob                  all of bob's devices, machines and tickets
  gpl revoke 5c1e0f6b2a9d4e77     one device, by its ID from 'gpl members'
  gpl revoke lab3                 a machine

Usage: gpl revoke [OPTIONS] NAME|ID

Connections are closed, including forwards, and new ones are refused. A person's
jobs continue until you cancel them. Jobs on a revoked machine are lost, so run
'gpl peers drain' first if you can. A login on a machine with the system worker
can still submit jobs there. Only administrators can revoke.
)";

std::string revoke_fault(const ParsedOptions& options) {
  return options.rest.size() == 1 ? "" : "expected one name or ID from 'gpl members'";
}

/// Also warns of other keys on the same hosts, which whoever has such a host can use.
void report_revoked(const std::string& name, const Roster& before, const wire::Members& after,
                    const client::Voice& voice) {
  std::vector<std::string> revoked;
  std::set<std::string> hosts{name};
  for (const MemberRecord& member : after.roster.members) {
    if (!member.revoked_at || std::ranges::count(before.members, member) > 0) continue;
    revoked.push_back((member.is_machine() ? "the machine " : member.name + " on ") +
                      printable(member.host));
    hosts.insert(member.host);
  }
  const auto count_open = [&](const Roster& roster) {
    return std::ranges::count_if(
        roster.invitations, [&](const Invitation& ticket) { return ticket.is_open(after.now); });
  };
  if (const auto tickets = count_open(before) - count_open(after.roster); tickets > 0)
    revoked.push_back(counted(static_cast<std::uint64_t>(tickets), "unused ticket"));
  voice.say(revoked.empty() ? printable(name) + " has no access to revoke"
                            : "revoked " + in_words(revoked));
  const auto warn = [&](const std::string& who, const std::string& host, const std::string& id) {
    if (hosts.contains(host))
      complain("warning: " + who + " on " + host +
               " still has access. To end it, run: gpl revoke " + id);
  };
  for (const MemberRecord& member : after.roster.members)
    if (member.is_current(after.now))
      warn(member.is_machine() ? "the peer" : member.name, member.host, auth::id_of(member));
  if (!after.roster.key_retired_at)
    for (const wire::UnlistedPeer& peer : after.unlisted)
      warn("the peer", peer.name, hex(peer.id.value));
}

int do_revoke(Call& call) {
  const std::string& name = call.options.rest.front();
  const Result<RequestId> request = client::draw_request_id();
  if (!request.ok()) return complain_of(request.error(), 1);
  const auto before = call.session->ask_for<wire::Members>(wire::AskMembers{});
  if (!before.ok()) return complain_of_answer(before.error(), *call.session);
  const client::NotTaken not_taken(*call.session, nullptr, call.voice);
  const auto result =
      call.session->ask_for<wire::Members>(wire::RevokeMember{request.value(), name});
  if (!result.ok()) return complain_of_answer(result.error(), *call.session);
  const wire::Members& members = result.value();
  report_revoked(name, before.value().roster, members, call.voice);
  if (!members.active_jobs.empty()) {
    std::string list;
    for (const JobId job : members.active_jobs) list += " " + std::to_string(job.value);
    call.voice.complain(
        name + " still has queued or running jobs. To end " +
        (members.active_jobs.size() < wire::Members::max_jobs ? "them" : "the oldest") +
        ", run: gpl cancel" + list);
  }
  if (!members.unreachable.empty())
    complain("warning: unreachable peers learn of this only when they reconnect: " +
             short_list(members.unreachable, "see gpl peers"));
  if (const auto* socket = std::get_if<std::string>(&call.session->peer_place());
      socket != nullptr && *socket == config::system_socket)
    call.voice.complain(
        "a login on a machine with the system worker can submit jobs without being a "
        "member. If " +
        name + " has one, lock it as well");
  if (!members.roster.key_retired_at)
    complain(
        "warning: the shared key still admits anyone who has a copy. Retire it with 'gpl key "
        "rotate'");
  return 0;
}

}  // namespace

const Command revoke_command = {.name = "revoke",
                                .summary = "end the access of a person, device or machine",
                                .run = do_revoke,
                                .options = revoke_rows,
                                .help = revoke_help,
                                .takes = Takes::member,
                                .needs = Needs::cluster,
                                .fault = revoke_fault,
                                .queue = client::QueueUse::never};

}  // namespace gpl::cmd
