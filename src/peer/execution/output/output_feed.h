#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "gpl/attempt/kept_output.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "gpl/wire/client_message.h"
#include "gpl/wire/keeper_message.h"
#include "peer/execution/output/output_sources.h"

namespace gpl::peer {

/// Whose output is looked at, by how many: tells the keeper to say how it grows while somebody
/// does, and to drop nothing that an attached client has not been given.
class OutputWatch {
 public:
  using Send = std::function<void(const wire::PeerToKeeper&)>;
  using Number = std::uint64_t;

  /// `last_client_gone`: the last attached client of a job has gone; may be empty.
  explicit OutputWatch(Send send, std::function<void(JobId)> last_client_gone = {})
      : send_(std::move(send)), last_client_gone_(std::move(last_client_gone)) {}

  // Jobs that attached clients follow, whether an attempt runs or not.
  void attach(JobId job);
  void detach(JobId job);
  bool is_attached(JobId job) const { return attached_.contains(job); }
  /// It was attached, and is no more.
  bool is_client_gone(JobId job) const { return once_attached_.contains(job) && !is_attached(job); }
  /// The job has ended: that it was attached is of no interest any more.
  void forget(JobId job) { once_attached_.erase(job); }

  // Who looks at one attempt's output.
  /// `has`: how much of each stream it has been given already.
  struct Given {
    std::uint64_t out_bytes = 0;
    std::uint64_t err_bytes = 0;
  };
  [[nodiscard]] Number begin(const Fence& attempt, bool attached, Given has);
  /// `is_idle`: no more output is on its way to this watcher.
  void given(Number number, Given has, bool is_idle);
  void end(Number number);

  /// Somebody looks at it.
  bool is_watched(const Fence& attempt) const { return by_attempt_.contains(attempt); }

  /// A keeper that has just been connected knows nothing of this.
  void tell_all();
  /// Nor one that has only now been told to start it.
  void tell(const Fence& attempt);

 private:
  struct Watcher {
    Fence attempt;
    bool attached = false;
    Given has;
  };
  void tell_follow(const Fence& attempt, bool may_wait);

  Send send_;
  std::function<void(JobId)> last_client_gone_;
  std::multiset<JobId> attached_;
  std::set<JobId> once_attached_;
  std::map<Number, Watcher> watchers_;
  std::map<Fence, std::set<Number>> by_attempt_;
  std::map<Fence, Given> told_;  ///< of those that are followed
  Number last_ = 0;
};

/// The output that is on its way to one follower: no more than wire::follow_window_bytes at a time.
class OutputWindow {
 public:
  /// How much more may be sent now.
  std::size_t room() const {
    constexpr std::size_t most_pieces = 4096;  // each may have one byte
    if (on_the_way_.size() >= most_pieces) return 0;
    return used_ < wire::follow_window_bytes ? wire::follow_window_bytes - used_ : 0;
  }
  bool has_pieces_of(const Fence& attempt) const;
  /// This piece was sent.
  void sent(const Fence& attempt, const wire::Output& piece);
  /// The follower has handed on so much: it has a stream of an attempt up to `end`.
  using Given = std::function<void(const Fence&, wire::OutputStream, std::uint64_t end)>;
  void taken(std::uint64_t bytes, const Given& given);

 private:
  struct Sent {
    Fence attempt;
    wire::OutputStream stream = wire::OutputStream::out;
    std::uint64_t end = 0;  ///< offset after it
    std::uint64_t bytes = 0;
  };

  std::deque<Sent> on_the_way_;
  std::uint64_t used_ = 0;
  std::uint64_t taken_of_first_ = 0;
};

/// One attempt's output for one follower, from its record or its directory's files. Reads on
/// the loop, a little at a time, so the caller first runs `cold_read` on another thread.
///
/// What nobody follows may be given up by the keeper, also while this reads: see
/// attempt::SkippedOutput. It is passed over, and counted in `skipped_bytes`.
class OutputFeed {
 public:
  static constexpr std::size_t piece_bytes = std::size_t{1} << 20U;

