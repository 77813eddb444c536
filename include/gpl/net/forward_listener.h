#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <sys/types.h>
#include <set>
#include "gpl/core/result.h"
#include "gpl/net/address.h"
#include "gpl/net/listener.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"

namespace gpl::net {

/// The local port of a forward. On a loopback address, it admits only this process's own user.
class ForwardListener {
 public:
  using Accepted = std::function<void(posix::Fd)>;
  using Warn = std::function<void(const std::string&)>;

  ForwardListener(posix::Loop& loop, Accepted accepted, Warn warn)
      : loop_(loop), accepted_(std::move(accepted)), warn_(std::move(warn)) {}
  ForwardListener(const ForwardListener&) = delete;
  ForwardListener& operator=(const ForwardListener&) = delete;

  /// Takes a result of parse_forward_address. Errors as in Listener::listen_tcp.
  Status listen(const PeerAddress& address);
  /// Also admits this user from now on.
  void allow(uid_t user) { other_users_.insert(user); }
  /// Requires a successful `listen`.
  const PeerAddress& address() const { return listeners_.front().address(); }
  /// Whether the program that made an accepted connection has given up on it.
  bool is_abandoned(int socket) const;
  /// `dropped` is called for each connection whose data was refused because its user is unknown.
  void on_dropped(std::function<void()> dropped) { dropped_ = std::move(dropped); }
  /// Passes a warning on, at most once a minute for each text.
  void warn(const std::string& text);

 private:
  Status add(const PeerAddress& address);
  void admit(posix::Fd socket);

  posix::Loop& loop_;
  Accepted accepted_;
  Warn warn_;
  std::function<void()> dropped_ = [] {};
  std::set<uid_t> other_users_;
  std::map<std::string, Moment> warned_at_;
  std::vector<Listener> listeners_;
};

}  // namespace gpl::net
