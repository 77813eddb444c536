#include "peer/execution/output/output_feed.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "gpl/attempt/kept_output.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::peer {
namespace {

/// So far behind what a client has been given the keeper may be.
constexpr std::uint64_t step_bytes = std::uint64_t{64} * 1024;

using wire::OutputStream;

std::size_t stream_index(OutputStream stream) { return static_cast<std::size_t>(stream); }
const char* stream_file(OutputStream stream) {
  return stream == OutputStream::out ? "stdout" : "stderr";
}

}  // namespace

void OutputWatch::attach(JobId job) {
  attached_.insert(job);
  once_attached_.insert(job);
}

void OutputWatch::detach(JobId job) {
  const auto at = attached_.find(job);
  if (at == attached_.end()) return;
  attached_.erase(at);
  if (last_client_gone_ && !is_attached(job)) last_client_gone_(job);
}

OutputWatch::Number OutputWatch::begin(const Fence& attempt, bool attached, Given has) {
  const Number number = ++last_;
  watchers_.emplace(number, Watcher{attempt, attached, has});
  by_attempt_[attempt].insert(number);
  if (attached) tell_follow(attempt, false);
  send_(wire::to_keeper::Watch{attempt, true});
  return number;
}

void OutputWatch::given(Number number, Given has, bool is_idle) {
  Watcher& watcher = watchers_.at(number);
  watcher.has = has;
  // Without holes in files, the keeper can free space only once it knows that all was delivered.
  const bool may_wait = !is_idle || has.out_bytes + has.err_bytes < step_bytes;
  if (watcher.attached) tell_follow(watcher.attempt, may_wait);
}

void OutputWatch::end(Number number) {
  const auto entry = watchers_.find(number);
  if (entry == watchers_.end()) return;
  const Watcher watcher = entry->second;
  watchers_.erase(entry);
  const auto attempt = by_attempt_.find(watcher.attempt);
  attempt->second.erase(number);
  const bool last = attempt->second.empty();
  if (last) by_attempt_.erase(attempt);
  if (watcher.attached) tell_follow(watcher.attempt, false);
  if (last) send_(wire::to_keeper::Watch{watcher.attempt, false});
}

/// What every attached client has been given may go; without any, nothing need be kept for one.
void OutputWatch::tell_follow(const Fence& attempt, bool may_wait) {
  std::optional<Given> least;
  if (const auto numbers = by_attempt_.find(attempt); numbers != by_attempt_.end()) {
    for (const Number number : numbers->second) {
      const Watcher& watcher = watchers_.at(number);
      if (!watcher.attached) continue;
      if (!least) least = watcher.has;
      least->out_bytes = std::min(least->out_bytes, watcher.has.out_bytes);
      least->err_bytes = std::min(least->err_bytes, watcher.has.err_bytes);
    }
  }
  if (!least) {
    if (told_.erase(attempt) > 0) send_(wire::to_keeper::Follow{attempt, false, 0, 0});
    return;
  }
  const auto told = told_.find(attempt);
  if (may_wait && told != told_.end() && least->out_bytes < told->second.out_bytes + step_bytes &&
      least->err_bytes < told->second.err_bytes + step_bytes)
    return;
  told_[attempt] = *least;
  send_(wire::to_keeper::Follow{attempt, true, least->out_bytes, least->err_bytes});
}

void OutputWatch::tell_all() {
  told_.clear();
  for (const auto& [attempt, numbers] : by_attempt_) tell(attempt);
}

void OutputWatch::tell(const Fence& attempt) {
  if (!by_attempt_.contains(attempt)) return;
  told_.erase(attempt);
  tell_follow(attempt, false);
  send_(wire::to_keeper::Watch{attempt, true});
}

bool OutputWindow::has_pieces_of(const Fence& attempt) const {
  return std::ranges::find(on_the_way_, attempt, &Sent::attempt) != on_the_way_.end();
}

void OutputWindow::sent(const Fence& attempt, const wire::Output& piece) {
  const std::uint64_t bytes = piece.data.size();
  on_the_way_.push_back({attempt, piece.at.stream, piece.at.offset + bytes, bytes});
  used_ += bytes;
}

