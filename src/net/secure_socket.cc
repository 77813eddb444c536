#include "gpl/net/secure_socket.h"

#include <sys/socket.h>

#include <asio/buffer.hpp>
#include <asio/generic/stream_protocol.hpp>
#include <asio/read.hpp>
#include <asio/write.hpp>
#include <cassert>
#include <cerrno>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "gpl/net/ssh_link.h"
#include "gpl/posix/error.h"
#include "gpl/posix/loop_state.h"
#include "gpl/posix/socket.h"
#include "net/socket_address.h"

namespace gpl::net {
namespace {

constexpr std::size_t hosts_named = 8;

}  // namespace

/// One side of a handshake over a connected socket. It reads what the handshake wants and never a
/// byte more: that is the channel's. `done` is called once, from the loop, with errors of
/// auth::Handshake, Code::not_found when the other end closes, Code::io. It has no deadline of its
/// own. Dropping it closes the socket.
class Greeting {
 public:
  using Done = std::function<void(Result<SecureSocket>)>;
  Greeting(posix::Loop& loop, posix::Fd socket, auth::Handshake handshake, Done done);

 private:
  struct State;
  posix::Held<State> state_;
};

struct Greeting::State : std::enable_shared_from_this<Greeting::State> {
 public:
  State(posix::Loop& loop, auth::Handshake handshake, Done done)
      : loop_(loop.state()),
        socket_(loop_->context),
        handshake_(std::move(handshake)),
        done_(std::move(done)) {}

  void start(posix::Fd socket) {
    asio::error_code error;
    socket_.assign(asio::generic::stream_protocol(AF_UNSPEC, 0), socket.get(), error);
    if (!error) {
      (void)socket.release();
      return write();
    }
    refused_ = loop_->at(Moment{}, [weak = weak_from_this(), error] {
      const auto self = weak.lock();
      if (self != nullptr) self->tell(posix::io_error("cannot start the handshake", error.value()));
    });
  }

  /// The handle is gone. Asio's operations refer to the socket until they have been told so.
  void drop() {
    done_ = {};
    refused_.cancel();
    asio::error_code ignored;
    socket_.close(ignored);
  }

 private:
  /// What the handshake has to say, all of it; then what it wants to hear.
  void write() {
    message_ = handshake_.output();
    if (message_.empty()) return go_on();
    asio::async_write(socket_, asio::buffer(message_),
                      [self = shared_from_this()](const asio::error_code& error, std::size_t) {
                        self->wrote(error);
                      });
  }

  void wrote(const asio::error_code& error) {
    if (!done_) return;
    // The other end may have said why before it closed: that is read first.
    const bool gone = error == asio::error::broken_pipe || error == asio::error::connection_reset;
    if (error && !gone) return tell(posix::io_error("writing", error.value()));
    go_on();
  }

  void go_on() {
    if (handshake_.complete()) return finish();
    message_.resize(handshake_.wanted());
    assert(!message_.empty() && message_.size() <= auth::handshake_message_limit_bytes);
    asio::async_read(socket_, asio::buffer(message_),
                     [self = shared_from_this()](const asio::error_code& error, std::size_t) {
                       self->read(error);
                     });
  }

  void read(const asio::error_code& error) {
    if (!done_) return;
    if (error == asio::error::eof) {
      return tell(Error{Code::not_found, "the remote side closed the connection"});
    }
    if (error) {
      Error failed = posix::io_error("reading", error.value());
      if (error == asio::error::connection_reset || error == asio::error::timed_out)
        failed.code = Code::not_found;
      return tell(std::move(failed));
    }
    Status status = handshake_.take(message_);
    if (status.ok()) return write();
    // Why it is refused, where the other end may know: as much as the system takes at once.
    const std::string last = handshake_.output();
    (void)!::send(socket_.native_handle(), last.data(), last.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    tell(std::move(status).error());
  }

  void finish() {
    SecureSocket made{posix::Fd(socket_.release()), handshake_.established(), {}, {}};
    made.remote = address_by(&::getpeername, made.socket.get());
    made.local = address_by(&::getsockname, made.socket.get());
    tell(std::move(made));
  }

  void tell(Result<SecureSocket> result) {
    refused_.cancel();
    const Done done = std::exchange(done_, {});
    if (done) done(std::move(result));
  }

  std::shared_ptr<posix::LoopState> loop_;
  asio::generic::stream_protocol::socket socket_;
  auth::Handshake handshake_;
  Done done_;
  posix::Timer refused_;
  std::string message_;  ///< on its way out, or in
};

Greeting::Greeting(posix::Loop& loop, posix::Fd socket, auth::Handshake handshake, Done done)
    : state_(std::make_shared<State>(loop, std::move(handshake), std::move(done))) {
  state_->start(std::move(socket));
}

struct SecureDialer::State : std::enable_shared_from_this<SecureDialer::State> {
 public:
  State(posix::Loop& loop, const PeerAddress& address, auth::Call call, Done done)
      : loop_(loop),
        where_(to_text(address)),
        ssh_link_(is_ssh_link(address) ? std::optional(address) : std::nullopt),
        call_(std::move(call)),
        done_(std::move(done)),
        context_(loop.state()),
        socket_(context_->context) {}

