#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "core/place/preemption.h"
#include "core/place/scheduler_pass.h"
#include "gpl/core/fair_progress.h"

namespace gpl {

/// Records that a placeable job may hold the reservation from `from` until it starts. Has no effect
/// on a job that cannot starve, because any freed slot is enough for it.
void claim_reservation(const ClusterState& state, const QueuePlace& job, Instant from,
                       FairProgress& progress);

/// One pass over the queues of several people. The person with the lowest standing gets one
/// assignment, and the order is then evaluated again. Must not outlive a change of the state.
class FairPass {
 public:
  /// `reservation` is the most recent one. The pass replaces it when it makes another.
  FairPass(const ClusterState& state, Instant now, PassAtWork& work, FairProgress& progress,
           ImpossibleJobs& impossible, std::optional<KeptPeer>& reservation)
      : state_(state),
        now_(now),
        work_(work),
        progress_(progress),
        impossible_(impossible),
        reservation_(reservation),
        preemption_(state, now, work) {}

  /// Returns true if the round is complete, and false if the next pass must continue it.
  bool run();
  std::vector<command::Preempt> take_preemptions() { return preemption_.take_commands(); }

 private:
  using Queue = PersonalQueues::value_type;
  /// Preemptible queues last, then the standing, then the first job.
  using Turn = std::tuple<bool, std::uint64_t, QueuePlace>;
  enum class Step {
    assigned,  ///< one task or gang got resources, now or by preemption
    finished,  ///< the job needs nothing more at present
    waiting,
  };

  bool has_room() const;
  std::size_t check_budget() const;
  bool must_continue_round() const;
  Turn turn_of(const Queue& queue) const;
  std::map<Turn, const Queue*> order() const;
  void serve_claim();
  void let_overtake(const Queue& holder, ReservationClaim& claim);
  bool retry_waiting(const Queue& queue, QueueCursor& cursor);
  bool advance(const Queue& queue, QueueCursor& cursor);
  Step step(const QueuePlace& job);
  bool reserve(const QueuePlace& job);

  const ClusterState& state_;
  Instant now_;
  PassAtWork& work_;
  FairProgress& progress_;
  ImpossibleJobs& impossible_;
  std::optional<KeptPeer>& reservation_;
  PreemptionPlanner preemption_;
  std::map<JobId, std::size_t> preempting_;  ///< the number of tasks that await their room
  std::set<const Queue*> retried_;
  std::size_t examined_ = 0;
  bool has_reserved_ = false;
  bool has_advanced_ = false;
  bool is_interrupted_ = false;
};

}  // namespace gpl
