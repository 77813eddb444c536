#pragma once

#include <optional>
#include <vector>

#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/pool.h"
#include "peer/work/job_ages.h"

namespace gpl::peer {

struct Parts;

/// What a peer lets go of as time passes: jobs that ended long ago, what they made and nobody
/// fetched, secrets, and content that nothing needs.
class Housekeeping {
 public:
  explicit Housekeeping(Parts& parts);

  /// Has what is many pruned at once, and room made on a full disk; all else goes by the hour.
  void look();
  /// Of jobs that have ended, or were never submitted: a Submit may be on its way. Requires the
  /// state.
  void drop_old_secrets();

 private:
  void each_hour();
  void prune();
  void spare_kept(PeerId peer, const Result<wire::Answer>& said);
  void propose_pruning();

  Parts& parts_;
  JobAges ages_;
  ClusterState::Ends::value_type pruned_to_;
  /// Jobs that are about to be pruned.
  struct Pruning {
    std::vector<JobId> jobs;
    ClusterState::Ends::value_type from;
    std::size_t awaited = 0;  ///< peers that have not said of which they keep files
  };
  std::optional<Pruning> pruning_;
  posix::Timer next_hour_;
  posix::Timer made_room_;
  posix::Timer tidied_;
  Ticket ticket_;
};

}  // namespace gpl::peer
