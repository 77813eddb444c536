#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// The members of a cluster, and the commands that change them. See docs/internals/members.md.
namespace gpl {

/// The names appear on the command line and in JSON output.
enum class MemberRole : std::uint8_t { observer = 0, user = 1, admin = 2, worker = 3 };

/// The 32 bytes of a static public key of the handshake.
using PublicKey = std::string;
inline constexpr std::size_t public_key_bytes = 32;

/// One device of a person, or one machine. All current members of one name have the same role.
struct MemberRecord {
  static constexpr std::size_t max_name_bytes = 63;
  static constexpr std::size_t max_host_bytes = 255;
  std::string name;
  MemberRole role = MemberRole::observer;
  PublicKey key;     ///< empty only for a machine that was unreachable when it was revoked
  std::string host;  ///< as the device reported it; for listings only
  PeerId peer;       ///< the only ID that a machine may use; PeerId{} for a person's device
  Instant added_at = {};
  std::optional<Instant> expires_at = {};
  std::optional<Instant> revoked_at = {};
  /// For an administrator's machine: that person's key on it. The two are revoked together.
  PublicKey device = {};
  Added<bool> is_ephemeral = {};  ///< a worker whose membership ends when it leaves

  bool is_machine() const { return peer != PeerId{}; }
  bool is_current(Instant now) const { return !revoked_at && (!expires_at || now < *expires_at); }
  friend bool operator==(const MemberRecord&, const MemberRecord&) = default;
};

/// The cluster's record of a ticket. It stays after use, so that a refusal can give the reason.
struct Invitation {
  static constexpr Duration max_validity = seconds(std::int64_t{30} * 86400);
  std::string hash;  ///< of the ticket's secret
  std::string name;
  MemberRole role = MemberRole::observer;
  std::string invited_by;
  Instant expires_at;
  std::optional<Duration> access_for = {};  ///< the membership ends this long after joining
  PublicKey used_by = {};
  bool is_cancelled = false;

  bool is_open(Instant now) const { return used_by.empty() && !is_cancelled && now < expires_at; }
  friend bool operator==(const Invitation&, const Invitation&) = default;
};

/// Orders the copies of one cluster's roster.
struct RosterVersion {
  std::uint64_t epoch = 0;
  std::uint64_t changes = 0;
  friend auto operator<=>(const RosterVersion&, const RosterVersion&) = default;
};

/// The secret half of a LogKey, encrypted to the public key `reader`.
struct SealedKey {
  static constexpr std::size_t max_box_bytes = 80;
  PublicKey reader;
  std::string box;
  friend bool operator==(const SealedKey&, const SealedKey&) = default;
};

/// A key pair that hides the variables and calls of jobs in the log from machines with the role
/// worker. The readers of the newest one are the trusted machines. The reader of an earlier one is
/// normally a later one.
struct LogKey {
  static constexpr std::size_t max_readers = 500;  ///< they have to fit an entry of the log
  PublicKey key;
  std::vector<SealedKey> copies;
  friend bool operator==(const LogKey&, const LogKey&) = default;
};

struct Roster {
  static constexpr std::size_t max_log_keys = 4096;
  static constexpr std::size_t max_members = 4096;
  static constexpr std::size_t max_invitations = 1024;
  RosterVersion version;
  std::vector<MemberRecord> members;  ///< oldest first; no key and no peer ID occurs twice
  std::vector<Invitation> invitations;
  std::optional<Instant> key_retired_at;
  /// The next assignment at the first change. Gangs from there on do not use the shared key.
  AttemptId first_attempt;
  Added<std::vector<LogKey>> log_keys = {};  ///< oldest first

