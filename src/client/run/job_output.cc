#include "gpl/client/job_output.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>

#include "gpl/artifact/folder.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/client/job_grid.h"
#include "gpl/core/text.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"

namespace gpl::client {

namespace {
constexpr std::size_t most_remembered = std::size_t{1} << 20;  // of a stream
constexpr std::size_t longest_line = std::size_t{64} * 1024;   // with a tag; what is longer is cut
bool is_one_target(const OutputTargets& targets) {
  struct stat out;
  struct stat err;
  return !targets.out_closed && ::fstat(targets.out, &out) == 0 &&
         ::fstat(targets.err, &err) == 0 && out.st_dev == err.st_dev && out.st_ino == err.st_ino;
}

}  // namespace

std::string last_state(std::string_view line) {
  constexpr std::string_view line_up = "\x1b[A";  // of bars below each other
  while (line.ends_with('\r') || line.ends_with(line_up))
    line.remove_suffix(line.ends_with('\r') ? 1 : line_up.size());
  return std::string(line.substr(line.rfind('\r') + 1));
}

std::string skipped_words(std::uint64_t bytes) {
  return "... " + format_file_size(bytes) + " of output omitted here";
}

JobOutput::JobOutput(posix::Loop& loop, const OutputTargets& targets,
                     std::optional<wire::OutputStream> only, Told told)
    : loop_(loop),
      tags_tasks_(targets.tags_tasks),
      grid_(targets.grid),
      task_folder_(targets.task_folder),
      of_gang_(targets.of_gang),
      is_one_target_(is_one_target(targets)),
      is_terminal_(::isatty(targets.out) != 0),
      only_rank_(targets.only_rank),
      only_(only),
      told_(std::move(told)),
      out_(loop, targets.out, targets.out_closed, queue_told(wire::OutputStream::out)),
      err_(loop, targets.err, false, queue_told(wire::OutputStream::err)) {
  out_.show_sources_in(targets.source_directory);
  err_.show_sources_in(targets.source_directory);
}

OutputQueue::Told JobOutput::queue_told(wire::OutputStream stream) {
  return {[this](const wire::Position& end, std::size_t bytes) { handed_on(end, bytes); },
          [this, stream](int error) { told_.failed(stream, error); }};
}

void JobOutput::take(wire::Output&& output) {
  wire::Position at = output.at;
  const Key key{at.task, at.attempt, at.stream};
  std::uint64_t& received = received_[key];
  const std::uint64_t end = at.offset + output.data.size();
  // The peer began further back than it was asked to.
  if (end <= received) return count_taken(output.data.size());
  if (at.offset < received) {
    const std::uint64_t known = received - at.offset;
    output.data.erase(0, known);
    at.offset = received;
    count_taken(known);
  } else if (output.skipped_bytes > 0 && (!only_ || *only_ == at.stream)) {
    has_gap_ = true;
    if (told_.skipped) told_.skipped(output.skipped_bytes);
  }
  received = end;
  if (only_ && *only_ != at.stream) {
    at.offset = end;
    return handed_on(at, output.data.size());
  }
  if (output.skipped_bytes > 0) shown_[{at.task, at.stream}] = {at.attempt, {}, {}, false};
  if (!task_folder_.empty() && !of_gang_) {
    add_to_file(std::to_string(at.task.value), output.data);
    at.offset = end;
    return handed_on(at, output.data.size());
  }
  if (tags_tasks_ || of_gang_) return add_lines(at, output.data);
  if (may_repeat_) leave_out_repetition(at, output.data);
  queue_of(at.stream).add(at, std::move(output.data));
}

/// What waits for the rest of its line counts as taken: it must not keep other tasks' from coming.
void JobOutput::add_lines(const wire::Position& at, const std::string& data) {
  std::string& line = unfinished_[{at.task, at.attempt, at.stream}];
  const std::uint64_t end = at.offset + data.size();
  count_taken(data.size());
  line += data;
  std::size_t whole = line.rfind('\n') + 1;  // 0: no line ends here
  if (whole == 0 && line.size() >= longest_line) whole = line.size();
  if (whole == 0) return;
  wire::Position first = at;
  first.offset = end - line.size();
  const std::string lines = line.substr(0, whole);
  line.erase(0, whole);
  show_lines(first, lines);
}

void JobOutput::show_lines(const wire::Position& at, std::string_view lines) {
  const std::size_t bytes = lines.size();
  std::string of_ranks = of_gang_ ? sort_ranks(array_task_of(at.task), lines) : "";
  if (of_gang_ && (!tags_tasks_ || of_ranks.empty()))
    return queue_of(at.stream).add_words(at, std::move(of_ranks), bytes);
  if (of_gang_) lines = of_ranks;
  const std::string tag = "[" + task_label(grid_.get(), at.task) + "] ";
  std::string words;
  while (!lines.empty()) {
    const std::size_t end = std::min(lines.find('\n'), lines.size() - 1) + 1;
    const std::string_view line = lines.substr(0, end);
    words.append(tag).append(is_terminal_ ? last_state(line.substr(0, line.find('\n'))) + "\n"
                                          : line);
    lines.remove_prefix(end);
  }
  if (!words.ends_with('\n')) words += '\n';
  queue_of(at.stream).add_words(at, std::move(words), bytes);
}

/// A progress bar's carriage return would overwrite the rank in front of it.
static std::string with_repeated_tags(std::string_view lines) {
  if (lines.find('\r') == std::string_view::npos) return std::string(lines);
  std::string shown;
  std::string_view tag;
  for (std::size_t at = 0; at < lines.size(); ++at) {
    if (at == 0 || lines[at - 1] == '\n') {
      TextCursor line(lines.substr(at));
      const bool has_tag =
          line.take('[') && !line.take_while(is_alphanumeric, 16).empty() && line.take("] ");
      tag = lines.substr(at, has_tag ? line.at() : 0);
    } else if (lines[at - 1] == '\r' && lines[at] != '\r' && lines[at] != '\n') {
      shown += tag;
    }
    shown += lines[at];
  }
  return shown;
}

/// Gives what is to be shown. Lines without a tag are gpl's own.
std::string JobOutput::sort_ranks(TaskId task, std::string_view lines) {
  if (task_folder_.empty() && only_rank_.empty()) return with_repeated_tags(lines);
  std::map<std::string, std::string> by_tag;
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, std::min(lines.find('\n'), lines.size() - 1) + 1);
    lines.remove_prefix(line.size());
    TextCursor text(line);
    const std::string tag(text.take('[') ? text.take_while(is_alphanumeric, 16) : "");
    if (text.take("] "))
      by_tag[tag] += text.rest();
    else
      by_tag[""] += line;
  }
  const std::string prefix = tags_tasks_ ? format_task_id(task) + "." : "";
  for (const auto& [tag, text] : by_tag)
    if (!task_folder_.empty() && !tag.empty()) add_to_file(prefix + tag, text);
  return by_tag[only_rank_];
}

