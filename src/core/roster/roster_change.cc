#include "core/roster/roster_change.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

#include "core/pool/pool_change.h"
#include "core/state/oversight_change.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

std::uint64_t last_event_number(const State& state, AuditEvent::Kind kind) {
  const AuditEvent* last =
      state.audit_trail.at_or_before({kind, std::numeric_limits<std::uint64_t>::max()});
  return last != nullptr && last->kind == kind ? last->number : 0;
}

/// A proposal is repeated for a minute at most, so only the latest events can be repeats.
bool is_recorded(const State& state, AuditEvent::Kind kind, const RequestId& request) {
  constexpr std::uint64_t max_compared = 1024;
  const std::uint64_t last = last_event_number(state, kind);
  for (std::uint64_t back = 0; back < std::min(last, max_compared); ++back)
    if (const AuditEvent* event = state.audit_trail.find({kind, last - back});
        event != nullptr && event->request == request)
      return true;
  return false;
}

std::string format_member(const MemberRecord& member) {
  return member.host == member.name ? member.name : member.name + " on " + member.host;
}

/// Applies one change to a copy of the roster. `event.action` stays empty if nothing changes.
struct RosterEditor {
  const State& state;
  Roster roster;
  AuditEvent event;

  Status operator()(const roster_change::Invite& invite) {
    if (std::ranges::count(roster.invitations, invite.hash, &Invitation::hash) > 0)
      return success();
    if (invite.valid_for <= Duration{} || invite.valid_for > Invitation::max_validity)
      return Error{Code::invalid, "--expires must be positive and at most " +
                                      format_duration(Invitation::max_validity)};
    if (invite.access_for && invite.role == MemberRole::admin)
      return Error{Code::invalid,
                   "--access-for cannot limit an administrator, who can issue new tickets"};
    if (Status same = check_role(invite.name, invite.role); !same.ok()) return same;
    make_room(roster.invitations, Roster::max_invitations,
              [&](const Invitation& old) { return !old.is_open(event.at); });
    roster.invitations.push_back({invite.hash, invite.name, invite.role, event.by,
                                  event.at + invite.valid_for, invite.access_for});
    return record("invite", invite.name + " as " + std::string(enumerator_name(invite.role)));
  }

  Status operator()(const roster_change::Redeem& redeem) {
    const Result<const Invitation*> found = check_ticket(roster, redeem.hash, redeem.key, event.at);
    if (!found.ok()) return found.error();
    if (!found.value()->used_by.empty()) return success();
    Invitation& ticket = *std::ranges::find(roster.invitations, redeem.hash, &Invitation::hash);
    MemberRecord member{ticket.name, ticket.role, redeem.key, redeem.host, redeem.peer};
    if (member.is_machine() != (ticket.role == MemberRole::worker))
      return Error{Code::denied, "the ticket was altered: it was issued for another role"};
    if (Status free = check_peer_id(member); !free.ok()) return free;
    if (ticket.access_for) member.expires_at = event.at + *ticket.access_for;
    ticket.used_by = redeem.key;
    member.is_ephemeral = *redeem.is_ephemeral && member.is_machine();
    event.by = member.name;
    if (Status added = add(member); !added.ok()) return added;
    return record("join",
                  format_member(member) + " as " + std::string(enumerator_name(member.role)));
  }

  Status operator()(const roster_change::Enrol& enrol) {
    if (enrol.retires_key && roster.key_retired_at) return success();
    std::vector<std::string> names;
    for (const MemberRecord& given : enrol.members) {
      // A rotation must not undo a revocation that its peer had not seen yet.
      if (enrol.retires_key && given.is_machine() &&
          (roster.find(given.key) != nullptr || roster.is_revoked(given.peer)))
        continue;
      if (Status added = add({given.name,
                              MemberRole::admin,
                              given.key,
                              given.host,
                              given.peer,
                              {},
                              {},
                              {},
                              given.device});
          !added.ok())
        return added;
      names.push_back(format_member(given));
    }
    if (!enrol.retires_key) return record("enrol", in_words(names));
    roster.key_retired_at = event.at;
    return record("rotate",
                  "the shared key" + (names.empty() ? "" : ", enrolling " + in_words(names)));
  }

