#include "peer/execution/keeper_link.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/attempt/keeper_files.h"
#include "gpl/core/one_of.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/process_settings.h"
#include "gpl/posix/random.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"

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
                    const std::string& state_folder, std::uint32_t generation) {
  posix::Fd in(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (!in.valid()) in.reset(::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3));  // in a bare root
  const std::string path = state_folder + "/keeper.log";
  const posix::Fd log(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!in.valid() || !log.valid()) return posix::io_error("cannot start the keeper: " + path);
  const bool needs_other_path = !words.empty() && program == posix::own_program();
  words.insert(words.end(), {needs_other_path ? posix::own_program_for_others() : program, "keeper",
                             state_folder});
  if (generation != 0) words.push_back(std::to_string(generation));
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

constexpr Duration soon = milliseconds(5);
constexpr Duration later = milliseconds(500);
constexpr int eager_tries = 200;
constexpr Duration starts_within = seconds(2);
/// A second start has no scope, and must not overtake a first one that waits for systemd.
constexpr Duration starts_in_scope_within = seconds(15);
constexpr int starts_noted = 3;

template <class... Kinds, class Message>
bool is_message_of(const Message& message) {
  return (std::holds_alternative<Kinds>(message) || ...);
}

std::optional<Fence> attempt_of_message(const wire::PeerToKeeper& message) {
  return std::visit(
      [](const auto& each) -> std::optional<Fence> {
        if constexpr (requires { each.attempt; }) return each.attempt;
        return std::nullopt;
      },
      message);
}

std::vector<std::uint64_t> version_numbers(std::string_view version) {
  std::vector<std::uint64_t> numbers;
  for (const std::string_view part : split(version, '.'))
    numbers.push_back(number_in<std::uint64_t>(part).value_or(0));
  return numbers;
}

}  // namespace

std::uint64_t KeeperCalls::exec(const Fence& attempt, std::vector<std::string> command,
                                ExecTold told, std::optional<wire::ExecReading> reading) {
  const std::uint64_t exec = ++last_exec_;
  execs_.emplace(exec, Exec{attempt, std::move(told)});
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
  if (const auto entry = execs_.find(grew.exec); entry != execs_.end())
    entry->second.told.grew(grew);
}

void KeeperCalls::take(const wire::from_keeper::ExecEnded& ended) {
  const auto entry = execs_.find(ended.exec);
  if (entry == execs_.end()) return;
  const ExecTold told = std::move(entry->second.told);
  execs_.erase(entry);
  told.ended(ended.outcome);
}

void KeeperCalls::take(const wire::from_keeper::InputTaken& taken) {
  if (taken.exec) {
    if (const auto exec = execs_.find(*taken.exec); exec != execs_.end())
      exec->second.told.input_taken(taken.offset);
  } else if (const auto entry = inputs_.find(taken.attempt); entry != inputs_.end()) {
    const InputTold told = entry->second;
    told(taken.offset);
  }
}

void KeeperCalls::take(const wire::from_keeper::Ended& ended) {
  if (const auto node = inputs_.extract(ended.attempt.fence)) node.mapped()(std::nullopt);
}

