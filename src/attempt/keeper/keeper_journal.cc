#include "attempt/keeper/keeper_journal.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "gpl/attempt/keeper_files.h"
#include "gpl/core/bytes.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/random.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"

namespace gpl::attempt {
namespace {

constexpr std::string_view magic = "gplexit1";
constexpr std::size_t number_bytes = 8;
constexpr std::size_t most_journal_bytes = std::size_t{256} * 1024 * 1024;
constexpr std::size_t least_size = std::size_t{256} * 1024;
constexpr std::size_t exit_bytes = 4096;  // of an attempt, reserved: more than its words ever take
/// Reached only while the peer cannot store records.
constexpr std::size_t max_journaled_bytes = std::size_t{8} << 20U;
constexpr std::ptrdiff_t most_marks = 1024;
constexpr const char* draft_suffix = ".part";

enum Kind : char {
  ended = 'E',
  ended_without = 'N',
  foreseen = 'F',
  with_output = 'O',
  with_record = 'R',
  taken = 'A',
  gone = 'D',
  marked = 'M',
  unmarked = 'U'
};

std::string payload_of(Kind kind, const Fence& attempt) {
  std::string payload(1, kind);
  append_le(payload, attempt.epoch, number_bytes);
  append_le(payload, attempt.attempt.value, number_bytes);
  append_le(payload, attempt.task.value, number_bytes);
  return payload;
}

std::string output_payload(const Fence& attempt, const std::string& output) {
  return payload_of(Kind::with_output, attempt) + output;
}

std::size_t framed_size(const std::vector<std::string_view>& payloads) {
  std::size_t bytes = 0;
  for (const std::string_view payload : payloads) bytes += JournalFile::frame_bytes(payload);
  return bytes;
}

std::string payload_of(const KeeperJournal::Exit& exit) {
  std::string payload;
  if (exit.recorded) {
    payload.push_back(Kind::with_record);
    for (const std::uint64_t size : *exit.recorded) append_le(payload, size, number_bytes);
  }
  payload.push_back(exit.left_nothing ? Kind::ended_without : Kind::ended);
  append_le(payload, exit.job.value, number_bytes);
  append_le(payload, exit.task.value, number_bytes);
  return payload + wire::encode(exit.ended);
}

std::optional<KeeperJournal::Exit> exit_of(std::string_view payload) {
  std::optional<StreamSizes> recorded;
  if (payload.front() == Kind::with_record && payload.size() > 1 + 2 * number_bytes) {
    recorded = StreamSizes{read_u64(payload, 1), read_u64(payload, 1 + number_bytes)};
    payload.remove_prefix(1 + 2 * number_bytes);
  }
  if (payload.size() <= 1 + 2 * number_bytes) return std::nullopt;
  auto exit = wire::decode<EndedAttempt>(payload.substr(1 + 2 * number_bytes));
  if (!exit.ok()) return std::nullopt;
  return KeeperJournal::Exit{JobId{read_u64(payload, 1)},
                             TaskId{read_u64(payload, 1 + number_bytes)},
                             std::move(exit).value(),
                             payload.front() == Kind::ended_without,
                             false,
                             {},
                             false,
                             recorded};
}

struct Replayed {
  KeeperJournal::Content content;
  std::map<PlacingName, TaskId> marks;
  std::map<Fence, std::string> outputs;  ///< whose exits have not been read yet
  std::uint64_t checksum = 0;
  std::size_t end = 0;  ///< 0: it is no journal
};

/// What the frames say, in order.
void replay(std::string_view payload, Replayed& all) {
  KeeperJournal::Content& content = all.content;
  const bool has_fence = payload.size() == 1 + 3 * number_bytes;
  const auto fence = [&] {
    return Fence{read_u64(payload, 1), AttemptId{read_u64(payload, 1 + number_bytes)},
                 TaskId{read_u64(payload, 1 + 2 * number_bytes)}};
  };
  if (payload.front() == Kind::ended || payload.front() == Kind::ended_without ||
      payload.front() == Kind::with_record) {
    if (auto exit = exit_of(payload)) {
      const Fence attempt = exit->ended.fence;
      content.discarded.erase(attempt);
      if (auto output = all.outputs.extract(attempt); output && exit->recorded)
        exit->output = std::move(output.mapped());
      else if (exit->recorded)  // it may have been foreseen
        exit->output = std::move(content.exits[attempt].output);
      content.exits.insert_or_assign(attempt, std::move(*exit));
    }
  } else if (payload.front() == Kind::with_output && payload.size() > 1 + 3 * number_bytes) {
    all.outputs[fence()] = payload.substr(1 + 3 * number_bytes);
  } else if (payload.front() == Kind::taken && has_fence) {
    if (const auto at = content.exits.find(fence()); at != content.exits.end())
      at->second.acknowledged = true;
  } else if (payload.front() == Kind::gone && has_fence) {
    content.exits.erase(fence());
    content.discarded.insert(fence());
  } else if (payload.front() == Kind::marked && has_fence) {
    all.marks[fence().placing()] = fence().task;
  } else if (payload.front() == Kind::unmarked) {
    all.marks.clear();
  }
}

std::string foreseen_prefix(const std::string& boot) {
  return static_cast<char>(Kind::foreseen) + boot + '\0';
}

Replayed replay_all(std::string_view bytes, const std::string& boot) {
  const std::string prefix = foreseen_prefix(boot);
  Replayed all;
  if (!bytes.starts_with(magic) || bytes.size() < magic.size() + number_bytes) return all;
  all.checksum = read_u64(bytes, magic.size());
  all.end = magic.size() + number_bytes;
  while (const auto frame = read_frame(bytes.substr(all.end), all.checksum)) {
    const bool is_foreseen =
        frame->payload.starts_with(prefix) && frame->payload.size() > prefix.size();
    replay(frame->payload.substr(is_foreseen ? prefix.size() : 0), all);
    all.checksum = frame->checksum;
    all.end += frame->bytes;
  }
  return all;
}

/// False if the file is cut short, or goes on behind its last whole frame.
bool is_undamaged(std::string_view bytes, const Replayed& all) {
  return bytes.size() % JournalFile::size_step == 0 &&
         bytes.find_first_not_of('\0', all.end) == std::string_view::npos;
}

bool has_other_journal(int attempts, std::uint32_t own) {
  for (std::uint32_t generation = 0; generation < max_generations; ++generation)
    if (generation != own && ::faccessat(attempts, journal_name(generation).c_str(), F_OK, 0) == 0)
      return true;
  return false;
}

}  // namespace

Result<std::map<Fence, OutputRecord>> read_journaled_records(const std::string& attempts) {
  std::map<Fence, OutputRecord> records;
  for (std::uint32_t generation = 0; generation < max_generations; ++generation) {
    const Result<std::string> bytes = posix::read_file_at(
        AT_FDCWD, attempts + "/" + journal_name(generation), most_journal_bytes);
    if (!bytes.ok() && bytes.error().code != Code::not_found) return bytes.error();
    const Replayed all = bytes.ok() ? replay_all(bytes.value(), "") : Replayed();
    for (const auto& [fence, exit] : all.content.exits)
      if (auto record = exit.output.empty() ? std::nullopt : OutputRecord::unpack(exit.output))
        records.emplace(fence, *std::move(record));
  }
  return records;
}

KeeperJournal::KeeperJournal(int attempts, std::uint32_t generation)
    : attempts_(attempts),
      name_(journal_name(generation)),
      draft_name_(name_ + draft_suffix),
      boot_(probe::boot_id()) {}

Result<KeeperJournal> KeeperJournal::open(int attempts, std::uint32_t generation) {
  KeeperJournal journal(attempts, generation);
  const Result<std::string> bytes =
      posix::read_file_at(attempts, journal.name_, most_journal_bytes);
  // One that cannot be read now may be read by the next keeper: nothing is written over it.
  if (!bytes.ok() && bytes.error().code != Code::not_found) return bytes.error();
  if (bytes.ok()) journal.load(bytes.value());
  if (!journal.stale_) return journal;
  Status written = journal.keep({});
  // Earlier keepers' attempts must be controlled and discarded on a full disk too. An empty file
  // announces this generation, and the journal is written before an attempt starts.
  if (written.ok() || (has_other_journal(attempts, generation) &&
                       posix::Fd(::openat(attempts, journal.name_.c_str(),
                                          O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600))
                           .valid()))
    return journal;
  return std::move(written).error();
}

void KeeperJournal::add(const Content& content) {
  for (const auto& [fence, exit] : content.exits) {
    kept_.insert_or_assign(fence, Kept{payload_of(exit), exit.acknowledged});
    keep_output(fence, exit.output);
  }
}

void KeeperJournal::load(std::string_view bytes) {
  Replayed all = replay_all(bytes, boot_);
  add(all.content);
  marks_ = std::move(all.marks);
  content_ = std::move(all.content);
  file_ = {posix::Fd(::openat(attempts_, name_.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW)),
           all.checksum, all.end, bytes.size()};
  // The keeper before may have been killed before its last frames, or the name, were synced.
  stale_ = file_.end == 0 || !file_.descriptor.valid() ||
           !posix::sync_data(file_.descriptor.get()) || !posix::sync_file(attempts_);
  // A record without its exit must not be taken for the output of a later exit.
  if (!all.outputs.empty()) has_grown_ = true;
  if (is_undamaged(bytes, all)) return;
  has_lost_marks_ = true;
  // Not synced: until it is on disk the damage is to be seen there.
  if (!std::exchange(marks_, {}).empty()) note({std::string(1, Kind::unmarked)});
  behind_ = true;
}

KeeperJournal::Content KeeperJournal::take_content() { return std::exchange(content_, {}); }

Result<KeeperJournal::Content> KeeperJournal::adopt(
    std::uint32_t generation, const std::function<bool(const Fence&)>& is_known) {
  const Result<std::string> bytes =
      posix::read_file_at(attempts_, journal_name(generation), most_journal_bytes);
  if (!bytes.ok() && bytes.error().code == Code::not_found) return Content();
  if (!bytes.ok()) return bytes.error();
  Replayed all = replay_all(bytes.value(), boot_);
  std::erase_if(all.content.exits, [&](const auto& each) { return is_known(each.first); });
  add(all.content);
  for (const auto& [placing, mark] : all.marks) marks_[placing] = std::max(marks_[placing], mark);
  // A damaged journal may have had a higher watermark for any assignment.
  has_lost_marks_ = has_lost_marks_ || !is_undamaged(bytes.value(), all);
  if (has_lost_marks_) marks_.clear();
  behind_ = true;
  return std::move(all.content);
}

Status KeeperJournal::remove_adopted(const std::vector<std::uint32_t>& generations) {
  if (Status written = finish_commit(write_draft()); !written.ok()) return written;
  for (const std::uint32_t generation : generations)
    for (const char* suffix : {draft_suffix, ""})
      ::unlinkat(attempts_, (journal_name(generation) + suffix).c_str(), 0);
  return perform_sync(attempts_, {SyncRequest::Kind::directory, {"."}}).status;
}

Status KeeperJournal::reserve(std::size_t attempts) {
  reserved_ = attempts * exit_bytes;
  if (stale_ && phase_ == Phase::idle) return write_draft();
  if (draft_)
    if (Status room = draft_->make_room(reserved_); !room.ok()) return room;
  if (stale_ || file_.has_room(reserved_)) return success();
  has_grown_ = true;
  return file_.make_room(reserved_);
}

bool KeeperJournal::make_room_for_output(std::size_t bytes) {
  if (stale_ || output_bytes_ >= max_journaled_bytes) return false;
  if (file_.has_room(bytes + reserved_)) return true;
  has_grown_ = true;
  return file_.make_room(bytes + reserved_).ok();
}

void KeeperJournal::keep_output(const Fence& attempt, const std::string& output) {
  drop_output(attempt);
  if (output.empty()) return;
  outputs_.emplace(attempt, output);
  output_bytes_ += output.size();
}

void KeeperJournal::drop_output(const Fence& attempt) {
  const auto output = outputs_.extract(attempt);
  if (output.empty()) return;
  output_bytes_ -= output.mapped().size();
  has_dropped_output_ = true;
}

Status KeeperJournal::erase_dropped_output() {
  return has_dropped_output_ || behind_ ? write_draft() : success();
}

Status KeeperJournal::commit(const std::vector<Exit>& exits, const std::vector<Fence>& marks) {
  std::vector<std::string> payloads;
  for (const Exit& exit : exits) {
    Kept& kept = kept_[exit.ended.fence];
    if (!exit.output.empty() && !kept.is_foreseen) {
      keep_output(exit.ended.fence, exit.output);
      payloads.push_back(output_payload(exit.ended.fence, exit.output));
    }
    payloads.push_back(payload_of(exit));
    kept = {payloads.back(), false};
  }
  for (Fence mark : marks) {
    TaskId& task = marks_[mark.placing()];
    mark.task = task = std::max(task, mark.task);
    payloads.push_back(payload_of(Kind::marked, mark));
  }
  std::size_t bytes = 0;
  for (const std::string& payload : payloads) bytes += JournalFile::frame_bytes(payload);
  // What is reserved is for these.
  if (stale_ || !file_.has_room(bytes)) return write_draft();
  if (std::exchange(has_grown_, false) && write_draft().ok()) return success();
  Status written = file_.append({payloads.begin(), payloads.end()});
  stale_ = !written.ok();
  if (written.ok()) phase_ = Phase::appended;
  return written;
}

std::optional<SyncRequest> KeeperJournal::pending_sync() const {
  switch (phase_) {
    case Phase::appended:
      return SyncRequest{SyncRequest::Kind::data, {name_}};
    case Phase::drafted:
      return SyncRequest{SyncRequest::Kind::data, {draft_name_}};
    case Phase::renamed:
      return SyncRequest{SyncRequest::Kind::directory, {"."}};
    case Phase::idle:
      break;
  }
  return std::nullopt;
}

Status KeeperJournal::synced(Status result) {
  if (std::exchange(phase_, Phase::idle) != Phase::drafted) {
    if (!result.ok()) stale_ = true;
    return result;
  }
  if (result.ok()) result = install_draft();
  draft_.reset();
  if (result.ok()) return result;
  behind_ = true;
  ::unlinkat(attempts_, draft_name_.c_str(), 0);
  return result;
}

Status KeeperJournal::keep(const std::vector<Exit>& exits, const std::vector<Fence>& marks) {
  return finish_commit(commit(exits, marks));
}

Status KeeperJournal::finish_commit(Status status) {
  while (const std::optional<SyncRequest> request = pending_sync())
    status = synced(perform_sync(attempts_, *request).status);
  return status;
}

bool KeeperJournal::foresee(const Exit& exit) {
  // The sync of an earlier commit can take this frame to the disk before the attempt's output.
  std::string payload =
      (exit.left_nothing || exit.recorded ? "" : foreseen_prefix(boot_)) + payload_of(exit);
  const Fence& fence = exit.ended.fence;
  const std::string output = exit.output.empty() ? "" : output_payload(fence, exit.output);
  std::vector<std::string_view> payloads{payload};
  if (!output.empty()) payloads.insert(payloads.begin(), output);
  const std::size_t bytes = framed_size(payloads) + reserved_;
  if (!stale_ && !file_.has_room(bytes)) has_grown_ = file_.make_room(bytes).ok();
  if (!note(payloads)) return false;
  keep_output(fence, exit.output);
  kept_.insert_or_assign(fence, Kept{std::move(payload), false, true});  // if written anew
  return true;
}

void KeeperJournal::acknowledged(const Fence& attempt) {
  const auto at = kept_.find(attempt);
  if (at == kept_.end() || std::exchange(at->second.acknowledged, true)) return;
  note({payload_of(Kind::taken, attempt)});
}

void KeeperJournal::discarded(const Fence& attempt) {
  drop_output(attempt);
  if (kept_.erase(attempt) > 0) note({payload_of(Kind::gone, attempt)});
}

void KeeperJournal::tidy() {
  if (phase_ != Phase::idle) return;
  if (!stale_ && !behind_ && file_.has_room(file_.size / 4)) return;
  // On a full disk: again when there is more to say.
  if (std::exchange(tidied_at_, file_.end) != file_.end) (void)write_draft();
}

/// What need not be synced, nor said at all: it would only be said twice.
bool KeeperJournal::note(const std::vector<std::string_view>& payloads) {
  const std::size_t bytes = framed_size(payloads) + reserved_;
  if (draft_ && !(draft_->make_room(bytes).ok() && draft_->append(payloads).ok())) draft_.reset();
  if (stale_ || !file_.has_room(bytes)) {
    behind_ = behind_ || !draft_;
    return false;
  }
  stale_ = !file_.append(payloads).ok();
  return !stale_;
}

Status KeeperJournal::write_draft() {
  std::string bytes(magic);
  std::uint64_t checksum = posix::some_number();
  append_le(bytes, checksum, number_bytes);
  for (const auto& [fence, kept] : kept_) {
    if (const auto output = outputs_.find(fence); output != outputs_.end())
      checksum = append_frame(bytes, output_payload(fence, output->second), checksum);
    checksum = append_frame(bytes, kept.payload, checksum);
    if (kept.acknowledged) checksum = append_frame(bytes, payload_of(Kind::taken, fence), checksum);
  }
  const auto latest = std::prev(marks_.end(), std::min(std::ssize(marks_), most_marks));
  for (auto mark = latest; mark != marks_.end(); ++mark) {
    const Fence first{mark->first.epoch, mark->first.attempt, mark->second};
    checksum = append_frame(bytes, payload_of(Kind::marked, first), checksum);
  }
  constexpr std::size_t step = JournalFile::size_step;
  const std::size_t end = bytes.size();
  bytes.resize((std::max(least_size, 2 * end + reserved_) + step - 1) / step * step);
  posix::Fd draft(::openat(attempts_, draft_name_.c_str(),
                           O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!draft.valid()) return posix::io_error("cannot create " + draft_name_);
  ::fchmod(draft.get(), 0600);  // whatever the umask says
  if (const Status written = posix::write_all(draft.get(), bytes); !written.ok()) {
    ::unlinkat(attempts_, draft_name_.c_str(), 0);
    return Error{written.error().code, name_ + ": " + written.error().message};
  }
  draft_ = JournalFile{std::move(draft), checksum, end, bytes.size()};
  phase_ = Phase::drafted;
  behind_ = has_dropped_output_ = false;
  return success();
}

/// The sync process does not rename: it may outlive this keeper, and meet the next one's draft.
Status KeeperJournal::install_draft() {
  if (!draft_) return Error{Code::io, "cannot write the journal of attempt outcomes"};
  if (::renameat(attempts_, draft_name_.c_str(), attempts_, name_.c_str()) != 0)
    return posix::io_error("cannot replace the journal of attempt outcomes");
  file_ = std::move(*draft_);
  marks_.erase(marks_.begin(), std::prev(marks_.end(), std::min(std::ssize(marks_), most_marks)));
  phase_ = Phase::renamed;
  stale_ = false;
  has_grown_ = false;
  return success();
}

}  // namespace gpl::attempt