  void limit_to(Duration at_most) {
    deadline_ = loop_.after(at_most, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->give_up();
    });
  }

  void greet(posix::Fd socket) {
    greeting_.emplace(loop_, std::move(socket), auth::Handshake::initiate(*call_),
                      [weak = weak_from_this()](auto made) {
                        if (const auto self = weak.lock()) self->greeted(std::move(made));
                      });
    call_.reset();
  }

  void start(const PeerAddress& address) {
    const Status dialed = dial(address);
    if (dialed.ok()) return;
    refused_ = loop_.at(Moment{}, [weak = weak_from_this(), error = dialed.error()] {
      if (const auto self = weak.lock()) self->tell(error);
    });
  }

 private:
  Status dial(const PeerAddress& address) {
    if (is_ssh_link(address)) {
      Result<posix::Fd> socket = open_ssh_link(address);
      if (!socket.ok()) return Error{Code::not_found, where_ + ": " + socket.error().message};
      greet(std::move(socket).value());
      return success();
    }
    const Result<SocketAddress> name = tcp_address(address);
    if (!name.ok()) return name.error();
    const int family = name.value().protocol().family();
    posix::Fd socket = posix::make_nonblocking_socket(family);
    if (!socket.valid()) return connect_error(where_, errno);
    set_tcp_options(socket.get());
    asio::error_code error;
    socket_.assign(asio::generic::stream_protocol(family, 0), socket.get(), error);
    if (error) return connect_error(where_, error.value());
    (void)socket.release();
    socket_.async_connect(name.value(), [weak = weak_from_this()](const asio::error_code& failed) {
      if (const auto self = weak.lock()) self->connected(failed);
    });
    return success();
  }

  void connected(const asio::error_code& failed) {
    if (!done_) return;
    if (failed) return tell(connect_error(where_, failed.value()));
    greet(posix::Fd(socket_.release()));
  }

  void greeted(Result<SecureSocket> made) {
    if (!made.ok()) {
      const bool has_ended = ssh_link_ && made.error().code == Code::not_found;
      return tell(Error{
          made.error().code,
          where_ + ": " +
              (has_ended ? "the link through ssh has failed. 'gpl init' repairs it, or says why"
                         : made.error().message)});
    }
    if (ssh_link_) made.value().remote = *ssh_link_;
    // A dial of a port of one's own that nobody listens on may meet itself (RFC 9293, simultaneous
    // open).
    if (made.value().local == made.value().remote) {
      return tell(Error{Code::not_found, "cannot connect to " + where_ + ": Connection refused"});
    }
    // The other end asks, for somebody who may stop.
    if (made.value().session.purpose == auth::Purpose::callback)
      allow_stopped_reader(made.value().socket.get());
    tell(std::move(made));
  }

  void give_up() {
    if (!greeting_)
      return tell(Error{Code::not_found, "cannot connect to " + where_ + ": no response"});
    tell(Error{Code::not_found, where_ + ": connected, but the handshake timed out"});
  }

  void tell(Result<SecureSocket> result) {
    deadline_.cancel();
    const Done done = std::exchange(done_, {});
    if (done) done(std::move(result));
  }

  posix::Loop& loop_;
  std::string where_;
  std::optional<PeerAddress> ssh_link_;
  std::optional<auth::Call> call_;
  Done done_;
  posix::Timer deadline_;
  posix::Timer refused_;
  std::shared_ptr<posix::LoopState> context_;
  asio::generic::stream_protocol::socket socket_;  ///< until it is connected
  std::optional<Greeting> greeting_;
};

SecureDialer::SecureDialer(posix::Loop& loop, const PeerAddress& address, auth::Call call,
                           Duration at_most, Done done)
    : state_(std::make_shared<State>(loop, address, std::move(call), std::move(done))) {
  state_->limit_to(is_ssh_link(address) ? std::max(at_most, ssh_link_timeout) : at_most);
  state_->start(address);
}

SecureDialer::SecureDialer(posix::Loop& loop, posix::Fd socket, const PeerAddress& where,
                           auth::Call call, Duration at_most, Done done)
    : state_(std::make_shared<State>(loop, where, std::move(call), std::move(done))) {
  state_->limit_to(at_most);
  state_->greet(std::move(socket));
}

Refusals::Refusals(posix::Loop& loop, std::function<void(const std::string&)> note, Duration pause)
    : loop_(loop), note_(std::move(note)), pause_(pause) {}

void Refusals::add(const std::string& host, const std::string& why) {
  if (!note_) return;
  ++count_;
  why_ = why;
  if (hosts_.size() < hosts_named) {
    hosts_.insert(host);
  } else {
    more_hosts_ = more_hosts_ || !hosts_.contains(host);
  }
  if (!quiet_.pending()) tell();
}

void Refusals::tell() {
  std::string from;
  for (const std::string& host : hosts_) from += (from.empty() ? "" : ", ") + host;
  if (more_hosts_) from += " and others";
  const std::string note = count_ == 1 ? "refused a connection from " + from + ": " + why_
                                       : "refused " + std::to_string(count_) +
                                             " connections within " + format_short(pause_) +
                                             ", from " + from + ". Last reason: " + why_;
  count_ = 0;
  hosts_.clear();
  more_hosts_ = false;
  quiet_ = loop_.after(pause_, [this] {
    if (count_ > 0) tell();
  });
  note_(note);
}

struct Gate::State : std::enable_shared_from_this<Gate::State> {
 public:
  State(posix::Loop& loop, auth::Answering answering, GateLimits limits, Told told)
      : loop_(loop),
        answering_(std::move(answering)),
        limits_(limits),
        told_(std::move(told)),
        refusals_(loop, told_.note) {}

