#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/command.h"
#include "gpl/core/roster.h"

/// The client messages for members and keys.
namespace gpl::wire {

/// Answered with Invited. The client generates the ticket's secret and sends only its hash.
struct InviteMember {
  RequestId request;
  roster_change::Invite invitation;
};
struct Invited {
  std::string member_key;  ///< auth::Key::text
  std::uint64_t cluster = 0;
  PublicKey machine;  ///< of the responding peer
  std::vector<std::string> addresses;
};

/// The only request of a connection with auth::Purpose::join. Answered with Members.
struct RedeemTicket {
  RequestId request;
  std::string secret;
  std::string host;
  PeerId peer;  ///< only with a worker's ticket
  Added<bool> is_ephemeral = {};
};
/// Adds a machine under the name of the requesting administrator. Answered with Members.
struct EnrolMachine {
  RequestId request;
  PublicKey key;
  std::string host;
  PeerId peer;
};
/// Answered with Members.
struct RevokeMember {
  RequestId request;
  std::string name;  ///< of a member or a peer, or the ID of one device
};
/// Enrols the connected peers and a remote requester, and retires the key. Answered with Members.
struct RotateKey {
  RequestId request;
};
/// Answered with Members.
struct AskMembers {};
/// Answered with one AuditTrail or more.
struct AskAuditTrail {};
/// Answered with TrustedMachines.
struct AskTrustedMachines {};
/// From a node of a gang to the peer of node 0. Answered with SecretsAre, which has one value.
struct AskGangKey {
  JobId job;
  PlacingName gang;
};
/// From a machine with the role worker to a trusted peer, which fetches the tree's manifest from it
/// as proof and then proposes the command. Answered with Done once that is applied, or Refused.
struct RecordCheckpoint {
  command::Checkpoint checkpoint;
};

/// The machines that may serve clients.
struct TrustedMachines {
  RosterVersion version;
  std::vector<PublicKey> keys;
  /// Until the shared key is retired, unreachable machines may be missing from `keys`.
  bool is_complete = false;
  std::vector<PublicKey> untrusted;  ///< only if the list is incomplete
  std::vector<std::string> addresses;
};

/// A peer that only the shared key admits, or admitted.
struct UnlistedPeer {
  PeerId id;
  std::string name;
};
struct Members {
  static constexpr std::size_t max_jobs = 20;
  std::uint64_t cluster = 0;
  Instant now;
  Roster roster;  ///< only administrators get the invitations
  std::vector<UnlistedPeer> unlisted;
  TrustedMachines trusted;
  std::string you;                       ///< the requester's name; "" unless it is a member
  std::vector<std::string> unreachable;  ///< peers that may not know this version yet
  std::vector<JobId> active_jobs = {};   ///< after RevokeMember: the person's first `max_jobs`
};

struct AuditTrail {
  std::vector<AuditEvent> events;  ///< oldest first
  bool has_more = false;
};

}  // namespace gpl::wire
