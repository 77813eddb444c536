#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/auth/key.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/roster.h"
#include "gpl/core/text.h"
#include "gpl/core/time.h"

namespace gpl::peer {

/// The inverse of hex; 0 for whatever else.
inline std::uint64_t number_of_hex(std::string_view text) {
  return text.size() == 16 ? number_in<std::uint64_t>(text, 16).value_or(0) : 0;
}

/// Who this peer is, for as long as its state folder lives: STATE/peer/identity, mode 0600.
struct Identity {
  /// Drawn at random, 63 bits; never 0. In the consensus the same number: a state folder that was
  /// lost makes a new node.
  PeerId peer;
  std::uint64_t cluster = 0;                ///< id of the cluster, drawn at random; never 0
  std::string name;                         ///< of the machine when it founded or joined
  std::optional<Instant> restored_at = {};  ///< the first start after a restore from a backup
  friend bool operator==(const Identity& a, const Identity& b) {
    return a.peer == b.peer && a.cluster == b.cluster && a.name == b.name;
  }
};

/// Whether the peer was restored within the last day.
bool was_restored_lately(const Identity& identity);
inline constexpr const char* restore_warning =
    "the peer was restored from a backup. Revocations and key rotations since the backup are "
    "undone: check 'gpl members', and repeat them";

/// Nothing when this state folder belongs to no cluster yet. Code::invalid for a file that is
/// damaged: a peer must not go on as somebody else.
Result<std::optional<Identity>> read_identity(const std::string& state);
/// A new peer in this cluster, or a new one of its own, on disk and synced before it returns.
/// Code::busy when there is an identity already.
Result<Identity> make_identity(const std::string& state, std::optional<std::uint64_t> cluster,
                               std::optional<PeerId> enrolled_id = {});
Result<PeerId> draw_peer_id();
/// Makes earlier releases refuse this state directory. Their keeper would report the attempts of
/// a later one as lost. Requires the peer's lock.
void lock_out_earlier_releases(const std::string& state);

/// STATE/peer/inode names its own inode, which a copy of the folder has not: then Code::busy, with
/// the ways out. Where there is no such file, or `is_new`, it is made. One that says "any" stays.
/// Removing the file confirms a restore, whose time is then recorded in STATE/peer/restored.
Status check_not_copied(const std::string& state, bool is_new);
/// Returns the error of `check_not_copied` for a copy, without changing anything.
std::optional<Error> find_copy_error(const std::string& state);
/// The static pair of this peer's handshakes: STATE/peer/static.key, mode 0600. One that is not
/// there is made. Code::invalid for a damaged one.
Result<auth::KeyPair> static_key(const std::string& state);

/// STATE/peer/roster: the latest roster that this machine knows. It is empty if there is no file.
Result<Roster> read_roster(const std::string& state);
Status write_roster(const std::string& state, const Roster& roster);

enum class Epoch {
  known,   ///< the cluster's, as this peer knows it: STATE/peer/epoch
  joined,  ///< the last one for which it had to put its log aside: STATE/peer/joined-epoch
};
/// 0 until there is such a one.
std::uint64_t read_epoch(const std::string& state, Epoch which = Epoch::known);
Status write_epoch(const std::string& state, std::uint64_t epoch, Epoch which = Epoch::known);

/// The cluster as people are told it: the first 4 hex digits of its id.
std::string short_name(std::uint64_t cluster);

/// Whether `gpl peers drain` was said and not taken back: STATE/peer/draining, which outlives a
/// restart of the peer.
bool is_draining(const std::string& state);
Status set_draining(const std::string& state, bool draining);

}  // namespace gpl::peer
