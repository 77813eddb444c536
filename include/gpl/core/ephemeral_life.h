#pragma once

#include <optional>
#include <string>

#include "gpl/core/cluster_state.h"
#include "gpl/core/worker.h"

namespace gpl {

struct EphemeralOptions {
  Duration idle_timeout = seconds(300);
  Moment started_at;
  std::optional<Duration> time_limit;  ///< counted from `started_at`
  Duration clock_offset = {};          ///< the inviter's clock minus this machine's
};

/// Decides when an ephemeral worker hands back its jobs and leaves. It does no I/O.
class EphemeralLife {
 public:
  enum class Phase {
    serving,
    handing_back,  ///< close the offer, and pass `hand_back` to the Worker
    leaving,       ///< the cluster has everything: leave it and exit
    abandoning,    ///< exit at once, with an error
  };

  EphemeralLife(PeerId self, const EphemeralOptions& options, const Clocks& clocks);

  const EphemeralOffer& offer() const { return offer_; }
  /// `hits_jobs` is true for SIGTERM, which Slurm sends to every process of an allocation.
  void signalled(const Clocks& clocks, bool hits_jobs);
  /// Call it after each change of the state, and about once a second. `state` is null while it is
  /// unknown. `is_current` is Worker::is_current.
  Phase step(const Clocks& clocks, const ClusterState* state, bool is_current);
  const HandBack& hand_back() const { return hand_back_; }
  /// Why the phase is no longer `serving`.
  const std::string& reason() const { return reason_; }

 private:
  void serve(const Clocks& clocks, const ClusterState* state, bool is_current);
  void stop(const Clocks& clocks, std::string reason);
  void abandon(std::string reason);

  PeerId self_;
  EphemeralOptions options_;
  EphemeralOffer offer_;
  HandBack hand_back_;
  Phase phase_ = Phase::serving;
  std::string reason_;
  std::optional<Moment> idle_since_;  ///< absent until the cluster has listed this worker
  Moment idle_check_at_;
  Moment current_at_;
  Moment deadline_;
};

/// Whether the leader should remove a silent peer because it is an ephemeral worker that has
/// nothing assigned, or whose time has run out.
bool is_ephemeral_worker_gone(const ClusterState& state, PeerId peer, Duration silence,
                              Instant now);

}  // namespace gpl
