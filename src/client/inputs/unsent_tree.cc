#include "client/inputs/unsent_tree.h"

#include <dirent.h>
#include <fcntl.h>

#include <algorithm>
#include <map>
#include <memory>

#include "gpl/artifact/folder.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {

void UnsentPath::list(std::size_t max_names) {
  if (is_listed || children.size() >= max_names) return;
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(::opendir(source.c_str()), ::closedir);
  struct stat status = {};
  const int descriptor = directory ? ::dirfd(directory.get()) : -1;
  if (descriptor < 0 || ::fstat(descriptor, &status) != 0) return;
  artifact::announce_listing(descriptor, status);
  std::size_t known = children.size();
  while (const dirent* found = ::readdir(directory.get())) {
    const std::string name = found->d_name;
    if (name == "." || name == ".." || name.starts_with(artifact::partial_prefix)) continue;
    if (children.size() >= max_names) return;
    if (known > 0) {
      --known;
      continue;
    }
    children.push_back(
        {path + "/" + name, source + "/" + name, found->d_type == DT_DIR, top, depth + 1});
    if (found->d_type == DT_UNKNOWN) children.back().examine();
  }
  is_listed = true;
}

bool UnsentPath::examine() {
  struct stat status = {};
  if (entry || ::lstat(source.c_str(), &status) != 0 ||
      !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode) || S_ISLNK(status.st_mode)))
    return entry.has_value();
  entry = artifact::entry_of(path, status);
  if (is_above(path)) entry->source = source;
  if (S_ISLNK(status.st_mode))
    entry->link_target = artifact::read_link(AT_FDCWD, source.c_str()).value_or(".");
  is_folder = S_ISDIR(status.st_mode);
  is_placeholder = !is_folder && artifact::is_placeholder(status);
  return true;
}

void diversify(std::vector<UnsentPath*>& paths) {
  std::ranges::sort(paths, {}, &UnsentPath::path);
  std::map<std::string, std::size_t> counts;
  std::vector<std::pair<std::size_t, UnsentPath*>> ranked;
  for (UnsentPath* each : paths) {
    const std::string_view parent = ancestor_of(each->path, 1);
    const std::size_t dot = each->path.rfind('.');
    const std::string kind = dot != std::string::npos && dot > parent.size() && !each->is_folder
                                 ? each->path.substr(dot)
                                 : std::string(each->is_folder ? "/" : "");
    ranked.emplace_back(counts[std::string(parent) + '\0' + kind]++, each);
  }
  std::ranges::stable_sort(ranked, {}, &std::pair<std::size_t, UnsentPath*>::first);
  std::ranges::transform(ranked, paths.begin(), &std::pair<std::size_t, UnsentPath*>::second);
}

}  // namespace gpl::client
