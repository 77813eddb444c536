#pragma once

#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstring>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "../marked_processes.h"
#include "attempt/journal_content.h"
#include "attempt/keeper/keeper_journal.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/keeper.h"
#include "gpl/attempt/kept_output.h"
#include "gpl/config/folders.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "temporary_folder.h"

/// A keeper in a process of its own, and this test as its peer.
class KeeperScene {
 public:
  using ToKeeper = gpl::wire::PeerToKeeper;
  using FromKeeper = gpl::wire::KeeperToPeer;

  explicit KeeperScene(const std::string& state = "") {
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);  // to be handed the guards
    options.state_folder = state.empty() ? folder_.path() : state;
    options.version = "test";
    options.times.grace = options.times.default_grace = gpl::seconds(1);
    REQUIRE(::chmod(folder_.path().c_str(), 01777) == 0);
    options.lock_folders = {folder_.path()};
    options.peer_comes_back = gpl::seconds(60);
  }
  KeeperScene(const KeeperScene&) = delete;
  ~KeeperScene() {
    kill_keeper();
    CHECK(eventually([&] {
      while (::waitpid(-1, nullptr, WNOHANG) > 0) {
      }
      return processes_with(mark).empty();
    }));
  }

  gpl::attempt::KeeperOptions options;
  const std::string mark = unique_mark();
  bool followed = false;  ///< as attempts are started
  std::vector<gpl::wire::Secret> secrets;
  std::vector<FromKeeper> said;
  std::map<gpl::Fence, gpl::EndedAttempt> ended;  ///< and not forgotten

  const std::string& state() const { return options.state_folder; }
  std::string work_path(std::uint64_t number) const { return attempt_path(number) + "/work"; }
  std::string attempt_path(std::uint64_t number) const {
    return state() + "/attempts/1." + std::to_string(number) + ".0";
  }

  /// `first` is called in its process, before it begins.
  pid_t start_keeper(const std::function<void()>& first = [] {}) {
    keeper_ = ::fork();
    if (keeper_ == 0) {
      ::setsid();
      first();
      ::_exit(gpl::attempt::run_keeper(options).ok() ? 0 : 1);
    }
    return keeper_;
  }
  void kill_keeper() {
    socket_.reset();
    if (keeper_ <= 0) return;
    ::kill(keeper_, SIGKILL);
    ::waitpid(keeper_, nullptr, 0);
    keeper_ = -1;
    // A child that it had only just forked holds its lock and its socket for a moment longer.
    CHECK(eventually([&] { return !is_locked() && !try_connect(); }));
    socket_.reset();
  }
  bool is_locked() const {
    const gpl::posix::Fd lock(::open((state() + "/keeper.lock").c_str(), O_RDONLY | O_CLOEXEC));
    return lock.valid() && ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0;
  }
  pid_t keeper() const { return keeper_; }
  /// -1 when it has not ended in time.
  int keeper_exit() {
    int status = 0;
    if (!eventually([&] { return ::waitpid(keeper_, &status, WNOHANG) == keeper_; })) return -1;
    keeper_ = -1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }

  void connect() {
    connect_raw();
    send(
        gpl::wire::KeeperHello{gpl::wire::keeper_protocol, gpl::wire::keeper_protocol, "test", ""});
    send(gpl::wire::to_keeper::OfferChanged{offer});
    REQUIRE(until([&] { return count<gpl::wire::from_keeper::Listed>() > 0; }));
  }
  /// As a peer does every two seconds.
  void say_current() {
    send(gpl::wire::to_keeper::Current{gpl::Moment{gpl::posix::boot_clock().since_epoch_ms}});
  }
  bool try_connect() {
    const auto path = gpl::config::socket_path(state(), "keeper.sock");
    if (!path.ok()) return false;
    sockaddr_un address = {};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.value().c_str(), path.value().size() + 1);
    socket_.reset(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    return ::connect(socket_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) ==
           0;
  }
  void connect_raw() {
    said.clear();
    reader_ = gpl::wire::FrameReader(gpl::wire::frame_limit_bytes);
    REQUIRE(eventually([&] { return try_connect(); }));
  }
  void disconnect() { socket_.reset(); }
  bool hung_up() {
    return until([&] { return closed_; });
  }
  void send_bytes(std::string_view bytes) {
    while (!bytes.empty()) {
      const ssize_t put = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (put <= 0) return;
      bytes.remove_prefix(static_cast<std::size_t>(put));
    }
  }
  void send(const ToKeeper& message) {
    gpl::wire::FrameWriter writer;
    writer.add(gpl::wire::encode(message));
    std::array<std::string_view, 8> pieces;
    std::string bytes;
    const std::size_t count = writer.gather(pieces);
    for (std::size_t i = 0; i < count; ++i) bytes += pieces[i];
    send_bytes(bytes);
  }

  /// Takes what the keeper says until `condition` holds.
  template <class Condition>
  bool until(Condition condition, std::chrono::seconds limit = std::chrono::seconds(20)) {
    closed_ = false;
    return eventually(
        [&] {
          receive();
          return condition();
        },
        limit);
  }
  template <class T>
  const T* find(const gpl::Fence& attempt) const {
    for (auto each = said.rbegin(); each != said.rend(); ++each) {
      const T* found = std::get_if<T>(&*each);
      if (found != nullptr && fence_of(found->attempt) == attempt) return found;
    }
    return nullptr;
  }
  template <class T>
  std::size_t count() const {
    std::size_t count = 0;
    for (const FromKeeper& each : said)
      if (std::holds_alternative<T>(each)) ++count;
    return count;
  }

  static gpl::Fence fence(std::uint64_t number) { return {1, gpl::AttemptId{number}}; }
  gpl::AttemptOrder order_of(std::uint64_t number, const std::string& script) const {
    gpl::AttemptOrder order;
    order.fence = fence(number);
    order.job = gpl::JobId{number};
    order.description.spec.command = {"/bin/sh", "-c", script};
    const std::size_t equals = mark.find('=');
    order.description.spec.env = {{mark.substr(0, equals), mark.substr(equals + 1)}};
    return order;
  }
  void order(const gpl::AttemptOrder& what, std::vector<gpl::TaskId> others = {}) {
    say_current();
    send(gpl::wire::to_keeper::Start{what, secrets, followed, "", {}, std::move(others)});
  }
  void end(std::uint64_t number) { send(gpl::wire::to_keeper::End{fence(number)}); }
  void forget(std::uint64_t number) { send(gpl::wire::to_keeper::Forget{fence(number)}); }
  void start(std::uint64_t number, const std::string& script) { order(order_of(number, script)); }
  bool runs(std::uint64_t number) {
    return until([&] { return find<gpl::wire::from_keeper::Running>(fence(number)) != nullptr; });
  }
  /// Lost{"not told"}: it has not ended in time.
  gpl::Outcome outcome(std::uint64_t number,
                       std::chrono::seconds limit = std::chrono::seconds(20)) {
    const bool told = until([&] { return ended.contains(fence(number)); }, limit);
    return told ? ended.at(fence(number)).outcome : gpl::Lost{"not told"};
  }
  std::string output(std::uint64_t number, const std::string& stream = "stdout") const {
    return output(fence(number), stream);
  }
  /// From its record if the keeper has sent one, and otherwise from its file.
  std::string output(const gpl::Fence& attempt, const std::string& stream = "stdout") const {
    using gpl::wire::OutputStream;
    if (const auto* end = find<gpl::wire::from_keeper::Ended>(attempt); end && *end->record)
      return gpl::attempt::OutputRecord::unpack((*end->record)->packed)
          .value()
          .text_of(stream == "stdout" ? OutputStream::out : OutputStream::err);
    const std::string path = gpl::attempt::AttemptFolder::path_of(state() + "/attempts", attempt);
    return gpl::posix::read_file_at(AT_FDCWD, path + "/" + stream, std::size_t{1} << 30)
        .value_or("");
  }
  /// What the keeper has written down of how it ended.
  std::optional<gpl::attempt::KeeperJournal::Exit> kept(std::uint64_t number) const {
    const std::string path = state() + "/attempts";
    const gpl::posix::Fd folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const auto content = journal_content(folder.get());
    if (!content.ok()) return std::nullopt;
    const auto found = content.value().exits.find(fence(number));
    if (found == content.value().exits.end()) return std::nullopt;
    return found->second;
  }
  bool acknowledged(std::uint64_t number) const {
    const auto exit = kept(number);
    return exit && exit->acknowledged;
  }
  gpl::attempt::SkippedOutput skipped(std::uint64_t number) const {
    const gpl::posix::Fd folder(
        ::open(attempt_path(number).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const auto skipped = gpl::attempt::read_skipped(folder.get());
    CHECK(skipped.ok());
    return skipped.ok() ? skipped.value() : gpl::attempt::SkippedOutput{};
  }

  gpl::PeerOffer offer;
  gpl::wire::KeeperHello keeper_hello;

 private:
  void receive() {
    char chunk[65536];
    const ssize_t got = ::recv(socket_.get(), chunk, sizeof chunk, MSG_DONTWAIT);
    if (got == 0 || (got < 0 && errno == ECONNRESET)) closed_ = true;
    if (got <= 0) return;
    reader_.feed({chunk, static_cast<std::size_t>(got)});
    while (true) {
      const auto frame = reader_.next();
      REQUIRE(frame.ok());
      if (!frame.value()) break;
      auto message = gpl::wire::decode<FromKeeper>(*frame.value());
      REQUIRE(message.ok());
      hear(std::move(message).value());
    }
  }
  void hear(FromKeeper message) {
    if (const auto* hello = std::get_if<gpl::wire::KeeperHello>(&message)) {
      keeper_hello = *hello;
      return;
    }
    const auto* end = std::get_if<gpl::wire::from_keeper::Ended>(&message);
    if (end != nullptr && !end->forgotten) ended[end->attempt.fence] = end->attempt;
    said.push_back(std::move(message));
  }
  static const gpl::Fence& fence_of(const gpl::Fence& fence) { return fence; }
  static const gpl::Fence& fence_of(const gpl::EndedAttempt& ended) { return ended.fence; }

  TemporaryFolder folder_;
  pid_t keeper_ = -1;
  gpl::posix::Fd socket_;
  gpl::wire::FrameReader reader_{gpl::wire::frame_limit_bytes};
  bool closed_ = false;
};
