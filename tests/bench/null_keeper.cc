// null_keeper SOCKET: a keeper that runs nothing. What it is told to start has ended a moment
// later, in random order, one in ten with exit code 1. For tests/bench/no_work.py.
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "gpl/posix/clock.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "gpl/wire/keeper_message.h"

namespace {

using namespace gpl;
using namespace gpl::wire;

class NullKeeper {
 public:
  explicit NullKeeper(int socket) : socket_(socket) {}

  void serve() {
    say(KeeperHello{keeper_protocol, keeper_protocol, "bench", "bench pid:[1] 1"});
    say(from_keeper::Listed{});
    flush();
    std::string chunk(std::size_t{1} << 20U, '\0');
    for (ssize_t got = 0; (got = ::recv(socket_, chunk.data(), chunk.size(), 0)) > 0;) {
      reader_.feed({chunk.data(), static_cast<std::size_t>(got)});
      while (true) {
        const auto frame = reader_.next();
        if (!frame.ok() || !frame.value()) break;
        const auto message = decode<PeerToKeeper>(*frame.value());
        if (!message.ok()) return;
        const auto* start = std::get_if<to_keeper::Start>(&message.value());
        if (start == nullptr) continue;
        const Fence& first = start->order.fence;
        running_.push_back({start->order.job, first});
        for (const TaskId task : start->others)
          running_.push_back({start->order.job, {first.epoch, first.attempt, task}});
      }
      end_all();
    }
  }

 private:
  struct Running {
    JobId job;
    Fence fence;
  };

  void end_all() {
    std::shuffle(running_.begin(), running_.end(), random_);
    const Instant now = posix::wall_clock();
    for (const Running& run : running_) {
      const Outcome outcome = Exited{random_() % 10 == 0 ? 1 : 0};
      say(from_keeper::Ended{
          run.job, run.fence.task, {run.fence, now, outcome, now, false}, false, true});
    }
    running_.clear();
    flush();
  }

  void say(const KeeperToPeer& message) { writer_.add(encode(message)); }
  void flush() {
    std::array<std::string_view, 64> pieces;
    std::string bytes;
    while (const std::size_t count = writer_.gather(pieces)) {
      const std::size_t before = bytes.size();
      for (std::size_t i = 0; i < count; ++i) bytes += pieces[i];
      writer_.wrote(bytes.size() - before);
    }
    (void)posix::write_all(socket_, bytes);
  }

  int socket_;
  FrameReader reader_{frame_limit_bytes};
  FrameWriter writer_;
  std::vector<Running> running_;
  std::mt19937 random_{7};
};

}  // namespace

int main(int argc, char** argv) {
  sockaddr_un address = {};
  if (argc != 2 || std::strlen(argv[1]) >= sizeof address.sun_path) {
    std::fputs("usage: null_keeper SOCKET\n", stderr);
    return 2;
  }
  std::signal(SIGPIPE, SIG_IGN);
  address.sun_family = AF_UNIX;
  std::strcpy(address.sun_path, argv[1]);
  ::unlink(argv[1]);
  const posix::Fd listener(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (::bind(listener.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(listener.get(), 8) != 0) {
    std::perror("null_keeper");
    return 1;
  }
  while (true) {
    const posix::Fd peer(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
    if (peer.valid()) NullKeeper(peer.get()).serve();
  }
}
