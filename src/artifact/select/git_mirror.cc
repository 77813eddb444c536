#include "artifact/select/git_mirror.h"

#include <sys/stat.h>

#include <set>
#include <utility>

namespace gpl::artifact {

// Several git commands may run at once, so a file is replaced by renaming. Exit code 1 tells git
// to examine every file.
const std::string_view git_mirror_hook = R"sh(
if [ "$1" = tracked ] || [ "$1" = untracked ]; then
  kind=$1
  shift
  for path; do
    from=./${path#./} to=$mirror/${path#./}
    if [ ! -e "$from" ] && [ ! -L "$from" ]; then
      rm -rf "$to"
    elif [ "$kind" = untracked ]; then
      [ -e "$to" ] || [ -L "$to" ] || find "$from" ! -type d | head -n 100 | while IFS= read -r name; do
        mkdir -p "$mirror/${name%/*}" && echo "This stands in for a file of the job." > "$mirror/$name"
      done
    elif [ -d "$from" ] && [ ! -L "$from" ]; then
      [ -d "$to" ] && [ ! -L "$to" ] || { rm -f "$to"; mkdir -p "$to"; }
      [ ! -d "$from/.git" ] || [ "$to/.git" -ef "$from/.git" ] || ln -sfn "$PWD/$from/.git" "$to/.git"
    elif [ -f "$from" ] || [ -L "$from" ]; then
      [ ! -d "$to" ] || rm -rf "$to"
      mkdir -p "${to%/*}" && cp -PpR "$from" ".git/mirror/$$" && mv -f ".git/mirror/$$" "$to"
    fi
  done
  exit 0
fi
cd ../.. || exit 1
mirror=.git/top/$(cat .git/mirror/prefix)
export mirror LC_ALL=C GIT_INDEX_FILE=.git/mirror/index
update() {
  kind=$1 list=.git/mirror/$1
  shift
  git --git-dir=.git --work-tree=. -c core.fsmonitor= ls-files -z "$@" |
    sort -zu - "$list" > "$list.$$"
  xargs -0 sh .git/mirror/update "$kind" < "$list.$$"
  mv -f "$list.$$" "$list"
}
update tracked --modified
update untracked --others --exclude-standard --directory --no-empty-directory
exit 1
)sh";

const std::string_view git_mirror_write_hook = R"sh(#!/bin/sh
[ "$1" != 0 ] || exit 0
echo "gpl: git did not change the job's files, because the job was submitted from a subdirectory." \
  "Submit it from the top of the repository" >&2
exit 1
)sh";

std::vector<IndexEntry> index_below(const std::vector<IndexEntry>& index, std::string_view prefix) {
  std::vector<IndexEntry> below;
  for (IndexEntry entry : index) {
    if (!entry.path.starts_with(prefix)) continue;
    entry.path.remove_prefix(prefix.size());
    entry.is_skipped = entry.is_assumed_unchanged || entry.is_withheld;
    below.push_back(entry);
  }
  return below;
}

void add_mirrored_files(const std::vector<IndexEntry>& index, const std::string& top,
                        const std::string& prefix, std::vector<Entry>& entries) {
  std::set<std::string> paths;
  for (const Entry& entry : entries) paths.insert(entry.path);
  const Entry directory = entries.front();  // `.git`
  const auto add = [&](Entry file, const std::string& path) {
    file.path = ".git/top/" + path;
    if (!paths.insert(file.path).second) return;
    if (file.source.empty() && file.type == EntryType::file) file.source = top + path;
    for (std::string parent = file.path; paths.insert(parent.erase(parent.rfind('/'))).second;)
      entries.emplace_back(directory).path = parent;
    entries.push_back(std::move(file));
  };
  for (const IndexEntry& entry : index) {
    const std::string path(entry.path);
    const std::size_t name = path.rfind('/') + 1;
    struct stat status;
    if (entry.clean_file != nullptr)
      add(*entry.clean_file, path);
    else if ((entry.mode & S_IFMT) == submodule_mode && !entry.is_assumed_unchanged &&
             path.starts_with(prefix))
      add(directory, path);
    else if (entry.path.substr(name) == ".gitignore" && name < prefix.size() &&
             prefix.starts_with(entry.path.substr(0, name)) &&
             ::lstat((top + path).c_str(), &status) == 0 && S_ISREG(status.st_mode))
      add(entry_of(path, status), path);
  }
}

}  // namespace gpl::artifact
