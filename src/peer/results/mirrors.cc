#include "peer/results/mirrors.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/copies.h"
#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "peer/base/job_news.h"

namespace gpl::peer {
namespace {

constexpr Duration first_patience = milliseconds(20);

constexpr Duration link_patience = seconds(1);
constexpr Duration disk_patience = seconds(1);

/// Copies that finish within this time share their syncs.
constexpr Duration copy_sync_delay = milliseconds(100);

/// The state is from before its placing, as after a restart, and says nothing of it.
bool is_yet_to_be_placed(const ClusterState& state, const Fence& fence) {
  return std::pair(fence.epoch, fence.attempt) >= std::pair(state.epoch(), state.next_attempt());
}

}  // namespace

std::optional<PeerId> keeps_copy(const ClusterState& state, const JobRecord& job, PeerId worker) {
  if (is_spread(*job.description)) return std::nullopt;
  const PeerId home = job.submitter.peer;
  if (home != worker && state.find_peer(home) != nullptr) return home;
  if (home == worker && job.submitter.client.empty()) return std::nullopt;
  if (!job.rules->has_no_rows) return copy_holder(state, job, worker);
  for (const PeerId peer : state.peers()) {
    if (peer != worker && !state.find_peer(peer)->down_at) return peer;
  }
  return std::nullopt;
}

void Mirrors::add(const MirrorSubject& subject, bool is_deferred) {
  if (reserved_.contains(subject.fence)) return;
  const auto [entry, added] = copies_.try_emplace(subject.fence);
  if (!added) return;
  incomplete_.insert(subject.fence);
  Copy& copy = entry->second;
  copy.subject = subject;
  copy.followed = around_.is_attached(subject.job);
  copy.patience = first_patience;
  publish_attempt(subject);
  if (is_deferred) copy.stage = Stage::deferred;
  // Not at once: a client may be about to follow it.
  touch(subject.fence);
}

void Mirrors::start_deferred(Copy& copy) {
  if (copy.stage != Stage::deferred) return;
  copy.stage = Stage::waits;
  touch(copy.subject.fence);
}

void Mirrors::check_deferred(const Fence& fence) {
  Copy* copy = find(fence);
  if (copy == nullptr || copy->stage != Stage::deferred) return;
  const PlacedTasks* placed = around_.state()->find_under_way(fence);
  if (placed == nullptr || placed->begun) start_deferred(*copy);
}

/// Only a job's latest attempt can be deferred.
void Mirrors::check_deferred(JobId job) {
  for (const Fence& fence : around_.attempts.of(job, 1)) check_deferred(fence);
}

bool Mirrors::take_record(const Fence& attempt, const EndedAttempt& ended, std::string packed) {
  Copy* copy = find(attempt);
  if (copy == nullptr || !is_under_way(attempt)) return false;
  if (copy->record) return copy->record->ended.outcome == ended.outcome;
  return !copy->syncing && copy->stage != Stage::complete &&
         finish_with_record(*copy, {ended, std::move(packed), true});
}

bool Mirrors::finish_with_record(Copy& copy, wire::AttemptRecord received) {
  const bool made_nothing = received.made_nothing;
  std::shared_ptr<StoredRecord> record = accept_record(copy.subject, std::move(received));
  if (!record || record->sizes[0] < copy.bytes[0] || record->sizes[1] < copy.bytes[1]) return false;
  give_up(copy);
  copy.again.cancel();
  copy.backlog.clear();
  copy.doubtful.reset();
  copy.may_have_gaps = false;
  copy.made_nothing = made_nothing;
  copy.bytes = record->sizes;
  copy.over = wire::AttemptOver{record->ended.outcome, record->ended.started_at};
  copy.record = std::move(record);
  around_.attempts.take_record(copy.record);
  tell_end(copy);
  queue_sync(copy);
  return true;
}

void Mirrors::publish_attempt(const MirrorSubject& subject) {
  around_.attempts.take_mirror(subject.fence, subject.job, subject.task, subject.worker,
                               subject.is_adopted);
}

void Mirrors::take_found(MirrorFolders::Found found) {
  const Fence fence = found.subject.fence;
  Copy& copy = copies_[fence];
  copy.subject = found.subject;
  if (found.may_be_damaged)
    copy.doubtful = found.bytes;
  else
    copy.bytes = found.bytes;
  copy.over = std::move(found.over);
  copy.patience = first_patience;
  copy.reported = true;  // unless it is under way: see look_all
  publish_attempt(copy.subject);
  if (const auto record = syncs_.records().all().find(fence);
      record != syncs_.records().all().end()) {
    copy.record = record->second;
    around_.attempts.take_record(copy.record);
  }
  copy.has_directory = !copy.record;
  if (copy.over) {
    copy.stage = Stage::complete;
    return tell_end(copy);
  }
  incomplete_.insert(fence);
  // Attached clients of the process before this one come back: until then nothing is dropped.
  copy.followed = true;
  around_.attempts.take(wire::from_keeper::Grew{fence, copy.bytes[0], copy.bytes[1], false});
  touch(fence);
}

void Mirrors::add_complete(const MirrorSubject& subject, wire::AttemptOver over,
                           MirrorFolders::Sizes bytes) {
  release(subject.fence);
  take_found({subject, bytes, std::move(over)});
  changed.publish(subject, Change::stored);
}

void Mirrors::await_intact(const Fence& attempt) {
  Copy* copy = find(attempt);
  if (copy == nullptr) return;
  copy->is_awaited = true;
  start_deferred(*copy);
  if (copy->stage == Stage::broken) copy->stage = Stage::waits;
  syncs_.hurry(attempt);
  touch(attempt);
}

bool Mirrors::is_intact(const Fence& attempt) const {
  return state_of(attempt) == CopyState::whole && !copies_.at(attempt).may_have_gaps;
}

std::uint64_t Mirrors::lacking_bytes(const Fence& attempt, std::uint64_t bytes) const {
  bytes = std::min(bytes, around_.cap_bytes);
  const auto entry = copies_.find(attempt);
  if (entry == copies_.end() || entry->second.may_have_gaps) return bytes;
  return bytes - std::min(bytes, entry->second.bytes[0] + entry->second.bytes[1]);
}

std::uint64_t Mirrors::stored_bytes(const Fence& attempt) const {
  const Copy& copy = copies_.at(attempt);
  constexpr std::uint64_t directory_bytes = std::uint64_t{20} * 1024;
  return copy.record ? copy.record->frame_bytes : copy.bytes[0] + copy.bytes[1] + directory_bytes;
}

/// An ephemeral worker has reported the end of a live copy's attempt, and may be gone by now.
void Mirrors::handed_over(Copy& copy, const TaskResults& results, const Outcome& outcome) {
  const JobRecord* job = around_.state()->find_job(copy.subject.job);
  const bool reports_results = job != nullptr && !job->rules->has_no_rows;
  if (copy.over || !reports_results) return;
  const PeerId holder = *results.holder;
  if (!results.has_output && !std::holds_alternative<Lost>(outcome)) {
    give_up(copy);
    copy.over = wire::AttemptOver{outcome, std::nullopt};
  } else if (holder != around_.self && can_adopt_results(*around_.state(), holder)) {
    // It continues as a second copy of the holder's.
    if (copy.question) end_question(copy);
    copy.stage = Stage::waits;
    copy.subject.worker = holder;
    copy.subject.is_adopted = false;
    publish_attempt(copy.subject);
    touch(copy.subject.fence);
  }
}

Mirrors::CopyState Mirrors::state_of(const Fence& attempt) const {
  const auto entry = copies_.find(attempt);
  if (entry == copies_.end())
    return reserved_.contains(attempt) || syncs_.is_writing(attempt) || writing_.contains(attempt)
               ? CopyState::in_progress
               : CopyState::absent;
  if (entry->second.stage != Stage::complete) return CopyState::in_progress;
  return entry->second.over->outcome ? CopyState::whole : CopyState::truncated;
}

const MirrorSubject* Mirrors::next_after(const Fence& attempt) const {
  const auto next = copies_.upper_bound(attempt);
  return next != copies_.end() ? &next->second.subject : nullptr;
}

void Mirrors::discard(const Fence& attempt) {
  auto node = copies_.extract(attempt);
  if (node.empty()) return;
  const Fence& fence = node.key();
  Copy& copy = node.mapped();
  if (copy.question) end_question(copy);
  waiting_.erase(fence);
  incomplete_.erase(fence);
  around_.attempts.discarded(fence);
  syncs_.records().remove(fence);
  if (const auto write = writing_.find(fence); write != writing_.end())
    write->second.was_discarded = true;
  else if (copy.has_directory || !copy.record)
    syncs_.remove(fence);
  touch(fence);  // another copy may take its place
  changed.publish(copy.subject, Change::removed);
}

/// Its worker has: the task ended with it, as a command does that was begun. All that it wrote is
/// there, and comes with that peer.
bool Mirrors::has_told_its_end(const ClusterState& state, const Copy& copy) const {
  const MirrorSubject& subject = copy.subject;
  const std::optional<Outcome> outcome = state.outcome_of(subject.job, subject.task);
  return outcome && has_begun(*outcome) &&
         around_.attempts.next_of(subject.job, subject.task, subject.fence) == nullptr;
}

/// Nothing more of it will come.
void Mirrors::give_up(Copy& copy) {
  if (copy.stage == Stage::told || copy.stage == Stage::complete) return;
  if (copy.question) end_question(copy);
  waiting_.erase(copy.subject.fence);
  copy.again.cancel();
  copy.over = wire::AttemptOver{};
  copy.stage = Stage::told;
  touch(copy.subject.fence);
}

Mirrors::Mirrors(Around around)
    : around_(std::move(around)),
      folders_(around_.state_folder, around_.boot_id),
      syncs_(around_.loop, around_.pool, folders_, around_.cap_bytes) {}

Mirrors::~Mirrors() {
  for (const auto& [fence, copy] : copies_)
    if (copy.question) around_.far.forget(*copy.question);
}

Mirrors::Mirrors(Around around, ClusterEvents& events) : Mirrors(std::move(around)) {
  events.command_applied.subscribe(
      ticket_, [this](const Command& command, const Applied& result) { applied(command, result); });
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) { look_all(); });
  events.link_up.subscribe(ticket_, [this](PeerId peer) { peer_is_up(peer); });
}

