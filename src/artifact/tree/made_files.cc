#include "gpl/artifact/made_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <set>
#include <unordered_set>
#include <utility>

#include "gpl/artifact/folder.h"
#include "gpl/artifact/git_copy.h"
#include "gpl/artifact/manifest.h"
#include "gpl/artifact/placed_entries.h"
#include "gpl/artifact/withheld_list.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/job_files.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/random.h"

namespace gpl::artifact {
namespace {

// Each level of the search holds a descriptor. Deeper directories are reopened from the root.
constexpr int max_open_levels = 256;
constexpr std::uint64_t most_compared_bytes = std::uint64_t{256} << 10U;

Result<Folder> read_opening_up(int at, const std::string& name) {
  Result<Folder> folder = Folder::read(at, name);
  const bool denied = !folder.ok() && folder.error().code == Code::denied;
  if (!denied || !posix::chmod_job_path(at, name, 0700)) return folder;
  return Folder::read(at, name);
}

class Search {
 public:
  Search(const StartMark& mark, const std::string& directory)
      : mark_(mark), directory_(directory) {}

  Status search(const std::string& root) {
    const std::vector<std::string_view> names = split(directory_, '/');
    Result<Folder> top = read_opening_up(AT_FDCWD, root);
    if (!top.ok()) return top.error();
    for (std::size_t level = depth_of(directory_);; --level) {
      const std::string next(level > 0 ? names[names.size() - level] : "");
      Result<Folder> below =
          level > 0 ? read_opening_up(top.value().fd.get(), next) : Error{Code::not_found, ""};
      if (!below.ok() && below.error().code != Code::not_found) return below.error();
      std::erase_if(top.value().names, [&](const posix::FolderName& child) {
        return level > 0 && (is_tree_note(child.name) || (below.ok() && child.name == next));
      });
      if (Status searched = search_level(top.value(), level); !searched.ok()) return searched;
      if (level > 0 &&
          (!below.ok() || (below.value().status.st_mode & 0777U) != placed_directory_mode))
        has_more_ = true;
      if (!below.ok()) return success();
      top = std::move(below);
    }
  }

  Status search_level(const Folder& top, std::size_t level) {
    const std::string prefix = level > 0 ? stored_path(level, "") + "/" : "";
    for (const posix::FolderName& child : top.names) {
      std::string name = child.name;
      // The job's own file must not pass for a parent directory.
      if (level == 0 && !directory_.empty() && is_above(name)) {
        name += "-" + hex(posix::some_number());
        if (::renameat(top.fd.get(), child.name.c_str(), top.fd.get(), name.c_str()) != 0)
          return posix::io_error("cannot rename output file " + child.name);
      }
      if (Status looked = look_at(top.fd.get(), name, prefix, 0); !looked.ok()) return looked;
    }
    Status searched = success();
    while (searched.ok() && !deferred_.empty()) {
      const std::string path = std::move(deferred_.back());
      deferred_.pop_back();
      parents_.have_changed = true;
      searched = look_into(top.fd.get(), path.substr(prefix.size()), path + "/", 1);
    }
    return searched;
  }

  Status look_into(int at, const std::string& name, const std::string& prefix, int depth) {
    const Result<Folder> folder = read_opening_up(at, name);
    // A command that still runs may remove what was just listed.
    if (!folder.ok()) return folder.error().code == Code::not_found ? success() : folder.error();
    if (mark_.upper != nullptr && mark_.finds_removed &&
        posix::is_opaque_directory(folder.value().fd.get()))
      hidden_.insert(prefix.substr(0, prefix.size() - 1));
    // A rename sets the ctime of the directory, but of nothing in it.
    const std::int64_t changed_ns = posix::ctime_ns(folder.value().status);
    const Parents outer = parents_;
    if (changed_ns >= mark_.changed_ns) parents_.have_changed = true;
    if (changed_ns > std::max(mark_.changed_ns, posix::mtime_ns(folder.value().status)))
      parents_.may_have_moved = true;
    for (const posix::FolderName& child : folder.value().names) {
      if (Status looked = look_at(folder.value().fd.get(), child.name, prefix, depth); !looked.ok())
        return looked;
    }
    parents_ = outer;
    return success();
  }

