#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "gpl/config/configuration.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"
#include "gpl/peer/offer.h"
#include "gpl/posix/loop.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/gpus/live_cards.h"
#include "peer/execution/isolation_watch.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/neighbours.h"
#include "peer/execution/path_checker.h"
#include "peer/execution/runtime_checks.h"
#include "peer/storage/data_sets.h"

namespace gpl::peer {

/// What this machine lends to the cluster: looked at now and then, limited by its owner's word, the
/// hour and the disk, and told to the keeper and the cluster.
class Lender {
 public:
  struct Dependencies {
    const LocalPeer& local;
    const PeerLinks& links;
    Pool& pool;
    DiskReserve& disk;
    DataSets& data;
    KeeperLink& keeper;
    Neighbours& neighbours;
    const ReplicatedState& replicated;
    LiveCards& cards;
    std::function<void(const PeerOffer&)> offer_changed;
  };

  /// `looked`: told once, when it is known what there is.
  Lender(Dependencies deps, ClusterEvents& events, config::Configuration configuration,
         Lending lending, std::function<void()> looked);
  Lender(const Lender&) = delete;
  Lender& operator=(const Lender&) = delete;

  /// Looks at the machine from now on.
  void start();
  /// To a keeper that has just been connected, say.
  void tell();
  /// Every few seconds: the owner's hours may have begun, the disk be full.
  void look();

  /// Offers an environment that the search does not find by itself, also after a restart.
  /// `saved` is called from the loop.
  void add_environment(PythonEnvironment environment, std::function<void()> saved);

  /// `done` is called from the loop, once the change is durable.
  void set_draining(bool draining, std::function<void(const Status&)> done);
  bool is_draining() const;
  /// Replaces the deadline of an offered card, or of the machine (""). The change applies at once,
  /// even if it cannot be stored. `done` may be called before this returns.
  void set_deadline(const std::string& device, std::optional<DrainDeadline> deadline,
                    std::function<void(const Status&)> done);
  std::optional<Moment> disk_full_since() const { return disk_full_since_; }
  /// The peer accepts no work or results until each `begin_leaving` has had its `end_leaving`.
  void begin_leaving();
  void end_leaving();
  /// Closes the offer for the rest of this process's life.
  void shut_down();
  /// Call it before `start`.
  void set_ephemeral(const EphemeralOffer& offer) { ephemeral_ = offer; }
  bool is_leaving() const { return leave_requests_ > 0; }

  /// All of the machine, and what of it is lent: nothing before it was looked at.
  const std::optional<PeerOffer>& probed() const { return probed_; }
  bool hides_other_gpus() const {
    return configuration_.hide_other_gpus.value_or(
        config::is_system_state(deps_.local.state_folder));
  }
  const std::optional<PeerOffer>& offered() const { return offered_; }
  const Lending& lending() const { return lending_; }
  /// Nothing unless the worker isolates its jobs.
  const std::optional<IsolationWatch>& isolation() const { return isolation_; }
  const RuntimeChecks& runtimes() const { return runtimes_; }

 private:
  void probe_machine();
  void compose();
  void look_at_environments();
  void remember_environment(const std::string& root);
  PeerOffer offer_now() const;

  Dependencies deps_;
  Strand files_{deps_.pool};
  config::Configuration configuration_;
  std::vector<std::string> added_roots_;  ///< of `add_environment`, oldest first
  Lending lending_;
  std::vector<DrainDeadline> deadlines_;  ///< also of places that were resumed since
  std::function<void()> looked_;
  RuntimeChecks runtimes_{deps_.local.loop, deps_.pool, [this] { compose(); }};
  PathChecker paths_{deps_.local.loop, [this] { tell(); }};
  std::optional<PeerOffer> machine_;  ///< without its cards
  std::vector<EnvironmentVariable> job_variables_;
  std::optional<PeerOffer> probed_;
  std::optional<PeerOffer> offered_;
  Boxed<EphemeralOffer> ephemeral_;
  std::optional<IsolationWatch> isolation_;
  bool probing_ = false;
  bool stamping_ = false;
  std::int64_t stamp_ = 0;  ///< of the environments, when they were read
  std::optional<Moment> disk_full_since_;
  int leave_requests_ = 0;
  bool is_shutting_down_ = false;
  bool are_limits_checked_ = false;
  bool are_cards_overdue_ = false;
  posix::Timer cards_overdue_;
  posix::Timer again_;
  Ticket ticket_;
};

}  // namespace gpl::peer
