#pragma once

#include <functional>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "gpl/client/job_log.h"
#include "gpl/client/progress_line.h"

namespace gpl::client {

/// Output as whole lines, chosen and marked as a LogWish says. With a tail they are held back until
/// `release`. Its writes block.
class LogLines {
 public:
  /// They outlive it. `bar` shows a line that is not ended yet.
  LogLines(const LogWish& wish, ProgressLine& bar, const Voice& voice)
      : wish_(wish), bar_(&bar), voice_(voice), holds_(wish.tail.has_value()) {}
  /// Passes each line to `sink`, without its newline, instead of writing it. Requires a wish
  /// without `tail` and `follow`.
  LogLines(const LogWish& wish, std::function<void(std::string_view)> sink, const Voice& voice)
      : wish_(wish), sink_(std::move(sink)), voice_(voice), holds_(false) {}

  void take(const wire::Output& output);
  std::vector<wire::Position> positions() const;
  /// The lines that have no newline yet, such as progress bars.
  std::vector<std::string> unfinished_lines(std::size_t max_lines) const;
  /// No stream was begun so late that it may have more of the last lines.
  bool has_tail() const;
  void release();
  /// Lines that are not ended are taken as they are.
  void finish();
  /// The errno value of a write; 0: none has failed.
  int error() const { return error_; }
  /// Whether output is missing among the lines that were written.
  bool has_gap() const { return has_gap_; }

 private:
  struct Stream {
    wire::Position at;
    std::string open;  ///< line
    Instant written_at;
    bool was_cut = false;  ///< at its beginning
    /// The piece up to which its lines are unread or incomplete, if it was cut.
    std::uint64_t known_after = 0;
    bool lacks_line_start = false;
    std::size_t lines = 0;
    std::uint64_t piece = 0;      ///< the number of its last one
    std::uint64_t gap_bytes = 0;  ///< not reported yet
    std::size_t lines_before_gap = 0;
  };

  /// By piece.
  using HeldLines = std::multimap<std::uint64_t, LogLine>;

  void write(HeldLines& lines);
  std::optional<std::string> shown(const Stream& stream) const;
  void end_line(Stream& stream);
  void drop_overwritten(Stream& stream) const;
  TaskId tail_of(const Stream& stream) const {
    return wish_.is_per_task ? array_task_of(stream.at.task) : TaskId{};
  }
  void report_gap(Stream& stream);

  const LogWish& wish_;
  ProgressLine* bar_ = nullptr;
  std::function<void(std::string_view)> sink_;
  const Voice& voice_;
  bool holds_;
  std::map<std::tuple<TaskId, AttemptId, wire::OutputStream>, Stream> streams_;
  std::map<TaskId, HeldLines> lines_;  ///< all under task 0, unless the tail is per task
  std::uint64_t pieces_ = 0;
  int error_ = 0;
  bool has_gap_ = false;
};

}  // namespace gpl::client
