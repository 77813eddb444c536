#include "peer/execution/keeper_link.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/config/folders.h"
#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "gpl/net/listener.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_settings.h"
#include "gpl/posix/random.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "gpl/wire/hello.h"

namespace gpl::peer {
namespace {

std::optional<rlimit> open_files_before;  ///< of this process

/// After fork, with other threads in the parent: only what signal-safety(7) lists.
[[noreturn]] void become_keeper(const char* const* argv, int in, int log) {
  ::setsid();
  if (::fork() != 0) ::_exit(0);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGCHLD, SIGQUIT})
    ::signal(number, SIG_DFL);
  if (open_files_before) ::setrlimit(RLIMIT_NOFILE, &*open_files_before);
  if (::dup2(in, 0) < 0 || ::dup2(log, 1) < 0 || ::dup2(log, 2) < 0) ::_exit(126);
  ::execv(argv[0], const_cast<char* const*>(argv));  // as execv(3) has it: they are not changed
  ::_exit(127);
}

/// Returns the words that run a command in a scope with a delegated cgroup, if this process is the
/// user unit. Nobody restarts a scope, so its controllers cannot get in the way of a restart. The
/// order lets the worker end its jobs before a shutdown signals them.
std::vector<std::string> scope_launcher() {
  const std::string cgroups = posix::control_groups_of(::getpid());
  const std::size_t unit_at = cgroups.find("/gpl-worker", cgroups.find("/user@"));
  const posix::Program launcher = posix::find_program({{"systemd-run"}, {}, "/"});
  if (unit_at == std::string::npos || launcher.failure.errno_value != 0) return {};
  const std::string unit =
      cgroups.substr(unit_at + 1, cgroups.find_first_of("/\n", unit_at + 1) - unit_at - 1);
  return {launcher.path,
          "--user",
          "--scope",
          "--quiet",
          "--collect",
          "--unit=gpl-jobs-" + hex(posix::some_number()),
          "--description=gpl jobs",
          "--property=Delegate=yes",
          "--property=TasksMax=infinity",
          "--property=TimeoutStopSec=10min",
          "--property=Before=" + unit,
          "--"};
}

/// Starts `program keeper STATE_FOLDER` in a session of its own, as nobody's child: it outlives
/// this process. Its stderr goes to STATE_FOLDER/keeper.log. Safe with other threads. Code::io.
/// `words` come before the program.
Status start_keeper(std::vector<std::string> words, const std::string& program,
                    const std::string& state_folder) {
  const posix::Fd in(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  const std::string path = state_folder + "/keeper.log";
  const posix::Fd log(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!in.valid() || !log.valid()) return posix::io_error("cannot start the keeper: " + path);
  const bool needs_other_path = !words.empty() && program == posix::own_program();
  words.insert(words.end(), {needs_other_path ? posix::own_program_for_others() : program, "keeper",
                             state_folder});
  std::vector<const char*> argv;
  argv.reserve(words.size() + 1);
  for (const std::string& word : words) argv.push_back(word.c_str());
  argv.push_back(nullptr);
  const pid_t child = ::fork();
  if (child == 0) become_keeper(argv.data(), in.get(), log.get());
  if (child < 0) return posix::io_error("cannot start the keeper");
  while (::waitpid(child, nullptr, 0) < 0 && errno == EINTR) {
  }
  return success();
}

constexpr Duration dial_at_most = seconds(5);
constexpr Duration soon = milliseconds(5);
constexpr Duration later = milliseconds(500);
constexpr int eager_tries = 200;
constexpr Duration starts_within = seconds(2);
/// A second start has no scope, and must not overtake a first one that waits for systemd.
constexpr Duration starts_in_scope_within = seconds(15);
constexpr int starts_noted = 3;

}  // namespace

std::uint64_t KeeperCalls::exec(const Fence& attempt, std::vector<std::string> command,
                                ExecTold told, std::optional<wire::ExecReading> reading) {
  const std::uint64_t exec = ++last_exec_;
  execs_.emplace(exec, std::move(told));
  send_(wire::to_keeper::Exec{attempt, exec, std::move(command), std::move(reading)});
  return exec;
}

