#include "gpl/attempt/kept_output.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <cerrno>
#include <format>
#include <string>
#include <utility>

#include "attempt/write_order.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/record.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t max_bytes = 1024;
constexpr const char* stretch_keys[2][2] = {{"stdout_from", "stdout_to"},
                                            {"stderr_from", "stderr_to"}};

// Always as many digits, so that a later text covers an earlier one.
std::string digits(std::uint64_t number) { return std::format("{:020}", number); }

std::string encode_skipped(const SkippedOutput& skipped) {
  posix::Record record;
  for (std::size_t i = 0; i < skipped.of.size(); ++i) {
    // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): both are set by their defaults
    record.add(stretch_keys[i][0], digits(skipped.of[i].from));
    record.add(stretch_keys[i][1], digits(skipped.of[i].to));
  }
  return record.encode();
}

constexpr std::size_t kept_chunk_bytes = std::size_t{64} * 1024;
constexpr std::uint64_t last_words_bytes = std::uint64_t{64} * 1024;
constexpr Duration retry_every = milliseconds(200);
// Output of less is not what has filled a disk, and to give it up would help nobody.
constexpr std::uint64_t little_output_bytes = std::uint64_t{1} << 20U;

Result<posix::Fd> open_file(int folder, const char* name) {
  posix::Fd file(::openat(folder, name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file.valid()) {
    return posix::io_error(std::string("cannot create the attempt's '") + name + "' file");
  }
  return file;
}

std::uint64_t before_last_words(std::uint64_t bytes) {
  return bytes - std::min(bytes, last_words_bytes);
}

/// One that has no other flags: a pipe of ours.
void make_non_blocking(int fd) { ::fcntl(fd, F_SETFL, O_NONBLOCK); }

}  // namespace

Result<SkippedOutput> read_skipped(int attempt_folder) {
  Result<std::string> bytes = posix::read_file_at(attempt_folder, "skipped", max_bytes);
  // One that is being written over is seen half old, half new: twice the same is a whole one.
  for (bool same = false; bytes.ok() && !same;) {
    Result<std::string> again = posix::read_file_at(attempt_folder, "skipped", max_bytes);
    same = again.ok() && again.value() == bytes.value();
    bytes = std::move(again);
  }
  if (!bytes.ok()) {
    if (bytes.error().code == Code::not_found) return SkippedOutput{};
    return bytes.error();
  }
  const Result<posix::Record> record = posix::Record::decode(bytes.value());
  if (!record.ok()) return record.error();
  SkippedOutput skipped;
  for (std::size_t i = 0; i < skipped.of.size(); ++i) {
    const std::int64_t from =
        record.value().number(stretch_keys[i][0]);  // 0 in one that is yet empty
    const std::int64_t to = record.value().number(stretch_keys[i][1]);
    if (from < 0 || to < from)
      return Error{Code::invalid, "the attempt's 'skipped' file has an invalid byte range"};
    skipped.of[i] = {static_cast<std::uint64_t>(from), static_cast<std::uint64_t>(to)};
  }
  return skipped;
}

Status write_skipped(int file, const SkippedOutput& skipped) {
  const std::string bytes = encode_skipped(skipped);
  const ssize_t put = ::pwrite(file, bytes.data(), bytes.size(), 0);
  if (put == static_cast<ssize_t>(bytes.size())) return success();
  return posix::io_error("cannot write the attempt's 'skipped' file", put < 0 ? errno : ENOSPC);
}

Result<KeptOutput> KeptOutput::make(int folder, std::uint64_t cap_bytes) {
  KeptOutput output;
  output.set_cap(cap_bytes);
  if (Status opened = output.open_files(folder); !opened.ok()) return std::move(opened).error();
  output.find_heads();
  output.cap_bytes_ = std::clamp(output.stored(), output.cap_bytes_, cap_bytes);
  return output;
}

KeptOutput KeptOutput::make_later(int folder, std::uint64_t cap_bytes) {
  KeptOutput output;
  output.set_cap(cap_bytes);
  output.folder_ = folder;
  return output;
}

void KeptOutput::set_cap(std::uint64_t limit_bytes) {
  assert(limit_bytes >= kept_chunk_bytes);
  max_cap_bytes_ = limit_bytes;
  cap_bytes_ = std::min(limit_bytes, first_cap_bytes);
}

