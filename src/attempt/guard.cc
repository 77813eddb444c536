#include "attempt/guard.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "attempt/container_launch.h"
#include "attempt/container_signals.h"
#include "attempt/limit_watch.h"
#include "attempt/project_view.h"
#include "attempt/thin_environment.h"
#include "gpl/attempt/output_links.h"
#include "gpl/attempt/requeue_channel.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_limits.h"
#include "gpl/posix/leftover_processes.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/process_usage.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/conda_environment.h"
#include "gpl/probe/directory_identity.h"
#include "gpl/probe/program_check.h"
#include "gpl/slurm/syntax/signal_request.h"

namespace gpl::attempt {
namespace {

// A process in uninterruptible sleep outlives SIGKILL: after this long it is reported instead.
constexpr std::int64_t kill_patience_ms = 10'000;
constexpr std::int64_t kill_again_ms = 2;
constexpr std::int64_t kill_later_ms = 50;
constexpr std::int64_t kill_eagerly_ms = 1000;
constexpr int quick_looks = 32;
constexpr std::int64_t stray_poll_ms = 25;
// That a command has started is told with its end when that is so near.
constexpr std::int64_t tell_started_after_ms = 2;
// A command that exits this soon after an interrupt is taken to have been stopped by it.
constexpr std::int64_t interrupt_lasts_ms = 10'000;
// The keeper normally ends an attempt whose lease is over, and gets this much time to do so.
constexpr std::int64_t lease_slack_ms = 1000;
// The timeout of poll does not count the time that the machine sleeps.
constexpr std::int64_t lease_poll_ms = 1000;
// After preparations that took this long, orders may be waiting that forbid the start.
constexpr std::int64_t slow_preparation_ms = 100;
// A lower exit code of a container runtime is that of its command.
constexpr int first_runtime_exit_code = 125;
constexpr std::int64_t leftover_grace_ms = posix::LeftoverProcesses::kill_grace.count_ms;

std::int64_t guard_now_ms() { return posix::awake_clock().since_epoch_ms; }
std::int64_t boot_now_ms() { return posix::boot_clock().since_epoch_ms; }

void add_stray_mark(std::vector<std::string>& environment) {
  const std::optional<std::string> mark = posix::stray_mark();
  if (!mark) return;
  const std::string prefix = posix::stray_variable + std::string("=");
  std::erase_if(environment, [&](const std::string& each) { return each.starts_with(prefix); });
  environment.push_back(prefix + *mark);
}

/// Does nothing on a node where the script is not running.
void request_batch_signal(const posix::Command& command, const GuardOrder& order) {
  const std::string temp(posix::value_in(command.environment, "SLURM_TMPDIR").value_or(""));
  // Opening it for reading too rules out SIGPIPE.
  const posix::Fd fifo(::open((temp + slurm::signal_fifo).c_str(),
                              O_RDWR | O_NONBLOCK | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC));
  const slurm::SignalRequest request{static_cast<std::uint8_t>(order.signal_number), order.target};
  if (struct stat file{}; fifo.valid() && ::fstat(fifo.get(), &file) == 0 && S_ISFIFO(file.st_mode))
    (void)!::write(fifo.get(), &request, sizeof request);
}

class GuardProcess {
 public:
  GuardProcess(Launch launch, posix::Fd link, bool stays)
      : launch_(std::move(launch)), link_(std::move(link)), stays_(stays) {}

  /// The first command comes through the link, like the later ones.
  GuardProcess(posix::Fd link, bool stays, int input, std::optional<GraftResult> own_graft = {})
      : link_(std::move(link)), stays_(stays), own_graft_(std::move(own_graft)) {
    take_next();
    if (input >= 0) ::close(std::exchange(launch_.stdio.in, input));
    posix::apply_job_limits();
    if (rlimit files{}; order_.open_files != 0 && ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
      files.rlim_cur = std::min<rlim_t>(order_.open_files, files.rlim_max);
      ::setrlimit(RLIMIT_NOFILE, &files);
    }
  }

  [[noreturn]] void run() {
    settle();
    while (true) {
      start();
      while (phase_ != Phase::over) {
        const bool has_orders = wait();
        if (has_orders) take_orders();
        reap();
        step();
      }
      take_next();
    }
  }

