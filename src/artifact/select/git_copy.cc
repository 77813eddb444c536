#include "gpl/artifact/git_copy.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "artifact/select/git_index.h"
#include "gpl/artifact/chunk.h"
#include "gpl/artifact/git_listing.h"
#include "gpl/artifact/placed_entries.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::artifact {
namespace {

constexpr std::size_t most_blob_bytes = std::size_t{16} << 20U;
// Limits on the committed content of unmodified files, which every job carries.
constexpr std::size_t max_original_bytes = std::size_t{1} << 20U;
constexpr std::size_t max_all_originals_bytes = std::size_t{16} << 20U;
constexpr std::size_t min_original_charge_bytes = 1024;
constexpr std::size_t max_index_listing_bytes = std::size_t{1} << 30U;
constexpr const char* most_commits = "--max-count=20000";
constexpr std::int64_t git_copy_kept_ms = std::int64_t{24} * 3600 * 1000;

using Words = std::vector<std::string>;

/// Those that are not empty.
Words pieces_of(std::string_view text, char between = '\n') {
  Words pieces;
  for (const std::string_view piece : split(text, between))
    if (!piece.empty()) pieces.emplace_back(piece);
  return pieces;
}

Words with(Words words, const Words& more) {
  words.insert(words.end(), more.begin(), more.end());
  return words;
}

Result<std::string> run_git(const std::string& folder, const Words& words,
                            std::string_view input = {}) {
  posix::ToolRun git(git_command(folder, with({"-c", "core.hooksPath=/dev/null"}, words)), input);
  return answer_of(git);
}

std::string text_or_none(const Result<std::string>& text) {
  return text.ok() ? std::string(trimmed(text.value())) : "";
}

/// All that may be a password or a token goes; ssh needs its user.
std::string without_secrets(std::string url) {
  const std::size_t scheme = url.find("://");
  if (scheme == url.npos) return url;
  const std::size_t user = scheme + 3;
  if (const std::size_t at = url.rfind('@', url.find('/', user)); at != url.npos && at >= user) {
    const bool is_ssh = url.find("ssh") < scheme;
    const std::size_t from = is_ssh ? std::min(url.find(':', user), at) : user;
    url.erase(from, at - from + (is_ssh ? 0 : 1));
  }
  return url.substr(0, url.find('?'));
}

/// `git status --porcelain=v2 --branch -z`.
struct WorkTree {
  struct Change {
    std::string path;
    std::string how;  ///< in the index and in the work tree: ".M"; "??": untracked
    Words blobs = {};
    bool travels = false;
  };

  explicit WorkTree(std::string_view status) {
    const Words rows = pieces_of(status, '\0');
    for (std::size_t i = 0; i < rows.size(); ++i) {
      TextCursor row(rows[i]);
      if (row.take("# branch.oid ") && !row.next_is('(')) commit = row.rest();
      if (row.take("? ")) changes.push_back({std::string(row.rest()), "??"});
      const char kind = rows[i].front();
      if (kind != '1' && kind != '2' && kind != 'u') continue;
      Words fields(kind == '1' ? 8 : kind == '2' ? 9 : 10);
      for (std::string& field : fields) {
        field = row.take_while([](char c) { return c != ' '; });
        row.take(' ');
      }
      changes.push_back({std::string(row.rest()), fields[1], {fields[6], fields[7]}});
      is_dirty = true;
      if (kind == '2') ++i;  // the name that it had
    }
  }

