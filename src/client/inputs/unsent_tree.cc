#include "client/inputs/unsent_tree.h"

#include <dirent.h>
#include <fcntl.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>

#include "gpl/artifact/folder.h"
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {
namespace {

/// The suffix of a name, or "/" for a directory, followed by "#" if the name has a digit.
std::string kind_of(std::string_view name, bool is_folder) {
  const std::size_t dot = std::min(name.rfind('.'), name.size());
  const bool has_digit = name.substr(0, dot).find_first_of("0123456789") != name.npos;
  return std::string(is_folder ? "/" : name.substr(dot)) + (has_digit ? "#" : "");
}

enum class Choice : std::uint8_t { keep, skip, stop };

/// Offers the names that follow the known children. Returns whether it has kept all of them.
bool read_names(UnsentPath& parent, const std::function<Choice(std::string_view, bool)>& choose) {
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(::opendir(parent.source.c_str()), ::closedir);
  struct stat status = {};
  const int descriptor = directory ? ::dirfd(directory.get()) : -1;
  if (descriptor < 0 || ::fstat(descriptor, &status) != 0) return false;
  artifact::announce_listing(descriptor, status);
  std::size_t known = parent.children.size();
  bool has_all = true;
  while (const dirent* found = ::readdir(directory.get())) {
    const std::string_view name = found->d_name;
    if (name == "." || name == ".." || name.starts_with(artifact::partial_prefix)) continue;
    if (known > 0) {
      --known;
      continue;
    }
    const Choice choice = choose(name, found->d_type == DT_DIR);
    if (choice == Choice::stop) return false;
    has_all = has_all && choice == Choice::keep;
    if (choice == Choice::skip) continue;
    parent.children.push_back({parent.path + "/" + found->d_name,
                               parent.source + "/" + found->d_name, found->d_type == DT_DIR,
                               parent.top, parent.depth + 1});
    if (found->d_type == DT_UNKNOWN) parent.children.back().examine();
  }
  return has_all;
}

}  // namespace

void UnsentPath::list(std::size_t max_names) {
  if (is_listed || children.size() >= max_names) return;
  is_listed = read_names(*this, [&](std::string_view, bool) {
    return children.size() < max_names ? Choice::keep : Choice::stop;
  });
}

void UnsentPath::list_rare_names(std::size_t& budget) {
  constexpr std::size_t max_kinds = 64;
  if (is_listed || budget == 0) return;
  std::map<std::string, std::size_t> counts;
  read_names(*this, [&](std::string_view name, bool is_directory) {
    if (--budget == 0 || counts.size() == max_kinds) return Choice::stop;
    return counts[kind_of(name, is_directory)]++ < sample_names ? Choice::keep : Choice::skip;
  });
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
    const std::string kind = kind_of(base_name(each->path), each->is_folder);
    const std::size_t rank = counts[std::string(ancestor_of(each->path, 1)) + '\0' + kind]++;
    ranked.emplace_back(rank > 0 && kind.ends_with('#') ? paths.size() + rank : rank, each);
  }
  std::ranges::stable_sort(ranked, {}, &std::pair<std::size_t, UnsentPath*>::first);
  std::ranges::transform(ranked, paths.begin(), &std::pair<std::size_t, UnsentPath*>::second);
}

}  // namespace gpl::client