 private:
  enum class Phase {
    running,      // the command's first process runs
    lingering,    // it has ended; the rest may finish by itself
    terminating,  // SIGTERM is sent
    killing,      // SIGKILL is sent, again and again
    over,         // none of its processes is left
  };

  // A session of its own, out of reach of the terminal; nothing of the parent's kept open.
  void settle() {
    ::setsid();
    (void)!::chdir("/");  // not to keep a file system busy
    posix::adopt_orphans();
    // So that `pkill -f 'gpl run'` meets the CLI and not the guard that cleans up after it.
    posix::set_process_title("gpl-guard");
    // The commands then inherit no ignored signal and no handler.
    for (const int number : posix::signals_not_by_default()) ::signal(number, SIG_DFL);
    posix::Stdio& stdio = launch_.stdio;
    for (int* fd : {&stdio.in, &stdio.out, &stdio.err}) *fd = posix::above_stdio(*fd);
    std::vector<int> kept = launch_.locks;
    kept.insert(kept.end(), {link_.get(), stdio.in, stdio.out, stdio.err});
    if (launch_.mark_to >= 0) kept.push_back(launch_.mark_to);
    posix::close_descriptors_but(std::move(kept));
    const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = 0; fd <= 2; ++fd) {
      if (null < 0 || ::dup2(null, fd) < 0) ::close(fd);
    }
    if (null > 2) ::close(null);
    posix::prevent_idle_sleep();
    Result<posix::Signals> children = posix::Signals::create({SIGCHLD});
    if (!children.ok()) ::_exit(1);
    children_.emplace(std::move(children).value());
    oom_score_.emplace();
  }

  void start() {
    GuardReport report;
    const std::int64_t began_ms = guard_now_ms();
    report.failure = prepare_folders(report.unreadable_paths);
    if (report.failure.errno_value == 0 && !launch_.project.target.empty()) {
      if (const int error = project_.emplace().enter(launch_, own_graft_); error != 0)
        report.failure = {error, unmounted_project};
      report.has_project_mount = project_->is_mounted();
    }
    if (report.failure.errno_value == 0 && !launch_.activation.empty())
      if (const Status activated = probe::activate_pixi(launch_.command, launch_.activation);
          !activated.ok())
        (void)posix::write_all(launch_.stdio.err,
                               "gpl: warning: cannot fully activate the pixi environment: " +
                                   activated.error().message + "\n");
    if (report.failure.errno_value == 0) check_programs(report);
    posix::Program program;
    if (report.failure.errno_value == 0) {
      if (const Status entered = enter_thin_environment(launch_.command, launch_.thin_environment);
          !entered.ok())
        (void)posix::write_all(launch_.stdio.err,
                               "gpl: warning: a process that drops the job's PYTHONPATH will see "
                               "later edits to editable installs: " +
                                   entered.error().message + "\n");
      program = posix::find_program(launch_.command);
      report.failure = program.failure;
    }
    if (own_graft_ || guard_now_ms() - began_ms >= slow_preparation_ms || has_parent_hung_up())
      take_orders();
    check_lease();
    if (phase_ != Phase::running || interrupted_at_ms_)
      report.failure = {ECANCELED, ended_before_start};
    if (report.failure.errno_value == 0 && write_mark(report.failure)) {
      requeue_.open(launch_.requeue_path);
      ::umask(launch_.umask.value_or(own_umask_) & 0777U);
      limits_ = LimitWatch(launch_.limits, launch_.cpus);
      launch_.command.cgroup = limits_.cgroup();
      add_stray_mark(launch_.command.environment);
      oom_score_->raise();
      first_ = posix::spawn(program.path, launch_.command, launch_.stdio, report.failure, {});
      oom_score_->restore();
    }
    if (project_) project_->end_holder();
    close_ends(launch_);
    report.kind = first_ > 0 ? GuardReport::Kind::started : GuardReport::Kind::failed_to_start;
    report.pid = first_;
    reports_.push_back(report);
    tell_at_ms_ = guard_now_ms() + tell_started_after_ms;
    if (first_ < 0) leave();
    schedule_scan();
  }

  void check_programs(GuardReport& report) {
    for (const std::string& name : launch_.required_programs) {
      const probe::ProgramCheck::Finding found = programs_.check(launch_.command, name);
      report.program_build += found.build;
      if (found.lack.empty()) continue;
      report.failure = {ENOENT, unusable_program};
      joined({name, found.lack}, " ").copy(report.text.data(), report.text.size() - 1);
      return;
    }
  }

