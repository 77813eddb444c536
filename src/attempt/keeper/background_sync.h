#pragma once

#include <set>

#include "attempt/keeper/sync_process.h"
#include "gpl/core/attempt.h"

namespace gpl::attempt {

/// Makes the files of ended attempts durable while no peer is there to collect them, and then
/// creates the file `synced` in each attempt's directory. It has its own SyncProcess, because
/// this can take minutes and must not delay outcomes. The keeper creates the marker itself, so that
/// the marker cannot land in a directory that has been reused meanwhile.
class BackgroundSync {
 public:
  /// `attempts` is the descriptor of STATE/attempts. Both arguments outlive this object.
  BackgroundSync(AttemptSite& site, int attempts) : process_(site, attempts), attempts_(attempts) {}

  /// Adds an attempt whose processes have all ended since the machine booted.
  void add(const Fence& attempt) { waiting_.insert(attempt); }
  /// Removes an attempt that the peer has acknowledged or discarded.
  void remove(const Fence& attempt);
  /// Finishes a sync that has a result. Starts the next one if `is_needed`.
  void step(bool is_needed);
  bool is_busy() const { return process_.is_busy(); }

 private:
  bool create_markers() const;

  SyncProcess process_;
  int attempts_;
  std::set<Fence> waiting_;
  std::set<Fence> syncing_;
};

}  // namespace gpl::attempt
