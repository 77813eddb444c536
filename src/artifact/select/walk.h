#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include <cstddef>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "artifact/select/ignore.h"
#include "gpl/artifact/entry.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/git_listing.h"
#include "gpl/artifact/selection.h"

namespace gpl::artifact {

/// One thing that --data names.
struct AlwaysTarget {
  std::string path;    ///< relative to the root, without links on the way; "": the root itself
  std::string source;  ///< absolute, when the content lies outside of the root; else empty
  bool has_parents = false;  ///< they are taken already
};

/// Gathers what is taken along: what the ignore rules leave, and what --data names. One fstatat a
/// file; nothing is opened but folders and ignore files.
class Walk {
 public:
  /// `root` is real and absolute. `elsewhere`: paths relative to it that `take_by_rules` passes
  /// over. After `entry_limit` entries that stops. The references must outlive the walk.
  Walk(const std::string& root, const std::set<std::string>& elsewhere, std::size_t entry_limit)
      : root_(root), elsewhere_(elsewhere), entry_limit_(entry_limit) {}

  /// By git's rules, where there is a work tree, and those of .gplignore.
  Status take_by_rules(const SelectionOptions& options);
  bool stopped() const { return stopped_; }
  /// With everything below it, whatever the rules say, and the folders on the way to it.
  Status take(const AlwaysTarget& target);

  void note(Note::Kind kind, std::string path, std::string reason) {
    notes.push_back({kind, std::move(path), std::move(reason)});
  }

  std::vector<Entry> entries;
  std::vector<Note> notes;
  std::vector<Ignored> left_out;
  std::vector<std::string> untracked;
  std::set<std::string> included;  ///< by a `!` in .gplignore

 private:
  /// What holds in the folder where the walk stands.
  struct Rules {
    bool all = false;       ///< no rules: all is taken,
    bool with_git = false;  ///< also what is named .git
    std::string source;     ///< as of AlwaysTarget
    IgnoreStack gplignores;
    IgnoreStack gitignores;
    const GitListing* git = nullptr;  ///< of the work tree, where git tells
    std::size_t git_begin = 0;        ///< where in a path below the root its names begin
    bool ignored = false;             ///< only what git lists is taken
    bool brought_back = false;        ///< by .gplignore: what no file ignores is taken
  };

  bool enter_parents(std::size_t git_levels, std::size_t project_levels, Rules& rules);
  Status leave_out_decrypted(GitListing& git, std::size_t git_begin);
  IgnoreList read_ignore_file(int folder, const char* name, const std::string& path);
  Status visit_tree(const Folder& folder, Rules rules, GitListing& git);
  Status visit(const Folder& folder, Rules rules);
  Status child(const Folder& parent, const posix::FolderName& name, const Rules& rules);
  Status child_folder(int at, const std::string& name, const Rules& rules);
  static bool is_listed(const std::string& path, bool is_folder, const Rules& rules);
  void drop_ignored(const GitListing& git, std::size_t git_begin, std::size_t first_empty);
  void add(int folder, const std::string& name, std::string path, std::string source);
  void leave_out(bool is_folder, std::string rule, Ignored::Kind kind, const Rules& rules);
  void add_folder(const struct stat& status, std::string path, std::string source);
  bool readable(int folder, const std::string& name, const struct stat& status) const;
  Status unopened(const Error& error, const std::string& path);
  std::string relative() const;
  std::string absolute() const;

  const std::string& root_;
  const std::set<std::string>& elsewhere_;
  std::size_t entry_limit_;
  std::string path_;            ///< of where the walk is, from the work tree's top
  std::size_t root_begin_ = 0;  ///< where in it the names below the root begin
  std::vector<std::pair<dev_t, ino_t>> ancestors_;
  std::vector<std::size_t> empty_;  ///< entries: folders in which nothing is taken
  uid_t user_ = ::geteuid();
  std::set<std::string> decrypted_;
  bool is_implied_ = false;
  bool is_tracked_only_ = false;
  bool takes_nothing_ = false;
  bool no_git_told_ = false;
  bool stopped_ = false;
};

}  // namespace gpl::artifact