void KeeperCalls::exec_taken(std::uint64_t exec, std::uint64_t bytes) {
  if (execs_.contains(exec)) send_(wire::to_keeper::ExecTaken{exec, bytes});
}

void KeeperCalls::signal_exec(std::uint64_t exec, std::int32_t number) {
  if (execs_.contains(exec)) send_(wire::to_keeper::ExecSignal{exec, number});
}

void KeeperCalls::drop_exec(std::uint64_t exec) {
  if (execs_.erase(exec) > 0) send_(wire::to_keeper::ExecSignal{exec, 0});
}

void KeeperCalls::input(const wire::to_keeper::Input& input, InputTold told) {
  inputs_[input.attempt] = std::move(told);
  send_(input);
}

void KeeperCalls::take(const wire::from_keeper::ExecGrew& grew) {
  if (const auto entry = execs_.find(grew.exec); entry != execs_.end()) entry->second.grew(grew);
}

void KeeperCalls::take(const wire::from_keeper::ExecEnded& ended) {
  const auto entry = execs_.find(ended.exec);
  if (entry == execs_.end()) return;
  const ExecTold told = std::move(entry->second);
  execs_.erase(entry);
  told.ended(ended.outcome);
}

void KeeperCalls::take(const wire::from_keeper::InputTaken& taken) {
  if (taken.exec) {
    if (const auto exec = execs_.find(*taken.exec); exec != execs_.end())
      exec->second.input_taken(taken.offset);
  } else if (const auto entry = inputs_.find(taken.attempt); entry != inputs_.end()) {
    const InputTold told = entry->second;
    told(taken.offset);
  }
}

void KeeperCalls::take(const wire::from_keeper::Ended& ended) {
  if (const auto node = inputs_.extract(ended.attempt.fence)) node.mapped()(std::nullopt);
}

/// Commands end with the connection; input is told again by who has it.
void KeeperCalls::keeper_lost() {
  for (const auto& [attempt, told] : std::exchange(inputs_, {})) told(std::nullopt);
  for (const auto& [exec, told] : std::exchange(execs_, {}))
    told.ended(Lost{"the connection to the keeper was lost"});
}

void raise_open_files() {
  if (const auto before = posix::raise_open_files()) open_files_before = before;
}

KeeperLink::KeeperLink(posix::Loop& loop, std::string state_folder, std::string program, Told told,
                       bool wants_cgroups)
    : loop_(loop),
      state_folder_(std::move(state_folder)),
      program_(std::move(program)),
      told_(std::move(told)),
      wants_cgroups_(wants_cgroups) {}

KeeperLink::~KeeperLink() = default;

void KeeperLink::start() { dial(); }

void KeeperLink::retire() {
  retiring_ = true;
  send(wire::to_keeper::Retire{});
}

void KeeperLink::dial() {
  const Result<std::string> path = config::socket_path(state_folder_, "keeper.sock");
  if (!path.ok()) {
    told_.note("cannot reach the keeper: " + path.error().message);
    return try_again();
  }
  dialer_ =
      net::Dialer::unix_socket(loop_, path.value(), dial_at_most,
                               [this](Result<posix::Fd> socket) { dialled(std::move(socket)); });
}

void KeeperLink::dialled(Result<posix::Fd> socket) {
  if (socket.ok()) return adopt(std::move(socket).value());
  // One that was started has a while to come up, or to find that another one has.
  const Moment now = loop_.now();
  if (socket.error().code == Code::not_found && !retiring_ &&
      (!started_at_ || now - *started_at_ >= start_timeout_)) {
    std::vector<std::string> launcher =
        wants_cgroups_ && starts_ == 0 ? scope_launcher() : std::vector<std::string>();
    start_timeout_ = launcher.empty() ? starts_within : starts_in_scope_within;
    if (Status status = start_keeper(std::move(launcher), program_, state_folder_); !status.ok())
      told_.note(status.error().message);
    started_at_ = now;
    ++failures_;
    if (++starts_ == starts_noted)
      told_.note("the keeper exits immediately after starting. See " + state_folder_ +
                 "/keeper.log");
  } else if (++failures_ == eager_tries) {
    told_.note("the keeper is not responding: " + socket.error().message);
  }
  try_again();
}

