#include "migrate/old_processes.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "gpl/attempt/keeper_files.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/core/time.h"
#include "gpl/posix/error.h"
#include "gpl/posix/peer_credentials.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "gpl/wire/keeper_message.h"
#include "migrate/attempts.h"

namespace gpl::migrate {
namespace {

/// Code::busy if the file is still locked after `timeout`.
Result<posix::Fd> lock_file(const std::string& path, Duration timeout) {
  constexpr int poll_ms = 10;
  posix::Fd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file.valid()) return posix::io_error("cannot open " + path);
  for (std::int64_t waited_ms = 0;; waited_ms += poll_ms) {
    if (::flock(file.get(), LOCK_EX | LOCK_NB) == 0) return file;
    if (errno != EWOULDBLOCK) return posix::io_error("cannot lock " + path);
    if (waited_ms >= timeout.count_ms) return Error{Code::busy, path + " is locked"};
    ::usleep(poll_ms * 1000);
  }
}

std::string name_of_keeper(pid_t pid) {
  return "the old keeper (" + (pid > 0 ? "process " + std::to_string(pid) : "gpl-keeper") + ")";
}

/// The process that listens on the keeper's socket, or 0 if that is not known.
pid_t find_keeper(const std::string& state_directory) {
  const Result<posix::Fd> socket = attempt::connect_to_keeper(state_directory, 0);
  return socket.ok() ? posix::peer_credentials(socket.value().get()).value_or({}).pid : 0;
}

Error still_runs(const std::string& keeper, const std::set<JobId>& running) {
  std::vector<std::string> jobs;
  jobs.reserve(running.size());
  for (const JobId job : running) jobs.push_back(std::to_string(job.value));
  return Error{Code::busy, keeper + " is still running " + (jobs.size() == 1 ? "job " : "jobs ") +
                               short_list(jobs) +
                               ". Start the worker again when no job is running; outcomes and "
                               "output are kept. Ending the keeper with SIGTERM ends its jobs, "
                               "which then count as lost"};
}

Result<posix::Fd> await_keeper_exit(const std::string& state_directory, const std::string& keeper,
                                    Duration timeout) {
  Result<posix::Fd> lock = attempt::lock_generation(state_directory, 0, timeout);
  if (lock.ok() || lock.error().code != Code::busy) return lock;
  return Error{Code::busy, keeper +
                               " has no running jobs but could not be ended. End that process, "
                               "then start the worker again"};
}

/// A blocking conversation with the keeper of generation 0.
class OldKeeperCall {
 public:
  explicit OldKeeperCall(posix::Fd socket) : socket_(std::move(socket)) {}

  void send(const wire::PeerToKeeper& message) {
    wire::FrameWriter writer;
    writer.add(wire::encode(message));
    std::array<std::string_view, 2> pieces;
    for (const std::string_view piece : std::span(pieces).first(writer.gather(pieces)))
      (void)::send(socket_.get(), piece.data(), piece.size(), MSG_NOSIGNAL);
  }

  /// Skips what cannot be decoded. Returns nothing after a second of silence, or at the end.
  std::optional<wire::KeeperToPeer> receive() {
    constexpr int timeout_ms = 1000;
    for (auto frame = reader_.next(); frame.ok(); frame = reader_.next()) {
      if (frame.value()) {
        if (auto message = wire::decode<wire::KeeperToPeer>(*frame.value()); message.ok())
          return std::move(message).value();
        continue;
      }
      pollfd event{socket_.get(), POLLIN, 0};
      std::array<char, 65536> bytes{};
      const ssize_t got =
          ::poll(&event, 1, timeout_ms) > 0 ? ::read(socket_.get(), bytes.data(), bytes.size()) : 0;
      if (got <= 0) break;
      reader_.feed({bytes.data(), static_cast<std::size_t>(got)});
    }
    return std::nullopt;
  }

