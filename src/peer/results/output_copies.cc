#include "peer/results/output_copies.h"

#include <cstddef>
#include <utility>

namespace gpl::peer {

OutputCopies::OutputCopies(Dependencies dependencies) : deps_(std::move(dependencies)) {
  deps_.mirrors.changed.subscribe(ticket_,
                                  [this](const MirrorSubject& subject, Mirrors::Change change) {
                                    mirror_changed(subject, change);
                                  });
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
  return deps_.mirrors.background_in_progress() >= max_copies_in_progress;
}

void OutputCopies::fetch(const CopyItem& item, TaskId task, PeerId source) {
  const Fence attempt = item.attempt_at(task);
  // Small copies are not checked while they arrive, so the first of each batch is checked here.
  if (deps_.mirrors.background_in_progress() % 64 == 0 && !deps_.has_room())
    return failed.publish({item.job, item.kind, attempt, source}, CopyFailure::no_room);
  if (deps_.mirrors.state_of(attempt) == Mirrors::CopyState::truncated) {
    if (deps_.is_watched(attempt))
      return failed.publish({item.job, item.kind, attempt, source}, CopyFailure::interrupted);
    deps_.mirrors.discard(attempt);
  }
  deps_.mirrors.copy_ended({attempt, item.job, task, item.origin, false, source});
}

void OutputCopies::mirror_changed(const MirrorSubject& subject, Mirrors::Change change) {
  const CopyFetch fetch{subject.job, CopyKind::output, subject.fence, subject.sender()};
  const LocalAttempt* attempt = deps_.attempts.find(subject.fence);
  const bool is_empty = attempt != nullptr && attempt->missing != Missing::gone &&
                        attempt->out_bytes + attempt->err_bytes == 0;
  const bool has_failed = change != Mirrors::Change::stored && change != Mirrors::Change::removed;
  if (has_failed && subject.is_adopted) return;  // its worker asks another peer
  switch (change) {
    case Mirrors::Change::refused:
      return failed.publish(fetch, CopyFailure::refused);
    case Mirrors::Change::interrupted:
      return failed.publish(fetch, CopyFailure::interrupted);
    case Mirrors::Change::no_room:
      return failed.publish(fetch, CopyFailure::no_room);
    case Mirrors::Change::stored:
    case Mirrors::Change::removed:
      if (!is_empty) changed.publish(subject.job, {subject.task, subject.task});
  }
}

}  // namespace gpl::peer
