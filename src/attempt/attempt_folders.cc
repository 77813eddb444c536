#include "attempt/attempt_folders.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <optional>
#include <utility>

#include "gpl/artifact/folder.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/random.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t most_spares = 64;
constexpr off_t most_bytes_again = off_t{1} * 1024 * 1024;  // more takes time to be let go of
constexpr const char* discarded_prefix = ".gone-";

bool trace_exists(int folder, const std::string& name) {
  return ::faccessat(folder, name.c_str(), F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/// Makes a file empty, if it is one of ours alone and that takes no time.
bool empty_file(int folder, const std::string& name) {
  struct stat status;
  if (::fstatat(folder, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return false;
  if (!S_ISREG(status.st_mode) || status.st_nlink != 1 || status.st_size > most_bytes_again)
    return false;
  if (status.st_size == 0) return true;
  const posix::Fd file(
      ::openat(folder, name.c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  return file.valid();
}

/// Empties a directory that has only what AttemptFolder::make_directory has created.
bool remove_empty_chain(int parent, const std::string& name,
                        std::size_t levels = max_parent_levels) {
  const Result<artifact::Folder> directory = artifact::Folder::read(parent, name);
  if (!directory.ok() || directory.value().names.size() > 1 || levels == 0) return false;
  const int at = directory.value().fd.get();
  return std::ranges::all_of(directory.value().names, [&](const posix::FolderName& child) {
    return remove_empty_chain(at, child.name, levels - 1) &&
           ::unlinkat(at, child.name.c_str(), AT_REMOVEDIR) == 0;
  });
}

/// Makes what an attempt has left as it was before. False where there is more in it.
bool is_as_new(int folder) {
  const Result<std::vector<std::string>> names = posix::names_in(folder);
  if (!names.ok()) return false;
  bool has_work = false;
  for (const std::string& name : names.value()) {
    if (name == "work") {
      has_work = true;
    } else if (name == "bin") {
      // An isolated interpreter may still have it mounted, or the job may have added programs.
      if (!posix::remove_tree_at(folder, name).ok()) return false;
    } else if (name != "order" && name != "stdout" && name != "stderr" && name != "skipped" &&
               name != "times") {
      return false;
    }
  }
  for (const std::string& name : names.value())
    if (name != "work" && name != "bin" && !empty_file(folder, name)) return false;
  return has_work
             ? remove_empty_chain(folder, "work") && posix::is_empty_private_folder(folder, "work")
             : ::mkdirat(folder, "work", 0700) == 0;
}

}  // namespace

Result<AttemptFolders> AttemptFolders::open(const std::string& state_folder) {
  std::string path = state_folder + "/attempts";
  if (Status made = posix::make_folders(path, 0700); !made.ok()) return made.error();
  Result<posix::Fd> folder = posix::open_folder(path);
  if (!folder.ok()) return std::move(folder).error();
  return AttemptFolders(std::move(path), std::move(folder).value());
}

Result<AttemptFolder> AttemptFolders::make(const Fence& attempt) {
  const std::string name = AttemptFolder::name_of(attempt);
  Result<AttemptFolder> made = make_at(name);
  if (made.ok() || !trace_exists(folder_.get(), name)) return made;
  if (const auto moved = discard(attempt); !moved.ok()) return moved.error();
  return make_at(name);
}

Result<AttemptFolder> AttemptFolders::make_at(const std::string& name) {
  std::vector<AttemptFolder>& from = returned_.empty() ? spares_ : returned_;
  if (from.empty()) return AttemptFolder::make(path_of(name));
  if (!rename(from.back(), name)) {
    const Error why = posix::io_error("cannot create directory " + path_of(name));
    if (why.code == Code::not_found) from.pop_back();
    return why;
  }
  AttemptFolder spare = std::move(from.back());
  from.pop_back();
  return spare;
}

bool AttemptFolders::rename(AttemptFolder& folder, const std::string& name) const {
  if (::renameat(folder_.get(), folder.name().c_str(), folder_.get(), name.c_str()) != 0)
    return false;
  folder.set_path(path_of(name));
  return true;
}

void AttemptFolders::make_ahead() {
  if (!spares_.empty()) return;
  Result<AttemptFolder> made = AttemptFolder::make(path_of(next_discarded("ahead")));
  if (!made.ok()) return;
  for (const char* name : {"order", "stdout", "stderr", "skipped", "times"})
    posix::Fd(::openat(made.value().descriptor(), name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  spares_.push_back(std::move(made).value());
}

std::optional<AttemptFolder> AttemptFolders::take_spare() {
  make_ahead();
  if (spares_.empty()) return std::nullopt;
  AttemptFolder taken = std::move(spares_.back());
  spares_.pop_back();
  if (!taken.make_directory("").ok()) return std::nullopt;
  return taken;
}

std::optional<AttemptFolder> AttemptFolders::take_for_interpreter() {
  // The name is short, because programs create Unix sockets below it.
  constexpr unsigned name_count = 100'000;
  std::string name;
  while (name.empty() || trace_exists(folder_.get(), name))
    name = std::string(interpreter_prefix) + std::to_string(posix::some_number() % name_count);
  std::optional<AttemptFolder> spare = take_spare();
  if (!spare || rename(*spare, name)) return spare;
  put_spare(std::move(*spare));
  return std::nullopt;
}

std::vector<AttemptFolder> AttemptFolders::put_aside() {
  static const std::string prefix =
      std::string(discarded_prefix) + "spare-" + std::to_string(::getpid()) + "-";
  std::vector<AttemptFolder> others;
  for (AttemptFolder& folder : std::exchange(returned_, {})) {
    const bool is_spare =
        spares_.size() < most_spares && rename(folder, prefix + std::to_string(++last_spare_));
    (is_spare ? spares_ : others).push_back(std::move(folder));
  }
  return others;
}

bool AttemptFolders::use_again(const std::string& discarded) {
  if (spares_.size() >= most_spares) return false;
  Result<AttemptFolder> folder = AttemptFolder::open(path_of(discarded));
  if (!folder.ok() || !folder.value().try_lock() || !is_as_new(folder.value().descriptor()))
    return false;
  spares_.push_back(std::move(folder).value());
  return true;
}

std::vector<std::string> AttemptFolders::take_temp_folders() {
  std::vector<std::string> taken;
  for (AttemptFolder& spare : spares_)
    if (std::string path = spare.take_temp_folder(); !path.empty())
      taken.push_back(std::move(path));
  return taken;
}

Result<AttemptFolder> AttemptFolders::open_existing(const Fence& attempt) const {
  return AttemptFolder::open(path_of(AttemptFolder::name_of(attempt)));
}

Result<std::vector<Fence>> AttemptFolders::list() const {
  Result<std::vector<std::string>> names = posix::names_in(folder_.get());
  if (!names.ok()) return std::move(names).error();
  std::vector<Fence> fences;
  for (const std::string& name : names.value()) {
    if (const std::optional<Fence> fence = AttemptFolder::fence_of(name)) fences.push_back(*fence);
  }
  std::sort(fences.begin(), fences.end());
  return fences;
}

Result<std::string> AttemptFolders::discard(const Fence& attempt) const {
  const std::string name = AttemptFolder::name_of(attempt);
  const std::string gone = next_discarded(name);
  if (!locate_work(path_of(name)).ends_with("/work")) (void)reclaim_work(path_of(name));
  if (::renameat(folder_.get(), name.c_str(), folder_.get(), gone.c_str()) == 0) return gone;
  if (errno == ENOENT) return std::string();
  return posix::io_error("cannot discard " + path_of(name));
}

std::string AttemptFolders::next_discarded(const std::string& name) const {
  for (int count = 0;; ++count) {
    std::string gone = discarded_prefix + name + "-" + std::to_string(count);
    if (!trace_exists(folder_.get(), gone)) return gone;
  }
}

std::vector<std::string> AttemptFolders::leftovers() const {
  std::vector<std::string> left;
  Result<std::vector<std::string>> names = posix::names_in(folder_.get());
  if (!names.ok()) return left;
  for (std::string& name : names.value()) {
    if (name.starts_with(discarded_prefix)) left.push_back(std::move(name));
  }
  return left;
}

}  // namespace gpl::attempt
