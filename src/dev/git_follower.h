#pragma once

#include <map>
#include <set>
#include <string>

#include "dev/session_repository.h"
#include "gpl/artifact/selection.h"
#include "gpl/dev/sync_record.h"

namespace gpl::dev {

/// Decides when the repositories of a session follow the local ones. Selections are in stored form.
class GitFollower {
 public:
  /// The arguments must outlive it.
  GitFollower(const JobSpec& spec, const SyncRecord& record);

  /// Records the commits and branches that a new session has received.
  Status record_submitted(const artifact::Selection& selection);
  /// Reads each local HEAD. Returns true if one has changed since the last call, in which case
  /// `selection` may be older than that change.
  bool read_heads(const artifact::Selection& selection);
  /// Applies those that the session has not followed yet, and reports problems. After a problem, it
  /// tries again only with `retries`.
  void follow(const artifact::Selection& selection, SyncSender& sender, bool retries,
              const client::Voice& voice);
  /// These change whenever a HEAD does, unless reflogs are turned off.
  const std::set<std::string>& reflog_directories() const { return reflog_directories_; }

 private:
  /// By the relative path of the work tree: "", "../" or "vendor/library/".
  using Heads = std::map<std::string, GitHead>;

  Result<artifact::Selection> add_git_copies(artifact::Selection selection) const;
  Status save() const;

  const JobSpec& spec_;
  const SyncRecord& record_;
  std::string submitted_commit_;  ///< empty if the session has no repository
  std::string top_;
  bool is_supported_ = false;
  Heads local_;
  Heads followed_;
  std::set<std::string> reflog_directories_;
  std::map<std::string, std::string> problems_;
};

}  // namespace gpl::dev
