#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "gpl/net/listener.h"
#include "peer/clients/client_session.h"

namespace gpl::peer {

/// Where clients come in, by the Unix socket or the network: finds out what each may do, and holds
/// its session. Must be gone before the parts are closed.
class Reception {
 public:
  /// `tell`: for the log, of what is no trouble of the peer's.
  Reception(Parts& parts, std::function<void(const std::string&)> tell)
      : parts_(parts), tell_(std::move(tell)) {}

  /// On peer.sock in the state folder.
  Status listen();
  /// The handshake has proved the role.
  void accept(net::SecureSocket socket);
  /// The state is not ready from now on: what they ask waits until there is one to answer with.
  void pause();
  void resume();

 private:
  void accept(posix::Fd socket);
  void begin_session(Caller caller, const std::function<Status(ClientSession&)>& adopt);
  bool answers() const;

  Parts& parts_;
  std::function<void(const std::string&)> tell_;
  std::map<std::uint64_t, std::unique_ptr<ClientSession>> sessions_;
  std::optional<net::Listener> listener_;
};

}  // namespace gpl::peer
