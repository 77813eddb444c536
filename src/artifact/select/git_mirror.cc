#include "artifact/select/git_mirror.h"

#include <sys/stat.h>

#include <algorithm>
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
    elif [ "$kind$GPL_GIT_LISTS_FILES" = untracked1 ]; then
      find "$to" ! -type d 2> /dev/null | while IFS= read -r name; do
        [ -f "./${name#"$mirror/"}" ] || [ -L "./${name#"$mirror/"}" ] || rm -f "$mirror/${name#"$mirror/"}"
      done
      find "$from" ! -type d | while IFS= read -r name; do
        [ -d "$mirror/${name%/*}" ] || mkdir -p "$mirror/${name%/*}"
        [ -e "$mirror/$name" ] || [ -L "$mirror/$name" ] || echo "This stands in for a file of the job." > "$mirror/$name"
      done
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
if [ -z "$GPL_GIT_WRAPPED" ]; then
  previous=
  # Without ps, assume that git was given a path.
  { ps -ww -o args= -p "$PPID" 2> /dev/null || echo git .; } | tr ' ' '\n' |
    while IFS= read -r word; do
      case $previous:$word in
        :* | -C:*) false ;;
        --:*) ;;
        *) [ -e "$word" ] ;;
      esac && echo "gpl: this git reads paths from the top of the repository." \
        "For paths in the job's directory, run $PWD/.git/mirror/bin/git" >&2 && break
      previous=$word
    done
fi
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

const std::string_view git_mirror_wrapper = R"sh(#!/bin/sh
[ ! -L "$0" ] || exec "$(readlink -f "$0")" "$@"
job=$(CDPATH= cd -P "${0%/*}/../../.." && pwd) || exit 128
# A git earlier on the PATH may be the job's own wrapper around this one.
rest=${PATH#*/.git/mirror/bin:}:
while git=${rest%%:*}/git; [ ! -f "$git" ] || [ ! -x "$git" ] || [ "$git" -ef "$0" ] ||
  [ -z "${git##*/.git/mirror/bin/git}" ]; do
  rest=${rest#*:}
  [ -n "$rest" ] || { echo "git: command not found" >&2; exit 127; }
done
export GPL_GIT_WRAPPED=1
[ -z "$GIT_DIR$GIT_WORK_TREE" ] || exec "$git" "$@"

# Find the command and its directory. Anything that concerns other files runs unchanged.
here=. command= option= writes=1
for word; do
  case $command:$option:$word in
    :-C:/*) here=$word option= ;;
    :-C:*) here=$here/$word option= ;;
    :-c:*) option= ;;
    ::-[Cc]) option=$word ;;
    ::--git-dir* | ::--work-tree* | *::--no-index | rev-parse::--show-cdup) exec "$git" "$@" ;;
    ::-*) ;;
    ::*) command=$word ;;
    diff::"$job" | diff::"$job"/*) ;;
    diff::/*) exec "$git" "$@" ;;
    *::--cached | *::--check | *::--stat | *::--numstat | *::--dry-run | *::-n* | *::-[dfx]*n*) writes= ;;
  esac
done
case $command in
  add | apply | blame | cat-file | check-attr | check-ignore | checkout | clean | commit | diff | diff-* | grep | log | \
    ls-files | ls-tree | mv | reset | restore | rev-list | rev-parse | rm | shortlog | show | stash | status | submodule) ;;
  *) unset GPL_GIT_WRAPPED; exec "$git" "$@" ;;
esac
here=$(cd -P "$here" 2> /dev/null && pwd) && [ "${here#"$job/.git/"}" = "$here" ] &&
  [ "$("$git" -C "$here" rev-parse --absolute-git-dir 2> /dev/null)" -ef "$job/.git" ] || exec "$git" "$@"
# Without the index, apply needs no repository, and then changes the job's own files.
case "$command $* " in
  *" --cached "* | *" --index "* | *" --3way "* | *" -3 "*) ;;
  apply*) GIT_DIR=$job/.git/none exec "$git" "$@" ;;
esac
case $writes$command in 1apply | 1clean | 1mv | 1rm) exec "$job/.git/hooks/post-checkout" ;; esac

mirror=$job/.git/top/$(cat "$job/.git/mirror/prefix")
below=${here#"$job"}/ below=${below#/}
cd "$job" || exit 128
# Replaces the placeholders of untracked files with their content.
copy_untracked() {
  GIT_INDEX_FILE=.git/mirror/index "$git" --git-dir=.git --work-tree=. -c core.fsmonitor= ls-files -z --others "$@" |
    tee -a .git/mirror/tracked | mirror=$mirror xargs -0 sh .git/mirror/update tracked
}
seen= paths=
for word; do
  shift
  case $seen:$option:$word in
    :-C:*) option=; continue ;;
    ::-C) option=-C; continue ;;
    ::"$command") seen=1 ;;
    1::--output=[!/]*) word=--output=$here/${word#*=} ;;
    1::--output) option=$word ;;
    1:--output:*) option=; [ -z "${word##/*}" ] || word=$here/$word ;;
    1::-*) ;;
    1::*)
      path=./$below$word paths=1
      case $word/ in "$job"/.git/*) ;; "$job"/*) path=.${word#"$job"} word=$mirror$path ;; esac
      case $command in
        add) copy_untracked --exclude-standard -- "$path" ;;
        apply | blame | commit | grep) [ ! -f "$path" ] || copy_untracked -- "$path" ;;
      esac 2> /dev/null ;;
  esac
  set -- "$@" "$word"
done
case $command$paths:$* in add:*-A* | add:*--all* | grep*:*--untracked*) copy_untracked --exclude-standard ;; esac
mkdir -p "$mirror$below" && cd "$mirror$below" || exit 128
export GIT_DIR="$job/.git"
# Other commands only need to know that an untracked directory has files.
case "$command$paths: $*" in ls-files* | status1* | clean1* | status*" -"*u*) export GPL_GIT_LISTS_FILES=1 ;; esac
# ls-files takes a file that was not staged for a deleted one, unless the index skips it.
case "$command: $*" in ls-files*" -"*[md]*)
  index=$GIT_DIR/mirror/index.$$
  trap 'rm -f "$index"' EXIT
  cp -p "${GIT_INDEX_FILE:-$GIT_DIR/index}" "$index" || exit 128
  export GIT_INDEX_FILE="$index"
  "$git" -c core.fsmonitor= ls-files -v :/ | sed -n 's/^h //p' | "$git" -c core.hooksPath=/dev/null update-index --skip-worktree --stdin
  "$git" "$@"
  exit ;;
esac
exec "$git" "$@"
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
  const bool has_submodule = std::ranges::any_of(index, [&](const IndexEntry& entry) {
    return (entry.mode & S_IFMT) == submodule_mode && entry.path.starts_with(prefix);
  });
  for (const IndexEntry& entry : index) {
    const std::string path(entry.path);
    const std::size_t name = path.rfind('/') + 1;
    struct stat status;
    if (entry.clean_file != nullptr)
      add(*entry.clean_file, path);
    else if ((entry.mode & S_IFMT) == submodule_mode && !entry.is_assumed_unchanged &&
             path.starts_with(prefix))
      add(directory, path);
    else if ((entry.path.substr(name) == ".gitignore" ||
              (has_submodule && path == ".gitmodules")) &&
             name < prefix.size() && prefix.starts_with(entry.path.substr(0, name)) &&
             ::lstat((top + path).c_str(), &status) == 0 && S_ISREG(status.st_mode))
      add(entry_of(path, status), path);
  }
}

}  // namespace gpl::artifact