void Mirrors::applied(const Command& command, const Applied& result) {
  for (const AttemptId attempt : result.placed) placed(attempt);
  // These never started, and their worker may not respond.
  for (const Fence& attempt : result.recalled) discard(attempt);
  const auto* report = std::get_if<command::Report>(&command);
  if (report != nullptr && result.reported)
    for (const TasksEnd& end : report->ends) {
      const Fence fence{report->placing.epoch, report->placing.attempt, end.tasks.first};
      if (const Copy* copy = find(fence); copy != nullptr && copy->stage == Stage::deferred &&
                                          end.refusal == TasksEnd::Refusal::given_back)
        discard(fence);
    }
  for (const JobId job : result.ended) check_deferred(job);
  if (result.reported) check_deferred(*result.reported);
  if (const auto* start = std::get_if<command::Start>(&command)) check_deferred(start->attempt);
  if (report != nullptr)
    for (const TasksEnd& end : report->ends) {
      const Fence fence{report->placing.epoch, report->placing.attempt, end.tasks.first};
      reported(fence);
      if (Copy* copy = find(fence); copy != nullptr && copy->subject.is_adopted && result.reported)
        handed_over(*copy, *end.results, end.outcome);
    }
  if (const auto* over = std::get_if<command::LeasesOver>(&command)) peer_is_down(over->peer);
  if (const auto* down = std::get_if<command::PeerDown>(&command)) peer_is_down(down->peer);
  if (const auto* forgotten = std::get_if<command::PeerForgotten>(&command))
    peer_is_down(forgotten->peer);
}

