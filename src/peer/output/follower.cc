#include "peer/output/follower.h"

#include <algorithm>
#include <utility>

#include "peer/parts.h"

namespace gpl::peer {
namespace {

/// After that what is with a peer that cannot be reached is called missing: who only looks at what
/// there is now waits for links to be made, who follows a job also for a peer to be started again.
constexpr Duration looker_waits = seconds(5);
constexpr Duration follower_waits = seconds(60);

}  // namespace

AttemptFollower::AttemptFollower(Parts& parts, const wire::FollowAttempt& question,
                                 std::function<void(wire::Answer)> answer)
    : parts_(parts), question_(question), answer_(std::move(answer)) {
  if (question_.attached) parts_.watch->attach(question_.job);
}

AttemptFollower::~AttemptFollower() {
  stream_.reset();
  if (question_.attached) parts_.watch->detach(question_.job);
}

void AttemptFollower::start() {
  news_ = parts_.news->subscribe(question_.job, [this] { advance(); });
  advance();
}

/// The order to start it may not have reached the keeper yet: it is waited for. What was known and
/// is no more has been discarded.
void AttemptFollower::advance() {
  if (finished_) return;
  const LocalAttempt* attempt = parts_.attempts->find(question_.attempt);
  if (attempt == nullptr) {
    if (stream_ ||
        (parts_.attempts->complete() && has_ended(parts_.consensus->state(), question_.job)))
      finish(wire::Refused{125, "its output is not here any more", {}});
    return;
  }
  // The keeper does not know what it has not told of, and would forget that it is watched.
  if (!stream_) stream_.emplace(parts_, window_, question_);
  if (const Status given = stream_->give(answer_); !given.ok())
    return finish(wire::Refused{125, "its output cannot be read: " + given.error().message, {}});
  if (!stream_->drained()) return;
  told_all_ = true;
  finish(wire::AttemptOver{attempt->outcome, attempt->started_at});
}

void AttemptFollower::finish(wire::Answer last) {
  finished_ = true;
  answer_(std::move(last));
}

void AttemptFollower::mute() {
  finished_ = true;
  answer_ = {};
  news_ = {};
}

void AttemptFollower::taken(std::uint64_t bytes) {
  if (stream_) stream_->taken(bytes);
  advance();
}

std::optional<Outcome> foreseen_end(const ClusterState& state, const JobRecord& job,
                                    const LocalAttempt* attempt) {
  if (attempt == nullptr || !attempt->outcome || job.has_ended()) return std::nullopt;
  const JobDescription& description = *job.description;
  const PlacedTasks* placed = state.find_under_way(attempt->fence);
  if (placed == nullptr || !placed->cancelled.empty()) return std::nullopt;
  const bool alone = job.waiting_count == 0 && job.under_way_count == 1 && job.ended_count == 0;
  const bool exited = std::holds_alternative<Exited>(*attempt->outcome) ||
                      std::holds_alternative<Signalled>(*attempt->outcome);
  const bool again = description.retries > 0 && *attempt->outcome != Outcome{Exited{0}};
  if (!alone || !exited || again || description.on_loss == OnLoss::retry || description.checkpoint)
    return std::nullopt;
  return attempt->outcome;
}

wire::JobEnded end_of(const ClusterState& state, JobId job, std::optional<TaskRange> tasks) {
  wire::JobEnded end{job, std::nullopt, Cancelled{}};
  const JobRecord* record = state.find_job(job);
  const bool has_a_cause = record != nullptr && record->failed_too_often &&
                           (!tasks || tasks == tasks_of(record->description->shape));
  for (const EndedTasks& ended : state.ended(job, tasks)) {
    if (has_a_cause && std::holds_alternative<Cancelled>(ended.outcome)) continue;
    end.outcome = ended.outcome;
    if (ended.outcome == Outcome{Exited{0}}) continue;
    end.failed_task = ended.tasks.first;
    break;
  }
  return end;
}

void note_given(wire::Follow& asked, const wire::Output& output) {
  wire::Position after = output.at;
  after.offset += output.data.size();
  const auto same = std::find_if(asked.from.rbegin(), asked.from.rend(), [&](const auto& known) {
    return known.task == after.task && known.attempt == after.attempt &&
           known.stream == after.stream;
  });
  if (same == asked.from.rend())
    asked.from.push_back(after);
  else
    same->offset = std::max(same->offset, after.offset);
}

Follower::Follower(Parts& parts, wire::Follow question, std::function<void(wire::Answer)> answer)
    : parts_(parts), question_(std::move(question)), answer_(std::move(answer)) {
  for (const wire::Position& position : question_.from)
    from_[{position.attempt, position.stream}] = position.offset;
  attached_ = question_.attached && question_.live;
  if (attached_) parts_.watch->attach(question_.job);
}

Follower::~Follower() {
  stream_.reset();
  if (attached_) parts_.watch->detach(question_.job);
}

void Follower::start() {
  news_ = parts_.news->subscribe(question_.job, [this] { advance(); });
  advance();
}

void Follower::advance() {
  if (advancing_ || finished_) return;
  advancing_ = true;
  while (!finished_) {
    if (stream_ ? !give_more() : !begin_next()) break;
  }
  advancing_ = false;
}

/// Whether there is more to do at once. An attempt that the client has all of is passed over
/// quickly, since its stream is empty.
bool Follower::begin_next() {
  const LocalAttempt* attempt = parts_.attempts->next_of(question_.job, task_, current_);
  if (attempt == nullptr) return conclude();
  current_ = attempt->fence;
  ran_on_ = attempt->ran_on;
  tellings_before_ = attempt->tellings;
  const auto had = [&](wire::OutputStream stream) {
    const auto at = from_.find({current_.attempt, stream});
    return first_wanted(parts_, question_, current_, stream, at == from_.end() ? 0 : at->second);
  };
  stream_.emplace(parts_, window_,
                  wire::FollowAttempt{current_, question_.job, task_, had(wire::OutputStream::out),
                                      had(wire::OutputStream::err), attached_});
  return true;
}

/// Gives what there is and what the window takes. Whether the attempt is over.
bool Follower::give_more() {
  const Status given = stream_->give(answer_);
  const LocalAttempt* attempt = parts_.attempts->find(current_);
  // Without the attempt: it was discarded meanwhile.
  if (!given.ok() && attempt != nullptr) {
    finish({wire::Refused{125, "the output cannot be read: " + given.error().message, {}}});
    return true;
  }
  if (!stream_->drained() && attempt != nullptr) {
    if (window_.room() > 0 && !is_awaited(*attempt)) finish({wire::Done{}});
    return false;
  }
  stream_.reset();
  return true;
}

/// Whether more is to come of what the client has all of that there is; it may be refused here.
bool Follower::is_awaited(const LocalAttempt& attempt) {
  const ClusterState* state = parts_.consensus->state();
  const bool is_under_way =
      state == nullptr || !state->outcome_of(question_.job, task_).has_value();
  if (is_away(attempt, is_under_way) || question_.live || attempt.outcome) return true;
  // Only what there is now was asked for; the keeper tells how much that is. A copy may still be on
  // its way when the task has ended.
  const bool is_copy = attempt.ran_on != PeerId{};
  return is_copy ? !is_under_way : attempt.tellings <= tellings_before_;
}

/// Who follows a job that runs there, as far as anybody knows, waits as long as it takes.
bool Follower::is_away(const LocalAttempt& attempt, bool is_under_way) {
  if (attempt.missing != Missing::away || (question_.live && is_under_way)) {
    away_since_.reset();
    return false;
  }
  const Moment now = parts_.loop.now();
  if (!away_since_) away_since_ = now;
  if (now - *away_since_ >= (question_.live ? follower_waits : looker_waits))
    finish({wire::Refused{125,
                          "the rest of the output of job " + std::to_string(question_.job.value) +
                              " is with " + parts_.names.of(attempt.ran_on) +
                              ", which cannot be reached now",
                          {}}});
  return true;
}

/// Of what a command wrote that has run to its end.
std::string Follower::missing() const {
  const ClusterState* state = parts_.consensus->state();
  const std::optional<Outcome> outcome =
      state != nullptr ? state->outcome_of(question_.job, task_) : std::nullopt;
  if (!outcome || !has_begun(*outcome)) return "";
  const std::string job = " of job " + std::to_string(question_.job.value);
  if (current_ == Fence{}) return "the output" + job + " is not kept any more";
  const LocalAttempt* last = parts_.attempts->find(current_);
  if (last == nullptr || last->missing != Missing::gone) return "";
  return "the rest of the output" + job + " was with " + parts_.names.of(ran_on_) + ", and is lost";
}

/// No further attempt is known here. Whether something was done.
bool Follower::conclude() {
  if (!parts_.attempts->complete()) return false;
  if (const std::string lost = missing(); !lost.empty()) {
    finish({wire::Refused{125, lost, {}}});
    return true;
  }
  if (!question_.live) {
    finish({wire::Done{}});
    return true;
  }
  const ClusterState* state = parts_.consensus->state();
  if (state == nullptr) return false;
  const JobRecord* job = state->find_job(question_.job);
  if (job == nullptr && !is_forgotten(*state, question_.job)) return false;
  if (job == nullptr) {
    finish({wire::Refused{125, "the job is not known any more", {}}});
    return true;
  }
  if (const auto foreseen = foreseen_end(*state, *job, parts_.attempts->find(current_))) {
    const bool failed = *foreseen != Outcome{Exited{0}};
    const bool made_nothing =
        parts_.attempts->find(current_)->made_nothing && state->try_of(job->id, task_) == 1;
    finish(
        {wire::TaskEnded{question_.job, task_, current_.attempt, *foreseen,
                         parts_.names.of(ran_on_), made_nothing},
         wire::JobEnded{question_.job, failed ? std::optional(task_) : std::nullopt, *foreseen}});
    return true;
  }
  if (!job->has_ended()) return false;
  const wire::JobEnded end = end_of(*state, question_.job);
  const Outcome of_task = state->outcome_of(question_.job, task_).value_or(end.outcome);
  finish(
      {wire::TaskEnded{question_.job, task_, current_.attempt, of_task, parts_.names.of(ran_on_)},
       end});
  return true;
}

void Follower::finish(std::vector<wire::Answer> last) {
  finished_ = true;
  stream_.reset();
  for (wire::Answer& answer : last) answer_(std::move(answer));
}

void Follower::taken(std::uint64_t bytes) {
  if (stream_)
    stream_->taken(bytes);
  else
    window_.taken(bytes, [](const Fence&, wire::OutputStream, std::uint64_t) {});
  advance();
}

}  // namespace gpl::peer
