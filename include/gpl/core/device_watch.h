#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "gpl/core/device.h"
#include "gpl/core/time.h"

namespace gpl {

/// One observation of a card, by the sampler or by a probe.
struct CardSample {
  Moment taken_at;
  DeviceOutage outage = DeviceOutage::none;
  std::string reason = {};                       ///< of the outage
  std::optional<std::uint64_t> used_bytes = {};  ///< by all processes
  std::uint64_t foreign_bytes = 0;               ///< by processes that are known not to be gpl's
  bool lists_processes = false;                  ///< the driver has named some
};

/// Derives the state of a worker's cards that the cluster sees from a stream of samples. Bad news
/// is published at once. Good news must last, for longer each time that it has come recently, so a
/// card that keeps changing adds a bounded number of entries to the log.
class DeviceWatch {
 public:
  /// Records that a job or a warm interpreter of gpl has the card. Call it at the start and the end
  /// of each use, and before each sample in between. Until shortly after the last call, only
  /// `foreign_bytes` can raise the card's outside use.
  void note_use(const std::string& device, Moment now);

  /// Records the end of an attempt that had the whole card and leaves no process on it. Where the
  /// driver names no processes, a card that stays full while such attempts come and go within a
  /// second is presumed to be filled by others. The first sample without a job settles that.
  void note_turnover(const std::string& device);

  /// Takes a sample of the card, and returns whether its published state has changed. Samples must
  /// arrive in the order in which they were taken; one may be repeated.
  bool observe(const Accelerator& card, const CardSample& sample);

  /// Writes the published state into the card: `outside_bytes`, the same value as
  /// `memory_used_bytes` for leaders of earlier releases, and any outage. A card that has had no
  /// sample is left as it is.
  void publish(Accelerator& card) const;

 private:
  /// The time for which good news must last. It doubles with each use, and recovers in calm times.
  class Delay {
   public:
    /// Returns whether news that began at `since` may be published. If so, the delay grows.
    bool has_passed(Moment since, Moment now);

   private:
    int doublings_ = 0;
    Moment used_at_;
  };

  struct Card {
    bool is_sampled = false;
    std::optional<Moment> used_at;
    DeviceOutage outage = DeviceOutage::none;
    std::string reason;
    std::optional<Moment> healthy_since;
    Delay recovery;
    std::uint64_t idle_bytes = 0;      ///< the outside use when gpl last had no part
    std::uint32_t turnovers = 0;       ///< since the last sample
    std::uint64_t turnover_bytes = 0;  ///< of the last sample if it followed several, and else 0
    bool lists_processes = false;
    bool is_presumed = false;  ///< `idle_bytes` comes from turnovers
    Moment presumes_from;
    std::optional<std::uint64_t> outside_bytes;  ///< as published
    std::optional<Moment> lower_since;
    std::uint64_t lower_peak_bytes = 0;  ///< since `lower_since`
    Delay fall;
    Moment rises_paid_at;  ///< when the rate limit will have forgotten all earlier rises
  };

  static bool observe_health(Card& state, const CardSample& sample);
  static void estimate_idle_use(Card& state, std::uint64_t total_bytes, const CardSample& sample);
  static bool observe_memory(Card& state, std::uint64_t total_bytes, const CardSample& sample);

  std::map<std::string, Card> cards_;
};

}  // namespace gpl
