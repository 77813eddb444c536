#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>

#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"
#include "peer/results/copy_store.h"
#include "peer/results/result_copy.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// Copies of output files. The attempts of a job that come from one source are fetched together,
/// and each job has one transfer at a time.
class FileCopies : public CopyStore {
 public:
  struct Dependencies {
    ResultCopy::Dependencies copy;
    const LocalAttempts& attempts;
    const ReplicatedState& replicated;
  };

  FileCopies(const Dependencies& dependencies, ClusterEvents& events);

  Holding holding(const CopyItem& item, TaskId task) const override;
  bool is_saturated() const override;
  void fetch(const CopyItem& item, TaskId task, PeerId source) override;
  void cancel(JobId job) override;

  /// Applies the report to the copies that are being made, once they are complete.
  void record_use(const wire::ForgetFiles& report);

 private:
  struct Route {
    JobId job;
    CopyKind kind = CopyKind::files;
    PeerId worker;
    PeerId source;
    friend auto operator<=>(const Route&, const Route&) = default;
  };
  struct Transfer {
    Route route;
    std::set<Fence> attempts;
    std::unique_ptr<ResultCopy> copy;
  };

  void start_transfers();
  void finished(JobId job, const Status& status);
  void remove_copies(JobId job);

  Dependencies deps_;
  std::map<Route, std::set<Fence>> waiting_;
  std::map<JobId, Transfer> transfers_;
  std::set<Fence> arriving_;  ///< waiting, or in a transfer
  std::multimap<JobId, wire::ForgetFiles> pending_uses_;
  posix::Timer next_start_;
  Ticket ticket_;
};

}  // namespace gpl::peer
