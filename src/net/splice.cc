#include "gpl/net/splice.h"

#include <sys/socket.h>

#include <array>
#include <asio/buffer.hpp>
#include <asio/generic/stream_protocol.hpp>
#include <asio/write.hpp>
#include <memory>
#include <utility>

#include "gpl/posix/loop_state.h"

namespace gpl::net {

struct Splice::State : std::enable_shared_from_this<Splice::State> {
 public:
  State(posix::Loop& loop, std::function<void()> closed)
      : loop_(loop.state()),
        sockets_{Socket(loop_->context), Socket(loop_->context)},
        closed_(std::move(closed)) {}

  /// A socket that cannot be assigned fails its first read.
  void start(std::array<posix::Fd, 2> descriptors) {
    for (const std::size_t side : {0U, 1U}) {
      asio::error_code error;
      sockets_[side].assign(asio::generic::stream_protocol(AF_UNSPEC, 0), descriptors[side].get(),
                            error);
      if (!error) (void)descriptors[side].release();
    }
    read(0);
    read(1);
  }

  /// The handle is gone.
  void drop() {
    closed_ = {};
    asio::error_code ignored;
    for (Socket& socket : sockets_) socket.close(ignored);
  }

 private:
  using Socket = asio::generic::stream_protocol::socket;

  // NOLINTBEGIN(misc-no-recursion): each operation starts the next one from the loop
  void read(std::size_t from) {
    sockets_[from].async_read_some(
        asio::buffer(buffers_[from]),
        [self = shared_from_this(), from](const asio::error_code& error, std::size_t size) {
          error ? self->end(from, error) : self->write(from, size);
        });
  }

  void write(std::size_t from, std::size_t size) {
    asio::async_write(
        sockets_[1 - from], asio::buffer(buffers_[from], size),
        [self = shared_from_this(), from](const asio::error_code& error, std::size_t) {
          error ? self->end(from, error) : self->read(from);
        });
  }
  // NOLINTEND(misc-no-recursion)

  void end(std::size_t from, const asio::error_code& error) {
    asio::error_code ignored;
    sockets_[1 - from].shutdown(Socket::shutdown_send, ignored);
    if (error == asio::error::eof && !std::exchange(is_half_closed_, true)) return;
    if (const std::function<void()> closed = std::exchange(closed_, {})) closed();
  }

  std::shared_ptr<posix::LoopState> loop_;
  std::array<Socket, 2> sockets_;
  std::array<std::array<char, buffer_bytes>, 2> buffers_;  // untouched pages cost nothing
  std::function<void()> closed_;
  bool is_half_closed_ = false;
};

Splice::Splice(posix::Loop& loop, posix::Fd one, posix::Fd other, std::function<void()> closed)
    : state_(std::make_shared<State>(loop, std::move(closed))) {
  state_->start({std::move(one), std::move(other)});
}

}  // namespace gpl::net