/// One refusal is final, because the output has a gap from then on.
void KeptOutput::raise_cap() {
  constexpr std::uint64_t step_bytes = std::uint64_t{16} << 20U;
  struct statvfs disk;
  if (::fstatvfs(skipped_file_.get(), &disk) == 0 &&
      std::uint64_t{disk.f_bavail} * disk.f_frsize > stored() + 2 * step_bytes) {
    cap_bytes_ = std::min(cap_bytes_ + step_bytes, max_cap_bytes_);
    return;
  }
  max_cap_bytes_ = cap_bytes_;
  note("the job's output has taken half of the disk's free space. Its middle is not stored");
}

Status KeptOutput::open_files(int folder) {
  Result<SkippedOutput> skipped = read_skipped(folder);
  if (!skipped.ok()) return std::move(skipped).error();
  if (written() == 0) skipped_ = skipped.value();
  Result<posix::Fd> record = open_file(folder, "skipped");
  if (!record.ok()) return std::move(record).error();
  skipped_file_ = std::move(record).value();
  if (Status said = write_skipped(skipped_file_.get(), skipped_); !said.ok()) return said;
  for (const Stream stream : streams) {
    Kept& kept = of(stream);
    Result<posix::Fd> file = open_file(folder, stream == Stream::out ? "stdout" : "stderr");
    if (!file.ok()) return std::move(file).error();
    kept.file = std::move(file).value();
    struct stat found;
    if (::fstat(kept.file.get(), &found) != 0)
      return posix::io_error("cannot stat an attempt's output");
    kept.written = std::max(static_cast<std::uint64_t>(found.st_size), hole(stream).to);
  }
  Result<posix::Fd> times = open_file(folder, "times");
  if (!times.ok()) return std::move(times).error();
  times_file_ = std::move(times).value();
  marks_ = static_cast<std::uint64_t>(::lseek(times_file_.get(), 0, SEEK_END)) / sizeof(OutputMark);
  folder_ = -1;
  return success();
}

/// Of what is there already: where the heads ended is not kept, only that they are half the cap.
void KeptOutput::find_heads() {
  const bool any_hole = !hole(Stream::out).empty() || !hole(Stream::err).empty();
  head_whole_ = any_hole || written() >= cap_bytes_ / 2;
  if (!head_whole_) return;
  std::uint64_t left = cap_bytes_ / 2;
  for (const Stream stream : streams) {
    const std::uint64_t head = hole(stream).empty() ? of(stream).written : hole(stream).from;
    of(stream).head_end = std::min(head, left);
    left -= of(stream).head_end;
  }
}

void KeptOutput::attach(posix::Fd out, posix::Fd err, WriteOrder* order) {
  order_ = order;
  if (order == nullptr)
    for (const int end : {out.get(), err.get()}) make_non_blocking(end);
  of(Stream::out).pipe = std::move(out);
  of(Stream::err).pipe = std::move(err);
}

void KeptOutput::follow(bool on, std::uint64_t out_bytes, std::uint64_t err_bytes) {
  followed_ = on && !rotates_;
  if (retry_at_) retry_at_ = Moment{};  // there may be something to give up now
  of(Stream::out).delivered = std::min(out_bytes, bytes(Stream::out));
  of(Stream::err).delivered = std::min(err_bytes, bytes(Stream::err));
}

void KeptOutput::rotate() {
  constexpr std::uint64_t max_rotating_bytes = std::uint64_t{64} << 20U;
  set_cap(std::min(cap_bytes_, max_rotating_bytes));
  rotates_ = true;
  patient_ = false;
}

void KeptOutput::hold() {
  record_.emplace();
  is_held_ = true;
}

void KeptOutput::release(Moment now) {
  if (!std::exchange(is_held_, false)) return;
  held_since_.reset();
  const std::vector<RecordPiece> pieces = record_->pieces;  // a failed write drops the record
  for (const RecordPiece& piece : pieces) {
    put_at_ = piece.written_at;
    store(piece.stream, piece.data, now);
  }
  put_at_.reset();
}

int KeptOutput::wanted(Stream stream) {
  const Kept& kept = of(stream);
  // In their order neither is read without the other.
  const bool is_behind = order_ != nullptr ? !kept_[0].pending.empty() || !kept_[1].pending.empty()
                                           : !kept.pending.empty();
  if (!kept.pipe.valid() || (is_behind && waits())) return -1;
  return room() > 0 ? kept.pipe.get() : -1;
}

