#include "client/downloads/landing.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <iterator>
#include <optional>

#include "gpl/artifact/destination_links.h"
#include "gpl/artifact/made_files.h"
#include "gpl/artifact/name_collisions.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/artifact/upload_gate.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::client {
namespace {

constexpr std::uint64_t min_resumed_bytes = std::uint64_t{64} << 20U;

/// The directory, locked, if it is private to this user and no other download uses it.
posix::Fd lock_own_directory(const std::string& path) {
  posix::Fd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat opened = {};
  struct stat named = {};
  const bool is_own = directory.valid() && ::flock(directory.get(), LOCK_EX | LOCK_NB) == 0 &&
                      ::fstat(directory.get(), &opened) == 0 &&
                      ::lstat(path.c_str(), &named) == 0 && named.st_ino == opened.st_ino &&
                      opened.st_uid == ::geteuid() && (opened.st_mode & 0077U) == 0;
  return is_own ? std::move(directory) : posix::Fd();
}

std::optional<std::string> top_directory(const std::string& path) {
  const std::size_t slash = path.find('/');
  return slash == std::string::npos ? std::nullopt : std::optional(path.substr(0, slash));
}

/// Files that all go through a link to another disk need no room on the target's own disk.
std::string landing_place(const std::string& target, const std::set<std::string>& paths,
                          const artifact::LinkRules& rules) {
  if (paths.empty()) return target;
  const auto link = artifact::DestinationLinks(target, rules).on_way_to(*paths.begin());
  if (!link || !link->refusal.empty() || !paths.rbegin()->starts_with(link->path + "/"))
    return target;
  const std::string place = target + "/" + link->path;
  return ::access(place.c_str(), W_OK) == 0 && artifact::WriteGate(target).allows(link->path + "/")
             ? place
             : target;
}

}  // namespace

Result<Landing> Landing::open(const std::string& target, JobId job,
                              const std::set<std::string>& paths,
                              const artifact::LinkRules& links) {
  const auto check_names = [&](const Landing& landing) {
    return artifact::check_distinct_names(landing.directory_.get(), {paths.begin(), paths.end()});
  };
  const std::string prefix =
      landing_place(target, paths, links) + "/" + std::string(artifact::partial_prefix);
  std::string path = prefix + "job" + std::to_string(job.value);
  const bool is_new = ::mkdir(path.c_str(), 0700) == 0;
  if (posix::Fd directory = lock_own_directory(path); directory.valid()) {
    Landing landing(target, path, std::move(directory), paths);
    landing.has_job_name_ = true;
    landing.is_resumed_ = !is_new;
    if (Status distinct = check_names(landing); !distinct.ok()) return std::move(distinct).error();
    if (is_new) return landing;
    const Result<artifact::MadeFiles> left = artifact::made_files(path, {});
    if (!left.ok()) return left.error();
    for (const artifact::Entry& entry : left.value().files)
      if (entry.type != artifact::EntryType::file || !paths.contains(entry.path))
        ::unlinkat(landing.directory_.get(), entry.path.c_str(), 0);
    return landing;
  }
  // Some file systems have no locks or no owners.
  if (is_new) ::rmdir(path.c_str());
  path = prefix + "XXXXXX";
  if (::mkdtemp(path.data()) == nullptr)
    return posix::io_error("cannot write to directory " + target);
  Result<posix::Fd> directory = posix::open_folder(path);
  if (!directory.ok()) return std::move(directory).error();
  Landing landing(target, path, std::move(directory).value(), paths);
  if (Status distinct = check_names(landing); !distinct.ok()) return std::move(distinct).error();
  return landing;
}

Landing::~Landing() {
  if (directory_.valid() && !is_kept_) (void)posix::remove_tree_at(AT_FDCWD, path_);
}

/// A directory that the target lacks moves with one rename, however many files it has.
std::set<std::string> Landing::move_new_directories(
    const std::vector<artifact::Entry>& entries) const {
  std::set<std::string> names;
  std::set<std::string_view> staying(paths_.begin(), paths_.end());
  for (const artifact::Entry& entry : entries) {
    staying.erase(entry.path);
    if (auto name = top_directory(entry.path)) names.insert(*std::move(name));
  }
  for (const std::string_view path : staying)
    names.erase(std::string(path.substr(0, path.find('/'))));
  std::erase_if(names, [&](const std::string& name) {
    return !posix::rename_directory_exclusively(directory_.get(), name.c_str(), AT_FDCWD,
                                                (target_ + "/" + name).c_str());
  });
  return names;
}

Result<artifact::Delivered> Landing::deliver(const std::vector<artifact::Entry>& entries,
                                             const artifact::Sparing& sparing) const {
  for (const artifact::Entry& entry : entries)
    if (entry.type == artifact::EntryType::symlink)
      artifact::mark_downloaded_link(directory_.get(), entry.path);
  std::set<std::string> moved;
  if (!is_resumed_ && !sparing.is_provisional && entries.size() > 1) {
    artifact::SyncBatch content;
    for (const artifact::Entry& entry : entries)
      if (top_directory(entry.path)) content.add_file(path_, entry.path);
    if (Status synced = content.sync(); !synced.ok()) return std::move(synced).error();
    moved = move_new_directories(entries);
  }
  std::vector<artifact::Entry> in_place;
  std::vector<artifact::Entry> rest;
  for (const artifact::Entry& entry : entries)
    (moved.contains(top_directory(entry.path).value_or("")) ? in_place : rest).push_back(entry);
  for (const artifact::Entry& entry : in_place)
    artifact::mark_if_declaration(target_ + "/" + entry.path);
  Result<artifact::Delivered> delivered =
      artifact::deliver(path_, rest, target_, artifact::Handover::move, sparing);
  if (!delivered.ok()) return delivered;
  artifact::SyncBatch names;
  for (const std::string& name : moved) names.add_name(target_, name + "/");
  if (Status synced = names.sync(); !synced.ok()) return std::move(synced).error();
  std::vector<artifact::Entry>& done = delivered.value().done;
  done.insert(done.end(), std::make_move_iterator(in_place.begin()),
              std::make_move_iterator(in_place.end()));
  std::ranges::stable_sort(done, {}, &artifact::Entry::path);
  return delivered;
}

bool Landing::keep_for_resuming() {
  if (!has_job_name_) return false;
  const Result<artifact::MadeFiles> left = artifact::made_files(path_, {});
  if (!left.ok()) return false;
  std::uint64_t bytes = 0;
  for (const artifact::Entry& entry : left.value().files) bytes += entry.disk_bytes;
  is_kept_ = bytes >= min_resumed_bytes;
  return is_kept_;
}

}  // namespace gpl::client
