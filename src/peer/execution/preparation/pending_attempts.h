#pragma once

#include <functional>
#include <map>
#include <set>
#include <utility>

#include "gpl/core/attempt.h"
#include "gpl/posix/loop.h"

namespace gpl::peer {

/// Returns a callback that calls `next` with the attempt's entry in `all`, if it is still there.
template <class Entry, class F>
auto then(std::map<Fence, Entry>& all, const Fence& attempt, F&& next) {
  return [&all, attempt, next = std::forward<F>(next)](auto&&... what) {
    const auto found = all.find(attempt);
    if (found != all.end()) next(found->second, std::forward<decltype(what)>(what)...);
  };
}

/// Attempts whose preparation is repeated after a pause, which they share.
class RetryQueue {
 public:
  /// `retry` may be called for an attempt that has been stopped since.
  RetryQueue(posix::Loop& loop, std::function<void(const Fence&)> retry)
      : loop_(loop), retry_(std::move(retry)) {}

  void add(const Fence& attempt, bool is_brief = false) {
    attempts_.insert(attempt);
    if (timer_.pending()) return;
    timer_ = loop_.after(is_brief ? milliseconds(200) : seconds(2), [this] {
      for (const Fence& each : std::exchange(attempts_, {})) retry_(each);
    });
  }

 private:
  posix::Loop& loop_;
  std::function<void(const Fence&)> retry_;
  std::set<Fence> attempts_;
  posix::Timer timer_;
};

}  // namespace gpl::peer
