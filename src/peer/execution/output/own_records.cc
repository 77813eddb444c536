#include "peer/execution/output/own_records.h"

#include <memory>
#include <utility>

namespace gpl::peer {

void OwnRecords::restore() {
  if (const Status restored = segments_.restore(); !restored.ok())
    local_.note(restored.error().message);
}

void OwnRecords::take(const wire::from_keeper::Ended& ended) {
  const auto known = segments_.all().find(ended.attempt.fence);
  // After damage to its journal, the keeper knows only the directory, which may have no output.
  if (known != segments_.all().end() && (!*ended.record || (*ended.record)->packed.empty()))
    return attempts_.take_record(known->second);
  if (!*ended.record) return;
  const wire::from_keeper::RecordedOutput& output = **ended.record;
  // If neither the keeper nor a segment has the bytes, reading this record reports the loss.
  const auto record = std::make_shared<StoredRecord>(
      StoredRecord{ended.job, ended.attempt, {output.out_bytes, output.err_bytes}, output.packed});
  attempts_.take_record(record);
  if (output.packed.empty()) return;
  std::erase(stored_, ended.attempt.fence);
  store(record);
}

void OwnRecords::store(const RecordSegments::Record& record) {
  segments_.add(record, seconds(1), [this, record](const Status& status) {
    if (!std::exchange(has_failed_, !status.ok()) && !status.ok())
      local_.note("cannot move job output out of the keeper's journal: " + status.error().message);
    if (!status.ok()) return store(record);
    if (stored_.empty()) local_.loop.at_end_of_turn(ticket_.guard([this] { tell_keeper(false); }));
    stored_.push_back(record->ended.fence);
  });
}

std::vector<wire::from_keeper::Ended> OwnRecords::unlisted() const {
  std::vector<wire::from_keeper::Ended> ends;
  for (const auto& [fence, record] : segments_.all()) {
    if (const LocalAttempt* known = attempts_.find(fence); known != nullptr && known->told)
      continue;
    ends.push_back({record->job, fence.task, record->ended, false, true});
    *ends.back().record = wire::from_keeper::RecordedOutput{record->sizes[0], record->sizes[1], ""};
  }
  return ends;
}

void OwnRecords::erase_removed() {
  segments_.flush();
  tell_keeper(true);
}

void OwnRecords::tell_keeper(bool erases) {
  wire::to_keeper::DropRecords request{{}, erases};
  // A keeper that is still listing may send these records again, to replace the stored ones.
  if (attempts_.complete()) request.attempts = std::exchange(stored_, {});
  keeper_.send(std::move(request));
}

}  // namespace gpl::peer
