#include "helper/namespace_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <map>
#include <utility>
#include <vector>

#include "gpl/config/job_accounts.h"
#include "gpl/config/system_worker.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_settings.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/spawn.h"

namespace gpl::helper {
namespace {

/// A process in uninterruptible sleep outlives SIGKILL: after this long it is reported instead.
constexpr Duration sweep_timeout = seconds(10);
constexpr int sweep_interval_ms = 2;
constexpr int entries_retry_ms = 50;

class NamespaceProcess {
 public:
  NamespaceProcess(Worker worker, posix::Fd socket, ServeAsJob serve)
      : worker_(std::move(worker)), socket_(std::move(socket)), serve_(serve) {}

  [[noreturn]] void run(const std::optional<Request>& first) {
    const Open* request = first ? std::get_if<Open>(&*first) : nullptr;
    Result<posix::Signals> signals = posix::Signals::create({SIGCHLD});
    Status opened = signals.ok() ? Error{Code::invalid, "invalid request"} : signals.error();
    if (request != nullptr && signals.ok()) opened = open(*request);
    respond(opened.ok() ? Result<pid_t>(::getpid()) : opened.error());
    if (!opened.ok()) ::_exit(1);
    while (socket_.valid() || !children_.empty() || !lost_.empty()) {
      std::array<pollfd, 3> events = {{{socket_.get(), POLLIN, 0},
                                       {signals.value().descriptor(), POLLIN, 0},
                                       {mount_table_.get(), POLLPRI, 0}}};
      ::poll(events.data(), events.size(),
             !lost_.empty()   ? sweep_interval_ms
             : lacks_entries_ ? entries_retry_ms
                              : -1);
      if (events[2].revents != 0 || lacks_entries_) restore_entries();
      if (events[0].revents != 0) obey(receive_request(socket_.get()));
      if (events[1].revents != 0 && signals.value().take_one() != 0) reap();
      if (!lost_.empty()) sweep();
    }
    ::_exit(0);
  }

 private:
  Status open(const Open& request) {
    if (request.build != own_build()) return Error{Code::unsupported, other_build_message};
    Result<JobAccount> account = config::resolve_account(request.owner, worker_.account);
    if (!account.ok()) return account.error();
    job_ = std::move(account).value();
    auto mounts = posix::JobMounts::enter(config::system_home, worker_.account, job_);
    if (!mounts.ok()) return mounts.error();
    mounts_ = std::move(mounts).value();
    if (!posix::hide_device_nodes(request.hidden_nvidia, request.hidden_renders))
      return posix::io_error("cannot hide the other GPUs");
    if (!config::is_reserved_id(job_.uid) || job_.home.empty()) return success();
    if (Status added = mounts_.add({Mount::Kind::writable, job_.home, job_.home}); !added.ok())
      return added;
    Result<posix::Fd> table = posix::JobMounts::watch_account_entries();
    if (!table.ok()) return table.error();
    mount_table_ = std::move(table).value();
    return mounts_.add_account_entries();
  }

  /// Without its entry, the account cannot log in to its sessions.
  void restore_entries() {
    const Status added = mounts_.add_account_entries();
    if (!std::exchange(lacks_entries_, !added.ok()) && !added.ok())
      std::fprintf(stderr, "gpl: %s. Retrying\n", added.error().message.c_str());
  }

  void obey(Received received) {
    if (received.is_end) return socket_.reset();
    const Request request = received.request.value_or(Open());
    if (const auto* unmount = std::get_if<Unmount>(&request)) {
      if (const pid_t child = mounts_.remove(unmount->path); child > 0)
        children_.try_emplace(child);
      return;
    }
    if (const auto* mount = std::get_if<Mount>(&request)) {
      const Status added = mounts_.add(*mount);
      return respond(added.ok() ? Result<pid_t>(0) : added.error());
    }
    const auto* wanted = std::get_if<Start>(&request);
    if (wanted == nullptr || !received.socket.valid())
      return respond(Error{Code::invalid, "invalid request"});
    respond(start(*wanted, std::move(received.socket)));
  }

  /// A worker that does not read its responses must not stop the sweeps.
  void respond(const Result<pid_t>& response) {
    if (!posix::send_packet(socket_.get(), encode_response(response), posix::Blocking::no))
      socket_.reset();
  }

