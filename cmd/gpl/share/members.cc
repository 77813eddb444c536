#include "gpl/core/members.h"

#include <algorithm>

#include "commands.h"
#include "gpl/auth/join_ticket.h"
#include "gpl/client/current_queue.h"
#include "gpl/client/job_words.h"
#include "gpl/client/text_table.h"
#include "gpl/core/text.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow members_rows[] = {
    {"all", Kind::flag, "", "Options:", "include revoked and expired members"},
    {"history", Kind::flag, "", "Options:",
     "list membership changes and administrative actions instead (administrators only)"},
    {"json", Kind::flag, "", "Options:", "print the list as JSON"},
    peers_row,
};

constexpr const char* members_help =
    R"(List the people and machines that have access to the cluster.

  gpl members
  gpl members --history     who invited, revoked, drained or cancelled what

Usage: gpl members [OPTIONS]

Each of a person's devices has its own row. Administrators also see unused
tickets. Change the list with 'gpl invite' and 'gpl revoke'.
)";

struct MemberRow {
  std::string kind;
  std::string name;
  MemberRole role;
  std::string host;
  std::string id;
  std::string state;
  std::optional<Instant> since = {};
  std::optional<Instant> until = {};
};

std::vector<MemberRow> member_rows(const wire::Members& members, bool with_former) {
  std::vector<MemberRow> rows;
  for (const MemberRecord& member : members.roster.members) {
    const bool is_current = member.is_current(members.now);
    if (!is_current && !with_former) continue;
    rows.push_back({member.is_machine() ? "machine" : "person", member.name, member.role,
                    member.host, auth::id_of(member),
                    is_current          ? "active"
                    : member.revoked_at ? "revoked"
                                        : "expired",
                    member.added_at, member.revoked_at ? member.revoked_at : member.expires_at});
  }
  for (const wire::UnlistedPeer& peer : members.unlisted)
    rows.push_back({"machine", peer.name, MemberRole::admin, peer.name, hex(peer.id.value),
                    members.roster.key_retired_at ? "needs ticket" : "shared key"});
  for (const Invitation& ticket : members.roster.invitations)
    if (ticket.is_open(members.now))
      rows.push_back(
          {"ticket", ticket.name, ticket.role, "", "", "invited", {}, ticket.expires_at});
  std::ranges::stable_sort(rows, {}, [](const MemberRow& row) {
    return std::tuple(row.kind != "person", row.kind, row.name);
  });
  return rows;
}

Json member_json(const MemberRow& row) {
  return {{"name", row.name},
          {"kind", row.kind},
          {"role", enumerator_name(row.role)},
          {"host", or_null(row.host)},
          {"id", or_null(row.id)},
          {"state", row.state},
          {"since_ms", or_null(row.since)},
          {"until_ms", or_null(row.until)}};
}

std::string member_cell(const std::string& text) { return text.empty() ? "-" : printable(text); }

int print_members(Call& call) {
  const auto result = call.session->ask_for<wire::Members>(wire::AskMembers{});
  if (!result.ok()) return complain_of_answer(result.error(), *call.session);
  const wire::Members& members = result.value();
  const std::optional<Instant>& retired = members.roster.key_retired_at;
  const std::vector<MemberRow> rows = member_rows(members, call.options.has("all"));
  if (rows.empty())
    if (const auto cluster = client::complete_cluster_status(*call.session); !cluster.ok())
      return complain_of_answer(cluster.error(), *call.session);
  if (call.options.has("json"))
    return print(to_text({{"schema", 1},
                          {"you", or_null(members.you)},
                          {"key_retired_ms", or_null(retired)},
                          {"members", list_of(rows, member_json)}}));
  client::TextTable table{{"NAME", "KIND", "ROLE", "HOST", "ID", "STATE"}, {}};
  for (const MemberRow& row : rows) {
    std::string state = row.state;
    if (row.until)
      state += (state == "active" || state == "invited" ? " until " : " ") +
               client::local_time(*row.until);
    table.rows.push_back({{member_cell(row.name), row.kind, std::string(enumerator_name(row.role)),
                           member_cell(row.host), member_cell(row.id), state}});
  }
  return print(client::to_text(table, terminal_width(), takes_colour()) + "\n" +
               (members.you.empty() ? "" : "You are " + printable(members.you) + ". ") +
               (retired ? "The shared key was retired on " +
                              client::local_time(*retired, client::Shown::date) + ".\n"
                        : "The shared key also gives access, until 'gpl key rotate'.\n"));
}

Json audit_event_json(const AuditEvent& event) {
  return {{"at_ms", event.at},
          {"by", or_null(event.by)},
          {"kind", enumerator_name(event.kind)},
          {"action", event.action},
          {"subject", event.subject}};
}

int print_audit_trail(Call& call) {
  std::vector<AuditEvent> events;
  std::optional<Status> result;
  const client::Asked asked = call.session->ask(
      wire::AskAuditTrail{},
      [&](wire::Answer&& response) {
        auto* page = std::get_if<wire::AuditTrail>(&response);
        if (page == nullptr) return void(result = client::Session::unexpected(response));
        std::ranges::move(page->events, std::back_inserter(events));
        if (!page->has_more) result = success();
      },
      [&] {
        events.clear();
        return wire::Question(wire::AskAuditTrail{});
      });
  if (Status waited = call.session->run_until([&] { return result.has_value(); }); !waited.ok())
    result = waited;
  if (!result->ok()) return complain_of_answer(result->error(), *call.session);
  if (call.options.has("json"))
    return print(to_text({{"schema", 1}, {"events", list_of(events, audit_event_json)}}));
  client::TextTable table{{"TIME", "BY", "ACTION", "SUBJECT"}, {}};
  for (const AuditEvent& event : events)
    table.rows.push_back(
        {{client::local_time(event.at, client::Shown::second), member_cell(event.by),
          member_cell(event.action), member_cell(event.subject)}});
  return print(client::to_text(table, terminal_width(), takes_colour()));
}

int do_members(Call& call) {
  return call.options.has("history") ? print_audit_trail(call) : print_members(call);
}

}  // namespace

const Command members_command = {.name = "members",
                                 .summary = "list the people and machines that have access",
                                 .run = do_members,
                                 .options = members_rows,
                                 .help = members_help,
                                 .needs = Needs::cluster,
                                 .queue = client::QueueUse::never};

}  // namespace gpl::cmd
