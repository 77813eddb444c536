#include "web/log_page.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "gpl/core/text.h"

namespace gpl::web {
namespace {

constexpr std::size_t max_continuation_bytes = 3;

/// In UTF-8: 0 for ASCII, 1 for a continuation byte, and otherwise the character's length.
std::size_t leading_ones(char byte) {
  return static_cast<std::size_t>(std::countl_one(static_cast<unsigned char>(byte)));
}

std::size_t incomplete_prefix_bytes(std::string_view text) {
  return TextCursor(text)
      .take_while([](char byte) { return leading_ones(byte) == 1; }, max_continuation_bytes)
      .size();
}

std::size_t incomplete_suffix_bytes(std::string_view text) {
  for (std::size_t count = 1; count <= std::min(text.size(), max_continuation_bytes); ++count) {
    const std::size_t length = leading_ones(text[text.size() - count]);
    if (length != 1) return length > count && length <= max_continuation_bytes + 1 ? count : 0;
  }
  return 0;
}

/// Appends the text, records any gap before it, and advances the cursor.
void append_chunk(LogPage& page, LogStream stream, std::uint64_t offset, std::string_view text) {
  const std::uint64_t gap =
      offset - std::exchange(page.cursor.offsets[stream], offset + text.size());
  if (gap == 0 && text.empty()) return;
  if (gap > 0 || page.chunks.empty() || page.chunks.back().stream != stream)
    page.chunks.push_back({stream, gap, ""});
  page.chunks.back().text += text;
}

}  // namespace

std::string format_cursor(const LogCursor& cursor) {
  std::string text = cursor.wants_tail ? "t" : "n";
  for (const auto& [stream, offset] : cursor.offsets)
    text += "." + std::to_string(stream.attempt) + (stream.is_error ? "e" : "o") +
            std::to_string(offset);
  return text;
}

std::optional<LogCursor> parse_cursor(std::string_view text) {
  LogCursor cursor;
  if (text.empty()) return cursor;
  TextCursor input(text);
  cursor.wants_tail = input.take('t');
  if (!cursor.wants_tail && !input.take('n')) return std::nullopt;
  while (cursor.offsets.size() < LogCursor::max_streams && input.take('.')) {
    const auto attempt = number_in<std::uint64_t>(input.take_while(is_digit));
    const bool is_error = input.take('e');
    if (!attempt || (!is_error && !input.take('o'))) return std::nullopt;
    const auto offset = number_in<std::uint64_t>(input.take_while(is_digit));
    if (!offset) return std::nullopt;
    cursor.offsets[{*attempt, is_error}] = *offset;
  }
  if (!input.at_end()) return std::nullopt;
  return cursor;
}

LogPageBuilder::LogPageBuilder(LogCursor cursor)
    : start_(std::move(cursor)), received_(start_.offsets) {}

void LogPageBuilder::add(LogStream stream, std::uint64_t offset, std::string_view data) {
  if (start_.offsets.size() == LogCursor::max_streams && stream < start_.offsets.begin()->first)
    return;
  std::uint64_t& end = received_[stream];
  if (offset + data.size() <= end) return;
  if (offset < end) {
    data.remove_prefix(end - offset);
    offset = end;
  }
  if (offset > end || pieces_.empty() || pieces_.back().stream != stream)
    pieces_.push_back({stream, offset, ""});
  pieces_.back().data += data;
  end = offset + data.size();
  size_bytes_ += data.size();

  while (size_bytes_ > max_bytes || pieces_.size() > max_pieces) {
    Piece& oldest = pieces_.front();
    std::size_t count = oldest.data.size();
    if (pieces_.size() <= max_pieces) count = std::min(count, size_bytes_ - max_bytes);
    oldest.data.erase(0, count);
    oldest.offset += count;
    size_bytes_ -= count;
    dropped_[oldest.stream] = oldest.offset;
    if (oldest.data.empty()) pieces_.pop_front();
  }
}

LogPage LogPageBuilder::finish(bool is_final) const {
  LogPage page{{}, start_};
  std::map<LogStream, std::uint64_t>& offsets = page.cursor.offsets;
  for (const auto& [stream, end] : dropped_)
    if (end == received_.at(stream)) append_chunk(page, stream, end, "");

  std::map<LogStream, std::string> incomplete;
  for (const Piece& piece : pieces_) {
    std::string& held = incomplete[piece.stream];
    std::uint64_t offset = offsets[piece.stream];
    if (piece.offset == offset + held.size()) {
      held += piece.data;
    } else {
      const std::size_t cut = incomplete_prefix_bytes(piece.data);
      offset = piece.offset + cut;
      held = piece.data.substr(cut);
    }
    const std::size_t complete = held.size() - incomplete_suffix_bytes(held);
    append_chunk(page, piece.stream, offset, std::string_view(held).substr(0, complete));
    held.erase(0, complete);
  }
  if (is_final)
    for (const auto& [stream, held] : incomplete) append_chunk(page, stream, offsets[stream], held);

  std::uint64_t growth_bytes = 0;
  for (const LogChunk& chunk : page.chunks) growth_bytes += chunk.skipped_bytes + chunk.text.size();
  page.cursor.wants_tail = growth_bytes > max_bytes;
  while (offsets.size() > LogCursor::max_streams) offsets.erase(offsets.begin());
  return page;
}

}  // namespace gpl::web
