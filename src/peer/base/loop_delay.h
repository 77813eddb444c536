#pragma once

#include <algorithm>
#include <utility>

#include "gpl/core/time.h"
#include "gpl/posix/loop.h"

namespace gpl::peer {

/// Measures how late the loop runs a timer, twice a second. The loop must outlive it.
class LoopDelay {
 public:
  explicit LoopDelay(posix::Loop& loop) : loop_(loop), window_began_(loop.now()) { arm(); }
  LoopDelay(const LoopDelay&) = delete;
  LoopDelay& operator=(const LoopDelay&) = delete;

  /// The longest delay in the last one to two minutes.
  Duration longest() const { return std::max(current_, previous_); }

 private:
  void arm() {
    const Moment due = loop_.now() + milliseconds(500);
    timer_ = loop_.at(due, [this, due] {
      const Moment now = loop_.now();
      if (now - window_began_ >= seconds(60)) {
        previous_ = std::exchange(current_, {});
        window_began_ = now;
      }
      current_ = std::max(current_, now - due);
      arm();
    });
  }

  posix::Loop& loop_;
  Moment window_began_;
  Duration current_;
  Duration previous_;
  posix::Timer timer_;
};

}  // namespace gpl::peer