  Status operator()(const roster_change::Revoke& revoke) {
    if (revoke.device) revoke_device(*revoke.device);
    for (MemberRecord& member : roster.members)
      if (member.name == revoke.name && !member.revoked_at) member.revoked_at = event.at;
    for (Invitation& ticket : roster.invitations)
      if (ticket.name == revoke.name) ticket.is_cancelled = true;
    if (!revoke.name.empty()) cancel_tickets_from(revoke.name);
    if (roster == *state.roster) return success();
    if (Status kept = check_quorum(revoke); !kept.ok()) return kept;
    return record("revoke", revoke.name.empty() ? format_member(*revoke.device) : revoke.name);
  }

  Status operator()(const roster_change::AddLogKey& added) {
    std::vector<LogKey>& keys = *roster.log_keys;
    if ((keys.empty() ? PublicKey() : keys.back().key) != added.was) return success();
    for (const LogKey& earlier : added.earlier)
      if (const auto old = std::ranges::find(keys, earlier.key, &LogKey::key); old != keys.end())
        *old = earlier;
    make_room(keys, Roster::max_log_keys, [](const LogKey&) { return true; });
    keys.push_back(added.next);
    return record("add", "a log key");
  }

 private:
  void revoke_device(MemberRecord target) {
    if (const MemberRecord* known =
            target.key.empty() ? roster.find_machine(target.peer) : roster.find(target.key))
      target = *known;
    if (target.revoked_at) return;
    target.revoked_at = event.at;
    insert(target);
    cancel_tickets_from(target.name);
    for (MemberRecord& other : roster.members)
      if (!other.revoked_at && !target.key.empty() &&
          (other.key == target.device || other.device == target.key))
        other.revoked_at = event.at;
  }

  Status check_quorum(const roster_change::Revoke& revoke) const {
    std::vector<std::string> needed;
    std::uint32_t remaining = 0;
    for (const PeerId voter : revoke.reachable_voters)
      if (!roster.is_revoked(voter))
        ++remaining;
      else if (!state.roster->is_revoked(voter))
        needed.push_back(roster.find_machine(voter)->host);
    if (needed.empty() || remaining >= revoke.quorum) return success();
    return Error{
        Code::busy,
        "nothing was revoked, because the cluster needs the vote of " + in_words(needed) +
            ". Start another machine with the role admin, then run 'gpl worker stop' on " +
            in_words(needed) +
            " to hand over the vote. A person's other devices can be revoked now, by their IDs"};
  }

  /// Otherwise an administrator could return with a ticket that they issued earlier.
  void cancel_tickets_from(const std::string& name) {
    for (Invitation& ticket : roster.invitations)
      if (ticket.invited_by == name || ticket.invited_by.ends_with("@" + name))
        ticket.is_cancelled = true;
  }

  Status check_role(const std::string& name, MemberRole role) const {
    const auto other = std::ranges::find_if(roster.members, [&](const MemberRecord& member) {
      return member.name == name && member.role != role && member.is_current(event.at);
    });
    if (other == roster.members.end()) return success();
    const std::string has(enumerator_name(other->role));
    return Error{Code::denied, name + " is already a member with the role " + has +
                                   ". To add a device, run 'gpl invite " + name + " --role " + has +
                                   "'. To change the role, run 'gpl revoke " + name +
                                   "' first, which also removes any machines of that name"};
  }

  /// A worker's ticket takes over an existing peer only if it was issued in that peer's name.
  Status check_peer_id(const MemberRecord& machine) const {
    const MemberRecord* listed = roster.find_machine(machine.peer);
    const PeerRecord* peer = state.peers.find(machine.peer);
    if (listed != nullptr ? listed->key == machine.key : peer == nullptr) return success();
    const std::string name = listed != nullptr ? listed->name : to_member_name(peer->offer.name);
    if (name == machine.name && (listed == nullptr || !listed->is_current(event.at)))
      return success();
    return Error{Code::denied, "the cluster already knows this machine as " + name +
                                   ". Ask for a ticket in that name: gpl invite " + name +
                                   " --role worker"};
  }

  Status add(MemberRecord member) {
    if (Status same = check_role(member.name, member.role); !same.ok()) return same;
    member.added_at = event.at;
    insert(std::move(member));
    return success();
  }

  void insert(MemberRecord member) {
    std::erase_if(roster.members, [&](const MemberRecord& old) {
      return (!member.key.empty() && old.key == member.key) ||
             (member.is_machine() && old.peer == member.peer);
    });
    make_room(roster.members, Roster::max_members,
              [&](const MemberRecord& old) { return !old.is_current(event.at); });
    roster.members.push_back(std::move(member));
  }

  template <class Record, class IsObsolete>
  static void make_room(std::vector<Record>& records, std::size_t limit, IsObsolete is_obsolete) {
    if (records.size() < limit) return;
    if (const auto old = std::ranges::find_if(records, is_obsolete); old != records.end())
      records.erase(old);
  }