void KeptOutput::read(Stream stream, Moment now) {
  // A runner widens its pipe for a large value.
  constexpr int max_reads = 16;
  for (int reads = 0; reads < max_reads; ++reads) {
    const std::size_t most = std::min<std::uint64_t>(room(), kept_chunk_bytes);
    if (most == 0) return;
    const ssize_t got = read_some(stream, most, now);
    if (got == 0) close(stream);
    if (order_ != nullptr || got < ssize_t{kept_chunk_bytes} || !of(stream).pending.empty()) return;
  }
}

ssize_t KeptOutput::read_some(Stream stream, std::size_t most, Moment now) {
  const auto keep = [&](Stream from, std::string_view bytes) {
    if (!is_tainted_ || !is_tainted_()) take(from, bytes, now);
  };
  if (order_ == nullptr) {
    char chunk[kept_chunk_bytes];
    const ssize_t got = ::read(of(stream).pipe.get(), chunk, most);
    if (got > 0) keep(stream, {chunk, static_cast<std::size_t>(got)});
    return got < 0 && errno != EAGAIN && errno != EINTR ? 0 : got;
  }
  ssize_t got = 0;
  for (const auto& [from, bytes] : order_->read(index(stream), most, now)) {
    keep(streams[from], bytes);
    got += static_cast<ssize_t>(bytes.size());
  }
  pollfd pipe{of(stream).pipe.get(), POLLIN, 0};
  return got > 0 || (::poll(&pipe, 1, 0) > 0 && pipe.revents == POLLHUP) ? got : -1;
}

void KeptOutput::close(Stream stream) {
  if (order_ != nullptr) order_->forget(index(stream));
  of(stream).pipe.reset();
}

void KeptOutput::retry(Moment now) {
  if (!retry_at_ || now < *retry_at_) return;
  retry_at_.reset();
  for (const Stream stream : streams) {
    store(stream, {}, now);
  }
}

std::size_t KeptOutput::put(Stream stream, std::string_view bytes, Moment now,
                            std::optional<Instant> at) {
  if (is_held_ && !bytes.empty() && !record_->has_room(bytes.size())) release(now);
  put_at_ = at;
  const std::size_t all = bytes.size();
  if (retry_at_ && now < *retry_at_) return 0;
  retry_at_.reset();
  while (!bytes.empty() && !retry_at_) {
    const std::size_t most = std::min<std::uint64_t>(room(), bytes.size());
    if (most == 0) break;
    take(stream, bytes.substr(0, most), now);
    const std::string untaken = std::exchange(of(stream).pending, {});
    bytes.remove_prefix(most - untaken.size());
  }
  return all - bytes.size();
}

void KeptOutput::pass_over(Stream stream, std::uint64_t bytes) {
  if (bytes == 0) return;
  // What comes after it is no head any more.
  if (!std::exchange(head_whole_, true)) {
    for (const Stream each : streams) of(each).head_end = of(each).written;
  }
  const std::uint64_t from = tail_begin(stream);
  const std::uint64_t to = of(stream).written;
  lose(stream, bytes);
  if (from < to) (void)punch(of(stream), from, to);
}

bool KeptOutput::finish(Moment now, bool give_up) {
  if (give_up) followed_ = patient_ = false;
  if (retry_at_ && give_up) retry_at_ = now;
  retry(now);
  // What they hold by now: a process that the kernel could not end may write on for ever.
  ssize_t left = 0;
  for (const Kept& kept : kept_)
    if (int held = 0; kept.pipe.valid() && ::ioctl(kept.pipe.get(), FIONREAD, &held) == 0)
      left += held;
  for (const Stream stream : streams) {
    for (ssize_t got = 1;
         left > 0 && got > 0 && open(stream) && (of(stream).pending.empty() || !waits());) {
      got = read_some(
          stream,
          followed_ ? kept_chunk_bytes : std::clamp<std::uint64_t>(room(), 1, kept_chunk_bytes),
          now);
      left -= std::max<ssize_t>(got, 0);
    }
  }
  for (const Stream stream : streams) {
    std::string& pending = of(stream).pending;
    if (give_up && !pending.empty()) lose(stream, std::exchange(pending, {}).size());
    if (pending.empty()) close(stream);
  }
  return kept_[0].pending.empty() && kept_[1].pending.empty();
}

std::optional<std::string> KeptOutput::take_note() { return std::exchange(note_, std::nullopt); }

void KeptOutput::note(std::string text) {
  if (std::exchange(noted_, true)) return;
  note_ = std::move(text);
}

std::uint64_t KeptOutput::written() const { return bytes(Stream::out) + bytes(Stream::err); }

std::uint64_t KeptOutput::stored() const {
  return written() - hole(Stream::out).size() - hole(Stream::err).size();
}

