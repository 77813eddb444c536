#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "peer/execution/input_fetch.h"
#include "peer/storage/manifest_fetch.h"

namespace gpl::peer {

/// Says which files of --each-file a task has. It fetches their manifest once for each job, and
/// none of their content. Used on the loop's thread.
class TaskFiles {
 public:
  struct Index {
    artifact::Manifest files;
    std::string lines;  ///< encoded
    PeerId holder;      ///< has all the files

    SelectedInput files_of(TaskId task) const;
  };
  /// Code::busy: no peer has sent the manifest.
  using Done = std::function<void(const Result<std::shared_ptr<const Index>>&)>;

  TaskFiles(const InputFetch::Dependencies& deps, ClusterEvents& events);

  /// Requires the job's own tree to be pinned. `done` may be called within the call.
  void find(const JobRecord& job, Done done);

 private:
  struct Search {
    std::shared_ptr<const JobDescription> job;
    std::deque<PeerId> holders;
    std::vector<Done> waiters;
    std::optional<ManifestFetch> fetch;
  };

  void ask_next(JobId job);
  void decode(JobId job, PeerId holder, artifact::EncodedTree manifest);
  void finish(JobId job, const Result<std::shared_ptr<const Index>>& index);

  InputFetch::Dependencies deps_;
  std::map<JobId, Search> searches_;
  std::map<JobId, std::shared_ptr<const Index>> known_;
  Ticket ticket_;
};

}  // namespace gpl::peer
