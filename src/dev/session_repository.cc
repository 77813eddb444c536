#include "dev/session_repository.h"

#include <algorithm>
#include <set>

#include "dev/small_files.h"
#include "gpl/artifact/git_listing.h"
#include "gpl/core/job_paths.h"

namespace gpl::dev {
namespace {

// The scripts need only sh, cat and git, because the session may run in a small image.
constexpr const char* git_script_start = R"sh(set -ef
command -v git >/dev/null && [ -f "./$0.git/gpl" ] || exit 0
cd -P "./$0"
unset GIT_INDEX_FILE GIT_COMMON_DIR GIT_OBJECT_DIRECTORY
export GIT_DIR=.git GIT_WORK_TREE=.
git() { command git -c core.hooksPath=/dev/null "$@"; }
fail() { echo "$1" >&2; exit 1; }
)sh";

constexpr const char* git_inspect_script = R"sh(
for state in MERGE_HEAD:merge rebase-merge:rebase rebase-apply:rebase \
    CHERRY_PICK_HEAD:cherry-pick REVERT_HEAD:revert BISECT_LOG:bisection; do
  [ ! -e ".git/${state%:*}" ] || fail "a ${state#*:} is in progress there. Finish or abort it"
done
git symbolic-ref -q HEAD || echo HEAD
git show-ref --head || [ $? = 1 ]
)sh";

/// Reads a pack. The arguments are commits whose parents may be missing. The objects are stored
/// loose, because 50 packs would start `git gc`, which fails in an incomplete repository.
constexpr const char* git_unpack_script = R"sh(
git unpack-objects -q
seen=
for commit in "$@" $(cat .git/shallow 2>/dev/null); do
  case $seen in *$commit*) continue; esac
  seen="$seen $commit"
  git cat-file commit "$commit" | while read -r key parent && [ "$key" != author ]; do
    if [ "$key" = parent ] && ! git cat-file -e "$parent"; then echo "$commit"; break; fi
  done
done > .git/gpl-shallow
if [ -s .git/gpl-shallow ] || [ -e .git/shallow ]; then cat .git/gpl-shallow > .git/shallow; fi
)sh";

/// Only the index entries that differ between the commits change, so other staged edits stay.
constexpr const char* git_move_script = R"sh(
old=$1 new=$2 ref=$3 tip=$4
[ "$(git rev-parse -q --verify HEAD)" = "$old" ] || fail "its HEAD changed during the update"
if changes=$(git diff-tree -r --ignore-submodules=none "$old" "$new" 2>/dev/null); then
  tab=$(printf '\t')
  printf '%s\n' "$changes" | while IFS=$tab read -r fields path && [ "$path" ]; do
    set -- $fields
    printf '%s %s\t%s\n' "$2" "$4" "$path"
  done | git update-index --index-info
else
  git read-tree "$new"
fi
git update-ref -m 'gpl dev --sync' --no-deref "$ref" "$new" "$tip"
[ "$ref" = HEAD ] || [ "$ref" = "$(git symbolic-ref -q HEAD)" ] ||
  git symbolic-ref -m 'gpl dev --sync' HEAD "$ref"
)sh";

constexpr const char* git_mark_script = R"sh(
git update-index --assume-unchanged -z --stdin
git update-index -q --unmerged --refresh
)sh";

/// Reads the attributes, which replace gpl's earlier ones. The arguments are keys and values.
constexpr const char* git_settings_script = R"sh(
own=$(cat .git/info/attributes 2>/dev/null | while read -r line || [ "$line" ]; do
  [ "${line#/* }" = -diff ] || printf '%s\n' "$line"
done)
{ cat; printf '%s\n' "$own"; } > .git/info/attributes
while [ $# -gt 0 ]; do
  git config --local "$1" >/dev/null || git config --local "$1" "$2"
  shift 2
done
)sh";

constexpr std::string_view git_branch_prefix = "refs/heads/";
constexpr std::size_t short_commit_length = 8;

std::vector<std::string> git_rows(std::string_view text, char separator = '\n') {
  std::vector<std::string> rows;
  for (const std::string_view row : split(text, separator))
    if (!row.empty()) rows.emplace_back(row);
  return rows;
}

/// Parses the output of `git show-ref`.
std::map<std::string, std::string> objects_by_ref(std::string_view text) {
  std::map<std::string, std::string> refs;
  for (const std::string& row : git_rows(text))
    if (const auto fields = git_rows(row, ' '); fields.size() == 2 && is_object_id(fields[0]))
      refs[fields[1]] = fields[0];
  return refs;
}

std::string branch_name_of(const std::string& ref) {
  return ref.starts_with(git_branch_prefix) ? ref.substr(git_branch_prefix.size()) : "";
}

}  // namespace

bool is_object_id(std::string_view text) {
  return (text.size() == 40 || text.size() == 64) &&
         text.find_first_not_of("0123456789abcdef") == text.npos;
}

Result<std::string> local_git(const std::string& directory,
                              const std::vector<std::string>& arguments, std::string_view input) {
  posix::ToolRun git(artifact::git_command(directory, arguments), input);
  return artifact::answer_of(git);
}

std::string name_of_repository(const std::string& path) {
  return split_level(path).rest.empty() ? "git in the session" : "git in the session's " + path;
}

std::string SessionRepository::output_of(Result<std::string> result) {
  if (!result.ok()) status_ = result.error();
  return std::move(result).value_or("");
}

std::string SessionRepository::in_local(const Arguments& arguments, std::string_view input) {
  return status_.ok() ? output_of(local_git(local_, arguments, input)) : "";
}