/// Commands end with the connection; input is told again by who has it.
void KeeperCalls::keeper_lost(const std::function<bool(const Fence&)>& is_lost) {
  for (const auto& [attempt, told] : std::map(inputs_))
    if (is_lost(attempt) && inputs_.erase(attempt) > 0) told(std::nullopt);
  for (const auto& [number, exec] : std::map(execs_))
    if (is_lost(exec.attempt))
      take(wire::from_keeper::ExecEnded{number, Lost{"the connection to the keeper was lost"}});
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

void KeeperLink::Keeper::send(const wire::PeerToKeeper& message) {
  if (hello && connection->open()) connection->send(wire::encode(message));
}

/// It is repeated, because the keeper ignores it while a guard holds the attempt as its next.
void KeeperLink::Keeper::give_back_unstarted() {
  // The last first, so that the keeper does not begin the next in place of one that it ends.
  for (auto entry = live.rbegin(); entry != live.rend(); ++entry)
    if (!entry->second) send(wire::to_keeper::End{entry->first, true});
}

/// False of an earlier keeper that is still listing, or about to exit.
bool KeeperLink::Keeper::is_working() const {
  return marks && std::ranges::any_of(live, [](const auto& each) { return each.second; });
}

void KeeperLink::start() { advance(); }

void KeeperLink::retire() {
  retiring_ = true;
  for (auto& [generation, keeper] : keepers_) keeper.send(wire::to_keeper::Retire{});
}

/// Takes the next step towards being connected.
void KeeperLink::advance() {
  if (connected() || retiring_ || recovery_ != Recovery::none) return;
  const Result<std::vector<Generation>> exited = dial_all();
  if (!exited.ok()) {
    if (++failures_ == eager_tries)
      told_.note("the keeper is not responding: " + exited.error().message);
    return try_again();
  }
  wire::to_keeper::Recover request{exited.value(), {}};
  for (const auto& [generation, keeper] : keepers_) {
    if (generation == own_) continue;
    if (!keeper.is_working()) return;
    request.foreign.insert(request.foreign.end(), keeper.attempts.begin(), keeper.attempts.end());
  }
  if (!own_) return start_own();
  recovery_ = Recovery::requested;
  keepers_.at(*own_).send(std::move(request));
}

/// Connects to every keeper that runs, and returns the generations whose keepers have exited.
/// Fails while a keeper runs that does not listen.
Result<std::vector<KeeperLink::Generation>> KeeperLink::dial_all() {
  const std::vector<Generation> on_disk = attempt::list_generations(state_folder_);
  std::set<Generation> candidates(on_disk.begin(), on_disk.end());
  candidates.insert({0, starting_.value_or(0)});
  std::vector<Generation> exited;
  for (const Generation generation : candidates) {
    if (keepers_.contains(generation)) continue;
    const Status dialled = dial(generation);
    if (dialled.ok()) continue;
    if (dialled.error().code != Code::not_found ||
        (generation == starting_ && loop_.now() < start_deadline_) ||
        attempt::is_generation_locked(state_folder_, generation))
      return dialled.error();
    if (std::ranges::contains(on_disk, generation)) exited.push_back(generation);
  }
  return exited;
}

Status KeeperLink::dial(Generation generation) {
  Result<posix::Fd> socket = attempt::connect_to_keeper(state_folder_, generation);
  if (!socket.ok()) return socket.error();
  net::ConnectionOptions options;
  options.frame_limit_bytes = wire::frame_limit_bytes;
  auto connection = net::Connection::adopt(
      loop_, std::move(socket).value(), options,
      {[this, generation](std::string_view payload) { take(generation, payload); },
       [this, generation](const net::Closing& closing) { lost(generation, closing.message); },
       {}});
  if (!connection.ok()) return connection.error();
  keepers_[generation]
      .connection.emplace(std::move(connection).value())
      .send(wire::encode(wire::PeerToKeeper{wire::KeeperHello{.version = GPL_VERSION}}));
  return success();
}

void KeeperLink::start_own() {
  Generation generation = 0;
  while (keepers_.contains(generation)) ++generation;
  if (generation == attempt::max_generations)
    return told_.note(
        "too many keepers of earlier versions still run jobs. New jobs start here "
        "when one of them has exited");
  std::vector<std::string> launcher =
      wants_cgroups_ && starts_ == 0 ? scope_launcher() : std::vector<std::string>();
  starting_ = generation;
  start_deadline_ = loop_.now() + (launcher.empty() ? starts_within : starts_in_scope_within);
  if (const Status started = start_keeper(std::move(launcher), program_, state_folder_, generation);
      !started.ok())
    told_.note(started.error().message);
  if (++starts_ == starts_noted)
    told_.note("the keeper exits immediately after starting. See " + state_folder_ + "/keeper.log");
  try_again();
}

void KeeperLink::try_again() {
  if (retiring_) return;
  timer_ = loop_.after(failures_ < eager_tries && !strange_ ? soon : later, [this] { advance(); });
}

void KeeperLink::become_connected() {
  hello_ = keepers_.at(*own_).hello;
  has_used_own_ = true;
  failures_ = 0;
  starts_ = 0;
  strange_ = false;
  told_.changed(true);
  for (auto& [generation, keeper] : keepers_)
    for (wire::KeeperToPeer& news : std::exchange(keeper.news, {})) told_.message(std::move(news));
}

void KeeperLink::take(Generation generation, std::string_view payload) {
  Keeper& keeper = keepers_.at(generation);
  auto message = wire::decode<wire::KeeperToPeer>(payload);
  if (!message.ok()) {
    told_.note("cannot decode a message from the keeper: " + message.error().message);
    return keeper.connection->close();
  }
  if (const auto* hello = std::get_if<wire::KeeperHello>(&message.value()))
    take_hello(generation, *hello);
  else if (generation == own_)
    take_own(std::move(message).value());
  else if (keeper.hello)
    take_earlier(keeper, std::move(message).value());
}

void KeeperLink::take_hello(Generation generation, const wire::KeeperHello& hello) {
  Keeper& keeper = keepers_.at(generation);
  if (!hello.is_compatible()) {
    if (!std::exchange(strange_, true))
      told_.note("the running keeper (gpl " + hello.version +
                 ") is incompatible with this version (" GPL_VERSION
                 "). Its jobs keep running, but this worker cannot start new ones until it exits. "
                 "Killing the keeper ends its running jobs");
    return keeper.connection->close();
  }
  keeper.hello = hello;
  if (generation == own_)
    return std::exchange(recovery_, Recovery::none) == Recovery::requested ? become_connected()
                                                                           : advance();
  // A retired keeper keeps no Python interpreter warm, which could hold a device.
  if (own_ || hello.version != GPL_VERSION) return keeper.send(wire::to_keeper::Retire{});
  own_ = generation;
  starting_.reset();
  const bool is_alone =
      keepers_.size() == 1 && std::ranges::all_of(attempt::list_generations(state_folder_),
                                                  [&](Generation each) { return each == own_; });
  is_alone ? become_connected() : advance();
}

void KeeperLink::take_own(wire::KeeperToPeer message) {
  namespace from = wire::from_keeper;
  // The listing after Recover replaces all other news.
  if (!connected() &&
      !is_message_of<from::ExecGrew, from::ExecEnded, from::InputTaken, from::KeeperNote>(message))
    return;
  if (auto* listed = std::get_if<from::Listed>(&message)) {
    for (const auto& [generation, keeper] : keepers_)
      if (keeper.marks)
        listed->marks.insert(listed->marks.end(), keeper.marks->begin(), keeper.marks->end());
    // Of several marks of an assignment, the last one counts.
    std::ranges::sort(listed->marks);
  }
  told_.message(std::move(message));
}

void KeeperLink::take_earlier(Keeper& keeper, wire::KeeperToPeer message) {
  namespace from = wire::from_keeper;
  if (const auto* needs = std::get_if<from::NeedsFiles>(&message))
    return keeper.send(wire::to_keeper::End{needs->attempt, true});
  if (auto* listed = std::get_if<from::Listed>(&message)) {
    keeper.marks = std::move(listed->marks);
    keeper.give_back_unstarted();
    return advance();
  }
  if (const auto* running = std::get_if<from::Running>(&message)) {
    keeper.attempts.insert(running->attempt);
    keeper.live[running->attempt] = running->started_at.has_value();
  } else if (const auto* ended = std::get_if<from::Ended>(&message)) {
    keeper.attempts.insert(ended->attempt.fence);
    keeper.live.erase(ended->attempt.fence);
  }
  connected() ? told_.message(std::move(message)) : keeper.news.push_back(std::move(message));
  if (keeper.marks) advance();
}

void KeeperLink::lost(Generation generation, const std::string& why) {
  const bool is_own = generation == own_;
  const bool was_connected = std::exchange(hello_, std::nullopt).has_value();
  const bool was_used = is_own ? std::exchange(has_used_own_, false) : was_connected;
  if (recovery_ != Recovery::none) {
    // A recovery that has failed is likely to fail again.
    if (is_own) failures_ = eager_tries;
    recovery_ = is_own ? Recovery::none : Recovery::outdated;
  }
  if (is_own) own_.reset();
  if (is_own && was_used && !retiring_)
    told_.note("lost the connection to the keeper" + (why.empty() ? "" : ": " + why));
  if (was_used) told_.changed(false);
  // An earlier keeper lists its attempts only on a new connection.
  std::erase_if(keepers_, [&](const auto& each) {
    return each.first == generation || (was_connected && each.first != own_);
  });
  ++failures_;
  try_again();
}

std::optional<KeeperLink::Generation> KeeperLink::owner_of(const Fence& attempt) const {
  for (const auto& [generation, keeper] : keepers_)
    if (keeper.attempts.contains(attempt)) return generation;
  return own_;
}

bool KeeperLink::has_lost(const Fence& attempt) const { return !own_ || owner_of(attempt) != own_; }

/// The tasks of an assignment, and the jobs of a slot, must run one after the other. A keeper does
/// not report an attempt's slot, but the slot's number is never above the attempt's.
bool KeeperLink::would_overlap(const AttemptOrder& order) const {
  for (const auto& [generation, keeper] : keepers_)
    for (const auto& [attempt, has_started] : keeper.live)
      if (order.slot.is_default()
              ? attempt.placing() == order.fence.placing()
              : attempt.placing() >= PlacingName{order.fence.epoch, *order.slot})
        return true;
  return false;
}

void KeeperLink::send(const wire::PeerToKeeper& message) {
  namespace to = wire::to_keeper;
  const bool is_for_command = is_message_of<to::ExecSignal, to::ExecTaken>(message);
  // Nobody repeats these, and they need not wait for a recovery.
  const bool is_from_client = is_for_command || is_message_of<to::Input, to::Signal>(message);
  if (!connected() && !(has_used_own_ && is_from_client)) return;
  Keeper& own = keepers_.at(*own_);
  if (const auto* start = std::get_if<to::Start>(&message); start && would_overlap(start->order)) {
    // The keeper records that they never start here, and the peer then gives them back.
    const Fence& first = start->order.fence;
    own.send(to::End{first, true, {}, start->order.job});
    for (const TaskId task : start->others)
      own.send(to::End{{first.epoch, first.attempt, task}, true, {}, start->order.job});
  } else if (is_for_command ||
             is_message_of<to::Current, to::DropRecords, to::ShutDown, to::Retire>(message)) {
    for (auto& [generation, keeper] : keepers_) {
      if (is_message_of<to::Current>(message)) keeper.give_back_unstarted();
      keeper.send(message);
    }
  } else if (const std::optional<Fence> attempt = attempt_of_message(message);
             attempt && !is_message_of<to::Staged>(message)) {
    keepers_.at(*owner_of(*attempt)).send(message);
  } else {
    own.send(message);
  }
}

std::optional<RetiringKeeper> KeeperLink::outdated() const {
  constexpr std::size_t max_version_bytes = 64;
  std::vector<std::string> versions;
  for (const auto& [generation, keeper] : keepers_)
    if (keeper.hello && generation != own_) versions.push_back(keeper.hello->version);
  if (versions.empty()) return std::nullopt;
  return RetiringKeeper{
      std::ranges::min(versions, {}, version_numbers).substr(0, max_version_bytes)};
}

}  // namespace gpl::peer