void KeeperLink::try_again() {
  if (retiring_) return;
  timer_ = loop_.after(failures_ < eager_tries && !strange_ ? soon : later, [this] { dial(); });
}

void KeeperLink::adopt(posix::Fd socket) {
  const Result<net::Credentials> keeper = net::peer_credentials(socket.get());
  is_privileged_ = keeper.ok() && keeper.value().uid != 0 && keeper.value().pid > 0 &&
                   posix::has_privileges(keeper.value().pid);
  net::ConnectionOptions options;
  options.frame_limit_bytes = wire::frame_limit_bytes;
  auto connection =
      net::Connection::adopt(loop_, std::move(socket), options,
                             {[this](std::string_view payload) { take(payload); },
                              [this](const net::Closing& closing) { lost(closing.message); },
                              {}});
  if (!connection.ok()) return lost(connection.error().message);
  connection_.emplace(std::move(connection).value());
  connection_->send(wire::encode(wire::PeerToKeeper{wire::own_keeper_hello(GPL_VERSION, "")}));
}

void KeeperLink::take(std::string_view payload) {
  auto message = wire::decode<wire::KeeperToPeer>(payload);
  if (!message.ok()) {
    told_.note("cannot decode a message from the keeper: " + message.error().message);
    connection_->close();
    return;
  }
  if (const auto* hello = std::get_if<wire::KeeperHello>(&message.value())) {
    take_hello(*hello);
  } else if (hello_) {
    if (replacing_ && !activity_.retired) retire_if_idle(message.value());
    told_.message(std::move(message).value());
  }
}

void KeeperLink::take_hello(const wire::KeeperHello& hello) {
  const std::optional<FeatureLevel> level = wire::common_level(hello);
  if (!level) {
    if (!std::exchange(strange_, true))
      told_.note("the running keeper (gpl " + hello.version +
                 ") is incompatible with this version (" GPL_VERSION
                 "). Its jobs keep running, but this worker cannot start new ones until it exits. "
                 "Killing the keeper ends its running jobs");
    connection_->close();
    return;
  }
  hello_ = hello;
  level_ = *level;
  // Replacing a keeper that this peer has just started would only start the same one again.
  replacing_ = !started_at_ &&
               (hello.version != GPL_VERSION || level_ < newest_feature_level || is_privileged_);
  activity_ = {};
  failures_ = 0;
  started_at_.reset();
  starts_ = 0;
  strange_ = false;
  told_.changed(true);
}

/// A retired keeper still runs a job that crosses this request, and exits afterwards. It keeps no
/// Python interpreter warm, so it is not retired while it may have days of work left.
void KeeperLink::retire_if_idle(const wire::KeeperToPeer& news) {
  if (const auto* running = std::get_if<wire::from_keeper::Running>(&news))
    activity_.running.insert(running->attempt);
  else if (const auto* ended = std::get_if<wire::from_keeper::Ended>(&news))
    activity_.running.erase(ended->attempt.fence);
  else if (std::holds_alternative<wire::from_keeper::Listed>(news))
    activity_.listed = true;
  if (!activity_.listed || !activity_.running.empty()) return;
  activity_.retired = true;
  send(wire::to_keeper::Retire{});
}

void KeeperLink::lost(const std::string& why) {
  connection_.reset();
  const bool was_connected = std::exchange(hello_, std::nullopt).has_value();
  if (was_connected) {
    if (!retiring_ && !replacing_)
      told_.note("lost the connection to the keeper" + (why.empty() ? "" : ": " + why));
    told_.changed(false);
  }
  ++failures_;
  try_again();
}

void KeeperLink::send(const wire::PeerToKeeper& message) {
  if (!connection_ || !hello_ || !connection_->open()) return;
  Result<std::string> payload = wire::encode_request(message, level_);
  if (payload.ok()) return connection_->send(std::move(payload).value());
  told_.note("cannot send '" + std::string(alternative_name(message)) + "' to the keeper (gpl " +
             hello_->version + "): " + payload.error().message);
}

std::optional<RetiringKeeper> KeeperLink::outdated() const {
  constexpr std::size_t max_version_bytes = 64;
  if (!hello_ || !replacing_) return std::nullopt;
  return RetiringKeeper{hello_->version.substr(0, max_version_bytes), level_};
}

}  // namespace gpl::peer