  /// The next keeper may have reported the attempt as lost, so it must not start any more.
  bool has_parent_hung_up() const {
    pollfd link{link_.get(), POLLIN, 0};
    return ::poll(&link, 1, 0) > 0 && (link.revents & POLLHUP) != 0;
  }

  posix::SpawnFailure prepare_folders(std::uint32_t& unreadable_paths) {
    const posix::Command& command = launch_.command;
    if (!launch_.shared_directory.empty())
      if (const int error =
              probe::check_directory(command.working_folder, launch_.shared_directory);
          error != 0)
        return {error, unshared_directory};
    if (!launch_.output_directory.empty() &&
        ::faccessat(AT_FDCWD, launch_.output_directory.c_str(), W_OK, AT_EACCESS) != 0 &&
        (errno == EACCES || errno == EROFS))
      return {errno, unwritable_output};
    if (struct stat folder{};
        launch_.checks_folder && ::stat((command.working_folder + "/.").c_str(), &folder) != 0)
      return {errno, unusable_folder};
    int first_error = 0;
    // An isolated guard has the job's account only as its effective user.
    for (std::size_t i = 0; i < launch_.required_paths.size(); ++i)
      if (::faccessat(AT_FDCWD, launch_.required_paths[i].c_str(), R_OK, AT_EACCESS) != 0) {
        if (first_error == 0) first_error = errno;
        unreadable_paths |= 1U << i;
      }
    if (first_error != 0) return {first_error, unreadable_path};
    remove_dangling_output_links(launch_.outputs,
                                 posix::seen_in(command.view, command.working_folder));
    if (launch_.temp_folder.empty()) return {};
    ::umask(0077);
    if (::mkdir(launch_.temp_folder.c_str(), 0700) != 0) return {errno, no_temp_folder};
    temp_folder_lock_ = protect_from_cleaning(launch_.temp_folder);
    return {};
  }

  /// The keeper has a directory with contents removed, unless the keeper is gone.
  void remove_temp_folder() {
    requeue_.close();
    if (!temp_folder_lock_.valid()) return;
    temp_folder_lock_.reset();
    if (::rmdir(launch_.temp_folder.c_str()) != 0 && parent_gone_)
      (void)TempFolder::remove(launch_.temp_folder);
  }

  std::optional<std::int64_t> lease_due_in_ms() const {
    const LeaseEnd& lease = launch_.lease;
    if (lease.kill_at_ms == 0) return std::nullopt;
    return lease.kill_at_ms - std::max<std::int64_t>(lease.grace_ms - lease_slack_ms, 0) -
           boot_now_ms();
  }

  void check_lease() {
    if (lease_due_in_ms().value_or(1) > 0) return;
    const std::int64_t kill_at_ms = std::exchange(launch_.lease, {}).kill_at_ms;
    if (phase_ == Phase::running) {
      GuardReport report;
      report.kind = GuardReport::Kind::lease_expired;
      reports_.push_back(report);
    }
    return_next();
    terminate(std::max<std::int64_t>(kill_at_ms - boot_now_ms(), 0));
  }

  void check_requeue() {
    GuardReport report;
    report.kind = GuardReport::Kind::requeue_requested;
    report.requeue = requeue_.take();
    if (report.requeue != RequeueRequest::none) reports_.push_back(report);
  }

  void schedule_scan() {
    if (const auto interval = posix::stray_scan_interval())
      scan_at_ms_ = guard_now_ms() + interval->count_ms;
  }

  bool write_mark(posix::SpawnFailure& failure) const {
    if (launch_.mark.empty() || posix::write_all(launch_.mark_to, launch_.mark).ok()) return true;
    failure = {errno, could_not_mark};
    return false;
  }

  static void close_ends(const Launch& launch) {
    for (const int fd : {launch.stdio.in, launch.stdio.out, launch.stdio.err, launch.mark_to})
      if (fd > 2) ::close(fd);
  }