void OutputWindow::taken(std::uint64_t bytes, const Given& given) {
  bytes = std::min(bytes, used_);
  used_ -= bytes;
  taken_of_first_ += bytes;
  while (!on_the_way_.empty() && taken_of_first_ >= on_the_way_.front().bytes) {
    const Sent sent = on_the_way_.front();
    on_the_way_.pop_front();
    taken_of_first_ -= sent.bytes;
    given(sent.attempt, sent.stream, sent.end);
  }
}

OutputFeed::OutputFeed(std::string attempt_folder, const wire::FollowAttempt& asked)
    : path_(std::move(attempt_folder)) {
  at_.task = asked.task;
  at_.attempt = asked.attempt.attempt;
  streams_[stream_index(OutputStream::out)].position = asked.out_bytes;
  streams_[stream_index(OutputStream::err)].position = asked.err_bytes;
}

void OutputFeed::grew(std::uint64_t out_bytes, std::uint64_t err_bytes, bool ended) {
  Stream& out = streams_[stream_index(OutputStream::out)];
  Stream& err = streams_[stream_index(OutputStream::err)];
  out.size = std::max(out.size, out_bytes);
  err.size = std::max(err.size, err_bytes);
  ended_ = ended_ || ended;
}

void OutputFeed::use_record(const std::shared_ptr<const StoredRecord>& record) {
  if (std::exchange(record_, record)) return;
  for (const OutputStream which : attempt::KeptOutput::streams)
    streams_[stream_index(which)] = {
        given(which), record->sizes[stream_index(which)], 0, {}, {}, 0};
}

Result<std::optional<wire::Output>> OutputFeed::next_of_record(std::size_t max_bytes) {
  if (!unpacked_) {
    Result<attempt::OutputRecord> record = record_->read();
    if (!record.ok()) return std::move(record).error();
    unpacked_ = std::move(record).value();
  }
  attempt::StreamSizes ends{};
  for (const attempt::RecordPiece& piece : unpacked_->pieces) {
    std::uint64_t& position = streams_[stream_index(piece.stream)].position;
    const std::uint64_t end = ends[stream_index(piece.stream)] += piece.data.size();
    if (position >= end) continue;
    wire::Output output{{at_.task, at_.attempt, piece.stream, position},
                        piece.data.substr(piece.data.size() - (end - position), max_bytes),
                        0,
                        piece.written_at};
    position += output.data.size();
    return std::optional(std::move(output));
  }
  return std::optional<wire::Output>();
}

bool OutputFeed::has_more(const Stream& stream) const {
  return stream.ahead || stream.position < stream.size || (ended_ && stream.skipped > 0);
}

Result<std::optional<wire::Output>> OutputFeed::next(std::size_t max_bytes) {
  if (max_bytes == 0) return std::optional<wire::Output>();
  if (record_) return next_of_record(max_bytes);
  for (const OutputStream which : attempt::KeptOutput::streams) {
    for (Stream& stream = streams_[stream_index(which)]; !stream.ahead && has_more(stream);) {
      Result<std::optional<wire::Output>> piece = read(which, max_bytes);
      if (!piece.ok()) return piece;
      stream.ahead = std::move(piece).value();
    }
  }
  if (!streams_[0].ahead && !streams_[1].ahead) return std::optional<wire::Output>();
  find_turn();
  for (const OutputStream which : attempt::KeptOutput::streams) {
    const std::size_t i = stream_index(which);
    if (streams_[i].ahead && !marks_.empty() && given(which) < marks_.front().from[i])
      return std::optional(cut(
          streams_[i], std::min<std::uint64_t>(max_bytes, marks_.front().from[i] - given(which))));
  }
  return std::optional(cut(streams_[streams_[0].ahead ? 0 : 1], max_bytes));
}