  std::string commit;
  bool is_dirty = false;
  bool is_submodule = false;
  std::vector<Change> changes;
  std::vector<IndexEntry> index;
};

std::int64_t modified_ns(const std::string& path) {
  struct stat status;
  return ::stat(path.c_str(), &status) == 0 ? posix::mtime_ns(status) : 0;
}

void sweep_git_copies(const std::string& cache) {
  const Result<posix::Fd> folder = posix::open_folder(cache);
  const Result<Words> names = folder.ok() ? posix::names_in(folder.value().get()) : folder.error();
  if (!names.ok()) return;
  const std::string in = cache + "/";
  for (const std::string& name : names.value())
    if (posix::wall_clock().since_epoch_ms - modified_ns(in + name) / 1'000'000 > git_copy_kept_ms)
      (void)posix::remove_tree_at(folder.value().get(), name);
}

/// Returns the cache's directory for `key`. If it is missing, `fill` creates its content.
Result<std::string> cached_git_directory(const std::string& cache, const std::string& key,
                                         const std::function<Status(const std::string&)>& fill) {
  std::string kept = cache + "/" + digest_of(key).hex();
  if (::utimensat(AT_FDCWD, kept.c_str(), nullptr, 0) == 0) return kept;
  sweep_git_copies(cache);
  if (Status made = posix::make_folders(cache, 0700); !made.ok()) return made.error();
  std::string fresh = kept + ".XXXXXX";
  if (::mkdtemp(fresh.data()) == nullptr) return posix::io_error("cannot create " + fresh);
  const Status made = fill(fresh);
  // Another process may have been quicker.
  if (!made.ok() || ::rename(fresh.c_str(), kept.c_str()) != 0)
    (void)posix::remove_tree_at(AT_FDCWD, fresh);
  if (!made.ok()) return made.error();
  return kept;
}

Result<std::string> cached_index_listing(const std::string& top, const std::string& cache,
                                         const std::string& key) {
  const Result<std::string> directory =
      cached_git_directory(cache, "listing" + key, [&](const std::string& fresh) -> Status {
        const Result<std::string> listing = run_git(top, {"ls-files", "-svz"});
        if (!listing.ok()) return listing.error();
        return posix::replace_file_at(AT_FDCWD, fresh + "/listing", listing.value());
      });
  if (!directory.ok()) return directory.error();
  return posix::read_file_at(AT_FDCWD, directory.value() + "/listing", max_index_listing_bytes);
}

/// Makes one in a new folder. After the first error nothing more is done.
class GitCopyMaker {
 public:
  GitCopyMaker(std::string top, const WorkTree& tree, std::string to)
      : top_(std::move(top)), tree_(tree), to_(std::move(to)) {}

  Status make(std::string_view index) {
    write(GitCopy::sign, "Made by gpl for a job: gpl-run(1), GIT.\n");
    for (const char* folder : {"/.git/refs", "/.git/objects/pack"})
      if (status_.ok()) status_ = posix::make_folders(to_ + folder, 0755);
    const std::string branch = maybe({"symbolic-ref", "-q", "HEAD"});
    const std::string upstream = maybe({"rev-parse", "--symbolic-full-name", "@{upstream}"});
    write(".git/HEAD", (branch.empty() ? tree_.commit : "ref: " + branch) + "\n");
    // A copy of a file keeps only its size and modification time.
    write(
        ".git/config",
        std::string("[core]\ncheckStat = minimal\ntrustctime = false\nrepositoryformatversion = ") +
            (tree_.commit.size() == 64 ? "1\n[extensions]\nobjectformat = sha256\n" : "0\n"));
    Words tips = pieces_of(upstream);
    if (tree_.is_submodule) tips = with(tips, refs_that_describe_head());
    take_commits(tips);
    take_refs(with(tips, {branch}));
    const bool can_find_renames = take_files();
    write_pack(objects_);
    take_originals();
    write(".git/index", index);
    there({"-c", "core.splitIndex=false", "update-index", "--force-write-index"});
    write(".git/info/exclude", own_excludes() + "/.gpl/\n");
    configure(branch, can_find_renames);
    return status_;
  }

 private:
  std::string maybe(const Words& words) const { return text_or_none(run_git(top_, words)); }
  std::string here(const Words& words, std::string_view input = {}) {
    return ask(top_, words, input);
  }
  void there(const Words& words, std::string_view input = {}) {
    ask(to_, with({"--git-dir=.git"}, words), input);
  }