  bool is_in_use() const { return version.changes > 0; }
  /// Both also find former members. They return null if there is no record.
  const MemberRecord* find(std::string_view key) const;
  const MemberRecord* find_machine(PeerId peer) const;
  bool is_worker(PeerId peer) const;
  bool is_ephemeral(PeerId peer) const;
  bool is_revoked(PeerId peer) const;
  friend bool operator==(const Roster&, const Roster&) = default;
};

/// Returns the current member with this key, or Code::denied with a message for the key's holder.
Result<const MemberRecord*> admit_member(const Roster& roster, std::string_view key, Instant now);
/// Returns the role of a machine. `has_shared_key` admits an unlisted one until the key is retired.
Result<MemberRole> admit_machine(const Roster& roster, std::string_view key, bool has_shared_key,
                                 Instant now);
/// Returns the ticket that the holder of `key` may use, or has used for a current membership.
Result<const Invitation*> check_ticket(const Roster& roster, std::string_view hash,
                                       std::string_view key, Instant now);
Error retired_key_error();

Status validate_member_name(std::string_view name);
/// Makes a valid member name from a host or login name.
std::string to_member_name(std::string_view text);
/// Checks a roster from a snapshot, a file or another peer.
Status validate(const Roster& roster);

/// An entry of the audit trail. Each kind has its own limit, so that one cannot displace another.
struct AuditEvent {
  static constexpr std::uint64_t max_of_kind = 10'000;
  static constexpr std::size_t max_text_bytes = 512;
  enum class Kind : std::uint8_t { membership = 0, cluster = 1, job = 2 };
  Kind kind = Kind::membership;
  std::uint64_t number = 0;  ///< within its kind, from 1; the state machine sets it
  RequestId request;
  Instant at;
  std::string by;
  std::string action;  ///< the name of the command: "invite", "drain"
  std::string subject;
  Added<JobId> job = {};  ///< set if the event also goes into that job's JobOversight
  friend bool operator==(const AuditEvent&, const AuditEvent&) = default;
};

namespace roster_change {

struct Invite {
  std::string hash;
  std::string name;
  MemberRole role = MemberRole::user;
  Duration valid_for;
  std::optional<Duration> access_for;
  friend bool operator==(const Invite&, const Invite&) = default;
};
/// Uses a ticket. `peer` is set if and only if it is a worker's.
struct Redeem {
  std::string hash;
  PublicKey key;
  std::string host;
  PeerId peer;
  Added<bool> is_ephemeral = {};
  friend bool operator==(const Redeem&, const Redeem&) = default;
};
/// Adds machines or devices with the role admin.
struct Enrol {
  std::vector<MemberRecord> members;
  bool retires_key = false;
  friend bool operator==(const Enrol&, const Enrol&) = default;
};
/// Revokes all members and tickets of `name`, and `device`, which may be unlisted.
struct Revoke {
  std::string name;
  std::optional<MemberRecord> device;
  /// It is refused unless `quorum` of these remain. The log orders concurrent revocations.
  std::vector<PeerId> reachable_voters = {};
  std::uint32_t quorum = 0;
  friend bool operator==(const Revoke&, const Revoke&) = default;
};
/// Appends `next`, and replaces the copies of the keys in `earlier`. Has no effect unless `was` is
/// the newest key, or "" for the first. It is not recorded in the audit trail.
struct AddLogKey {
  PublicKey was;
  LogKey next;
  std::vector<LogKey> earlier;
  friend bool operator==(const AddLogKey&, const AddLogKey&) = default;
};

}  // namespace roster_change

using RosterChange =
    std::variant<roster_change::Invite, roster_change::Redeem, roster_change::Enrol,
                 roster_change::Revoke, roster_change::AddLogKey>;

namespace command {

/// A request that is already in the recent audit trail changes nothing.
struct ChangeRoster {
  RequestId request;
  std::string by;
  /// The key of the requesting device or machine. The peer that checked it may have been behind.
  PublicKey by_key;
  RosterChange change;
  Instant at;
  friend bool operator==(const ChangeRoster&, const ChangeRoster&) = default;
};

struct RecordAction {
  AuditEvent event;
  Instant at;
  friend bool operator==(const RecordAction&, const RecordAction&) = default;
};

}  // namespace command
}  // namespace gpl