std::function<void()> OutputFeed::cold_read() {
  if (record_) {
    if (unpacked_ || !record_->is_cold()) return {};
    return [record = *record_] { (void)record.read(); };
  }
  for (const OutputStream which : attempt::KeptOutput::streams) {
    const Stream& stream = streams_[stream_index(which)];
    if (stream.ahead || stream.position >= stream.size || !open(which).ok()) continue;
    const std::uint64_t end = std::min<std::uint64_t>(stream.size, stream.position + piece_bytes);
    if (posix::is_cached(stream.file.get(), stream.position) &&
        posix::is_cached(stream.file.get(), end - 1))
      continue;
    return [path = path_ + "/" + stream_file(which), from = stream.position] {
      const posix::Fd file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
      if (::lseek(file.get(), static_cast<off_t>(from), SEEK_SET) >= 0)
        (void)posix::read_bytes(file.get(), wire::follow_window_bytes);
    };
  }
  return {};
}

std::uint64_t OutputFeed::given(OutputStream which) const {
  const Stream& stream = streams_[stream_index(which)];
  return stream.ahead ? stream.ahead->at.offset + stream.given : stream.position;
}

/// Without marks (a power loss, a full disk) all is one turn.
void OutputFeed::find_turn() {
  if (!times_.valid())
    times_.reset(::openat(folder_.get(), "times", O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  for (;; marks_.pop_front()) {
    if (marks_.empty()) {
      std::array<attempt::OutputMark, 256> more;
      const ssize_t got = ::pread(times_.get(), more.data(), sizeof more,
                                  static_cast<off_t>(marks_read_ * sizeof more[0]));
      if (got > 0)
        marks_.assign(more.begin(), more.begin() + static_cast<std::size_t>(got) / sizeof more[0]);
      marks_read_ += marks_.size();
    }
    if (marks_.empty() || given(OutputStream::out) < marks_.front().from[0] ||
        given(OutputStream::err) < marks_.front().from[1])
      return;
    written_at_ = marks_.front().at;
  }
}

wire::Output OutputFeed::cut(Stream& stream, std::uint64_t most) {
  wire::Output& all = *stream.ahead;
  wire::Output piece{all.at, {}, std::exchange(all.skipped_bytes, 0), written_at_};
  piece.at.offset += stream.given;
  const bool is_rest = all.data.size() - stream.given <= most;
  piece.data =
      is_rest && stream.given == 0 ? std::move(all.data) : all.data.substr(stream.given, most);
  stream.given = is_rest ? 0 : stream.given + most;
  if (is_rest) stream.ahead.reset();
  return piece;
}

Result<std::optional<wire::Output>> OutputFeed::read(OutputStream which, std::size_t max_bytes) {
  Stream& stream = streams_[stream_index(which)];
  std::string data;
  if (stream.position < stream.size) {
    Result<std::string> bytes = read_file(which, max_bytes);
    if (!bytes.ok()) return std::move(bytes).error();
    data = std::move(bytes).value();
    // After the bytes: what was in a hole while they were read is in this by now.
    const Result<attempt::SkippedOutput> skipped = attempt::read_skipped(folder_.get());
    if (!skipped.ok()) return skipped.error();
    if (Status there = check_folder(); !there.ok()) return there.error();
    const attempt::Stretch& hole = skipped.value().of[stream_index(which)];
    if (stream.position >= hole.from && stream.position < hole.to) {
      stream.skipped += hole.to - stream.position;
      stream.position = hole.to;
      return std::optional<wire::Output>();
    }
    if (!hole.empty() && hole.from > stream.position)
      data.resize(static_cast<std::size_t>(
          std::min<std::uint64_t>(data.size(), hole.from - stream.position)));
    if (data.empty()) {
      return Error{Code::io, path_ + "/" + stream_file(which) + " ends at byte " +
                                 std::to_string(stream.position) + ", but the job has written " +
                                 std::to_string(stream.size)};
    }
  }
  wire::Output output;
  output.at = at_;
  output.at.stream = which;
  output.at.offset = stream.position;
  output.skipped_bytes = std::exchange(stream.skipped, 0);
  stream.position += data.size();
  output.data = std::move(data);
  return std::optional<wire::Output>(std::move(output));
}

Result<std::string> OutputFeed::read_file(OutputStream which, std::size_t bytes) {
  if (Status opened = open(which); !opened.ok()) return opened.error();
  Stream& stream = streams_[stream_index(which)];
  const auto wanted = static_cast<std::size_t>(
      std::min<std::uint64_t>(std::min(bytes, piece_bytes), stream.size - stream.position));
  std::optional<std::string> data;
  if (::lseek(stream.file.get(), static_cast<off_t>(stream.position), SEEK_SET) >= 0)
    data = posix::read_bytes(stream.file.get(), wanted);
  if (!data) return posix::io_error("cannot read " + path_ + "/" + stream_file(which));
  return *std::move(data);
}

Status OutputFeed::open(OutputStream which) {
  if (!folder_.valid()) {
    folder_.reset(::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!folder_.valid()) return posix::io_error("cannot open the attempt directory " + path_);
  }
  posix::Fd& file = streams_[stream_index(which)].file;
  if (file.valid()) return success();
  file.reset(
      ::openat(folder_.get(), stream_file(which), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (!file.valid()) return posix::io_error("cannot open " + path_ + "/" + stream_file(which));
  return success();
}

// It is moved away before anything in it is removed: until then `skipped` says what it should.
Status OutputFeed::check_folder() const {
  struct stat named;
  struct stat opened;
  if (::stat(path_.c_str(), &named) == 0 && ::fstat(folder_.get(), &opened) == 0 &&
      named.st_dev == opened.st_dev && named.st_ino == opened.st_ino) {
    return success();
  }
  return Error{Code::not_found, "the output in " + path_ + " has been discarded"};
}

bool OutputFeed::drained() const {
  return ended_ && !has_more(streams_[0]) && !has_more(streams_[1]);
}

std::uint64_t first_wanted(const OutputSources& sources, const wire::Follow& asked,
                           const Fence& attempt, OutputStream stream, std::uint64_t had) {
  if (had > 0 || !asked.last_bytes) return had;
  std::uint64_t size = 0;
  if (const LocalAttempt* known = sources.attempts.find(attempt); known != nullptr && known->record)
    size = known->record->sizes[stream_index(stream)];
  else if (struct stat file{};
           ::stat((sources.attempt_folder(attempt) + "/" + stream_file(stream)).c_str(), &file) ==
           0)
    size = static_cast<std::uint64_t>(file.st_size);
  return size - std::min(size, *asked.last_bytes);
}

AttemptStream::AttemptStream(const OutputSources& sources, OutputWindow& window,
                             const wire::FollowAttempt& asked)
    : sources_(sources),
      window_(window),
      attempt_(asked.attempt),
      job_(asked.job),
      given_{asked.out_bytes, asked.err_bytes},
      feed_(sources.attempt_folder(asked.attempt), asked),
      watching_(sources.watch.begin(asked.attempt, asked.attached, given_)) {}

AttemptStream::~AttemptStream() { sources_.watch.end(watching_); }

Status AttemptStream::give(const std::function<void(wire::Answer)>& answer) {
  if (const LocalAttempt* attempt = sources_.attempts.find(attempt_)) {
    if (attempt->record) feed_.use_record(attempt->record);
    feed_.grew(attempt->out_bytes, attempt->err_bytes,
               attempt->output_complete && attempt->outcome.has_value());
  }
  while (window_.room() > 0 && !awaits_disk_) {
    // Some file systems never report cached data, so one read always follows the wait.
    if (std::function<void()> read =
            std::exchange(was_read_ahead_, false) ? nullptr : feed_.cold_read()) {
      awaits_disk_ = true;
      sources_.pool.submit(ticket_, std::move(read), [this] {
        awaits_disk_ = false;
        was_read_ahead_ = true;
        sources_.news.changed(job_);
      });
      break;
    }
    auto piece = feed_.next(window_.room());
    if (!piece.ok()) return std::move(piece).error();
    if (!piece.value()) break;
    window_.sent(attempt_, *piece.value());
    answer(std::move(*piece.value()));
  }
  return success();
}

void AttemptStream::was_given(wire::OutputStream stream, std::uint64_t end) {
  (stream == wire::OutputStream::out ? given_.out_bytes : given_.err_bytes) = end;
  sources_.watch.given(watching_, given_, !window_.has_pieces_of(attempt_));
}

}  // namespace gpl::peer
