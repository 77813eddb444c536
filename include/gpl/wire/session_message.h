#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "gpl/core/explain.h"
#include "gpl/core/feature_level.h"
#include "gpl/core/id.h"

/// The messages that open a session, and the responses that any request can get.
namespace gpl::wire {

/// The first message of either side, as question 0.
struct Hello {
  static constexpr std::size_t may_grow_beyond = 3;
  std::uint32_t oldest_protocol = 1;
  std::uint32_t newest_protocol = 1;
  std::string version;  ///< of gpl, for people
  /// From a client on another machine: "ana@laptop". Shown in listings, never used for permissions.
  Hint<3, std::string> user = {};
  /// From a peer: the highest level of a job that every machine of its cluster could start.
  Hint<5, FeatureLevel> job_level = {};
  /// From a peer to a client that connects through ssh: a new public key, for ProveDevice.
  Hint<5, std::string> challenge = {};
};
/// Follows a Hello with a challenge, and has no response. See auth/device_proof.h.
struct ProveDevice {
  static constexpr FeatureLevel added_in = 5;
  std::string key;  ///< the client's static public key
  std::string proof;
};
/// The number of a client protocol is its feature level.
inline constexpr std::uint32_t oldest_client_protocol = first_feature_level;
inline constexpr std::uint32_t client_protocol = newest_feature_level;

struct Done {};
struct Refused {
  std::int32_t exit_code = 125;  ///< what the command should exit with
  std::string message;           ///< for a person
  std::optional<Explanation> explanation;
  /// In place of a Hello: the other peers will refuse this client too.
  Hint<3, bool> is_final = {};
  /// This peer, if its disk is full. Another one may accept the upload or the job.
  Hint<4, PeerId> full_peer = {};
};

/// There is no answer now, and nothing final was said: the same is to be asked again in a moment.
/// Whatever is put off or was lost on the way ends so; a client's session does the asking.
struct Again {
  std::string why;  ///< for a person who waits long; "": for no reason of interest
};

}  // namespace gpl::wire
