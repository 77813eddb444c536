#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/wire/keeper_message.h"
#include "peer/execution/keeper_link.h"

namespace gpl::peer {

/// The keeper's reports about the servers of local attempts, and how many tunnels lead to
/// each. Used on the loop's thread.
class JobPorts {
 public:
  using Listener = wire::from_keeper::ListenerFound;
  using Found = std::function<void(const Listener&)>;
  /// An attempt got its first tunnel, or lost its last.
  using UseChanged = std::function<void(const Fence&, bool is_in_use)>;

  JobPorts(KeeperLink& keeper, UseChanged use_changed)
      : keeper_(keeper), use_changed_(std::move(use_changed)) {}

  void take(const wire::from_keeper::Probed& probed);
  void take(const Listener& listener);
  void attempt_ended(const Fence& attempt);
  void keeper_lost();

  /// Calls `found` once, possibly from within this call. Requires a connected keeper that supports
  /// to_keeper::FindListener.
  void find_listener(const Fence& attempt, std::uint16_t port, Found found);
  void add_tunnel(const Fence& attempt);
  void remove_tunnel(const Fence& attempt);
  /// An attempt about which nothing is known is not ready.
  wire::ReplicaHealth health_of(const Fence& attempt) const;

 private:
  using Port = std::pair<Fence, std::uint16_t>;

  KeeperLink& keeper_;
  UseChanged use_changed_;
  std::map<Fence, wire::ReplicaHealth> health_;
  std::map<Fence, std::uint32_t> tunnels_;
  std::map<Port, Listener> listeners_;
  std::map<Port, std::vector<Found>> searches_;
};

}  // namespace gpl::peer
