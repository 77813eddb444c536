#include "gpl/gang/remote_input.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "gpl/posix/error.h"

namespace gpl::gang {

void TaskInputSender::grant(posix::Loop& loop, std::uint64_t bytes) {
  credit_bytes_ += bytes;
  if (!std::exchange(has_started_, true)) {
    auto watch = loop.watch(STDIN_FILENO, posix::Ready::read, [this, &loop] { send_block(loop); });
    if (!watch.ok()) {
      status_ = watch.error();
      return loop.stop();
    }
    watch_ = std::move(watch).value();
  }
  watch_.want(credit_bytes_ > 0 && !has_ended_);
}

void TaskInputSender::send_block(posix::Loop& loop) {
  constexpr std::uint64_t max_block_bytes = 65536;
  std::string block(std::min(credit_bytes_, max_block_bytes), '\0');
  const ssize_t got = ::read(STDIN_FILENO, block.data(), block.size());
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (got < 0) {
    status_ = posix::io_error("cannot read standard input");
    return loop.stop();
  }
  block.resize(static_cast<std::size_t>(got));
  credit_bytes_ -= block.size();
  has_ended_ = block.empty();
  watch_.want(credit_bytes_ > 0 && !has_ended_);
  send_(wire::in_gang::Wrote{false, std::move(block)});
}

Result<posix::Fd> TaskInputReceiver::open(posix::Loop& loop) {
  constexpr std::uint64_t window_bytes = std::uint64_t{256} << 10U;
  Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) return pipe.error();
  pipe_ = std::move(pipe.value().write);
  auto watch = loop.watch(pipe_.get(), posix::Ready::write, [this] { write_pending(); });
  if (!watch.ok()) return watch.error();
  watch_ = std::move(watch).value();
  send_(wire::in_gang::Took{window_bytes});
  return std::move(pipe.value().read);
}

void TaskInputReceiver::receive(const std::string& block) {
  if (!pipe_.valid()) return;
  pending_ += block;
  has_ended_ = block.empty();
  write_pending();
}

void TaskInputReceiver::write_pending() {
  const ssize_t written =
      pending_.empty() ? 0 : ::write(pipe_.get(), pending_.data(), pending_.size());
  const bool is_broken = written < 0 && errno != EAGAIN;
  if (written > 0) {
    pending_.erase(0, static_cast<std::size_t>(written));
    send_(wire::in_gang::Took{static_cast<std::uint64_t>(written)});
  }
  watch_.want(!pending_.empty());
  if (!is_broken && !(has_ended_ && pending_.empty())) return;
  watch_.cancel();
  pipe_.reset();
}

}  // namespace gpl::gang
