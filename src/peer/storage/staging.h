#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/unpacked_trees.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/wire/client_message.h"
#include "peer/base/disk_space.h"
#include "peer/base/pool.h"
#include "peer/storage/time_order.h"

namespace gpl::peer {

class LayeredTrees;
class TreeListings;

/// What of an attempt waits to be fetched, ordered by path.
Result<std::vector<wire::ResultFile>> result_files(const attempt::AttemptFolder& attempt,
                                                   TaskId task);

/// What the command in the attempt's folder at `path` has made by now. Blocks.
Result<std::vector<wire::ResultFile>> made_so_far(const artifact::ChunkStore& store,
                                                  const std::string& path, TaskId task,
                                                  const JobLayout& layout);

/// Fills the work folders of attempts, and gathers what their commands made. What is asked about
/// one attempt is done in the order asked. Everything may be asked again, also after a crash at any
/// point: what was done is not done twice.
///
/// On the loop's thread; `pool` and `store` must outlive it, and the store the pool. Its end
/// interrupts what is being staged, and tells nothing more.
class Staging {
 public:
  /// When a private copy may be an overlay. That of a small tree never is: to copy it is quicker.
  enum class Overlay { never, unless_shared, gladly };
  struct Files {
    bool can_be_shared = false;  ///< the copy, with attempts that come later
    std::string lower = {};      ///< there is no copy: the unpacked tree, for an overlay
    bool unpacked = false;       ///< perhaps just now
    /// If set, `lower` has this other tree, and the staged directory has the differences. The
    /// caller must declare its use at once.
    ContentId lower_tree = {};
  };
  using Usage = std::optional<artifact::UnpackedTrees::Usage>;
  using Prepared = std::function<void(Result<Files> staged)>;
  /// The files that wait to be fetched, ordered by path. `copy`: the tree of which `work` is a copy
  /// as it was staged, for the keeper to take; else "".
  using Found =
      std::function<void(Result<std::vector<wire::ResultFile>> files, const ContentId& copy)>;
  using Cleared = std::function<void()>;

  /// `attempts_folder`: STATE/attempts.
  Staging(Pool& pool, const artifact::ChunkStore& store, artifact::UnpackedTrees& unpacked,
          std::string attempts_folder);
  ~Staging();
  Staging(const Staging&) = delete;
  Staging& operator=(const Staging&) = delete;

  /// Makes the tree in a folder that becomes the attempt's (AttemptFolder::staged_path_of). The
  /// tree must be pinned until then.
  /// `whole`: a folder that has to lie in `work` with all that is in it; "": none.
  /// `usage`: if set, an unpacked tree that is not in use may be updated to this one.
  /// `base`: if set, the keeper accepts an upper layer. Unless it is "", it is the lower one.
  void prepare(const Fence& fence, ContentId tree, Prepared done, Overlay overlay = Overlay::never,
               std::string whole = {}, Usage usage = {}, std::string directory = {},
               std::optional<ContentId> base = {}, RestoredFiles restored = {});
  /// Unpacks the pinned tree if `prepare` would use it as a lower layer and `disk` has room to
  /// spare. Errors are left for that call to find. Dropping the ticket interrupts the work.
  void unpack_ahead(const Ticket& ticket, DiskSpace disk, ContentId tree, Overlay overlay,
                    std::string whole, std::string directory, std::function<void()> done);
  /// The attempt ends before it begins: what is being staged, or was, is removed, and not told.
  void cancel(const Fence& fence);

  /// Whether nothing is in the attempt's `work`, and nothing was found in it before: there is
  /// nothing to collect. A few system calls: not for the pool.
  bool made_nothing(const Fence& fence, const std::string& directory = {}) const;

  /// After the attempt's end, however it ended: moves what is new or changed in `work` to `files`.
  /// `found` is told once that is so. Then `cleared` (may be empty), once `work` is gone or cannot
  /// be removed: the keeper may discard the folder, and is not held up by a large tree. After an
  /// error `cleared` is not told: what is missing in `files` is still in `work`; ask again. With
  /// StagingMode::none nothing is found. `without_tree`: nothing was to be staged, and perhaps
  /// nobody has asked to prepare it.
  void collect(JobId job, TaskId task, Fence fence, StagingMode mode, Found found,
               Cleared cleared = {}, bool without_tree = false, JobLayout layout = {});

 private:
  struct Attempt {
    explicit Attempt(Pool& pool) : strand(pool) {}
    Strand strand;
    std::shared_ptr<std::atomic<bool>> interrupted;  // what is being staged; else none
  };
  Attempt& attempt(const Fence& fence);
  void remove_old();
  // Drops the attempt when nothing more is asked about it.
  void settle(const Fence& fence);

  Pool& pool_;
  const artifact::ChunkStore& store_;
  artifact::UnpackedTrees& unpacked_;
  std::shared_ptr<TreeListings> listings_;  // Work in the pool may outlive this object.
  std::shared_ptr<LayeredTrees> layered_;
  std::string attempts_folder_;
  std::map<Fence, std::unique_ptr<Attempt>> attempts_;
};

}  // namespace gpl::peer
