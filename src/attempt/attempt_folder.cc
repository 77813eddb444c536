#include "gpl/attempt/attempt_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <map>
#include <string_view>
#include <utility>

#include "attempt/keeper/keeper_journal.h"
#include "gpl/artifact/chunk.h"
#include "gpl/artifact/delivery.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/made_directories.h"
#include "gpl/artifact/made_files.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/attempt/output_links.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/packed_environment.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_files.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/record.h"
#include "gpl/probe/machine.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"

namespace gpl::attempt {
namespace {

constexpr int folder_flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
constexpr std::size_t max_order_bytes = wire::frame_limit_bytes + std::size_t{64} * 1024;
constexpr std::size_t max_mark_bytes = std::size_t{512} << 20U;
constexpr std::string_view no_tree = "none";

std::string encode_trace(const AttemptTrace& trace) {
  posix::Record record;
  record.add("path", trace.temp_folder);
  if (trace.started_at) record.add("started_ms", trace.started_at->since_epoch_ms);
  return record.encode();
}

AttemptTrace trace_of(std::string_view bytes) {
  AttemptTrace trace;
  const Result<posix::Record> record = posix::Record::decode(bytes);
  if (!record.ok()) return trace;
  trace.temp_folder = record.value().get("path");
  const std::int64_t started_ms = record.value().number("started_ms");
  if (started_ms > 0) trace.started_at = Instant{started_ms};
  return trace;
}

// A record that cannot be read is an empty one.
Result<std::optional<posix::Record>> read_mark(int folder, const char* name) {
  const Result<std::string> bytes = posix::read_file_at(folder, name, max_mark_bytes);
  if (!bytes.ok()) {
    if (bytes.error().code == Code::not_found) return std::optional<posix::Record>();
    return bytes.error();
  }
  Result<posix::Record> record = posix::Record::decode(bytes.value());
  return std::optional<posix::Record>(record.ok() ? std::move(record).value() : posix::Record());
}

std::string format_left_out(const artifact::Entry& entry) {
  constexpr std::size_t shown_bytes = 32;  // of each end
  const std::string path = relative_path(entry.path);
  const bool is_directory = entry.type == artifact::EntryType::directory;
  return std::string("cannot save output ") + (is_directory ? "directory " : "file ") +
         in_quotes(path.substr(0, shown_bytes)) + "..." +
         in_quotes(path.substr(path.size() - shown_bytes)) +
         ": it is nested too deeply, and its path is longer than 4,095 bytes. Pack such files into "
         "an archive before the job ends";
}

Status write_left_out(int folder, const std::vector<artifact::Entry>& entries) {
  constexpr std::size_t max_messages = 10;
  const std::size_t named = entries.size() <= max_messages ? entries.size() : max_messages - 1;
  posix::Record record;
  for (std::size_t i = 0; i < named; ++i) record.add("message", format_left_out(entries[i]));
  if (named < entries.size())
    record.add("message", "cannot save " + std::to_string(entries.size() - named) +
                              " more output files or directories: their paths are longer than "
                              "4,095 bytes");
  return posix::replace_file_at(folder, "left_out", record.encode(), posix::Durability::synced);
}

Status move_output_files(const AttemptFolder& attempt, const std::string& directory,
                         std::vector<artifact::Entry> files) {
  std::map<std::size_t, std::vector<artifact::Entry>> levels;
  for (artifact::Entry& file : files) {
    const std::size_t level = directory.empty() ? 0 : split_level(file.path).level;
    if (level > 0) file.path.erase(0, file.path.find('/') + 1);
    levels[level].push_back(std::move(file));
  }
  for (const auto& [level, entries] : levels) {
    const std::string from = attempt.work_path() + "/" + std::string(ancestor_of(directory, level));
    const std::string to = attempt.files_path() + "/" + stored_path(level, "");
    if (level > 0 && ::mkdir(to.c_str(), 0700) != 0 && errno != EEXIST)
      return posix::io_error("cannot create directory " + to);
    const Result<artifact::Delivered> moved =
        artifact::deliver(from, entries, to, artifact::Handover::move, {}, posix::Durability::none,
                          artifact::NameCheck::skipped);
    if (!moved.ok()) return moved.error();
    if (moved.value().failed.empty()) continue;
    const artifact::Undelivered& first = moved.value().failed.front();
    return Error{Code::io, "cannot save output file " + first.entry.path + ", which " +
                               first.reason + ". It is still in " + from};
  }
  return success();
}

}  // namespace

std::string AttemptFolder::name_of(const Fence& fence) {
  return std::to_string(fence.epoch) + "." + std::to_string(fence.attempt.value) + "." +
         std::to_string(fence.task.value);
}

std::optional<Fence> AttemptFolder::fence_of(const std::string& name) {
  const std::vector<std::string_view> parts = split(name, '.');
  if (parts.size() != 3) return std::nullopt;
  const auto epoch = number_in<std::uint64_t>(parts[0]);
  const auto attempt = number_in<std::uint64_t>(parts[1]);
  const auto task = number_in<std::uint64_t>(parts[2]);
  if (!epoch || !attempt || !task) return std::nullopt;
  const Fence fence{*epoch, AttemptId{*attempt}, TaskId{*task}};
  return name_of(fence) == name ? std::optional<Fence>(fence) : std::nullopt;
}

Result<AttemptFolder> AttemptFolder::make(std::string path) {
  if (::mkdir(path.c_str(), 0700) != 0) {
    if (errno == EEXIST) return Error{Code::busy, path + " already exists"};
    return posix::io_error("cannot create directory " + path);
  }
  const std::string made_at = path;
  Result<AttemptFolder> folder = open(std::move(path));
  Status made = folder.ok() ? folder.value().lock() : folder.error();
  if (made.ok() && ::mkdirat(folder.value().descriptor(), "work", 0700) != 0)
    made = posix::io_error("cannot create directory " + folder.value().work_path());
  if (made.ok()) return folder;
  ::rmdir(made_at.c_str());
  return std::move(made).error();
}

Result<AttemptFolder> AttemptFolder::open(std::string path) {
  posix::Fd folder(::open(path.c_str(), folder_flags));
  if (!folder.valid()) return posix::io_error("cannot open attempt directory " + path);
  return AttemptFolder(std::move(path), std::move(folder));
}

/// Whoever looks through all folders may hold this one for a moment.
Status AttemptFolder::lock() const {
  while (::flock(folder_.get(), LOCK_EX) != 0)
    if (errno != EINTR) return posix::io_error("cannot lock directory " + path_);
  return success();
}

bool AttemptFolder::try_lock() const { return ::flock(folder_.get(), LOCK_EX | LOCK_NB) == 0; }

Status AttemptFolder::write_order(const AttemptOrder& order, const AttemptTrace& trace) {
  if (!order_.valid() || ::lseek(order_.get(), 0, SEEK_SET) != 0)
    order_.reset(
        ::openat(folder_.get(), "order", O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!order_.valid()) return posix::io_error("cannot create the attempt's 'order' file");
  AttemptOrder stored = order;
  erase_private_values(stored.description.spec);
  std::string frames;
  order_checksum_ = append_frame(frames, wire::encode(stored), 0);
  order_checksum_ = append_frame(frames, encode_trace(trace), order_checksum_);
  return posix::write_all(order_.get(), frames);
}

std::string AttemptFolder::next_trace(const AttemptTrace& trace) const {
  std::string frame;
  append_frame(frame, encode_trace(trace), order_checksum_);
  return frame;
}

Result<AttemptOrder> AttemptFolder::read_order() const {
  const Result<std::string> bytes = posix::read_file_at(folder_.get(), "order", max_order_bytes);
  if (!bytes.ok()) return bytes.error();
  const std::optional<Frame> frame = read_frame(bytes.value(), 0);
  if (!frame) return Error{Code::invalid, path_ + "/order is truncated or corrupt"};
  return wire::decode<AttemptOrder>(frame->payload);
}

AttemptTrace AttemptFolder::read_trace() const {
  const Result<std::string> bytes = posix::read_file_at(folder_.get(), "order", max_order_bytes);
  if (!bytes.ok()) return {};
  std::string_view last;
  std::string_view rest = bytes.value();
  std::uint64_t checksum = 0;
  for (bool first = true; const auto frame = read_frame(rest, checksum); first = false) {
    if (!first) last = frame->payload;
    checksum = frame->checksum;
    rest.remove_prefix(frame->bytes);
  }
  return trace_of(last);
}

std::uint64_t AttemptFolder::output_bytes(const std::string& name) const {
  struct stat status;
  if (::fstatat(folder_.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return 0;
  return static_cast<std::uint64_t>(status.st_size);
}

Status AttemptFolder::write_staged(const ContentId& tree,
                                   const std::vector<std::string>& upper) const {
  posix::Record record;
  for (const std::string& path : upper) record.add("upper", path);
  const std::optional<artifact::Digest> id = artifact::Digest::from_bytes(tree);
  record.add("tree", id ? id->hex() : std::string(no_tree));
  return posix::replace_file_at(folder_.get(), "staged", record.encode());
}

Status AttemptFolder::drop_staged() const {
  ::unlinkat(folder_.get(), "staged", 0);
  if (Status gone = remove_work(); !gone.ok()) return gone;
  return ::mkdirat(folder_.get(), "work", 0700) == 0
             ? success()
             : posix::io_error("cannot create directory " + work_path());
}

bool AttemptFolder::give_work(const AttemptFolder& to) const {
  const auto swap = [&] {
    return posix::exchange_paths(folder_.get(), "work", to.folder_.get(), "work");
  };
  if (!swap()) return false;
  // What says when it was staged becomes younger with that: nothing has changed since.
  if (::renameat(folder_.get(), "staged", to.folder_.get(), "staged") == 0) return true;
  (void)swap();
  return false;
}

Status AttemptFolder::make_directory(const std::string& directory) {
  if (directory == made_directory_) return success();
  empty_work_.clear();
  const std::string old = std::exchange(made_directory_, {});
  if (!old.empty())
    if (Status removed =
            posix::remove_tree_at(folder_.get(), "work/" + old.substr(0, old.find('/')));
        !removed.ok())
      return removed;
  made_directory_ = directory;
  if (directory.empty()) return success();
  posix::Fd parent(::openat(folder_.get(), "work", folder_flags));
  for (const std::string_view part : split(directory, '/')) {
    const std::string name(part);
    if (::mkdirat(parent.get(), name.c_str(), 0700) != 0)
      return posix::io_error("cannot create directory " + work_path() + "/" + directory);
    parent.reset(::openat(parent.get(), name.c_str(), folder_flags));
  }
  return success();
}

JobLayout AttemptFolder::read_layout() const {
  if (const Result<AttemptOrder> order = read_order(); order.ok())
    return layout_of(order.value().description.spec);
  return {artifact::read_link(folder_.get(), "layout").value_or("")};
}

bool AttemptFolder::has_untouched_work() const {
  const std::string path = made_directory_.empty() ? "work" : "work/" + made_directory_;
  empty_work_.resize(depth_of(path));
  std::string_view directory = path;
  std::string_view child;
  for (posix::EmptyFolder& level : empty_work_) {
    if (!level.is_at(folder_.get(), std::string(directory), child)) return false;
    child = directory.substr(directory.rfind('/') + 1);
    directory = ancestor_of(directory, 1);
  }
  return true;
}

Status AttemptFolder::link_python(const std::string& python) const {
  if (artifact::read_link(folder_.get(), "bin/python").value_or("") == python) return success();
  ::mkdirat(folder_.get(), "bin", 0700);
  ::unlinkat(folder_.get(), "bin/python", 0);
  if (::symlinkat(python.c_str(), folder_.get(), "bin/python") == 0) return success();
  return posix::io_error("cannot create " + path_ + "/bin/python");
}

Status AttemptFolder::write_project_path(const std::string& path) {
  if (std::exchange(has_project_path_, !path.empty())) ::unlinkat(folder_.get(), "project", 0);
  if (path.empty() || ::symlinkat(path.c_str(), folder_.get(), "project") == 0) return success();
  return posix::io_error("cannot create " + path_ + "/project");
}

std::string AttemptFolder::project_path_in(const std::string& attempt) {
  return artifact::read_link(AT_FDCWD, (attempt + "/project").c_str()).value_or("");
}

Status AttemptFolder::take_staged(const std::string& from) const {
  for (const char* name : {"work", "staged"})
    if (::renameat(AT_FDCWD, (from + "/" + name).c_str(), folder_.get(), name) != 0)
      return posix::io_error("cannot move the staged files from " + from);
  return ::rmdir(from.c_str()) == 0 ? success() : posix::io_error("cannot remove " + from);
}

Result<std::optional<StagedMark>> AttemptFolder::staged() const {
  const Result<std::optional<posix::Record>> record = read_mark(folder_.get(), "staged");
  if (!record.ok()) return record.error();
  if (!record.value()) return std::optional<StagedMark>();
  struct stat status;
  if (::fstatat(folder_.get(), "staged", &status, AT_SYMLINK_NOFOLLOW) != 0)
    return posix::io_error("cannot stat " + path_ + "/staged");
  StagedMark mark;
  mark.changed_ns = posix::ctime_ns(status);
  mark.upper = record.value()->all("upper");
  const std::string_view tree = record.value()->get("tree");
  if (tree == no_tree) {
    mark.tree = ContentId();
  } else if (const auto id = artifact::Digest::from_hex(tree)) {
    mark.tree = id->bytes();
  }
  return std::optional<StagedMark>(std::move(mark));
}

Status AttemptFolder::write_collected(const CollectedMark& mark) const {
  posix::Record record;
  record.add("job", std::to_string(mark.job.value));
  record.add("task", std::to_string(mark.task.value));
  record.add("at_ms", mark.at.since_epoch_ms);
  if (!mark.outcome.empty()) record.add("outcome", mark.outcome);
  return posix::replace_file_at(folder_.get(), "collected", record.encode());
}

Result<std::optional<CollectedMark>> AttemptFolder::collected() const {
  const Result<std::optional<posix::Record>> record = read_mark(folder_.get(), "collected");
  if (!record.ok()) return record.error();
  if (!record.value()) return std::optional<CollectedMark>();
  const auto job = number_in<std::uint64_t>(record.value()->get("job"));
  const auto task = number_in<std::uint64_t>(record.value()->get("task"));
  if (!job || !task) return std::optional<CollectedMark>();
  CollectedMark mark;
  mark.job = JobId{*job};
  mark.task = TaskId{*task};
  mark.at = Instant{record.value()->number("at_ms")};
  mark.outcome = record.value()->get("outcome");
  return std::optional<CollectedMark>(std::move(mark));
}

Status AttemptFolder::write_interrupted(const InterruptedSave& save) const {
  posix::Record record;
  for (const std::string& path : save.logs) record.add("log", path);
  for (const std::string& path : save.paths) record.add("path", path);
  return posix::replace_file_at(folder_.get(), "interrupted", record.encode(),
                                posix::Durability::none);
}

Status AttemptFolder::write_logs(const std::set<std::string>& paths) const {
  posix::Record record;
  for (const std::string& path : paths) record.add("path", path);
  return posix::replace_file_at(folder_.get(), "logs", record.encode());
}

std::optional<std::set<std::string>> AttemptFolder::logs() const {
  const std::optional<posix::Record> record = read_mark(folder_.get(), "logs").value_or({});
  if (!record) return std::nullopt;
  const std::vector<std::string> paths = record->all("path");
  return std::set(paths.begin(), paths.end());
}

Result<InterruptedSave> AttemptFolder::interrupted() const {
  const Result<std::string> bytes =
      posix::read_file_at(folder_.get(), "interrupted", max_mark_bytes);
  if (!bytes.ok() && bytes.error().code == Code::not_found) return InterruptedSave();
  const Result<posix::Record> record =
      bytes.ok() ? posix::Record::decode(bytes.value()) : bytes.error();
  if (!record.ok()) return record.error();
  return InterruptedSave{record.value().all("path"), record.value().all("log")};
}

Status AttemptFolder::set_aside(const std::vector<std::string>& paths,
                                const JobLayout& layout) const {
  if (paths.empty()) return success();
  const Result<posix::Fd> work = posix::open_folder(work_path());
  if (!work.ok()) return work.error();
  const int root = work.value().get();
  const auto open_directory = [](int at, const std::string& name) {
    ::mkdirat(at, name.c_str(), 0777);
    return posix::Fd(::openat(at, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  };
  for (std::string path : paths) {
    const auto placed = [&] { return placed_path(layout.directory, path).value_or(""); };
    if (path.ends_with('/')) {
      path.pop_back();
      (void)posix::unlink_job_path(root, placed(), AT_REMOVEDIR);
      continue;
    }
    if (::faccessat(root, placed().c_str(), F_OK, AT_SYMLINK_NOFOLLOW) != 0 && errno == ENOENT)
      continue;
    const std::string target = placed_path(layout.directory, interrupted_directory).value_or("") +
                               "/" + enclosed_path(path);
    std::vector<std::string_view> parts = split(target, '/');
    const std::string name(parts.back());
    parts.pop_back();
    posix::Fd parent = open_directory(root, ".");
    for (const std::string_view part : parts)
      parent = open_directory(parent.get(), std::string(part));
    if (!posix::rename_job_path(root, placed(), parent.get(), name) && errno != ENOENT)
      return posix::io_error("cannot move " + relative_path(path) + ", which may be incomplete");
    for (bool is_removed = true; is_removed && path.find('/') != std::string::npos;) {
      path.resize(path.rfind('/'));
      is_removed = posix::unlink_job_path(root, placed(), AT_REMOVEDIR);
    }
  }
  return success();
}

Result<bool> AttemptFolder::collect(const artifact::StartMark& mark,
                                    const JobLayout& layout) const {
  const Result<bool> has_work = posix::exists_at(folder_.get(), "work");
  if (!has_work.ok()) return has_work.error();
  if (!has_work.value()) return false;
  Result<artifact::MadeFiles> made = artifact::made_files(work_path(), mark, layout.directory);
  if (!made.ok()) return made.error();
  const auto is_as_staged = [&] {
    // The copy of an isolated job is not reused, and the paths in it cannot be trusted.
    if (!made.value().rest_is_as_staged || posix::isolates_jobs()) return false;
    const auto& folders = made.value().folders;
    return std::all_of(folders.rbegin(), folders.rend(), [&](const std::string& folder) {
      const std::string path =
          work_path() + "/" + placed_path(layout.directory, folder).value_or(folder);
      // Another that is not empty has staged files, which were moved with it.
      return path.ends_with("/__pycache__") ? posix::remove_tree_at(AT_FDCWD, path).ok()
                                            : ::rmdir(path.c_str()) == 0;
    });
  };
  // A repeated collection would take the files that it has moved for removed ones.
  if (!made.value().removed.empty() && ::faccessat(folder_.get(), "files", F_OK, 0) != 0) {
    posix::Record record;
    for (const std::string& path : made.value().removed) record.add("path", path);
    if (Status written = posix::replace_file_at(folder_.get(), "removed", record.encode());
        !written.ok())
      return written.error();
  }
  if (Status recorded = artifact::record_made_directories(folder_.get(), work_path(),
                                                          layout.directory, made.value().folders);
      !recorded.ok())
    return recorded.error();
  const std::vector<artifact::Entry>& too_long = made.value().too_long;
  if (made.value().files.empty() && too_long.empty()) return is_as_staged();
  if (::mkdirat(folder_.get(), "files", 0700) != 0 && errno != EEXIST)
    return posix::io_error("cannot create directory " + files_path());
  if (!too_long.empty())
    if (Status recorded = write_left_out(folder_.get(), too_long); !recorded.ok())
      return recorded.error();
  if (Status rewritten = make_links_relative(*this, layout, made.value().files); !rewritten.ok())
    return rewritten.error();
  if (Status moved = move_output_files(*this, layout.directory, std::move(made.value().files));
      !moved.ok())
    return moved.error();
  return is_as_staged();
}

Result<std::vector<std::string>> AttemptFolder::left_out() const {
  const Result<std::optional<posix::Record>> record = read_mark(folder_.get(), "left_out");
  if (!record.ok()) return record.error();
  return record.value() ? record.value()->all("message") : std::vector<std::string>();
}

Result<std::vector<std::string>> AttemptFolder::removed() const {
  const Result<std::optional<posix::Record>> record = read_mark(folder_.get(), "removed");
  if (!record.ok()) return record.error();
  return record.value() ? record.value()->all("path") : std::vector<std::string>();
}

bool AttemptFolder::is_synced() const {
  return ::faccessat(folder_.get(), synced_name, F_OK, 0) == 0;
}

Status AttemptFolder::write_stopped() const {
  return posix::replace_file_at(folder_.get(), "stopped", probe::boot_id(),
                                posix::Durability::none);
}

bool AttemptFolder::has_intact_last_save() const {
  constexpr std::size_t max_boot_id_bytes = 256;
  const Result<std::string> boot = posix::read_file_at(folder_.get(), "stopped", max_boot_id_bytes);
  return boot.ok() && (is_synced() || boot.value() == probe::boot_id());
}

Result<std::vector<artifact::Entry>> AttemptFolder::files() const {
  const Result<bool> has_files = posix::exists_at(folder_.get(), "files");
  if (!has_files.ok()) return has_files.error();
  if (!has_files.value()) return std::vector<artifact::Entry>();
  Result<artifact::MadeFiles> kept = artifact::made_files(files_path(), {0, nullptr});
  if (!kept.ok()) return std::move(kept).error();
  return std::move(kept).value().files;
}

Status AttemptFolder::remove_work() const { return posix::remove_tree_at(folder_.get(), "work"); }

}  // namespace gpl::attempt