  Result<pid_t> start(const Start& request, posix::Fd socket) {
    const pid_t pid = ::fork();
    if (pid < 0) return posix::io_error("cannot fork");
    if (pid == 0) {
      posix::close_descriptors_but({socket.get()});
      posix::adopt_limits_of(worker_.pid);
      if (posix::become_supervisor(worker_.account, job_, request.graft.has_value()))
        serve_(request, std::move(socket));
      ::_exit(1);
    }
    children_[pid] = request.role == Role::guard ? std::move(socket) : posix::Fd();
    if (request.role == Role::guard && login_pid_ == 0) hold_login();
    return pid;
  }

  /// When a user's last session ends, systemd-logind deletes her shared memory and semaphores,
  /// including those of her jobs. This session lasts until the namespace ends.
  void hold_login() {
    login_pid_ = -1;
    if (config::is_reserved_id(job_.uid) || ::access("/run/systemd/seats", F_OK) != 0) return;
    Result<posix::Pipe> input = posix::make_pipe();
    if (!input.ok()) return;
    const posix::Command command{{"runuser", "--login", "--shell=/bin/cat", "--", job_.name},
                                 {"PATH=/usr/sbin:/usr/bin:/sbin:/bin"},
                                 "/"};
    posix::Program program = posix::find_program(command);
    const posix::Stdio stdio{input.value().read.get(), STDOUT_FILENO, STDERR_FILENO};
    if (program.failure.errno_value == 0)
      login_pid_ = posix::spawn(program.path, command, stdio, program.failure, {});
    login_input_ = std::move(input.value().write);
  }

  void reap() {
    int status = 0;
    for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) {
      auto child = children_.extract(pid);
      if (child.empty() || status == 0) continue;
      lost_.push_back(std::move(child.mapped()));
      lost_at_ = posix::awake_clock();
    }
  }

  /// Kills what a killed child has left. Only children are signalled, because their IDs cannot have
  /// been reused. The keeper learns of the loss afterwards, when the last copy of the guard's
  /// socket closes. One byte before that says that a process has survived.
  void sweep() {
    bool has_orphans = false;
    for (const pid_t pid : posix::own_children()) {
      if (children_.contains(pid) || pid == login_pid_) continue;
      has_orphans = true;
      if (const pid_t group = ::getpgid(pid); group > 1 && ::getsid(pid) != ::getsid(0))
        ::kill(-group, SIGKILL);
      ::kill(pid, SIGKILL);
    }
    if (has_orphans && posix::awake_clock() < lost_at_ + sweep_timeout) return;
    for (const posix::Fd& socket : std::exchange(lost_, {}))
      if (has_orphans) posix::send_packet(socket.get(), "!", posix::Blocking::no);
  }

  const Worker worker_;
  posix::Fd socket_;
  const ServeAsJob serve_;
  JobAccount job_;
  posix::JobMounts mounts_;
  posix::Fd mount_table_;  ///< only for a reserved account
  bool lacks_entries_ = false;
  std::map<pid_t, posix::Fd> children_;  ///< with a copy of each guard's socket
  std::vector<posix::Fd> lost_;          ///< the sockets of killed children, during the sweep
  Instant lost_at_;
  pid_t login_pid_ = 0;
  posix::Fd login_input_;
};

}  // namespace

Received receive_request(int socket) {
  std::string packet(max_request_bytes + 1, '\0');
  std::vector<int> descriptors;
  const auto [kind, size] =
      posix::receive_packet(socket, packet, posix::Blocking::yes, &descriptors);
  Received received{kind == posix::ReceivedPacket::Kind::end,
                    decode_request(std::string_view(packet).substr(0, size))};
  for (const int descriptor : descriptors) received.socket.reset(descriptor);
  return received;
}

void serve_namespace(const Worker& worker, Received open, ServeAsJob serve) {
  posix::close_descriptors_but({open.socket.get()});
  posix::set_process_title("gpl-namespace");
  posix::adopt_orphans();
  NamespaceProcess(worker, std::move(open.socket), serve).run(open.request);
}

}  // namespace gpl::helper
