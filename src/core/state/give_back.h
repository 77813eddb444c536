#pragma once

#include <functional>
#include <map>
#include <optional>

#include "gpl/core/cluster_state.h"

namespace gpl {

struct WorkerOptions;
struct WorkerView;

/// Decides which unstarted tasks of one assignment a Worker returns to the queue.
class GiveBack {
 public:
  struct Context {
    const WorkerView& view;
    const WorkerOptions& options;
    const std::optional<PeerOffer>& offer;  ///< may be newer than the recorded one
    AttemptId first_own;                    ///< the first assignment of this incarnation
    bool is_shutting_down;
    std::map<AttemptId, bool>& slot_has_rival;  ///< a cache for one pass over the assignments
    Moment& wake_at;                            ///< is lowered to the time of the next change
  };
  using HasEnded = std::function<bool(TaskId)>;

  /// `of_holder` belongs to the assignment that holds the slot, which must be updated first.
  void update(const Context& context, const PlacedTasks& placed, const GiveBack& of_holder,
              const HasEnded& has_ended);

  bool wants_back(TaskId task) const {
    return is_paused_ || is_revoked_ || (last_kept_ && task > *last_kept_);
  }
  /// Its later tasks go to the keeper only to be recalled. The keeper must have a record of them,
  /// because this process may exit before the cluster has one.
  bool is_cut_short() const { return last_kept_.has_value(); }
  /// It was assigned ahead, and goes back unless it has started.
  bool is_revoked() const { return is_revoked_; }
  /// No further task starts, because a card is unfit or the worker is stopping.
  bool is_paused() const { return is_paused_; }
  /// The cluster also knows the reason for the pause, so the tasks are given back.
  bool is_returned() const { return is_returned_; }

 private:
  void check_cards(const Context& context, const PlacedTasks& placed, bool is_new);
  void consider_cutting(const Context& context, const PlacedTasks& placed,
                        const HasEnded& has_ended);
  void consider_revoking(const Context& context, const PlacedTasks& placed,
                         const GiveBack& of_holder);

  std::optional<Moment> deadline_;  ///< for starting its tasks; set by the first update
  std::optional<TaskId> last_kept_;
  std::optional<Moment> holds_slot_since_;
  bool had_room_ = false;  ///< outside programs left room on its cards at the first update
  bool is_revoked_ = false;
  bool is_paused_ = false;
  bool is_returned_ = false;
};

}  // namespace gpl