  void pass_over_git(const std::string& root) {
    const auto is_of_copy = [&](const Entry& entry) {
      const std::size_t at = entry.path.find(".git/");
      if (at == std::string::npos) return false;
      const std::string sign = entry.path.substr(0, at) + GitCopy::sign;
      return mark_.staged != nullptr
                 ? find_staged(sign) != nullptr
                 : ::access((root + "/" + placed_path(directory_, sign).value_or(sign)).c_str(),
                            F_OK) == 0;
    };
    if (std::erase_if(found_, is_of_copy) > 0) has_more_ = true;
  }

  MadeFiles take() {
    std::ranges::sort(found_, {}, &Entry::path);
    std::ranges::sort(too_long_, {}, &Entry::path);
    if (mark_.staged != nullptr && !directory_.empty())
      as_staged_ += static_cast<std::size_t>(
          std::ranges::count_if(*mark_.staged, is_scaffolding, &Entry::path));
    const bool all_there =
        mark_.staged != nullptr && mark_.upper == nullptr && as_staged_ == mark_.staged->size();
    std::sort(folders_.begin(), folders_.end());
    return {std::move(found_), std::move(folders_), all_there && !has_more_ && too_long_.empty(),
            std::move(too_long_), find_removed()};
  }

 private:
  /// What happened since the mark to the directories above the current file.
  struct Parents {
    bool have_changed = false;
    bool may_have_moved = false;
  };

  /// Returns the first staged entry at or after the path, or null. Requires `staged`.
  const Entry* staged_from(const std::string& path) const {
    const std::vector<Entry>& run = mark_.page_at ? *mark_.page_at(path) : *mark_.staged;
    const auto at = std::ranges::lower_bound(run, path, {}, &Entry::path);
    return at != run.end() ? &*at : nullptr;
  }

  const Entry* find_staged(const std::string& path) const {
    const Entry* entry = staged_from(path);
    return entry != nullptr && entry->path == path ? entry : nullptr;
  }

  bool has_staged_below(const std::string& path) const {
    const Entry* entry = staged_from(path + "/");
    return entry != nullptr && entry->path.starts_with(path + "/");
  }

  const Entry* note_present(const std::string& path) {
    const Entry* entry = mark_.staged != nullptr ? find_staged(path) : nullptr;
    if (entry != nullptr && mark_.finds_removed) present_.insert(entry);
    return entry;
  }

  /// The staged entries that the search would have met if they still existed, ordered by path.
  std::vector<const Entry*> list_expected() const {
    std::vector<const Entry*> expected;
    if (mark_.upper == nullptr) {
      for (const Entry& entry : *mark_.staged) expected.push_back(&entry);
      return expected;
    }
    for (const std::string& path : *mark_.upper) expected.push_back(find_staged(path));
    for (const std::string& path : hidden_) {
      expected.push_back(find_staged(path));
      const std::string prefix = path + "/";
      for (const Entry* below = staged_from(prefix);
           below != nullptr && below->path.starts_with(prefix);
           below = staged_from(below->path + '\0'))
        expected.push_back(below);
    }
    std::erase(expected, nullptr);
    std::ranges::sort(expected, {}, &Entry::path);
    return expected;
  }

  std::vector<std::string> find_removed() const {
    if (!mark_.finds_removed || mark_.staged == nullptr) return {};
    const auto is_within = [](const auto& roots, std::string_view path) {
      while (!path.empty() && !roots.contains(path)) path = ancestor_of(path, 1);
      return !path.empty();
    };
    std::set<std::string, std::less<>> removed;
    for (const Entry* entry : list_expected())
      if (!present_.contains(entry) && !is_scaffolding(entry->path) &&
          !is_within(unsearched_, entry->path) && !is_within(removed, entry->path))
        removed.insert(entry->path);
    std::erase_if(removed,
                  [](const std::string& path) { return ("/" + path).find("/.git/") != path.npos; });
    return {removed.begin(), removed.end()};
  }

