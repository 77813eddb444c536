#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/state/give_back.h"
#include "core/state/replica_watch.h"
#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/eviction.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/id.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/time.h"

namespace gpl {

/// To the leader: how far is the log? It also tells that this peer is there.
struct Renew {
  std::uint64_t asker = 0;  ///< drawn as it began: an earlier one's clock may have been another
  Moment asked_at;          ///< by its clock
  friend bool operator==(const Renew&, const Renew&) = default;
};
/// All that any leader had put into the log when it was known to lead is up to this index. So who
/// has applied that much knows all that was decided before it asked, less the time that is
/// unconfirmed: what a leader says that was replaced meanwhile is worth no more than that.
struct Renewed {
  Renew asked;
  Duration unconfirmed;     ///< how long ago, by its clock, the leader is known to have led
  std::uint64_t last = 0;   ///< index in its log, committed or not
  std::uint64_t epoch = 0;  ///< of the cluster
  friend bool operator==(const Renewed&, const Renewed&) = default;
};

struct WorkerOptions {
  Duration renew_every = seconds(2);
  Duration ask_again = milliseconds(250);  ///< what is not answered; then ever less often
  Duration silence = seconds(10);          ///< since the state was current: nothing is done by it
  /// Of most short attempts it is only told that they ended.
  Duration tell_begun_after = milliseconds(2);
  /// The same of tasks that others of their placing follow; and of how these end it is told as
  /// often.
  Duration tell_progress_every = milliseconds(200);
  std::uint64_t most_untold = 512;  ///< ended tasks: more are told sooner, as each look sees all
  /// For attempts that were given up while this peer was away, and are being ended: it takes
  /// nothing new before, since they still have what it would get. What takes longer cannot be
  /// killed.
  Duration ending_limit = seconds(15);
  Duration report_again = seconds(1);  ///< what could not be put into the log
  /// Tasks of a placing that are told to the keeper before their turn: what ends at once is
  /// followed at once.
  std::size_t most_ahead = 256;
  /// A placing is meant to be two seconds of work. What of it still waits after this is given back.
  Duration give_back_after = seconds(6);
  /// The jobs that wait in a slot are revoked once one job has held it for this long.
  Duration revoke_after = seconds(2);
  /// And one end more: they have to fit an entry of the log, or they are refused for ever.
  std::size_t most_report_bytes = std::size_t{60} * 1024;
  /// A draining replica is stopped after this long, even if it has connections.
  Duration drain_timeout = seconds(30);
};

/// What a peer sees when it looks at the cluster's state.
struct WorkerView {
  Clocks clocks;
  const ClusterState& state;
  std::uint64_t applied = 0;  ///< index of the last entry in it
};

/// Tasks of one placing that differ in nothing but their numbers.
struct TasksOrder {
  AttemptOrder first;
  std::vector<TaskId> others = {};  ///< ascending

  std::vector<Fence> attempts() const;
};

/// The circumstances in which an ephemeral worker stops its attempts.
struct HandBack {
  /// A SIGTERM arrived then, which may have reached the attempts too. Those that ended around that
  /// time count as interrupted, whatever their exit code.
  std::optional<Instant> signalled_at;
  /// Set at the time limit. A task without a checkpoint that ran for this long would not finish
  /// in the next allocation either, so it times out from its `max_attempts`th attempt on.
  std::optional<Duration> too_long;
  static constexpr std::uint32_t max_attempts = 5;
};

/// What a worker wants done: to be performed whole, in the order of the members.
struct WorkerOutput {
  std::vector<Fence> end;
  std::map<Fence, StopKind> stop_kinds;  ///< of those in `end` that are not StopKind::prompt
  std::set<Fence> killed;                ///< those in `end` that get SIGKILL at once
  std::vector<Fence> end_waiting;        ///< only if they have not begun
  /// Like `end_waiting`, for jobs that were assigned ahead. The keeper records their end even if it
  /// has never heard of them.
  std::vector<std::pair<Fence, JobId>> revoke;
  std::vector<Fence> forget;  ///< outcomes that the cluster has
  std::vector<TasksOrder> start;
  std::vector<Fence> grant;  ///< HeldAttempts::grant, for calls that hold their slot in the log
  std::vector<std::pair<Fence, std::optional<Duration>>> limit;  ///< of time, where it may be new
  std::vector<Fence> save;  ///< they have ended, which is told once their checkpoints are `saved`
  std::optional<Moment> current;  ///< HeldAttempts::current
  std::optional<Renew> ask;
  std::vector<Command> report;  ///< as one entry of the log; `reported` is to tell what came of it
};

/// What a peer does about its own attempts: it makes its keeper what the cluster's state says, and
/// tells the cluster what the keeper says. There are no orders: state and keeper are compared
/// whenever one of them has changed, and what is missing follows from that alone. A state machine
/// without input or output: feed it events, `look`, take the output, perform it.
///
/// It touches nothing before all of the keeper is known, and only while the state is known to have
/// been current a moment ago. A hand-back and a drain's deadline do not wait for that.
class Worker {
 public:
  /// `number`: drawn at random.
  Worker(WorkerOptions options, PeerId self, std::uint64_t number)
      : options_(options), self_(self), number_(number) {}

