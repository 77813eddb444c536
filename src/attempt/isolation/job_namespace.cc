#include "attempt/isolation/job_namespace.h"

#include <poll.h>
#include <sys/stat.h>

#include <cerrno>
#include <mutex>
#include <utility>

#include "gpl/attempt/isolation.h"
#include "gpl/posix/error.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/unix_socket.h"

namespace gpl::attempt {
namespace {

constexpr Duration helper_call_timeout = seconds(30);

/// A process keeps its connection, so that its helper stays the same binary after an upgrade.
struct HelperConnection {
  std::mutex mutex;
  posix::Fd socket;
};

HelperConnection& helper_connection() {
  static HelperConnection connection;
  return connection;
}

Status reconnect_to_helper(posix::Fd& socket) {
  socket = posix::make_packet_socket();
  if (posix::connect_unix(socket.get(), helper::socket_path)) return success();
  const std::string reason = posix::errno_text(errno);
  socket.reset();
  return Error{Code::busy, "cannot connect to the root helper at " +
                               std::string(helper::socket_path) + ": " + reason +
                               ". Run 'sudo systemctl restart gpl-helper.socket'"};
}

bool becomes_readable(int socket, Duration timeout) {
  pollfd event{socket, POLLIN, 0};
  int ready = 0;
  while ((ready = ::poll(&event, 1, static_cast<int>(timeout.count_ms))) < 0 && errno == EINTR) {
  }
  return ready > 0;
}

Result<pid_t> receive_helper_response(int socket) {
  std::string packet(helper::max_request_bytes, '\0');
  packet.resize(posix::receive_packet(socket, packet, posix::Blocking::no).size);
  return helper::decode_response(packet);
}

}  // namespace

void forget_helper() { helper_connection().socket.reset(); }

Status connect_to_helper() {
  HelperConnection& connection = helper_connection();
  const std::scoped_lock lock(connection.mutex);
  return connection.socket.valid() ? success() : reconnect_to_helper(connection.socket);
}

Result<std::shared_ptr<JobNamespace>> JobNamespace::open(const std::string& owner,
                                                         const probe::DeviceNodes& hidden) {
  int ends[2];
  if (!posix::make_packet_pair(ends)) return posix::io_error("cannot create a socket");
  std::shared_ptr<JobNamespace> space(new JobNamespace(owner, posix::Fd(ends[0])));
  const posix::Fd helpers(ends[1]);
  const std::string request =
      helper::encode_request(helper::Open{helper::own_build(), owner, hidden.nvidia, hidden.drm});
  HelperConnection& connection = helper_connection();
  const std::scoped_lock lock(connection.mutex);
  const auto send = [&] {
    return posix::send_packet(connection.socket.get(), request, posix::Blocking::no,
                              {helpers.get()});
  };
  if (send()) return space;
  // Jobs may depend on a helper that is merely slow.
  if (errno != EAGAIN) {
    if (Status connected = reconnect_to_helper(connection.socket); !connected.ok())
      return connected.error();
    if (send()) return space;
  }
  return Error{Code::busy, "the root helper does not accept requests: " + posix::errno_text(errno)};
}

const std::optional<Status>& JobNamespace::await_opening(Duration timeout) {
  if (opened_ || !becomes_readable(socket_.get(), timeout)) return opened_;
  const Result<pid_t> response = receive_helper_response(socket_.get());
  pid_ = response.ok() ? response.value() : 0;
  opened_ = response.ok() ? success() : response.error();
  return opened_;
}

bool JobNamespace::is_usable() const {
  return pid_ != 0 && socket_.valid() && !becomes_readable(socket_.get(), {});
}

Result<pid_t> JobNamespace::call(const helper::Request& request,
                                 const std::vector<int>& descriptors) {
  if (posix::send_packet(socket_.get(), helper::encode_request(request), posix::Blocking::yes,
                         descriptors) &&
      becomes_readable(socket_.get(), helper_call_timeout))
    return receive_helper_response(socket_.get());
  // A late response would be taken for that of the next request.
  socket_.reset();
  return Error{Code::busy,
               "the job's gpl-namespace process was killed or is stuck. Its running commands "
               "continue, but no other can join them"};
}

Status JobNamespace::mount(const posix::JobMount& mount) {
  struct stat source = {};
  if (::lstat(mount.source.c_str(), &source) != 0)
    return posix::io_error("cannot find " + mount.source);
  Mounted& mounted = mounted_[mount.path];
  if (mounted.source != source.st_ino) {
    if (std::exchange(mounted.source, 0) != 0) send_unmount(mount.path);
    if (const Result<pid_t> response = call(mount); !response.ok()) {
      if (mounted.users == 0) mounted_.erase(mount.path);
      return response.error();
    }
  }
  mounted = {source.st_ino, mounted.users + 1};
  return success();
}

void JobNamespace::unmount(const std::string& path) {
  if (--mounted_.at(path).users > 0) return;
  mounted_.erase(path);
  send_unmount(path);
}

void JobNamespace::send_unmount(const std::string& path) {
  posix::send_packet(socket_.get(), helper::encode_request(helper::Unmount{path}),
                     posix::Blocking::yes);
}

Result<pid_t> JobNamespace::start(const helper::Start& request, int socket) {
  return call(request, {socket});
}

Result<std::unique_ptr<MountSet>> MountSet::create(std::shared_ptr<JobNamespace> space,
                                                   const std::vector<posix::JobMount>& mounts) {
  std::unique_ptr<MountSet> set(new MountSet(std::move(space)));
  for (const posix::JobMount& mount : mounts) {
    if (Status mounted = set->space_->mount(mount); !mounted.ok()) return mounted.error();
    set->mounts_.push_back(mount);
  }
  return set;
}

MountSet::~MountSet() {
  for (const posix::JobMount& mount : mounts_) space_->unmount(mount.path);
}

}  // namespace gpl::attempt
