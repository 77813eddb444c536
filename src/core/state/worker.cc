#include "gpl/core/worker.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/state/early_release.h"
#include "gpl/core/call_grants.h"
#include "gpl/core/notification.h"
#include "gpl/core/service.h"
#include "gpl/core/session_edits.h"

namespace gpl {
namespace {

constexpr std::size_t most_answers = 64;
constexpr std::size_t most_words = 1024;
constexpr std::size_t command_bytes = 74;  // at most, without its ends or its offer
constexpr std::size_t most_beside_offer_bytes = std::size_t{8} * 1024;

/// By the clock of who asked: from when it asked, never from when the answer came.
Moment counts_from(const Renewed& answer) {
  if (answer.unconfirmed <= milliseconds(0)) return answer.asked.asked_at;
  return answer.asked.asked_at + milliseconds(-across_clocks(answer.unconfirmed).count_ms);
}

/// What the state would refuse again and again (a keeper that is not well) becomes a loss, and long
/// words are cut: many tasks may end with them.
Outcome outcome_for_log(Outcome outcome) {
  if (!validate(outcome).ok()) return Lost{"its keeper reported an invalid outcome"};
  if (auto* failed = std::get_if<FailedToStart>(&outcome))
    failed->message.resize(std::min(failed->message.size(), most_words));
  if (auto* lost = std::get_if<Lost>(&outcome))
    lost->why.resize(std::min(lost->why.size(), most_words));
  return outcome;
}

/// Whether it never began for a reason that lies in this machine.
TasksEnd::Refusal refusal_of(const EndedAttempt& ended) {
  // Whether a person has cancelled it, the state knows.
  if (std::holds_alternative<Cancelled>(ended.outcome) && !ended.started_at)
    return TasksEnd::Refusal::given_back;
  if (lacks_program(ended.outcome)) return TasksEnd::Refusal::cannot;
  const auto* failed = std::get_if<FailedToStart>(&ended.outcome);
  if (failed == nullptr || ended.started_at || failed->exit != 125) return TasksEnd::Refusal::none;
  return failed->errno_value != 0 ? TasksEnd::Refusal::not_now : TasksEnd::Refusal::cannot;
}

/// The time that an engine may take to signal all processes of an allocation.
constexpr Duration signal_spread = seconds(1);
constexpr int exit_by_sigterm = 128 + 15;

bool was_interrupted(const EndedAttempt& ended, const HandBack& hand_back) {
  if (!ended.started_at || requests_requeue(ended.outcome)) return false;
  if (std::holds_alternative<Cancelled>(ended.outcome) ||
      exit_status(ended.outcome) == exit_by_sigterm)
    return true;
  if (!hand_back.signalled_at || ended.at + signal_spread < *hand_back.signalled_at) return false;
  // Training programs exit with 0 after saving a checkpoint. Short tasks finish all the time.
  if (const auto* exited = std::get_if<Exited>(&ended.outcome))
    return exited->code != 0 || (ended.at - *ended.started_at >= signal_spread &&
                                 ended.at + milliseconds(250) >= *hand_back.signalled_at);
  return std::holds_alternative<Signalled>(ended.outcome);
}

/// `end` comes behind those that there are.
void add_end(std::vector<TasksEnd>& ends, TasksEnd end) {
  if (!ends.empty() && ends.back().tasks.last.value + 1 == end.tasks.first.value) {
    const TaskRange both{ends.back().tasks.first, end.tasks.last};
    const TaskRange before = std::exchange(ends.back().tasks, end.tasks);
    const bool are_alike = ends.back() == end;
    ends.back().tasks = are_alike ? both : before;
    if (are_alike) return;
  }
  ends.push_back(std::move(end));
}

/// An incarnation starts with its boot ID, or with "unknown", followed by a space.
bool are_different_boots(std::string_view one, std::string_view other) {
  one = one.substr(0, one.find(' '));
  other = other.substr(0, other.find(' '));
  return one != other && !one.empty() && one != "unknown" && other != "unknown";
}

/// At most.
std::size_t bytes_of(const TasksEnd& end) {
  constexpr std::size_t fixed = 63;
  if (const auto* failed = std::get_if<FailedToStart>(&end.outcome))
    return fixed + failed->message.size();
  if (const auto* lost = std::get_if<Lost>(&end.outcome)) return fixed + 1 + lost->why.size();
  return fixed;
}

}  // namespace

std::vector<Fence> TasksOrder::attempts() const {
  std::vector<Fence> all{first.fence};
  for (const TaskId task : others) all.push_back({first.fence.epoch, first.fence.attempt, task});
  return all;
}

void Worker::keeper_lost() {
  listed_ = false;
  known_.clear();
}

void Worker::keeper_listed(std::string life, const std::vector<Fence>& marks) {
  marks_.clear();
  for (const Fence& mark : marks) marks_[mark.placing()] = mark.task;
  listed_ = true;
  told_current_.reset();
  if (life_ != life) first_own_.reset();
  life_ = std::move(life);
}

void Worker::has(Moment now, const Fence& fence, std::optional<Instant> started_at) {
  Known& known = known_[fence];
  if (!started_at || known.started_at) return;
  known.started_at = started_at;
  known.seen_at = now;
}

void Worker::ended(EndedAttempt ended, bool left_something) {
  Known& known = known_[ended.fence];
  known.ended = std::move(ended);
  known.left_something = known.left_something || left_something;
}

void Worker::fails_everywhere(const Fence& fence) { known_[fence].fails_everywhere = true; }

void Worker::saved(const Fence& fence, TaskResults results) {
  const auto known = known_.find(fence);
  if (known == known_.end()) return;
  known->second.save = Known::Save::over;
  known->second.results = results;
}

void Worker::probed(const Fence& fence, bool is_ready) {
  const auto known = known_.find(fence);
  if (known != known_.end()) known->second.replica.probed(is_ready);
}

bool Worker::set_in_use(Moment now, const Fence& fence, bool is_in_use) {
  if (is_in_use)
    in_use_.insert(fence);
  else
    in_use_.erase(fence);
  const auto known = known_.find(fence);
  return known != known_.end() && known->second.replica.used(now);
}

void Worker::offers(PeerOffer offer) { offer_ = std::move(offer); }

bool Worker::is_offer_recorded(const ClusterState& state) {
  const PeerRecord* record = state.find_peer(self_);
  return offer_ && record != nullptr && record->life == life_ && !record->down_at &&
         record->offer == *offer_;
}

void Worker::joined_anew(std::uint64_t epoch) {
  joined_in_ = epoch;
  answers_.clear();
  current_.reset();
  first_own_.reset();
}

void Worker::leader_changed() {
  unanswered_ = 0;
  ask_at_ = {};
  wake_at_ = {};
}

void Worker::renewed(const Renewed& answer) {
  if (answer.asked.asker != number_) return;
  if (std::exchange(unanswered_, 0) > 0) ask_at_ = asked_at_ + options_.renew_every;
  if (answers_.size() < most_answers) answers_.push_back(answer);
}

void Worker::reported(Moment now, bool applied) {
  reporting_ = false;
  report_at_ = applied ? now : now + options_.report_again;
}

void Worker::look(const WorkerView& view) {
  const Moment now = view.clocks.now;
  if (ask_at_ <= now) ask(now);
  wake_at_ = ask_at_;
  take_answers(view);
  // Stopping cannot wait for the cluster, because the allocation does not.
  if (hand_back_ && listed_)
    for (auto& [fence, known] : known_)
      if (!known.ended) end(now, fence, known, StopKind::with_warning);
  if (!listed_) return;
  if (!is_current(now)) return evict_without_cluster(view);
  compare(view);
  if (told_current_ != current_) output_.current = told_current_ = current_;
}

/// The owner of a machine gets it back even if no leader is reachable.
void Worker::evict_without_cluster(const WorkerView& view) {
  if (!offer_) return;
  for (const DrainDeadline& deadline : *offer_->deadlines) {
    if (view.clocks.at < deadline.at) continue;
    for (auto& [fence, known] : known_) {
      const PlacedTasks* placed = view.state.find_under_way(fence);
      if (known.ended || (!deadline.device.empty() &&
                          (placed == nullptr ||
                           !uses_place(view.state.holder_of(*placed).allocation, deadline.device))))
        continue;
      evicted_by_.emplace(fence.placing(), deadline.by);
      end(view.clocks.now, fence, known, StopKind::with_warning);
    }
  }
}

/// This precedes the report of the attempt's end, which would otherwise count as a cancellation.
void Worker::report_eviction(const WorkerView& view, const PlacedTasks& placed) {
  if (!offer_ || (offer_->deadlines->empty() && evicted_by_.empty()) || !can_evict(placed)) return;
  const Instant now = view.clocks.at;
  std::optional<Eviction> drain =
      find_drain(*offer_, *view.state.find_job(placed.job)->description, placed.allocation, now);
  if (const auto stopped = evicted_by_.find(placed.name); stopped != evicted_by_.end())
    drain = {EvictionCause::drain, now, stopped->second};
  if (!drain || !drain->at) return;
  if (now < *drain->at) return wake(view.clocks.now + (*drain->at - now));
  report(command::Evict{placed.name, drain->cause, drain->by, now}, drain->by.size());
  is_urgent_ = true;
}

void Worker::ask(Moment now) {
  const std::int64_t pause = options_.ask_again.count_ms << std::min(unanswered_, 8);
  ask_at_ = now + std::min(options_.renew_every, milliseconds(pause));
  asked_at_ = now;
  ++unanswered_;
  output_.ask = Renew{number_, now};
}

void Worker::take_answers(const WorkerView& view) {
  std::erase_if(answers_, [&](const Renewed& answer) {
    if (answer.epoch != view.state.epoch()) return answer.epoch < view.state.epoch();
    if (view.applied < answer.last) return false;
    current_ = std::max(current_.value_or(counts_from(answer)), counts_from(answer));
    return true;
  });
}

void Worker::compare(const WorkerView& view) {
  if (!first_own_) {
    first_own_ = view.state.next_attempt();
    recalls_due_ = view.clocks.now + recall_grace;
  }
  ++looks_;
  reports_.clear();
  report_bytes_ = 0;
  ends_ = 0;
  is_urgent_ = false;
  is_saving_ = false;
  slot_has_rival_.clear();
  const std::vector<AttemptId> placed = view.state.placed_on(self_);
  for (const AttemptId id : placed) compare(view, *view.state.find_placed(id));
  if (is_saving_) free_resources(view, placed);
  const auto is_gone = [&](const auto& entry) {
    return !std::binary_search(placed.begin(), placed.end(), entry.first.attempt);
  };
  std::erase_if(rows_, is_gone);
  std::erase_if(evicted_by_, is_gone);
  for (auto known = known_.begin(); known != known_.end();) {
    const bool done = known->second.placed_at_look != looks_ &&
                      settle_unplaced(view, known->first, known->second);
    known = done ? known_.erase(known) : std::next(known);
  }
  report_self(view);
  if (reports_.empty() || reporting_) return;
  const Moment now = view.clocks.now;
  if (now < report_at_) return wake(report_at_);
  if (!is_urgent_ && now < reported_at_ + options_.tell_progress_every)
    return wake(reported_at_ + options_.tell_progress_every);
  for (const Command& command : reports_)
    if (const auto* told = std::get_if<command::Report>(&command))
      if (const auto row = rows_.find(told->placing); row != rows_.end()) row->second.since = now;
  reporting_ = true;
  reported_at_ = now;
  output_.report = std::move(reports_);
}

/// Its tasks run one after the other, in order.
void Worker::compare(const WorkerView& view, const PlacedTasks& placed) {
  std::vector<TasksEnd> ends;
  std::optional<Instant> began_at;
  std::vector<TaskRange> next;
  std::size_t under_way = 0;
  const TaskId last = placed.tasks.back().last;
  GiveBack& give_back =
      rows_.try_emplace(placed.name, Row{view.clocks.now}).first->second.give_back;
  give_back.update(
      {view, options_, offer_, *first_own_, is_shutting_down_, slot_has_rival_, wake_at_}, placed,
      rows_.at(view.state.holder_of(placed).name).give_back, [&](TaskId task) {
        const auto known = known_.find(placed.attempt_at(task));
        return known != known_.end() && known->second.ended;
      });
  const JobRecord& job = *view.state.find_job(placed.job);
  const bool has_checkpoint = takes_checkpoints(job);
  const bool reports_results = !job.rules->has_no_rows;
  if (hand_back_ && !*placed.is_preempted && !is_service(*job.description)) {
    report(command::Preempt{placed.name, view.clocks.at});
    is_urgent_ = true;
  }
  report_eviction(view, placed);
  for (const TaskRange& range : placed.tasks) {
    auto next_known = known_.lower_bound(placed.attempt_at(range.first));
    for (TaskId task = range.first; task <= range.last;) {
      const auto known = next_known;
      const bool is_of_it = known != known_.end() && known->first.placing() == placed.name;
      if (is_of_it && known->first.task == task) {
        ++next_known;
        known->second.placed_at_look = looks_;
        if (awaits_saving(known->first, known->second, has_checkpoint) ||
            awaits_signal(view, known->second)) {
          is_saving_ = true;
          ++task.value;
          continue;
        }
        const auto& ended = known->second.ended;
        if (ended && ends.empty()) began_at = ended->started_at;
        if (ended)
          add_end(ends,
                  {{task, task},
                   outcome_to_report(view.state, job, *ended),
                   ended->outlived_lease,
                   known->second.fails_everywhere ? TasksEnd::Refusal::none : refusal_of(*ended),
                   ended->started_at.has_value(),
                   reports_results ? known->second.results : TaskResults{},
                   ended->program_build});
        else
          look_after(view, placed, known->first, known->second,
                     task == last &&
                         (!known->second.started_at || view.state.count_behind(placed, 1) == 0));
        if (!ended) ++under_way;
        if (!ended && give_back.wants_back(task))
          ask_back(view.clocks.now, placed, known->first, known->second);
        ++task.value;
        continue;
      }
      TaskRange unknown{task, range.last};
      if (is_of_it && known->first.task <= range.last)
        unknown.last = TaskId{known->first.task.value - 1};
      settle_unknown(view, placed, unknown, ends, next);
      task = TaskId{unknown.last.value + 1};
    }
  }
  if (give_back.is_revoked() && !next.empty()) {
    Known& known = known_[placed.attempt_at(last)];
    known.placed_at_look = looks_;
    ask_back(view.clocks.now, placed, placed.attempt_at(last), known);
  } else if (!give_back.is_paused()) {
    start(view, placed, next, under_way);
  }
  if (give_back.is_cut_short() && !next.empty()) wake(view.clocks.now + options_.ask_again);
  if (!placed.slot.is_default() && !waits_in_slot(placed) &&
      start_gate_of(job, self_) == StartGate::grant)
    if (const auto known = known_.find(placed.attempt_at(last));
        known != known_.end() && !std::exchange(known->second.is_granted, true))
      output_.grant.push_back(known->first);
  if (!ends.empty() && !awaits_recall(view, placed))
    report_ends(view, placed, std::move(ends), began_at);
}

/// After a reboot, only their home peer knows which calls of a slot never started or have finished.
bool Worker::awaits_recall(const WorkerView& view, const PlacedTasks& placed) {
  if (view.clocks.now >= recalls_due_ || view.state.find_peer(self_)->life == life_ ||
      start_gate_of(*view.state.find_job(placed.job), self_) != StartGate::grant ||
      (!waits_in_slot(placed) && view.state.count_behind(placed, 1) == 0))
    return false;
  is_saving_ = true;
  wake(recalls_due_);
  return true;
}

/// When Slurm ends an allocation, its SIGTERM may reach an attempt before it reaches this process.
bool Worker::awaits_signal(const WorkerView& view, Known& known) {
  if (!known.ended || hand_back_ || !offer_ || !*offer_->ephemeral ||
      exit_status(known.ended->outcome) != exit_by_sigterm)
    return false;
  if (!known.held_until) known.held_until = view.clocks.now + signal_spread;
  if (view.clocks.now >= *known.held_until) return false;
  wake(*known.held_until);
  return true;
}

Outcome Worker::outcome_to_report(const ClusterState& state, const JobRecord& job,
                                  const EndedAttempt& ended) const {
  if (!hand_back_ || !was_interrupted(ended, *hand_back_)) return outcome_for_log(ended.outcome);
  const JobDescription& asked = *job.description;
  const bool never_finishes = hand_back_->too_long &&
                              ended.at - *ended.started_at >= *hand_back_->too_long &&
                              !asked.checkpoint && !is_service(asked) &&
                              state.try_of(job.id, ended.fence.task) >= HandBack::max_attempts;
  // The input that an interactive job has read cannot be repeated.
  if (never_finishes || (asked.spec.pass_stdin && !is_notification(asked))) return TimedOut{};
  return cancelled_by(ended.outcome);
}

/// The keeper may not have it yet, or its guard may have had it just then.
void Worker::ask_back(Moment now, const PlacedTasks& placed, const Fence& fence, Known& known) {
  if (known.started_at) return;
  if (known.ask_back_at <= now) {
    known.ask_back_at = now + options_.ask_again;
    if (placed.slot.is_default())
      output_.end_waiting.push_back(fence);
    else
      output_.revoke.emplace_back(fence, placed.job);
  }
  wake(known.ask_back_at);
}

namespace {

/// By this machine's time of day, which may be wrong: not before it was placed.
Instant time_of_beginning(const WorkerView& view, const PlacedTasks& placed, Instant at) {
  return std::min(std::max(at, placed.placed_at), std::max(view.clocks.at, placed.placed_at));
}

}  // namespace

bool Worker::awaits_saving(const Fence& fence, Known& known, bool has_checkpoint) {
  if (!known.ended || known.save == Known::Save::over) return false;
  // The checkpoint of a lost attempt may be torn.
  if (!has_checkpoint || !known.ended->started_at ||
      (std::holds_alternative<Lost>(known.ended->outcome) && !known.has_last_save))
    return known.left_something;
  if (std::exchange(known.save, Known::Save::asked) == Known::Save::not_asked)
    output_.save.push_back(fence);
  return true;
}

/// Whether all tasks have run to their end, and the results of one are not durable yet.
bool Worker::is_only_saving(const PlacedTasks& placed, bool must_succeed) const {
  bool is_saving = false;
  for (const TaskRange& range : placed.tasks)
    for (TaskId task = range.first; task <= range.last; ++task.value) {
      const auto found = known_.find(placed.attempt_at(task));
      if (found == known_.end()) return false;
      const Known& known = found->second;
      if (!known.ended || !known.ended->started_at ||
          std::holds_alternative<Lost>(known.ended->outcome))
        return false;
      if (must_succeed && known.ended->outcome != Outcome{Exited{0}}) return false;
      is_saving = is_saving || known.save == Known::Save::asked ||
                  (known.save == Known::Save::not_asked && known.left_something);
    }
  return is_saving;
}

void Worker::free_resources(const WorkerView& view, const std::vector<AttemptId>& assignments) {
  const ClusterState& state = view.state;
  const PeerRecord& self = *state.find_peer(self_);
  // A new incarnation starts nothing until the earlier outcomes have been reported.
  if (self.life != life_ || self.down_at) return;
  std::ptrdiff_t allowed = max_unsaved_per_card * std::ssize(self.offer.accelerators);
  for (const AttemptId id : assignments)
    if (*state.find_placed(id)->freed) --allowed;

  for (const AttemptId id : assignments) {
    if (allowed <= 0) return;
    const PlacedTasks& placed = *state.find_placed(id);
    const JobDescription& job = *state.find_job(placed.job)->description;
    // The scheduler must know of a failure before it gives the card to the array's next task.
    const bool must_succeed = std::holds_alternative<Array>(job.shape) && !*placed.is_preempted;
    if (placed.allocation.devices.empty() || is_service(job) || !placed.slot.is_default() ||
        state.count_behind(placed, 1) > 0 || !is_only_saving(placed, must_succeed))
      continue;
    const Fence last = placed.attempt_at(placed.tasks.back().last);
    std::optional<Moment>& since = rows_.at(placed.name).saves_since;
    if (!since) since = view.clocks.now;
    if (const Moment due = *since + release_delay; view.clocks.now < due) {
      wake(due);
      continue;
    }
    if (!*placed.is_preempted &&
        has_gpu_successor(state, *state.find_job(placed.job), known_.at(last).ended->outcome))
      continue;
    report(command::FreeResources{placed.name, delay_of(view, last), view.clocks.at});
    is_urgent_ = true;
    --allowed;
  }
}

/// An attempt that has not ended.
void Worker::look_after(const WorkerView& view, const PlacedTasks& placed, const Fence& fence,
                        Known& known, bool is_last) {
  const Moment now = view.clocks.now;
  if (*placed.is_preempted || has_task(placed.cancelled, fence.task)) {
    const JobRecord& job = *view.state.find_job(placed.job);
    const bool is_cancelled = has_task(cancelled_tasks(job, placed), fence.task);
    // A cancellation cuts a warning short, and a second one the grace period.
    if (is_cancelled && known.stop_kind == StopKind::with_warning && *job.description->spec.stop)
      known.told_to_end.reset();
    if (has_task(*placed.killed, fence.task) && !std::exchange(known.is_killed, true)) {
      known.told_to_end.reset();
      output_.killed.insert(fence);
      end(now, fence, known);
    }
    end(now, fence, known,
        *placed.is_preempted && !is_cancelled ? StopKind::with_warning : StopKind::with_grace);
  }
  if (!known.started_at) return;
  if (is_service(*view.state.find_job(placed.job)->description))
    look_after_replica(view, placed, known);
  const std::optional<Duration>& limit =
      view.state.find_job(placed.job)->description->spec.time_limit;
  if (const Duration now_has = limit.value_or(Duration{});
      std::exchange(known.limit, now_has) != now_has)
    output_.limit.emplace_back(fence, limit);
  if (placed.begun && placed.begun->task == fence.task) return;
  // Most calls are over by then, and so need no sync for their start.
  constexpr Duration tell_call_begun_after = milliseconds(50);
  const bool is_call = view.state.find_job(placed.job)->description->spec.calls.has_value();
  const Moment due = known.seen_at + (!is_last  ? options_.tell_progress_every
                                      : is_call ? tell_call_begun_after
                                                : options_.tell_begun_after);
  if (now < due) return wake(due);
  report(command::Start{fence, time_of_beginning(view, placed, *known.started_at)});
  is_urgent_ = true;
}

void Worker::look_after_replica(const WorkerView& view, const PlacedTasks& placed, Known& known) {
  const Fence fence = attempt_of(placed);
  const ReplicaWatch::Context context{view, placed, in_use_.contains(fence), wake_at_};
  if (known.replica.has_drained(context, options_.drain_timeout))
    end(view.clocks.now, fence, known, StopKind::with_grace);
  if (known.told_to_end) return;
  if (const std::optional<command::SetReadiness> change = known.replica.readiness_change(context)) {
    report(*change);
    is_urgent_ = true;
  }
}

/// A keeper has all on disk that it begins, but for a power failure, which leaves its marks.
void Worker::settle_unknown(const WorkerView& view, const PlacedTasks& placed, TaskRange tasks,
                            std::vector<TasksEnd>& ends, std::vector<TaskRange>& next) {
  const bool lives = view.state.find_peer(self_)->life == life_;
  const bool is_of_other_life = !lives && placed.name.attempt < *first_own_;
  const auto mark = marks_.find(placed.slot_name());
  const bool is_ahead = !placed.slot.is_default();
  // The state ends a cancelled task as Cancelled either way, and learns from Lost that it may have
  // started. In a gang, Lost would replace the failure that caused the cancellation.
  const JobRecord& job = *view.state.find_job(placed.job);
  const bool reports_loss = !job.rules->has_no_rows && !is_gang(*job.description);
  for (TaskId task = tasks.first; task <= tasks.last;) {
    TaskRange alike{task, tasks.last};
    const bool is_cancelled = has_task(placed.cancelled, task);
    // Ranges of what is to be ended begin and end where fates differ; so does what had begun.
    for (const TaskRange& range : placed.cancelled) {
      if (range.first > task) alike.last = std::min(alike.last, TaskId{range.first.value - 1});
      if (range.contains(task)) alike.last = std::min(alike.last, range.last);
    }
    const bool had_begun = placed.begun && placed.begun->task == task;
    if (had_begun) alike.last = task;
    if (placed.begun && placed.begun->task > task)
      alike.last = std::min(alike.last, TaskId{placed.begun->task.value - 1});
    const bool may_have_begun =
        is_of_other_life && (mark == marks_.end() ||
                             (is_ahead ? TaskId{placed.name.attempt.value} : task) < mark->second);
    if (may_have_begun && mark != marks_.end())
      alike.last = std::min(alike.last, TaskId{mark->second.value - 1});
    if (is_cancelled && !(may_have_begun && reports_loss)) {
      add_end(ends, {alike, Cancelled{}});
    } else if (is_from_before_joining(view.state, placed.name)) {
      add_end(
          ends,
          {alike, Lost{"its peer was unreachable during 'gpl peers recover' and may have run it"}});
    } else if (may_have_begun || had_begun || *placed.freed) {
      add_end(ends, {alike, Lost{lives ? "its keeper has no record of it"
                                       : "its machine was restarted, or its keeper's files were "
                                         "lost"}});
    } else if (*placed.is_preempted || hand_back_ ||
               (rows_.at(placed.name).give_back.is_returned() && !is_ahead)) {
      add_end(ends, {alike, Cancelled{}, false, TasksEnd::Refusal::given_back});
    } else if (lives) {
      next.push_back(alike);
    }
    task = TaskId{alike.last.value + 1};
  }
}

void Worker::start(const WorkerView& view, const PlacedTasks& placed,
                   const std::vector<TaskRange>& next, std::size_t under_way) {
  const JobRecord& job = *view.state.find_job(placed.job);
  const std::size_t most = options_.most_ahead;
  // Not one by one: those that are alike are one message.
  if (!offer_ || under_way > most / 2) return;
  if (const Moment due = rows_.at(placed.name).seen_at + placed.replica->start_delay;
      view.clocks.now < due)
    return wake(due);
  TasksOrder* order = nullptr;
  for (const TaskRange& tasks : next) {
    for (TaskId task = tasks.first; task <= tasks.last; ++task.value) {
      if (under_way++ == most) return;
      Known& known = known_[placed.attempt_at(task)];
      known.limit = job.description->spec.time_limit.value_or(Duration{});
      known.placed_at_look = looks_;
      const std::uint32_t try_number = view.state.try_of(job.id, task);
      if (order != nullptr && order->first.try_number == try_number &&
          order->first.description.tree == job.tree_of(task)) {
        order->others.push_back(task);
        continue;
      }
      if (auto& since = rows_.at(placed.name).since; !since) since = view.clocks.now;
      order = &output_.start.emplace_back(
          TasksOrder{{placed.attempt_at(task), placed.job, view.state.holder_of(placed).allocation,
                      *job.description, try_number, *placed.slot}});
      order->first.description.tree = job.tree_of(task);
      if (!placed.slot.is_default()) order->first.gate = start_gate_of(job, self_);
    }
  }
}

/// The last ones at once; others with what else there is, or after a while.
void Worker::report_ends(const WorkerView& view, const PlacedTasks& placed,
                         std::vector<TasksEnd> ends, std::optional<Instant> began_at) {
  std::size_t bytes = 0;
  std::uint64_t count = 0;
  std::size_t taken = 0;
  for (; taken < ends.size() && report_bytes_ + bytes < options_.most_report_bytes; ++taken) {
    bytes += bytes_of(ends[taken]);
    count += ends[taken].tasks.count();
  }
  if (taken < ends.size()) is_urgent_ = true;
  ends.resize(taken);
  if (ends.empty()) return;
  if (view.state.find_job(placed.job)->description->on_loss == OnLoss::restart &&
      placed.name.attempt < *first_own_ && !is_from_before_joining(view.state, placed.name) &&
      are_different_boots(view.state.find_peer(self_)->life, life_))
    for (TasksEnd& end : ends)
      if (auto* lost = std::get_if<Lost>(&end.outcome)) lost->is_gone = true;
  std::uint64_t all = 0;
  for (const TaskRange& range : placed.tasks) all += range.count();
  ends_ += count;
  if (count == all || ends_ >= options_.most_untold) is_urgent_ = true;
  const Moment now = view.clocks.now;
  const Duration took = now - rows_.at(placed.name).since.value_or(now);
  if (began_at) began_at = time_of_beginning(view, placed, *began_at);
  const Duration delay = delay_of(view, placed.attempt_at(ends.back().tasks.last));
  report(command::Report{placed.name, std::move(ends), began_at, took, view.clocks.at, delay},
         bytes);
}

/// The keeper finds that an attempt is lost only when it starts again, so that time says nothing.
Duration Worker::delay_of(const WorkerView& view, const Fence& fence) const {
  constexpr Duration min_delay = seconds(2);
  const auto known = known_.find(fence);
  if (known == known_.end() || !known->second.ended) return {};
  const EndedAttempt& ended = *known->second.ended;
  if (!ended.started_at || std::holds_alternative<Lost>(ended.outcome)) return {};
  const Duration delay = view.clocks.at - std::max(ended.at, *ended.started_at);
  // These ends are synced in batches, which would make short calls look long.
  if (const PlacedTasks* placed = view.state.find_under_way(fence);
      placed != nullptr && delay > Duration{} &&
      is_ahead_by_default(*view.state.find_job(placed->job)->description))
    return delay;
  // The shortest delay still tells the state that the attempt ran while the peer was unreachable.
  return delay >= min_delay ? delay : milliseconds(view.state.find_peer(self_)->down_at ? 1 : 0);
}

/// The state does not have the attempt: it has ended, or was given up. It is ended, and forgotten.
/// Only what tells that two attempts at a task ran at once still goes into the log.
bool Worker::settle_unplaced(const WorkerView& view, const Fence& fence, Known& known) {
  if (!known.ended) {
    end(view.clocks.now, fence, known);
    return false;
  }
  const EndedAttempt& ended = *known.ended;
  if (ended.started_at && view.state.is_news_that_ran(fence)) {
    report(command::Start{fence, view.clocks.at});
    is_urgent_ = true;
    return false;
  }
  if (ended.outlived_lease && view.state.is_news_that_outlived(fence)) {
    const TaskRange task{fence.task, fence.task};
    const TasksEnd end{task, outcome_for_log(ended.outcome), true};
    report(command::Report{fence.placing(), {end}, {}, {}, view.clocks.at}, bytes_of(end));
    is_urgent_ = true;
    return false;
  }
  output_.forget.push_back(fence);
  return true;
}

void Worker::end(Moment now, const Fence& fence, Known& known, StopKind kind) {
  if (known.told_to_end) return;
  known.told_to_end = now;
  known.stop_kind = kind;
  if (kind != StopKind::prompt) output_.stop_kinds.emplace(fence, kind);
  output_.end.push_back(fence);
}

/// That this peer is there, with what it lends: after what an earlier life of it has lost, and once
/// what was given up here has ended.
void Worker::report_self(const WorkerView& view) {
  if (!offer_ || leaving_ || report_bytes_ > most_beside_offer_bytes) return;
  const PeerRecord* record = view.state.find_peer(self_);
  if (is_offer_recorded(view.state)) return;
  // The ends from an earlier incarnation must be in the log before the new one is.
  if (is_saving_ && record != nullptr && record->life != life_) return;
  for (const auto& [fence, known] : known_) {
    if (known.ended || view.state.find_under_way(fence) != nullptr) continue;
    const Moment limit = known.told_to_end.value_or(view.clocks.now) + options_.ending_limit;
    if (view.clocks.now < limit) return wake(limit);
  }
  report(command::PeerUp{self_, life_, record != nullptr ? record->life : "", *offer_,
                         view.clocks.at});
  is_urgent_ = true;
}

void Worker::report(Command command, std::size_t bytes) {
  if (report_bytes_ > options_.most_report_bytes) return;
  report_bytes_ += command_bytes + bytes;
  reports_.push_back(std::move(command));
}

}  // namespace gpl
