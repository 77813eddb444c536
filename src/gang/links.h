#pragma once

#include <functional>
#include <list>
#include <map>
#include <optional>

#include "gpl/net/connection.h"
#include "gpl/net/listener.h"
#include "gpl/wire/gang_message.h"

namespace gpl::gang {

/// Where a node takes gpl rsh and its ranks.
inline constexpr const char* node_socket_variable = "GPL_NODE_SOCKET";
inline constexpr net::ConnectionOptions word_limits{.frame_limit_bytes = std::size_t{4} << 20U};

/// For a connection that carries messages.
net::Connection::Told told_words(std::function<void(wire::GangMessage)> message,
                                 std::function<void()> closed);

/// Of an address of this machine. `by_ipv4`: that of the same interface, if it has one.
wire::NodeSite site_of(const std::string& address, bool by_ipv4 = false);

/// Whether a process that is no descendant of this one listens there.
bool is_taken_by_stranger(std::uint16_t port);

/// The nodes of a gang as a star around node 0. That listens on one of a few ports which follow
/// from the gang's key, so that nobody has to be told.
class Links {
 public:
  struct Told {
    std::function<void(wire::GangMessage)> message;
    std::function<void(std::uint32_t node)> lost;
  };
  /// `plan` outlives it.
  Links(posix::Loop& loop, const wire::GangPlan& plan, auth::Key key, Told told);

  /// Node 0 is told Here by each, and by itself.
  Status open();
  /// To any node, this one too; never told from within.
  void send(wire::GangMessage message);
  bool has(std::uint32_t node) const { return by_node_.contains(node); }

  // Of node 0.
  /// Those that others have reached it at, the most useful first.
  std::vector<std::string> own_addresses() const;
  /// A free one, on which it answers until `free_port`.
  Result<std::uint16_t> hold_port();
  void free_port();

  // Of the others.
  void try_port(const net::PeerAddress& address, std::function<void(wire::in_gang::Reached)> done);

 private:
  struct Link {
    std::optional<net::Connection> connection;
    std::string own_address;
    std::optional<std::uint32_t> node;
  };
  std::uint16_t port_number(std::uint32_t which) const;
  Result<net::Listener> listen(std::uint16_t port, net::Listener::Told told);
  void dial(std::uint32_t tries);
  void adopt(net::SecureSocket socket);

  posix::Loop& loop_;
  const wire::GangPlan& plan_;
  auth::Call call_;
  Told told_;
  std::list<Link> links_;
  std::map<std::uint32_t, Link*> by_node_;
  std::optional<net::Gate> gate_;
  std::optional<net::Listener> listener_;
  std::optional<net::Gate> port_gate_;
  std::optional<net::Listener> port_;
  std::uint32_t ports_tried_ = 0;
  std::optional<net::SecureDialer> dialer_;
  posix::Timer again_;
};

}  // namespace gpl::gang
