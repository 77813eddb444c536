#include "gpl/net/connection.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <asio/buffer.hpp>
#include <asio/generic/stream_protocol.hpp>
#include <asio/ip/tcp.hpp>
#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "gpl/auth/channel.h"
#include "gpl/posix/error.h"
#include "gpl/posix/loop_state.h"
#include "gpl/posix/tcp_options.h"
#include "gpl/wire/frame.h"
#include "net/incoming.h"
#include "net/outgoing.h"

namespace gpl::net {
namespace {

std::atomic<std::uint64_t> total_sent_bytes;
std::atomic<std::uint64_t> total_received_bytes;

// Within a turn this much is collected before it is written: more would only cost memory.
constexpr std::size_t eager_bytes = std::size_t{256} * 1024;
// Pieces a call. A piece of small frames is 64 KiB, so that more than a socket takes is offered.
constexpr std::size_t pieces_per_write = 64;
// Of a peer that no longer reads but goes on sending, only this many buffers are read.
constexpr int last_reads = 16;

bool gone(const asio::error_code& error) {
  return error == asio::error::broken_pipe || error == asio::error::connection_reset;
}

}  // namespace

/// A Connection but for its handle. The loop refers to it weakly, and holds it while it is called:
/// so its callbacks may drop the handle.
struct Connection::State : std::enable_shared_from_this<Connection::State> {
 public:
  State(posix::Loop& loop, ConnectionOptions options, Told told);

  /// From now on all is sealed and opened.
  void secure(auth::Channel channel);
  Status start(posix::Fd socket);
  /// The handle is gone: nothing is told any more.
  void drop();

  void send(ByteChain payload);
  void pause();
  void resume();
  void finish();
  void end(CloseCause cause, std::string message);

  void set_frame_limit(std::size_t bytes) { incoming_.set_limit(bytes); }
  const SharedBytes& frame_owner() const { return frame_owner_; }
  std::size_t queued_bytes() const { return outgoing_.queued_bytes(); }
  bool open() const { return phase_ == Phase::open && !broken_.has_value(); }
  int descriptor() const { return descriptor_; }

 private:
  enum class Phase {
    open,
    writing_rest,   ///< `close_after_writing`: what comes is dropped
    awaiting_peer,  ///< all is written, and the peer was told that no more comes
    ended,          ///< the socket is closed; `closed` is told at the end of the turn
  };

  void wait_to_read();
  void wait_to_write();
  void close_socket();
  bool read();
  void reading_failed(const asio::error_code& error);
  std::function<void()> posting(void (State::*method)());
  void deliver();
  void ended_by_peer(std::string message);
  void read_rest();
  void ask_flush();
  void flush();
  void write();
  void tell_pressure();
  void resumed();
  void farewell_over();
  void tell_closed();
  template <class F>
  std::function<void()> weakly(F method);

  std::shared_ptr<posix::LoopState> loop_;
  asio::generic::stream_protocol::socket socket_;
  int descriptor_ = -1;
  posix::Timer farewell_;
  ConnectionOptions options_;
  Told told_;
  Incoming incoming_{options_.frame_limit_bytes, posting(&State::resumed)};
  SharedBytes frame_owner_;
  Outgoing outgoing_{posting(&State::flush)};
  Phase phase_ = Phase::open;
  bool paused_ = false;
  bool reading_ = false;  ///< waits for something to read
  bool blocked_ = false;  ///< the system takes no more for now: waits until it does
  bool pressed_ = false;  ///< as `pressure` was last told
  bool flush_asked_ = false;
  bool dropped_ = false;
  std::optional<asio::error_code> broken_;  ///< writing failed; what came before is still read
  Closing closing_;
};

Connection::State::State(posix::Loop& loop, ConnectionOptions options, Told told)
    : loop_(loop.state()), socket_(loop_->context), options_(options), told_(std::move(told)) {}

/// The call of a method, unless the connection has been dropped by then.
template <class F>
std::function<void()> Connection::State::weakly(F method) {
  return [weak = weak_from_this(), method] {
    const auto self = weak.lock();
    if (self != nullptr && !self->dropped_) (self.get()->*method)();
  };
}

/// The same for another thread to call, while this object lives.
std::function<void()> Connection::State::posting(void (State::*method)()) {
  return [this, method] { asio::post(loop_->context, weakly(method)); };
}

void Connection::State::secure(auth::Channel channel) {
  outgoing_.seal_with(std::move(channel.sealer));
  incoming_.open_with(std::move(channel.opener));
}

Status Connection::State::start(posix::Fd socket) {
  asio::error_code error;
  socket_.assign(asio::generic::stream_protocol(AF_UNSPEC, 0), socket.get(), error);
  if (error)
    return posix::io_error("cannot register a connection with the event loop", error.value());
  descriptor_ = socket.release();
  socket_.non_blocking(true, error);
  if (error) return posix::io_error("cannot make a connection non-blocking", error.value());
  wait_to_read();
  return success();
}

void Connection::State::drop() {
  dropped_ = true;
  phase_ = Phase::ended;
  farewell_.cancel();
  close_socket();
  outgoing_.clear();
  incoming_.clear();
}

void Connection::State::close_socket() {
  asio::error_code ignored;
  socket_.close(ignored);
  descriptor_ = -1;
}

void Connection::State::wait_to_read() {
  // The system holds the rest back until the threads have caught up.
  if (!incoming_.has_space()) return;
  if (phase_ == Phase::ended || (phase_ == Phase::open && paused_) || std::exchange(reading_, true))
    return;
  socket_.async_wait(socket_.wait_read, [weak = weak_from_this()](const asio::error_code& error) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->reading_ = false;
    if (error || self->phase_ == Phase::ended || (self->phase_ == Phase::open && self->paused_))
      return;
    self->read();
    self->wait_to_read();
  });
}