/// Both streams in one, as they come. What an earlier run has left there goes.
void JobOutput::add_to_file(const std::string& tag, std::string_view data) {
  const std::string path = path_of(tag);
  // The directory has passed the gate, but a link in it can lead anywhere.
  if (!in_files_.contains(tag) && artifact::read_link(AT_FDCWD, path.c_str()) &&
      !artifact::WriteGate(".").allows(path + "/"))
    return told_.file_failed(path, EPERM);
  const bool is_first = in_files_.insert(tag).second;
  const posix::Fd file(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | (is_first ? O_TRUNC : O_APPEND), 0666));
  if (!file.valid() || !posix::write_all(file.get(), data).ok()) told_.file_failed(path, errno);
}

void JobOutput::add_empty_files(TaskRange tasks) {
  if (of_gang_) return;  // its files belong to ranks
  for (TaskId task = tasks.first; task <= tasks.last; ++task.value) {
    const std::string tag = std::to_string(task.value);
    if (in_files_.contains(tag)) continue;
    add_to_file(tag, "");
    in_files_.erase(tag);
  }
}

void JobOutput::finish() {
  for (const auto& [key, line] : std::exchange(unfinished_, {})) {
    const auto& [task, attempt, stream] = key;
    if (!line.empty()) show_lines({task, attempt, stream, received_[key] - line.size()}, line);
  }
}

