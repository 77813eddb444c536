#include "gpl/core/roster.h"

#include <algorithm>
#include <set>

#include "gpl/core/text.h"

namespace gpl {
namespace {

constexpr const char* ticket_advice =
    ". Ask an administrator for a new ticket ('gpl invite') and pass it to 'gpl join'";

Error no_access(const std::string& reason) { return {Code::denied, reason + ticket_advice}; }

bool is_member_name_character(char c) {
  return is_alphanumeric(c) || c == '.' || c == '_' || c == '-';
}

bool is_valid_member(const MemberRecord& member) {
  const bool has_key = member.key.size() == public_key_bytes ||
                       (member.key.empty() && member.is_machine() && member.revoked_at);
  const bool fits_role = member.role == MemberRole::admin ||
                         member.is_machine() == (member.role == MemberRole::worker);
  return has_key && member.device.size() <= public_key_bytes && fits_role &&
         validate_member_name(member.name).ok() &&
         member.host.size() <= MemberRecord::max_host_bytes;
}

bool is_valid_log_key(const LogKey& key) {
  return key.key.size() == public_key_bytes && key.copies.size() <= LogKey::max_readers &&
         std::ranges::all_of(key.copies, [](const SealedKey& copy) {
           return copy.reader.size() == public_key_bytes &&
                  copy.box.size() <= SealedKey::max_box_bytes;
         });
}

}  // namespace

const MemberRecord* Roster::find(std::string_view key) const {
  const auto found = std::ranges::find(members, key, &MemberRecord::key);
  return found != members.end() && !key.empty() ? &*found : nullptr;
}

const MemberRecord* Roster::find_machine(PeerId peer) const {
  const auto found = std::ranges::find(members, peer, &MemberRecord::peer);
  return found != members.end() && found->is_machine() ? &*found : nullptr;
}

bool Roster::is_worker(PeerId peer) const {
  const MemberRecord* machine = find_machine(peer);
  return machine != nullptr && machine->role == MemberRole::worker;
}

bool Roster::is_ephemeral(PeerId peer) const {
  const MemberRecord* machine = find_machine(peer);
  return machine != nullptr && *machine->is_ephemeral;
}

bool Roster::is_revoked(PeerId peer) const {
  const MemberRecord* machine = find_machine(peer);
  return machine != nullptr && machine->revoked_at;
}

Result<const MemberRecord*> admit_member(const Roster& roster, std::string_view key, Instant now) {
  const MemberRecord* member = roster.find(key);
  if (member == nullptr) return no_access("this device is not a member of the cluster");
  if (member->is_current(now)) return member;
  return no_access("the access of " + member->name + " on this " +
                   (member->is_machine() ? "machine" : "device") +
                   (member->revoked_at ? " was revoked" : " has expired"));
}

Result<MemberRole> admit_machine(const Roster& roster, std::string_view key, bool has_shared_key,
                                 Instant now) {
  if (has_shared_key && roster.find(key) == nullptr) {
    if (roster.key_retired_at) return retired_key_error();
    return MemberRole::admin;
  }
  const Result<const MemberRecord*> member = admit_member(roster, key, now);
  if (!member.ok()) return member.error();
  if (!member.value()->is_machine()) return no_access("a person's key cannot run a peer");
  return member.value()->role;
}

Result<const Invitation*> check_ticket(const Roster& roster, std::string_view hash,
                                       std::string_view key, Instant now) {
  const auto refused = [](const std::string& reason) {
    return Error{Code::denied, reason + ". Ask an administrator for a new one ('gpl invite')"};
  };
  const auto ticket = std::ranges::find(roster.invitations, hash, &Invitation::hash);
  if (ticket == roster.invitations.end())
    return refused("the cluster does not know this ticket. It was altered, or expired long ago");
  if (ticket->is_open(now)) return &*ticket;
  if (ticket->used_by.empty())
    return refused(ticket->is_cancelled ? "the ticket was revoked" : "the ticket has expired");
  // The response to the first use may have been lost.
  const MemberRecord* member = ticket->used_by == key ? roster.find(key) : nullptr;
  if (member != nullptr && member->is_current(now) && member->name == ticket->name) return &*ticket;
  return refused("the ticket was already used");
}

Error retired_key_error() {
  return no_access("the cluster's shared key was retired with 'gpl key rotate'");
}

Status validate_member_name(std::string_view name) {
  if (!name.empty() && name.size() <= MemberRecord::max_name_bytes &&
      is_alphanumeric(name.front()) && std::ranges::all_of(name, is_member_name_character))
    return success();
  return Error{Code::invalid,
               "invalid name " + in_quotes(name) + ": use 1 to " +
                   std::to_string(MemberRecord::max_name_bytes) +
                   " ASCII letters, digits, '.', '_' and '-', starting with a letter "
                   "or digit"};
}

std::string to_member_name(std::string_view text) {
  std::string name;
  for (const char c : text.substr(0, MemberRecord::max_name_bytes))
    if (is_alphanumeric(c) || !name.empty()) name += is_member_name_character(c) ? c : '-';
  return name.empty() ? "unnamed" : name;
}

Status validate(const Roster& roster) {
  if (roster.members.size() > Roster::max_members)
    return Error{Code::too_large, "a cluster can have at most " +
                                      std::to_string(Roster::max_members) +
                                      " devices and machines. Revoke some first"};
  if (roster.invitations.size() > Roster::max_invitations)
    return Error{Code::too_large, "a cluster can have at most " +
                                      std::to_string(Roster::max_invitations) +
                                      " unused tickets. Revoke some, or wait until they expire"};
  if (roster.log_keys->size() > Roster::max_log_keys ||
      !std::ranges::all_of(*roster.log_keys, is_valid_log_key))
    return Error{Code::invalid, "invalid log key"};
  std::set<std::string_view> keys;
  std::set<PeerId> peers;
  for (const MemberRecord& member : roster.members)
    if (!is_valid_member(member) || (!member.key.empty() && !keys.insert(member.key).second) ||
        (member.is_machine() && !peers.insert(member.peer).second))
      return Error{Code::invalid, "invalid record for the member " + in_quotes(member.name)};
  for (const Invitation& ticket : roster.invitations) {
    if (Status valid = validate_member_name(ticket.name); !valid.ok()) return valid;
    if (ticket.hash.size() != public_key_bytes) return Error{Code::invalid, "invalid ticket hash"};
    if (ticket.access_for &&
        (*ticket.access_for <= Duration{} || *ticket.access_for > longest_duration))
      return Error{Code::invalid, "--access-for must be positive and at most " +
                                      format_duration(longest_duration)};
  }
  return success();
}

}  // namespace gpl
