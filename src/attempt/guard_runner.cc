#include "gpl/attempt/guard_runner.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <limits>
#include <string>
#include <utility>

#include "attempt/guard.h"
#include "attempt/isolation/job_namespace.h"
#include "attempt/project_view.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/job_limits.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/this_process.h"
#include "gpl/posix/unix_socket.h"

namespace gpl::attempt {
namespace {

constexpr Duration idle_time = seconds(2);
constexpr int sweep_again_ms = 2;
// A process in uninterruptible sleep outlives SIGKILL: after this long it is reported instead.
constexpr std::int64_t sweep_patience_ms = 10'000;

/// macOS can discard the data of a socket while only a message refers to it. Such a socket has to
/// reach the guard through a fork. An isolated guard can mount only when it starts.
bool can_be_sent(const Launch& launch) {
  if (launch.space && graft_of(launch.project)) return false;
  struct stat input = {};
  return !posix::is_macos() || ::fstat(launch.stdio.in, &input) != 0 || !S_ISSOCK(input.st_mode);
}

constexpr Moment no_start_deadline{std::numeric_limits<std::int64_t>::max()};

bool may_be_alive(const GuardFamily& family, const GuardLink& link) {
  return link.space ? link.space->is_usable() : family.has(link.guard);
}

/// The guard does not own the pipes, so it could not do this.
void share_pipes(const Launch& launch) {
  if (!launch.space) return;
  for (const int end : {launch.stdio.in, launch.stdio.out, launch.stdio.err})
    posix::share_pipe(end);
}

}  // namespace

GuardFamily::Child GuardFamily::add(pid_t pid) {
  known_[pid] = {++last_serial_};
  return {pid, last_serial_};
}

bool GuardFamily::has(const Child& child) const {
  const auto found = known_.find(child.pid);
  return found != known_.end() && found->second.serial == child.serial;
}

void GuardFamily::let_stay(const Child& child) {
  if (has(child)) known_[child.pid].stays = true;
}

void GuardFamily::give(std::shared_ptr<GuardLink> link) {
  if (keeps_guards_ && may_be_alive(*this, *link))
    idle_.push_back({std::move(link), Moment{posix::boot_clock().since_epoch_ms} + idle_time});
}

std::shared_ptr<GuardLink> GuardFamily::take_idle(const JobNamespace* space) {
  const auto last = std::find_if(idle_.rbegin(), idle_.rend(),
                                 [&](const Idle& each) { return each.link->space.get() == space; });
  if (last == idle_.rend()) return nullptr;
  std::shared_ptr<GuardLink> link = std::move(last->link);
  idle_.erase(std::next(last).base());
  return link;
}

std::optional<Moment> GuardFamily::end_idle(Moment now) {
  std::erase_if(idle_, [&](const Idle& each) {
    return each.until <= now || (!each.link->space && !has(each.link->guard));
  });
  return idle_.empty() ? std::nullopt : std::optional<Moment>(idle_.front().until);
}

bool GuardFamily::reap() {
  bool any = false;
  for (pid_t pid = 0; (pid = ::waitpid(-1, nullptr, WNOHANG)) > 0;) {
    known_.erase(pid);
    any = true;
  }
  return any;
}

void GuardFamily::wait() {
  const auto leaves = [](const auto& child) { return !child.second.stays; };
  while (std::any_of(known_.begin(), known_.end(), leaves)) {
    const pid_t pid = ::waitpid(-1, nullptr, 0);
    if (pid < 0 && errno != EINTR) return;
    known_.erase(pid);
  }
}

std::vector<pid_t> GuardFamily::orphans() const {
  const pid_t self = ::getpid();
  std::vector<pid_t> found;
  for (const pid_t pid : posix::descendants(true)) {
    pid_t above = pid;
    while (above > 0 && above != self && !known_.contains(above))
      above = posix::parent_of(above).value_or(0);
    // Where the way up breaks off somebody has just ended: the next look will tell.
    if (above == self) found.push_back(pid);
  }
  return found;
}

Status GuardRunner::start(const Launch& launch) {
  if (!launch.guard_socket.empty()) return start_at_caller(launch);
  share_pipes(launch);
  while (std::shared_ptr<GuardLink> idle =
             can_be_sent(launch) ? family_.take_idle(launch.space.get()) : nullptr) {
    number_ = idle->last + 1;
    // It was killed, or this is too much.
    if (!send_launch(idle->socket.get(), number_, launch, no_start_deadline)) continue;
    idle->last = idle->current = number_;
    link_ = std::move(idle);
    return success();
  }
  if (launch.space) return start_isolated(launch);
  int ends[2];
  if (!posix::make_packet_pair(ends)) {
    return posix::io_error("cannot create the guard's socket");
  }
  posix::Fd mine(ends[0]);
  posix::Fd guards(ends[1]);
  posix::adopt_orphans();
  // If a caller left it ignored, no child could be waited for. A handler of posix::Signals stays.
  if (struct sigaction action = {};
      ::sigaction(SIGCHLD, nullptr, &action) == 0 && action.sa_handler == SIG_IGN)
    ::signal(SIGCHLD, SIG_DFL);
  const sigset_t all = posix::blockable_signals();
  sigset_t before;
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t pid = ::fork();
  if (pid == 0) {
    mine.reset();
    posix::apply_job_limits();
    run_guard(launch, std::move(guards), family_.keeps_guards());
  }
  const int fork_errno = errno;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid < 0) return posix::io_error("cannot fork the guard", fork_errno);
  number_ = 1;
  link_ = std::make_shared<GuardLink>(GuardLink{std::move(mine), family_.add(pid), 1, 1, 0});
  return success();
}