Status Mirrors::restore() {
  std::vector<std::string> leftovers;
  Result<std::vector<MirrorFolders::Found>> found = folders_.list(leftovers);
  if (!found.ok()) return std::move(found).error();
  for (const std::string& name : leftovers)
    around_.pool.submit([kept = folders_, name] { kept.remove(name); }, Pool::Length::lengthy);
  Status restored = syncs_.records().restore();
  for (const auto& [fence, record] : syncs_.records().all())
    take_found({{fence, record->job, fence.task, record->worker, record->is_adopted},
                record->sizes,
                wire::AttemptOver{record->ended.outcome, record->ended.started_at}});
  for (MirrorFolders::Found& each : found.value())
    has(each.subject.fence) ? syncs_.remove_directory(each.subject.fence)
                            : take_found(std::move(each));
  return restored;
}

void Mirrors::placed(AttemptId id) {
  const ClusterState& state = *around_.state();
  const PlacedTasks* placed = state.find_placed(id);
  if (placed != nullptr) check_deferred(placed->job);
  if (placed == nullptr || placed->peer == around_.self) return;
  const JobRecord& job = *state.find_job(placed->job);
  if (keeps_copy(state, job, placed->peer) != around_.self) return;
  const TaskId task = placed->tasks.front().first;
  add({placed->attempt_at(task), placed->job, task, placed->peer,
       state.roster().is_ephemeral(placed->peer)},
      !placed->slot.is_default() && !placed->begun);
}

