#pragma once

#include <memory>
#include <optional>

#include "peer/execution/input_resolution.h"
#include "peer/execution/preparation/task_files.h"
#include "peer/storage/checkpoint_tree.h"
#include "peer/storage/paged_tree.h"

namespace gpl::peer {

/// Adds what only one attempt gets to the tree that the job's tasks share: its file of --each-file,
/// the inputs from its counterparts, and its checkpoint. The result is whole and
/// pinned. The object lives on the loop's thread, and destroying it cancels the work.
class AttemptTree {
 public:
  /// Requires `base` and the task's checkpoint to be pinned. `done` is called once, later, and may
  /// destroy the object.
  AttemptTree(const InputFetch::Dependencies& deps, TaskFiles& task_files,
              std::shared_ptr<TreeListings> listings, const JobRecord& job, const Fence& attempt,
              ContentId base, InputResolution::Done done);
  ~AttemptTree() { deps_.pulls.release(pin_); }
  AttemptTree(const AttemptTree&) = delete;
  AttemptTree& operator=(const AttemptTree&) = delete;

 private:
  /// The part that runs on the pool.
  struct Composition {
    std::shared_ptr<const JobDescription> job;
    ContentId base;
    std::shared_ptr<TreeListings> listings;
    TaskId task;
    ContentId checkpoint = {};
    bool is_inherited = false;   ///< from an earlier job, so the user may have edited files since
    ContentId own_outputs = {};  ///< of a node that resumes from node 0's checkpoint
    RestoredFiles restored = {};
    ContentId of_first_node = {};
    InputFetch::Fetched fetched = {};
    std::vector<artifact::TreeEntry> unsaved = {};
    ContentId own = {};  ///< a tree with all chunks that `base` lacks; "": the staged one

    /// Returns the trees to pin. The last one is to be staged.
    Result<std::vector<ContentId>> store(const artifact::ChunkStore& chunks);
    void place_outputs(const EntriesByPath& saved, EntriesByPath& tree) const;
    Result<std::vector<ContentId>> store_in_pages(const PagedTree& shared);
  };

  void add_task_file(TaskFiles& task_files);
  void compose();
  void pin(std::vector<ContentId> trees);
  void finish(const Result<ContentId>& tree);

  InputFetch::Dependencies deps_;
  JobId id_;
  Fence attempt_;
  InputResolution::Done done_;
  std::shared_ptr<Composition> composition_;
  std::optional<PeerId> holder_;  ///< of the task's file
  std::uint64_t pin_ = deps_.tree_pins.next_client();
  std::optional<InputFetch> fetch_;
  Ticket ticket_;
};

}  // namespace gpl::peer
