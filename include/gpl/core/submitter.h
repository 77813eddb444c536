#pragma once

#include <cstdint>
#include <string>

#include "gpl/core/added.h"
#include "gpl/core/id.h"

namespace gpl {

/// Who submitted: the client key, or else a user of a peer.
struct Submitter {
  std::string client;  ///< id of the client key; "": (peer, uid)
  PeerId peer;
  std::uint32_t uid = 0;
  /// The member whom the admitting peer authenticated; "" for the shared key and local accounts.
  Added<std::string> person = {};
  /// The name of `uid`, if `peer` is a system worker that shares its accounts and vouches for it.
  Added<std::string> account = {};
  /// The ID of the client key that the caller has proved on a connection through ssh.
  Added<std::string> device = {};
  /// With `device`: the name of its earlier jobs for fair share, if this login has another.
  Added<std::string> counted_as = {};
  friend auto operator<=>(const Submitter&, const Submitter&) = default;
};

}  // namespace gpl
