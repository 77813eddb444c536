#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/kept_output.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/storage/stored_record.h"

namespace gpl::peer {

/// Of which attempt something is a copy.
struct MirrorSubject {
  Fence fence;
  JobId job;
  TaskId task;
  PeerId worker;
  bool is_adopted = false;  ///< the worker is ephemeral, so this copy outlives the original
  friend bool operator==(const MirrorSubject&, const MirrorSubject&) = default;
};

/// A copy whose output has all been received.
struct FinishedMirror {
  MirrorSubject subject;
  wire::AttemptOver over;
  std::vector<wire::Output> unwritten = {};   ///< the output that is not in its files yet
  std::shared_ptr<StoredRecord> record = {};  ///< if set, it is stored instead of files
};

/// Validates a record from another peer. Returns null if it is malformed or of another attempt.
std::shared_ptr<StoredRecord> accept_record(const MirrorSubject& subject,
                                            wire::AttemptRecord received);

/// The copies that are not records. Each is a directory STATE/mirrors/EPOCH.NUMBER.TASK with these
/// files:
///
///   about                           a Record: the subject, the boot ID, and finally the length
///   stdout, stderr, skipped, times  as the keeper has them (attempt::KeptOutput)
///   over                            wire::encode of the AttemptOver, written after the others are
///                                   durable
///
/// A directory is renamed to removed-EPOCH.NUMBER.TASK before it is deleted.
class MirrorFolders {
 public:
  using Sizes = std::array<std::uint64_t, 2>;  ///< of stdout and stderr

  MirrorFolders(const std::string& state_folder, std::string boot_id)
      : path_(state_folder + "/mirrors"), boot_id_(std::move(boot_id)) {}

  const std::string& path() const { return path_; }
  std::string path_of(const Fence& fence) const;
  /// Creates or reopens a copy. `list` deletes an incomplete one that is not `resumable`.
  Result<attempt::KeptOutput> open(const MirrorSubject& subject, std::uint64_t cap_bytes,
                                   bool resumable) const;

  struct Found {
    MirrorSubject subject;
    Sizes bytes{};
    std::optional<wire::AttemptOver> over;
    /// It was incomplete when the machine restarted, or its length has changed. `over` is absent.
    bool may_be_damaged = false;
  };
  /// Returns all copies, and deletes unusable ones (blocking). Directories whose deletion was
  /// interrupted are added to `leftovers`, to be given to `remove`.
  Result<std::vector<Found>> list(std::vector<std::string>& leftovers) const;

  /// Makes the copies durable and marks them complete, with two syncs for all of them (blocking).
  /// Empty copies are not synced. Returns the sizes or the error of each.
  std::vector<Result<Sizes>> complete(const std::vector<FinishedMirror>& copies,
                                      std::uint64_t cap_bytes) const;

  /// The name that it has from then on, to be given to `remove`. "": there is none.
  std::string move_away(const Fence& fence) const;
  /// May take long.
  void remove(const std::string& name) const;

 private:
  Result<Found> look(const std::string& name) const;
  Result<Sizes> write_rest(const FinishedMirror& copy, std::uint64_t cap_bytes) const;
  Status write_over(const FinishedMirror& copy) const;

  std::string path_;
  std::string boot_id_;
};

}  // namespace gpl::peer
