#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/keeper_message.h"
#include "peer/storage/stored_record.h"

namespace gpl::peer {

/// What is missing of a copy of an attempt's output.
enum class Missing {
  nothing,  ///< or it is about to come
  away,     ///< the rest is with its worker, which cannot be reached
  gone,     ///< the rest will never come
};

/// An attempt whose output is on this machine: it ran here, or a copy is kept (Mirrors).
struct LocalAttempt {
  Fence fence;
  JobId job;
  TaskId task;
  PeerId ran_on;            ///< 0: here, and its folder with what it made is here too
  bool is_adopted = false;  ///< it ran on an ephemeral worker, and this copy counts as the original
  bool running = false;
  std::uint64_t out_bytes = 0;  ///< of its files, as far as the keeper has told
  std::uint64_t err_bytes = 0;
  std::uint64_t tellings = 0;    ///< of these
  bool output_complete = false;  ///< they grow no more
  Missing missing = Missing::nothing;
  std::optional<Outcome> outcome;
  std::optional<Instant> started_at;  ///< known once it has ended
  /// What it made has been found and put away.
  bool collected = false;
  bool made_nothing = false;           ///< as far as is known
  bool outcome_taken = false;          ///< by the cluster
  std::optional<Error> not_collected;  ///< why that failed the last time
  bool told = true;                    ///< by the keeper that is, or was last, connected
  std::uint64_t serial = 0;            ///< of this process: later ones came to be known later
  std::shared_ptr<const StoredRecord> record = {};  ///< if set, it replaces the output files
};

struct AttemptTimes {
  Instant started_at = {};
  Duration run_time = {};
};

/// What the keeper has told of the attempts here, from the order to start to the removal of the
/// folder.
class LocalAttempts {
 public:
  /// `changed`: something of an attempt of this job.
  explicit LocalAttempts(std::function<void(JobId)> changed) : changed_(std::move(changed)) {}

  /// Its files are brought here, then the keeper is told to start it.
  void expect(const Fence& fence, JobId job, TaskId task);
  // What the keeper tells.
  void take(const wire::from_keeper::Running& running);
  void take(const wire::from_keeper::Grew& grew);
  void take(const wire::from_keeper::Ended& ended);
  void take(const wire::from_keeper::Listed& listed);
  /// The whole output of an attempt, here or elsewhere. Its Ended follows.
  void take_record(std::shared_ptr<const StoredRecord> record);
  /// It is gone: it will tell all anew.
  void keeper_lost();

  // What the copies of others' output tell; told with Grew and Ended as by the keeper.
  void take_mirror(const Fence& fence, JobId job, TaskId task, PeerId ran_on,
                   bool is_adopted = false);
  void misses(const Fence& fence, Missing what);

  /// Sets the job of an attempt that the keeper has reported without one.
  void identify(const Fence& fence, JobId job);
  void collected(const Fence& fence, bool made_nothing = false);
  void outcome_taken(const Fence& fence);
  void not_collected(const Fence& fence, const Error& why);
  void discarded(const Fence& fence);
  /// Keeps the times of an ended attempt after it is discarded. The oldest such times are dropped.
  void retain_times(const LocalAttempt& attempt);

  /// Whether all that there are have been told: before that one may be missing here.
  bool complete() const { return complete_; }
  /// Such as a task that the keeper has queued behind others.
  bool is_unheard_of(const Fence& fence) const { return complete_ && !attempts_.contains(fence); }
  const LocalAttempt* find(const Fence& fence) const;
  /// The first of this task with a later fence than this one, or null: Fence{} begins.
  const LocalAttempt* next_of(JobId job, TaskId task, const Fence& after) const;
  /// The one of the job that came to be known next after that of this serial, or null: 0 begins.
  const LocalAttempt* next_by_age(JobId job, std::uint64_t serial) const;
  /// The last so many, in order of their fences.
  std::vector<Fence> of(JobId job, std::size_t at_most = SIZE_MAX) const;
  /// The times of the ended attempts of these tasks, including retained ones.
  std::vector<std::pair<Fence, AttemptTimes>> times_of(JobId job, TaskRange tasks) const;
  std::size_t size() const { return attempts_.size(); }
  std::vector<Fence> all() const;
  /// Those that have not ended.
  const std::set<Fence>& live() const { return live_; }
  /// Those that have ended, and changed since this was last asked.
  std::set<Fence> take_changed_ends() { return std::exchange(changed_ends_, {}); }

 private:
  using TaskKey = std::tuple<JobId, TaskId, PlacingName>;
  struct TimesEntry {
    AttemptTimes times = {};
    bool is_retained = false;
  };
  static constexpr std::size_t max_retained_times = 20'000;

  static TaskKey task_key(const LocalAttempt& attempt) {
    return {attempt.job, attempt.fence.task, attempt.fence.placing()};
  }
  LocalAttempt& known(const Fence& fence, JobId job, TaskId task);
  void changed(const LocalAttempt& attempt);

  std::function<void(JobId)> changed_;
  std::map<Fence, LocalAttempt> attempts_;
  std::map<std::pair<JobId, Fence>, TaskId> by_job_;
  std::map<std::pair<JobId, std::uint64_t>, Fence> by_age_;
  std::map<TaskKey, TimesEntry> times_;
  std::deque<TaskKey> retained_;  ///< oldest first
  std::set<Fence> live_;
  std::set<Fence> changed_ends_;
  std::uint64_t last_serial_ = 0;
  bool complete_ = false;
};

}  // namespace gpl::peer
