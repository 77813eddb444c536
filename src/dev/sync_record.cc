#include "gpl/dev/sync_record.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <filesystem>

#include "dev/small_files.h"
#include "dev/sync_protocol.h"
#include "gpl/client/run_report.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::dev {
namespace {

/// Larger files are results, which would be slow to hash or copy for each download.
constexpr std::uint64_t max_editable_bytes = std::uint64_t{16} << 20U;

}  // namespace

// The time of submission distinguishes the jobs of different clusters.
SyncRecord::SyncRecord(const std::string& state_directory, const wire::JobSummary& job)
    : state_directory_(state_directory),
      directory_(state_directory + "/sessions/" + std::to_string(job.id.value) + "-" +
                 std::to_string(job.submitted_at.since_epoch_ms)),
      job_(job.id),
      submitted_at_(job.submitted_at) {}

bool SyncRecord::load() {
  const posix::Fd stored(::open((directory_ + "/sent").c_str(), O_RDONLY | O_CLOEXEC));
  FieldReader input(stored.get());
  if (!stored.valid() || input.field() != sync_command) return false;
  root = input.field();
  while (input.ok()) {
    std::string path = input.field();
    File file{input.field(), input.field(), input.field(), input.field(), input.field() == "1"};
    if (input.ok() && lies_in_a_folder(stored_path(path)))
      files.emplace_hint(files.end(), std::move(path), std::move(file));
  }
  return true;
}

Status SyncRecord::save() const {
  std::string text;
  append_fields(text, {sync_command, root});
  for (const auto& [path, file] : files)
    append_fields(text, {path, file.stamp, file.content, file.offered, file.written_ns,
                         file.is_from_here ? "1" : "0"});
  const Result<posix::Fd> directory = posix::open_folder(directory_);
  return directory.ok() ? posix::replace_file_at(directory.value().get(), "sent", text)
                        : directory.error();
}

