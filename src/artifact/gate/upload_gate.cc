#include "gpl/artifact/upload_gate.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "artifact/select/git_index.h"
#include "gpl/artifact/destination_links.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/git_listing.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::artifact {
namespace {

/// Ends a cycle. The kernel gives up much earlier.
constexpr std::size_t max_route_links = 255;

bool lies_within(std::string_view path, std::string_view directory) {
  if (directory.ends_with('/')) directory.remove_suffix(1);
  return path.starts_with(directory) &&
         (path.size() == directory.size() || path[directory.size()] == '/');
}

std::string_view directory_part(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  return path.substr(0, slash == std::string_view::npos ? 0 : slash);
}

/// Includes the slash before the name.
std::string_view name_part(std::string_view path) {
  return path.substr(directory_part(path).size());
}

/// Tests a file, or the declarations in a site directory.
bool has_download_mark(const std::string& path) {
  const auto is_marked = [](int at, const std::string& name) {
    struct stat status {};
    return ::fstatat(at, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           is_downloaded_link(status);
  };
  const Result<Folder> site = Folder::read(AT_FDCWD, path);
  if (!site.ok()) return is_marked(AT_FDCWD, path);
  return std::ranges::any_of(site.value().names, [&](const posix::FolderName& each) {
    const int at = site.value().fd.get();
    return is_marked(at, each.name) || is_marked(at, each.name + "/direct_url.json");
  });
}

/// Returns the work tree of a directory. Outside the project, a repository of dotfiles in the home
/// directory does not count, because its files are the user's own.
std::optional<std::string> cloned_tree_of(std::string_view directory, const std::string& project) {
  std::optional<std::string> top = work_tree_above(std::string(directory));
  const char* home = std::getenv("HOME");
  if (std::error_code missing; top && home != nullptr && !lies_within(directory, project) &&
                               std::filesystem::equivalent(*top, home, missing))
    top.reset();
  return top;
}

/// In a submodule, gpl also finds the environment of the superproject.
bool is_in_project_or_superproject(const std::string& path, const std::string& project) {
  if (lies_within(path, project)) return true;
  const std::optional<std::string> top = cloned_tree_of(directory_part(path), project);
  return top && lies_within(project, *top);
}

/// Git refuses another user's repository, as in a container. It then has not checked out the files
/// that this user owns.
bool may_be_checked_out(const std::string& path, const std::string& top) {
  struct stat file {};
  struct stat repository {};
  return ::lstat(path.c_str(), &file) != 0 || ::stat((top + ".git").c_str(), &repository) != 0 ||
         file.st_uid != ::geteuid() || repository.st_uid == file.st_uid;
}

}  // namespace

void mark_if_declaration(const std::string& path) {
  const std::string name = to_lower(name_part(path));
  std::error_code missing;
  // PyTorch uses the suffix .pth too.
  if (name == "/pyvenv.cfg" || name == "/direct_url.json" || name.ends_with(".egg-link") ||
      (name.ends_with(".pth") &&
       to_lower(std::filesystem::canonical(directory_part(path), missing).native())
           .ends_with("-packages")))
    mark_downloaded_link(AT_FDCWD, path);
}

UploadGate::UploadGate(const std::string& project, const std::vector<std::string>& scratch)
    : project_(extended({}, project, false).real) {
  for (const std::string& directory : scratch)
    if (!directory.empty()) scratch_.push_back(route_to(directory).real);
}

void UploadGate::follow(Route& route, std::string_view path) {
  for (const std::string_view name : split(path, '/')) {
    if (name == "..") route.real.resize(directory_part(route.real).size());
    if (name.empty() || name == "." || name == "..") continue;
    route.real.append("/").append(name);
    const std::optional<std::string> target = read_link(AT_FDCWD, route.real.c_str());
    if (!target || route.hops.size() == max_route_links) continue;
    route.hops.push_back({route.real, "", false});
    route.real.resize(target->starts_with('/') ? 0 : directory_part(route.real).size());
    follow(route, *target);
  }
}

UploadGate::Route UploadGate::extended(Route route, std::string_view path, bool is_below_origin) {
  const std::size_t first = route.hops.size();
  follow(route, path);
  for (std::size_t i = first; i < route.hops.size(); ++i) {
    route.hops[i].target = route.real;
    route.hops[i].is_below_origin = is_below_origin;
  }
  return route;
}

const UploadGate::Route& UploadGate::route_to(const std::string& origin, std::string_view below) {
  std::pair<std::string, std::string> key(origin, below);
  if (const auto known = routes_.find(key); known != routes_.end()) return known->second;
  Route route = below.empty()
                    ? extended({}, origin, false)
                    : extended(route_to(origin, directory_part(below)), name_part(below), true);
  return routes_.emplace(std::move(key), std::move(route)).first->second;
}

void UploadGate::check_path(const UploadOrigin& origin) {
  const Route& route = route_to(origin.path);
  if (lies_within(route.real, project_) || ::access(origin.path.c_str(), F_OK) != 0) return;
  judge(origin, route);
  checked_paths_.insert(route.real);
}

void UploadGate::check_tree(const std::vector<Entry>& entries, const Origins& origins) {
  for (const Entry& entry : entries)
    if (entry.type == EntryType::file && !entry.source.empty()) check_file(entry, origins);
}

void UploadGate::check_file(const Entry& file, const Origins& origins) {
  // A source is opened with O_NOFOLLOW, so its last name is no link.
  std::string real = route_to("/", directory_part(file.source)).real;
  real += name_part(file.source);
  const auto holds_it = [&](const std::string& path) { return lies_within(real, path); };
  // A rewritten file has the content of the file that it stands for.
  const bool is_generated = std::ranges::any_of(scratch_, holds_it);
  std::string_view checked = real;
  while (!checked.empty() && !checked_paths_.contains(checked)) checked = ancestor_of(checked, 1);
  if (!is_generated && (holds_it(project_) || !checked.empty())) return;

  std::string_view name = file.path;
  while (!name.empty() && !origins.contains(name)) name = directory_part(name);
  if (const auto origin = origins.find(name); origin != origins.end()) {
    const std::string below = name.empty() ? "/" + file.path : file.path.substr(name.size());
    Route route = route_to(origin->second.path, directory_part(below));
    if (directory_part(real) == route.real && name_part(real) == name_part(below))
      route.real = real;
    else
      route = extended(std::move(route), name_part(below), true);
    if (is_generated || route.real == real) return judge(origin->second, route);
  }
  if (!is_generated) refused_.emplace(real, "");
}

void UploadGate::judge(const UploadOrigin& origin, const Route& route) {
  using Trust = UploadOrigin::Trust;
  if (origin.trust == Trust::permitted || lies_within(route.real, project_)) return;
  const auto declaration = std::ranges::find_if(
      origin.declared_by, [&](const std::string& path) { return is_foreign_declaration(path); });
  const bool is_declared = declaration != origin.declared_by.end();
  const Trust trust = is_declared ? Trust::project : origin.trust;
  // The last link that the user did not choose decides, so a permission covers no later one.
  std::string outside = route.real;
  for (std::size_t i = route.hops.size(); i-- > 0;) {
    const Hop& hop = route.hops[i];
    if (trust == Trust::typed && !hop.is_below_origin) {
      accepted_.emplace(hop.link, hop.target);
      continue;
    }
    if (!lies_within(hop.target, project_)) outside = hop.target;
    struct stat status {};
    if (::lstat(hop.link.c_str(), &status) == 0 && !is_downloaded_link(status) &&
        !(trust == Trust::project && lies_within(hop.link, project_))) {
      const std::string tree = tree_that_tracks(hop.link, status);
      if (tree.empty() || lies_within(route.real, tree)) continue;
      if (origin.is_accepted && origin.is_accepted(hop.link, hop.target)) continue;
      if (trust == Trust::typed) {
        accepted_.emplace(hop.link, hop.target);
        notable_.emplace(outside, hop.link);
        continue;
      }
    } else if (!lies_within(hop.link, project_) &&
               (hop.is_below_origin ? lies_within(route.real, route_to(origin.path).real)
                                    : lies_within(route.real, directory_part(hop.link)))) {
      continue;  // it stays among results that were downloaded elsewhere
    }
    refused_.emplace(outside, hop.link);
    return;
  }
  if (trust == Trust::project)
    refused_.emplace(route_to(origin.path).real, is_declared ? *declaration : "");
}

bool UploadGate::is_foreign_declaration(const std::string& path) {
  const auto [known, is_new] = declarations_.try_emplace(path, false);
  if (!is_new || ::access(path.c_str(), F_OK) != 0) return known->second;
  const Route& route = route_to(path);
  known->second = std::ranges::any_of(route.hops, [&](const Hop& hop) {
    struct stat status {};
    return ::lstat(hop.link.c_str(), &status) != 0 || is_downloaded_link(status) ||
           (is_in_project_or_superproject(hop.link, project_) &&
            !tree_that_tracks(hop.link, status).empty());
  });
  if (known->second || !is_in_project_or_superproject(route.real, project_)) return known->second;
  if (has_download_mark(route.real)) return known->second = true;
  const std::optional<std::string> top = work_tree_above(route.real);
  if (!top) return false;
  const TrackedFiles& tracked = tracked_in(*top);
  if (tracked.is_unknown) return known->second = may_be_checked_out(route.real, *top);
  std::string start = "\t" + to_lower((route.real + "/").substr(top->size()));
  known->second = tracked.listing.find(start) != std::string::npos;
  start.back() = '\0';
  return known->second = known->second || tracked.listing.find(start) != std::string::npos;
}

/// Returns the top of the work tree, or "" for an untracked link.
std::string UploadGate::tree_that_tracks(const std::string& link, const struct stat& status) {
  const std::optional<std::string> top = cloned_tree_of(directory_part(link), project_);
  if (!top) return "";
  const TrackedFiles& tracked = tracked_in(*top);
  if (tracked.is_unknown) return may_be_checked_out(link, *top) ? *top : "";
  return tracked.links.contains({posix::device_of(status), status.st_ino}) ? *top : "";
}

const UploadGate::TrackedFiles& UploadGate::tracked_in(const std::string& top) {
  const auto [known, is_new] = tracked_.try_emplace(top);
  TrackedFiles& tracked = known->second;
  if (!is_new) return tracked;
  posix::ToolRun git(git_command(top, {"ls-files", "-svz"}));
  const Result<std::string> listing = answer_of(git);
  if (!listing.ok()) {
    // Without git or a repository, nothing was cloned here.
    const Code code = listing.error().code;
    tracked.is_unknown = code != Code::unsupported && code != Code::not_found;
    return tracked;
  }
  for (const IndexEntry& entry : parse_index_listing(listing.value()))
    if (struct stat status{}; (entry.mode & S_IFMT) == S_IFLNK &&
                              ::lstat((top + std::string(entry.path)).c_str(), &status) == 0)
      tracked.links.emplace(posix::device_of(status), status.st_ino);
  tracked.listing = to_lower(listing.value());
  return tracked;
}

}  // namespace gpl::artifact
