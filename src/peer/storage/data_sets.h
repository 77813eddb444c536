#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/unpacked_trees.h"
#include "gpl/attempt/cache_eviction.h"
#include "gpl/core/cluster_state.h"
#include "gpl/wire/client_message.h"
#include "peer/base/event.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/replicated_state.h"
#include "peer/storage/account_homes.h"
#include "peer/storage/input_pins.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/local_attempts.h"
#include "peer/storage/tree_intake.h"

namespace gpl::peer {

/// What of this peer's store a person knows by name (gpl data), and when content goes. Of each name
/// the latest is listed, and those that are pinned. The list is STATE/store/data; to lose it costs
/// no content.
class DataSets {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    ReplicatedState& replicated;
    const artifact::ChunkStore& store;
    artifact::UnpackedTrees& unpacked;
    LocalAttempts& attempts;
    TreePins& pins;
    const InputPins& input_pins;
    JobTrees& trees;
  };

  /// Reads the list (blocking).
  explicit DataSets(const Dependencies& deps);
  ~DataSets() { *interrupted_ = true; }
  DataSets(const DataSets&) = delete;
  DataSets& operator=(const DataSets&) = delete;

  /// Measuring a state directory stops after this long.
  static constexpr Duration measuring_timeout = seconds(30);

  /// The list has changed.
  Event<> changed;

  /// It is whole here, and a job has it.
  void used(const DataSet& set);
  /// For the peer's offer.
  std::vector<ContentId> latest() const;
  /// For this peer alone.
  void answer(const wire::AskData& asked, std::function<void(wire::DataSets)> told);

  AccountHomes& homes() { return homes_; }

  enum class Need {
    tidy,      ///< unpacked trees beyond the last few
    unwanted,  ///< and what only the unwanted trees have
    limits,    ///< and what is over the store's limits, except for listed data and environments
    erasure,   ///< and all other unlisted content that no pin needs, such as inputs from other jobs
    room,      ///< all that is here only in case it is wanted again
  };
  /// Removes what nobody needs; `done` may be empty.
  void collect(Need need, std::function<void()> done = {}, std::vector<ContentId> unwanted = {});

  /// Evicts from the cache directories of jobs. Without `done`, an error is logged.
  void trim_caches(const attempt::CacheLimits& limits,
                   std::function<void(const Status&)> done = {});

  /// The tree counts as in use, except for Need::room, until `pin` is released here.
  void keep_prefetched(std::uint64_t pin, const ContentId& tree);
  void release_prefetched(std::uint64_t pin) { prefetched_.erase(pin); }
  bool has_prefetched() const { return !recently_prefetched_.empty(); }
  /// Deletes the released trees of recent prefetches, except for what a job or a pin needs.
  void drop_prefetched() { collect(Need::limits, {}, std::exchange(recently_prefetched_, {})); }

  /// The unpacked trees that jobs on this peer may be using. Nothing if that is not known.
  std::optional<artifact::UnpackedTrees::Usage> usage() const;

 private:
  std::set<JobId> jobs_here(const ClusterState& state) const;
  void remove(const wire::HeldData& held, std::function<void(wire::DataSets)> told);
  void list_with_usage(std::function<void(wire::DataSets)> told);
  void remove_unused(std::function<void(wire::DataSets)> told);
  std::set<artifact::Digest> trees_in_use(const ClusterState& state, Need need) const;
  void save();

  Dependencies deps_;
  AccountHomes homes_{deps_.local, deps_.pool, deps_.replicated};
  std::vector<wire::HeldData> held_;  ///< the one used last comes last
  std::multimap<std::uint64_t, ContentId> prefetched_;
  std::vector<ContentId> recently_prefetched_;  ///< oldest first
  Strand strand_;
  Strand cache_strand_;
  std::shared_ptr<std::atomic<bool>> interrupted_ = std::make_shared<std::atomic<bool>>(false);
  Ticket ticket_;
};

}  // namespace gpl::peer
