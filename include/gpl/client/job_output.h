#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "client/run/sink.h"
#include "gpl/client/session.h"
#include "gpl/client/voice.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// A second attempt at a task is there only where the first was lost: JobOutput passes over what it
/// repeats.
inline bool may_repeat_itself(const JobDescription& job) {
  return job.on_loss == OnLoss::retry && job.retries == 0 && !is_service(job);
}

/// "12.3 MB left out here": where output that nobody followed was dropped.
std::string skipped_words(std::uint64_t bytes);

/// What a terminal shows in the end of a line, without its end, that a progress bar writes over.
std::string last_state(std::string_view line);

/// The output of a followed job, carried to this process's stdout and stderr byte for byte, each
/// byte once whatever happens to the connection: it keeps how far each stream of each attempt has
/// been handed on, which is where the next Follow begins.
class JobOutput {
 public:
  struct Told {
    /// So many bytes have been handed on since the last call: for Taken. At the end of a turn.
    std::function<void(std::uint64_t bytes)> taken;
    /// Of one stream, once.
    std::function<void(wire::OutputStream stream, int error)> failed;
    /// May be empty. So many bytes were left out here.
    std::function<void(std::uint64_t bytes)> skipped;
    /// Needed with a `task_folder`: of a file in it.
    std::function<void(const std::string& path, int error)> file_failed = {};
  };

  /// `only`: the other stream is thrown away. `loop` outlives this.
  JobOutput(posix::Loop& loop, const OutputTargets& targets, std::optional<wire::OutputStream> only,
            Told told);
  JobOutput(const JobOutput&) = delete;
  JobOutput& operator=(const JobOutput&) = delete;

  /// A later attempt takes the place of one that was lost. What it writes mostly is the same again:
  /// as long as it is, it is not handed on twice.
  void pass_over_repetitions() { may_repeat_ = true; }

  void take(wire::Output&& output);
  /// The connection it came by is gone: what is not handed on is dropped, and comes again from the
  /// positions that this returns.
  std::vector<wire::Position> begin_anew();
  /// The job has ended: lines that are not, are shown as they are.
  void finish();
  /// With a `task_folder`: for those of them that have written nothing.
  void add_empty_files(TaskRange tasks);
  /// Whether some of the selected output was not stored, and is therefore missing.
  bool has_gap() const { return has_gap_; }
  bool drained() const { return out_.drained() && err_.drained(); }

 private:
  using Key = std::tuple<TaskId, AttemptId, wire::OutputStream>;
  /// Of one stream of a task, to know what is written again.
  struct Shown {
    AttemptId attempt;     ///< the newest
    AttemptId before;      ///< whose text it repeats, and may still be on its way; 0: none
    std::string text;      ///< all that it wrote; while it repeats, what the one before wrote
    bool is_whole = true;  ///< else there was too much to remember, and `text` is empty
    bool repeats = false;  ///< all it wrote yet is the beginning of `text`...
    std::size_t same = 0;  ///< ...as far as this
    std::size_t seen = 0;  ///< of `text`, when the last connection was lost
  };

  OutputQueue::Told queue_told(wire::OutputStream stream);
  OutputQueue& queue_of(wire::OutputStream stream) {
    return stream == wire::OutputStream::out || is_one_target_ ? out_ : err_;
  }
  void leave_out_repetition(wire::Position& at, std::string& data);
  void add_lines(const wire::Position& at, const std::string& data);
  void show_lines(const wire::Position& at, std::string_view lines);
  std::string sort_ranks(TaskId task, std::string_view lines);
  std::string path_of(const std::string& tag) const { return task_folder_ + "/" + tag + ".out"; }
  void add_to_file(const std::string& tag, std::string_view data);
  void handed_on(const wire::Position& end, std::uint64_t bytes);
  void count_taken(std::uint64_t bytes);

  posix::Loop& loop_;
  bool tags_tasks_;
  std::shared_ptr<const Grid> grid_;
  std::string task_folder_;
  bool of_gang_;
  bool is_one_target_;  ///< both streams go to it: by one queue, or one would overtake the other
  bool is_terminal_;
  std::string only_rank_;
  std::map<Key, std::string> unfinished_;  ///< lines
  std::set<std::string> in_files_;         ///< tags of which something was written there
  std::optional<wire::OutputStream> only_;
  Told told_;
  OutputQueue out_;
  OutputQueue err_;
  std::map<Key, std::uint64_t> received_;
  std::map<Key, std::uint64_t> handed_on_;
  bool may_repeat_ = false;
  bool has_gap_ = false;
  std::map<std::pair<TaskId, wire::OutputStream>, Shown> shown_;
  std::uint64_t untold_bytes_ = 0;
  std::uint64_t counted_before_ = 0;  ///< bytes that are handed on after all, but were told of
  std::shared_ptr<bool> telling_ = std::make_shared<bool>(false);  ///< the loop may outlive this
};

}  // namespace gpl::client
