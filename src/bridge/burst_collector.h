#pragma once

#include <cstddef>
#include <utility>

#include "gpl/client/session.h"

namespace gpl::bridge {

/// Holds back a session's messages while a program submits calls quickly, so that the calls reach
/// the peer together and share a log entry. The session must outlive it.
class BurstCollector {
 public:
  explicit BurstCollector(client::Session& session) : session_(session) {}

  /// Call this before submitting a call that may wait.
  void add() {
    if (calls_ == max_calls) send();
    ++recent_calls_;
    if (calls_++ > 0) return;
    session_.collect_for(max_delay);
    due_ = session_.loop().now() + max_delay;
    schedule_check();
  }

  void send() {
    check_.cancel();
    calls_ = recent_calls_ = 0;
    session_.send_collected();
  }

 private:
  static constexpr std::size_t max_calls = 100;
  static constexpr Duration max_delay = milliseconds(100);
  static constexpr Duration check_interval = milliseconds(10);
  static constexpr std::size_t min_calls_per_interval = 2;

  void schedule_check() {
    check_ = session_.loop().after(check_interval, [this] {
      const bool continues = std::exchange(recent_calls_, 0) >= min_calls_per_interval &&
                             session_.loop().now() + check_interval < due_;
      continues ? schedule_check() : send();
    });
  }

  client::Session& session_;
  std::size_t calls_ = 0;
  std::size_t recent_calls_ = 0;  ///< since the last check
  Moment due_;
  posix::Timer check_;
};

}  // namespace gpl::bridge
