#include "peer/results/output_copies.h"

#include <utility>
#include <variant>
#include <vector>

#include "gpl/core/text.h"
#include "peer/base/job_news.h"

namespace gpl::peer {
namespace {

/// Each request has a window of 4 MiB, and a connection queues at most 64 MiB.
constexpr std::size_t max_output_requests = 8;
/// This many requests for small copies count as one.
constexpr std::size_t full_request_load = 8;
/// A copy up to this size stays in memory until the pool writes it.
constexpr std::size_t max_buffered_bytes = std::size_t{16} * 1024;
constexpr std::size_t max_buffered_pieces = 64;
constexpr Duration single_sync_delay = milliseconds(100);
/// The batches of an array need syncfs(2), which also waits for the writes of running jobs.
constexpr Duration batch_sync_delay = seconds(1);

Error adoption_error(bool lacks_room) {
  return {Code::io, lacks_room ? "the output cannot be stored. Check the free disk space there"
                               : "the transfer of the output did not complete"};
}

}  // namespace

struct OutputCopies::Transfer {
  MirrorSubject subject;
  PeerId source;
  std::size_t load = full_request_load;
  std::optional<FarSessions::Number> request = {};
  std::vector<wire::Output> buffered = {};
  std::optional<attempt::KeptOutput> output = {};
  std::optional<wire::AttemptOver> over = {};
  std::shared_ptr<StoredRecord> record = {};
  bool has_files = false;
  bool is_awaited = false;  ///< by an ephemeral worker
};

OutputCopies::OutputCopies(Dependencies dependencies, ClusterEvents& events)
    : deps_(std::move(dependencies)) {
  deps_.mirrors.changed.subscribe(ticket_,
                                  [this](const MirrorSubject& subject, Mirrors::Change change) {
                                    mirror_changed(subject, change);
                                  });
  events.state_restored.subscribe(ticket_, [this](const ClusterState& state) {
    abandon_jobs([&](const MirrorSubject& subject) { return is_forgotten(state, subject.job); });
  });
}

OutputCopies::~OutputCopies() {
  for (const auto& [attempt, transfer] : transfers_)
    if (transfer->request) deps_.far.forget(*transfer->request);
  for (const auto& [source, queue] : record_queues_)
    if (queue.request) deps_.far.forget(*queue.request);
}

Holding OutputCopies::holding(const CopyItem& item, TaskId task) const {
  const Fence attempt = item.attempt_at(task);
  const Mirrors::CopyState copy = deps_.mirrors.state_of(attempt);
  if (copy == Mirrors::CopyState::whole) return Holding::whole;
  if (copy == Mirrors::CopyState::in_progress) return Holding::arriving;
  if (item.origin != deps_.self) return Holding::absent;
  if (!deps_.attempts.complete()) return Holding::unknown;
  return deps_.attempts.find(attempt) != nullptr ? Holding::whole : Holding::absent;
}

bool OutputCopies::is_saturated() const {
  constexpr std::size_t max_copies_in_progress = 1000;
  return transfers_.size() >= max_copies_in_progress;
}

void OutputCopies::fetch(const CopyItem& item, TaskId task, PeerId source) {
  const Fence attempt = item.attempt_at(task);
  // Small copies are not checked while they arrive, so the first of each batch is checked here.
  if (transfers_.size() % 64 == 0 && !deps_.has_room(0, false))
    return failed.publish({item.job, item.kind, attempt, source}, CopyFailure::no_room);
  if (deps_.mirrors.state_of(attempt) == Mirrors::CopyState::truncated) {
    if (deps_.is_watched(attempt))
      return failed.publish({item.job, item.kind, attempt, source}, CopyFailure::interrupted);
    deps_.mirrors.discard(attempt);
  }
  if (deps_.mirrors.state_of(attempt) == Mirrors::CopyState::absent)
    enqueue({attempt, item.job, task, item.origin}, source);
}

void OutputCopies::cancel(JobId job) {
  abandon_jobs([&](const MirrorSubject& subject) { return subject.job == job; });
}

bool OutputCopies::adopt(const MirrorSubject& subject, std::uint64_t bytes) {
  Mirrors& mirrors = deps_.mirrors;
  const Fence& attempt = subject.fence;
  if (mirrors.is_intact(attempt)) return true;
  if (mirrors.state_of(attempt) != Mirrors::CopyState::in_progress) {
    mirrors.discard(attempt);
    Transfer& transfer = enqueue(subject, subject.worker);
    if (bytes <= max_buffered_bytes) transfer.load = 1;
  }
  if (const auto transfer = transfers_.find(attempt); transfer != transfers_.end()) {
    transfer->second->is_awaited = true;
    mirrors.syncs().hurry(attempt);
  } else {
    mirrors.await_intact(attempt);
  }
  return false;
}

OutputCopies::Transfer& OutputCopies::enqueue(const MirrorSubject& subject, PeerId source) {
  Transfer& transfer =
      *(transfers_[subject.fence] = std::make_unique<Transfer>(Transfer{subject, source}));
  deps_.mirrors.reserve(subject.fence);
  record_queues_[source].waiting.insert(subject.fence);
  schedule_step();
  return transfer;
}

OutputCopies::Queue& OutputCopies::queue_of(const Transfer& transfer) {
  return queues_[transfer.subject.is_adopted ? transfer.source : PeerId{}];
}

void OutputCopies::schedule_step() {
  if (!std::exchange(is_step_due_, true))
    deps_.loop.at_end_of_turn(ticket_.guard([this] { step(); }));
}

void OutputCopies::step() {
  is_step_due_ = false;
  for (const Fence& attempt : std::exchange(received_, {})) {
    const auto found = transfers_.find(attempt);
    if (found != transfers_.end() && write_buffered(*found->second) && found->second->over)
      sync(*found->second);
  }
  for (auto& [source, queue] : record_queues_)
    if (!queue.request && !queue.waiting.empty()) request_records(source, queue);
  std::erase_if(record_queues_, [](const auto& queue) {
    return !queue.second.request && queue.second.waiting.empty();
  });
  for (auto& [worker, queue] : queues_)
    while (!queue.waiting.empty() && queue.load < max_output_requests * full_request_load)
      request(*transfers_.at(queue.waiting.extract(queue.waiting.begin()).value()));
  std::erase_if(queues_, [](const auto& queue) {
    return queue.second.load == 0 && queue.second.waiting.empty();
  });
}

void OutputCopies::request_records(PeerId source, RecordQueue& queue) {
  const MirrorSubject& first = transfers_.at(*queue.waiting.begin())->subject;
  wire::FollowAttempt asked{first.fence, first.job, first.task};
  while (!queue.waiting.empty() && queue.requested.size() < wire::FollowAttempt::max_batch)
    queue.requested.insert(queue.waiting.extract(queue.waiting.begin()));
  if (!deps_.is_linked(source)) return receive_records(source, Error{Code::io, "unreachable"});
  asked.batch->assign(queue.requested.begin(), queue.requested.end());
  queue.request = deps_.far.ask(source, asked, [this, source](Result<wire::Answer> answer) {
    receive_records(source, std::move(answer));
  });
}

/// After any failure, the request for each single attempt finds the cause.
void OutputCopies::receive_records(PeerId source, Result<wire::Answer> answer) {
  RecordQueue& queue = record_queues_.at(source);
  if (queue.request) deps_.far.forget(*std::exchange(queue.request, std::nullopt));
  if (auto* over = answer.ok() ? std::get_if<wire::AttemptOver>(&answer.value()) : nullptr)
    for (wire::AttemptRecord& received : *over->records) {
      const Fence attempt = received.ended.fence;
      if (!queue.requested.contains(attempt) || received.packed.empty()) continue;
      Transfer& transfer = *transfers_.at(attempt);
      transfer.record = accept_record(transfer.subject, std::move(received));
      if (!transfer.record) continue;
      transfer.over =
          wire::AttemptOver{transfer.record->ended.outcome, transfer.record->ended.started_at};
      queue.requested.erase(attempt);
      sync(transfer);
    }
  for (const Fence& attempt : std::exchange(queue.requested, {}))
    queue_of(*transfers_.at(attempt)).waiting.insert(attempt);
  schedule_step();
}

void OutputCopies::request(Transfer& transfer) {
  const MirrorSubject& subject = transfer.subject;
  if (!deps_.is_linked(transfer.source)) return abandon(subject.fence, CopyFailure::interrupted);
  queue_of(transfer).load += transfer.load;
  transfer.request = deps_.far.ask(
      transfer.source,
      wire::FollowAttempt{subject.fence, subject.job, subject.task, 0, 0, false, false},
      [this, attempt = subject.fence](Result<wire::Answer> answer) {
        receive(attempt, std::move(answer));
      });
}

void OutputCopies::end_request(Transfer& transfer) {
  if (!transfer.request) return;
  deps_.far.forget(*std::exchange(transfer.request, std::nullopt));
  queue_of(transfer).load -= transfer.load;
  schedule_step();
}

void OutputCopies::receive(const Fence& attempt, Result<wire::Answer> answer) {
  const auto found = transfers_.find(attempt);
  if (found == transfers_.end() || !found->second->request) return;
  Transfer& transfer = *found->second;
  if (!answer.ok()) return abandon(attempt, CopyFailure::interrupted);
  if (auto* output = std::get_if<wire::Output>(&answer.value())) {
    transfer.buffered.push_back(std::move(*output));
  } else if (auto* over = std::get_if<wire::AttemptOver>(&answer.value())) {
    transfer.over = wire::AttemptOver{std::move(over->outcome), over->started_at};
    end_request(transfer);
  } else {
    return abandon(attempt, CopyFailure::refused);
  }
  received_.insert(attempt);
  schedule_step();
}

bool OutputCopies::write_buffered(Transfer& transfer) {
  const MirrorSubject& subject = transfer.subject;
  std::size_t bytes = 0;
  for (const wire::Output& piece : transfer.buffered) bytes += piece.data.size();
  if (transfer.buffered.empty() || (!transfer.output && bytes <= max_buffered_bytes &&
                                    transfer.buffered.size() <= max_buffered_pieces))
    return true;
  const auto fail = [&](const std::string& message) {
    if (!message.empty())
      deps_.note("cannot keep a copy of the output of " + name_of_job(subject.job) + ": " +
                 message);
    abandon(subject.fence, CopyFailure::no_room);
    return false;
  };
  if (!deps_.has_room(bytes, subject.is_adopted)) return fail("");
  if (!transfer.output) {
    transfer.has_files = true;
    Result<attempt::KeptOutput> opened =
        deps_.mirrors.folders().open(subject, deps_.mirrors.cap_bytes(), false);
    if (!opened.ok()) return fail(opened.error().message);
    transfer.output.emplace(std::move(opened).value());
  }
  for (const wire::Output& piece : std::exchange(transfer.buffered, {})) {
    transfer.output->pass_over(piece.at.stream, piece.skipped_bytes);
    const std::size_t written =
        transfer.output->put(piece.at.stream, piece.data, deps_.loop.now(), piece.written_at);
    if (const std::optional<std::string> note = transfer.output->take_note();
        note || written < piece.data.size())
      return fail(note.value_or(""));
  }
  if (transfer.request && bytes > 0) deps_.far.say(*transfer.request, wire::Taken{0, bytes});
  return true;
}

void OutputCopies::sync(Transfer& transfer) {
  // The state records output for the attempt, so the source has lost it.
  if (!transfer.over->outcome ||
      (!transfer.record && !transfer.output && transfer.buffered.empty()))
    return abandon(transfer.subject.fence, CopyFailure::refused);
  transfer.output.reset();
  transfer.has_files = true;
  // The copies of one hand-over share their syncs, which start when the last has arrived.
  const Queue& queue = queue_of(transfer);
  const bool is_urgent =
      transfer.is_awaited && (transfer.record || (queue.load == 0 && queue.waiting.empty()));
  const Duration delay = transfers_.size() > 1 ? batch_sync_delay : single_sync_delay;
  deps_.mirrors.syncs().add(
      {transfer.subject, *transfer.over, std::exchange(transfer.buffered, {}), transfer.record},
      is_urgent ? Duration{} : delay,
      ticket_.guard([this, subject = transfer.subject](const Result<MirrorFolders::Sizes>& sizes) {
        synced(subject, sizes);
      }));
}

void OutputCopies::synced(const MirrorSubject& subject, const Result<MirrorFolders::Sizes>& sizes) {
  if (!transfers_.contains(subject.fence)) {  // it was cancelled during the sync
    deps_.mirrors.syncs().remove(subject.fence);
    return mirror_changed(subject, Mirrors::Change::removed);
  }
  if (sizes.ok())
    return deps_.mirrors.add_complete(subject, *transfers_.extract(subject.fence).mapped()->over,
                                      sizes.value());
  deps_.note("cannot store the copy of the output of " + name_of_job(subject.job) + ": " +
             sizes.error().message);
  abandon(subject.fence, CopyFailure::no_room);
}

void OutputCopies::abandon(Fence attempt, std::optional<CopyFailure> failure) {
  const std::unique_ptr<Transfer> transfer = std::move(transfers_.extract(attempt).mapped());
  const MirrorSubject& subject = transfer->subject;
  end_request(*transfer);
  queue_of(*transfer).waiting.erase(attempt);
  if (const auto queue = record_queues_.find(transfer->source); queue != record_queues_.end()) {
    queue->second.waiting.erase(attempt);
    queue->second.requested.erase(attempt);
  }
  received_.erase(attempt);
  if (transfer->has_files) deps_.mirrors.syncs().remove(attempt);
  deps_.mirrors.release(attempt);
  adopted.publish(subject, adoption_error(failure == CopyFailure::no_room));
  if (!failure)
    changed.publish(subject.job, {subject.task, subject.task});
  else if (!subject.is_adopted)  // otherwise its worker asks another peer
    failed.publish({subject.job, CopyKind::output, attempt, transfer->source}, *failure);
}

void OutputCopies::abandon_jobs(const std::function<bool(const MirrorSubject&)>& is_unwanted) {
  std::vector<Fence> attempts;
  for (const auto& [attempt, transfer] : transfers_)
    if (is_unwanted(transfer->subject)) attempts.push_back(attempt);
  for (const Fence& attempt : attempts) abandon(attempt, std::nullopt);
}

void OutputCopies::mirror_changed(const MirrorSubject& subject, Mirrors::Change change) {
  adopted.publish(subject, deps_.mirrors.is_intact(subject.fence)
                               ? success()
                               : Status(adoption_error(change == Mirrors::Change::no_room)));
  const LocalAttempt* attempt = deps_.attempts.find(subject.fence);
  const bool is_empty = attempt != nullptr && attempt->missing != Missing::gone &&
                        attempt->out_bytes + attempt->err_bytes == 0;
  switch (change) {
    case Mirrors::Change::refused:
      if (!subject.is_adopted)
        failed.publish({subject.job, CopyKind::output, subject.fence, subject.worker},
                       CopyFailure::refused);
      break;
    case Mirrors::Change::no_room:
      break;
    case Mirrors::Change::stored:
    case Mirrors::Change::removed:
      if (!is_empty) changed.publish(subject.job, {subject.task, subject.task});
  }
}

}  // namespace gpl::peer
