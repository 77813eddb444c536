#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/time.h"
#include "gpl/peer/device_health.h"
#include "gpl/peer/offer.h"
#include "gpl/wire/client_message.h"
#include "peer/clients/status/job_filter.h"

/// What `gpl doctor` is told by a running peer.
namespace gpl::peer {

/// `of_keeper`: the keeper's version, or nothing while it is not connected.
wire::HealthRow keeper_row(const std::optional<std::string>& of_keeper);
/// `fault`: why the log in this folder takes no more; "": it does.
wire::HealthRow log_row(const std::string& folder, const std::string& fault);
/// `probed`: what there is, before the limits.
wire::HealthRow memory_row(const PeerOffer& probed, const Lending& lending);

// A job as it is told to clients, out of the cluster's state.

/// An empty function stands for: nothing is known.
struct ListingContext {
  std::function<std::string(const JobRecord&)> name_of;  ///< the name of its submitter
  std::function<wire::JobNotes(JobId)> notes_of;
  const JobDescription* whole = nullptr;  ///< of the job that is summarised: it is told in detail
};

/// Requires a known job. Its state in one word: `running` when any attempt runs, `starting` when
/// one is placed, `held`, `blocked`, `queued`, `ended`. Where it stands in the queue is left open.
wire::JobSummary summarise(const ClusterState& state, JobId job, const ListingContext& context,
                           Instant now);
/// Tells those of them that are queued their places, up to `most_places_counted`.
void tell_positions(const ClusterState& state, std::vector<wire::JobSummary>& jobs, Instant now);

// What `gpl status` is told, out of the cluster's state.

/// Finds the jobs that queries mean, a step at a time. A range means whatever jobs there are with
/// these ids, of anyone; the others the asker's own unless `everyone`.
class Selection {
 public:
  Selection(const ClusterState& state, std::vector<wire::JobQuery> queries, Submitter asker,
            std::set<Submitter> other_logins = {});
  /// Call it before the first step. `reads_all`: the client may read other people's jobs.
  void narrow(wire::JobFilter filter, UserOf user_of, bool reads_all = false);
  /// Looks at `jobs_a_step` jobs at most. Whether there is more to do.
  bool step(const ClusterState& state);
  std::set<JobId>& found() { return found_; }

 private:
  std::vector<wire::JobQuery> left_;  ///< each with the ids that it has yet to look at
  Submitter asker_;
  std::set<Submitter> other_logins_;
  wire::JobFilter filter_;
  UserOf user_of_;
  bool reads_all_ = false;
  std::set<JobId> found_;
};

inline constexpr std::size_t most_active_listed = 200;
inline constexpr std::size_t most_ended_listed = 10;

/// The jobs in `cluster_status` that may have output files: those with attempts, and the ended
/// ones.
std::vector<JobId> jobs_with_results_in_status(const ClusterState& state);

/// The cluster on one screen: peers by name; of the active jobs those with attempts by id, then the
/// queue in its order, then what is held or blocked, `most_active_listed` in all; the most recent
/// ends, newest first. It looks at little more than it shows. What the consensus knows is
/// left open.
wire::ClusterStatus cluster_status(const ClusterState& state, const ListingContext& context,
                                   Instant now);

}  // namespace gpl::peer