 private:
  posix::Fd socket_;
  wire::FrameReader reader_{wire::frame_limit_bytes};
};

}  // namespace

Result<posix::Fd> lock_out_peer(const std::string& state_directory) {
  Result<posix::Fd> lock = lock_file(state_directory + "/peer/lock", milliseconds(200));
  if (lock.ok() || lock.error().code != Code::busy) return lock;
  return Error{Code::busy,
               "its worker is still running. Stop the worker on every machine of the cluster "
               "(gpl worker stop), then start this one again"};
}

Result<posix::Fd> lock_out_keeper(const std::string& state_directory, const Report& report) {
  Result<posix::Fd> lock = attempt::lock_generation(state_directory, 0);
  if (lock.ok() || lock.error().code != Code::busy) return lock;

  const Result<UnfinishedAttempts> unfinished = find_unfinished_attempts(state_directory);
  if (!unfinished.ok()) return unfinished.error();
  const pid_t pid = find_keeper(state_directory);
  const std::string keeper = name_of_keeper(pid);
  if (const std::vector<JobId>& started = unfinished.value().started; !started.empty())
    return still_runs(keeper, {started.begin(), started.end()});
  // After SIGTERM the keeper records attempts that have not started as lost. After SIGKILL they are
  // started by the next keeper.
  const int signal = unfinished.value().has_unstarted ? SIGKILL : SIGTERM;
  const bool signalled = pid > 0 && ::kill(pid, signal) == 0;
  lock = await_keeper_exit(state_directory, keeper, signalled ? seconds(30) : seconds(1));
  if (lock.ok() && signalled) report("ended " + keeper + ", which had no running jobs");
  return lock;
}

bool has_uncontrollable_keeper(const std::string& state_directory) {
  Result<posix::Fd> socket = attempt::connect_to_keeper(state_directory, 0);
  if (!socket.ok()) return false;
  const auto message = OldKeeperCall(std::move(socket).value()).receive();
  const auto* hello = message ? std::get_if<wire::KeeperHello>(&*message) : nullptr;
  return hello != nullptr && hello->newest_protocol < wire::keeper_protocol;
}

Status end_uncontrollable_keeper(const std::string& state_directory, const Report& report) {
  Result<posix::Fd> socket = attempt::connect_to_keeper(state_directory, 0);
  if (!socket.ok()) return success();
  const pid_t pid = posix::peer_credentials(socket.value().get()).value_or({}).pid;
  OldKeeperCall call(std::move(socket).value());
  // A keeper speaks first, and keeps its peer until another one replies.
  std::optional<wire::KeeperToPeer> message = call.receive();
  const auto* hello = message ? std::get_if<wire::KeeperHello>(&*message) : nullptr;
  if (hello == nullptr || hello->newest_protocol >= wire::keeper_protocol) return success();
  const Result<posix::Fd> peer_lock = lock_out_peer(state_directory);
  if (!peer_lock.ok()) return peer_lock.error().code == Code::busy ? success() : peer_lock.error();

  const std::string keeper = name_of_keeper(pid) + " of gpl " + printable(hello->version);
  call.send(wire::KeeperHello{hello->oldest_protocol, hello->newest_protocol, GPL_VERSION, ""});
  std::set<JobId> running;
  while ((message = call.receive()) && !std::holds_alternative<wire::from_keeper::Listed>(*message))
    if (const auto* attempt = std::get_if<wire::from_keeper::Running>(&*message);
        attempt != nullptr && attempt->started_at)
      running.insert(attempt->job);
  if (!running.empty()) return still_runs(keeper, running);
  if (!message)
    return Error{Code::busy, keeper + " did not list its jobs in time. Start the worker again"};
  call.send(wire::to_keeper::Retire{});
  const Result<posix::Fd> lock = await_keeper_exit(state_directory, keeper, seconds(30));
  if (!lock.ok()) return lock.error();
  report("ended " + keeper + ", which had no running jobs");
  return success();
}

}  // namespace gpl::migrate