  std::string ask(const std::string& folder, const Words& words, std::string_view input) {
    Result<std::string> said = status_.ok() ? run_git(folder, words, input) : status_.error();
    if (said.ok()) return std::move(said).value();
    status_ = said.error();
    return "";
  }

  void write(const std::string& name, std::string_view bytes, mode_t mode = 0644) {
    const std::string path = to_ + "/" + name;
    if (status_.ok()) status_ = posix::make_folders(path.substr(0, path.rfind('/')), 0755);
    if (!status_.ok()) return;
    const posix::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode));
    status_ = file.valid() ? posix::write_all(file.get(), bytes)
                           : posix::io_error("cannot create " + path);
  }

  /// Adds a pack of these objects. It is cached, because most changes to a work tree leave it
  /// equal.
  void write_pack(const std::set<std::string>& objects) {
    const std::string list = joined({objects.begin(), objects.end()}, "\n") + "\n";
    const std::string name = digest_of(list).hex().substr(0, tree_.commit.size());
    const auto fill = [&](const std::string& fresh) {
      there({"-c", "pack.writeReverseIndex=false", "index-pack", "--stdin",
             fresh + "/pack-" + name + ".pack"},
            here({"pack-objects", "-q", "--window=0", "--stdout"}, list));
      return status_;
    };
    const Result<std::string> pack =
        cached_git_directory(std::filesystem::path(to_).parent_path(), name, fill);
    if (!pack.ok()) status_ = pack.error();
    if (!status_.ok()) return;
    std::error_code error;
    std::filesystem::copy(pack.value(), to_ + "/.git/objects/pack", error);
    if (error) status_ = posix::io_error("cannot copy " + pack.value(), error.value());
  }

  /// Without an earlier tag, `git submodule status` names a commit by a later tag or by any ref.
  Words refs_that_describe_head() const {
    if (!maybe({"describe", "--tags"}).empty()) return {};
    if (const std::string tag = maybe({"describe", "--contains"}); !tag.empty())
      return {"refs/tags/" + tag.substr(0, tag.find_first_of("~^"))};
    const std::string ref = maybe({"describe", "--all", "--abbrev=0"});
    return ref.empty() ? Words() : Words{"refs/" + ref};
  }

  /// `describe` and `status` count the commits between two: these, down to where all their ways
  /// have met.
  void take_commits(Words tips) {
    for (const Words& which : {Words{}, Words{"--tags"}, Words{"--tags", "--match=*[0-9]*"}})
      if (const std::string tag = maybe(with({"describe", "--abbrev=0"}, which)); !tag.empty())
        tips.push_back("refs/tags/" + tag);
    Words forks = {tree_.commit};
    for (const std::string& tip : tips)
      for (const std::string& row : pieces_of(
               maybe({"rev-list", "--boundary", most_commits, tree_.commit + "..." + tip, "--"})))
        if (row.starts_with('-')) forks.push_back(row.substr(1));
    Words commits = pieces_of(here({"rev-parse", tree_.commit, tree_.commit + "^@"}));
    if (commits.size() == 2) commits.pop_back();  // `log` names the parents of a merge
    if (const std::string base = maybe(with({"merge-base", "--octopus"}, forks)); !base.empty())
      for (const std::string& row : pieces_of(maybe(
               with({"rev-list", "--boundary", most_commits, tree_.commit, "^" + base}, tips))))
        commits.push_back(row.substr(row.starts_with('-') ? 1 : 0));
    objects_.insert(commits.begin(), commits.end());
    const bool is_shallow = maybe({"rev-parse", "--is-shallow-repository"}) == "true";
    std::string shallow;
    for (const std::string& row : pieces_of(here({"rev-list", "--no-walk", "--parents", "--stdin"},
                                                 joined(commits, "\n") + "\n"))) {
      const Words ids = pieces_of(row, ' ');
      if ((is_shallow && ids.size() == 1) ||
          !std::all_of(ids.begin(), ids.end(),
                       [&](const auto& id) { return objects_.contains(id); }))
        shallow += ids.front() + "\n";
    }
    if (!shallow.empty()) write(".git/shallow", shallow);
  }

  void take_refs(const Words& wanted) {
    std::string refs;
    for (const std::string& row :
         pieces_of(here({"for-each-ref", "--format=%(refname) %(objectname) %(*objectname)"}))) {
      const Words ref = pieces_of(row, ' ');
      const bool is_wanted =
          std::ranges::count(wanted, ref[0]) > 0 || ref[0].starts_with("refs/tags/");
      if (!is_wanted || !objects_.contains(ref.back())) continue;
      objects_.insert(ref[1]);
      refs += ref[1] + " " + ref[0] + "\n";
    }
    write(".git/packed-refs", refs);
  }

  /// Whether git has all that it would compare in search of renames.
  bool take_files() {
    objects_.insert(maybe({"rev-parse", tree_.commit + "^{tree}"}));
    for (const std::string& row : pieces_of(here({"ls-tree", "-rdz", tree_.commit}), '\0'))
      if (TextCursor in(row); in.take("040000 tree "))
        objects_.emplace(in.take_while(is_alphanumeric));
    std::string blobs;
    for (const WorkTree::Change& change : tree_.changes)
      if (change.travels && !change.blobs.empty()) blobs += joined(change.blobs, "\n") + "\n";
    for (const std::string& row : pieces_of(here({"cat-file", "--batch-check"}, blobs)))
      if (const Words is = pieces_of(row, ' ');
          is.size() == 3 && is[1] == "blob" && number_in<std::size_t>(is[2]) <= most_blob_bytes)
        objects_.insert(is[0]);
    bool has_source = false;
    bool has_all = true;
    for (const WorkTree::Change& change : tree_.changes) {
      const bool is_inexact = change.how[0] == 'R' && change.blobs[0] != change.blobs[1];
      const bool is_source = is_inexact || change.how[0] == 'D';
      has_source = has_source || is_source;
      if (is_source && !objects_.contains(change.blobs[0])) has_all = false;
      if ((is_inexact || change.how[0] == 'A') && !objects_.contains(change.blobs[1]))
        has_all = false;
    }
    return has_all || !has_source;
  }

  /// Returns the blobs of the staged files that fit the limits, preferring small ones.
  std::set<std::string> choose_originals() {
    std::string blobs;
    for (const IndexEntry& entry : tree_.index)
      if (entry.is_staged_file) blobs.append(entry.object).append("\n");
    std::set<std::pair<std::size_t, std::string>> by_size;
    for (const std::string& row : pieces_of(here({"cat-file", "--batch-check", "--buffer"}, blobs)))
      if (const Words fields = pieces_of(row, ' '); fields.size() == 3)
        by_size.emplace(number_in<std::size_t>(fields[2]).value_or(0), fields[0]);
    std::set<std::string> chosen;
    std::size_t total_bytes = 0;
    for (const auto& [size_bytes, blob] : by_size) {
      total_bytes += std::max(size_bytes, min_original_charge_bytes);
      if (size_bytes > max_original_bytes || total_bytes > max_all_originals_bytes) break;
      chosen.insert(blob);
    }
    return chosen;
  }

  /// Adds the content that `git diff` needs for files that the job edits. The remaining files are
  /// marked as binary, which git compares by hash alone.
  void take_originals() {
    // If a modified file is withheld from the job, `git diff` fails there in any case.
    const std::set<std::string> originals =
        std::ranges::all_of(tree_.changes, &WorkTree::Change::travels) ? choose_originals()
                                                                       : std::set<std::string>();
    if (!originals.empty()) write_pack(originals);
    objects_.insert(originals.begin(), originals.end());
    std::string attributes;
    for (const IndexEntry& entry : tree_.index) {
      if (!entry.is_staged_file || objects_.contains(std::string(entry.object))) continue;
      attributes += '/';
      for (const char c : entry.path)
        attributes += std::string_view(" \t\r\n*[\\").find(c) == std::string_view::npos ? c : '?';
      attributes += " -diff\n";
    }
    has_all_originals_ = !originals.empty() && attributes.empty();
    if (!attributes.empty()) write(".git/info/attributes", attributes);
  }

  /// The ignore rules that are in no .gitignore. The job sees the names of such files too.
  std::string own_excludes() const {
    // The repository's own settings and links could name any file, such as a private key.
    std::string personal =
        maybe({"config", "--global", "--includes", "--path", "core.excludesFile"});
    const char* config = std::getenv("XDG_CONFIG_HOME");
    const char* home = std::getenv("HOME");
    if (personal.empty() && config != nullptr && *config != '\0')
      personal = std::string(config) + "/git/ignore";
    if (personal.empty() && home != nullptr) personal = std::string(home) + "/.config/git/ignore";
    const auto local =
        std::filesystem::path(top_) / maybe({"rev-parse", "--git-path", "info/exclude"});
    std::string rules;
    std::error_code missing;
    for (const std::string& path : {personal, is_symlink(local, missing) ? "" : local.string()})
      rules += text_or_none(posix::read_file_at(AT_FDCWD, path, most_blob_bytes)) + "\n";
    return rules;
  }

  void configure(const std::string& branch, bool can_find_renames) {
    const auto set = [&](const std::string& key, const std::string& value) {
      there({"config", "--add", key, value});
    };
    const std::string of_branch =
        "branch." + (branch.starts_with("refs/heads/") ? branch.substr(11) : "") + ".";
    for (const std::string& row : pieces_of(
             here({"config", "-z", "--get-regexp",
                   R"(^(remote\..*\.(url|fetch)|branch\..*\.(remote|merge)|)"
                   R"(submodule\.(.*\.)?(url|active)|core\.(filemode|symlinks|autocrlf|eol))$)"}),
             '\0')) {
      const std::string key = row.substr(0, row.find('\n'));
      if (key.starts_with("branch.") && !key.starts_with(of_branch)) continue;
      const std::string value = key == row ? "true" : row.substr(row.find('\n') + 1);
      if (key.find("://") == key.npos)
        set(key,
            without_secrets(key.ends_with(".url") ? maybe({"ls-remote", "--get-url", "--", value})
                                                  : value));
    }
    set("core.abbrev", std::to_string(maybe({"rev-parse", "--short", tree_.commit}).size()));
    if (!has_all_originals_) set("diff.autoRefreshIndex", "false");
    if (!can_find_renames) set("diff.renames", "false");
  }

  std::string top_;
  const WorkTree& tree_;
  std::string to_;
  bool has_all_originals_ = false;
  std::set<std::string> objects_;
  Status status_ = success();
};

