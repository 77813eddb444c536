#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "gpl/attempt/output_record.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::attempt {

class WriteOrder;

/// A stretch of a stream: bytes `from` up to before `to`; empty when they are the same.
struct Stretch {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  std::uint64_t size() const { return to - from; }
  bool empty() const { return to == from; }
  friend bool operator==(const Stretch&, const Stretch&) = default;
};

/// What of an attempt's stdout and stderr was given up: reads as zeros in the files, or is past
/// their ends. Each stream has at most one such stretch, which only grows.
///
/// The file says so before the bytes go. So who reads output reads the file `skipped` after it, and
/// throws away what is in a stretch.
struct SkippedOutput {
  std::array<Stretch, 2> of;  ///< stdout, stderr
  friend bool operator==(const SkippedOutput&, const SkippedOutput&) = default;
};

/// The file `skipped` in the attempt's open folder. A missing one: nothing was skipped.
Result<SkippedOutput> read_skipped(int attempt_folder);

/// Written over what is there, since a full disk has no room for another file.
Status write_skipped(int file, const SkippedOutput& skipped);

/// The file `times` is a row of these, as they lie in memory. What the streams have from one up to
/// the next was written at that time, first that of stdout. Each is there before what it tells of.
struct OutputMark {
  std::array<std::uint64_t, 2> from{};  ///< stdout, stderr
  Instant at;
};

/// Copies an attempt's output from its pipes to its files. At most `cap_bytes` of both streams
/// together are on disk. Beyond 1 GiB, the output also takes at most half of the room that the disk
/// has for it, so that a runaway job cannot fill the disk.
///
/// Followed output is dropped only after its delivery: at the cap, or when the disk is full, the
/// pipes are not read, so the job waits as on any pipe. Otherwise the head and the tail are kept,
/// and the middle is skipped, but never the last 64 KiB of a stream.
class KeptOutput {
 public:
  using Stream = wire::OutputStream;
  static constexpr std::array<Stream, 2> streams = {Stream::out, Stream::err};
  /// So long a job that has written little waits on a full disk before anything is given up.
  static constexpr Duration space_patience = seconds(60);

  /// Makes the files in the attempt's open folder, or goes on with what is there. Requires a cap of
  /// at least 64 KiB. What is kept comes from pipes (`attach`) or, for a copy of an attempt's
  /// output, by `put` and `pass_over`.
  static Result<KeptOutput> make(int folder, std::uint64_t cap_bytes);
  /// The same in a folder without output, which stays open: the files are made for the first byte.
  static KeptOutput make_later(int folder, std::uint64_t cap_bytes);

  /// The ends to read, which are made non-blocking; or read by `order`, which outlives this.
  void attach(posix::Fd out, posix::Fd err, WriteOrder* order = nullptr);
  /// `is_tainted` is called after each read of a pipe, and those bytes are dropped if it is true.
  void drop_when(std::function<bool()> is_tainted) { is_tainted_ = std::move(is_tainted); }

  /// What has been delivered of each stream counts only while it is followed.
  void follow(bool on, std::uint64_t out_bytes, std::uint64_t err_bytes);
  /// Makes the output a rotating log: only a short head is kept besides the tail, and the job never
  /// waits for a follower or for disk space. Call it before the first byte.
  void rotate();

  /// Also collects the output as a record, for as long as it fits. Until `release`, or until it no
  /// longer fits, it is held in memory only and `bytes` stays 0. Call it before the first byte.
  void hold();
  /// Writes the held output, and all that follows, to the files.
  void release(Moment now);
  bool is_held() const { return is_held_; }
  /// When the first held byte arrived.
  std::optional<Moment> held_since() const { return held_since_; }
  /// All the output so far, if it is a record.
  const std::optional<OutputRecord>& record() const { return record_; }

  /// -1 when it is not to be read now: at its end, or there is no room.
  int wanted(Stream stream);
  /// Whether its end has not been reached.
  bool open(Stream stream) const { return of(stream).pipe.valid(); }
  /// Reads some of it. Requires that it was `wanted`.
  void read(Stream stream, Moment now);
  /// When `retry` is due, because the disk is full.
  std::optional<Moment> wake_at() const { return retry_at_; }
  void retry(Moment now);

