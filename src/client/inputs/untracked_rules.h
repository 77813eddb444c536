#pragma once

#include <map>
#include <set>
#include <string>

#include "client/inputs/file_kinds.h"
#include "gpl/artifact/selection.h"
#include "gpl/client/delivered_files.h"
#include "gpl/core/job.h"

namespace gpl::client {

/// The rules for untracked files, whether or not git ignores them.
class UntrackedRules {
 public:
  /// The job must outlive this object.
  explicit UntrackedRules(const JobDescription& job);

  bool is_private() const { return static_cast<bool>(*job_.requirement.shell); }
  bool is_secret(const std::string& source, const artifact::Entry& file) {
    return !is_private() && credentials_.is_credential(source, file);
  }
  /// A sweep must not resume from the results of a single run. Notes the directory of such a file.
  bool is_stale(const artifact::Entry& file);
  bool had_stale_file(const std::string& directory) const { return emptied_.contains(directory); }
  DeliveredFiles& delivered() { return delivered_; }

  /// Moves the entries that these rules exclude to Selection::ignored.
  void apply(artifact::Selection& selection);

 private:
  /// Returns the directory of a task's results at or above this one, or "".
  std::string task_directory_of(std::string_view directory);

  const JobDescription& job_;
  std::string program_;  ///< only of a job with several tasks
  DeliveredFiles delivered_;
  CredentialFinder credentials_;
  std::set<std::string, std::less<>> emptied_;
  std::map<std::string, bool> is_of_task_;
};

}  // namespace gpl::client