/// `data`, which begins at `at`, becomes what is to be shown: less than it was, or more, when it is
/// no repetition after all.
void JobOutput::leave_out_repetition(wire::Position& at, std::string& data) {
  Shown& shown = shown_[{at.task, at.stream}];
  if (at.attempt < shown.attempt) return;
  if (shown.attempt < at.attempt) {
    shown.repeats = at.offset == 0 && shown.is_whole && !shown.text.empty();
    shown.before = shown.repeats ? shown.attempt : AttemptId();
    if (!shown.repeats) shown = {};
    shown.same = 0;
    shown.is_whole = at.offset == 0;
    shown.attempt = at.attempt;
  }
  if (shown.repeats) {
    const std::size_t compared = std::min(data.size(), shown.text.size() - shown.same);
    if (shown.text.compare(shown.same, compared, data, 0, compared) == 0) {
      shown.same += compared;
      shown.repeats = shown.same < shown.text.size();
      queue_of(at.stream).add(at, data.substr(0, compared), true);
      data.erase(0, compared);
      at.offset += compared;
    } else {
      data.insert(0, shown.text, 0, shown.same);
      at.offset -= shown.same;
      handed_on_[{at.task, at.attempt, at.stream}] = at.offset;
      counted_before_ += shown.same;
      shown = {at.attempt, {}, {}};
    }
  }
  if (shown.text.size() + data.size() > most_remembered) shown = {at.attempt, {}, {}, false};
  if (shown.is_whole && !shown.repeats) shown.text += data;
}

void JobOutput::handed_on(const wire::Position& end, std::uint64_t bytes) {
  std::uint64_t& offset = handed_on_[Key{end.task, end.attempt, end.stream}];
  offset = std::max(offset, end.offset);
  count_taken(bytes);
}

void JobOutput::count_taken(std::uint64_t bytes) {
  const std::uint64_t known = std::min(bytes, counted_before_);
  counted_before_ -= known;
  untold_bytes_ += bytes - known;
  if (std::exchange(*telling_, true)) return;
  loop_.at_end_of_turn([this, lives = std::weak_ptr(telling_)] {
    if (lives.expired()) return;
    *telling_ = false;
    const std::uint64_t taken = std::exchange(untold_bytes_, 0);
    if (taken > 0) told_.taken(taken);
  });
}

std::vector<wire::Position> JobOutput::begin_anew() {
  out_.drop();
  err_.drop();
  unfinished_.clear();
  for (auto& [key, shown] : shown_) {
    const auto& [task, stream] = key;
    const std::uint64_t written = handed_on_[{task, shown.attempt, stream}];
    shown.seen = std::max<std::size_t>(written, shown.seen);
    if (const AttemptId attempt = std::exchange(shown.before, {}); attempt != AttemptId()) {
      // The rest of it is what the next one writes.
      std::uint64_t& before = handed_on_[{task, attempt, stream}];
      shown.seen = std::max<std::size_t>(before, shown.seen);
      before = received_[{task, attempt, stream}];
    }
    if (shown.text.size() > shown.seen) shown.text.resize(shown.seen);
    shown.same = std::min<std::size_t>(written, shown.text.size());
    shown.repeats = shown.same < shown.text.size();
  }
  received_ = handed_on_;
  untold_bytes_ = counted_before_ = 0;
  std::vector<wire::Position> positions;
  for (const auto& [key, offset] : handed_on_) {
    const auto& [task, attempt, stream] = key;
    positions.push_back({task, attempt, stream, offset});
  }
  return positions;
}

}  // namespace gpl::client
