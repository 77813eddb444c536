#pragma once

#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "gpl/client/voice.h"
#include "gpl/config/configuration.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/time.h"
#include "gpl/probe/device_probe.h"

namespace gpl::client {

/// The cards that a local run may use, with the memory that outside programs hold. A local run has
/// no sampler, so it repeats the probe while it waits.
class LocalCards {
 public:
  explicit LocalCards(const config::Configuration& configuration);
  LocalCards(const LocalCards&) = delete;
  LocalCards& operator=(const LocalCards&) = delete;
  ~LocalCards() { stop(); }

  /// The CUDA_VISIBLE_DEVICES that restricts the run, or "".
  const std::string& visible() const { return visible_; }
  /// Blocks while the vendors' tools run.
  probe::DeviceReport first_probe();
  /// Call this before each attempt to take cards. It keeps `cards` up to date, and returns false
  /// while a probe runs in another thread. The process may fork only after it has returned true.
  bool refresh(std::vector<Accelerator>& cards, const Voice& voice);
  /// The holds that the last `refresh` saw.
  const std::vector<DeviceHold>& holds() const { return holds_; }
  /// Ends a probe that is in progress.
  void stop();

 private:
  /// Reads the ledger, and records the time for the cards that are held.
  void note_holds(const std::vector<Accelerator>& cards);
  void complete(std::vector<Accelerator>& cards);
  bool start_probe();

  std::string visible_;
  std::map<std::string, Moment> held_at_;  ///< by Accelerator::id
  std::vector<DeviceHold> holds_;          ///< at the last reading of the ledger
  bool has_release_ = false;               ///< a hold has ended since the last probe started
  bool probe_follows_release_ = false;
  std::optional<Moment> waiting_since_;
  Moment probe_started_at_;
  Moment probe_ended_at_;
  std::thread thread_;
  std::vector<Accelerator> probed_;  ///< belongs to the thread until `is_done_`
  std::atomic<bool> is_done_ = false;
  std::atomic<bool> is_stopped_ = false;
};

}  // namespace gpl::client
