#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gpl::web {

/// The standard output or standard error of one attempt.
struct LogStream {
  std::uint64_t attempt = 0;
  bool is_error = false;
  friend auto operator<=>(const LogStream&, const LogStream&) = default;
};

/// How much of a task's log a browser has. The server keeps no state between polls.
struct LogCursor {
  /// Keeps a cursor within the header limit. A full cursor covers all older streams.
  static constexpr std::size_t max_streams = 128;
  std::map<LogStream, std::uint64_t> offsets;
  /// The next poll should read only the end: it is the first, or the job writes too fast.
  bool wants_tail = true;
  friend bool operator==(const LogCursor&, const LogCursor&) = default;
};

/// The text needs no escaping in a URL.
std::string format_cursor(const LogCursor& cursor);
/// "" is the cursor of the first poll. Returns nothing for invalid text.
std::optional<LogCursor> parse_cursor(std::string_view text);

struct LogChunk {
  LogStream stream;
  std::uint64_t skipped_bytes = 0;  ///< before `text`
  std::string text;
};

struct LogPage {
  std::vector<LogChunk> chunks;
  LogCursor cursor;
};

/// Collects the output for one poll. It keeps the last `max_bytes` that follow the cursor.
class LogPageBuilder {
 public:
  static constexpr std::size_t max_bytes = std::size_t{256} * 1024;
  static constexpr std::size_t max_pieces = 4096;

  explicit LogPageBuilder(LogCursor cursor);

  /// Ignores the bytes that the cursor or an earlier call has covered.
  void add(LogStream stream, std::uint64_t offset, std::string_view data);
  bool has_overflowed() const { return !dropped_.empty(); }
  /// An incomplete UTF-8 character at the end of a stream is left for the next poll, unless
  /// `is_final`.
  LogPage finish(bool is_final) const;

 private:
  struct Piece {
    LogStream stream;
    std::uint64_t offset = 0;
    std::string data;
  };

  LogCursor start_;
  std::map<LogStream, std::uint64_t> received_;  ///< end offsets
  std::map<LogStream, std::uint64_t> dropped_;   ///< end offsets
  std::deque<Piece> pieces_;
  std::size_t size_bytes_ = 0;
};

}  // namespace gpl::web
