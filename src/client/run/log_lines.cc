#include "client/run/log_lines.h"

#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <utility>

#include "gpl/client/job_grid.h"
#include "gpl/client/job_words.h"
#include "gpl/client/python_hints.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

constexpr std::size_t longest_log_line = std::size_t{1} << 20U;

/// "2026-03-01 14:03:59.250".
std::string time_stamp(Instant at) {
  if (at <= Instant()) return "time unknown           ";
  return local_time(at, Shown::second) + "." +
         std::to_string(1000 + at.since_epoch_ms % 1000).substr(1);
}

}  // namespace

void LogLines::take(const wire::Output& output) {
  const auto [entry, is_new] =
      streams_.try_emplace({output.at.task, output.at.attempt, output.at.stream});
  Stream& stream = entry->second;
  std::string_view data = output.data;
  const std::uint64_t end = output.at.offset + data.size();
  if (end < stream.at.offset) return;
  if (output.at.offset < stream.at.offset) data.remove_prefix(stream.at.offset - output.at.offset);
  stream.at = output.at;
  stream.at.offset = end;
  if (wish_.only && *wish_.only != output.at.stream) return;
  if (is_new) {
    stream.was_cut = stream.lacks_line_start = output.at.offset > output.skipped_bytes;
    stream.known_after = pieces_ + 1;
  }
  if (output.skipped_bytes > 0) {
    if (!stream.open.empty()) end_line(stream);
    if (!wish_.since || output.written_at == Instant() || output.written_at >= *wish_.since)
      stream.gap_bytes += output.skipped_bytes;
    stream.lines_before_gap = stream.lines;
    if (!holds_) report_gap(stream);
  }
  stream.written_at = output.written_at;
  stream.piece = ++pieces_;
  while (!data.empty()) {
    const std::size_t length = std::min(data.find('\n'), data.size());
    stream.open += data.substr(0, length);
    if (length < data.size() || stream.open.size() >= longest_log_line) end_line(stream);
    data.remove_prefix(std::min(length + 1, data.size()));
  }
  drop_overwritten(stream);
  if (holds_) return;
  release();
  if (wish_.follow && !stream.open.empty() && voice_.shows_progress())
    bar_->show(shown(stream).value_or(""));
}

std::optional<std::string> LogLines::shown(const Stream& stream) const {
  if (wish_.since && stream.written_at != Instant() && stream.written_at < *wish_.since)
    return std::nullopt;
  TextCursor line(stream.open);
  std::vector<std::string> tag;
  if (wish_.names_job) tag.push_back(std::to_string(wish_.job.value));
  if (wish_.targets.tags_tasks) tag.push_back(task_label(wish_.targets.grid.get(), stream.at.task));
  if (const std::string& rank = wish_.targets.only_rank; !rank.empty()) {
    if (!line.take("[" + rank + "] ")) return std::nullopt;
  } else if (wish_.targets.of_gang && line.take('[')) {
    const std::string_view own = line.take_while(is_alphanumeric);
    if (wish_.targets.tags_tasks)
      tag.back().append("] [").append(own);
    else
      tag.emplace_back(own);
    line.take("] ");
  }
  return (wish_.timestamps ? time_stamp(stream.written_at) + " " : "") +
         (tag.empty() ? "" : "[" + joined(tag, ".") + "] ") + last_state(line.rest());
}

/// A bar may be written over for days.
void LogLines::drop_overwritten(Stream& stream) const {
  const std::size_t last = stream.open.find_last_not_of('\r');
  const std::size_t over = last == std::string::npos ? last : stream.open.rfind('\r', last);
  if (over == std::string::npos || wish_.targets.of_gang) return;
  stream.open.erase(0, over);
  stream.lacks_line_start = false;
}

void LogLines::end_line(Stream& stream) {
  if (stream.lacks_line_start) drop_overwritten(stream);
  if (std::exchange(stream.lacks_line_start, false)) stream.known_after = stream.piece;
  HeldLines& lines = lines_[tail_of(stream)];
  if (const std::optional<std::string> line = shown(stream)) {
    if (sink_)
      sink_(*line);
    else
      lines.emplace(stream.piece, LogLine{stream.at, stream.written_at, *line});
    ++stream.lines;
  }
  stream.open.clear();
  if (holds_ && lines.size() > *wish_.tail) lines.erase(lines.begin());
}

std::vector<wire::Position> LogLines::positions() const {
  std::vector<wire::Position> all;
  for (const auto& [key, stream] : streams_) all.push_back(stream.at);
  return all;
}

std::vector<std::string> LogLines::unfinished_lines(std::size_t max_lines) const {
  std::vector<std::string> lines;
  for (const auto& [key, stream] : streams_)
    if (lines.size() < max_lines && !stream.open.empty())
      lines.push_back(shown(stream).value_or(""));
  return lines;
}

bool LogLines::has_tail() const {
  return std::all_of(streams_.begin(), streams_.end(), [&](const auto& each) {
    const Stream& stream = each.second;
    if (!stream.was_cut || stream.lines > *wish_.tail || *wish_.tail == 0) return true;
    // Otherwise other streams must fill the tail with later lines.
    const auto held = lines_.find(tail_of(stream));
    return held != lines_.end() && held->second.size() == *wish_.tail &&
           held->second.begin()->first >
               (stream.lacks_line_start ? stream.piece : stream.known_after);
  });
}

/// A gap before the tail does not count. The first line after a gap is incomplete.
void LogLines::report_gap(Stream& stream) {
  const std::uint64_t bytes = std::exchange(stream.gap_bytes, 0);
  if (bytes == 0 || (holds_ && stream.lines - stream.lines_before_gap > *wish_.tail)) return;
  has_gap_ = true;
  if (!sink_) voice_.complain(skipped_words(bytes));
}

void LogLines::release() {
  if (holds_)
    for (auto& [key, stream] : streams_) report_gap(stream);
  holds_ = false;
  for (auto& [task, lines] : lines_) write(lines);
  lines_.clear();
}

void LogLines::write(HeldLines& lines) {
  for (; wish_.on_line && !lines.empty() && error_ == 0; lines.erase(lines.begin()))
    if (!wish_.on_line(lines.begin()->second)) error_ = EPIPE;
  while (!lines.empty() && error_ == 0) {
    const wire::OutputStream which = lines.begin()->second.at.stream;
    std::string text;
    for (; !lines.empty() && lines.begin()->second.at.stream == which; lines.erase(lines.begin()))
      text.append(lines.begin()->second.text).push_back('\n');
    bar_->clear();
    const int target = which == wire::OutputStream::out ? wish_.targets.out : wish_.targets.err;
    if (!wish_.targets.source_directory.empty() && ::isatty(target) != 0)
      localize_tracebacks(text, wish_.targets.source_directory);
    if (!posix::write_all(target, text).ok()) error_ = errno;
  }
}

void LogLines::finish() {
  for (auto& [key, stream] : streams_)
    if (!trimmed(last_state(stream.open)).empty()) end_line(stream);
  release();
}

}  // namespace gpl::client