Status GuardRunner::start_isolated(const Launch& launch) {
  int ends[2];
  if (!posix::make_packet_pair(ends)) return posix::io_error("cannot create the guard's socket");
  posix::Fd mine(ends[0]);
  const posix::Fd guards(ends[1]);
  const Result<pid_t> pid =
      launch.space->start({helper::Role::guard, graft_of(launch.project)}, guards.get());
  if (!pid.ok()) return pid.error();
  if (!send_launch(mine.get(), 1, launch, no_start_deadline))
    return posix::io_error("cannot send the command to its guard");
  number_ = 1;
  link_ =
      std::make_shared<GuardLink>(GuardLink{std::move(mine), {pid.value()}, 1, 1, 0, launch.space});
  return success();
}

Status GuardRunner::start_at_caller(const Launch& launch) {
  posix::Fd socket = posix::make_packet_socket();
  if (!posix::connect_unix(socket.get(), launch.guard_socket) ||
      !send_launch(socket.get(), 1, launch, no_start_deadline))
    return Error{Code::not_found, "cannot reach the 'gpl run' that has submitted the job: " +
                                      posix::errno_text(errno)};
  number_ = 1;
  link_ = std::make_shared<GuardLink>(GuardLink{std::move(socket), {}, 1, 1, 0, nullptr, true});
  return success();
}

std::unique_ptr<Runner> GuardRunner::start_next(const Launch& next, Moment until) {
  if (settled_ || lost_ || link_->last != number_ || !family_.keeps_guards() ||
      link_->space != next.space || link_->is_callers || !next.guard_socket.empty())
    return nullptr;
  share_pipes(next);
  if (!can_be_sent(next) || !send_launch(link_->socket.get(), number_ + 1, next, until))
    return nullptr;
  auto runner = std::make_unique<GuardRunner>(family_);
  runner->link_ = link_;
  runner->number_ = link_->last = number_ + 1;
  return runner;
}

Runner::Turn GuardRunner::turn() const {
  if (link_->returned == number_) return Turn::missed;
  return link_->current == number_ ? Turn::come : Turn::awaited;
}

void GuardRunner::signal(int signal_number) {
  if (!link_) return;
  const GuardOrder order{GuardOrder::Kind::signal, number_, signal_number, 0, 0, 0};
  send_order(link_->socket.get(), order);
}

void GuardRunner::warn(int signal_number, bool spares_first) {
  if (!link_) return;
  const auto kind = spares_first ? GuardOrder::Kind::warn_below_first : GuardOrder::Kind::warn;
  send_order(link_->socket.get(), {kind, number_, signal_number, 0, 0, 0});
}

void GuardRunner::signal_batch(int signal_number, SignalTarget target) {
  if (!link_) return;
  GuardOrder order{GuardOrder::Kind::signal_batch, number_, signal_number};
  order.target = target;
  send_order(link_->socket.get(), order);
}

void GuardRunner::end(std::int64_t grace_ms) {
  if (!link_) return;
  const GuardOrder order{GuardOrder::Kind::end, number_, 0, 0, grace_ms, 0};
  send_order(link_->socket.get(), order);
}

void GuardRunner::renew(const LeaseEnd& lease) {
  if (!link_) return;
  GuardOrder order{GuardOrder::Kind::renew, number_};
  order.lease = lease;
  send_order(link_->socket.get(), order);
}

void GuardRunner::abandon() {
  if (link_ && link_->is_callers) ::shutdown(link_->socket.get(), SHUT_RDWR);
  if (link_ && !lost_ && (link_->space || family_.has(link_->guard)))
    ::kill(link_->guard.pid, SIGKILL);
}

int GuardRunner::wait_ms() const { return lost_ && !settled_ ? sweep_again_ms : -1; }

std::vector<RunnerEvent> GuardRunner::take_events() {
  std::vector<RunnerEvent> events;
  while (!lost_ && !settled_) {
    std::array<GuardReport, most_reports_together> reports;
    const posix::ReceivedPacket packet = posix::receive_packet(
        link_->socket.get(), {reinterpret_cast<char*>(reports.data()), sizeof reports},
        posix::Blocking::no);
    if (packet.kind == posix::ReceivedPacket::Kind::nothing_yet) return events;
    if (packet.size < sizeof(GuardReport) && (link_->space || link_->is_callers)) {
      // If the helper's process is gone too, nothing has ended the rest of the attempt.
      const bool has_survivors = packet.size > 0 || (link_->space && !link_->space->is_usable());
      lost_ = true;
      settle(false);
      events.push_back(GuardLost{has_survivors ? 1 : 0});
      break;
    }
    if (packet.size == 0) {
      lost_ = true;
      lost_at_ms_ = posix::awake_clock().since_epoch_ms;
      link_->socket.reset();
      break;
    }
    const std::size_t count = packet.size / sizeof reports.front();
    for (std::size_t i = 0; i < count; ++i) take(reports[i], events);
  }
  if (lost_ && !settled_) sweep_after_loss(events);
  return events;
}