  /// Takes as much as there is room for, and returns how much: what it did not take is to be put
  /// again when `wake_at` is due, or when a follower has been given more, or is gone.
  /// `at`: when it was written, if not now.
  std::size_t put(Stream stream, std::string_view bytes, Moment now,
                  std::optional<Instant> at = {});
  /// Appends a short message of gpl's own to stderr. On a full disk it waits with the job's output.
  void add_message(std::string_view text, Moment now) { take(Stream::err, text, now); }
  /// The stream's next bytes are nowhere: they had been skipped before they came here.
  void pass_over(Stream stream, std::uint64_t bytes);

  /// The job has ended: reads what its pipes hold, whatever the cap. Returns false while the disk
  /// is too full for what somebody follows; with `give_up` that is skipped.
  bool finish(Moment now, bool give_up);

  std::uint64_t bytes(Stream stream) const { return of(stream).written; }
  /// What went wrong, once: for the peer's log.
  std::optional<std::string> take_note();

 private:
  static constexpr std::uint64_t first_cap_bytes = std::uint64_t{1} << 30U;

  struct Kept {
    posix::Fd pipe;
    posix::Fd file;
    std::uint64_t written = 0;
    std::uint64_t delivered = 0;
    std::uint64_t head_end = 0;  ///< once `head_whole_`
    std::string pending;         ///< read, and not yet written: the disk is full
  };
  static std::size_t index(Stream stream) { return static_cast<std::size_t>(stream); }
  Kept& of(Stream stream) { return kept_[index(stream)]; }
  const Kept& of(Stream stream) const { return kept_[index(stream)]; }
  Stretch& hole(Stream stream) { return skipped_.of[index(stream)]; }
  const Stretch& hole(Stream stream) const { return skipped_.of[index(stream)]; }

  Status open_files(int folder);
  void find_heads();
  std::uint64_t written() const;
  std::uint64_t stored() const;
  std::uint64_t head_bytes() const {
    return std::min(cap_bytes_, first_cap_bytes) / (rotates_ ? 64 : 2);
  }
  void set_cap(std::uint64_t max_bytes);
  void raise_cap();
  std::uint64_t tail_begin(Stream stream) const;
  std::uint64_t room();
  void drop_delivered(bool head_too);
  void trim_tails(std::uint64_t to_bytes);
  void skip(Stream stream, std::uint64_t from, std::uint64_t to);
  bool punch(const Kept& kept, std::uint64_t from, std::uint64_t to);
  void take(Stream stream, std::string_view bytes, Moment now);
  void store(Stream stream, std::string_view bytes, Moment now);
  std::string_view write(Stream stream, std::string_view bytes);
  bool free_space();
  void halve_heads();
  /// How many bytes of it, or of both, that were; 0: its end, -1: none now.
  ssize_t read_some(Stream stream, std::size_t most, Moment now);
  void close(Stream stream);
  void mark(Stream stream);
  bool waits() const { return followed_ || patient_; }
  void grow(Stream stream, std::uint64_t bytes);
  void lose(Stream stream, std::uint64_t bytes);
  void note(std::string text);

  std::array<Kept, 2> kept_;
  int folder_ = -1;  ///< while there are no files
  std::optional<OutputRecord> record_;
  std::optional<Moment> held_since_;
  bool is_held_ = false;
  WriteOrder* order_ = nullptr;
  std::function<bool()> is_tainted_;
  posix::Fd skipped_file_;
  posix::Fd times_file_;
  std::uint64_t marks_ = 0;  ///< in it
  OutputMark last_mark_;
  std::optional<Instant> put_at_;  ///< of what `put` is writing
  SkippedOutput skipped_;
  std::uint64_t cap_bytes_ = 0;
  std::uint64_t max_cap_bytes_ = 0;  ///< `cap_bytes_` rises to this while the disk has room
  bool followed_ = false;
  bool rotates_ = false;
  bool patient_ = true;  ///< a full disk is waited out
  std::optional<Moment> full_since_;
  bool head_whole_ = false;
  bool can_punch_ = true;
  std::optional<Moment> retry_at_;
  std::optional<std::string> note_;
  bool noted_ = false;
};

}  // namespace gpl::attempt