  /// Whether there may be orders. Until its start is told they wake nobody: a short command is over
  /// by then, and the next one is there.
  bool wait() {
    pollfd events[] = {{link_.get(), POLLIN, 0},
                       {children_->descriptor(), POLLIN, 0},
                       {requeue_.descriptor(), POLLIN, 0}};
    const bool is_new = !reports_.empty();
    if (parent_gone_ || is_new) events[0].fd = -1;
    constexpr std::int64_t longest_ms = 60'000;
    std::int64_t wait_ms = longest_ms;
    if (deadline_ms_) wait_ms = *deadline_ms_ - guard_now_ms();
    if (!reports_.empty()) wait_ms = std::min(wait_ms, tell_at_ms_ - guard_now_ms());
    if (next_) wait_ms = std::min(wait_ms, next_->order.until_ms - boot_now_ms());
    if (limits_.due_at_ms()) wait_ms = std::min(wait_ms, *limits_.due_at_ms() - guard_now_ms());
    if (scan_at_ms_)
      wait_ms = std::min(wait_ms, first_ended_ ? stray_poll_ms : *scan_at_ms_ - guard_now_ms());
    const std::optional<std::int64_t> lease_ms = lease_due_in_ms();
    if (lease_ms) wait_ms = std::min({wait_ms, *lease_ms, lease_poll_ms});
    const bool waits = lease_ms || deadline_ms_ || limits_.due_at_ms() || !reports_.empty() ||
                       next_ || scan_at_ms_;
    (void)::poll(events, std::size(events),
                 waits ? static_cast<int>(std::max<std::int64_t>(wait_ms, 0)) : -1);
    if (events[1].revents != 0) children_->take_one();
    return is_new || events[0].revents != 0;
  }

  void take_orders() {
    while (!parent_gone_) {
      const Received received = receive(posix::Blocking::no);
      if (received == Received::nothing) return;
      if (received == Received::cut_off) {
        next_.emplace();
        return_next();
        continue;
      }
      if (received == Received::end) {
        parent_gone_ = true;
        link_.reset();
        return_next();  // The next keeper waits for its lock.
        terminate(orphan_grace_ms);
        return;
      }
      if (order_.kind == GuardOrder::Kind::start) {
        next_ = take_launch();
      } else if (order_.attempt != number_) {
        continue;
      } else if (order_.kind == GuardOrder::Kind::renew) {
        launch_.lease = order_.lease;
      } else if (order_.kind == GuardOrder::Kind::end) {
        // What ends this one may be meant for the next as well: the parent knows.
        if (next_) {
          return_next();
          tell();
        }
        terminate(order_.grace_ms);
      } else if (order_.kind == GuardOrder::Kind::signal_batch) {
        request_batch_signal(launch_.command, order_);
      } else if (order_.kind == GuardOrder::Kind::signal || !signal_handlers()) {
        forward_signal(order_.signal_number);
      }
    }
  }

  bool signal_inside(int number, bool only_first_group) const {
    return launch_.is_container && !first_ended_ && signal_container(number, only_first_group);
  }

  /// Returns false if no process handles the order's signal.
  bool signal_handlers() const {
    if (launch_.is_container && order_.kind != GuardOrder::Kind::warn_below_first) return false;
    std::vector<pid_t> handlers =
        launch_.is_container ? commands_in_container() : posix::descendants(false);
    std::erase_if(handlers, [&](pid_t pid) {
      return (pid == first_ && order_.kind == GuardOrder::Kind::warn_below_first) ||
             !posix::handles_signal(pid, order_.signal_number);
    });
    for (const pid_t pid : handlers) ::kill(pid, order_.signal_number);
    return !handlers.empty();
  }

  void forward_signal(int number) {
    if (first_ > 0 && !first_ended_ && !signal_inside(number, true)) ::kill(-first_, number);
    if (number != SIGINT && number != SIGTERM && number != SIGHUP) return;
    interrupted_at_ms_ = guard_now_ms();
    if (phase_ == Phase::lingering) terminate(leftover_grace_ms);
  }

  void reap() {
    int status = 0;
    rusage usage;
    pid_t pid = 0;
    while ((pid = ::wait4(-1, &status, WNOHANG, &usage)) > 0) {
      posix::note_reaped(pid);
      if (pid == first_) on_first_process_ended(status, usage);
    }
    if (pid < 0 && errno == ECHILD && !posix::has_strays()) be_over();
  }