void Connection::State::wait_to_write() {
  socket_.async_wait(socket_.wait_write, [weak = weak_from_this()](const asio::error_code& error) {
    const auto self = weak.lock();
    if (self == nullptr || error || self->phase_ == Phase::ended) return;
    self->blocked_ = false;
    self->flush();
  });
}

/// Reads once; with less than a buffer there is nothing more, and the loop tells otherwise. False
/// when nothing came.
bool Connection::State::read() {
  if (!incoming_.has_space()) return false;
  const std::span<char> space = incoming_.space();
  asio::error_code error;
  const std::size_t count = socket_.read_some(asio::buffer(space.data(), space.size()), error);
  if (count > 0) {
    if (phase_ != Phase::open) return true;
    if (outgoing_.is_encrypted()) total_received_bytes.fetch_add(count, std::memory_order_relaxed);
    incoming_.filled(count);
    deliver();
    return true;
  }
  if (error == asio::error::would_block || error == asio::error::interrupted) return false;
  reading_failed(error);
  return false;
}

void Connection::State::reading_failed(const asio::error_code& error) {
  if (error == asio::error::eof) {
    ended_by_peer("closed by the peer");
  } else if (gone(error)) {
    ended_by_peer("reading: " + posix::errno_text(error.value()));
  } else {
    end(CloseCause::failed, "reading: " + posix::errno_text(error.value()));
  }
}

void Connection::State::deliver() {
  while (phase_ == Phase::open && !paused_) {
    const auto payload = incoming_.next(frame_owner_);
    if (!payload.ok()) return end(CloseCause::bad_frame, payload.error().message);
    if (!payload.value().has_value()) return;
    told_.frame(*payload.value());
    frame_owner_ = {};
  }
}

void Connection::State::ended_by_peer(std::string message) {
  switch (phase_) {
    case Phase::open:
      if (!incoming_.within_message()) return end(CloseCause::peer, std::move(message));
      return end(CloseCause::cut_short, message + ", in the middle of a frame");
    case Phase::writing_rest:
      return end(CloseCause::peer, std::move(message));
    case Phase::awaiting_peer:
      return end(CloseCause::here, "closed");
    case Phase::ended:
      return;
  }
}

void Connection::State::send(ByteChain payload) {
  if (!open()) return;
  if (outgoing_.queued_bytes() > options_.queue_limit_bytes) {
    return end(CloseCause::too_slow,
               "the peer is not reading fast enough: " + std::to_string(outgoing_.queued_bytes()) +
                   " bytes are queued, and the limit is " +
                   std::to_string(options_.queue_limit_bytes));
  }
  outgoing_.add(std::move(payload));
  if (!blocked_ && outgoing_.queued_bytes() >= std::min(eager_bytes, options_.queue_limit_bytes)) {
    write();
  }
  ask_flush();
}

void Connection::State::ask_flush() {
  if (std::exchange(flush_asked_, true)) return;
  loop_->write_at_end_of_turn(weakly(&State::flush));
}

void Connection::State::flush() {
  flush_asked_ = false;
  if (phase_ == Phase::ended) return;
  if (!blocked_ && !broken_.has_value()) write();
  if (broken_.has_value()) return read_rest();
  if (phase_ == Phase::writing_rest && outgoing_.queued_bytes() == 0) {
    phase_ = Phase::awaiting_peer;
    asio::error_code ignored;
    socket_.shutdown(socket_.shutdown_send, ignored);
  }
  tell_pressure();
}

/// Hands the system what it takes. Calls nothing back, so that `send` may use it.
void Connection::State::write() {
  while (outgoing_.queued_bytes() > 0) {
    std::array<std::string_view, pieces_per_write> pieces;
    std::array<asio::const_buffer, pieces_per_write> buffers;
    const std::size_t count = outgoing_.gather(pieces);
    if (count == 0) return;
    std::size_t offered = 0;
    for (std::size_t i = 0; i < count; ++i) {
      buffers[i] = asio::buffer(pieces[i]);
      offered += pieces[i].size();
    }
    asio::error_code error;
    const std::size_t taken =
        socket_.write_some(std::span<const asio::const_buffer>(buffers.data(), count), error);
    if (error && error != asio::error::would_block) {
      broken_ = error;
      outgoing_.clear();
      return;
    }
    outgoing_.wrote(taken);
    if (outgoing_.is_encrypted()) total_sent_bytes.fetch_add(taken, std::memory_order_relaxed);
    if (taken == offered) continue;
    blocked_ = true;
    return wait_to_write();
  }
}

