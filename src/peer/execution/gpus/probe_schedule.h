#pragma once

#include <algorithm>
#include <optional>

#include "gpl/core/time.h"

namespace gpl::peer {

/// Decides when a worker probes its cards again.
class ProbeSchedule {
 public:
  struct Needs {
    bool is_awaited = false;    ///< jobs may be waiting for the result
    bool is_abnormal = false;   ///< something is wrong, but no job waits for it to pass
    bool is_unsampled = false;  ///< probes are the only source of some card's state
  };

  void started() { is_requested_ = false; }
  void finished(Moment now) { finished_at_ = now; }
  /// Makes the next probe due soon. Requests that keep coming are served at a limited rate.
  void request() { is_requested_ = true; }
  /// Makes the next probe due now, and restarts the back-off.
  void reset() { *this = {}; }

  /// Call it regularly. While something is wrong, the delay is a quarter of the time that this has
  /// lasted, within limits.
  bool is_due(Moment now, const Needs& needs) {
    const bool is_wrong = needs.is_awaited || needs.is_abnormal;
    if (!is_wrong || (needs.is_awaited && !was_awaited_)) wrong_since_ = now;
    was_awaited_ = needs.is_awaited;
    if (!finished_at_) {
      wrong_since_ = now;
      return true;
    }
    Duration delay = needs.is_unsampled ? unsampled_interval : normal_interval;
    if (needs.is_awaited) delay = max_awaited_delay;
    if (is_requested_) delay = requested_delay;
    if (is_wrong)
      delay = std::clamp(milliseconds((now - wrong_since_).count_ms / 4), min_delay, delay);
    return now - *finished_at_ >= delay;
  }

 private:
  static constexpr Duration min_delay = milliseconds(1500);
  static constexpr Duration requested_delay = seconds(3);
  static constexpr Duration max_awaited_delay = seconds(10);
  static constexpr Duration unsampled_interval = seconds(30);
  static constexpr Duration normal_interval = seconds(300);

  std::optional<Moment> finished_at_;
  Moment wrong_since_;
  bool was_awaited_ = false;
  bool is_requested_ = false;
};

}  // namespace gpl::peer