  OutputFeed(std::string attempt_folder, const wire::FollowAttempt& asked);

  /// The keeper's Grew. Older news than is known changes nothing.
  void grew(std::uint64_t out_bytes, std::uint64_t err_bytes, bool ended);

  /// Continues from the record instead of the files, which may be gone.
  void use_record(const std::shared_ptr<const StoredRecord>& record);

  /// The next piece, of at most `max_bytes` and piece_bytes, in the order of the writing; nothing
  /// while there is none. `data` is empty only where a stream ends in what was dropped.
  /// Code::not_found: the folder has gone; io: less is there than the keeper said, or it cannot be
  /// read.
  Result<std::optional<wire::Output>> next(std::size_t max_bytes);

  /// If `next` would wait for the disk, returns a function that brings those bytes into memory.
  std::function<void()> cold_read();

  /// It has ended, and all has been given.
  bool drained() const;

 private:
  struct Stream {
    std::uint64_t position = 0;
    std::uint64_t size = 0;     // as the keeper said
    std::uint64_t skipped = 0;  // passed over and not told yet
    posix::Fd file;
    std::optional<wire::Output> ahead;  // read, and given up to `given`
    std::size_t given = 0;
  };
  bool has_more(const Stream& stream) const;
  /// Nothing when it has only passed over what was given up.
  Result<std::optional<wire::Output>> read(wire::OutputStream which, std::size_t max_bytes);
  Result<std::string> read_file(wire::OutputStream which, std::size_t bytes);
  Status open(wire::OutputStream which);
  Status check_folder() const;
  std::uint64_t given(wire::OutputStream which) const;
  Result<std::optional<wire::Output>> next_of_record(std::size_t max_bytes);
  void find_turn();
  wire::Output cut(Stream& stream, std::uint64_t most);

  std::string path_;
  wire::Position at_;              ///< of a piece
  std::array<Stream, 2> streams_;  // by OutputStream
  bool ended_ = false;
  posix::Fd times_;
  std::uint64_t marks_read_ = 0;
  std::deque<attempt::OutputMark> marks_;  ///< to come: the first one ends the present turn
  Instant written_at_;                     ///< of that turn
  posix::Fd folder_;
  std::shared_ptr<const StoredRecord> record_;
  std::optional<attempt::OutputRecord> unpacked_;
};

/// Where who asks so begins with a stream of an attempt, having it up to `had`.
std::uint64_t first_wanted(const OutputSources& sources, const wire::Follow& asked,
                           const Fence& attempt, wire::OutputStream stream, std::uint64_t had);

/// The output of one attempt here on its way to one follower. While there is one, the keeper says
/// how it grows, and drops nothing that an attached follower has not been given.
class AttemptStream {
 public:
  /// `window`: of all that the follower is sent. Both outlive it.
  AttemptStream(const OutputSources& sources, OutputWindow& window,
                const wire::FollowAttempt& asked);
  ~AttemptStream();
  AttemptStream(const AttemptStream&) = delete;
  AttemptStream& operator=(const AttemptStream&) = delete;

  /// What there is and the window takes. Errors as of OutputFeed::next.
  Status give(const std::function<void(wire::Answer)>& answer);
  /// The follower has this stream up to `end`.
  void was_given(wire::OutputStream stream, std::uint64_t end);
  /// It has ended, and all has been given.
  bool drained() const { return feed_.drained(); }
  /// `give` has more once the disk has responded. JobNews reports that.
  bool awaits_disk() const { return awaits_disk_; }

 private:
  const OutputSources& sources_;
  OutputWindow& window_;
  Fence attempt_;
  JobId job_;
  OutputWatch::Given given_;
  OutputFeed feed_;
  OutputWatch::Number watching_;
  bool awaits_disk_ = false;
  bool was_read_ahead_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