  void take(posix::Fd socket, const PeerAddress& from) {
    make_room(from.host);
    if (dropped_) return;
    const std::uint64_t number = next_++;
    Greeting greeting(loop_, std::move(socket), auth::Handshake::respond(answering_),
                      [weak = weak_from_this(), number](Result<SecureSocket> made) {
                        if (const auto self = weak.lock()) self->done(number, std::move(made));
                      });
    guests_.emplace(number, Guest{std::move(greeting), from.host, loop_.now() + limits_.at_most});
    if (!deadline_.pending()) arm();
  }

  /// The handle is gone.
  void drop() {
    dropped_ = true;
    guests_.clear();
    deadline_.cancel();
  }

 private:
  struct Guest {
    Greeting greeting;
    std::string host;
    Moment until;
  };
  using Guests = std::map<std::uint64_t, Guest>;  // in the order they came

  void make_room(const std::string& host) {
    std::size_t of_host = 0;
    auto oldest = guests_.end();
    for (auto guest = guests_.begin(); guest != guests_.end(); ++guest) {
      if (guest->second.host != host) continue;
      if (of_host++ == 0) oldest = guest;
    }
    if (of_host < limits_.handshakes_a_host) oldest = guests_.end();
    if (oldest == guests_.end() && guests_.size() >= limits_.handshakes) oldest = guests_.begin();
    if (oldest != guests_.end())
      turn_away(oldest, "too many concurrent handshakes (the limits are " +
                            std::to_string(limits_.handshakes_a_host) + " per host and " +
                            std::to_string(limits_.handshakes) + " in total)");
  }

  void turn_away(Guests::iterator guest, const std::string& why) {
    const std::string host = std::move(guest->second.host);
    guests_.erase(guest);
    refusals_.add(host, why);
  }

  /// All have the same time: the first to come is the first to go.
  void arm() {
    deadline_ = loop_.at(guests_.begin()->second.until, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->turn_away_slow();
    });
  }

  void turn_away_slow() {
    const Moment now = loop_.now();
    while (!guests_.empty() && guests_.begin()->second.until <= now) {
      turn_away(guests_.begin(), "no handshake within " + format_short(limits_.at_most));
    }
    if (!guests_.empty()) arm();
  }

  void done(std::uint64_t number, Result<SecureSocket> made) {
    const auto guest = guests_.find(number);
    if (dropped_ || guest == guests_.end()) return;
    const std::string host = std::move(guest->second.host);
    guests_.erase(guest);
    if (!made.ok()) {
      // Who hangs up has found a better address, as peers do that dial several at once.
      const bool hung_up = made.error().code == Code::not_found || made.error().code == Code::io;
      if (!hung_up) refusals_.add(host, made.error().message);
      return;
    }
    // A person may stop a command, and a relay waits for one; a link's other end is never stopped
    // and well. Of a callback the reader is here.
    const auth::Purpose purpose = made.value().session.purpose;
    if (purpose == auth::Purpose::client || purpose == auth::Purpose::relay ||
        purpose == auth::Purpose::passage)
      allow_stopped_reader(made.value().socket.get());
    told_.entered(std::move(made).value());
  }

  posix::Loop& loop_;
  auth::Answering answering_;
  GateLimits limits_;
  Told told_;
  Refusals refusals_;
  Guests guests_;
  std::uint64_t next_ = 0;
  posix::Timer deadline_;
  bool dropped_ = false;
};

Gate::Gate(posix::Loop& loop, auth::Answering answering, GateLimits limits, Told told)
    : state_(std::make_shared<State>(loop, std::move(answering), limits, std::move(told))) {}

void Gate::take(posix::Fd socket, const PeerAddress& from) {
  const auto self = state_->shared_from_this();  // a note may drop the gate
  self->take(std::move(socket), from);
}

}  // namespace gpl::net