void Mirrors::look_all() {
  const ClusterState& state = *around_.state();
  for (const PeerId peer : state.peers())
    for (const AttemptId id : state.placed_on(peer)) placed(id);
  std::vector<Fence> gone;
  std::set<PeerId> gone_peers;
  for (auto& [fence, copy] : copies_) {
    if (is_yet_to_be_placed(state, fence)) continue;
    check_deferred(fence);
    if (is_forgotten(state, copy.subject.job)) gone.push_back(fence);
    if (copy.subject.is_adopted && incomplete_.contains(fence))
      for (const StoredTasks& row : state.stored(copy.subject.job))
        if (const auto outcome = state.outcome_of(row.job, fence.task);
            outcome && row.placing == fence.placing())
          handed_over(copy, row.results, *outcome);
    const PeerRecord* worker = state.find_peer(copy.subject.worker);
    if (worker == nullptr) gone_peers.insert(copy.subject.worker);
    const bool under_way = is_under_way(fence);
    if (under_way) copy.reported = false;
    // It ended while nobody was here to see how.
    if (!under_way && worker != nullptr && worker->down_at && !has_told_its_end(state, copy))
      give_up(copy);
  }
  for (const Fence& fence : gone) discard(fence);
  for (const PeerId peer : gone_peers) peer_is_down(peer);
}

/// As far as this peer's state says.
bool Mirrors::is_under_way(const Fence& fence) const {
  const ClusterState* state = around_.state();
  return state != nullptr && state->find_under_way(fence) != nullptr;
}

void Mirrors::peer_is_up(PeerId peer) {
  for (const Fence& fence : incomplete_) {
    Copy& copy = copies_.at(fence);
    if (copy.subject.worker != peer || copy.stage != Stage::broken) continue;
    copy.stage = Stage::waits;
    copy.again.cancel();
    touch(fence);
  }
}

void Mirrors::reported(const Fence& attempt) {
  if (Copy* copy = find(attempt); copy != nullptr) copy->reported = true;
}

/// A report may have been applied while nobody looked: when the log was opened anew, say.
void Mirrors::peer_is_down(PeerId peer) {
  const ClusterState& state = *around_.state();
  const bool is_gone = state.find_peer(peer) == nullptr;
  for (const Fence& fence : incomplete_) {
    Copy& copy = copies_.at(fence);
    if (copy.subject.worker != peer || is_yet_to_be_placed(state, fence)) continue;
    start_deferred(copy);
    const bool will_come = copy.reported || is_under_way(fence) || has_told_its_end(state, copy);
    if (is_gone || !will_come) give_up(copy);
  }
}

bool Mirrors::has(const Fence& attempt) const { return copies_.contains(attempt); }

std::string Mirrors::folder_of(const Fence& attempt) const { return folders_.path_of(attempt); }

