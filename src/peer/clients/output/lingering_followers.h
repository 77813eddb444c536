#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "gpl/posix/loop.h"
#include "peer/execution/output/follower.h"

namespace gpl::peer {

/// Keeps the followers of peers that disconnected while they had attached clients. Their output is
/// retained as if they still followed, for as long as they may take to reconnect.
class LingeringFollowers {
 public:
  explicit LingeringFollowers(posix::Loop& loop) : loop_(loop) {}

  /// Mutes the follower, and destroys it after `clients_come_back`.
  void add(std::unique_ptr<Follower> follower);
  void clear() { entries_.clear(); }

 private:
  struct Entry {
    std::unique_ptr<Follower> follower;
    posix::Timer expiry;
  };

  posix::Loop& loop_;
  std::map<std::uint64_t, Entry> entries_;
  std::uint64_t last_number_ = 0;
};

}  // namespace gpl::peer
