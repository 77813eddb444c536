#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "attempt/keeper/interpreters.h"
#include "attempt/keeper/kept_attempt.h"
#include "attempt/keeper/kept_ends.h"
#include "attempt/keeper/path_lookups.h"
#include "attempt/keeper/private_copies.h"
#include "attempt/keeper/shared_namespaces.h"
#include "gpl/core/held_attempts.h"

namespace gpl::attempt {

/// Queues the tasks that the peer sends, and gives each a directory, a namespace and its files when
/// its turn is near. Queued tasks exist only in memory.
class Admission {
 public:
  struct Dependencies {
    KeeperBeginning& beginning;
    AttemptSite& site;
    PrivateCopies::Attempts& attempts;
    PrivateCopies& copies;
    HeldAttempts& held;
    KeptEnds& ends;
    Interpreters& interpreters;
    std::function<void(const wire::KeeperToPeer&)> tell;
    std::function<void()> retire;
  };
  explicit Admission(Dependencies deps) : deps_(std::move(deps)) {}

  void queue(const wire::to_keeper::Start& start);
  /// Admits the tasks whose turn it is, and returns whether there were any.
  bool admit_next();
  /// Admits some tasks of each assignment before their turn.
  void admit_early();
  /// Continues with the attempts that wait for their namespace or for tests of their paths.
  void prepare_waiting();
  void ask_for_files(const KeptAttempt& run);
  void take_staged(const wire::to_keeper::Staged& staged);

  bool is_queued(const Fence& fence) const {
    return queued_.contains(fence) || in_slots_.contains(fence);
  }
  /// Ends a queued task as cancelled. Returns false if it is not queued.
  bool cancel_queued(const Fence& fence);
  void follow_queued(const Fence& fence, bool is_followed);
  /// The peer sends them again.
  void drop_queued();

 private:
  struct QueuedTask {
    std::shared_ptr<const wire::to_keeper::Start> start;
    bool followed = false;
  };
  using Queued = std::map<Fence, QueuedTask>;

  bool awaits_sync() const;
  /// Fills each assignment that has fewer than `least` unfinished attempts up to `most`.
  bool admit_due(int least, int most);
  void admit(Queued::node_type entry);
  Result<std::unique_ptr<KeptAttempt>> make_run(AttemptOrder order,
                                                const wire::to_keeper::Start& start);
  /// Returns false if it must be called again.
  bool prepare(const Fence& fence, const wire::to_keeper::Start& start);
  KeptAttempt* find(const Fence& fence) const;

  Dependencies deps_;
  PathLookups paths_{deps_.site};
  SharedNamespaces namespaces_{deps_.site};
  Queued queued_;
  Queued in_slots_;  ///< queued jobs that were assigned ahead; HeldAttempts has them already
  std::map<Fence, std::shared_ptr<const wire::to_keeper::Start>> unprepared_;
  /// The lower layer of the latest array. The peer keeps it while that assignment lasts.
  std::optional<std::pair<PlacingName, std::string>> array_lower_;
  Moment array_lower_until_;  ///< then the peer is asked again, in case it has found damage
  std::vector<wire::to_keeper::Staged> self_staged_;  ///< with that layer, for the next step
  Moment overlays_from_;                              ///< no overlay is tried before this
};

}  // namespace gpl::attempt