/// Whether somebody follows is for the worker to know too: it is asked anew when that changes.
void Mirrors::follow(const wire::to_keeper::Follow& follow) {
  Copy* copy = find(follow.attempt);
  if (copy == nullptr) return;
  copy->given = {follow.out_bytes, follow.err_bytes};
  if (copy->followed != follow.on && copy->question) end_question(*copy);
  copy->followed = follow.on;
  touch(follow.attempt);
}

void Mirrors::watch(const wire::to_keeper::Watch& watch) {
  Copy* copy = find(watch.attempt);
  if (copy == nullptr) return;
  copy->watched = watch.on;
  touch(watch.attempt);
}

Mirrors::Copy* Mirrors::find(const Fence& fence) {
  const auto entry = copies_.find(fence);
  return entry == copies_.end() ? nullptr : &entry->second;
}

void Mirrors::touch(const Fence& fence) {
  touched_.insert(fence);
  if (std::exchange(end_of_turn_due_, true)) return;
  around_.loop.at_end_of_turn(ticket_.guard([this] { at_end_of_turn(); }));
}

void Mirrors::at_end_of_turn() {
  end_of_turn_due_ = false;
  for (const Fence& fence : std::exchange(touched_, {}))
    if (Copy* copy = find(fence)) look_after(*copy);
  ask_waiting();
}

void Mirrors::look_after(Copy& copy) {
  const Fence fence = copy.subject.fence;
  if (const auto write = writing_.find(fence); write != writing_.end()) {
    write->second.was_touched = true;
    return;
  }
  if (copy.stage == Stage::waits) {
    has_place(copy) ? ask(copy) : static_cast<void>(waiting_.insert(fence));
  }
  copy.backlog.empty() ? report(copy, false) : put_away(copy);
}

void Mirrors::report(Copy& copy, bool has_grown) {
  const Fence fence = copy.subject.fence;
  if (copy.taken_bytes > 0 && copy.question)
    around_.far.say(*copy.question, wire::Taken{0, std::exchange(copy.taken_bytes, 0)});
  if (copy.stage == Stage::told && copy.backlog.empty() && !copy.syncing) {
    copy.bytes = std::exchange(copy.doubtful, std::nullopt).value_or(copy.bytes);
    tell_end(copy);
    return queue_sync(copy);
  }
  if (has_grown)
    around_.attempts.take(wire::from_keeper::Grew{fence, copy.bytes[0], copy.bytes[1],
                                                  copy.stage == Stage::complete});
}

/// Whom somebody looks at does not wait for the others.
bool Mirrors::has_place(const Copy& copy) const {
  return copy.followed || copy.watched || copy.is_awaited || questions_ < around_.most_questions;
}

void Mirrors::ask_waiting() {
  while (!waiting_.empty() && questions_ < around_.most_questions)
    ask(copies_.at(*waiting_.begin()));
}

void Mirrors::ask(Copy& copy) {
  const Fence fence = copy.subject.fence;
  waiting_.erase(fence);
  // The position from which to ask is known only after the write.
  if (writing_.contains(fence)) return touch(fence);
  if (!around_.is_up(copy.subject.worker)) return break_off(copy, link_patience);
  // What came and was not put away comes again.
  copy.backlog.clear();
  copy.taken_bytes = 0;
  copy.stage = Stage::asked;
  around_.attempts.misses(fence, Missing::nothing);
  ++questions_;
  copy.question = around_.far.ask(
      copy.subject.worker,
      wire::FollowAttempt{fence, copy.subject.job, copy.subject.task, copy.bytes[0], copy.bytes[1],
                          copy.followed, copy.followed && around_.is_attached(copy.subject.job),
                          true},
      [this, fence](Result<wire::Answer> answer) { take(fence, std::move(answer)); });
}

/// It is to be asked anew, unless another stage follows.
void Mirrors::end_question(Copy& copy) {
  assert(copy.question && copy.stage == Stage::asked);
  around_.far.forget(*copy.question);
  copy.question.reset();
  copy.stage = Stage::waits;
  --questions_;
}