  Status record(const char* action, std::string subject) {
    event.action = action;
    event.subject = std::move(subject);
    return success();
  }
};

/// An unlisted requester was admitted with the shared key.
Status check_requester(const Roster& roster, const command::ChangeRoster& request) {
  if (std::holds_alternative<roster_change::Redeem>(request.change)) return success();
  if (roster.find(request.by_key) == nullptr)
    return roster.key_retired_at ? Status(retired_key_error()) : success();
  const Result<const MemberRecord*> member = admit_member(roster, request.by_key, request.at);
  if (!member.ok()) return member.error();
  if (member.value()->role == MemberRole::admin) return success();
  return Error{Code::denied, "permission denied: only an administrator can change the members"};
}

}  // namespace

Status apply(State& state, const command::ChangeRoster& request, Effect& effect) {
  effect.changed = false;
  if (is_recorded(state, AuditEvent::Kind::membership, request.request)) return success();
  constexpr Instant latest_time{std::numeric_limits<std::int64_t>::max() / 2};
  if (request.at > latest_time) return Error{Code::invalid, "the peer's clock is wrong"};
  if (Status allowed = check_requester(*state.roster, request); !allowed.ok()) return allowed;
  RosterEditor editor{state,
                      *state.roster,
                      {AuditEvent::Kind::membership, 0, request.request, request.at,
                       request.by.substr(0, AuditEvent::max_text_bytes), "", ""}};
  if (Status edited = std::visit(editor, request.change); !edited.ok()) return edited;
  if (editor.event.action.empty()) return success();
  Roster& roster = editor.roster;
  if (Status valid = validate(roster); !valid.ok()) return valid;
  replace_roster(state, std::move(roster));
  // The workers of pools would displace all other events.
  const auto* redeem = std::get_if<roster_change::Redeem>(&request.change);
  if (!std::holds_alternative<roster_change::AddLogKey>(request.change) &&
      (redeem == nullptr || !pool_ticket_redeemed(state, *redeem)))
    append_to_audit_trail(state, std::move(editor.event));
  effect.changed = true;
  return success();
}

void replace_roster(State& state, Roster roster) {
  if (!roster.is_in_use()) roster.first_attempt = state.counters.next_attempt;
  roster.version = {state.counters.epoch, roster.version.changes + 1};
  state.roster = std::make_shared<const Roster>(std::move(roster));
}

void end_ephemeral_membership(State& state, PeerId peer, Instant at) {
  // The record keeps the leader from promoting the learner before it has removed it.
  constexpr Duration kept_for = seconds(600);
  if (!state.roster->is_ephemeral(peer)) return;
  Roster roster = *state.roster;
  MemberRecord& leaver = *std::ranges::find(roster.members, peer, &MemberRecord::peer);
  if (!leaver.revoked_at) leaver.revoked_at = at;
  const Instant cutoff = std::max(at, Instant{}) + milliseconds(-kept_for.count_ms);
  std::erase_if(roster.members, [&](const MemberRecord& old) {
    return *old.is_ephemeral && old.peer != peer && old.revoked_at && *old.revoked_at < cutoff &&
           state.peers.find(old.peer) == nullptr;
  });
  replace_roster(state, std::move(roster));
}

Status apply(State& state, const command::RecordAction& action, Effect& effect) {
  if (action.event.kind == AuditEvent::Kind::membership)
    return Error{Code::invalid, "only a change of members can record one"};
  effect.changed = !is_recorded(state, action.event.kind, action.event.request);
  if (!effect.changed) return success();
  append_to_audit_trail(state, action.event);
  record_action(state, *action.event.job,
                {action.event.by, action.event.action, "", action.event.at});
  return success();
}

void append_to_audit_trail(State& state, AuditEvent event) {
  event.number = last_event_number(state, event.kind) + 1;
  for (std::string* text : {&event.by, &event.action, &event.subject})
    text->resize(std::min(text->size(), AuditEvent::max_text_bytes));
  const std::pair oldest(event.kind, event.number - AuditEvent::max_of_kind);
  if (state.audit_trail.find(oldest) != nullptr) state.audit_trail.erase(oldest);
  state.audit_trail.insert(std::move(event));
}

void advance_roster_epoch(State& state) {
  if (!state.roster->is_in_use()) return;
  Roster roster = *state.roster;
  roster.version.epoch = state.counters.epoch;
  state.roster = std::make_shared<const Roster>(std::move(roster));
}

}  // namespace gpl
