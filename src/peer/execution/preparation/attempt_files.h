#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "gpl/wire/keeper_message.h"
#include "peer/base/event.h"
#include "peer/base/local_peer.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/job_inputs.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/preparation/fetch_faults.h"
#include "peer/execution/preparation/pending_attempts.h"
#include "peer/storage/data_sets.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/staging.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// Fetches and stages an attempt's files when the keeper requests them. Used on the loop's thread.
class AttemptFiles {
 public:
  struct Dependencies {
    const LocalPeer& local;
    ReplicatedState& replicated;
    const Mesh& mesh;
    Staging& staging;
    TreePulls& pulls;
    JobTrees& trees;
    DataSets& data;
    InputPins& pins;
    KeeperLink& keeper;
    JobInputs& inputs;
    FetchFaults& faults;
    bool allows_overlays = false;
  };

  explicit AttemptFiles(const Dependencies& deps) : deps_(deps) {}

  /// Attempts that come one after the other use the same files: the keeper knows what it has.
  void bring_files(const wire::from_keeper::NeedsFiles& needs);
  /// Abandons the attempt's transfers and its copy, if they are in progress.
  void stop(const Fence& attempt);
  /// Returns the attempts whose data is unreachable to the queue.
  void give_back_stranded();
  bool has_attempt_of(JobId job) const;

  /// An attempt of this job no longer needs its files.
  Event<JobId> stopped;

 private:
  struct Bringing {
    JobId job;
    ContentId tree;
    std::optional<std::uint64_t> pin;                    ///< that it comes under
    Staging::Overlay overlay = Staging::Overlay::never;  ///< the most that the keeper allows
    bool failed_once = false;
    bool is_array = false;
    std::string checkpoint = {};  ///< its folder
    std::string directory = {};   ///< of its JobLayout
    // Only with `has_attempt_tree`:
    std::unique_ptr<AttemptTree> own = {};
    ContentId shared = {};  ///< the part of `tree` that other tasks have too
    std::string remark = {};
    RestoredFiles restored = {};
  };

  void bring(const Fence& attempt, Bringing& bringing);
  void add_inputs(const Fence& attempt, Bringing& bringing, bool is_short);
  void add_own_files(const Fence& attempt, Bringing& bringing, bool is_short);
  /// Returns false after handling an error.
  bool take_tree(const Fence& attempt, Bringing& bringing, const Result<JobInputs::Resolved>& tree);
  void stage(const Fence& attempt, const Bringing& bringing, bool is_short);
  void report(const Fence& attempt, const Staging::Files& files);
  void fail_to_bring(const Fence& attempt, Bringing& bringing, const Error& why);
  void give_back(const Fence& attempt, const std::string& reason);
  void retry(const Fence& attempt);

  Dependencies deps_;
  std::map<Fence, Bringing> bringing_;
  JobId staged_job_;  ///< the latest array for which a task was staged
  RetryQueue retries_{deps_.local.loop, [this](const Fence& attempt) { retry(attempt); }};
};

}  // namespace gpl::peer
