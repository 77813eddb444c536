#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/auth/handshake.h"
#include "gpl/core/result.h"
#include "gpl/net/address.h"
#include "gpl/net/secure_socket.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"

namespace gpl::peer {

/// Asks for the addresses of a host's name on a thread of its own, since name servers take what
/// time they like. `done` is called once, from the loop; dropping it gives up, and the thread then
/// ends by itself, whenever it has its answer.
class NameLookup {
 public:
  using Done = std::function<void(Result<std::vector<std::string>>)>;
  NameLookup(posix::Loop& loop, std::string host, Done done);
  NameLookup(const NameLookup&) = delete;
  NameLookup& operator=(const NameLookup&) = delete;

 private:
  struct Answer;  // lives on with the thread
  Status begin(posix::Loop& loop, std::string host);
  void take();

  std::shared_ptr<Answer> answer_;
  posix::Fd ended_;  // the thread closes the other end
  posix::Watch watch_;
  posix::Timer failed_;
  Done done_;
};

/// Dials the addresses that one machine may have, or those of its name, a next one as soon as one
/// fails and whenever a while has passed, until one of them has shaken hands; the others are
/// dropped then. `done` is called once, from the loop, and may drop it. Of several errors the one
/// that says most is told.
class FirstDialer {
 public:
  struct Reached {
    net::SecureSocket socket;
    net::PeerAddress address;  ///< as dialled
  };
  using Done = std::function<void(Result<Reached>)>;
  /// `addresses`: numeric, the best first; or a name alone.
  FirstDialer(posix::Loop& loop, std::vector<net::PeerAddress> addresses, auth::Call call,
              Done done, Duration timeout = seconds(5));
  FirstDialer(const FirstDialer&) = delete;
  FirstDialer& operator=(const FirstDialer&) = delete;

 private:
  void found(const std::vector<std::string>& hosts);
  void dial_next();
  void ended(std::size_t which, Result<net::SecureSocket> result);
  void give_up(Error error);

  posix::Loop& loop_;
  std::vector<net::PeerAddress> addresses_;
  auth::Call call_;
  Done done_;
  Duration timeout_;  ///< for each address
  std::unique_ptr<NameLookup> lookup_;
  std::vector<net::SecureDialer> dialers_;
  std::size_t failures_ = 0;
  std::optional<Error> error_;
  posix::Timer next_;
};

}  // namespace gpl::peer
