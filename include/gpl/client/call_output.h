#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/client/session.h"

namespace gpl::client {

/// The value or exception of one call, still serialized (gpl-protocol(7), FUNCTIONS).
struct CallAnswer {
  AttemptId attempt = {};
  std::uint64_t call = 0;
  bool has_raised = false;
  std::uint64_t size_bytes = 0;
  std::string data = {};  ///< shorter than `size_bytes` if the decoder has a limit
  // Only of a spawned call:
  std::string summary = {};
  std::string definitions = {};
};

/// Splits the standard output of a function job into answers. It deserializes nothing.
class CallDecoder {
 public:
  static constexpr std::uint64_t max_shown_bytes = std::uint64_t{64} * 1024;
  /// It keeps at most `max_bytes` of each record.
  explicit CallDecoder(std::uint64_t max_bytes = max_shown_bytes) : max_bytes_(max_bytes) {}

  /// Returns the answers that this output completes. Ignores repeated bytes and standard error.
  std::vector<CallAnswer> take(const wire::Output& output);
  /// Whether bytes were missing. The rest of that attempt's output is then ignored.
  bool has_gap() const { return has_gap_; }

 private:
  struct Stream {
    std::uint64_t offset = 0;
    std::string kind = {};  ///< of the record that is being read; empty between records
    std::uint64_t remaining_bytes = 0;
    std::string bytes = {};  ///< of that record, or of an unfinished line
    CallAnswer answer = {};
  };
  static void read_line(Stream& stream, std::string_view& data);

  std::uint64_t max_bytes_;
  std::map<std::pair<TaskId, AttemptId>, Stream> streams_;
  bool has_gap_ = false;
};

/// Returns printable lines: "returned ...", or the traceback.
std::string format_answer(const CallAnswer& answer);

/// The parsed standard output of an ended function job with one task.
struct StoredAnswer {
  std::optional<CallAnswer> answer = {};  ///< unset if the job's outcome is all there is
  bool has_several_calls = false;
  bool has_gap = false;
};
/// Requires such a job. Returns Code::busy if its output cannot be read now.
Result<StoredAnswer> read_answer(Session& session, const wire::JobSummary& job);

/// Returns one line about the result of an ended call. Returns "" for any other job, and if the
/// output does not arrive within a second.
std::string format_call_result(Session& session, const wire::JobSummary& job);

}  // namespace gpl::client
