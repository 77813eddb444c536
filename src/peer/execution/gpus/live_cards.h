#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/device_watch.h"
#include "gpl/peer/offer.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/gpu_sampler.h"
#include "peer/base/event.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/gpus/card_file.h"
#include "peer/execution/gpus/card_inventory.h"
#include "peer/execution/gpus/card_turns.h"
#include "peer/execution/gpus/card_users.h"
#include "peer/execution/gpus/probe_schedule.h"

namespace gpl::peer {

/// The current state of this machine's cards, from probes, the sampler and the owner's drains. Used
/// on the loop's thread. See docs/internals/measurements.md.
class LiveCards {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    const ReplicatedState& replicated;
    Lending lending;
    std::string visible_cards;  ///< see PeerOptions
    BusyGpus when_busy = BusyGpus::automatic;
  };
  using Done = std::function<void(const Status&)>;

  /// Reads the cards of the last process (blocking).
  LiveCards(const Dependencies& deps, ClusterEvents& events);
  ~LiveCards() { *is_ending_ = true; }
  LiveCards(const LiveCards&) = delete;
  LiveCards& operator=(const LiveCards&) = delete;

  /// Probes the cards from now on.
  void start();
  /// Takes the sampler's latest readings. While the machine offers cards, call it at least once a
  /// second, even if nothing is being sampled.
  void take(const probe::GpuReadings& readings);
  void attempt_ended(const EndedAttempt& ended);

  /// Drains or resumes an offered card. `done` is called, possibly at once, when that is on disk.
  /// Code::not_found lists the offered cards.
  void set_drained(const std::string& device, bool is_drained, Done done);
  /// Resumes every card.
  void resume_all(Done done);

  bool is_probed() const { return is_probed_; }
  /// Every card of the machine.
  const std::vector<Accelerator>& all() const { return published_; }
  /// Removes the cards and slices that this worker does not offer.
  void keep_offered(std::vector<Accelerator>& cards) const;
  /// The working cards that are not offered, but whose loss would renumber an offered card.
  std::vector<Accelerator> preceding_cards() const;
  /// Whether jobs may get offered cards by index although some cards before them are not offered.
  bool trusts_preceding_cards() const { return names_by_index() && !has_preceding_fault_; }
  const std::vector<ProbeProblem>& problems() const { return problems_; }
  /// See PeerOffer::awaits_gpus.
  bool awaits_gpus() const { return awaits_gpus_; }
  /// Whether the cluster knows that the card is drained, and has no task on it.
  bool is_drained_and_free(const std::string& device) const;
  /// Counts the probes that have ended an outage.
  std::uint64_t recoveries() const { return recoveries_; }

  /// One of `is_probed`, `all`, `problems`, `awaits_gpus` and `trusts_preceding_cards` has changed.
  Event<> changed;

 private:
  /// What the sampler and the probes have said about one card.
  struct Evidence {
    std::optional<probe::GpuFault> fault;  ///< the sampler's, until it delivers a reading
    Moment fault_since;
    bool is_fault_current = false;
    bool is_fault_refuted = false;  ///< by a later probe
    bool is_measured = false;       ///< the sampler reports as much as a probe
    Moment sampled_at;
    std::optional<std::uint64_t> used_bytes;  ///< at that time
  };
  struct Probed {
    probe::DeviceReport report;
    ReservedCards reserved;
    ForeignHolds foreign_holds = {};  ///< only from the first probe
  };
  using Samples = std::map<std::string, CardSample>;
  struct Attributed {
    Samples samples;
    ReservedCards reserved;
    ForeignHolds foreign_holds = {};
  };

  const PeerRecord* own_record() const;
  /// The cards outside an allocation belong to others, so a UUID is the safer name there.
  bool names_by_index() const { return deps_.lending.devices && !deps_.local.is_ephemeral; }
  void watch_preceding_cards(const probe::GpuReadings& readings);
  void probe_if_due();
  ProbeSchedule::Needs probe_needs() const;
  void take_probe(Probed probed, Moment started_at);
  void observe_probed(const Accelerator& card, Moment started_at);
  void observe_fault(const Accelerator& card, const probe::GpuFault& fault);
  void observe(const Accelerator& card, CardSample sample);
  void attribute(Samples samples, const probe::GpuReadings& readings);
  void note_assignments();
  void note_reservations(const ReservedCards& reserved);
  void publish(bool has_probe_news = false);
  void log_transition(const Accelerator& card) const;
  void log_events(const probe::GpuReadings& readings);
  void save(Done done);

  Dependencies deps_;
  CardFile file_;
  CardInventory inventory_;
  std::vector<Accelerator> watched_;  ///< of `inventory_`: offered, and working or expected to
  DeviceWatch watch_;
  std::map<std::string, Evidence> evidence_;
  std::set<std::string> assigned_;
  ForeignHoldFilter hold_filter_;
  ForeignHolds foreign_holds_;
  /// Used on the pool while `is_attributing_`.
  std::shared_ptr<CardTurns> turns_ = std::make_shared<CardTurns>();
  std::vector<Accelerator> published_;
  std::vector<ProbeProblem> problems_;
  std::string failure_;  ///< of NVIDIA's driver, at the last probe
  ProbeSchedule schedule_;
  std::uint64_t recoveries_ = 0;
  std::uint64_t logged_events_ = 0;
  Moment logs_events_from_;
  bool awaits_gpus_ = false;
  bool is_started_ = false;
  bool is_probed_ = false;
  bool is_probing_ = false;
  bool is_attributing_ = false;
  bool has_forgotten_ = false;
  bool has_preceding_fault_ = false;
  /// Interrupts a probe that runs on the pool.
  std::shared_ptr<std::atomic<bool>> is_ending_ = std::make_shared<std::atomic<bool>>(false);
  Strand writes_{deps_.pool};
  Ticket ticket_;
};

}  // namespace gpl::peer