/// Whether a .gplignore lies in some folder above this path.
bool has_own_rules(std::filesystem::path path) {
  while (path.has_relative_path())
    if (path = path.parent_path(); modified_ns(path / ".gplignore") != 0) return true;
  return false;
}

auto place_in(Selection& selection, const std::string& path) {
  return std::lower_bound(
      selection.entries.begin(), selection.entries.end(), path,
      [](const Entry& entry, const std::string& other) { return entry.path < other; });
}

bool is_selected(Selection& selection, const std::string& path) {
  const auto at = place_in(selection, path);
  return at != selection.entries.end() && at->path == path;
}

/// Decides how git checks each tracked file in the job. It must skip those that the job does not
/// get.
void match_index(WorkTree& tree, Selection& selection, const std::string& at) {
  std::map<std::string_view, const WorkTree::Change*> changes;
  for (const WorkTree::Change& change : tree.changes)
    if (change.how[1] != '.') changes[change.path] = &change;
  std::string path;
  auto file = selection.entries.begin();
  for (IndexEntry& entry : tree.index) {
    path.assign(at).append(entry.path);
    while (file != selection.entries.end() && file->path < path) ++file;
    const bool is_checked =
        !entry.is_assumed_unchanged && file != selection.entries.end() && file->path == path;
    entry.is_staged_file =
        is_checked && file->type != EntryType::directory &&
        (entry.mode & S_IFMT) == (file->type == EntryType::file ? S_IFREG : S_IFLNK);
    if (const auto change = changes.find(entry.path); change != changes.end()) {
      entry.is_intent_to_add = change->second->how[1] == 'A' && entry.stage == 0;
    } else if (entry.is_staged_file) {
      entry.clean_file = &*file;
    } else {
      entry.is_assumed_unchanged = !is_checked || entry.mode != submodule_mode;
    }
  }
}

