#pragma once

#include <functional>
#include <map>
#include <string>

#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/execution.h"
#include "peer/storage/storage.h"

namespace gpl::peer {

/// Deletes a job's files on this peer, for `gpl forget`. While an unfinished job takes an input
/// from it, the deletion is postponed. An empty file `STATE/forget/JOB` or `JOB.everything` then
/// carries it across restarts. Used on the loop's thread.
class JobDeletion {
 public:
  using Done = std::function<void(const Status&)>;

  JobDeletion(const LocalPeer& local, Cluster& cluster, Storage& storage, ResultStore& results,
              Execution& execution);
  JobDeletion(const JobDeletion&) = delete;
  JobDeletion& operator=(const JobDeletion&) = delete;

  /// Calls `done` once the files are deleted or the postponement is on disk. Returns false, without
  /// calling it, while the job's files on this peer are not yet known.
  bool request(const wire::ForgetJob& request, Done done);

 private:
  struct Postponed {
    bool everything = false;
    JobId consumer;  ///< no earlier job needs the files
  };

  bool knows_all_jobs() const;
  JobId find_consumer(JobId producer, JobId first) const;
  bool remove(const wire::ForgetJob& request, Done done);
  void release_trees(const wire::ForgetJob& request, const Done& done);
  void erase_copies(const Done& done);
  void resume_postponed();
  std::string directory() const { return local_.state_folder + "/forget"; }

  const LocalPeer& local_;
  Cluster& cluster_;
  Storage& storage_;
  ResultStore& results_;
  Execution& execution_;
  std::map<JobId, Postponed> postponed_;
  Ticket ticket_;
};

}  // namespace gpl::peer