  Status look_at(int folder, const std::string& name, const std::string& prefix, int depth) {
    const std::string path = prefix + name;
    struct stat status;
    if (::fstatat(folder, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) {
      if (errno == ENOENT) return success();
      if (errno != EACCES || ::fchmod(folder, 0700) != 0 ||
          ::fstatat(folder, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) {
        return posix::io_error("cannot stat output file " + path);
      }
    }
    const bool is_whiteout = mark_.upper != nullptr && S_ISCHR(status.st_mode);
    if (is_whiteout) hidden_.insert(path);
    const Entry* staged = is_whiteout ? nullptr : note_present(path);
    const bool is_withheld = is_placeholder(status);
    if (is_withheld && staged != nullptr) ++as_staged_;  // It stands for the target of a link.
    if (is_withheld && !S_ISDIR(status.st_mode)) return success();
    if (S_ISDIR(status.st_mode)) {
      if (name == "__pycache__") {
        unsearched_.insert(path);
        folders_.push_back(path);
        return success();
      }
      const bool fits = path.size() <= max_path_bytes;
      if (!fits && !is_staged_directory(path, status)) {
        too_long_.push_back(entry_of(path, status));
        return success();
      }
      if (mark_.staged != nullptr && !is_withheld) look_for_folder(path, status);
      if (!fits || depth < max_open_levels) return look_into(folder, name, path + "/", depth + 1);
      deferred_.push_back(path);
      return success();
    }
    const bool is_result = S_ISREG(status.st_mode) || S_ISLNK(status.st_mode);
    if (!is_result) {
      has_more_ = true;
      return success();
    }
    const std::int64_t changed_ns = posix::ctime_ns(status);
    if (changed_ns < mark_.changed_ns && (mark_.staged == nullptr || !parents_.have_changed)) {
      ++as_staged_;
      return success();
    }
    Entry entry = entry_of(path, status);
    if (entry.type == EntryType::symlink) {
      entry.link_target = read_link(folder, name.c_str()).value_or("");
    }
    if (is_as_staged(entry, staged, changed_ns)) {
      ++as_staged_;
      return success();
    }
    (path.size() <= max_path_bytes ? found_ : too_long_).push_back(std::move(entry));
    return success();
  }

  /// A job can stage paths that are too long for output files.
  bool is_staged_directory(const std::string& path, const struct stat& status) const {
    if (posix::ctime_ns(status) < mark_.changed_ns) return true;
    return mark_.staged != nullptr && (find_staged(path) != nullptr || has_staged_below(path));
  }

  /// Those that have files are told by them, and need not be listed.
  void look_for_folder(const std::string& path, const struct stat& status) {
    if (const Entry* own = find_staged(path)) {
      ++as_staged_;
      if (own->mode != entry_of(path, status).mode) has_more_ = true;
    } else if (!has_staged_below(path)) {
      folders_.push_back(path);
    }
  }

  bool is_as_staged(const Entry& entry, const Entry* staged, std::int64_t changed_ns) const {
    const bool is_newer = changed_ns > mark_.changed_ns;
    // An upper layer also has what was only opened for writing, such as a database that was read.
    if (is_newer &&
        (mark_.upper == nullptr || !mark_.was_rewritten || entry.type != EntryType::file))
      return false;
    // A copy has its source's time of change, and what the command wrote has that of the tick.
    if (mark_.staged == nullptr) return entry.mtime_ns < mark_.changed_ns;
    if (staged == nullptr || staged->type != entry.type) return false;
    if (entry.type == EntryType::symlink) return staged->link_target == entry.link_target;
    if (staged->size_bytes != entry.size_bytes) return false;
    const bool looks_same = staged->mtime_ns == entry.mtime_ns && staged->mode == entry.mode;
    // The file system may have rounded the time or changed the mode.
    if (changed_ns < mark_.changed_ns)
      return (looks_same && !parents_.may_have_moved) ||
             (mark_.was_rewritten ? !mark_.was_rewritten(*staged) : looks_same);
    return looks_same &&
           (!mark_.was_rewritten || (!is_newer && entry.size_bytes > most_compared_bytes) ||
            !mark_.was_rewritten(*staged));
  }

  const StartMark& mark_;
  const std::string& directory_;
  std::unordered_set<const Entry*> present_;   ///< of the staged entries
  std::set<std::string, std::less<>> hidden_;  ///< whiteouts and opaque directories
  std::set<std::string, std::less<>> unsearched_;
  Parents parents_;
  std::vector<Entry> found_;
  std::vector<Entry> too_long_;
  std::vector<std::string> folders_;
  std::vector<std::string> deferred_;  ///< directories that are yet to be searched
  std::size_t as_staged_ = 0;
  bool has_more_ = false;
};

}  // namespace

Result<MadeFiles> made_files(const std::string& root, const StartMark& mark,
                             const std::string& directory) {
  Search search(mark, directory);
  if (Status looked = search.search(root); !looked.ok()) {
    return std::move(looked).error();
  }
  search.pass_over_git(root);
  return search.take();
}

}  // namespace gpl::artifact
