#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/engine_report.h"
#include "gpl/core/pool_plan.h"

namespace gpl {

struct PoolTicket {
  std::string hash;
  std::string text;  ///< a secret
};

/// One action of a PoolController.
struct PoolStep {
  enum class Kind { none, propose, submit, poll, cancel, clean_up };
  Kind kind = Kind::none;
  std::vector<PoolChange> changes = {};          ///< to propose as one entry
  std::vector<PoolAllocation> allocations = {};  ///< for the engine; a submit has exactly one
  std::string ticket = {};                       ///< the text, for a submit
};

/// Makes the allocations of one pool follow its plan. It is a state machine without I/O, and does
/// one thing at a time: call `next`, perform the step, and report its end. It may be discarded at
/// any moment, because a new one recovers from the replicated state and the engine.
class PoolController {
 public:
  explicit PoolController(std::function<PoolTicket()> draw_ticket)
      : draw_ticket_(std::move(draw_ticket)) {}

  /// Call it about once a second, and after each step. Requires that no step is in progress.
  /// `plan` is called only if the plan is needed. `pool` is the last known record, without
  /// allocations, if the state no longer has it.
  PoolStep next(const ClusterState& state, const PoolRecord& pool,
                const std::function<PoolPlan()>& plan, Moment now);

  // The end of a step. A cancel or clean-up needs no report: the next poll shows its effect.
  void proposed(Moment now, const Status& result);
  void submitted(Moment now, const EngineSubmission& result);
  void polled(Moment now, Result<std::vector<EngineAllocation>> result);

  /// Whether nothing is left to do for a pool that has been removed.
  bool is_finished(Moment now) const {
    return to_clean_.empty() && orphans_.empty() && now >= watch_until_;
  }

 private:
  /// The part of an allocation's state that is not worth replicating.
  struct Tracked {
    std::optional<Moment> absent_since;
    std::optional<Moment> stalled_since;
    std::optional<Moment> unneeded_since;
    EngineAllocation::Phase phase = EngineAllocation::Phase::pending;
    std::string error;  ///< why it will not start
    bool needs_cancel = false;
    bool is_ending = false;  ///< it was released, or its worker is unreachable
  };

  void take_poll(const ClusterState& state, const PoolRecord& pool, Moment now);
  void take_present(const ClusterState& state, const PoolAllocation& allocation,
                    const EngineAllocation& seen, Moment now);
  void take_absent(const ClusterState& state, const PoolAllocation& allocation, Moment now);
  void follow_state(const ClusterState& state, const PoolRecord& pool, Moment now);
  void follow_plan(const PoolRecord& pool, const PoolPlan& plan, Moment now);
  void finish(const PoolAllocation& allocation, bool is_confirmed, const std::string& status,
              const std::string& log);
  void poll_soon(Moment now);
  Duration polls(std::int64_t count) const { return milliseconds(count * interval_.count_ms); }
  PoolStep take_proposal();
  PoolStep engine_step(const PoolRecord& pool, Moment now);

  std::function<PoolTicket()> draw_ticket_;
  Duration interval_;
  /// The texts, by hash, of tickets that the engine has certainly not received. Only these are
  /// ever submitted.
  std::map<std::string, std::string> unsent_;
  std::map<std::uint64_t, Tracked> tracked_;
  std::vector<PoolChange> changes_;
  std::vector<PoolAllocation> to_clean_;
  std::vector<PoolAllocation> orphans_;
  PoolAllocation submitting_;
  std::optional<Result<std::vector<EngineAllocation>>> poll_;  ///< not yet compared with the state
  std::optional<Moment> polled_at_;
  bool is_engine_in_doubt_ = false;
  std::uint32_t failures_ = 0;
  Moment poll_at_;
  Moment watch_until_;  ///< an ambiguous submit may take effect until then
  Moment request_at_;
  Moment submit_at_;
  Moment resume_at_;
};

}  // namespace gpl
