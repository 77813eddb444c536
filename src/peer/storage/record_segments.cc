#include "peer/storage/record_segments.h"

#include <fcntl.h>
#include <unistd.h>

#include <iterator>
#include <utility>

#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/random.h"

namespace gpl::peer {
namespace {

constexpr std::uint64_t full_record_segment_bytes = std::uint64_t{4} << 20U;
constexpr std::uint64_t full_record_batch_bytes = std::uint64_t{1} << 20U;
constexpr Duration record_erasure_delay = seconds(1);

Status sync_record_path(const std::string& path) {
  const posix::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.valid() && posix::sync_file(file.get())) return success();
  return posix::io_error("cannot sync " + path);
}

}  // namespace

/// The work of one batch, for the pool.
struct RecordSegments::Batch {
  struct Erasure {
    std::string path;
    Ranges zeros;  ///< empty: the segment is deleted
    Ranges holes;
  };

  /// Like the deletion of a directory, this is not synced. A record that survives is found, and
  /// removed again, when its job is no longer in the history.
  void erase() const {
    for (const Erasure& each : erasures) {
      if (each.zeros.empty()) {
        ::unlink(each.path.c_str());
        continue;
      }
      const posix::Fd file(::open(each.path.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC));
      for (const auto& [from, to] : each.zeros)
        (void)!::pwrite(file.get(), std::string(to - from, '\0').data(), to - from,
                        static_cast<off_t>(from));
      for (const auto& [from, to] : each.holes)
        (void)posix::punch_hole(file.get(), from, to - from);
    }
  }

  Status append() const {
    if (frames.empty()) return success();
    const bool is_new = offset == 0;
    Status status = is_new ? posix::make_folders(directory, 0700) : success();
    if (!status.ok()) return status;
    const posix::Fd file(::open(
        path.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC | (is_new ? O_CREAT | O_EXCL : 0), 0600));
    if (!file.valid() || ::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0)
      return posix::io_error("cannot open " + path);
    if (is_new) status = sync_record_path(directory);
    if (is_new && status.ok()) status = sync_record_path(directory + "/..");
    if (status.ok()) status = posix::write_all(file.get(), frames);
    if (status.ok() && has_output && !posix::sync_data(file.get()))
      return posix::io_error("cannot sync " + path);
    return status;
  }

  std::vector<Erasure> erasures;
  std::string directory;
  std::string path;
  std::uint64_t offset = 0;
  std::string frames;
  bool has_output = false;
};

Status RecordSegments::restore() {
  bool is_damaged = false;
  Status status = scan_segments(
      directory_,
      [this](StoredRecord record) {
        const Fence attempt = record.ended.fence;
        remove(attempt);
        used_[record.segment][record.offset] = record.offset + record.frame_bytes;
        records_[attempt] = std::make_shared<StoredRecord>(std::move(record));
      },
      // `gpl forget` could not find these bytes.
      [&](std::uint64_t segment, std::uint64_t from, std::uint64_t to) {
        unerased_[segment][from] = to;
        is_damaged = true;
      });
  // The previous process may have been killed before its last sync.
  const posix::SyncRule rule(posix::SyncRule::Syncs::allowed);
  for (const auto& [segment, ranges] : used_)
    if (Status synced = sync_record_path(record_segment_path(directory_, segment)); !synced.ok())
      status = std::move(synced);
  if (!is_damaged) return status;
  schedule(record_erasure_delay);
  return Error{Code::io, "discarding damaged or incomplete job output in " + directory_};
}

void RecordSegments::add(const Record& record, Duration max_delay, Done done) {
  const Fence& attempt = record->ended.fence;
  remove(attempt);
  records_[attempt] = record;
  waiting_[attempt] = std::move(done);
  // The records of a failed batch have a frame size. They must not start the next one early.
  if (record->frame_bytes == 0) waiting_bytes_ += record->packed.size();
  schedule(waiting_bytes_ >= full_record_batch_bytes ? Duration{} : max_delay);
}

