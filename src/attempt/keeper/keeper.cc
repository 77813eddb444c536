#include "gpl/attempt/keeper.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdlib>
#include <utility>

#include "attempt/keeper/keeper_state.h"
#include "gpl/attempt/keeper_files.h"
#include "gpl/core/one_of.h"
#include "gpl/net/listener.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_cgroup.h"
#include "gpl/posix/loop_state.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/random.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/machine.h"

namespace gpl::attempt {
namespace {

constexpr std::size_t most_execs = 64;

// The lock's file says which keeper was the last one that took over.
Result<std::string> read_instance(int lock) {
  std::array<char, 512> text = {};
  const ssize_t got = ::pread(lock, text.data(), text.size() - 1, 0);
  if (got < 0) return posix::io_error("cannot read keeper.lock");
  return std::string(text.data(), static_cast<std::size_t>(got));
}

void write_instance(int lock, const std::string& instance) {
  // In this order, a kill never leaves the file empty.
  (void)!::pwrite(lock, instance.data(), instance.size(), 0);
  (void)!::ftruncate(lock, static_cast<off_t>(instance.size()));
}

void take_signals_over() {
  for (const int number : {SIGINT, SIGHUP, SIGPIPE, SIGQUIT}) ::signal(number, SIG_IGN);
  for (const int number : {SIGCHLD, SIGTERM, placeholder_signal}) ::signal(number, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
}

Result<KeeperBeginning> begin(const KeeperOptions& options, int lock) {
  Result<AttemptFolders> folders = AttemptFolders::open(options.state_folder);
  if (!folders.ok()) return std::move(folders).error();
  Result<KeeperJournal> journal =
      KeeperJournal::open(folders.value().descriptor(), options.generation);
  if (!journal.ok()) return std::move(journal).error();
  Result<std::unique_ptr<posix::Loop>> loop = posix::Loop::create();
  if (!loop.ok()) return std::move(loop).error();
  const std::string boot = probe::boot_id();
  const std::string instance =
      boot + " " + posix::pid_namespace() + " " + std::to_string(posix::some_number());
  const Result<std::string> before = read_instance(lock);
  if (!before.ok()) return before.error();
  // The file is not synced, so a power cut can empty it. The first keeper inherits no attempts.
  // After a reboot, the first keeper is always of generation 0.
  const bool restarted = options.generation == 0 && !before.value().starts_with(boot + " ");
  return KeeperBeginning{std::move(folders).value(), std::move(journal).value(),
                         std::move(loop).value(), instance, restarted};
}

}  // namespace

Status run_keeper(const KeeperOptions& options) {
  KeeperOptions own = options;  // the title is written over the words of the command line
  if (Status made = posix::make_folders(own.state_folder, 0700); !made.ok()) return made;
  std::array<char, PATH_MAX> real = {};
  if (::realpath(own.state_folder.c_str(), real.data()) == nullptr) {
    return posix::io_error("cannot resolve state directory " + own.state_folder);
  }
  own.state_folder = real.data();
  // The peer holds the lock for a moment when it looks for keepers.
  Result<posix::Fd> lock = lock_generation(own.state_folder, own.generation, milliseconds(20));
  if (!lock.ok()) return lock.error();
  posix::adopt_orphans();
  posix::enter_supervisor_cgroup({::geteuid(), ::getegid()});
  (void)!::chdir("/");  // not to keep a file system busy
  posix::set_process_title("gpl-keeper");
  take_signals_over();
  Result<KeeperBeginning> beginning = begin(own, lock.value().get());
  if (!beginning.ok()) return beginning.error();
  const std::string instance = beginning.value().instance;
  Keeper keeper(own, std::move(beginning).value());
  if (Status taken = keeper.take_over(); !taken.ok()) return taken;
  write_instance(lock.value().get(), instance);
  Status ended = keeper.run();
  // A child that has only just been forked has it open, too.
  (void)::flock(lock.value().get(), LOCK_UN);
  return ended;
}

Keeper::Keeper(const KeeperOptions& options, KeeperBeginning beginning)
    : options_(options),
      beginning_(std::move(beginning)),
      loop_(*beginning_.loop),
      removal_(family_),
      site_{options_,
            loop_,
            [this] { stir(); },
            family_,
            removal_,
            {},
            {},
            [this](const Fence& fence, const Fence* after) {
              return ending_ ? std::nullopt : held_.may_begin(loop_.now(), fence, after);
            }},
      copies_(attempts_, beginning_.folders,
              [this](const KeptAttempt& run) { admission_.ask_for_files(run); }),
      held_(options_.times),
      ends_({beginning_, attempts_, copies_, held_, removal_, sync_, site_,
             [this](const wire::KeeperToPeer& news) { tell(news); },
             [this](const Fence& fence) { input_told_.erase(fence); }}),
      admission_({beginning_, site_, attempts_, copies_, held_, ends_, interpreters_,
                  [this](const wire::KeeperToPeer& news) { tell(news); },
                  [this] { retiring_ = true; }}) {
  posix::raise_open_files();
  family_.keep_guards();
  if (write_signals_.is_available()) site_.write_signals = &write_signals_;
  site_.wants_last_room = [this] { spare_room_.give_last(); };
  site_.kill_at = [this](const Fence& fence) { return held_.kill_at(fence); };
  site_.wants_devices = [this] { interpreters_.free_devices(); };
}

Keeper::~Keeper() = default;

Status Keeper::run() {
  Result<posix::Signals> signals =
      posix::Signals::create(loop_, {SIGCHLD, SIGTERM, placeholder_signal}, [this](int number) {
        if (number == placeholder_signal) ++site_.placeholder_signals;
        // An ephemeral worker gets the same signal from its engine, and hands the attempts back.
        if (number == SIGTERM && !*site_.offer.ephemeral) give_up_all();
        stir();
      });
  if (!signals.ok()) return std::move(signals).error();
  signals_.emplace(std::move(signals).value());
  Result<std::string> path = keeper_socket_path(options_.state_folder, options_.generation);
  if (!path.ok()) return std::move(path).error();
  Result<net::Listener> listener = net::Listener::listen_unix(
      loop_, path.value(), 0600,
      {[this](posix::Fd socket, const net::PeerAddress&) { accept(std::move(socket)); }, {}});
  if (!listener.ok()) return std::move(listener).error();
  listener_.emplace(std::move(listener).value());
  peer_expected_until_ = Moment{posix::boot_clock().since_epoch_ms} + options_.peer_comes;
  stir();
  const posix::SyncRule rule(posix::SyncRule::Syncs::forbidden);
  loop_.run();
  return success();
}

/// What is sent in a step goes out with all else of the turn.
void Keeper::stir() {
  if (std::exchange(stirred_, true)) return;
  loop_.at_end_of_turn([this] {
    stirred_ = false;
    step();
    // With two readings of the clock, both could miss a deadline between them.
    const Moment now = loop_.now();
    if (is_over(now)) return leave();
    set_wake(now);
  });
}

/// A timer that rings too early costs a step, and one that is set anew each time a system call.
void Keeper::set_wake(Moment now) {
  const Moment at = wake_at(now);
  if (wake_.pending() && wakes_at_ == at) return;
  wakes_at_ = at;
  wake_ = loop_.at(at, [this] { stir(); });
}

/// What has ended is on disk, where the next keeper finds it. What has not begun needs a peer, and
/// is ordered anew when one comes.
bool Keeper::is_over(Moment now) const {
  if (ends_.is_busy() || sync_.is_busy()) return false;
  for (const auto& [fence, run] : attempts_)
    if (run->has_begun() || run->follows()) return false;
  const auto lives = [&](const auto& holder) { return family_.has(holder); };
  if (attempts_.empty() && std::any_of(site_.views.begin(), site_.views.end(), lives)) return false;
  if (retiring_ || ending_) return !shuts_down_with_peer_;
  return !peer_ && now >= peer_expected_until_ && !removal_.is_busy();
}

/// After a power failure an order without a beginning is taken for an attempt that was lost.
void Keeper::leave() {
  ends_.tidy();
  for (const std::string& path : copies_.drop_idle(std::nullopt))
    (void)posix::remove_tree_at(AT_FDCWD, path);
  for (const std::string& path : beginning_.folders.take_temp_folders())
    (void)TempFolder::remove(path);
  for (const auto& [fence, run] : std::exchange(attempts_, {})) ends_.discard(fence);
  interpreters_.end_idle();
  removal_.start_remaining();
  loop_.stop();
}

void Keeper::step() {
  family_.reap();
  guards_end_at_ = family_.end_idle(loop_.now());
  step_links();
  if (std::optional<std::string> message = hiding_check_.step())
    tell(wire::from_keeper::KeeperNote{std::move(*message)});
  if (!peer_ || retiring_ || ending_) interpreters_.end_idle();
  for (const EndProcesses& over : held_.end_leases(loop_.now()))
    if (KeptAttempt* run = find(over.fence)) run->end(over.grace);
  admission_.prepare_waiting();
  const bool copies_go_on = copies_.step();
  spare_room_.look(loop_.now(), std::ranges::all_of(attempts_, [](const auto& each) {
                     return each.second->ended();
                   }));
  step_attempts();
  const bool is_marked = ends_.step();
  if (recovery_ && ends_.can_recover()) recover(*std::exchange(recovery_, std::nullopt));
  // A keeper that is about to exit will not see the peer's acknowledgement.
  sync_.step(!peer_ || ending_);
  if (is_marked)
    for (const auto& [fence, run] : attempts_) run->try_now();
  // Where none of a placing is left, nothing else would lead to a step.
  if (admission_.admit_next() || copies_go_on || is_marked)
    goes_on_ = loop_.after({}, [this] { stir(); });
  admission_.admit_early();
  tell_growth();
  loop_.state()->write_at_end_of_turn([this] { tidy(); });
}

/// What nobody waits for: after all that was told has gone out.
void Keeper::tidy() {
  ends_.tidy();
  // While a guard waits for the next command, so does an empty temporary folder.
  if (attempts_.empty() && !guards_end_at_)
    for (std::string& path : beginning_.folders.take_temp_folders())
      removal_.remove_temp_folder(std::move(path));
  for (const std::string& path : copies_.drop_idle(loop_.now()))
    removal_.remove_tree(beginning_.folders.descriptor(), path);
  removal_.step();
  if (!attempts_.empty()) return;
  beginning_.folders.make_ahead();
  ends_.tidy_journal();
}

void Keeper::step_attempts() {
  const Moment now{posix::boot_clock().since_epoch_ms};
  std::optional<PlacingName> freed;
  KeptAttempt* before = nullptr;
  for (auto at = attempts_.begin(); at != attempts_.end(); ++at) {
    const auto& [fence, run] = *at;
    const auto next = std::next(at);
    const bool others_follow =
        (next != attempts_.end() && next->first.placing() == fence.placing()) ||
        held_.has_successor(fence);
    if (freed == fence.placing() && !run->over()) {
      run->try_now();
      freed.reset();
    }
    const bool had_begun = run->has_begun();
    run->step(now);
    if (run->has_begun() && !had_begun) {
      held_.begins(fence);
      if (ending_) give_up(*run);
    }
    if (before != nullptr && before->order().fence.placing() == fence.placing())
      run->line_up(*before);
    before = (run->has_begun() || run->follows()) && !run->over() ? run.get() : nullptr;
    for (const wire::KeeperToPeer& news : run->take_news()) {
      const bool began = std::holds_alternative<wire::from_keeper::Running>(news);
      if (began) held_.started(fence, *run->started_at());
      if (!began || !run->over() || !others_follow) tell(news);
    }
    // The client must know how much the job has read before it learns of the end.
    const std::uint64_t taken = run->input().taken();
    if (peer_ && taken > 0 && std::exchange(input_told_[fence], taken) != taken)
      tell(wire::from_keeper::InputTaken{fence, taken});
    if (std::optional<Outcome> outcome = run->take_outcome()) {
      ends_.has_ended(run->order().job, fence, std::move(*outcome), others_follow);
      freed = fence.placing();
    }
  }
}

void Keeper::tell_growth() {
  for (const auto& [fence, run] : attempts_) {
    const auto found = watched_.find(fence);
    if (found == watched_.end()) continue;
    Watched& watched = found->second;
    const std::uint64_t out = run->output().bytes(wire::OutputStream::out);
    const std::uint64_t err = run->output().bytes(wire::OutputStream::err);
    if (out == watched.out_bytes && err == watched.err_bytes) continue;
    watched = {out, err};
    tell(wire::from_keeper::Grew{fence, out, err, false});
  }
}

Moment Keeper::wake_at(Moment now) const {
  constexpr Duration longest = seconds(3600);
  Moment wake = held_.wake_at().value_or(now + longest);
  for (const auto& [fence, run] : attempts_) {
    if (const std::optional<Moment> at = run->wake_at(now)) wake = std::min(wake, *at);
  }
  constexpr Duration look_again = milliseconds(50);
  if (!peer_ && removal_.is_busy()) wake = std::min(wake, now + look_again);
  wake = std::min(wake, ends_.wake_at(now).value_or(wake));
  // By whole seconds, so that the timer is not set anew in each step.
  if (!attempts_.empty() && spare_room_.is_held())
    wake = std::min(wake, Moment{(now.since_boot_ms / 1000 + 1) * 1000});
  if (guards_end_at_) wake = std::min(wake, *guards_end_at_);
  if (!peer_ && peer_expected_until_ > now) wake = std::min(wake, peer_expected_until_);
  return std::max(wake, now);
}

void Keeper::give_up_all() {
  ending_ = true;
  if (!shuts_down_with_peer_) admission_.drop_queued();
  for (auto& [fence, run] : attempts_)
    if (run->has_begun()) give_up(*run);
}

void Keeper::give_up(KeptAttempt& run) {
  run.give_up(shuts_down_with_peer_ ? "its machine was shut down"
                                    : "its keeper was terminated (SIGTERM)");
}

/// Who may come in: this user and root.
void Keeper::accept(posix::Fd socket) {
  const Result<net::Credentials> who = net::peer_credentials(socket.get());
  if (!who.ok() || (who.value().uid != ::geteuid() && who.value().uid != 0)) return;
  Result<std::unique_ptr<KeeperLink>> link =
      KeeperLink::open(loop_, std::move(socket), [this] { stir(); });
  if (!link.ok()) return;
  newcomer_ = std::move(link).value();
  newcomer_->send(hello());
}

wire::KeeperHello Keeper::hello() const {
  return {.version = options_.version, .instance = beginning_.instance};
}

void Keeper::recover(const wire::to_keeper::Recover& request) {
  // This happens once for each upgrade, and the peer waits for it.
  const posix::SyncRule rule(posix::SyncRule::Syncs::allowed);
  if (const Status recovered = ends_.recover(request); !recovered.ok()) {
    tell(wire::from_keeper::KeeperNote{"cannot take over the attempts of an earlier keeper: " +
                                       recovered.error().message});
    return peer_->drop();
  }
  tell(hello());
  tell_all();
}

void Keeper::step_links() {
  if (peer_) {
    for (const wire::PeerToKeeper& message : peer_->take_messages()) {
      obey(message);
    }
    if (peer_->broken()) hang_up();
  }
  if (!newcomer_) return;
  std::vector<wire::PeerToKeeper> messages = newcomer_->take_messages();
  if (messages.empty()) {
    if (newcomer_->broken()) newcomer_.reset();
    return;
  }
  // Its first message is a hello: the link sees to that.
  if (!std::get<wire::KeeperHello>(messages.front()).is_compatible()) {
    newcomer_.reset();
    return;
  }
  hang_up();
  peer_ = std::move(newcomer_);
  tell_all();
  for (auto message = messages.begin() + 1; message != messages.end(); ++message) {
    obey(*message);
  }
}

void Keeper::hang_up() {
  peer_.reset();
  recovery_.reset();
  shuts_down_with_peer_ = false;
  peer_expected_until_ = Moment{posix::boot_clock().since_epoch_ms} + options_.peer_comes_back;
  watched_.clear();
  admission_.drop_queued();
  for (auto& [fence, run] : attempts_) run->drop_execs();
}

void Keeper::tell_all() {
  for (auto& [fence, run] : attempts_) {
    const AttemptOrder& order = run->order();
    tell(wire::from_keeper::Running{fence, order.job, fence.task, run->started_at(),
                                    run->ended() ? 0 : run->pid()});
    if (run->health()) tell(wire::from_keeper::Probed{*run->health()});
    input_told_[fence] = run->input().taken();
    if (takes_stdin(order.description.spec)) {
      tell(wire::from_keeper::InputTaken{fence, run->input().taken()});
    }
  }
  ends_.tell_all();
  copies_.ask_again();
  wire::from_keeper::Listed listed;
  for (const auto& [placing, mark] : beginning_.journal.marks())
    listed.marks.push_back({placing.epoch, placing.attempt, mark});
  tell(std::move(listed));
}

void Keeper::tell(const wire::KeeperToPeer& message) {
  if (peer_) peer_->send(message);
}

KeptAttempt* Keeper::find(const Fence& fence) {
  const auto found = attempts_.find(fence);
  return found != attempts_.end() ? found->second.get() : nullptr;
}

AttemptExec* Keeper::find_exec(std::uint64_t number) {
  for (auto& [fence, run] : attempts_) {
    if (AttemptExec* exec = run->find_exec(number)) return exec;
  }
  return nullptr;
}

void Keeper::obey(const wire::PeerToKeeper& message) {
  namespace to = wire::to_keeper;
  std::visit(
      Overloaded{[](const wire::KeeperHello&) {},  // a link takes one, which `step_links` has read
                 [&](const to::Start& said) {
                   if (!ending_ || shuts_down_with_peer_) admission_.queue(said);
                 },
                 [&](const to::Staged& said) { admission_.take_staged(said); },
                 [&](const to::TakeCopy& said) { take_copy_back(said); },
                 [&](const to::End& said) { end_attempt(said); },
                 [&](const to::Watch& said) { watch_output(said); },
                 [&](const to::Input& said) { put_input(said); },
                 [&](const to::Exec& said) { start_exec(said); },
                 [&](const to::ExecSignal& said) { signal_exec(said); },
                 [&](const to::Grant& said) {
                   if (said.is_refused) return ends_.hurry();
                   held_.grant(said.attempt);
                   if (KeptAttempt* run = find(said.attempt)) run->try_now();
                 },
                 [&](const to::Forget& said) {
                   held_.forget(said.attempt);
                   ends_.acknowledged(said.attempt);
                 },
                 [&](const to::Discard& said) {
                   held_.forget(said.attempt);
                   if (ends_.discard_ended(said.attempt)) watched_.erase(said.attempt);
                 },
                 [&](const to::DropRecords& said) { ends_.drop_records(said); },
                 [&](const to::Current& said) { held_.current(loop_.now(), said.at); },
                 [&](const to::OfferChanged& said) {
                   site_.offer = said.offer;
                   site_.job_variables = *said.job_variables;
                   site_.groundwork.clear();
                   hiding_check_.start();
                   interpreters_.free_withdrawn_devices();
                 },
                 [&](const to::Follow& said) { follow_output(said); },
                 [&](const to::Signal& said) {
                   if (KeptAttempt* run = find(said.attempt))
                     run->signal(posix::to_local_signal(said.number), *said.target);
                 },
                 [&](const to::Limit& said) {
                   if (KeptAttempt* run = find(said.attempt)) run->limit_to(said.time);
                 },
                 [&](const to::Warn& said) {
                   if (KeptAttempt* run = find(said.attempt)) run->warn(said.text);
                 },
                 [&](const to::ExecTaken& said) {
                   if (AttemptExec* exec = find_exec(said.exec)) exec->taken(said.bytes);
                 },
                 [&](const to::FindListener& said) {
                   KeptAttempt* run = find(said.attempt);
                   tell(run != nullptr
                            ? run->find_own_listener(said.port)
                            : wire::from_keeper::ListenerFound{said, "the job is not running"});
                 },
                 [&](const to::Recover& said) {
                   watched_.clear();
                   admission_.drop_queued();
                   recovery_ = said;
                 },
                 [&](const to::ShutDown&) {
                   shuts_down_with_peer_ = true;
                   give_up_all();
                 },
                 [&](const to::Retire&) { retiring_ = true; }},
      message);
}

/// Copies are not synced: in that of an earlier keeper a power failure may have emptied the files.
void Keeper::take_copy_back(const wire::to_keeper::TakeCopy& taken) {
  if (!ends_.output_of(taken.attempt)) return;
  const Result<AttemptFolder> folder = beginning_.folders.open_existing(taken.attempt);
  // The owner of an isolated attempt is no longer known here, and no other may get its copy.
  const bool is_reusable = ends_.is_own(taken.attempt) && !posix::isolates_jobs();
  if (folder.ok() && !(is_reusable && copies_.take_back(loop_.now(), folder.value(), taken.tree)))
    removal_.remove_tree(beginning_.folders.descriptor(), folder.value().work_path());
}

void Keeper::end_attempt(const wire::to_keeper::End& end) {
  if (admission_.cancel_queued(end.attempt)) return;
  KeptAttempt* run = find(end.attempt);
  if (run == nullptr && !end.revokes.is_default() && !ends_.has(end.attempt))
    return ends_.revoke_unknown(*end.revokes, end.attempt);
  if (run == nullptr || (end.only_waiting && (run->has_begun() || run->follows()))) return;
  if (*end.is_stalled) return run->stop_stalled();
  // A repeated warning would postpone the SIGTERM.
  if (held_.end(end.attempt) || (*end.kind != StopKind::with_warning && !end.only_waiting))
    *end.kills ? run->end({}) : run->stop(*end.kind);
}

void Keeper::watch_output(const wire::to_keeper::Watch& watch) {
  const Fence& fence = watch.attempt;
  if (!watch.on) {
    watched_.erase(fence);
    return;
  }
  if (const auto whole = ends_.output_of(fence)) {
    tell(*whole);
  } else if (KeptAttempt* run = find(fence)) {
    if (!run->over() && run->output().held_since()) run->output().release(loop_.now());
    const Watched now{run->output().bytes(wire::OutputStream::out),
                      run->output().bytes(wire::OutputStream::err)};
    watched_[fence] = now;
    tell(wire::from_keeper::Grew{fence, now.out_bytes, now.err_bytes, false});
  } else if (ends_.is_inherited(fence)) {
    watched_[fence] = {};
  } else if (admission_.is_queued(fence) || ends_.has(fence)) {
    watched_[fence] = {};
    tell(wire::from_keeper::Grew{fence, 0, 0, false});
  }
}

void Keeper::follow_output(const wire::to_keeper::Follow& follow) {
  if (KeptAttempt* run = find(follow.attempt))
    run->follow(follow.on, follow.out_bytes, follow.err_bytes);
  else
    admission_.follow_queued(follow.attempt, follow.on);
}

void Keeper::put_input(const wire::to_keeper::Input& input) {
  KeptAttempt* run = find(input.attempt);
  if (run == nullptr) return;
  if (input.exec) {
    AttemptExec* exec = run->find_exec(*input.exec);
    if (exec == nullptr || exec->put_input(input)) return;
  } else {
    // Answered also when all of it was taken before: what told so may have gone with another peer.
    input_told_.erase(input.attempt);
    if (!run->order().description.spec.terminal)
      tell(wire::from_keeper::InputTaken{input.attempt, run->input().taken()});
    else if (input.offset > run->input().next() || (input.data.empty() && !input.end))
      tell(wire::from_keeper::InputTaken{input.attempt, run->input().next()});
    if (run->put_input(input)) return;
  }
  tell(wire::from_keeper::KeeperNote{"a peer sent more input than flow control allows"});
  peer_->drop();
}

void Keeper::start_exec(const wire::to_keeper::Exec& exec) {
  const auto refuse = [&](const char* why) {
    tell(wire::from_keeper::ExecEnded{exec.exec, FailedToStart{0, 125, why}});
  };
  std::size_t count = 0;
  for (const auto& [fence, run] : attempts_) count += run->exec_count();
  KeptAttempt* run = find(exec.attempt);
  if (run == nullptr) return refuse("the attempt is not running on this machine");
  if (find_exec(exec.exec) != nullptr) return refuse("the exec ID is already in use");
  if (count >= most_execs)
    return refuse("this machine has reached the limit of 64 concurrent 'gpl exec' commands");
  run->exec(exec);
}

void Keeper::signal_exec(const wire::to_keeper::ExecSignal& signal) {
  AttemptExec* exec = find_exec(signal.exec);
  if (exec == nullptr) return;
  if (signal.number > 0) {
    exec->signal(posix::to_local_signal(signal.number));
  } else {
    exec->drop();
  }
}

}  // namespace gpl::attempt
