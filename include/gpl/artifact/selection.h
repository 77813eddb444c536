#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/core/result.h"

namespace gpl::artifact {

class GitListing;

struct SelectionOptions {
  /// Paths (--data) that are taken with everything below them, whatever the rules say; relative to
  /// the root, or absolute and in it; "." is all of it. A `.git` is left out there too, unless the
  /// path names it or lies inside it. A symbolic link is kept, and what it leads to is taken too;
  /// one that leads out of the root is replaced by a copy of what it leads to (Entry::source).
  std::vector<std::string> always;
  bool only_always = false;  ///< nothing else: for $HOME and /
  /// Over these, select fails. What `always` names does not count: who names it insists.
  std::uint64_t max_bytes = std::uint64_t{1} << 30U;  ///< sum of Entry::disk_bytes
  std::uint64_t max_files = 100'000;                  ///< files and links
  /// Of the root, from GitListing::begin: git then works before `select` is called, too. If it has
  /// only tracked files, the rules select no others.
  std::shared_ptr<GitListing> listing;
  bool takes_nothing = false;  ///< but lists it all as Selection::ignored
  /// Relative to the root: left out unless `always` names them.
  std::vector<std::string> never;
  /// The .gplignore files of this many parent directories apply too.
  std::size_t project_levels = 0;
  /// The user did not choose the root: those files can exclude it, and decrypted files stay behind.
  bool is_implied = false;
  /// Files that do not count against the limits. It is called only if all files together exceed
  /// them.
  std::function<bool(const Entry&)> is_exempt = {};
};

/// Something that a person must know about the selection.
struct Note {
  enum class Kind {
    left_out,  ///< the path is not taken: a socket, a folder that may not be read...
    changed,   ///< the file was written to while it was taken
    link,      ///< a link is taken, but will not lead where it leads here
    rules,  ///< ignore rules or a repository could not be read, so more or less is taken than git
            ///< would say
  };
  Kind kind;
  std::string path;    ///< relative to the root, "." for the root; of rules also absolute
  std::string reason;  ///< follows the path in a sentence: "is a socket"
  friend bool operator==(const Note&, const Note&) = default;
};

/// A file, or a folder with all in it, that a rule leaves out.
struct Ignored {
  std::string path;
  bool is_folder = false;
  std::string rule;  ///< ".gitignore line 3"
  enum class Kind : std::uint8_t {
    ignored,   ///< by git
    hidden,    ///< by .gplignore or by gpl: the job does not see it
    unlisted,  ///< git does not ignore it, so git in the job may list it
  };
  Kind kind = Kind::ignored;
  /// What .gplignore says of a path below it: true for `!`, and false for an exclusion.
  std::function<std::optional<bool>(const std::string& below, bool is_folder)> verdict = {};

  static constexpr const char* over_budget = "the limit for the project's other files";
  static constexpr const char* decrypted = "gpl, because git may decrypt it";
};

struct Selection {
  std::vector<Entry> entries;  ///< by path bytes, each path once; a path's folders are entries too
  std::vector<Note> notes;     ///< by path
  std::uint64_t files = 0;     ///< files and links
  std::uint64_t bytes =
      0;  ///< sum of Entry::disk_bytes: holes of sparse files cost nothing to copy
  std::vector<Ignored> ignored = {};  ///< by path
  /// The real paths of the Python packages above the root that are selected in their places.
  std::vector<std::string> packages = {};
  /// The entries that git does not track, and that nobody has named.
  std::vector<std::string> untracked = {};
};

/// What `gpl run` takes along of the directory `root`; opens folders and ignore files, and no other
/// file.
///
/// In a git work tree (root is its top or lies below): the set of `git ls-files -co
/// --exclude-standard` in root, as its files are on disk: tracked files, and untracked ones that no
/// rule ignores; of submodules and nested work trees by their own rules. Elsewhere, and with a note
/// where git is not installed or refuses the folder: what the .gitignore files from root downward
/// leave. .gplignore files come on top (ignore.h). `.git` is
/// left out. Folders are taken when they hold something that is, or are not ignored themselves.
/// Symbolic links are never followed. A file that vanishes meanwhile is not taken.
///
/// Errors: not_found and invalid for root and `always`; too_large with the largest folders; io.
Result<Selection> select(const std::string& root, const SelectionOptions& options);

/// Whether the link leads to one of the sorted `entries` in a copy of them.
bool leads_to_entry(const std::vector<Entry>& entries, const std::string& link);

}  // namespace gpl::artifact