void Mirrors::take(const Fence& fence, Result<wire::Answer> answer) {
  Copy* copy = find(fence);
  if (copy == nullptr || copy->stage != Stage::asked) return;
  touch(fence);
  if (copy->doubtful && answer.ok() && !std::holds_alternative<wire::Refused>(answer.value())) {
    copy->doubtful.reset();
    syncs_.remove(fence);
  }
  if (auto* output = answer.ok() ? std::get_if<wire::Output>(&answer.value()) : nullptr) {
    copy->backlog.push_back(std::move(*output));
    return;
  }
  end_question(*copy);
  if (!answer.ok()) return break_off(*copy, link_patience);
  if (auto* over = std::get_if<wire::AttemptOver>(&answer.value())) {
    if (!over->records->empty()) {
      if (!finish_with_record(*copy, std::move(over->records->front()))) refused(*copy);
      return;
    }
    copy->over = std::move(*over);
    copy->stage = Stage::told;
    return;
  }
  refused(*copy);
}

/// A worker that has not heard of the attempt yet may only be behind. Without a state (the disk is
/// full) nobody can tell.
void Mirrors::refused(Copy& copy) {
  if (around_.state() != nullptr && !is_under_way(copy.subject.fence) &&
      !is_yet_to_be_placed(*around_.state(), copy.subject.fence)) {
    copy.over = wire::AttemptOver{};
    copy.stage = Stage::told;
    return changed.publish(copy.subject, Change::refused);
  }
  break_off(copy, copy.patience);
  copy.patience = std::min(link_patience, milliseconds(copy.patience.count_ms * 2));
}

/// Without a link it is not asked for before there is one: peer_is_up.
void Mirrors::break_off(Copy& copy, Duration patience) {
  copy.stage = Stage::broken;
  if (copy.backlog.empty()) copy.output.reset();  // there may be very many of these
  const Fence fence = copy.subject.fence;
  if (!around_.is_up(copy.subject.worker)) return around_.attempts.misses(fence, Missing::away);
  copy.again = around_.loop.after(patience, [this, fence] {
    Copy* broken = find(fence);
    if (broken == nullptr || broken->stage != Stage::broken) return;
    broken->stage = Stage::waits;
    touch(fence);
  });
}

/// The copy is retried, but a worker that waits for it should turn to another peer.
void Mirrors::fail_adoption(Copy& copy) {
  if (std::exchange(copy.is_awaited, false))
    around_.loop.at_end_of_turn(ticket_.guard(
        [this, subject = copy.subject] { changed.publish(subject, Change::no_room); }));
}

void Mirrors::Batch::put(Moment now) {
  auto piece = pieces.begin();
  for (; piece != pieces.end(); ++piece) {
    output->pass_over(piece->at.stream, std::exchange(piece->skipped_bytes, 0));
    const std::size_t taken = output->put(piece->at.stream, piece->data, now, piece->written_at);
    put_bytes += taken;
    piece->data.erase(0, taken);
    if (!piece->data.empty()) break;
  }
  pieces.erase(pieces.begin(), piece);
}

/// Writes as much of the backlog as there is room for, on the pool.
void Mirrors::put_away(Copy& copy) {
  writing_[copy.subject.fence] = {};
  copy.has_directory = true;
  around_.pool.ask(
      ticket_,
      [batch = Batch{std::exchange(copy.output, {}), std::exchange(copy.backlog, {})},
       folders = folders_, subject = copy.subject, cap = around_.cap_bytes,
       followed = copy.followed, given = copy.given, now = around_.loop.now()]() mutable {
        if (!batch.output) {
          Result<attempt::KeptOutput> opened = folders.open(subject, cap, true);
          if (opened.ok())
            batch.output = std::make_shared<attempt::KeptOutput>(std::move(opened).value());
          else
            batch.error = opened.error();
        }
        if (batch.output) {
          batch.output->follow(followed, given[0], given[1]);
          batch.put(now);
        }
        return std::move(batch);
      },
      [this, fence = copy.subject.fence](Batch batch) { written(fence, std::move(batch)); });
}