  // What the keeper says, from its beginning on: all that it has, then `keeper_listed`.
  void keeper_lost();
  /// `life`: as in command::PeerUp. `marks`: those on its disk (HeldAttempts).
  void keeper_listed(std::string life, const std::vector<Fence>& marks = {});
  /// It has the attempt, which runs if `started_at` is known.
  void has(Moment now, const Fence& fence, std::optional<Instant> started_at);
  /// The attempt has ended. The keeper has that on disk, or never had the attempt. The end is
  /// reported only after `saved` if `left_something` is set, or if the attempt is due for
  /// WorkerOutput::save: its job has a checkpoint, it started, and it was not lost or
  /// `has_last_save`. The next tasks of its assignment continue meanwhile. An attempt that the
  /// state has dropped is forgotten without waiting. After `keeper_lost`, both calls must be
  /// repeated.
  void ended(EndedAttempt ended, bool left_something = false);
  /// Call it after `ended` if the attempt failed to start for a reason that no other peer can
  /// avoid. The failure then counts, and is not reported as a refusal by this peer.
  void fails_everywhere(const Fence& fence);
  /// Call it after `ended` if the attempt is lost, but was stopped in an orderly way.
  void has_last_save(const Fence& fence) { known_[fence].has_last_save = true; }
  /// Everything that the attempt left is durable, or never will be. That includes its checkpoint:
  /// the attempt does not appear in WorkerOutput::save after this call.
  void saved(const Fence& fence, TaskResults results = {});
  /// The result of a replica's readiness probe. After `keeper_lost`, the call must be repeated.
  void probed(const Fence& fence, bool is_ready);
  /// A replica got its first connection, or lost its last. Returns whether `look` is needed.
  bool set_in_use(Moment now, const Fence& fence, bool is_in_use);

  /// Sets the resources that this machine offers. No task starts before the first call, because the
  /// keeper needs the offer for a job's name, devices and Python environment.
  void offers(PeerOffer offer);
  /// Whether the state shows this peer as up, with its keeper's incarnation and its current offer.
  bool is_offer_recorded(const ClusterState& state);
  /// The peer leaves its cluster, or stays after all: it does not come back by itself.
  void leaves(bool leaving) { leaving_ = leaving; }

  /// Stops all attempts, starts no more, and has their tasks requeued. Only for an ephemeral
  /// worker.
  void hand_back(const HandBack& how) { hand_back_ = how; }

  /// Starts no more tasks, and gives back those that have not started. The keeper stops the others.
  void shut_down() { is_shutting_down_ = true; }

  /// The cluster was taken over in this epoch, without this peer. By the log that it had it may
  /// have run and forgotten what the cluster has placed on it before.
  void joined_anew(std::uint64_t epoch);
  /// Not while `state` is still that of the old log.
  bool is_from_before_joining(const ClusterState& state, const PlacingName& name) const {
    return name.epoch < joined_in_ && joined_in_ <= state.epoch();
  }

  /// Another leads, or the log was opened anew: asks at once.
  void leader_changed();
  void renewed(const Renewed& answer);
  /// The last report has been applied, or was not.
  void reported(Moment now, bool applied);

  void look(const WorkerView& view);
  WorkerOutput take_output() { return std::exchange(output_, {}); }
  /// When `look` is due at the latest.
  Moment wake_at() const { return wake_at_; }
  /// It knows what to do: the state was current a moment ago.
  bool is_current(Moment now) const { return current_ && now < *current_ + options_.silence; }

