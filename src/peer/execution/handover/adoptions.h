#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"
#include "peer/results/mirrors.h"
#include "peer/results/output_copies.h"
#include "peer/results/result_copy.h"

namespace gpl::peer {

/// Serves the HandOver requests of ephemeral workers: fetches the output with OutputCopies and the
/// files with ResultCopy, and keeps both as originals. Used on the loop's thread.
class Adoptions {
 public:
  struct Dependencies {
    const LocalPeer& local;
    ReplicatedState& replicated;
    const DiskReserve& disk;
    const Mirrors& mirrors;
    OutputCopies& output;
    ResultStore& results;
    ResultDownload::Dependencies download;
  };
  using Done = std::function<void(const Status&)>;

  Adoptions(const Dependencies& dependencies, ClusterEvents& events);

  /// Requires that the attempts are assigned to `worker`. Those that are already here are not
  /// fetched again. `done` succeeds once all are durable, and may be called within the call. It is
  /// dropped if the worker disconnects, loses the attempts, or sends another request for the job.
  void adopt(PeerId worker, const wire::HandOver& request, Done done);

 private:
  using Key = std::pair<PeerId, JobId>;
  struct Adoption {
    Fence first;
    std::set<Fence> awaited_output;
    std::unique_ptr<ResultCopy> files;  ///< while they are being fetched
    Status status = success();
    Done done;
  };

  Status check_room_for_output(const wire::HandOver& request) const;
  void output_ended(const MirrorSubject& subject, const Status& status);
  void drop_unassigned();
  void conclude_if_ready(const Key& key);

  Dependencies deps_;
  std::map<Key, Adoption> adoptions_;
  Ticket ticket_;
};

}  // namespace gpl::peer