std::string SessionRepository::in_copy(Arguments arguments) {
  arguments.insert(arguments.begin(), "--git-dir=.git");
  return status_.ok() ? output_of(local_git(copy_, arguments)) : "";
}

std::string SessionRepository::in_session(const char* script, Arguments arguments,
                                          std::string_view input) {
  arguments.insert(arguments.begin(),
                   {"/bin/sh", "-c", std::string(git_script_start) + script, path_});
  return status_.ok() ? output_of(sender_.run(arguments, input)) : "";
}

Result<bool> SessionRepository::inspect() {
  const std::string text = in_session(git_inspect_script);
  if (!status_.ok()) return status_.error();
  head_ref_ = text.substr(0, text.find('\n'));
  refs_ = objects_by_ref(text);
  return !text.empty();
}

bool SessionRepository::is_only_in_session(const std::string& object) const {
  return !object.empty() && local_git(local_, {"cat-file", "-t", object}).value_or("").empty();
}

void SessionRepository::send_objects(const std::string& commit, const std::string& last_commit) {
  std::set<std::string> allowed;
  for (std::string& object :
       git_rows(in_copy({"cat-file", "--batch-all-objects", "--batch-check=%(objectname)"})))
    allowed.insert(std::move(object));
  Arguments boundary = git_rows(read_file(copy_ + "/.git/shallow").value_or(""));
  if (!last_commit.empty() && !is_only_in_session(last_commit))
    for (const std::string& row :
         git_rows(in_local({"rev-list", "--parents", "--topo-order", "--reverse",
                            "--max-count=1000", commit, "^" + last_commit, "--"}))) {
      const Arguments ids = git_rows(row, ' ');
      allowed.insert(ids.front());
      if (ids.size() == 1 ||
          !std::ranges::all_of(ids, [&](const auto& id) { return allowed.contains(id); }))
        boundary.push_back(ids.front());
    }
  std::string missing;
  for (const std::string& row :
       git_rows(in_session("git cat-file --batch-check=", {},
                           joined({allowed.begin(), allowed.end()}, "\n") + "\n")))
    if (const std::string object = row.substr(0, row.find(" missing")); allowed.erase(object) > 0)
      missing += object + "\n";
  in_session(git_unpack_script, boundary,
             in_local({"pack-objects", "-q", "--window=0", "--stdout"}, missing));
}

void SessionRepository::keep_commits(const GitHead& target, const std::string& last_commit) {
  std::set<std::string> refs = {head_ref_};
  if (target.ref != "HEAD") refs.insert(target.ref);
  for (const std::string& ref : refs) {
    const std::string commit = refs_[ref];
    if (commit == last_commit || !is_only_in_session(commit)) continue;
    const std::string short_id = commit.substr(0, short_commit_length);
    std::string keeper = ref;
    if (ref == target.ref || ref == "HEAD") {
      keeper = std::string(git_branch_prefix) + "gpl-session-" + short_id;
      while (!refs_[keeper].empty() && refs_[keeper] != commit) keeper += '+';
      if (std::exchange(refs_[keeper], commit) == commit) continue;
      in_session(R"(git update-ref "$@")", {keeper, commit, ""});
    }
    if (status_.ok())
      voice_.complain(name_of_repository(path_) + " keeps its own commit " + short_id +
                      " on the branch " + branch_name_of(keeper));
  }
}

void SessionRepository::mark_absent_files() {
  std::set<std::string> absent;
  for (const std::string& row : git_rows(in_copy({"ls-files", "-vz"}), '\0'))
    if (row.starts_with("h ")) absent.insert(row.substr(2));
  std::string paths;
  if (!absent.empty())
    for (const std::string& row : git_rows(in_session("git ls-files -vz"), '\0'))
      if (row.starts_with("H ") && absent.contains(row.substr(2)))
        append_fields(paths, {row.substr(2)});
  in_session(git_mark_script, {}, paths);
}

void SessionRepository::send_refs_and_settings() {
  Arguments settings;
  for (const std::string& row :
       git_rows(in_copy({"config", "--local", "-z", "--get-regexp", R"(^(branch|remote|diff)\.)"}),
                '\0'))
    settings.insert(settings.end(),
                    {row.substr(0, row.find('\n')), row.substr(row.find('\n') + 1)});
  in_session(git_settings_script, settings,
             read_file(copy_ + "/.git/info/attributes").value_or(""));
  std::string updates;
  for (const auto& [ref, object] : objects_by_ref(in_copy({"show-ref"})))
    if (refs_[ref] != object && !is_only_in_session(refs_[ref]))
      append_fields(updates, {"update " + ref, object, refs_[ref]});
  if (!updates.empty()) in_session("git update-ref -z --stdin", {}, updates);
}

Result<bool> SessionRepository::follow(const std::string& copy, const GitHead& target,
                                       const std::string& last_commit) {
  copy_ = copy;
  if (git_rows(in_copy({"rev-parse", "HEAD", "--symbolic-full-name", "HEAD"})) !=
          Arguments{target.commit, target.ref} &&
      status_.ok())
    return false;
  const GitHead old{refs_["HEAD"], head_ref_};
  send_objects(target.commit, last_commit);
  keep_commits(target, last_commit);
  in_session(git_move_script, {old.commit, target.commit, target.ref, refs_[target.ref]});
  refs_[target.ref] = target.commit;
  mark_absent_files();
  send_refs_and_settings();
  if (!status_.ok()) return status_.error();
  if (old != target)
    voice_.say(name_of_repository(path_) + " is now at " +
               target.commit.substr(0, short_commit_length) +
               (target.ref == "HEAD" ? "" : " on " + branch_name_of(target.ref)));
  return true;
}

}  // namespace gpl::dev
