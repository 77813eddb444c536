#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/net/listener.h"
#include "peer/clients/client_session.h"
#include "peer/clients/local_users.h"

namespace gpl::peer {

/// Where clients come in, by the Unix socket or the network: finds out what each may do, and holds
/// its session. The context must outlive it.
class Reception {
 public:
  explicit Reception(const SessionContext& context);

  /// Listens on peer.sock in the state directory. The system worker also listens on
  /// probe::system_socket, to which the members of its group can connect.
  Status listen();
  void stop_listening() { listeners_.clear(); }
  /// When a client was last connected.
  Moment last_use() const { return sessions_.empty() ? last_close_ : context_.local.loop.now(); }

 private:
  /// The handshake has proved the role.
  void accept(net::SecureSocket socket);
  /// The state is not ready from now on: what they ask waits until there is one to answer with.
  void pause();
  void resume();
  void admit_waiting();
  Status listen_on(const std::string& path, mode_t mode);
  void accept(posix::Fd socket);
  Caller identify(const RemoteIdentity& remote) const;
  void begin_session(Caller caller, const std::function<Status(ClientSession&)>& adopt);
  bool answers() const;

  const SessionContext& context_;

  std::map<std::uint64_t, std::unique_ptr<ClientSession>> sessions_;
  std::vector<std::uint64_t>
      waiting_;  ///< sessions that are paused until a lazy peer has caught up
  std::vector<net::Listener> listeners_;
  std::optional<LocalUsers> local_users_;  ///< only the system worker needs its threads
  Moment last_close_;
  Ticket ticket_;
};

}  // namespace gpl::peer
