#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/probe/gpu_sampler.h"
#include "gpl/wire/load_message.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/lender.h"
#include "peer/execution/measurement/gpu_history.h"

namespace gpl::peer {

/// Samples the cards that this machine offers, passes the readings to LiveCards, and keeps their
/// history in memory.
class GpuMonitor {
 public:
  struct Dependencies {
    const LocalPeer& local;
    const ReplicatedState& replicated;
    const Lender& lender;
    LiveCards& cards;
    bool is_enabled;
  };
  GpuMonitor(const Dependencies& deps, ClusterEvents& events);

  /// As of the last tick.
  GpuReading reading_of(const std::string& device) const;
  /// The time since that reading was taken.
  Duration age_of(const std::string& device) const;
  bool is_sampling(const std::string& device) const;
  /// Sets `gpus` and `problem`.
  void report(const wire::AskLoad& request, wire::PeerLoad& load) const;

 private:
  void poll();
  void choose_cards(const PeerOffer& offer);
  probe::GpuReadings latest() const;
  void record();

  Dependencies deps_;
  std::map<std::string, std::string> sampled_uuids_;  ///< of the offered cards of `sampler_`, by ID
  std::vector<std::string> preceding_uuids_;          ///< of its other cards
  std::uint64_t recoveries_ = 0;                      ///< as of the start of `sampler_`
  std::string pause_;                                 ///< why some cards are not sampled
  std::optional<probe::GpuSampler> sampler_;
  probe::GpuReadings readings_;
  Moment sampled_at_;
  std::map<std::string, GpuHistory> histories_;
  posix::Timer next_poll_;
  Ticket ticket_;
};

}  // namespace gpl::peer
