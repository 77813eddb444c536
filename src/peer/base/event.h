#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "peer/base/pool.h"

namespace gpl::peer {

/// A list of callbacks that are called synchronously, in the order of subscription. Used on the
/// loop's thread only.
template <class... Args>
class Event {
 public:
  /// Calls `callback` for each event until `guard` is dropped. Must not be called during `publish`.
  void subscribe(const Ticket& guard, std::function<void(Args...)> callback) {
    std::erase_if(subscribers_, [](const Subscriber& each) { return each.guard.expired(); });
    subscribers_.push_back({guard.watch(), std::move(callback)});
  }

  void publish(Args... args) const {
    for (const Subscriber& subscriber : subscribers_)
      if (!subscriber.guard.expired()) subscriber.callback(args...);
  }

 private:
  struct Subscriber {
    std::weak_ptr<const void> guard;
    std::function<void(Args...)> callback;
  };

  std::vector<Subscriber> subscribers_;
};

}  // namespace gpl::peer
