#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "gpl/client/job_log.h"

namespace gpl::client {

class LogLines;

/// Removes colours and cursor movements, expands tabs, and escapes all other control characters.
std::string plain_log_line(std::string_view line);

/// Follows a job's output in bounded memory, and keeps its last lines as printable text. Refusals
/// and gaps appear as lines that start with "gpl: ". It never blocks. The session must outlive it.
class LogTail {
 public:
  /// `on_change` is called from the session's loop, and must not destroy this object.
  LogTail(Session& session, JobId job, std::function<void()> on_change);
  ~LogTail();
  LogTail(const LogTail&) = delete;
  LogTail& operator=(const LogTail&) = delete;

  /// The last elements may be unfinished lines, such as progress bars.
  const std::deque<std::string>& lines() const { return lines_; }
  /// The number of lines that have been removed from the front.
  std::size_t dropped() const { return dropped_; }
  /// True once no further output will arrive.
  bool has_ended() const { return has_ended_; }

 private:
  void follow(const wire::JobSummary& job);
  void receive(const wire::Answer& response);
  void append(std::string_view line);

  Session& session_;
  std::function<void()> on_change_;
  const Voice quiet_{true};
  LogWish wish_;
  std::unique_ptr<LogLines> reader_;
  std::deque<std::string> lines_;
  std::size_t unfinished_ = 0;
  std::size_t dropped_ = 0;
  bool has_ended_ = false;
  Asked lookup_;
  Asked output_;
};

}  // namespace gpl::client
