#include "attempt/keeper/sync_process.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/write_errors.h"

namespace gpl::attempt {
namespace {

// A request is its kind, and a NUL before each path. A response is one of these, and a message.
constexpr char sync_succeeded = '+';
constexpr char sync_failed = '-';
constexpr std::size_t max_sync_response_bytes = 1024;

posix::Fd open_to_sync(int attempts, const std::string& path, int flags) {
  return posix::Fd(::openat(attempts, path.c_str(), flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
}

Status sync_path(int attempts, const std::string& path, bool (*sync)(int), int flags = O_RDONLY) {
  const posix::Fd file = open_to_sync(attempts, path, flags);
  if (file.valid() && sync(file.get())) return success();
  return posix::io_error("cannot sync attempts/" + path);
}

SyncResult sync_attempts(int attempts, const std::vector<std::string>& directories) {
  std::vector<std::string> files;
  for (const std::string& directory : directories)
    for (const char* name : {"/stdout", "/stderr", "/interrupted"}) {
      std::string path = directory + name;
      struct stat status;
      if (::fstatat(attempts, path.c_str(), &status, 0) == 0 && status.st_size > 0)
        files.push_back(std::move(path));
    }
  // One commit of the file system's journal then covers many files.
  for (const std::string& path : files)
    posix::start_writeback(open_to_sync(attempts, path, O_WRONLY).get());
  SyncResult result;
  for (const std::string& path : files)
    if (const Status synced = sync_path(attempts, path, posix::sync_data, O_WRONLY); !synced.ok())
      result.warning = synced.error().message;
  for (const std::string& directory : directories) {
    result.status = sync_path(attempts, directory, posix::sync_file);
    // A directory that somebody has deleted must not hold up the outcomes permanently.
    if (!result.status.ok() && result.status.error().code != Code::not_found) return result;
  }
  result.status = sync_path(attempts, ".", posix::sync_file);
  return result;
}

[[noreturn]] void serve_syncs(int socket, int attempts) {
  // A shutdown sends SIGTERM to every process, and is when this one matters most.
  ::signal(SIGTERM, SIG_IGN);
  posix::close_descriptors_but({socket, attempts});
  posix::set_process_title("gpl-sync");
  const posix::SyncRule rule(posix::SyncRule::Syncs::allowed);
  std::vector<char> buffer(posix::max_packet_bytes);
  while (true) {
    const posix::ReceivedPacket packet =
        posix::receive_packet(socket, buffer, posix::Blocking::yes);
    if (packet.kind == posix::ReceivedPacket::Kind::nothing_yet) continue;
    if (packet.kind != posix::ReceivedPacket::Kind::packet) ::_exit(0);
    const std::vector<std::string_view> parts = split({buffer.data(), packet.size}, '\0');
    const SyncResult result = perform_sync(
        attempts, {static_cast<SyncRequest::Kind>(buffer[0]), {parts.begin() + 1, parts.end()}});
    const std::string response = result.status.ok() ? sync_succeeded + result.warning
                                                    : sync_failed + result.status.error().message;
    if (!posix::send_packet(socket, response.substr(0, max_sync_response_bytes),
                            posix::Blocking::yes))
      ::_exit(0);
  }
}

}  // namespace

SyncResult perform_sync(int attempts, const SyncRequest& request) {
  switch (request.kind) {
    case SyncRequest::Kind::data:
      return {sync_path(attempts, request.paths.front(), posix::sync_data, O_WRONLY)};
    case SyncRequest::Kind::directory:
      return {sync_path(attempts, request.paths.front(), posix::sync_file)};
    case SyncRequest::Kind::attempts:
      return sync_attempts(attempts, request.paths);
    case SyncRequest::Kind::file_system:
      // syncfs reports only the errors since its descriptor was opened, so this uses the keeper's.
      if (!posix::sync_file_system(attempts)) return {posix::io_error("cannot sync attempts")};
      break;
    case SyncRequest::Kind::more_trees:
      break;
  }
  Status written = posix::check_written(attempts, ".", posix::SyncDepth::path);
  for (const std::string& path : request.paths)
    if (written.ok()) written = posix::check_written(attempts, path, posix::SyncDepth::tree);
  return {written};
}

SyncProcess::~SyncProcess() {
  if (!site_.family.has(child_)) return;
  ::kill(child_.pid, SIGKILL);
  // The state directory's file system can then be unmounted as soon as the keeper has exited.
  if (!is_busy_) ::waitpid(child_.pid, nullptr, 0);
}

Status SyncProcess::start() {
  watch_.cancel();
  socket_.reset();
  int ends[2];
  if (!posix::make_packet_pair(ends)) return posix::io_error("cannot create a socket");
  posix::Fd own(ends[0]);
  const posix::Fd other(ends[1]);
  const pid_t pid = ::fork();
  if (pid < 0) return posix::io_error("cannot start the process that syncs attempt outcomes");
  if (pid == 0) serve_syncs(other.get(), attempts_);
  child_ = site_.family.add(pid);
  site_.family.let_stay(child_);
  Result<posix::Watch> watch =
      site_.loop.watch(own.get(), posix::Ready::read, [this] { receive(); });
  if (!watch.ok()) return std::move(watch).error();
  socket_ = std::move(own);
  watch_ = std::move(watch).value();
  return success();
}

void SyncProcess::request(const SyncRequest& request) {
  is_busy_ = true;
  unsent_ = request.paths;
  if (request.kind == SyncRequest::Kind::file_system && posix::file_system_sync_reports_errors())
    unsent_.clear();
  send_part(request.kind);
}

void SyncProcess::send_part(SyncRequest::Kind kind) {
  const bool splits =
      kind == SyncRequest::Kind::file_system || kind == SyncRequest::Kind::more_trees;
  const std::size_t left =
      splits ? unsent_.size() - std::min(unsent_.size(), SyncRequest::max_paths) : 0;
  std::string packet(1, static_cast<char>(kind));
  for (std::size_t i = left; i < unsent_.size(); ++i) packet.append(1, '\0').append(unsent_[i]);
  unsent_.resize(left);
  const auto send = [&] { return posix::send_packet(socket_.get(), packet, posix::Blocking::no); };
  if (socket_.valid() && send()) return;
  Status sent = start();
  if (sent.ok() && !send()) sent = posix::io_error("cannot request a sync");
  if (!sent.ok()) failure_ = site_.loop.after({}, [this, sent] { finish({sent}); });
}

void SyncProcess::receive() {
  std::array<char, max_sync_response_bytes> buffer = {};
  const posix::ReceivedPacket packet =
      posix::receive_packet(socket_.get(), buffer, posix::Blocking::no);
  if (packet.kind == posix::ReceivedPacket::Kind::nothing_yet) return;
  if (packet.kind != posix::ReceivedPacket::Kind::packet) {
    watch_.cancel();
    socket_.reset();
    // It may have consumed the kernel's report of a write error, so a second sync proves nothing.
    return finish({Error{Code::io, "the process that syncs attempt outcomes was killed"}});
  }
  if (buffer[0] == sync_succeeded && !unsent_.empty())
    return send_part(SyncRequest::Kind::more_trees);
  std::string message(buffer.data() + 1, packet.size - 1);
  finish(buffer[0] == sync_succeeded ? SyncResult{success(), std::move(message)}
                                     : SyncResult{Error{Code::io, std::move(message)}});
}

void SyncProcess::finish(SyncResult result) {
  failure_ = {};
  if (is_busy_ && !result_) result_ = std::move(result);
  site_.stir();
}

std::optional<SyncResult> SyncProcess::take_result() {
  if (result_) is_busy_ = false;
  return std::exchange(result_, std::nullopt);
}

}  // namespace gpl::attempt
