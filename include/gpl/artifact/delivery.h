#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/destination_links.h"
#include "gpl/artifact/entry.h"
#include "gpl/core/result.h"
#include "gpl/posix/file.h"

namespace gpl::artifact {

/// Whether delivered files stay where they were, too.
enum class Handover { copy, move };

/// Whether to refuse entries whose names collide in the target (see CollisionGuard). An empty
/// target on the source's file system needs no check.
enum class NameCheck { needed, skipped };

/// What became of each entry. An undelivered one is still where it was.
struct Undelivered {
  Entry entry;
  std::string reason;           ///< follows the path in a sentence: "cannot be written: ..."
  bool is_behind_link = false;  ///< LinkRules did not allow it
};
/// An entry that the WriteGate or the ParentRules left out.
struct Withheld {
  enum class Cause { git, outside, exists };
  Entry entry;
  std::string pattern;  ///< selects it in `gpl get`, with the others that have the same cause
  Cause cause = Cause::git;
};
struct Delivered {
  std::vector<Entry> done;
  std::vector<Undelivered> failed;
  std::vector<std::pair<std::string, std::string>> spared = {};  ///< paths, and what is beside them
  std::vector<Withheld> withheld = {};
  std::vector<std::string> moved_aside = {};  ///< the new paths of local files: see Sparing
};

/// The settings of a WriteGate.
struct GateRules {
  std::vector<std::string> typed_patterns = {};  ///< never a default, or text from a peer
  bool has_task_directories = false;  ///< patterns do not include the first name of a path
  /// More files will follow. Half of a new repository would by then count as an existing one.
  bool postpones_repositories = false;
  bool is_private_target = false;         ///< a temporary directory of gpl's own
  std::set<std::string> kept_paths = {};  ///< existing files that must not change
};

/// Restricts downloads above the target directory. Patterns from the command line are exempt.
struct ParentRules {
  /// How many levels belong to the project. LinkRules::own_patterns count there.
  std::size_t project_levels = 0;
  bool creates = false;                  ///< other files of the project
  bool replaces = false;                 ///< those files, if they exist
  bool encloses = false;                 ///< every file goes to its `enclosed_path` instead
  std::set<std::string> downloads = {};  ///< the stamps of earlier ones, which may be replaced
};
/// Identifies a file until anything about it changes.
inline std::string download_stamp(const struct stat& status) {
  return std::to_string(status.st_ino) + " " + std::to_string(posix::ctime_ns(status));
}

/// A file that was changed since then is not replaced by another content: that gets its name and
/// `suffix`. An older file that the job never had is moved aside.
struct Sparing {
  Instant since;
  std::string suffix;  ///< "": all is replaced

  /// A time of modification in the same second that tells a file which was brought from a job that
  /// still ran: who changes it gives it another, and until then it is replaced.
  std::int64_t provisional(std::int64_t mtime_ns) const;
  bool is_provisional = false;  ///< what is delivered now gets that time
  LinkRules links = {};
  /// Sorted paths that the job received after `since`, and that have not changed here afterwards.
  std::vector<std::string> replaceable = {};
  /// A file that is a prefix of its new version is extended instead of replaced (ExtendableFile).
  bool extends = false;
  Instant replaceable_at = {};  ///< a later change protects a path in `replaceable` again
  /// A version of the job's file that was downloaded after this time is not replaced by an older
  /// one.
  Instant keeps_newer_since = since;
  GateRules gate = {};
  ParentRules parents = {};
  bool replaces_unknown = false;  ///< nothing is moved aside
  /// Whether the job received this file below `directory`, or gpl delivered it. Without the
  /// function, nothing is moved aside.
  std::function<bool(const std::string& directory, const Entry& local)> is_known = {};

  /// Whether the local file at `path` counts as changed by the user.
  bool protects(const std::string& path, const Entry& local) const;
};

/// Gives the file `path` in the open `directory` the second name `path + suffix`, followed by a
/// number if that name is taken. Renames it where hard links are impossible. Returns the new path.
Result<std::string> set_aside(int directory, const std::string& path, const std::string& suffix);

/// Whether a download has moved a local file to this name. Such a file is never staged, because no
/// ignore rule for its former name covers it.
bool is_moved_aside(std::string_view name);

/// Sets the mode and modification time of an open file. It is no error if the file system refuses
/// them, as an SMB share of another user does.
Status set_attributes(int file, std::uint32_t mode, std::int64_t mtime_ns);

/// Whether both paths are regular files with the same bytes, or links with the same target.
bool has_same_content(const std::string& one, const std::string& other);

/// Writes `entries`, files and links of the folder `from`, to the same paths below the folder `to`,
/// making folders as needed and replacing files that are there, each in one step. Never writes
/// outside `to`, unless `sparing.links` allows a link that leads out. With `Durability::synced`,
/// the delivered files survive a power loss, and a moved file is never lost by one. A client must
/// pass the entries through a WriteGate first.
Result<Delivered> deliver(const std::string& from, const std::vector<Entry>& entries,
                          const std::string& to, Handover handover, const Sparing& sparing = {},
                          posix::Durability durability = posix::Durability::synced,
                          NameCheck name_check = NameCheck::needed);

}  // namespace gpl::artifact