/// What comes after it may be trimmed: it is neither head nor skipped already.
std::uint64_t KeptOutput::tail_begin(Stream stream) const {
  if (!hole(stream).empty()) return hole(stream).to;
  return head_whole_ ? of(stream).head_end : of(stream).written;
}

/// How many bytes may be taken now; makes room where that can be.
std::uint64_t KeptOutput::room() {
  if (stored() + kept_chunk_bytes > cap_bytes_ && cap_bytes_ < max_cap_bytes_) raise_cap();
  if (stored() + kept_chunk_bytes > cap_bytes_) {
    if (followed_) {
      drop_delivered(false);
    } else {
      const std::uint64_t spare = std::min<std::uint64_t>(
          std::max<std::uint64_t>(cap_bytes_ / 16, kept_chunk_bytes), cap_bytes_ / 4);
      trim_tails(cap_bytes_ - head_bytes() - spare);
    }
  }
  return cap_bytes_ - std::min(cap_bytes_, stored());
}

void KeptOutput::drop_delivered(bool head_too) {
  for (const Stream stream : streams) {
    // What was skipped cannot be lengthened to the front: then the head stays.
    const std::uint64_t from = head_too && hole(stream).empty() ? 0 : tail_begin(stream);
    if (of(stream).delivered > from) skip(stream, from, of(stream).delivered);
  }
}

/// Leaves at most so many bytes of both tails, their last ones.
void KeptOutput::trim_tails(std::uint64_t to_bytes) {
  std::array<std::uint64_t, 2> tail = {};
  for (const Stream stream : streams) tail[index(stream)] = bytes(stream) - tail_begin(stream);
  const std::uint64_t all = tail[0] + tail[1];
  std::uint64_t excess = all - std::min(all, to_bytes);
  const Stream longer = tail[0] >= tail[1] ? Stream::out : Stream::err;
  for (const Stream stream : {longer, longer == Stream::out ? Stream::err : Stream::out}) {
    const std::uint64_t spared = std::min({last_words_bytes, cap_bytes_ / 8, tail[index(stream)]});
    std::uint64_t cut = std::min(excess, tail[index(stream)] - spared);
    if (cut == 0) continue;
    excess -= cut;
    if (!can_punch_) cut = tail[index(stream)];
    skip(stream, tail_begin(stream), tail_begin(stream) + cut);
  }
}

/// Gives up bytes from `from` on, which is where what was given up before ends, or 0.
void KeptOutput::skip(Stream stream, std::uint64_t from, std::uint64_t to) {
  const Kept& kept = of(stream);
  if (followed_ && !can_punch_ && to != kept.written) return;
  const Stretch before = hole(stream);
  hole(stream) = {before.empty() ? from : before.from, to};
  if (Status told = write_skipped(skipped_file_.get(), skipped_); !told.ok()) {
    note(told.error().message);
  }
  // The previous call could not free the block in which its range ended.
  constexpr std::uint64_t block_bytes = 4096;
  from = std::max(hole(stream).from, from - from % block_bytes);
  if (punch(kept, from, to)) return;
  can_punch_ = false;
  if (followed_ && to != kept.written) {
    hole(stream) = before;
    (void)write_skipped(skipped_file_.get(), skipped_);
    return;
  }
  // Where holes cannot be made a file can still be cut, and is then as long again without content.
  if (::ftruncate(kept.file.get(), static_cast<off_t>(from)) == 0) {
    hole(stream).to = kept.written;
    (void)write_skipped(skipped_file_.get(), skipped_);
    (void)!::ftruncate(kept.file.get(), static_cast<off_t>(kept.written));
  }
}

bool KeptOutput::punch(const Kept& kept, std::uint64_t from, std::uint64_t to) {
  return can_punch_ && posix::punch_hole(kept.file.get(), from, to - from);
}

void KeptOutput::take(Stream stream, std::string_view bytes, Moment now) {
  if (record_ && record_->has_room(bytes.size())) {
    record_->append(stream, bytes, posix::wall_clock());
  } else {
    release(now);
    record_.reset();
  }
  if (!is_held_) return store(stream, bytes, now);
  if (!held_since_) held_since_ = now;
}