Status list_below(const std::string& root, const std::string& path, std::vector<Entry>& entries) {
  struct stat status;
  if (::lstat((root + path).c_str(), &status) != 0)
    return posix::io_error("cannot stat " + root + path);
  entries.push_back(entry_of(path, status));
  if (!S_ISDIR(status.st_mode)) {
    entries.back().source = root + path;
    return success();
  }
  const Result<posix::Fd> folder = posix::open_folder(root + path);
  const Result<Words> names = folder.ok() ? posix::names_in(folder.value().get()) : folder.error();
  if (!names.ok()) return names.error();
  const std::string in = path + "/";
  for (const std::string& name : names.value())
    if (Status listed = list_below(root, in + name, entries); !listed.ok()) return listed;
  return success();
}

}  // namespace

GitCopy::GitCopy(const std::string& folder) : top_(work_tree_above(folder).value_or("")) {
  if (top_.empty()) return;
  subdirectory_ = ancestor_of((folder + "/").substr(top_.size()), 1);
  std::string common = top_ + ".git";
  if (modified_ns(common + "/config") == 0)
    common =
        text_or_none(run_git(top_, {"rev-parse", "--path-format=absolute", "--git-common-dir"}));
  const std::string settings =
      text_or_none(posix::read_file_at(AT_FDCWD, common + "/config", most_blob_bytes));
  key_ = folder + settings + std::to_string(modified_ns(common + "/packed-refs")) +
         std::to_string(modified_ns(common + "/info/exclude")) +
         std::to_string(modified_ns(common + "/refs/tags"));
  std::error_code none;
  for (std::filesystem::recursive_directory_iterator tag(common + "/refs/tags", none), end;
       tag != end; tag.increment(none))
    if (tag->is_directory(none)) key_ += std::to_string(modified_ns(tag->path()));
  posix::Command command = git_command(
      top_, {"status", "--porcelain=v2", "--branch", "-z", "--ignore-submodules=dirty", "-uno"});
  // Filters that the repository itself names are programs of whoever made it.
  const std::string lower = to_lower(settings);
  if (lower.empty() || lower.find("filter") != lower.npos || lower.find("include") != lower.npos ||
      lower.find("worktree") != lower.npos) {
    const Words rows = pieces_of(
        text_or_none(run_git(
            top_, {"config", "-z", "--show-scope", "--name-only", "--get-regexp", R"(^filter\.)"})),
        '\0');
    for (std::size_t i = 0; i + 1 < rows.size(); i += 2)
      if (rows[i] != "global" && rows[i] != "system")
        command.argv.insert(command.argv.begin() + 1,
                            "--config-env=" + rows[i + 1] + "=GPL_NOTHING");
    command.environment.insert(command.environment.begin(), "GPL_NOTHING=");
  }
  status_.emplace(command);
}

