#pragma once

#include <set>
#include <string>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/net/address.h"
#include "gpl/wire/member_message.h"

namespace gpl::client {

/// The machines that a member's device trusts, stored in STATE/known-machines. The list starts with
/// the ticket's inviter, and only a machine on the list can change it.
struct KnownMachines {
  std::string state;  ///< the state directory; "" if the list is not stored
  RosterVersion version = {};
  std::set<PublicKey> keys = {};
  std::vector<net::PeerAddress> addresses = {};  ///< the last one that worked comes first

  /// A missing or damaged file gives an empty list.
  static KnownMachines read(const std::string& directory);
  /// Merges the response of the peer at `source`, and stores the list if it has changed.
  Status update(const wire::TrustedMachines& trusted, const net::PeerAddress& source);
  friend bool operator==(const KnownMachines&, const KnownMachines&) = default;
};

}  // namespace gpl::client