Result<posix::Fd> SyncRecord::lock() const {
  if (Status made = posix::make_folders(directory_, 0700); !made.ok()) return made.error();
  posix::Fd file(::open((directory_ + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file.valid()) return posix::io_error("cannot write to " + directory_);
  if (!posix::try_write_lock(file.get()))
    return Error{Code::busy, "another 'gpl dev --sync' is already running for this session"};
  return file;
}

void SyncRecord::remove_old_records() const {
  constexpr Duration max_age = seconds(std::int64_t{90} * 86400);
  const posix::Fd all = posix::open_folder(directory_ + "/..").value_or({});
  for (const std::string& name : posix::names_in(all.get()).value_or({}))
    if (struct stat status{};
        ::fstatat(all.get(), name.c_str(), &status, 0) == 0 &&
        Instant{posix::mtime_ns(status) / 1'000'000} + max_age < posix::wall_clock())
      (void)posix::remove_tree_at(all.get(), name);
}

Instant SyncRecord::selected_at() const {
  const auto stored = number_in<std::int64_t>(read_file(directory_ + "/selected").value_or(""));
  return stored ? Instant{*stored} : submitted_at_;
}

Status SyncRecord::save_selected_at(Instant time) const {
  return put_file(directory_ + "/selected", std::to_string(time.since_epoch_ms));
}

bool SyncRecord::is_root(const std::string& directory) const {
  std::error_code ignored;
  return !root.empty() && std::filesystem::equivalent(directory, root, ignored);
}

bool SyncRecord::is_synced_copy(const artifact::Entry& output) const {
  const auto file = files.find(output.path);
  return file != files.end() && file->second.written_ns == std::to_string(output.mtime_ns);
}

bool SyncRecord::has_sent_into(const std::string& directory) const {
  const std::string prefix = directory + "/";
  for (auto at = files.lower_bound(prefix); at != files.end() && at->first.starts_with(prefix);
       ++at)
    if (at->second.is_from_here) return true;
  return false;
}

std::vector<std::string> SyncRecord::replaceable() const {
  std::vector<std::string> paths;
  for (const std::string& path : backed_up_)
    if (const auto file = files.find(path);
        file != files.end() &&
        content_at(AT_FDCWD, root + "/" + path).value_or("-") == file->second.content)
      paths.push_back(path);
  std::ranges::sort(paths);
  return paths;
}

Status SyncRecord::back_up(const std::string& directory,
                           const std::vector<artifact::Entry>& outputs) {
  if (!is_root(directory)) return success();
  backup_directory_ =
      directory_ + "/replaced-" + std::to_string(posix::wall_clock().since_epoch_ms);
  std::map<std::string, std::string> fetched = read_fetched();
  for (const artifact::Entry& output : outputs) {
    const std::string local = root + "/" + output.path;
    struct stat status{};
    if (::lstat(local.c_str(), &status) != 0 || !S_ISREG(status.st_mode) ||
        static_cast<std::uint64_t>(status.st_size) > max_editable_bytes ||
        content_at(AT_FDCWD, local).value_or("") == fetched[output.path])
      continue;
    const std::filesystem::path copy = backup_directory_ + "/" + enclosed_path(output.path);
    std::error_code failure;
    std::filesystem::create_directories(copy.parent_path(), failure);
    if (!std::filesystem::copy_file(local, copy, failure))
      return posix::io_error("cannot back up " + output.path + " in " + directory_,
                             failure.value());
    backed_up_.push_back(output.path);
  }
  return success();
}

std::string SyncRecord::finish_backup() {
  std::erase_if(backed_up_, [&](const std::string& path) {
    const std::string copy = backup_directory_ + "/" + enclosed_path(path);
    return content_at(AT_FDCWD, copy).value_or("?") ==
               content_at(AT_FDCWD, root + "/" + path).value_or("") &&
           ::unlink(copy.c_str()) == 0;
  });
  if (!backed_up_.empty() || backup_directory_.empty()) return backup_directory_;
  (void)posix::remove_tree_at(AT_FDCWD, backup_directory_);
  return "";
}

posix::Fd SyncRecord::announce_download(const std::string& directory,
                                        const std::vector<artifact::Entry>& outputs) const {
  if (!is_root(directory)) return posix::Fd();
  posix::Fd file(
      ::open((directory_ + "/fetching").c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  // Concurrent downloads share the list, and the first one empties it.
  if (::flock(file.get(), LOCK_EX | LOCK_NB) == 0 && ::ftruncate(file.get(), 0) != 0)
    return posix::Fd();
  std::string text;
  for (const artifact::Entry& output : outputs) append_fields(text, {output.path});
  if (::flock(file.get(), LOCK_SH) != 0 || !posix::write_all(file.get(), text).ok()) file.reset();
  return file;
}

std::set<std::string> SyncRecord::read_announced() const {
  std::set<std::string> paths;
  const posix::Fd file(::open((directory_ + "/fetching").c_str(), O_RDWR | O_CLOEXEC));
  if (file.valid() && ::flock(file.get(), LOCK_EX | LOCK_NB) != 0)
    for (FieldReader input(file.get()); input.ok();) paths.insert(input.field());
  return paths;
}

bool SyncRecord::is_provisional(const artifact::Entry& local) const {
  return client::sparing_of(job_, {}).provisional(local.mtime_ns) == local.mtime_ns;
}

std::string SyncRecord::large_file_stamp(const artifact::Entry& local) {
  return std::to_string(local.size_bytes) + "@" + std::to_string(local.mtime_ns);
}

Status SyncRecord::add_fetched(const std::string& directory,
                               const std::vector<artifact::Entry>& outputs) const {
  if (!is_root(directory)) return success();
  std::map<std::string, std::string> fetched = read_fetched();
  for (const artifact::Entry& output : outputs)
    if (output.size_bytes <= max_editable_bytes)
      fetched[output.path] = content_at(AT_FDCWD, root + "/" + output.path).value_or("");
    else if (struct stat status{}; ::lstat((root + "/" + output.path).c_str(), &status) == 0)
      fetched[output.path] = large_file_stamp(artifact::entry_of("", status));
  std::string text;
  for (const auto& [path, content] : fetched) append_fields(text, {path, content});
  const Result<posix::Fd> own = posix::open_folder(directory_);
  return own.ok() ? posix::replace_file_at(own.value().get(), "fetched", text) : own.error();
}

std::map<std::string, std::string> SyncRecord::read_fetched() const {
  std::map<std::string, std::string> fetched;
  const posix::Fd stored(::open((directory_ + "/fetched").c_str(), O_RDONLY | O_CLOEXEC));
  for (FieldReader input(stored.get()); stored.valid() && input.ok();) {
    const std::string path = input.field();
    if (std::string content = input.field(); !content.empty()) fetched[path] = std::move(content);
  }
  return fetched;
}

}  // namespace gpl::dev