/// Writing failed. What the peer sent before, its reason perhaps, is told before the end.
void Connection::State::read_rest() {
  if (phase_ != Phase::open) {
    return end(gone(*broken_) ? CloseCause::peer : CloseCause::failed,
               "writing: " + posix::errno_text(broken_->value()));
  }
  for (int reads = 0; reads < last_reads && phase_ == Phase::open; ++reads) {
    if (paused_ || !incoming_.has_space()) return;  // `resumed` comes back here
    if (!read()) break;
  }
  if (phase_ != Phase::open || paused_ || !incoming_.has_space()) return;
  const std::string message = "writing: " + posix::errno_text(broken_->value());
  if (gone(*broken_)) return ended_by_peer(message);
  end(CloseCause::failed, message);
}

void Connection::State::tell_pressure() {
  const std::size_t queued = outgoing_.queued_bytes();
  const bool high =
      pressed_ ? queued > options_.low_water_bytes : queued > options_.high_water_bytes;
  if (high == pressed_ || phase_ != Phase::open) return;
  pressed_ = high;
  if (told_.pressure) told_.pressure(high);
}

void Connection::State::pause() { paused_ = true; }

void Connection::State::resume() {
  if (!std::exchange(paused_, false) || phase_ == Phase::ended) return;
  loop_->at_end_of_turn(weakly(&State::resumed));
}

/// What was kept comes before what is read, or before that there is no more to read.
void Connection::State::resumed() {
  deliver();
  wait_to_read();
  if (broken_.has_value() && phase_ == Phase::open && !paused_) read_rest();
}

void Connection::State::finish() {
  if (phase_ != Phase::open) return;
  phase_ = Phase::writing_rest;
  incoming_.clear();
  farewell_ = loop_->after(options_.farewell, weakly(&State::farewell_over));
  wait_to_read();
  ask_flush();
}

void Connection::State::farewell_over() {
  if (phase_ == Phase::awaiting_peer) return end(CloseCause::here, "closed");
  end(CloseCause::too_slow,
      "the peer is not reading fast enough: " + std::to_string(outgoing_.queued_bytes()) +
          " bytes were still queued when the connection was closed");
}

void Connection::State::end(CloseCause cause, std::string message) {
  if (phase_ == Phase::ended) return;
  phase_ = Phase::ended;
  closing_ = Closing{cause, std::move(message)};
  farewell_.cancel();
  close_socket();
  outgoing_.clear();
  incoming_.clear();
  loop_->at_end_of_turn(weakly(&State::tell_closed));
}

void Connection::State::tell_closed() { told_.closed(closing_); }

Result<Connection> Connection::adopt(posix::Loop& loop, posix::Fd socket, ConnectionOptions options,
                                     Told told) {
  auto state = std::make_shared<State>(loop, options, std::move(told));
  if (const Status started = state->start(std::move(socket)); !started.ok()) return started.error();
  return Connection(std::move(state));
}

Result<Connection> Connection::adopt(posix::Loop& loop, SecureSocket socket,
                                     ConnectionOptions options, Told told) {
  auto state = std::make_shared<State>(loop, options, std::move(told));
  state->secure(std::move(socket.session.channel));
  if (const Status started = state->start(std::move(socket.socket)); !started.ok())
    return started.error();
  return Connection(std::move(state));
}

void Connection::send(ByteChain payload) { state_->send(std::move(payload)); }
const SharedBytes& Connection::frame_owner() const { return state_->frame_owner(); }
std::size_t Connection::queued_bytes() const { return state_->queued_bytes(); }
bool Connection::open() const { return state_->open(); }
void Connection::pause() { state_->pause(); }
void Connection::resume() { state_->resume(); }
void Connection::set_frame_limit(std::size_t bytes) { state_->set_frame_limit(bytes); }
void Connection::close() { state_->end(CloseCause::here, "closed"); }
void Connection::close_after_writing() { state_->finish(); }
int Connection::descriptor() const { return state_->descriptor(); }

bool Connection::give_up_unsent() const {
  const linger at_once{1, 0};
  return posix::has_unacknowledged_data(descriptor()) &&
         ::setsockopt(descriptor(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once) == 0;
}

bool Connection::crosses_network() const {
  asio::ip::tcp::endpoint other;
  auto size = static_cast<socklen_t>(other.capacity());
  if (::getpeername(descriptor(), other.data(), &size) != 0 || other.data()->sa_family == AF_UNIX)
    return false;
  const asio::ip::address address = other.address();
  if (address.is_v6() && address.to_v6().is_v4_mapped())
    return !asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()).is_loopback();
  return !address.is_loopback();
}

Traffic total_traffic() { return {total_sent_bytes, total_received_bytes}; }

}  // namespace gpl::net
