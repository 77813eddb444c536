#include "client/downloads/download_record.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <bit>
#include <cerrno>
#include <filesystem>
#include <set>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/config/folders.h"
#include "gpl/core/bytes.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

// An entry is the seven numbers of its Origin and the length of its path, followed by the path.
constexpr std::size_t origin_number_bytes = 8;
constexpr std::size_t origin_header_bytes = 8 * origin_number_bytes;

std::optional<artifact::Entry> regular_file_in(const std::string& target, const std::string& path) {
  struct stat status = {};
  if (::lstat((target + "/" + path).c_str(), &status) != 0 || !S_ISREG(status.st_mode))
    return std::nullopt;
  return artifact::entry_of(path, status);
}

void remove_old_download_records(int directory) {
  constexpr Duration max_age = seconds(std::int64_t{365} * 86400);
  for (const std::string& name : posix::names_in(directory).value_or({}))
    if (struct stat status{};
        ::fstatat(directory, name.c_str(), &status, 0) == 0 &&
        Instant{posix::mtime_ns(status) / 1'000'000} + max_age < posix::wall_clock())
      ::unlinkat(directory, name.c_str(), 0);
}

}  // namespace

std::string download_records() {
  static const std::string state = config::user_folders().value_or({}).state;
  return state.empty() ? "" : state + "/downloads";
}

Result<posix::Fd> lock_download_records() {
  const Status made = posix::make_folders(download_records(), 0700);
  Result<posix::Fd> directory = made.ok() ? posix::open_folder(download_records()) : made.error();
  for (int tries = 0;
       directory.ok() && tries < 200 && ::flock(directory.value().get(), LOCK_EX | LOCK_NB) != 0 &&
       errno == EWOULDBLOCK;
       ++tries)
    ::usleep(10'000);
  return directory;
}

DownloadRecord::DownloadRecord(std::string target) : target_(std::move(target)) {
  if (download_records().empty()) return;
  std::error_code ignored;
  name_ = hex(artifact::quick_sum(std::filesystem::canonical(target_, ignored).string()));
  load();
}

void DownloadRecord::load() {
  constexpr std::size_t max_bytes = std::size_t{1} << 30U;
  const std::string bytes =
      posix::read_file_at(AT_FDCWD, download_records() + "/" + name_, max_bytes).value_or("");
  for (std::string_view rest = bytes; rest.size() > origin_header_bytes;) {
    const auto number = [&](std::size_t index) {
      return read_u64(rest, index * origin_number_bytes);
    };
    const std::string path(rest.substr(origin_header_bytes, number(7)));
    origins_[path] = {JobId{number(0)},
                      {number(1), AttemptId{number(2)}, TaskId{number(3)}},
                      static_cast<std::int64_t>(number(4)),
                      static_cast<std::int64_t>(number(5)),
                      number(6)};
    rest.remove_prefix(origin_header_bytes + path.size());
  }
}

std::optional<DownloadRecord::Origin> DownloadRecord::origin_of(const std::string& path) const {
  const auto found = origins_.find(path);
  if (found == origins_.end()) return std::nullopt;
  const std::optional<artifact::Entry> local = regular_file_in(target_, path);
  if (!local || local->mtime_ns != found->second.local_mtime_ns ||
      local->size_bytes != found->second.size_bytes)
    return std::nullopt;
  return found->second;
}

bool DownloadRecord::has_newer(JobId job, const WantedFile& file,
                               const artifact::Sparing& sparing) const {
  constexpr std::int64_t second_ns = 1'000'000'000;
  const wire::ResultFile& listed = *file.listed;
  const std::optional<artifact::Entry> local = regular_file_in(target_, file.path);
  // An earlier file is from another cluster's job with the same number.
  if (!local || Instant{local->ctime_ns / 1'000'000} < sparing.keeps_newer_since) return false;
  // Times order only saved copies. The job itself may put a file with any time in place.
  const std::optional<wire::StoredFile>& stored = *listed.stored;
  const bool is_saved = stored && stored->is_from_checkpoint;
  const std::optional<Origin> origin = origin_of(file.path);
  if (!origin)
    return is_saved && local->mtime_ns == sparing.provisional(local->mtime_ns) &&
           listed.mtime_ns / second_ns < local->mtime_ns / second_ns;
  if (origin->job != job || origin->attempt.task != listed.attempt.task) return false;
  const std::pair version(listed.mtime_ns, listed.size_bytes);
  const std::pair own(origin->job_mtime_ns, origin->size_bytes);
  return listed.attempt < origin->attempt ? version != own : is_saved && version < own;
}

Result<std::string> DownloadRecord::set_newer_aside(JobId job, const std::vector<WantedFile>& files,
                                                    const std::vector<artifact::Entry>& arrived,
                                                    const artifact::Sparing& sparing) const {
  std::set<std::string_view> newer;
  for (const WantedFile& file : files)
    if (has_newer(job, file, sparing)) newer.insert(file.path);
  const std::string root = target_ + "/";
  std::vector<std::string> names;
  for (const artifact::Entry& file : arrived) {
    if (!newer.contains(file.path)) continue;
    const Result<std::string> name =
        artifact::set_aside(AT_FDCWD, root + file.path, sparing.suffix + "-newer");
    if (!name.ok())
      return Error{name.error().code, "cannot keep the newer local copy of " +
                                          printable(file.path) + ": " + name.error().message};
    names.push_back(name.value().substr(root.size()));
  }
  if (names.empty()) return std::string();
  return "the cluster has only an older version of " + counted(names.size(), "file") +
         (names.size() == 1 ? ". The newer local copy is now "
                            : ". The newer local copies now have names like ") +
         printable(names.front());
}

Status DownloadRecord::add(JobId job, const std::vector<WantedFile>& files) {
  if (files.empty() || name_.empty()) return success();
  const Result<posix::Fd> directory = lock_download_records();
  if (!directory.ok()) return directory.error();
  load();
  const std::size_t before = origins_.size();
  for (const WantedFile& file : files)
    if (const std::optional<artifact::Entry> local = regular_file_in(target_, file.path))
      origins_[file.path] = {job, file.listed->attempt, file.listed->mtime_ns, local->mtime_ns,
                             local->size_bytes};
  if (before == 0)
    remove_old_download_records(directory.value().get());
  else if (origins_.size() > std::bit_ceil(before))
    std::erase_if(origins_, [&](const auto& each) { return !origin_of(each.first); });
  std::string bytes;
  for (const auto& [path, origin] : origins_) {
    for (const std::uint64_t number :
         {origin.job.value, origin.attempt.epoch, origin.attempt.attempt.value,
          origin.attempt.task.value, static_cast<std::uint64_t>(origin.job_mtime_ns),
          static_cast<std::uint64_t>(origin.local_mtime_ns), origin.size_bytes})
      append_le(bytes, number, origin_number_bytes);
    append_le(bytes, path.size(), origin_number_bytes);
    bytes += path;
  }
  return posix::replace_file_at(directory.value().get(), name_, bytes);
}

}  // namespace gpl::client
