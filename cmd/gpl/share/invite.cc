#include "commands.h"
#include "gpl/auth/join_ticket.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "gpl/startup/invitation.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow invite_rows[] = {
    {"role", Kind::value, "ROLE", "Options:", "admin, user (default), observer or worker"},
    {"expires", Kind::value, "DUR",
     "Options:", "how long the ticket is valid (default: 24h, at most 30d)"},
    {"access-for", Kind::value, "DUR",
     "Options:", "end the membership DUR after joining, such as 90d (default: never)"},
    {"quiet", Kind::flag, "", "Options:", "print only the ticket and errors"},
    peers_row,
};

constexpr const char* invite_help =
    R"(Print a single-use ticket with which a person or machine joins the cluster.

  gpl invite bob                                    bob runs 'gpl join'
  gpl invite guest --role observer --access-for 7d
  gpl invite lab3 --role worker | ssh lab3 gpl join

Usage: gpl invite [OPTIONS] NAME

  user       runs jobs, and controls and reads their own
  admin      can do everything. A machine that joins as an admin may vote
  observer   views jobs, machines, members and usage
  worker     a machine that runs jobs, and never votes

Each device needs its own ticket. Devices that join under one name are one user.
Only administrators can invite.
)";

Result<roster_change::Invite> read_invitation(const ParsedOptions& options) {
  if (options.rest.size() != 1)
    return Error{Code::invalid, "expected one name, as in 'gpl invite bob'"};
  roster_change::Invite invite{"", options.rest.front(), MemberRole::user, seconds(86400), {}};
  if (Status valid = validate_member_name(invite.name); !valid.ok()) return valid.error();
  if (options.has("role")) {
    for (std::size_t i = 0; i < enumerator_count<MemberRole>; ++i)
      if (enumerator_name(static_cast<MemberRole>(i)) == options.last("role"))
        invite.role = static_cast<MemberRole>(i);
    if (enumerator_name(invite.role) != options.last("role"))
      return Error{Code::invalid, "invalid --role " + in_quotes(options.last("role")) +
                                      ": expected admin, user, observer or worker"};
  }
  for (const std::string name : {"expires", "access-for"}) {
    if (!options.has(name)) continue;
    const Result<Duration> time = parse_duration(options.last(name));
    if (!time.ok()) return Error{Code::invalid, "--" + name + ": " + time.error().message};
    (name == "expires" ? invite.valid_for : invite.access_for.emplace()) = time.value();
  }
  return invite;
}

std::string invite_fault(const ParsedOptions& options) {
  const Result<roster_change::Invite> invitation = read_invitation(options);
  return invitation.ok() ? "" : invitation.error().message;
}

bool is_former_person(const wire::Members& members, const std::string& name) {
  bool is_listed = false;
  for (const MemberRecord& member : members.roster.members) {
    if (member.name != name || member.is_machine()) continue;
    if (member.is_current(members.now)) return false;
    is_listed = true;
  }
  return is_listed;
}

int do_invite(Call& call) {
  const roster_change::Invite invite = read_invitation(call.options).value();
  const Result<auth::JoinTicket> ticket =
      startup::request_ticket(*call.session, invite, call.voice);
  if (!ticket.ok()) return complain_of_answer(ticket.error(), *call.session);
  const auto members = call.session->ask_for<wire::Members>(wire::AskMembers{});
  if (!members.ok()) return complain_of_answer(members.error(), *call.session);
  if (invite.role != MemberRole::worker && is_former_person(members.value(), invite.name))
    complain(
        "warning: a former member was named " + invite.name +
        ". Whoever uses this ticket inherits that member's jobs, logs, files, homes, quota and "
        "reservations. For another person, choose another name");
  const std::string validity =
      call.options.has("expires") ? format_duration(invite.valid_for) : "24h";
  call.voice.say(invite.role == MemberRole::worker
                     ? "pass this single-use ticket (valid for " + validity +
                           ") to 'gpl join' on " + invite.name
                     : "send " + invite.name + " this single-use ticket (valid for " + validity +
                           "); " + invite.name + " pastes it into 'gpl join'");
  if ((invite.role == MemberRole::user || invite.role == MemberRole::admin) &&
      startup::may_be_peer_of_own_account(*call.session))
    call.voice.complain(
        "warning: the jobs of " + invite.name +
        " will run in your account wherever you have started a worker, and can read and "
        "change your files there. The system worker prevents that: see gpl-worker(1)");
  return print_result("ticket", ticket.value().text() + "\n");
}

}  // namespace

const Command invite_command = {.name = "invite",
                                .summary = "print a ticket for a new person or machine",
                                .run = do_invite,
                                .options = invite_rows,
                                .help = invite_help,
                                .takes = Takes::member,
                                .needs = Needs::cluster,
                                .fault = invite_fault,
                                .queue = client::QueueUse::never};

}  // namespace gpl::cmd
