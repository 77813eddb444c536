#include "gpl/artifact/selection.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

#include "artifact/select/walk.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/manifest.h"
#include "gpl/core/text.h"
#include "gpl/posix/privileges.h"

namespace gpl::artifact {
namespace {

constexpr std::size_t folders_named = 5;
/// Beyond the limit the walk goes on for this many times as much, to see which folders are the
/// largest.
constexpr std::uint64_t overrun = 10;

struct FolderSize {
  std::string path;
  std::uint64_t bytes = 0;  ///< Entry::disk_bytes of everything below it
  std::uint64_t files = 0;  ///< files and links below it
};
using Sizes = std::map<std::string, FolderSize, std::less<>>;

Sizes folder_sizes(const std::vector<Entry>& entries) {
  Sizes sizes;
  for (const Entry& entry : entries) {
    if (entry.type == EntryType::directory) continue;
    // A file in no folder speaks for itself.
    if (entry.path.find('/') == std::string::npos)
      sizes.emplace(entry.path, FolderSize{entry.path, entry.disk_bytes, 1});
    for (std::size_t slash = entry.path.rfind('/'); slash != std::string::npos && slash != 0;
         slash = entry.path.rfind('/', slash - 1)) {
      const auto folder = std::string_view(entry.path).substr(0, slash);
      auto at = sizes.find(folder);
      if (at == sizes.end())
        at = sizes.emplace(folder, FolderSize{std::string(folder), 0, 0}).first;
      at->second.bytes += entry.disk_bytes;
      at->second.files += 1;
    }
  }
  return sizes;
}

bool is_below(std::string_view path, std::string_view folder) {
  return path.size() > folder.size() && path.starts_with(folder) && path[folder.size()] == '/';
}

/// The at most `count` folders that hold most, by bytes or by files, largest first. Of a folder and
/// one inside of it that makes nearly all of it, only the inner one is named; none lies inside
/// another that is named.
std::vector<FolderSize> largest_folders(const std::vector<Entry>& entries, std::size_t count,
                                        bool by_files) {
  const Sizes sizes = folder_sizes(entries);
  const auto measure = [&](const FolderSize& size) { return by_files ? size.files : size.bytes; };
  std::vector<const FolderSize*> order;
  for (const auto& [path, size] : sizes) order.push_back(&size);
  // Sizes are in order of paths, so of equals the outer folder comes first.
  std::stable_sort(order.begin(), order.end(),
                   [&](const auto* a, const auto* b) { return measure(*a) > measure(*b); });
  std::vector<FolderSize> largest;
  for (const FolderSize* size : order) {
    if (largest.size() == count || measure(*size) == 0) break;
    const auto one_child_is_most = [&] {
      // The next ones in size that could make nine tenths of it come right behind it.
      for (const FolderSize* other : order)
        if (measure(*other) <= measure(*size) && is_below(other->path, size->path))
          return measure(*other) >= measure(*size) / 10 * 9;
      return false;
    };
    const bool named = std::any_of(largest.begin(), largest.end(), [&](const FolderSize& other) {
      return is_below(size->path, other.path);
    });
    if (!named && !one_child_is_most()) largest.push_back(*size);
  }
  return largest;
}

Result<std::string> real_root(const std::string& root) {
  std::array<char, PATH_MAX> buffer{};
  struct stat status{};
  if (realpath(root.c_str(), buffer.data()) == nullptr || stat(buffer.data(), &status) != 0)
    return Error{Code::not_found, "directory " + root + " does not exist"};
  if (!S_ISDIR(status.st_mode)) return Error{Code::invalid, root + " is not a directory"};
  return std::string(buffer.data());
}

void count(const std::vector<Entry>& entries, std::uint64_t& files, std::uint64_t& bytes) {
  files = 0;
  bytes = 0;
  for (const Entry& entry : entries) {
    files += entry.type == EntryType::directory ? 0 : 1;
    bytes += entry.disk_bytes;
  }
}

Status within_limits(const std::string& root, const std::vector<Entry>& entries, bool stopped,
                     const SelectionOptions& options) {
  std::uint64_t files = 0;
  std::uint64_t bytes = 0;
  count(entries, files, bytes);
  if (files <= options.max_files && bytes <= options.max_bytes && !stopped) return success();
  if (options.is_exempt) {
    std::vector<Entry> rest = entries;
    if (std::erase_if(rest, std::cref(options.is_exempt)) > 0)
      return within_limits(root, rest, stopped, options);
  }
  const bool by_files = bytes <= options.max_bytes;
  const auto amount = [](std::uint64_t some_bytes, std::uint64_t some_files) {
    return format_memory_size(some_bytes) + " in " + std::to_string(some_files) +
           (some_files == 1 ? " file" : " files");
  };
  std::string message = root + " is too large to stage: " + (stopped ? "more than " : "") +
                        amount(bytes, files) + ". The limit is " +
                        format_memory_size(options.max_bytes) + " and " +
                        std::to_string(options.max_files) + " files.";
  const auto largest = largest_folders(entries, folders_named, by_files);
  if (!largest.empty()) message += " Largest entries:";
  for (const FolderSize& folder : largest)
    message += "\n  " + in_quotes(folder.path) + "  " + amount(folder.bytes, folder.files);
  message += "\nExclude files in .gplignore, or pass '--data .' to send everything";
  return Error{Code::too_large, std::move(message)};
}

/// Orders by path; of one path that two walks found, that which brings content from elsewhere
/// stays.
void order(std::vector<Entry>& entries) {
  // Entries are large, so their indices are sorted and each entry then moves once, in place.
  std::vector<std::size_t> sources(entries.size());
  std::iota(sources.begin(), sources.end(), 0);
  std::sort(sources.begin(), sources.end(), [&](std::size_t a, std::size_t b) {
    if (const int by_path = entries[a].path.compare(entries[b].path); by_path != 0)
      return by_path < 0;
    return entries[a].source > entries[b].source;
  });
  for (std::size_t first = 0; first < entries.size(); ++first) {
    if (sources[first] == first) continue;
    Entry held = std::move(entries[first]);
    std::size_t at = first;
    for (; sources[at] != first; at = std::exchange(sources[at], at))
      entries[at] = std::move(entries[sources[at]]);
    entries[at] = std::move(held);
    sources[at] = at;
  }
  const auto same_path = [](const Entry& a, const Entry& b) { return a.path == b.path; };
  entries.erase(std::unique(entries.begin(), entries.end(), same_path), entries.end());
}

void order(std::vector<Note>& notes) {
  std::sort(notes.begin(), notes.end(), [](const Note& a, const Note& b) {
    return std::tie(a.path, a.reason) < std::tie(b.path, b.reason);
  });
  notes.erase(std::unique(notes.begin(), notes.end()), notes.end());
}

constexpr int most_hops = 40;

const Entry* find(const std::vector<Entry>& entries, std::string_view path) {
  const auto at = std::lower_bound(
      entries.begin(), entries.end(), path,
      [](const Entry& entry, std::string_view wanted) { return entry.path < wanted; });
  return at != entries.end() && at->path == path ? &*at : nullptr;
}

std::string parent(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  return slash == std::string::npos ? std::string() : path.substr(0, slash);
}

/// Where a link that is taken along will lead, in the copy.
enum class LinkFate {
  taken,    ///< to something that is taken too
  outside,  ///< out of the copy: its target is absolute, or climbs above the root
  missing,  ///< to nothing that is taken, or in a circle
};

/// `entries` are ordered by path. Links on the way are followed as they will lie in the copy;
/// nothing is read.
LinkFate link_fate(const std::vector<Entry>& entries, const Entry& link) {
  std::string at = parent(link.path);  // a folder, never a link; empty is the root
  std::string rest = link.link_target;
  bool in_folder = true;
  for (int hops = 0;;) {
    if (rest.starts_with('/')) return LinkFate::outside;
    const std::size_t slash = rest.find('/');
    const std::string name = rest.substr(0, slash);
    rest = slash == std::string::npos
               ? std::string()
               : rest.substr(std::min(rest.find_first_not_of('/', slash), rest.size()));
    if (!in_folder && !name.empty()) return LinkFate::missing;
    if (name == "..") {
      if (at.empty()) return LinkFate::outside;
      at = parent(at);
    } else if (!name.empty() && name != ".") {
      std::string next = at;
      if (!at.empty()) next += '/';
      next += name;
      const Entry* const entry = find(entries, next);
      if (entry == nullptr) return LinkFate::missing;
      if (entry->type == EntryType::symlink) {
        if (++hops > most_hops) return LinkFate::missing;
        if (!rest.empty()) rest.insert(0, "/");
        rest.insert(0, entry->link_target);
        continue;
      }
      in_folder = entry->type == EntryType::directory;
      at = next;
    }
    if (rest.empty()) return LinkFate::taken;
  }
}

void note_links(const std::string& root, Walk& walk) {
  for (const Entry& entry : walk.entries) {
    if (entry.type != EntryType::symlink) continue;
    const LinkFate fate = link_fate(walk.entries, entry);
    if (fate == LinkFate::taken) continue;
    struct stat status{};
    const std::string place = entry.source.empty() ? root + "/" + entry.path : entry.source;
    std::string reason = "is a symbolic link to " + entry.link_target;
    if (stat(place.c_str(), &status) != 0) {
      reason += ", which does not exist";
    } else if (fate == LinkFate::outside) {
      reason +=
          ", outside the staged directory. Only the link is staged. Pass it to --data to include "
          "its target";
    } else {
      reason += ", which is not staged. Use --data to include it";
    }
    walk.note(Note::Kind::link, entry.path, std::move(reason));
  }
}

/// What of a real path lies below `root`: empty for the root itself, nothing when it lies
/// elsewhere.
std::optional<std::string> path_below(const std::string& root, const std::string& path) {
  if (path == root) return "";
  const std::string prefix = root == "/" ? root : root + "/";
  if (!path.starts_with(prefix)) return std::nullopt;
  return path.substr(prefix.size());
}

/// Follows a path of --stage name by name, as the kernel does. The job will use it as it was named,
/// so the links that it leads through go along; one at its end that leads out of the root does not:
/// a copy of what it leads to is taken in its place. Code::not_found or invalid.
Result<std::vector<AlwaysTarget>> resolve_always(const std::string& root, const std::string& path) {
  if (path.empty() || path.find('\0') != std::string::npos)
    return Error{Code::invalid, "the path to send is empty"};
  std::vector<AlwaysTarget> targets;
  std::size_t links_before_last = 0;  // of `targets`, before the link that the path ended in last
  bool ends_in_link = false;
  std::string at = path.starts_with('/') || root == "/" ? "" : root;
  std::string rest = path;
  struct stat status{};
  for (int hops = 0; rest.find_first_not_of('/') != std::string::npos;) {
    rest.erase(0, rest.find_first_not_of('/'));
    const std::string name = rest.substr(0, rest.find('/'));
    rest.erase(0, name.size());
    if (name == "..") at.resize(at.empty() ? 0 : at.rfind('/'));
    if (name == "." || name == "..") continue;
    at.append("/").append(name);
    const std::optional<std::string> link = read_link(AT_FDCWD, at.c_str());
    const bool is_there = ::lstat(at.c_str(), &status) == 0 && (!link || ++hops <= most_hops);
    // A link that leads nowhere, or in a circle, is kept as it is.
    if (!is_there && ends_in_link) return targets;
    if (!is_there)
      return Error{Code::not_found, "cannot send " + path + ": no such file or directory"};
    if (!link) continue;
    if (const auto inside = path_below(root, at)) {
      if (rest.find_first_not_of('/') == std::string::npos) {
        ends_in_link = true;
        links_before_last = targets.size();
      }
      targets.push_back({*inside, {}});
    }
    at.resize(link->starts_with('/') ? 0 : at.rfind('/'));
    rest.insert(0, *link);
  }
  if (at.empty()) at = "/";
  const std::optional<std::string> inside = path_below(root, at);
  // A worker that isolates jobs selects their checkpoints, and can read more than they can.
  if (!inside && posix::isolates_jobs())
    return Error{Code::denied, path + " leads outside the job's directory through a symbolic link"};
  if (!inside && ends_in_link) {
    targets.resize(links_before_last + 1);
    targets.back().source = at;
    return targets;
  }
  // A link in the root, such as one to a larger disk, becomes a directory with the named part.
  const std::filesystem::path named = std::filesystem::path(root) / path;
  if (std::optional<std::string> as_named = path_below(root, named.lexically_normal());
      !inside && as_named && std::ranges::count(named, "..") == 0) {
    if (as_named->ends_with('/')) as_named->pop_back();
    return std::vector<AlwaysTarget>{{std::move(*as_named), at}};
  }
  if (!inside)
    return Error{Code::invalid, path + " is outside the staged directory " + root +
                                    ". Run gpl from a directory that contains both, or use --data"};
  if (::lstat(at.c_str(), &status) == 0 && !S_ISDIR(status.st_mode) && !S_ISREG(status.st_mode))
    return Error{Code::invalid,
                 path + " is not a regular file or a directory, and cannot be staged"};
  targets.push_back({*inside, {}});
  return targets;
}

/// In a directory from outside the root, also replaces each link that leaves it with its target.
/// `open` are the real directories on the way, to which no link is followed.
Status take_with_links(Walk& walk, const AlwaysTarget& target, std::vector<std::string> open) {
  const std::size_t first = walk.entries.size();
  if (Status taken = walk.take(target); !taken.ok() || target.source.empty()) return taken;
  if (walk.entries.size() > max_tree_entries)
    return Error{Code::too_large, "the links in " + target.path + " lead to too many files"};
  open.push_back(target.source);
  std::vector<AlwaysTarget> inner;
  const auto is_replaced = [&](const Entry& link) {
    if (link.type != EntryType::symlink) return false;
    const std::filesystem::path below =
        link.path.substr(std::min(link.path.size(), target.path.size() + 1));
    const std::filesystem::path named = (below.parent_path() / link.link_target).lexically_normal();
    if (named.is_relative() && *named.begin() != "..") return false;
    std::error_code missing;
    const std::string real = std::filesystem::canonical(link.source, missing);
    if (missing || std::filesystem::is_other(real, missing) ||
        std::ranges::any_of(open,
                            [&](const auto& each) { return path_below(real, each).has_value(); }))
      return false;
    inner.push_back({link.path, real, true});
    return true;
  };
  walk.entries.erase(std::remove_if(walk.entries.begin() + static_cast<std::ptrdiff_t>(first),
                                    walk.entries.end(), is_replaced),
                     walk.entries.end());
  for (const AlwaysTarget& each : inner)
    if (Status taken = take_with_links(walk, each, open); !taken.ok()) return taken;
  return success();
}

}  // namespace

bool leads_to_entry(const std::vector<Entry>& entries, const std::string& link) {
  const Entry* entry = find(entries, link);
  return entry == nullptr || entry->type != EntryType::symlink ||
         link_fate(entries, *entry) == LinkFate::taken;
}

Result<Selection> select(const std::string& root, const SelectionOptions& options) {
  auto real = real_root(root);
  if (!real) return real.error();
  std::vector<AlwaysTarget> targets;
  std::set<std::string> always(options.never.begin(), options.never.end());
  bool whole_root = false;
  for (const std::string& path : options.always) {
    auto resolved = resolve_always(real.value(), path);
    if (!resolved) return resolved.error();
    for (AlwaysTarget& target : resolved.value()) {
      whole_root = whole_root || target.path.empty();
      always.insert(target.path);
      targets.push_back(std::move(target));
    }
  }
  const std::uint64_t most =
      options.max_files > SIZE_MAX / overrun ? SIZE_MAX : options.max_files * overrun;
  Walk walk(real.value(), always, most);
  if (!options.only_always && !whole_root) {
    if (auto walked = walk.take_by_rules(options); !walked) return walked.error();
    SelectionOptions limits = options;
    limits.is_exempt = [&](const Entry& entry) {
      return walk.included.contains(entry.path) || (options.is_exempt && options.is_exempt(entry));
    };
    if (auto fits = within_limits(real.value(), walk.entries, walk.stopped(), limits); !fits)
      return fits.error();
  }
  for (const AlwaysTarget& target : targets)
    if (auto taken = take_with_links(walk, target, {real.value()}); !taken) return taken.error();

  order(walk.entries);
  note_links(real.value(), walk);
  order(walk.notes);
  Selection selection{std::move(walk.entries), std::move(walk.notes)};
  selection.ignored = std::move(walk.left_out);
  selection.untracked = std::move(walk.untracked);
  std::sort(selection.ignored.begin(), selection.ignored.end(),
            [](const Ignored& a, const Ignored& b) { return a.path < b.path; });
  std::erase_if(selection.ignored, [&](const Ignored& each) {
    return !each.is_folder && find(selection.entries, each.path) != nullptr;
  });
  count(selection.entries, selection.files, selection.bytes);
  return selection;
}

}  // namespace gpl::artifact