void GuardRunner::take(const GuardReport& report, std::vector<RunnerEvent>& events) {
  // Never another's: it would be taken for this one's end.
  if (report.attempt != number_ && report.kind != GuardReport::Kind::returned) return;
  switch (report.kind) {
    case GuardReport::Kind::started:
      first_process_ = report.pid;
      events.push_back(Started{report.pid, report.has_project_mount, report.program_build});
      break;
    case GuardReport::Kind::failed_to_start:
      settle(false);
      events.push_back(SpawnFailed{report.failure, report.unreadable_paths, report.text.data()});
      break;
    case GuardReport::Kind::first_process_ended:
      first_process_ = 0;  // Its ID may be reused from now on.
      events.push_back(report.ended);
      break;
    case GuardReport::Kind::limit_exceeded:
      events.push_back(report.exceeded);
      break;
    case GuardReport::Kind::requeue_requested:
      events.push_back(report.requeue);
      break;
    case GuardReport::Kind::lease_expired:
      events.push_back(LeaseExpired{});
      break;
    case GuardReport::Kind::all_gone:
      if (report.survivors > 0) family_.let_stay(link_->guard);  // it goes on trying
      settle(report.survivors == 0 && !report.ends);
      events.push_back(AllGone{report.survivors, report.text.data(), report.has_lost_work});
      break;
    case GuardReport::Kind::waiting:
      events.emplace_back(AwaitsLeftovers{report.text.data()});
      break;
    case GuardReport::Kind::returned:
      link_->returned = report.attempt;
      if (report.attempt != number_) break;
      settle(true);
      events.push_back(GuardLost{});
      break;
  }
}

/// What comes from now on is for the next attempt.
void GuardRunner::settle(bool guard_stays) {
  settled_ = true;
  const bool has_next = link_->last != number_ && link_->returned != link_->last;
  passed_on_ = has_next && !lost_;
  if (has_next)
    link_->current = link_->last;
  else if (guard_stays)
    family_.give(std::move(link_));
  link_.reset();
}

// What the guard had started is ours now, as its subreaper.
void GuardRunner::sweep_after_loss(std::vector<RunnerEvent>& events) {
  family_.reap();
  std::vector<pid_t> left = family_.orphans();
  for (const pid_t stray : posix::strays_of(link_->guard.pid, first_process_))
    left.push_back(stray);
  posix::signal_all(left, SIGKILL);
  const bool patient = posix::awake_clock().since_epoch_ms - lost_at_ms_ < sweep_patience_ms;
  // A child that ended while we looked may have handed us one that the look has missed.
  const bool more = family_.reap() || !left.empty();
  // A guard closes its link a moment before the kernel hands on what it had started.
  if ((more || family_.has(link_->guard)) && patient) return;
  settle(false);
  events.push_back(GuardLost{static_cast<int>(left.size())});
}

Outcome outcome_of(int wait_status) {
  if (WIFSIGNALED(wait_status)) {
    return Signalled{posix::to_cluster_signal(WTERMSIG(wait_status)), WCOREDUMP(wait_status) != 0};
  }
  return Exited{WEXITSTATUS(wait_status)};
}

FailedToStart failure_of(const std::string& program, const posix::SpawnFailure& failure) {
  std::string message = program + ": ";
  if (failure.exit_status == 127) {
    message += program.find('/') == std::string::npos
                   ? "command not found on the job's PATH (in a cluster, that is the worker's)"
                   : posix::errno_text(failure.errno_value);
    if (program == "uv")
      message +=
          ". Install uv on that machine. To use 'uv run' without uv, leave out any --environment "
          "none, and run 'uv sync' before you submit the job";
  } else if (failure.exit_status == no_temp_folder) {
    return {EIO, 125,
            "cannot create the job's temporary directory (set the worker's TMPDIR to use another "
            "location): " +
                posix::errno_text(failure.errno_value)};
  } else if (failure.errno_value == ENOENT) {
    message += "its interpreter (the #! line) or its loader does not exist";
  } else if (failure.exit_status == could_not_mark) {
    message += "cannot record the start of the attempt: " + posix::errno_text(failure.errno_value);
  } else {
    message += "cannot be run: " + posix::errno_text(failure.errno_value);
  }
  return FailedToStart{failure.errno_value, failure.exit_status, std::move(message)};
}

FailedToStart failure_of(const Error& error) {
  const bool by_system = error.code == Code::io || error.code == Code::busy;
  return FailedToStart{by_system ? EIO : 0, 125, error.message};
}

}  // namespace gpl::attempt