/// Where git does not answer, the selection says so.
const std::string& GitCopy::status() {
  if (status_) status_text_ = text_or_none(answer_of(*status_));
  status_.reset();
  return status_text_;
}

std::vector<std::string> GitCopy::changed_paths() {
  std::vector<std::string> paths;
  WorkTree tree(status());
  if (!tree.commit.empty())
    for (WorkTree::Change& change : tree.changes) paths.push_back(std::move(change.path));
  return paths;
}

Result<GitCopy::Head> GitCopy::add_at_top(Selection& selection, const std::string& cache_folder) {
  const std::string directory = std::exchange(subdirectory_, {});
  Selection whole{selection.entries, {}};
  place_entries(whole.entries, directory);
  Result<Head> head = add_to(whole, cache_folder);
  if (!head.ok()) return head;
  std::erase_if(whole.entries,
                [](const Entry& entry) { return entry.path.find(".git") == std::string::npos; });
  store_entries(whole.entries, directory);
  std::erase_if(whole.entries,
                [&](const Entry& entry) { return is_selected(selection, entry.path); });
  std::vector<Entry>& all = selection.entries;
  const auto added = all.insert(all.end(), whole.entries.begin(), whole.entries.end());
  std::ranges::inplace_merge(all, added, {}, &Entry::path);
  return head;
}

