#pragma once

#include <vector>

#include "peer/base/local_peer.h"
#include "peer/execution/keeper_link.h"
#include "peer/storage/local_attempts.h"
#include "peer/storage/record_segments.h"

namespace gpl::peer {

/// Moves the records of this machine's attempts from the keeper's journal to segments. Nothing
/// waits for that, because the journal is durable. Used on the loop's thread.
class OwnRecords {
 public:
  OwnRecords(const LocalPeer& local, Pool& pool, LocalAttempts& attempts, KeeperLink& keeper)
      : local_(local),
        attempts_(attempts),
        keeper_(keeper),
        segments_(local.loop, pool, local.attempts_folder()) {}

  /// Call it before the keeper connects (blocking).
  void restore();
  /// Gives the attempt its record, if the message or a segment has one.
  void take(const wire::from_keeper::Ended& ended);
  /// Returns the ends of the records that the keeper has not listed, as after damage to its
  /// journal.
  std::vector<wire::from_keeper::Ended> unlisted() const;
  /// Lets the keeper drop the records that were stored while it was listing.
  void keeper_listed() {
    if (!stored_.empty()) tell_keeper(false);
  }
  void remove(const Fence& attempt) { segments_.remove(attempt); }
  /// Erases the removed records without delay, also from the keeper's journal.
  void erase_removed();

 private:
  void store(const RecordSegments::Record& record);
  void tell_keeper(bool erases);

  const LocalPeer& local_;
  LocalAttempts& attempts_;
  KeeperLink& keeper_;
  RecordSegments segments_;
  std::vector<Fence> stored_;  ///< not yet reported to the keeper
  bool has_failed_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