  void on_limit_exceeded(const LimitExceeded& exceeded) {
    GuardReport report;
    report.kind = GuardReport::Kind::limit_exceeded;
    report.exceeded = exceeded;
    reports_.push_back(report);
    if (!launch_.limits.is_enforced) return;
    // The first process goes first, so that it cannot exit normally when its children die.
    if (!first_ended_) ::kill(first_, SIGKILL);
    terminate(0);
  }

  void on_first_process_ended(int status, const rusage& usage) {
    first_ended_ = true;
    has_succeeded_ = status == 0;
    const bool was_stopped = phase_ != Phase::running || interrupted_at_ms_ || !WIFEXITED(status);
    removes_container_ = launch_.is_container && can_leave_container(launch_.command) &&
                         (was_stopped || WEXITSTATUS(status) >= first_runtime_exit_code);
    if (const auto exceeded = limits_.poll_cgroup()) on_limit_exceeded(*exceeded);
    GuardReport report;
    report.kind = GuardReport::Kind::first_process_ended;
    const auto micros = [](const timeval& time) {
      return std::int64_t{time.tv_sec} * 1'000'000 + time.tv_usec;
    };
    report.ended = FirstProcessEnded{status, micros(usage.ru_utime), micros(usage.ru_stime),
                                     posix::peak_memory_kib(usage)};
    reports_.push_back(report);
    if (phase_ != Phase::running) return;
    // Leftovers of an interrupted command get no extra time, and killing them is no surprise.
    watches_leftovers_ =
        !interrupted_at_ms_ || guard_now_ms() - *interrupted_at_ms_ > interrupt_lasts_ms;
    enter(Phase::lingering, watches_leftovers_ ? 0 : posix::LeftoverProcesses::linger.count_ms);
  }

  void poll_leftovers() {
    // Only the runtime's own processes are left.
    if (launch_.is_container && !signal_container(0, false)) return terminate(0);
    if (!watches_leftovers_) return terminate(leftover_grace_ms);
    if (!leftovers_)
      leftovers_.emplace(launch_.command.working_folder, launch_.work, has_succeeded_);
    if (!leftovers_->should_wait()) return terminate(leftover_grace_ms);
    if (const std::string notice = leftovers_->take_wait_notice(); !notice.empty()) {
      GuardReport& report = reports_.emplace_back();
      report.kind = GuardReport::Kind::waiting;
      notice.copy(report.text.data(), report.text.size() - 1);
    }
    enter(Phase::lingering, posix::LeftoverProcesses::poll_interval.count_ms);
  }

  void terminate(std::int64_t grace_ms) {
    if (phase_ == Phase::killing) return;
    if (phase_ == Phase::terminating) {
      deadline_ms_ = std::min(*deadline_ms_, guard_now_ms() + grace_ms);
      return;
    }
    if (leftovers_) {
      leftovers_->note_kill();
      has_killed_leftovers_ = true;
      if (!leftovers_->is_working()) grace_ms = std::min(grace_ms, leftover_grace_ms);
    }
    if (grace_ms > 0 && !signal_inside(SIGTERM, false))
      signal_attempt(posix::descendants(false), SIGTERM);
    enter(Phase::terminating, grace_ms);
  }

  void step() {
    // All was told, and whoever reads has gone on to the next.
    if (phase_ == Phase::over) return;
    if (next_ && boot_now_ms() >= next_->order.until_ms) {
      return_next();
      tell();
    }
    if (scan_at_ms_ && guard_now_ms() >= *scan_at_ms_) {
      (void)posix::descendants(false);
      schedule_scan();
    }
    check_lease();
    check_requeue();
    if (const auto exceeded = limits_.poll()) on_limit_exceeded(*exceeded);
    if (first_ended_ || guard_now_ms() >= tell_at_ms_) tell();
    if (!deadline_ms_ || guard_now_ms() < *deadline_ms_) return;
    switch (phase_) {
      case Phase::running:
        break;
      case Phase::lingering:
        poll_leftovers();
        break;
      case Phase::terminating:
        killing_since_ms_ = guard_now_ms();
        ::setpriority(PRIO_PROCESS, 0, -20);  // for root: to outrun what multiplies
        enter(Phase::killing, 0);
        break;
      case Phase::killing:
        kill_all();
        break;
      case Phase::over:
        break;
    }
  }

