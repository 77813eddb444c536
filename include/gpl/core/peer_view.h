#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/device.h"
#include "gpl/core/environment.h"
#include "gpl/core/id.h"
#include "gpl/core/requirement.h"
#include "gpl/core/time.h"

namespace gpl {

/// Where a job stands in the queue: higher priority first, then the older job.
struct QueuePlace {
  std::int32_t priority = 0;
  JobId job;

  /// Less is in front.
  friend std::strong_ordering operator<=>(const QueuePlace& a, const QueuePlace& b) {
    if (a.priority != b.priority) return b.priority <=> a.priority;
    return a.job <=> b.job;
  }
  friend bool operator==(const QueuePlace&, const QueuePlace&) = default;
};

/// Processors and memory of a peer that a job has, for one task or several that run one after the
/// other.
struct LoadHold {
  int cpus = 0;
  std::uint64_t memory_bytes = 0;
  std::string holder;  ///< "job 12"
  std::optional<Instant> since;
  std::optional<Instant> ends_by;  ///< its time limit, if it has one
  friend bool operator==(const LoadHold&, const LoadHold&) = default;
};

/// The time at which a draining machine or card stops its remaining jobs.
struct DrainDeadline {
  std::string device;  ///< "": the machine
  Instant at;          ///< by that machine's clock
  std::string by;
  friend bool operator==(const DrainDeadline&, const DrainDeadline&) = default;
};

/// A peer as the placing side knows it: its last report, and what jobs hold there.
struct PeerView {
  std::string name;
  std::string id;  ///< 16 hex digits; "" of the embedded peer
  HostFacts host;
  std::vector<Accelerator> accelerators;
  std::vector<PythonEnvironment> environments;
  std::vector<ProbeProblem> problems;
  std::vector<Label> labels;
  std::vector<DeviceHold> holds;
  int cpus_held = 0;
  std::uint64_t memory_held_bytes = 0;
  /// Who has them: the longest-running few. What these do not add up to, others have.
  std::vector<LoadHold> loads;
  std::string closed;                        ///< why it takes no new work; "": it does
  std::optional<Instant> reported_at;        ///< nothing: it has not reported yet
  std::optional<Instant> unreachable_since;  ///< nothing: it answers
  std::vector<ContentId> data = {};
  Added<bool> awaits_gpus = {};  ///< as in PeerOffer
  Added<AccessRules> rules = {};
  Added<std::vector<DrainDeadline>> deadlines = {};
};

/// Whether `--on` with this word means the peer: by its name, which several may have, or its id.
inline bool is_meant(const std::string& on, const PeerView& peer) {
  return on == peer.name || (!peer.id.empty() && on == peer.id);
}

/// Moves the cards' `foreign_holds` into `holds`, where clients of every release show them.
inline PeerView with_all_holds(PeerView view) {
  for (Accelerator& card : view.accelerators) {
    view.holds.insert(view.holds.end(), card.foreign_holds->begin(), card.foreign_holds->end());
    card.foreign_holds->clear();
  }
  return view;
}

/// A keeper of another release than its peer. It exits once its running jobs have ended.
struct RetiringKeeper {
  std::string version;
  std::uint32_t unused = 1;
  friend bool operator==(const RetiringKeeper&, const RetiringKeeper&) = default;
};

/// The lifetime of an ephemeral worker. Both values are absent if it has no time limit.
struct EphemeralOffer {
  std::optional<Instant> ends_at;    ///< when it hands back its jobs, by its inviter's clock
  std::optional<Duration> lifetime;  ///< from its start until then
  friend bool operator==(const EphemeralOffer&, const EphemeralOffer&) = default;
};

/// The value of PeerOffer::closed while the peer is draining.
inline constexpr std::string_view draining_word = "draining";
/// The same while it is leaving. For an ephemeral worker, this is final.
inline constexpr std::string_view leaving_word = "leaving the cluster";
inline constexpr std::string_view disk_full_word = "out of disk space";

/// A machine's suitability as a voter, and the connections to it that fail.
struct PeerLinks {
  static constexpr std::size_t max_closed = 256;
  std::vector<PeerId> closed_to;  ///< the peers that cannot connect to it, ascending
  std::uint16_t port = 0;         ///< on which it listens; set only with `closed_to`
  bool has_battery = false;
  bool never_votes = false;
  friend bool operator==(const PeerLinks&, const PeerLinks&) = default;
};

/// Whether a worker lacks one of the paths that a queued job needs. See path_checks.h.
struct PathCheck {
  std::uint64_t digest = 0;  ///< of the paths
  bool is_missing = false;
  friend bool operator==(const PathCheck&, const PathCheck&) = default;
};

/// What a peer lends the cluster, as it reports it: the part of a PeerView that goes into the log.
struct PeerOffer {
  std::string name;
  HostFacts host;  ///< cpus and memory: what may be held of them
  std::vector<Accelerator> accelerators;
  std::vector<PythonEnvironment> environments;
  std::vector<ProbeProblem> problems;
  std::vector<Label> labels;
  std::uint32_t unused = 1;
  std::string closed;  ///< why it takes no new work: "draining", "available from 20:00 to 08:00";
                       ///< "": it does
  std::vector<ContentId> data = {};   ///< the data sets that it has, those used last
  Boxed<LoadHold> others = {};        ///< what of `host` the workers of other users have taken
  Added<std::string> version = {};    ///< of its gpl
  Added<std::optional<RetiringKeeper>> retiring_keeper = {};
  Added<Boxed<EphemeralOffer>> ephemeral = {};
  /// Its cards are not known yet, so GPU jobs wait for them: the first probe is still running, or
  /// the driver has not yet listed cards that were offered by name.
  Added<bool> awaits_gpus = {};
  Added<bool> is_leaving = {};  ///< other peers should take over its data
  Added<PeerLinks> links = {};
  Added<std::vector<PathCheck>> path_checks = {};
  Added<std::vector<DrainDeadline>> deadlines = {};
  friend bool operator==(const PeerOffer&, const PeerOffer&) = default;
};

/// Whether this is an ephemeral worker that exits as soon as it has no assignments.
inline bool is_departing(const PeerOffer& offer) {
  return *offer.ephemeral && offer.closed == leaving_word;
}

/// Whether a task with this time limit would end before the worker does. A task without one fits.
inline bool has_time_for(const PeerOffer& offer, const std::optional<Duration>& limit,
                         Instant now) {
  const EphemeralOffer* ephemeral = offer.ephemeral->get();
  return ephemeral == nullptr || !ephemeral->ends_at || !limit ||
         now + *limit <= *ephemeral->ends_at;
}

/// With nothing held there; it has not reported yet.
inline PeerView view_of(const PeerOffer& offer) {
  PeerView view;
  view.name = offer.name;
  view.host = offer.host;
  view.accelerators = offer.accelerators;
  view.environments = offer.environments;
  view.problems = offer.problems;
  view.labels = offer.labels;
  view.closed = offer.closed;
  view.data = offer.data;
  view.awaits_gpus = offer.awaits_gpus;
  view.deadlines = offer.deadlines;
  return view;
}

}  // namespace gpl
