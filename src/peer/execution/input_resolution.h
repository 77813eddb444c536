#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/intake.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/transfer/download_target.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/input_tree.h"
#include "peer/results/result_download.h"
#include "peer/results/result_search.h"
#include "peer/storage/input_pins.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// The tree that inputs are added to. See `is_value_input`.
enum class InputTarget { directory, arguments };

/// Downloads the inputs of one job into the store, and composes and pins the tree to stage. The
/// object lives on the loop's thread, and destroying it cancels the work.
class InputResolution {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    DiskReserve& disk;
    ReplicatedState& replicated;
    const Mesh& mesh;
    const artifact::ChunkStore& store;
    TreePulls& pulls;
    JobTrees& trees;
    InputPins& pins;
    ResultSearch::Dependencies search;
    ResultDownload::Dependencies download;
  };
  /// Code::invalid: no peer can provide an input, and the message names it. Code::busy: the same,
  /// but a holder may return. Other errors concern
  /// this peer's disk, or the transfer of the base tree.
  using Done = std::function<void(Result<ContentId>)>;

  /// Starts at once. `base` is the job's own tree, one of its checkpoints, or its arguments, and
  /// may be empty. `again` is as in JobTrees::bring. `done` is called once, later, and may destroy
  /// the object.
  InputResolution(Dependencies deps, const JobRecord& job, InputTarget target, ContentId base,
                  bool again, Done done);
  ~InputResolution();
  InputResolution(const InputResolution&) = delete;
  InputResolution& operator=(const InputResolution&) = delete;

 private:
  struct Plan {
    SelectedInput input;
    std::uint64_t lacking_bytes = 0;
  };

  const JobInput& input() const { return (*job_->spec.inputs)[next_]; }
  const CheckpointWish* restored_checkpoint() const;
  void open_intake();
  void next_input();
  void listed(Result<MergedResults> merged);
  void select();
  void download(Plan plan);
  void downloaded(SelectedInput selected, const transfer::Failures& failures);
  void store_tree();
  void finish(Result<ContentId> tree);

  Dependencies deps_;
  JobId id_;
  std::shared_ptr<const JobDescription> job_;
  InputTarget target_;
  ContentId base_;
  Done done_;
  bool is_inherited_ = false;  ///< `base_` is the checkpoint of an earlier job
  std::uint64_t base_pin_ = 0;
  std::shared_ptr<artifact::Intake> intake_;  ///< protects the chunks until the tree is pinned
  std::size_t next_ = 0;                      ///< the input in progress
  std::vector<SelectedInput> selected_;
  JobId listed_job_;  ///< consecutive inputs from this job share `listing_`
  std::shared_ptr<const wire::Results> listing_;
  std::optional<ResultSearch> search_;
  std::optional<ResultDownload> download_;
  Ticket ticket_;
};

}  // namespace gpl::peer
