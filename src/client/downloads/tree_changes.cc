#include "gpl/client/tree_changes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <set>
#include <utility>

#include "client/downloads/known_files.h"
#include "client/downloads/local_files.h"
#include "gpl/artifact/unnamed_environments.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/error.h"

namespace gpl::client {
namespace {

artifact::Entry entry_at(std::string path, std::int64_t mtime_ns = 0) {
  artifact::Entry entry;
  entry.path = std::move(path);
  entry.mtime_ns = mtime_ns;
  return entry;
}

}  // namespace

struct TreeChanges::Deletion {
  const artifact::DeliveryLevel& part;
  LocalPaths paths;
  const std::set<std::string>& results;  ///< stored paths that stay
  bool is_obstacle = false;
};

TreeChanges::TreeChanges(JobFiles& files, std::string target, artifact::Sparing sparing,
                         Selects selects, bool deletes)
    : files_(files),
      target_(std::move(target)),
      sparing_(std::move(sparing)),
      selects_(std::move(selects)),
      deletes_(deletes && std::ranges::all_of(files.listed(), [](const wire::ResultFile& file) {
                 return file.directory->empty();
               })) {}

void TreeChanges::make_way(const std::vector<artifact::Entry>& wanted) {
  if (!deletes_) return make_private_directories(wanted);
  std::set<std::string> directories;
  std::vector<artifact::Entry> obstacles;
  struct stat status = {};
  for (const artifact::Entry& file : wanted) {
    if (::lstat((target_ + "/" + file.path).c_str(), &status) == 0 && S_ISDIR(status.st_mode))
      obstacles.push_back(entry_at(file.path));
    for (std::string_view above = ancestor_of(file.path, 1);
         !above.empty() && directories.emplace(above).second;)
      above = ancestor_of(above, 1);
  }
  for (const std::string& path : directories)
    if (::lstat((target_ + "/" + path).c_str(), &status) == 0 && S_ISREG(status.st_mode))
      obstacles.push_back(entry_at(path));
  remove(obstacles, true);
  make_private_directories(wanted);
}

bool TreeChanges::finish(const std::vector<artifact::Entry>& done, bool is_whole,
                         const Voice& voice) {
  std::set<std::string> removed;
  for (const wire::ResultFile& path : files_.removed())
    if (deletes_ && is_whole && path.directory->empty()) removed.insert(path.path);
  std::vector<artifact::Entry> paths;
  paths.reserve(removed.size());
  for (const std::string& path : removed) paths.push_back(entry_at(path));
  remove(paths, false);
  make_directories(done);
  if (!kept_.empty())
    voice.complain("kept " + kept_.front() +
                   (kept_.size() > 1 ? " and " + counted(kept_.size() - 1, "other file") : "") +
                   " despite the job's deletion, because gpl could not restore the local content");
  if (!errors_.empty())
    voice.complain(errors_.front() + (errors_.size() > 1
                                          ? ", and " + counted(errors_.size() - 1, "more error")
                                          : ""));
  return errors_.empty();
}

void TreeChanges::remove(const std::vector<artifact::Entry>& paths, bool are_obstacles) {
  if (paths.empty()) return;
  // Another task or attempt may have written a path that one has deleted.
  std::set<std::string> results;
  for (const auto* rows : {&files_.listed(), &files_.made_directories()})
    for (const wire::ResultFile& file : *rows)
      if (!are_obstacles) results.insert(file.path);
  artifact::Sparing rules = sparing_;
  KnownFiles known(files_);
  known.apply_to(rules);
  (void)artifact::deliver_by_level(paths, target_, rules, [&](const artifact::DeliveryLevel& part) {
    Deletion deletion{part, LocalPaths(part.target, part.sparing), results, are_obstacles};
    for (const artifact::Entry& entry : part.entries)
      if (lies_in_a_folder(entry.path)) remove_below(deletion, entry.path);
    return artifact::Delivered();
  });
}

void TreeChanges::remove_below(Deletion& deletion, const std::string& path) {
  const artifact::DeliveryLevel& part = deletion.part;
  const std::string local_path = part.target + "/" + path;
  const std::string stored = stored_path(part.level, path);
  const std::string relative = relative_path(stored);
  struct stat status = {};
  if (::lstat(local_path.c_str(), &status) != 0 || !deletion.paths.allows(path)) return;
  const bool is_selected =
      deletion.is_obstacle || (selects_(relative) && !deletion.results.contains(stored));
  if (S_ISDIR(status.st_mode)) {
    if (const Result<posix::Fd> directory = posix::open_folder(local_path); directory.ok())
      for (const std::string& name : posix::names_in(directory.value().get()).value_or({}))
        remove_below(deletion, joined({path, name}, "/"));
    if (is_selected && ::rmdir(local_path.c_str()) == 0) ++count_;
    return;
  }
  if (!is_selected) return;
  artifact::Entry local = artifact::entry_of(path, status);
  local.ctime_ns = posix::ctime_ns(status);
  const bool is_cache = path.ends_with(".pyc") && ("/" + path).contains("/__pycache__/");
  const bool is_jobs_link = S_ISLNK(status.st_mode) && artifact::is_downloaded_link(status);
  if (!is_cache && (!(S_ISREG(status.st_mode) || S_ISLNK(status.st_mode)) ||
                    part.sparing.protects(path, local) ||
                    !(is_jobs_link || part.sparing.is_known(part.target, local))))
    kept_.push_back(relative);
  else if (::unlink(local_path.c_str()) == 0)
    ++count_;
  else if (errno != ENOENT)
    errors_.push_back(posix::io_error("cannot delete " + relative).message);
}

std::vector<artifact::Entry> TreeChanges::directories_for(
    const std::vector<artifact::Entry>& files) const {
  if (files_.made_directories().empty()) return {};
  std::set<std::string, std::less<>> wanted;
  const auto add = [&](std::string_view path) {
    for (; !path.empty() && !wanted.contains(path); path = ancestor_of(path, 1))
      wanted.emplace(path);
  };
  for (const artifact::Entry& file : files) add(ancestor_of(file.path, 1));
  const artifact::UnnamedEnvironments environments(files_.entries(), sparing_.links.own_patterns);
  for (const wire::ResultFile& directory : files_.made_directories())
    if (const std::string path = relative_path(directory.path);
        selects_(path) && !environments.contains(path + "/"))
      add(directory.local_path());
  std::vector<artifact::Entry> directories;
  for (const wire::ResultFile& directory : files_.made_directories()) {
    if (wanted.contains(directory.local_path()))
      directories.emplace_back(entry_at(directory.local_path(), directory.mtime_ns)).mode =
          directory.mode;
  }
  std::ranges::sort(directories, {}, &artifact::Entry::path);
  return directories;
}

/// A directory that exists keeps its mode, unless it has only the job's files, as after a download
/// from the running job. The later steps report any error.
void TreeChanges::make_private_directories(const std::vector<artifact::Entry>& files) {
  std::vector<artifact::Entry> directories = directories_for(files);
  std::erase_if(directories, [](const artifact::Entry& directory) {
    return directory.mode == 0 || (directory.mode & 0055U) == 0055U;
  });
  if (directories.empty()) return;
  std::set<std::string> results;
  for (const auto* rows : {&files_.listed(), &files_.made_directories()})
    for (const wire::ResultFile& file : *rows) results.insert(file.local_path());
  const auto narrow = [&](const std::string& path, const std::string& name, std::uint32_t mode) {
    const posix::Fd directory(
        ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    struct stat status = {};
    if (!directory.valid() || ::fstat(directory.get(), &status) != 0 ||
        (status.st_mode & 0777U & ~mode) == 0)
      return;
    const Result<std::vector<std::string>> names = posix::names_in(directory.get());
    const auto is_result = [&](const std::string& each) {
      return results.contains(name + "/" + each);
    };
    if (names.ok() && std::ranges::all_of(names.value(), is_result))
      ::fchmod(directory.get(), status.st_mode & (mode | 07000U));
  };
  const auto create = [&](const artifact::DeliveryLevel& part) {
    LocalPaths paths(part.target, part.sparing);
    for (const artifact::Entry& entry : part.entries) {
      if (!lies_in_a_folder(entry.path) || !paths.allows(entry.path + "/")) continue;
      const std::string path = part.target + "/" + entry.path;
      const std::uint32_t mode = (entry.mode & 0777U) | 0700U;
      if (::mkdir(path.c_str(), mode) == 0) continue;
      if (errno == EEXIST)
        narrow(path, relative_path(stored_path(part.level, entry.path)), mode);
      else if (posix::make_folders(path.substr(0, path.rfind('/')), 0777).ok())
        ::mkdir(path.c_str(), mode);
    }
    return artifact::Delivered();
  };
  (void)artifact::deliver_by_level(directories, target_, sparing_, create);
}

void TreeChanges::make_directories(const std::vector<artifact::Entry>& done) {
  if (files_.made_directories().empty()) return;
  make_private_directories(done);
  std::vector<artifact::Entry> directories = directories_for(done);
  // Creating a directory changes the time of its parent.
  std::ranges::reverse(directories);
  const auto create = [&](const artifact::DeliveryLevel& part) {
    LocalPaths paths(part.target, part.sparing);
    std::set<std::string_view> present;  // checking each level of a deep path takes cubic time
    for (const artifact::Entry& entry : part.entries) {
      const std::string path = part.target + "/" + entry.path;
      if (!present.contains(entry.path)) {
        if (!lies_in_a_folder(entry.path) || !paths.allows(entry.path + "/")) continue;
        if (Status made = posix::make_folders(path, 0777); !made.ok())
          errors_.push_back(made.error().message);
      }
      present.insert(ancestor_of(entry.path, 1));
      const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(entry.mtime_ns)};
      if (struct stat status{}; ::lstat(path.c_str(), &status) == 0 && S_ISDIR(status.st_mode))
        ::utimensat(AT_FDCWD, path.c_str(), times, AT_SYMLINK_NOFOLLOW);
      ++count_;
    }
    return artifact::Delivered();
  };
  (void)artifact::deliver_by_level(directories, target_, sparing_, create);
}

}  // namespace gpl::client
