#pragma once

#include <atomic>
#include <functional>
#include <optional>

#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"
#include "gpl/peer/offer.h"
#include "gpl/posix/loop.h"
#include "gpl/probe/configuration.h"
#include "peer/pool.h"

namespace gpl::peer {

struct Parts;

/// What this machine lends to the cluster: looked at now and then, limited by its owner's word, the
/// hour and the disk, and told to the keeper and the cluster.
class Lender {
 public:
  /// `looked`: told once, when it is known what there is.
  Lender(Parts& parts, probe::Configuration configuration, Lending lending,
         std::function<void()> looked);
  /// Looks no more: the pool is about to end, which this has to outlive.
  void end() { ends_ = true; }

  /// Looks at the machine from now on.
  void start();
  /// To a keeper that has just been connected, say.
  void tell();
  /// Every few seconds: the owner's hours may have begun, the disk be full.
  void look();

  /// It is offered from now on, although it lies where nobody looks by itself.
  void add_environment(PythonEnvironment environment);

  Status set_draining(bool draining);
  bool is_draining() const;
  std::optional<Moment> disk_full_since() const { return disk_full_since_; }
  /// Nothing new is taken, or again: the peer leaves its cluster.
  void set_leaving(bool leaving);
  bool is_leaving() const { return leaving_; }

  /// All of the machine, and what of it is lent: nothing before it was looked at.
  const std::optional<PeerOffer>& probed() const { return probed_; }
  const std::optional<PeerOffer>& offered() const { return offered_; }
  const Lending& lending() const { return lending_; }

 private:
  void probed_as(PeerOffer offer);
  void look_at_environments();
  PeerOffer offer_now() const;

  Parts& parts_;
  probe::Configuration configuration_;
  Lending lending_;
  std::function<void()> looked_;
  std::optional<PeerOffer> probed_;
  std::optional<PeerOffer> offered_;
  bool probing_ = false;
  bool stamping_ = false;
  std::int64_t stamp_ = 0;  ///< of the environments, when they were read
  std::optional<Moment> disk_full_since_;
  bool leaving_ = false;
  std::atomic<bool> ends_ = false;  ///< the pool's threads are waited for
  posix::Timer again_;
  Ticket ticket_;
};

}  // namespace gpl::peer