 private:
  /// An attempt that the keeper has, or will in a moment.
  struct Known {
    std::optional<Instant> started_at;
    Moment seen_at;  ///< that it had started
    std::optional<EndedAttempt> ended;
    std::optional<Moment> told_to_end;
    StopKind stop_kind = StopKind::prompt;  ///< with `told_to_end`
    bool is_killed = false;
    std::optional<Moment> held_until;  ///< see `awaits_signal`
    Moment ask_back_at;                ///< again
    std::optional<Duration> limit;  ///< of time, as the keeper has it; 0: none; nothing: not known
    std::uint64_t placed_at_look = 0;  ///< the last one at which the state had it
    enum class Save { not_asked, asked, over } save = Save::not_asked;
    bool left_something = false;
    bool fails_everywhere = false;
    bool has_last_save = false;
    bool is_granted = false;
    TaskResults results;
    ReplicaWatch replica;
  };
  /// Of a placing here.
  struct Row {
    Moment seen_at;
    std::optional<Moment> since = {};  ///< what its next report counts from
    GiveBack give_back = {};
    std::optional<Moment> saves_since = {};
  };

  void ask(Moment now);
  void evict_without_cluster(const WorkerView& view);
  void report_eviction(const WorkerView& view, const PlacedTasks& placed);
  bool awaits_recall(const WorkerView& view, const PlacedTasks& placed);
  bool awaits_signal(const WorkerView& view, Known& known);
  Outcome outcome_to_report(const ClusterState& state, const JobRecord& job,
                            const EndedAttempt& ended) const;
  void ask_back(Moment now, const PlacedTasks& placed, const Fence& fence, Known& known);
  void take_answers(const WorkerView& view);
  void compare(const WorkerView& view);
  void compare(const WorkerView& view, const PlacedTasks& placed);
  void look_after(const WorkerView& view, const PlacedTasks& placed, const Fence& fence,
                  Known& known, bool is_last);
  void look_after_replica(const WorkerView& view, const PlacedTasks& placed, Known& known);
  Duration delay_of(const WorkerView& view, const Fence& fence) const;
  /// Of tasks that the keeper does not know; adds those that may begin to `next`.
  void settle_unknown(const WorkerView& view, const PlacedTasks& placed, TaskRange tasks,
                      std::vector<TasksEnd>& ends, std::vector<TaskRange>& next);
  void start(const WorkerView& view, const PlacedTasks& placed, const std::vector<TaskRange>& next,
             std::size_t under_way);
  /// True when nothing of it is left to be done.
  bool settle_unplaced(const WorkerView& view, const Fence& fence, Known& known);
  void end(Moment now, const Fence& fence, Known& known, StopKind kind = StopKind::prompt);
  bool awaits_saving(const Fence& fence, Known& known, bool has_checkpoint);
  void free_resources(const WorkerView& view, const std::vector<AttemptId>& assignments);
  bool is_only_saving(const PlacedTasks& placed, bool must_succeed) const;
  void report_self(const WorkerView& view);
  void report_ends(const WorkerView& view, const PlacedTasks& placed, std::vector<TasksEnd> ends,
                   std::optional<Instant> began_at);
  void report(Command command, std::size_t bytes = 0);
  void wake(Moment at) { wake_at_ = std::min(wake_at_, at); }

  WorkerOptions options_;
  PeerId self_;
  std::uint64_t number_;
  std::string life_;                     ///< the keeper's
  std::map<PlacingName, TaskId> marks_;  ///< from which on no earlier life has begun a task
  std::optional<PeerOffer> offer_;
  std::optional<HandBack> hand_back_;
  int unanswered_ = 0;   ///< asked since the last answer
  bool listed_ = false;  ///< all that the keeper has is known
  bool leaving_ = false;
  bool is_shutting_down_ = false;
  bool is_urgent_ = false;  ///< a report of this look is
  bool is_saving_ = false;  ///< in this look, the end of an assigned attempt is held back
  bool reporting_ = false;
  std::map<Fence, Known> known_;
  std::set<Fence> in_use_;
  std::uint64_t looks_ = 0;
  /// Placings from this one on were made when this life had begun: no other began them.
  std::optional<AttemptId> first_own_;
  Moment recalls_due_;           ///< see `recall_grace`
  std::uint64_t joined_in_ = 0;  ///< epoch

  Moment asked_at_;
  Moment ask_at_;
  std::vector<Renewed> answers_;        ///< whose entries have not been applied yet
  std::optional<Moment> current_;       ///< when the state is known to have been
  std::optional<Moment> told_current_;  ///< to the keeper
  std::vector<Command> reports_;        ///< of this look
  std::size_t report_bytes_ = 0;        ///< of these
  std::uint64_t ends_ = 0;              ///< in these
  Moment reported_at_;                  ///< the last time
  std::map<PlacingName, Row> rows_;
  std::map<PlacingName, std::string> evicted_by_;  ///< stopped before the cluster could record it
  std::map<AttemptId, bool> slot_has_rival_;       ///< in this look
  Moment report_at_;
  Moment wake_at_;
  WorkerOutput output_;
};

}  // namespace gpl
