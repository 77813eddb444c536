#pragma once

#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "attempt/keeper/keeper_journal.h"
#include "attempt/keeper/sync_process.h"
#include "gpl/attempt/kept_output.h"

namespace gpl::attempt {

/// Makes small output durable with its outcome, by the journal's one sync. The files are left to
/// the kernel, and are written again from the journal after a power failure. Once the journal has
/// much output, one sync of the file system in the background lets it drop all of that.
///
/// Packed output is `stdout`, `stderr` and `times`, each after its length (4 bytes, little endian).
class JournaledOutput {
 public:
  /// `attempts` is the descriptor of STATE/attempts. All arguments outlive this object.
  JournaledOutput(AttemptSite& site, int attempts, KeeperJournal& journal);

  /// Returns "" if the files must be synced instead. `batch_bytes` are packed for the same commit.
  std::string pack(const KeptOutput& output, std::size_t batch_bytes);
  /// Rewrites the files in the attempt's open directory if they differ, and returns the sizes of
  /// the two streams. After a failure, the output stays in the journal. `directory` may be -1.
  std::array<std::uint64_t, 2> restore(const Fence& attempt, int directory,
                                       std::string_view packed);
  /// Starts or finishes the sync of the file system.
  void step();

 private:
  KeeperJournal& journal_;
  posix::Fd directory_;  ///< syncfs reports each error once for an open file, so it is not shared
  SyncProcess process_;
  std::vector<Fence> syncing_;
  std::set<Fence> unrestored_;
  bool has_failed_ = false;  ///< a later sync could succeed although the data is lost
};

}  // namespace gpl::attempt
