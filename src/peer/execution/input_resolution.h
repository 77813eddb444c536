#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "peer/execution/input_fetch.h"
#include "peer/storage/time_order.h"

namespace gpl::peer {

/// The tree that inputs are added to. See `is_value_input`.
enum class InputTarget { directory, beside_checkpoint, arguments };

/// Downloads the inputs of one job into the store, and composes and pins the tree to stage. The
/// object lives on the loop's thread, and destroying it cancels the work.
class InputResolution {
 public:
  using Dependencies = InputFetch::Dependencies;
  struct Resolved {
    ContentId tree;
    std::string remark = {};  ///< lines for the job's standard error
    RestoredFiles restored = {};
  };
  /// Errors are those of InputFetch, and of the transfer of the base tree.
  using Done = std::function<void(Result<Resolved>)>;

  /// Starts at once. `base` is the job's own tree or its arguments, and
  /// may be empty. `again` is as in JobTrees::bring. `done` is called once, later, and may destroy
  /// the object.
  InputResolution(Dependencies deps, const JobRecord& job, InputTarget target, ContentId base,
                  bool again, Done done);
  ~InputResolution();
  InputResolution(const InputResolution&) = delete;
  InputResolution& operator=(const InputResolution&) = delete;

 private:
  const CheckpointWish* restored_checkpoint() const;
  void fetch();
  void store_tree(const InputFetch::Fetched& fetched);
  void finish(Result<Resolved> tree);

  Dependencies deps_;
  JobId id_;
  std::shared_ptr<const JobDescription> job_;
  InputTarget target_;
  ContentId base_;
  Done done_;
  std::uint64_t base_pin_ = 0;
  std::optional<InputFetch> fetch_;
  Ticket ticket_;
};

}  // namespace gpl::peer