void RecordSegments::remove(const Fence& attempt) {
  const auto removed = records_.extract(attempt);
  if (removed.empty() || waiting_.erase(attempt) > 0) return;
  writing_.erase(attempt);
  const StoredRecord& record = *removed.mapped();
  unerased_[record.segment].insert(used_[record.segment].extract(record.offset));
  schedule(record_erasure_delay);
}

void RecordSegments::schedule(Duration max_delay) {
  const Moment at = loop_.now() + max_delay;
  if (due_at_ && *due_at_ <= at) return;
  due_at_ = at;
  if (!is_busy_) next_batch_ = loop_.at(at, [this] { write_batch(); });
}

void RecordSegments::plan_erasures(Batch& batch) {
  constexpr std::uint64_t block_bytes = 4096;
  for (const auto& [segment, ranges] : std::exchange(unerased_, {})) {
    Batch::Erasure& erasure = batch.erasures.emplace_back();
    erasure.path = record_segment_path(directory_, segment);
    const Ranges& used = used_[segment];
    if (used.empty()) {
      used_.erase(segment);
      if (segment == segment_) end_ = 0;
      continue;
    }
    for (const auto& [from, to] : ranges) {
      const bool continues = !erasure.zeros.empty() && erasure.zeros.rbegin()->second == from;
      erasure.zeros[continues ? erasure.zeros.rbegin()->first : from] = to;
      const auto next = used.lower_bound(from);
      const std::uint64_t free_from = next == used.begin() ? 0 : std::prev(next)->second;
      const std::uint64_t free_to = next == used.end() ? to + block_bytes : next->first;
      const std::uint64_t first = (free_from + block_bytes - 1) / block_bytes * block_bytes;
      if (first + block_bytes <= free_to) erasure.holes[first] = free_to - free_to % block_bytes;
    }
  }
}

void RecordSegments::write_batch() {
  Batch batch;
  plan_erasures(batch);
  if (end_ == 0 || end_ >= full_record_segment_bytes) {
    segment_ = posix::some_number();
    end_ = 0;
  }
  batch.directory = directory_;
  batch.path = record_segment_path(directory_, segment_);
  batch.offset = end_;
  while (!waiting_.empty() && end_ < full_record_segment_bytes) {
    StoredRecord& record = *records_.at(waiting_.begin()->first);
    writing_.insert(waiting_.extract(waiting_.begin()));
    record.segment = segment_;
    record.offset = end_;
    batch.frames += record.frame();
    batch.has_output = batch.has_output || !record.packed.empty();
    used_[segment_][record.offset] = end_ = batch.offset + batch.frames.size();
    record.frame_bytes = end_ - record.offset;
  }
  waiting_bytes_ = 0;
  if (waiting_.empty()) due_at_.reset();
  if (batch.frames.empty() && batch.erasures.empty()) return;
  is_busy_ = true;
  pool_.ask(
      ticket_,
      [batch = std::move(batch)] {
        batch.erase();
        return batch.append();
      },
      [this](const Status& status) { finish_batch(status); }, Pool::Length::lengthy);
}

void RecordSegments::finish_batch(const Status& status) {
  if (!status.ok()) {
    end_ = 0;  // after a failed sync, a second one proves nothing
    due_at_ = loop_.now() + record_erasure_delay;
  }
  const std::string path = record_segment_path(directory_, segment_);
  while (!writing_.empty()) {
    const auto written = writing_.extract(writing_.begin());
    if (status.ok()) {
      StoredRecord& record = *records_.at(written.key());
      record.path = path;
      std::string().swap(record.packed);
    } else {
      remove(written.key());
    }
    written.mapped()(status);
  }
  is_busy_ = false;
  if (due_at_) next_batch_ = loop_.at(*due_at_, [this] { write_batch(); });
}

}  // namespace gpl::peer
