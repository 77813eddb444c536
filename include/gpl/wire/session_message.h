#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "gpl/core/added.h"
#include "gpl/core/explain.h"
#include "gpl/core/id.h"

/// The messages that open a session, and the responses that any request can get.
namespace gpl::wire {

/// Peers and clients talk to each other only if they have the same protocol number.
inline constexpr std::uint32_t protocol = 6;

/// The first message of either side, as question 0. Its form is the same in all releases, so that
/// any two can name each other's version. Both protocol numbers are `protocol`.
struct Hello {
  static constexpr std::size_t may_grow_beyond = 3;
  std::uint32_t oldest_protocol = protocol;
  std::uint32_t newest_protocol = protocol;
  std::string version = GPL_VERSION;  ///< for people
  /// From a client on another machine: "ana@laptop". Shown in listings, never used for permissions.
  Added<std::string> user = {};
  Added<std::uint32_t> unused = {};
  /// From a peer to a client that connects through ssh: a new public key, for ProveDevice.
  Added<std::string> challenge = {};

  bool is_compatible() const { return newest_protocol == protocol; }
};
/// Follows a Hello with a challenge, and has no response. See auth/device_proof.h.
struct ProveDevice {
  std::string key;  ///< the client's static public key
  std::string proof;
};

struct Done {};
struct Refused {
  std::int32_t exit_code = 125;  ///< what the command should exit with
  std::string message;           ///< for a person
  std::optional<Explanation> explanation;
  /// In place of a Hello: the other peers will refuse this client too.
  Added<bool> is_final = {};
  /// This peer, if its disk is full. Another one may accept the upload or the job.
  Added<PeerId> full_peer = {};
};

/// There is no answer now, and nothing final was said: the same is to be asked again in a moment.
/// Whatever is put off or was lost on the way ends so; a client's session does the asking.
struct Again {
  std::string why;  ///< for a person who waits long; "": for no reason of interest
};

}  // namespace gpl::wire
