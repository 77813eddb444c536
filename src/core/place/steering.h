#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "core/place/scheduler_pass.h"

/// Keeps a job away from busy cards and from the places that fail it, but only while it has
/// somewhere else to run. See docs/internals/scheduler.md.
namespace gpl {

/// The conclusions from one job's failures at one moment. Must not outlive a change of the state.
///
/// Every place with failures is the job's last choice. For an array, such a place is also suspect
/// while the job works elsewhere. A suspect gets one trial task at a time, after growing pauses.
class Steering {
 public:
  /// The task that is to be placed.
  enum class Task : std::uint8_t { regular, first_attempt_on_trial, retry_on_trial };

  Steering(const ClusterState& state, const JobRecord& job, Instant now);

  std::vector<AvoidedPlace> places_for(Task task) const;
  /// Whether some suspect may get this kind of trial now.
  bool allows_trial(Task task) const;
  /// The next time at which the passing of time alone changes a conclusion.
  std::optional<Instant> changes_at() const { return changes_at_; }

 private:
  struct Verdict {
    const FailingPlace* place = nullptr;
    bool is_suspect = false;
    bool takes_first_attempt = false;
    bool takes_retry = false;

    bool takes(Task task) const;
  };

  void judge_place(Verdict& verdict, std::uint32_t suspicion,
                   const std::vector<const PlacedTasks*>& assignments);
  bool has_come(Instant at);

  Instant now_;
  std::vector<Verdict> verdicts_;
  std::optional<Instant> changes_at_;
};

/// Returns the strictest wish with which `nodes` rooms could still run the job, once all jobs that
/// will end have ended. It avoids barred places if possible, and then busy cards if possible.
/// `may_use` says whether the job may run in a room at all.
Wish& steered_wish(const ClusterState& state, Search& search, const Requirement& requirement,
                   std::vector<AvoidedPlace> places, std::uint32_t nodes,
                   const std::function<bool(std::size_t)>& may_use);

/// The requirement by which the scheduler would place the job now, as `asked_by` gives it.
Requirement steered_requirement(const ClusterState& state, const JobRecord& job, Instant now);
/// The same for a job that has not been submitted.
Requirement steered_requirement(const ClusterState& state, const Requirement& requirement,
                                std::uint32_t nodes, Instant now);

}  // namespace gpl