  void kill_all() {
    if (launch_.is_container && guard_now_ms() - killing_since_ms_ < container_cleanup_ms) {
      signal_container(SIGKILL, false);
      deadline_ms_ = guard_now_ms() + container_poll_ms;
      return;
    }
    std::vector<pid_t> left = posix::descendants(false);
    // A process that forks and ends all the time is caught in one of many quick looks.
    for (int look = 0; look < quick_looks && !left.empty(); ++look) {
      signal_attempt(left, SIGKILL);
      reap();
      if (phase_ == Phase::over) return;
      left = posix::descendants(false);
    }
    if (left.empty()) signal_attempt(left, SIGKILL);
    const std::int64_t taken_ms = guard_now_ms() - killing_since_ms_;
    // Without ps, zombies that init does not reap would look like survivors forever.
    if (first_ended_ && taken_ms > kill_eagerly_ms && !posix::check_inspection_tools().ok() &&
        !posix::can_see_processes())
      return be_over();
    // Told once; and what is left is killed all the same, for as long as it takes.
    if (taken_ms > kill_patience_ms && !parent_gone_) tell_survivors(left.size());
    deadline_ms_ = guard_now_ms() + (taken_ms < kill_eagerly_ms ? kill_again_ms : kill_later_ms);
  }

  // If processes cannot be listed, only the command's group is known.
  void signal_attempt(const std::vector<pid_t>& seen, int number) const {
    posix::signal_all(seen, number);
    if (first_ > 0 && seen.empty() && !posix::can_see_processes()) ::kill(-first_, number);
  }

  GuardReport all_gone_report() const {
    GuardReport report;
    report.kind = GuardReport::Kind::all_gone;
    if (!has_killed_leftovers_) return report;
    leftovers_->format_kill_notice().copy(report.text.data(), report.text.size() - 1);
    report.has_lost_work = leftovers_->has_lost_work();
    return report;
  }

  void tell_survivors(std::size_t count) {
    GuardReport report = all_gone_report();
    report.survivors = static_cast<std::int32_t>(count);
    return_next();
    reports_.push_back(report);
    tell();
    parent_gone_ = true;
    link_.reset();
  }

  void enter(Phase phase, std::int64_t deadline_in_ms) {
    phase_ = phase;
    deadline_ms_ = guard_now_ms() + deadline_in_ms;
  }

  /// One that had to outrun its attempt has another priority now, and is no good for others.
  void be_over() {
    check_requeue();
    const bool ends = !stays_ || parent_gone_ || phase_ == Phase::killing || removes_container_;
    phase_ = Phase::over;
    deadline_ms_.reset();
    GuardReport report = all_gone_report();
    limits_ = {};
    project_.reset();
    remove_temp_folder();
    for (const int lock : launch_.locks) ::close(lock);
    if (next_ && (ends || boot_now_ms() >= next_->order.until_ms)) return_next();
    report.ends = ends;
    reports_.push_back(report);
    tell();
    // This follows the report, because the time of the end decides whether a checkpoint is whole.
    if (removes_container_) remove_container(launch_.command);
    if (ends) exit_guard();
  }

  /// The portable back end does not scan for strays after every short task.
  [[noreturn]] void exit_guard() const {
    if (scan_at_ms_ && number_ > 1) posix::signal_all(posix::descendants(false), SIGKILL);
    ::_exit(0);
  }

  /// The one that failed to start was the last: whoever waits behind it begins elsewhere.
  [[noreturn]] void leave() {
    limits_ = {};
    project_.reset();
    remove_temp_folder();
    while (!parent_gone_ && receive(posix::Blocking::no) == Received::order)
      if (order_.kind == GuardOrder::Kind::start) next_ = take_launch();
    return_next();
    tell();
    ::_exit(0);
  }

  void return_next() {
    if (!next_) return;
    GuardReport report;
    report.kind = GuardReport::Kind::returned;
    report.attempt = next_->order.attempt;
    // Before what ends the attempt, after which nobody reads for it.
    reports_.insert(reports_.begin(), report);
    close_ends(next_->launch);
    for (const int lock : next_->launch.locks) ::close(lock);
    next_.reset();
  }