/// Whether one of them is dirty.
Result<bool> GitCopy::add_submodules(Selection& selection, const std::string& cache_folder,
                                     const std::string& at) const {
  bool is_dirty = false;
  if (modified_ns(top_ + ".gitmodules") == 0) return is_dirty;
  for (const std::string& row :
       pieces_of(text_or_none(run_git(
                     top_, {"config", "-z", "-f", ".gitmodules", "--get-regexp", R"(\.path$)"})),
                 '\0')) {
    const std::string path = row.substr(row.find('\n') + 1);
    if (!lies_in_a_folder(path) || !is_work_tree(AT_FDCWD, top_ + path + "/")) continue;
    const std::string place = at + path;
    if (!is_selected(selection, place) || place_in(selection, place)->type != EntryType::directory)
      continue;
    const Result<Head> head = GitCopy(top_ + path).add_to(selection, cache_folder, place + "/");
    if (!head.ok()) return head.error();
    is_dirty = is_dirty || head.value().is_dirty;
  }
  return is_dirty;
}

Result<GitCopy::Head> GitCopy::add_to(Selection& selection, const std::string& cache_folder,
                                      const std::string& at) {
  if (!subdirectory_.empty()) return add_at_top(selection, cache_folder);
  WorkTree tree(status());
  Head head{tree.commit, tree.is_dirty};
  if (tree.commit.empty() || selection.entries.empty() || is_selected(selection, at + ".git"))
    return head;
  const Result<bool> dirty_below = add_submodules(selection, cache_folder, at);
  if (!dirty_below.ok()) return dirty_below.error();
  head.is_dirty = head.is_dirty || dirty_below.value();
  for (WorkTree::Change& change : tree.changes) {
    // Of what is gone, the selection cannot say whether it may.
    const bool is_there = modified_ns(top_ + change.path) != 0;
    change.travels =
        is_there ? is_selected(selection, at + change.path) : !has_own_rules(top_ + change.path);
    key_ += change.travels ? '+' : '-';
  }
  key_ += at + status();
  const Result<std::string> listing = cached_index_listing(top_, cache_folder, key_);
  if (!listing.ok()) return listing.error();
  tree.is_submodule = !at.empty();
  tree.index = parse_index_listing(listing.value());
  match_index(tree, selection, at);
  const std::string index = encode_index(tree.index, tree.commit.size() / 2);
  const Result<std::string> kept = cached_git_directory(
      cache_folder, key_ + index,
      [&](const std::string& fresh) { return GitCopyMaker(top_, tree, fresh).make(index); });
  if (!kept.ok()) return kept.error();
  std::vector<Entry> entries;
  if (Status listed = list_below(kept.value() + "/", ".git", entries); !listed.ok())
    return listed.error();
  std::sort(entries.begin(), entries.end(),
            [](const Entry& a, const Entry& b) { return a.path < b.path; });
  for (Entry& entry : entries) entry.path.insert(0, at);
  selection.entries.insert(place_in(selection, at + ".git/"), entries.begin() + 1, entries.end());
  selection.entries.insert(place_in(selection, at + ".git"), entries.front());
  return head;
}

}  // namespace gpl::artifact
