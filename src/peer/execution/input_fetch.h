#pragma once

#include <deque>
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
#include "peer/execution/input_layers.h"
#include "peer/execution/input_tree.h"
#include "peer/results/result_download.h"
#include "peer/results/result_search.h"
#include "peer/results/source_search.h"
#include "peer/storage/input_pins.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// Lists the files that inputs name, and downloads them into the store. The object lives on the
/// loop's thread, and destroying it cancels the work.
class InputFetch {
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
    TreePins& tree_pins;
    ResultSearch::Dependencies search;
    ResultDownload::Dependencies download;
    /// Set only for a prefetch: the TreePulls::background_pin that keeps its trees.
    std::optional<std::uint64_t> prefetch_pin = {};
  };
  struct Fetched {
    std::vector<SelectedInput> inputs;
    std::string remark;
    std::shared_ptr<artifact::Intake> intake;  ///< protects the chunks until a tree is pinned
  };
  /// Code::invalid: no peer can provide an input, and the message names it. Code::busy: the same,
  /// but a holder may return. Other errors concern this peer's disk.
  using Done = std::function<void(Result<Fetched>)>;

  /// Starts at once. An input without a path stands for the unsaved files of its one task. `done`
  /// is called once, later, and may destroy the object.
  InputFetch(Dependencies deps, JobId id, std::shared_ptr<const JobDescription> job,
             std::deque<JobInput> inputs, Done done);
  ~InputFetch() { deps_.pulls.release(pin_); }
  InputFetch(const InputFetch&) = delete;
  InputFetch& operator=(const InputFetch&) = delete;

 private:
  /// The large files of one holder as a tree, which is the same for all readers.
  struct SharedTree {
    ContentId tree;
    PeerId holder;
  };
  struct Plan {
    LayeredInput input;
    std::uint64_t lacking_bytes = 0;
    std::vector<SharedTree> shared = {};
  };

  const JobInput& input() const { return inputs_.front(); }
  void next_input();
  void list_next();
  void listed(Result<std::shared_ptr<const MergedResults>> listing);
  void select();
  static Result<Plan> plan(LayeredInput input, const artifact::ChunkStore& store,
                           artifact::Intake* shares);
  void pull_next();
  void download_next();
  void downloaded(const transfer::Failures& failures);
  void complete_input();
  void finish(Result<Fetched> result);

  Dependencies deps_;
  JobId id_;
  std::shared_ptr<const JobDescription> job_;
  std::deque<JobInput> inputs_;
  Done done_;
  std::uint64_t pin_ =
      deps_.prefetch_pin ? deps_.pulls.background_pin() : deps_.tree_pins.next_client();
  Fetched fetched_;
  std::deque<InputLayer> unlisted_;
  std::vector<ListedLayer> listed_;
  std::map<JobId, std::shared_ptr<const MergedResults>> listings_;  ///< of all tasks
  Plan plan_;
  std::optional<ResultSearch> search_;
  std::optional<SourceSearch> source_search_;
  std::optional<ResultDownload> download_;
  Ticket ticket_;
};

}  // namespace gpl::peer