void Mirrors::written(const Fence& fence, Batch batch) {
  const Meanwhile meanwhile = writing_.extract(fence).mapped();
  if (meanwhile.was_touched) touch(fence);
  if (meanwhile.was_discarded) return syncs_.remove_directory(fence);
  Copy& copy = copies_.at(fence);
  if (copy.record) return syncs_.remove_directory(fence);
  copy.backlog.insert(copy.backlog.begin(), std::make_move_iterator(batch.pieces.begin()),
                      std::make_move_iterator(batch.pieces.end()));
  if (batch.error) {
    if (!std::exchange(copy.noted, true))
      around_.note("cannot keep a copy of the output of " + name_of_job(copy.subject.job) + ": " +
                   batch.error->message);
    fail_adoption(copy);
    // Readers must not wait for this copy, and turn to the worker instead.
    around_.attempts.misses(fence, Missing::away);
    copy.again = around_.loop.after(disk_patience, [this, fence] { touch(fence); });
    return;
  }
  if (copy.noted && copy.stage != Stage::broken) around_.attempts.misses(fence, Missing::nothing);
  attempt::KeptOutput& output = *batch.output;
  if (copy.stage != Stage::broken || !copy.backlog.empty()) copy.output = batch.output;
  copy.taken_bytes += batch.put_bytes;
  if (auto note = output.take_note()) {
    around_.note(*note);
    copy.may_have_gaps = copy.may_have_gaps || !copy.followed;
  }
  if (const auto when = output.wake_at(); when && !batch.pieces.empty()) {
    fail_adoption(copy);
    copy.again = around_.loop.at(*when, [this, fence] { touch(fence); });
  }
  const std::array<std::uint64_t, 2> bytes = {output.bytes(wire::OutputStream::out),
                                              output.bytes(wire::OutputStream::err)};
  report(copy, std::exchange(copy.bytes, bytes) != bytes);
}

/// The worker has it on disk, so that it may be told before it is on this one.
void Mirrors::tell_end(Copy& copy) {
  const MirrorSubject& subject = copy.subject;
  around_.attempts.misses(subject.fence, copy.over->outcome ? Missing::nothing : Missing::gone);
  around_.attempts.take(wire::from_keeper::Grew{subject.fence, copy.bytes[0], copy.bytes[1], true});
  Outcome outcome = copy.over->outcome.value_or(
      Lost{"peer " + around_.name_of(subject.worker) + " has no record of the attempt's outcome"});
  around_.attempts.take(
      wire::from_keeper::Ended{subject.job,
                               subject.task,
                               {subject.fence, copy.over->started_at, std::move(outcome), {}},
                               false,
                               copy.made_nothing});
}

void Mirrors::queue_sync(Copy& copy) {
  copy.syncing = true;
  copy.output.reset();
  syncs_.add({copy.subject, *copy.over, {}, copy.record},
             copy.is_awaited ? Duration{} : copy_sync_delay,
             [this, subject = copy.subject](const Result<MirrorFolders::Sizes>& sizes) {
               synced(subject, sizes);
             });
}

void Mirrors::synced(const MirrorSubject& subject, const Result<MirrorFolders::Sizes>& sizes) {
  const Fence fence = subject.fence;
  Copy* copy = find(fence);
  if (copy == nullptr) {  // it was discarded meanwhile
    syncs_.remove(fence);
    return changed.publish(subject, Change::removed);
  }
  if (!sizes.ok()) {
    if (!std::exchange(copy->noted, true))
      around_.note("cannot store the copy of the output of " + name_of_job(subject.job) + ": " +
                   sizes.error().message);
    fail_adoption(*copy);
    copy->again = around_.loop.after(disk_patience, [this, fence] {
      if (Copy* unsynced = find(fence)) queue_sync(*unsynced);
    });
    return;
  }
  if (copy->record && std::exchange(copy->has_directory, false) && !writing_.contains(fence))
    syncs_.remove_directory(fence);
  copy->stage = Stage::complete;
  incomplete_.erase(fence);
  changed.publish(subject, Change::stored);
}

}  // namespace gpl::peer