/// Behind what is pending. Where the job does not wait for space, its last bytes do.
void KeptOutput::store(Stream stream, std::string_view bytes, Moment now) {
  std::string both = std::exchange(of(stream).pending, {});
  if (!both.empty()) bytes = both.append(bytes);
  while (!bytes.empty()) {
    bytes = write(stream, bytes);
    if (bytes.empty()) return full_since_.reset();
    const int why = errno;
    record_.reset();
    if (!full_since_) full_since_ = now;
    if (written() >= little_output_bytes || now - *full_since_ >= space_patience) patient_ = false;
    const bool freed = !patient_ && folder_ < 0 && free_space();
    if (!freed || !waits()) {
      note("cannot write the job's output to the state directory (" + posix::errno_text(why) +
           "). " +
           (waits() ? "The job is blocked until there is space"
                    : "The middle of the output is discarded"));
    }
    if (freed) continue;
    const std::uint64_t older = waits() ? 0 : before_last_words(bytes.size());
    pass_over(stream, older);
    of(stream).pending = bytes.substr(older);
    retry_at_ = now + retry_every;
    return;
  }
}

/// Returns what could not be written, with errno set.
std::string_view KeptOutput::write(Stream stream, std::string_view bytes) {
  if (folder_ >= 0 && !open_files(folder_).ok()) return bytes;
  mark(stream);
  while (!bytes.empty()) {
    const Kept& kept = of(stream);
    const ssize_t put =
        ::pwrite(kept.file.get(), bytes.data(), bytes.size(), static_cast<off_t>(kept.written));
    if (put < 0 && errno == EINTR) continue;
    if (put <= 0) return bytes;
    grow(stream, static_cast<std::uint64_t>(put));
    bytes.remove_prefix(static_cast<std::size_t>(put));
  }
  return bytes;
}

/// Gives up on disk what can be given up; whether there was any.
bool KeptOutput::free_space() {
  const std::uint64_t before = stored();
  if (followed_) {
    drop_delivered(true);
  } else {
    // There is no more room than this: half of it is for the tail.
    if (!std::exchange(head_whole_, true)) {
      for (const Stream each : streams)
        of(each).head_end = std::min(bytes(each) / 2, before_last_words(bytes(each)));
    }
    const std::uint64_t tails = written() - tail_begin(Stream::out) - tail_begin(Stream::err);
    trim_tails(tails / 2);
    if (stored() == before) halve_heads();
  }
  return stored() < before;
}

/// How a job has ended matters more than how it began.
void KeptOutput::halve_heads() {
  for (const Stream stream : streams) {
    Stretch& gap = hole(stream);
    const std::uint64_t head =
        gap.empty() ? std::min(of(stream).head_end, before_last_words(bytes(stream))) : gap.from;
    if (head == 0 || !can_punch_) continue;
    gap = {head / 2, gap.empty() ? head : gap.to};
    (void)write_skipped(skipped_file_.get(), skipped_);
    (void)punch(of(stream), gap.from, gap.to);
  }
}

/// Up to a thirty-second of the cap they are exact to 10 ms; from there on there is one a second.
void KeptOutput::mark(Stream stream) {
  const OutputMark next{{bytes(Stream::out), bytes(Stream::err)},
                        put_at_.value_or(posix::wall_clock())};
  const bool are_few = marks_ * sizeof next < cap_bytes_ / 32;
  const bool turns = stream == Stream::out && next.from[1] > last_mark_.from[1];
  const bool is_later = std::abs((next.at - last_mark_.at).count_ms) >= (are_few ? 10 : 1000);
  if (!(is_later || (turns && are_few)) || (marks_ > 0 && next.from == last_mark_.from)) return;
  if (::pwrite(times_file_.get(), &next, sizeof next, static_cast<off_t>(marks_ * sizeof next)) !=
      sizeof next)
    return;
  last_mark_ = next;
  ++marks_;
}

/// The head is whole when both streams together have come to `head_bytes`.
void KeptOutput::grow(Stream stream, std::uint64_t bytes) {
  const std::uint64_t head = head_bytes();
  const std::uint64_t before = written();
  of(stream).written += bytes;
  if (head_whole_ || before + bytes < head) return;
  head_whole_ = true;
  for (const Stream each : streams) of(each).head_end = of(each).written;
  of(stream).head_end -= before + bytes - head;
}

/// Bytes that are nowhere: they are counted, and the file is as long as if it had them.
void KeptOutput::lose(Stream stream, std::uint64_t bytes) {
  Kept& kept = of(stream);
  const std::uint64_t from = tail_begin(stream);
  kept.written += bytes;
  hole(stream) = {hole(stream).empty() ? from : hole(stream).from, kept.written};
  (void)write_skipped(skipped_file_.get(), skipped_);
  (void)!::ftruncate(kept.file.get(), static_cast<off_t>(kept.written));
}

}  // namespace gpl::attempt
