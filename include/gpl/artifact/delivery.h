#pragma once

#include <string>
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
struct Delivered {
  std::vector<Entry> done;
  std::vector<Undelivered> failed;
  std::vector<std::pair<std::string, std::string>> spared = {};  ///< paths, and what is beside them
};

/// A file that was changed since then is not replaced by another content: that gets its name and
/// `suffix`.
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

  /// Whether the local file at `path` counts as changed by the user.
  bool protects(const std::string& path, const Entry& local) const;
};

/// Writes `entries`, files and links of the folder `from`, to the same paths below the folder `to`,
/// making folders as needed and replacing files that are there, each in one step. Never writes
/// outside `to`, unless `sparing.links` allows a link that leads out. With `Durability::synced`,
/// the delivered files survive a power loss, and a moved file is never lost by one.
Result<Delivered> deliver(const std::string& from, const std::vector<Entry>& entries,
                          const std::string& to, Handover handover, const Sparing& sparing = {},
                          posix::Durability durability = posix::Durability::synced,
                          NameCheck name_check = NameCheck::needed);

}  // namespace gpl::artifact
