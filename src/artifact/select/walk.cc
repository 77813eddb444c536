#include "artifact/select/walk.h"

#include <dirent.h>
#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <string_view>

#include "gpl/artifact/delivery.h"
#include "gpl/artifact/withheld_list.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"

namespace gpl::artifact {
namespace {

/// Folders nest no deeper than this; it guards the stack, descriptors run out about there too.
constexpr std::size_t depth_limit = 1000;
constexpr std::size_t ignore_file_limit_bytes = 64U << 20U;

bool holds(const Folder& folder, std::string_view wanted) {
  return std::any_of(folder.names.begin(), folder.names.end(),
                     [&](const auto& name) { return name.name == wanted; });
}

std::size_t names_begin(const std::string& folder) {
  return folder.empty() ? 0 : folder.size() + 1;
}

std::string below(const std::string& folder, const std::string& name) {
  return (folder == "/" ? folder : folder + "/") + name;
}

/// DT_* of a name; DT_UNKNOWN when it is gone.
unsigned char type_of(int folder, const std::string& name) {
  struct stat status{};
  if (::fstatat(folder, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return DT_UNKNOWN;
  return static_cast<unsigned char>(IFTODT(status.st_mode));
}

const char* special_kind(mode_t mode) {
  if (S_ISSOCK(mode)) return "is a socket";
  if (S_ISFIFO(mode)) return "is a FIFO";
  if (S_ISCHR(mode) || S_ISBLK(mode)) return "is a device";
  return nullptr;
}

}  // namespace

std::string Walk::relative() const {
  return path_.size() <= root_begin_ ? "." : path_.substr(root_begin_);
}

std::string Walk::absolute() const {
  const std::string path = relative();
  return path == "." ? root_ : below(root_, path);
}

Status Walk::take_by_rules(const SelectionOptions& options) {
  const Result<Folder> folder = Folder::read(AT_FDCWD, root_);
  if (!folder)
    return Error{folder.error().code, "cannot read " + root_ + ": " + folder.error().message};
  const std::optional<std::string> top = work_tree_above(root_);
  Rules rules;
  is_implied_ = options.is_implied;
  takes_nothing_ = options.takes_nothing;
  const std::size_t git_levels = top ? depth_of(root_) - depth_of(ancestor_of(*top, 1)) : 0;
  if (enter_parents(git_levels, options.project_levels, rules) && is_implied_) return success();
  if (!top || takes_nothing_) return visit(folder.value(), std::move(rules));
  const auto listing = options.listing ? options.listing : std::make_shared<GitListing>(root_);
  is_tracked_only_ = listing->is_tracked_only();
  return visit_tree(folder.value(), std::move(rules), *listing);
}

Status Walk::take(const AlwaysTarget& target) {
  for (std::size_t slash = target.path.find('/'); slash != std::string::npos && !target.has_parents;
       slash = target.path.find('/', slash + 1)) {
    struct stat status{};
    const std::string parent = target.path.substr(0, slash);
    const std::string place = below(root_, parent);
    if (::lstat(place.c_str(), &status) == 0 && S_ISDIR(status.st_mode))
      add_folder(status, parent, "");
    else if (!target.source.empty() && ::stat(place.c_str(), &status) == 0 &&
             S_ISDIR(status.st_mode))
      add_folder(status, parent, place + "/.");
  }
  Rules rules;
  rules.all = true;
  rules.with_git = ("/" + target.path + "/").find("/.git/") != std::string::npos;
  rules.source = target.source;
  const std::size_t size = path_.size();
  if (size != 0 && !target.path.empty()) path_ += '/';
  path_ += target.path;
  const std::string place = target.source.empty() ? absolute() : target.source;
  Status taken = success();
  if (type_of(AT_FDCWD, place) == DT_DIR) {
    taken = child_folder(AT_FDCWD, place, rules);
  } else {
    add(AT_FDCWD, place, target.path, target.source);
  }
  path_.resize(size);
  return taken;
}

/// Applies the .gitignore and .gplignore files of that many directories above the root. Returns
/// whether a .gplignore excludes the root.
bool Walk::enter_parents(std::size_t git_levels, std::size_t project_levels, Rules& rules) {
  bool is_excluded = false;
  for (std::size_t level = std::max(git_levels, project_levels); level > 0; --level) {
    const std::string parent(ancestor_of(root_, level));
    const Result<posix::Fd> folder = posix::open_folder(parent + "/");
    if (folder.ok() && level <= git_levels && !rules.ignored)
      rules.gitignores.push(names_begin(path_),
                            read_ignore_file(folder.value().get(), ".gitignore", parent));
    if (folder.ok() && level <= project_levels)
      rules.gplignores.push(names_begin(path_),
                            read_ignore_file(folder.value().get(), ".gplignore", parent));
    if (!path_.empty()) path_ += '/';
    path_ += ancestor_of(root_, level - 1).substr(parent.size() + 1);
    rules.ignored =
        rules.ignored || rules.gitignores.verdict(path_, true) == IgnoreVerdict::exclude;
    is_excluded = is_excluded || rules.gplignores.verdict(path_, true) == IgnoreVerdict::exclude;
  }
  root_begin_ = names_begin(path_);
  return is_excluded;
}

Status Walk::leave_out_decrypted(GitListing& git, std::size_t git_begin) {
  if (Status listed = git.wait(); !listed.ok()) return listed;
  const Result<std::vector<std::string>> files = git.filtered();
  if (!files.ok()) return files.error();
  for (const std::string& file : files.value())
    decrypted_.insert((relative() + "/").substr(0, git_begin) + file);
  return success();
}

/// A link is not followed. What is wrong with the file becomes a note. `path` is the folder's.
IgnoreList Walk::read_ignore_file(int folder, const char* name, const std::string& path) {
  const auto without = [&](const std::string& why) {
    note(Note::Kind::rules, path == "." ? name : path + "/" + name,
         why + ", so its ignore rules are not applied");
    return IgnoreList();
  };
  // O_NONBLOCK: the open of a FIFO without a writer would wait for ever.
  const posix::Fd file(
      ::openat(folder, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY | O_NOFOLLOW));
  struct stat status{};
  if (!file.valid() && errno == ELOOP) return without("is a symbolic link");
  if (!file.valid() && (errno == ENOENT || errno == ENOTDIR || errno == ENXIO)) return {};
  if (!file.valid() || ::fstat(file.get(), &status) != 0)
    return without("cannot be read: " + posix::errno_text(errno));
  if (!S_ISREG(status.st_mode)) return {};
  const std::optional<std::string> text =
      posix::read_bytes(file.get(), ignore_file_limit_bytes + 1);
  if (!text) return without("cannot be read: " + posix::errno_text(errno));
  if (text->size() > ignore_file_limit_bytes)
    return without("is larger than " + format_memory_size(ignore_file_limit_bytes));
  // With LF line ends, git's own reading applies: there a lone CR is part of a pattern.
  if (!is_utf16(*text) && text->find('\n') != std::string::npos) {
    if (text->find('\0') != std::string::npos)
      note(Note::Kind::rules, path == "." ? name : path + "/" + name,
           "contains NUL bytes, which cut its rules short. If part of it is UTF-16, save it as "
           "UTF-8");
    return IgnoreList::parse(*text);
  }
  const Result<std::string> decoded = decode_text(*text);
  return decoded.ok() ? IgnoreList::parse(decoded.value())
                      : without("is neither UTF-8 nor valid UTF-16");
}

/// The folder of a work tree that git was asked about. Where git does not tell, the ignore files
/// have the only say, and that is told.
Status Walk::visit_tree(const Folder& folder, Rules rules, GitListing& git) {
  const Status listed = git.wait();
  const std::string path = relative();
  rules.git_begin = path == "." ? 0 : path.size() + 1;
  if (is_implied_)
    if (Status known = leave_out_decrypted(git, rules.git_begin); !known.ok()) return known;
  rules.git = listed.ok() ? &git : nullptr;
  rules.ignored = rules.ignored && listed.ok();
  // That there is no git is told once, and not of each submodule.
  if (!listed.ok() && listed.error().code != Code::not_found &&
      !(listed.error().code == Code::unsupported && std::exchange(no_git_told_, true)))
    note(Note::Kind::rules, path,
         "is staged using only its ignore files, without git's file list: " +
             listed.error().message);
  const std::size_t first_empty = empty_.size();
  const std::size_t git_begin = rules.git_begin;
  Status visited = visit(folder, std::move(rules));
  if (visited.ok() && listed.ok()) drop_ignored(git, git_begin, first_empty);
  return visited;
}

Status Walk::visit(const Folder& folder, Rules rules) {
  if (ancestors_.size() >= depth_limit)
    return Error{Code::too_large, "directories are nested more than " +
                                      std::to_string(depth_limit) + " deep in " + root_ + ", at " +
                                      in_quotes(relative()) +
                                      (rules.all ? "" : ". Exclude them in .gplignore")};
  for (auto [name, stack] :
       {std::pair(".gitignore", &rules.gitignores), std::pair(".gplignore", &rules.gplignores)}) {
    if (!rules.all && holds(folder, name))
      stack->push(names_begin(path_), read_ignore_file(folder.fd.get(), name, relative()));
  }
  ancestors_.emplace_back(folder.status.st_dev, folder.status.st_ino);
  const std::size_t size = path_.size();
  for (const posix::FolderName& name : folder.names) {
    if (name.name == ".git" && !rules.with_git) continue;
    if (name.name.starts_with(partial_prefix) || is_moved_aside(name.name)) continue;
    stopped_ = !rules.all && entries.size() > entry_limit_;
    if (stopped_) break;
    if (size != 0) path_ += '/';
    path_ += name.name;
    Status seen = child(folder, name, rules);
    path_.resize(size);
    if (!seen.ok()) return seen;
  }
  ancestors_.pop_back();
  return success();
}

Status Walk::child(const Folder& parent, const posix::FolderName& name, const Rules& rules) {
  const std::string path = relative();
  const int at = parent.fd.get();
  const unsigned char type = name.type != DT_UNKNOWN ? name.type : type_of(at, name.name);
  const bool is_folder = type == DT_DIR;
  bool ignored = rules.ignored;
  bool brought_back = rules.brought_back;
  if (!rules.all) {
    if (elsewhere_.contains(path)) return success();
    const auto own = rules.gplignores.verdict(path_, is_folder);
    if (own == IgnoreVerdict::exclude) {
      leave_out(is_folder, rules.gplignores.origin(path_, is_folder, ".gplignore"),
                Ignored::Kind::hidden, rules);
      return success();
    }
    if (takes_nothing_ || decrypted_.contains(path) ||
        (is_tracked_only_ && !is_listed(path, is_folder, rules))) {
      leave_out(is_folder, decrypted_.contains(path) ? Ignored::decrypted : Ignored::over_budget,
                Ignored::Kind::unlisted, rules);
      return success();
    }
    brought_back = brought_back || own == IgnoreVerdict::include;
    ignored = ignored || (own != IgnoreVerdict::include &&
                          rules.gitignores.verdict(path_, is_folder) == IgnoreVerdict::exclude);
    // Other rules than those of .gitignore files are git's to know: info/exclude,
    // core.excludesFile. It lists files and links; of folders it will tell what is in them.
    const bool is_listable = type == DT_REG || type == DT_LNK;
    const bool has_to_be_listed = ignored || (rules.git != nullptr && is_listable && !brought_back);
    if (has_to_be_listed && !is_listed(path, is_folder, rules)) {
      const std::string rule = rules.gitignores.origin(path_, is_folder, ".gitignore");
      leave_out(is_folder, ignored && !rule.empty() ? rule : "git (see 'git check-ignore -v')",
                Ignored::Kind::ignored, rules);
      return success();
    }
    if (brought_back) included.insert(path);
    // A pattern that would match other names too does not name the file.
    const bool is_named = own && rules.gplignores.verdict(path_ + '\x01', is_folder) != own;
    if (!is_named && (rules.git == nullptr || !rules.git->is_tracked(path.substr(rules.git_begin))))
      untracked.push_back(path);
  }
  const std::string source = rules.source.empty() ? "" : below(rules.source, name.name);
  if (!is_folder) {
    add(at, name.name, path, source);
    return success();
  }
  Rules inner = rules;
  inner.ignored = ignored;
  inner.brought_back = brought_back;
  inner.source = source;
  return child_folder(at, name.name, inner);
}

void Walk::leave_out(bool is_folder, std::string rule, Ignored::Kind kind, const Rules& rules) {
  left_out.push_back({relative(), is_folder, std::move(rule), kind});
  left_out.back().verdict = [stack = rules.gplignores, top = path_](const std::string& inner,
                                                                    bool is_inner_folder) {
    return stack.verdict(top + inner, is_inner_folder).transform([](IgnoreVerdict verdict) {
      return verdict == IgnoreVerdict::include;
    });
  };
}

/// The folder where the walk stands, by its name in the folder `at`.
Status Walk::child_folder(int at, const std::string& name, const Rules& rules) {
  const std::string path = relative();
  const Result<Folder> read = Folder::read(at, name);
  if (!read) return unopened(read.error(), path);
  const Folder& folder = read.value();
  // A mount can show a folder inside of itself.
  if (std::find(ancestors_.begin(), ancestors_.end(),
                std::pair(folder.status.st_dev, folder.status.st_ino)) != ancestors_.end()) {
    note(Note::Kind::left_out, path, "is a mount of one of its parent directories");
    return success();
  }
  const bool asks_git = rules.git != nullptr && !rules.brought_back;
  const bool is_tree = !rules.all && holds(folder, ".git") && is_work_tree(folder.fd.get(), "");
  const std::size_t before = entries.size() - empty_.size();
  Status visited = success();
  if (is_tree) {
    // One in another is taken if that one lists it.
    if (asks_git && !is_listed(path, true, rules)) return success();
    Rules own;
    own.gplignores = rules.gplignores;
    GitListing git(absolute(), is_tracked_only_);
    visited = visit_tree(folder, std::move(own), git);
  } else {
    visited = visit(folder, rules);
  }
  if (!visited.ok() || path == ".") return visited;
  if (asks_git && !is_tree && entries.size() - empty_.size() == before) {
    if (!rules.git->has_submodule(path.substr(rules.git_begin))) {
      if (rules.ignored) return success();
      empty_.push_back(entries.size());
    } else if (!folder.names.empty()) {
      note(Note::Kind::left_out, path,
           "is a submodule that is not checked out. Run 'git submodule update --init' to include "
           "its files");
    }
  }
  add_folder(folder.status, path, rules.source);
  return success();
}

bool Walk::is_listed(const std::string& path, bool is_folder, const Rules& rules) {
  if (rules.git == nullptr) return false;
  const std::string_view inner = std::string_view(path).substr(rules.git_begin);
  return is_folder ? rules.git->has_folder(inner) : rules.git->has(inner);
}

/// Of the folders of a work tree in which nothing is taken those go that are ignored themselves.
void Walk::drop_ignored(const GitListing& git, std::size_t git_begin, std::size_t first_empty) {
  if (empty_.size() == first_empty) return;
  const std::string tree = entries[empty_.back()].path.substr(0, git_begin);
  std::vector<std::string> asked;
  for (; empty_.size() > first_empty; empty_.pop_back())
    asked.push_back(entries[empty_.back()].path.substr(git_begin));
  const Result<std::vector<std::string>> ignored = git.ignored(asked);
  std::set<std::string> gone;
  if (ignored.ok())
    for (const std::string& folder : ignored.value()) gone.insert(tree + folder);
  if (gone.empty()) return;
  std::erase_if(entries, [&](const Entry& entry) {
    return entry.type == EntryType::directory && gone.contains(entry.path);
  });
  std::erase_if(notes, [&](const Note& note) {
    for (std::size_t end = note.path.size(); end != std::string::npos && end > 0;
         end = note.path.rfind('/', end - 1))
      if (gone.contains(note.path.substr(0, end))) return true;
    return false;
  });
}

/// What is not a folder: an entry, or a note when it cannot be taken along.
void Walk::add(int folder, const std::string& name, std::string path, std::string source) {
  struct stat status{};
  if (::fstatat(folder, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) {
    if (errno != ENOENT)
      note(Note::Kind::left_out, std::move(path),
           "cannot be accessed: " + posix::errno_text(errno));
    return;
  }
  if (const char* kind = special_kind(status.st_mode))
    return note(Note::Kind::left_out, std::move(path), kind);
  if (is_placeholder(status))
    return left_out.push_back(
        {std::move(path), false, "the job that runs gpl", Ignored::Kind::unlisted});
  Entry entry = entry_of(std::move(path), status);
  entry.source = std::move(source);
  if (entry.type == EntryType::directory) return;  // it has become one
  if (entry.type == EntryType::symlink) {
    auto target = read_link(folder, name.c_str());
    if (!target) return;
    entry.link_target = std::move(*target);
  } else if (!readable(folder, name, status)) {
    return note(Note::Kind::left_out, std::move(entry.path), "is not readable");
  }
  // A large tree skips several doublings. Capacity that is never touched costs no memory.
  constexpr std::size_t many_entries = 1024;
  if (entries.size() >= many_entries) entries.reserve(64 * many_entries);
  entries.push_back(std::move(entry));
}

void Walk::add_folder(const struct stat& status, std::string path, std::string source) {
  entries.push_back(entry_of(std::move(path), status));
  entries.back().source = std::move(source);
}

/// Mostly the mode tells; the system is asked only where it does not.
bool Walk::readable(int folder, const std::string& name, const struct stat& status) const {
  constexpr mode_t all_read = S_IRUSR | S_IRGRP | S_IROTH;
  if ((status.st_mode & all_read) == all_read) return true;
  if (status.st_uid == user_ && (status.st_mode & S_IRUSR) != 0) return true;
  return ::faccessat(folder, name.c_str(), R_OK, AT_EACCESS) == 0 || errno == ENOENT;
}

/// What to do about a folder that could not be opened: nothing when it is gone, a note when it is
/// closed to us; an Error when nothing can be opened any more.
Status Walk::unopened(const Error& error, const std::string& path) {
  if (error.code == Code::not_found) return success();
  if (error.code == Code::denied) {
    note(Note::Kind::left_out, path, "is not readable");
    return success();
  }
  return Error{error.code, "cannot read " + in_quotes(path) + ": " + error.message +
                               ". Exclude the directory in .gplignore, or pass --no-stage"};
}

}  // namespace gpl::artifact