  void take_next() {
    while (!next_) {
      const Received received = receive(posix::Blocking::yes);
      // Without its descriptors there is nothing to start: the parent takes this guard for lost.
      if (received == Received::end || received == Received::cut_off) exit_guard();
      // Others were for the attempt before.
      if (received == Received::order && order_.kind == GuardOrder::Kind::start)
        next_ = take_launch();
    }
    launch_ = std::move(next_->launch);
    number_ = next_->order.attempt;
    next_.reset();
    first_ = -1;
    first_ended_ = false;
    interrupted_at_ms_.reset();
    leftovers_.reset();
    has_killed_leftovers_ = false;
    phase_ = Phase::running;
  }

  enum class Received { nothing, order, cut_off, end };

  /// An order into `order_`; what comes with a start is in `packet_` and `descriptors_`.
  Received receive(posix::Blocking blocking) {
    using Kind = posix::ReceivedPacket::Kind;
    const auto [kind, size] = posix::receive_packet(
        link_.get(), {packet_.get(), posix::max_packet_bytes}, blocking, &descriptors_);
    if (kind == Kind::nothing_yet) return Received::nothing;
    if (size < sizeof order_) return Received::end;
    if (kind == Kind::descriptors_lost) return Received::cut_off;
    std::memcpy(&order_, packet_.get(), sizeof order_);
    packet_bytes_ = size;
    return Received::order;
  }

  struct Next {
    GuardOrder order;
    Launch launch;
  };
  Next take_launch() {
    return {
        order_,
        read_launch(order_, std::string_view(packet_.get(), packet_bytes_).substr(sizeof order_),
                    descriptors_)};
  }

  /// What there is to tell, if anything.
  void tell() {
    for (GuardReport& report : reports_)
      if (report.attempt == 0) report.attempt = number_;
    if (!parent_gone_ && !reports_.empty())
      posix::send_packet(
          link_.get(),
          {reinterpret_cast<const char*>(reports_.data()), reports_.size() * sizeof(GuardReport)},
          posix::Blocking::yes);
    reports_.clear();
  }

  Launch launch_;
  probe::ProgramCheck programs_;
  posix::Fd link_;
  const bool stays_;
  const std::optional<GraftResult> own_graft_;  ///< see ProjectView::enter_as_guard
  const mode_t own_umask_ = ::umask(0);  ///< each start sets the umask; the guard creates no files
  std::optional<posix::Signals> children_;
  std::optional<std::int64_t> scan_at_ms_;  ///< for strays, on a system without subreapers
  std::optional<posix::OomScore> oom_score_;
  LimitWatch limits_;
  RequeueChannel requeue_;
  posix::Fd temp_folder_lock_;  ///< while Launch::temp_folder exists
  std::uint32_t number_ = 1;    ///< of the attempt
  std::optional<Next> next_;    ///< begins when this one is over
  GuardOrder order_;
  // Zeroing it would cost each start 16 page faults.
  std::unique_ptr<char[]> packet_ = std::make_unique_for_overwrite<char[]>(posix::max_packet_bytes);
  std::size_t packet_bytes_ = 0;
  std::vector<int> descriptors_;
  pid_t first_ = -1;
  bool first_ended_ = false;
  bool removes_container_ = false;
  std::optional<std::int64_t> interrupted_at_ms_;
  std::optional<ProjectView> project_;
  bool watches_leftovers_ = false;
  std::optional<posix::LeftoverProcesses> leftovers_;  ///< only if the command left processes
  bool has_succeeded_ = false;
  bool has_killed_leftovers_ = false;
  bool parent_gone_ = false;
  Phase phase_ = Phase::running;
  std::optional<std::int64_t> deadline_ms_;
  std::vector<GuardReport> reports_;
  std::int64_t tell_at_ms_ = 0;
  std::int64_t killing_since_ms_ = 0;
};

}  // namespace

void run_guard(Launch launch, posix::Fd link, bool stays) {
  GuardProcess(std::move(launch), std::move(link), stays).run();
}

void run_isolated_guard(posix::Fd link, const std::optional<helper::Graft>& graft) {
  const sigset_t all = posix::blockable_signals();
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  ProjectView view;
  const auto grafted = graft.transform([&](const auto& each) { return view.enter_as_guard(each); });
  GuardProcess(std::move(link), !graft, -1, grafted).run();
}

void run_callers_guard(posix::Fd link, int input) {
  GuardProcess(std::move(link), false, input).run();
}

}  // namespace gpl::attempt
