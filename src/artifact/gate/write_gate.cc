#include "gpl/artifact/write_gate.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <climits>
#include <filesystem>
#include <iterator>
#include <utility>

#include "artifact/gate/git_settings.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/level_delivery.h"
#include "gpl/core/job.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {
namespace {

/// HFS+ ignores some invisible characters. Windows ignores a stream name, and final dots and
/// spaces.
std::string folded_name(std::string_view name) {
  std::string folded;
  for (TextCursor cursor(name.substr(0, name.find(':'))); !cursor.at_end();) {
    if (cursor.take("\xC5\xBF")) {
      folded += 's';
    } else if (cursor.take("\xE2\x84\xAA")) {
      folded += 'k';
    } else if (cursor.take("\xEF\xAC\x81")) {
      folded += "fi";
    } else {
      const bool is_ignored =
          cursor.take("\xE2\x80") || cursor.take("\xE2\x81") || cursor.take("\xEF\xBB");
      const std::string_view byte = cursor.take_while([](char) { return true; }, 1);
      if (!is_ignored) folded += to_lower(byte);
    }
  }
  folded.erase(folded.find_last_not_of(". ") + 1);
  return folded == "git~1" ? ".git" : folded;
}

std::string folded_last_name(std::string_view path) {
  return folded_name(path.substr(path.rfind('/') + 1));
}
std::string without_last_name(const std::string& path) { return path.substr(0, path.rfind('/')); }
bool is_strictly_below(const std::string& path, const std::string& top) {
  return path.starts_with(top + "/");
}

std::string relative_to(const std::string& directory, const std::string& path) {
  return path.starts_with('/') ? path : directory + "/" + path;
}

/// Calls `use` with a directory and a path in it. An absolute path can exceed PATH_MAX, although a
/// download reaches its file.
template <class Use>
auto at_long_path(std::string path, const Use& use) {
  posix::Fd directory;
  int at = AT_FDCWD;
  while (path.size() >= PATH_MAX && at != -1) {
    const std::size_t end = path.rfind('/', PATH_MAX - 1);
    directory.reset(::openat(at, path.substr(0, end).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    at = directory.get();
    path.erase(0, end + 1);
  }
  return use(at, path.c_str());
}

/// Returns 0 if nothing is there.
mode_t mode_on_disk(const std::string& path) {
  return at_long_path(path, [](int at, const char* rest) {
    struct stat status = {};
    return ::fstatat(at, rest, &status, AT_SYMLINK_NOFOLLOW) == 0 ? status.st_mode : mode_t{0};
  });
}

bool are_equal_links(const std::string& one, const std::string& other) {
  const std::optional<std::string> target = at_long_path(one, read_link);
  return target && target == at_long_path(other, read_link);
}

/// Returns the path that follows `prefix` in a file such as a gitfile, or "".
std::string read_git_pointer(const std::string& file, std::string_view prefix) {
  constexpr std::size_t max_bytes = 8192;
  if (!S_ISREG(mode_on_disk(file))) return "";
  std::string text = posix::read_file_at(AT_FDCWD, file, max_bytes).value_or("");
  text.erase(text.find_last_not_of("\r\n") + 1);
  return text.starts_with(prefix) && text.find('\0') == std::string::npos
             ? text.substr(prefix.size())
             : "";
}

/// gitrepository-layout(5): git takes such a directory for a repository, whatever its name.
template <class Has>
bool has_git_layout(const Has& has) {
  return has("/HEAD") &&
         ((has("/objects") && (has("/refs") || has("/packed-refs"))) || has("/commondir"));
}

std::vector<std::string> list_git_hooks(const std::string& directory) {
  const posix::Fd hooks = posix::open_folder(directory).value_or({});
  std::vector<std::string> names = posix::names_in(hooks.get()).value_or({});
  std::erase_if(names, [](const std::string& name) { return name.ends_with(".sample"); });
  return names;
}

std::vector<std::string> patterns_naming_git(std::vector<std::string> patterns) {
  std::erase_if(patterns, [](const std::string& pattern) { return !names_git(pattern); });
  return patterns;
}

}  // namespace

bool names_git(std::string_view path) {
  return std::ranges::any_of(split(path, '/'),
                             [](std::string_view name) { return folded_name(name) == ".git"; });
}

WriteGate::WriteGate(const std::string& root, GateRules rules)
    : rules_(std::move(rules)), git_patterns_(patterns_naming_git(rules_.typed_patterns)) {
  std::error_code ignored;
  current_directory_ = std::filesystem::current_path(ignored);
  root_ = relative_to(current_directory_, root);
  if (const Result<posix::Fd> opened = posix::open_folder(root_); opened.ok())
    folds_names_ = posix::may_fold_names(opened.value().get());
  for (const std::string& file : global_git_configs()) guard(file, Role::program);
}

/// Unlike realpath(3), this follows links to paths that the download has yet to create.
WriteGate::Route WriteGate::resolve(const std::string& path) {
  Route route{""};
  int links_left = 256;  // more than any kernel follows
  for (std::string rest = path + "/"; !rest.empty();) {
    const std::string name = rest.substr(0, rest.find('/'));
    rest.erase(0, name.size() + 1);
    if (name == "..") route.end = without_last_name(route.end);
    if (name.empty() || name == "." || name == "..") continue;
    const std::string& step = route.steps.emplace_back(relative_to(route.end, name));
    const std::optional<std::string> target = at_long_path(step, read_link);
    if (!target || --links_left < 0) {
      route.end = step;
      continue;
    }
    if (target->starts_with('/')) route.end.clear();
    rest.insert(0, *target + "/");
  }
  return route;
}

std::string WriteGate::key_of(const std::string& path) const {
  if (!folds_names_) return path;
  std::string key;
  for (const std::string_view name : split(path, '/')) key.append(folded_name(name)).append("/");
  return key;
}

const WriteGate::Route& WriteGate::route_to(const std::string& path) {
  const auto [known, is_new] = routes_.try_emplace(path.substr(0, path.rfind('/') + 1));
  if (is_new) {
    known->second = resolve(relative_to(root_, known->first));
    for (const std::string& step : known->second.steps) survey(step);
  }
  return known->second;
}

std::string WriteGate::destination_of(const std::string& path) {
  return relative_to(route_to(path).end, path.substr(path.rfind('/') + 1));
}

/// Guards everything that the directory's `.git` refers to.
void WriteGate::survey(const std::string& directory) {
  if (!surveyed_.insert(directory).second || mode_on_disk(directory + "/.git") == 0) return;
  std::string git = guard(directory + "/.git", Role::repository);
  if (const std::string target = read_git_pointer(git, "gitdir: "); !target.empty())
    git = guard(relative_to(directory, target), Role::repository);
  if (const std::string common = read_git_pointer(git + "/commondir", ""); !common.empty())
    git = guard(relative_to(git, common), Role::repository);
  for (const char* part : {"/objects", "/refs"}) guard(git + part, Role::repository);
  guard(git + "/config", Role::program);
  std::vector<std::string> paths = configured_git_paths(directory);
  paths.push_back(git + "/hooks");
  for (const std::string& path : paths) {
    // An empty core.hooksPath disables the hooks.
    if (resolve(path).end == resolve(directory).end) continue;
    guard(path, Role::program);
    for (const std::string& hook : list_git_hooks(path))
      guard(relative_to(path, hook), Role::program);
  }
}

/// Returns where the path leads.
std::string WriteGate::guard(const std::string& path, Role role) {
  Route route = resolve(path);
  for (const std::string& step : route.steps) waypoints_.insert(key_of(step));
  guarded_.emplace(key_of(route.end), role);
  return std::move(route.end);
}

WriteGate::Role WriteGate::role_of(const std::string& path) {
  if (const auto found = guarded_.find(key_of(path)); found != guarded_.end()) return found->second;
  const auto [known, is_new] = roles_.try_emplace(path, Role::none);
  if (!is_new) return known->second;
  const auto has = [&](const char* name) { return mode_on_disk(path + name) != 0; };
  const auto will_have = [&](const char* name) {
    return incoming_.contains(key_of(path + name)) || has(name);
  };
  if (folded_last_name(path) == ".git") {
    const bool exists = has("") || mode_on_disk(without_last_name(path) + "/.git") != 0;
    known->second = exists ? Role::repository : Role::new_repository;
  } else if (has_git_layout(will_have)) {
    known->second = has_git_layout(has) ? Role::repository : Role::new_repository;
  }
  return known->second;
}

/// Returns the outermost existing place that contains the destination, or else the outermost new
/// one.
WriteGate::Place WriteGate::place_of(const std::string& destination) {
  Place place;
  // The user may work inside a repository, such as in a linked work tree of a bare one.
  const std::string& target = route_to("").end;
  const bool is_elsewhere = !is_strictly_below(destination, current_directory_) &&
                            is_strictly_below(current_directory_, target);
  const std::string& start = is_elsewhere ? target : current_directory_;
  std::size_t end = is_strictly_below(destination, start) && !start.empty() ? start.rfind('/') : 0;
  while (end != std::string::npos) {
    end = destination.find('/', end + 1);
    const std::string top = destination.substr(0, end);
    const Role role = role_of(top);
    if (role == Role::repository || role == Role::program) return {role, top};
    if (place.role == Role::none) place = {role, top};
  }
  return waypoints_.contains(key_of(destination)) && !S_ISDIR(mode_on_disk(destination))
             ? Place{Role::repository, destination}
             : place;
}

bool WriteGate::is_inert_config(const std::string& file, const std::string& repository) const {
  // A submodule names its work tree. Any other would let a checkout write elsewhere.
  return S_ISREG(mode_on_disk(file)) && is_inert_git_config(file, [&](const std::string& tree) {
           const std::string top = resolve(relative_to(repository, tree)).end;
           return incoming_.contains(key_of(top + "/.git")) && mode_on_disk(top + "/.git") == 0 &&
                  !names_git(top);
         });
}

/// Whether the directory has files that would run programs if it became a repository.
bool WriteGate::has_programs(const std::string& directory) const {
  for (const char* name : {"/config", "/config.worktree", "/commondir", "/modules"})
    if (mode_on_disk(directory + name) != 0 && !is_inert_config(directory + name, directory))
      return true;
  return S_ISLNK(mode_on_disk(directory + "/hooks")) ||
         !list_git_hooks(directory + "/hooks").empty();
}

/// For a file of a new repository: returns it or the directory above it that could make git run a
/// program, or else "".
std::string WriteGate::active_part(const std::string& source, const std::string& destination,
                                   const std::string& repository) {
  if (S_ISLNK(mode_on_disk(source))) return destination;
  if (folded_last_name(destination) == ".git") {
    const std::string target = read_git_pointer(source, "gitdir: ");
    const Route route = resolve(relative_to(without_last_name(destination), target));
    // A link that arrives with it could lead the pointer elsewhere.
    const bool is_direct =
        std::filesystem::path(target).lexically_normal() == target && !target.empty();
    if (!is_direct || role_of(route.end) != Role::new_repository ||
        !incoming_.contains(key_of(route.end + "/HEAD")))
      return destination;
  }
  bool is_reference = false;  // a branch may have any name
  for (std::size_t end = repository.size(); end < destination.size();) {
    const std::string parent = destination.substr(0, end);
    end = destination.find('/', end + 1);
    std::string part = destination.substr(0, end);
    const std::string name = folded_last_name(part);
    if (role_of(parent) != Role::none) {
      is_reference = false;
      // If the target became a repository, every later download would be left out.
      if ((name == "head" || name == "objects" || name.ends_with("refs")) &&
          (parent == route_to("").end || has_programs(parent)))
        return part;
    }
    is_reference = is_reference || name == "refs";
    if (is_reference) continue;
    const bool is_config = part == destination && (name == "config" || name == "config.worktree");
    if ((name == "hooks" && !destination.ends_with(".sample")) || name == "commondir" ||
        name == "git-rebase-todo" || (is_config && !is_inert_config(source, parent)))
      return part;
  }
  return "";
}

std::string WriteGate::path_in_job(const std::string& path) const {
  if (!rules_.has_task_directories) return path;
  const std::string enclosed = path.substr(path.find('/') + 1);
  const std::string stored = "." + enclosed;
  return stored.starts_with(parent_prefix) && is_above(stored) ? relative_path(stored) : enclosed;
}

std::optional<Withheld> WriteGate::judge(const std::string& source, const Entry& entry) {
  if (rules_.kept_paths.contains(entry.path))
    return Withheld{entry, entry.path, Withheld::Cause::exists};
  if (allows(entry.path)) return std::nullopt;
  const std::string destination = destination_of(entry.path);
  auto [role, top] = place_of(destination);
  if (role == Role::new_repository && !rules_.postpones_repositories)
    top = active_part(source, destination, top);
  if (top.empty()) return std::nullopt;
  std::string pattern = path_in_job(entry.path);
  if (const std::string rest = destination.substr(top.size()); pattern.ends_with(rest))
    pattern.resize(pattern.size() - rest.size());
  // These paths have no `.git` that a pattern could name, so their own name counts.
  const bool is_nameable =
      role != Role::repository || (top.ends_with(".git") && !guarded_.contains(key_of(top)));
  if (is_nameable && !names_git(top) && destination == relative_to(route_to("").end, entry.path) &&
      PathPatterns(rules_.typed_patterns).names_literally(pattern))
    return std::nullopt;
  return Withheld{entry, std::move(pattern)};
}

bool WriteGate::allows(const std::string& path) {
  if (rules_.kept_paths.contains(path)) return false;
  return rules_.is_private_target || git_patterns_.matches(path_in_job(path)) ||
         place_of(destination_of(path)).role == Role::none;
}

Result<Delivered> WriteGate::pass(const std::string& from, const std::vector<Entry>& entries,
                                  const Write& write) {
  if (rules_.is_private_target) return write(entries);
  roles_.clear();
  const std::string sources = resolve(relative_to(current_directory_, from)).end;
  // A verdict holds only if no entry changes the route or the content of another.
  std::set<std::string> unstable{key_of(sources)};
  for (const Entry& entry : entries) {
    const std::string destination = destination_of(entry.path);
    if (entry.type == EntryType::symlink && !S_ISDIR(mode_on_disk(destination)))
      unstable.insert(key_of(destination));
    incoming_.insert(key_of(destination));
    for (const std::string& step : route_to(entry.path).steps) incoming_.insert(key_of(step));
  }
  const auto is_unstable = [&](const std::string& step) { return unstable.contains(key_of(step)); };
  std::vector<Entry> admitted;
  Delivered others;
  for (const Entry& entry : entries) {
    const std::string source = relative_to(sources, entry.path);
    const std::string destination = destination_of(entry.path);
    if (!lies_in_a_folder(entry.path))
      others.failed.push_back({entry, "has a path that leads out of the target directory"});
    else if (std::ranges::any_of(route_to(entry.path).steps, is_unstable))
      others.failed.push_back(
          {entry, "would be written through a path that this download changes"});
    else if (std::optional<Withheld> withheld = judge(source, entry); !withheld)
      admitted.push_back(entry);
    else if (has_same_content(source, destination) || are_equal_links(source, destination))
      others.done.push_back(entry);
    else
      others.withheld.push_back(*std::move(withheld));
  }
  Result<Delivered> delivered = write(admitted);
  if (!delivered.ok()) return delivered;
  Delivered& all = delivered.value();
  // Results have no empty directories of a repository, but git needs these two.
  for (const Entry& entry : all.done)
    if (("/" + entry.path).ends_with("/HEAD") && role_of(route_to(entry.path).end) != Role::none)
      for (const char* name : {"/objects", "/refs"})
        ::mkdir((route_to(entry.path).end + name).c_str(), 0777);
  std::ranges::move(others.done, std::back_inserter(all.done));
  std::ranges::move(others.failed, std::back_inserter(all.failed));
  all.withheld = std::move(others.withheld);
  return delivered;
}

}  // namespace gpl::artifact
