#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/posix/loop.h"
#include "peer/base/pool.h"
#include "peer/storage/stored_record.h"

namespace gpl::peer {

/// Appends records to the segments of one directory, in batches with one write and one sync. A
/// removed record is overwritten with zeros, free blocks are punched out, and a segment without
/// records is deleted. Used on the loop's thread.
class RecordSegments {
 public:
  using Record = std::shared_ptr<StoredRecord>;
  using Done = std::function<void(const Status&)>;

  RecordSegments(posix::Loop& loop, Pool& pool, const std::string& parent)
      : loop_(loop), pool_(pool), directory_(parent + "/" + records_directory) {}

  /// Reads the segments of earlier processes (blocking). An error reports damage, and the intact
  /// records are available anyway.
  Status restore();
  /// Replaces the attempt's record, if it has one. The batch starts after `max_delay` at the
  /// latest, or when the previous one ends. After an error, the record is no longer in `all`.
  void add(const Record& record, Duration max_delay, Done done);
  /// Drops a pending `done`. The bytes are erased within a second.
  void remove(const Fence& attempt);
  /// Starts the pending writes and erasures without delay.
  void flush() { schedule({}); }
  bool is_waiting(const Fence& attempt) const { return waiting_.contains(attempt); }
  /// Includes the records that are not durable yet.
  const std::map<Fence, Record>& all() const { return records_; }

 private:
  using Ranges = std::map<std::uint64_t, std::uint64_t>;  ///< from start to end
  struct Batch;

  void schedule(Duration max_delay);
  void plan_erasures(Batch& batch);
  void write_batch();
  void finish_batch(const Status& status);

  posix::Loop& loop_;
  Pool& pool_;
  std::string directory_;
  std::map<Fence, Record> records_;
  std::map<Fence, Done> waiting_;
  std::map<Fence, Done> writing_;
  std::map<std::uint64_t, Ranges> used_;      ///< by segment
  std::map<std::uint64_t, Ranges> unerased_;  ///< by segment
  std::uint64_t segment_ = 0;
  std::uint64_t end_ = 0;  ///< of `segment_`; 0: the next batch starts a new one
  std::uint64_t waiting_bytes_ = 0;
  bool is_busy_ = false;
  std::optional<Moment> due_at_;
  posix::Timer next_batch_;
  Ticket ticket_;
};

}  // namespace gpl::peer
