#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "gpl/attempt/output_record.h"
#include "gpl/core/attempt.h"
#include "gpl/core/result.h"

/// A segment is a file of frames, named by a random number. Each frame starts at a multiple of 16
/// bytes, and erased frames are zeros. Numbers are little endian.
///
///   8 bytes  XXH3 of the rest, without the padding. The seed is the segment's number plus the
///            frame's offset, so that a job's output cannot pass for a frame
///   4 bytes  length of the outcome
///   4 bytes  length of the record
///   8 bytes  job
///   8 bytes  worker, or 0 for this peer
///   1 byte   1 if the record was adopted
///   wire::encode of the EndedAttempt, and the packed attempt::OutputRecord
namespace gpl::peer {

/// Has the segments, below STATE/attempts for originals and below STATE/mirrors for copies.
inline constexpr const char* records_directory = "records";

/// An attempt's record, in memory until it is durable and then in a segment. Other threads than the
/// loop's need their own copy of this object.
struct StoredRecord {
  /// Verifies the checksum. Fails with Code::io if the record is damaged or missing.
  Result<attempt::OutputRecord> read() const;
  /// Whether `read` would wait for the disk.
  bool is_cold() const;
  /// Requires `packed`, `segment` and `offset`.
  std::string frame() const;

  JobId job;
  EndedAttempt ended;
  attempt::StreamSizes sizes{};
  std::string packed = {};
  PeerId worker = {};
  bool is_adopted = false;
  std::string path = {};  ///< of the segment, once it has replaced `packed`
  std::uint64_t segment = 0;
  std::uint64_t offset = 0;
  std::uint64_t frame_bytes = 0;
};

/// Reads all segments in `directory`, which may be missing (blocking). `damaged` gets the ranges
/// that are neither frames nor zeros. An unreadable segment is an error, but the others are read.
Status scan_segments(const std::string& directory, const std::function<void(StoredRecord)>& found,
                     const std::function<void(std::uint64_t segment, std::uint64_t from,
                                              std::uint64_t to)>& damaged = {});
std::string record_segment_path(const std::string& directory, std::uint64_t segment);

}  // namespace gpl::peer
