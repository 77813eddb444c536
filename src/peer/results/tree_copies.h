#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/core/result.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/results/copy_store.h"
#include "peer/storage/job_secrets.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// Copies of checkpoints, and of the trees and secrets of unfinished jobs.
class TreeCopies : public CopyStore {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    ReplicatedState& replicated;
    const Mesh& mesh;
    FarSessions& far;
    TreePulls& pulls;
    JobTrees& trees;
    const JobSecrets& secrets;
  };

  using OnCopied = std::function<void(const Result<PeerId>&)>;

  explicit TreeCopies(const Dependencies& dependencies) : deps_(dependencies) {}

  Holding holding(const CopyItem& item, TaskId task) const override;
  bool is_saturated() const override;
  void fetch(const CopyItem& item, TaskId task, PeerId source) override;
  void cancel(JobId job) override;

  /// Gives a second holder to trees and secrets that this peer is about to record in the log.
  /// `preferred` is tried first, and is the leader by default. `done` gets the holder, and may be
  /// called within the call. It gets Code::not_found if no peer could be asked.
  void make_first_copy(const wire::KeepCopy& item, std::optional<PeerId> preferred, OnCopied done);
  /// The same for a job without secrets, but joins a request for the same trees that is in
  /// progress.
  void share_first_copy(const wire::KeepCopy& item, std::optional<PeerId> preferred, OnCopied done);

 private:
  using Key = std::pair<JobId, ContentId>;  ///< the ID is that of a checkpoint, or empty
  struct Transfer {
    CopyFetch fetch;
    std::uint64_t pin = 0;
    Ticket ticket;
  };

  void trees_arrived(const Key& key, const Status& status);
  void keep_secrets(const Key& key, const RequestId& request, std::vector<wire::Secret> secrets);
  void finish(const Key& key, const Status& status);

  Dependencies deps_;
  std::map<Key, Transfer> transfers_;
  /// By trees and preferred holder.
  std::map<std::pair<std::vector<ContentId>, PeerId>, std::vector<OnCopied>> first_copies_;
  Ticket ticket_;
};

}  // namespace gpl::peer
