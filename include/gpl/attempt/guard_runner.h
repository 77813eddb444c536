#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/job_mounts.h"
#include "gpl/posix/spawn.h"

namespace gpl::attempt {

class JobNamespace;

/// When a guard ends its attempt by itself, so that a stalled keeper cannot let it run on.
struct LeaseEnd {
  std::int64_t kill_at_ms = 0;  ///< by posix::boot_clock; 0: the attempt has no lease
  std::int64_t grace_ms = 0;    ///< SIGTERM comes this much earlier
};

/// The path at which a command should see its copy of the project.
struct ProjectMount {
  enum class When : std::uint8_t {
    never,
    if_missing,  ///< if nothing is at `target`, and the system allows it
    always,
    refused,       ///< the job needs the mount, but has --no-same-path
    in_container,  ///< the runtime mounts it
  };
  When when = When::never;
  std::string source = {};  ///< the top of the project in the job's copy
  std::string target = {};
  std::vector<std::string> kept = {};  ///< see posix::DirectoryGraft
  std::string former = {};             ///< the path in the attempt that saved `checkpoint`
  std::string checkpoint = {};  ///< is searched for `former`, unless the project is mounted there
};

/// One attempt to run: the descriptors stay the caller's, who closes its copies after `start`.
struct Launch {
  posix::Command command;
  posix::Stdio stdio;
  std::vector<int> locks;  ///< held open until no process of the attempt is left
  /// Written to `mark_to` just before the command begins: without it, it has not begun, whatever
  /// becomes of who wants it to.
  std::string mark = {};
  int mark_to = -1;
  std::optional<std::uint32_t> umask = {};  ///< of the command; by default that of this process
  ResourceLimits limits = {};
  bool is_container = false;  ///< the command is a container runtime
  int cpus = 1;               ///< for its CPU weight
  LeaseEnd lease = {};
  // The guard does the following, because a job's paths may be on a mount that hangs.
  bool checks_folder = false;             ///< that the command's working folder is a directory
  std::vector<std::string> outputs = {};  ///< for remove_dangling_output_links
  std::vector<std::string> required_paths = {};     ///< which must be readable
  std::vector<std::string> required_programs = {};  ///< which must pass a probe::ProgramCheck
  std::vector<std::string> activation = {};         ///< for probe::activate_pixi
  std::vector<std::string> thin_environment = {};   ///< for enter_thin_environment
  std::string guard_socket = {};                    ///< of the CallerGuard that forks its guard
  // For a command with an account:
  std::shared_ptr<JobNamespace> space = {};  ///< in which the guard runs
  std::vector<posix::JobMount> mounts = {};  ///< that the attempt has there, `work` first
  std::string temp_folder = {};  ///< the guard creates it, and removes it if it is empty
  // For a batch script:
  std::string requeue_path = {};      ///< of its RequeueChannel
  std::string shared_directory = {};  ///< the identity that the working directory must have
  std::string output_directory = {};  ///< must be writable if it exists
  // For a job with a private copy:
  std::string work = {};  ///< its root
  ProjectMount project = {};
};

struct Started {
  pid_t pid = 0;
  bool has_project_mount = false;
  std::uint32_t program_build = 0;  ///< of Launch::required_programs
};
struct SpawnFailed {
  posix::SpawnFailure failure;
  std::uint32_t unreadable_paths = 0;  ///< one bit for each entry of Launch::required_paths
  std::string lack = {};               ///< what is wrong with one of Launch::required_programs
};
/// The command's first process has ended; others of the attempt may still run.
struct FirstProcessEnded {
  int wait_status = 0;  ///< as of wait(2)
  std::int64_t user_us = 0;
  std::int64_t system_us = 0;
  std::int64_t max_rss_kib = 0;
};
/// No process of the attempt is left, but for `survivors` that the kernel could not end.
struct AllGone {
  int survivors = 0;
  /// Names the processes that outlived the command and were killed; empty if there were none.
  std::string kill_notice = {};
  bool has_lost_work = false;  ///< by that kill, although the command has succeeded
};
/// The command has exited, and the guard waits for processes that are still working.
struct AwaitsLeftovers {
  std::string notice;
};
/// The guard was killed from outside. Everything that it had started has been ended, but for
/// `survivors`.
struct GuardLost {
  int survivors = 0;
};

/// The guard has begun to end the attempt, because its LeaseEnd has come.
struct LeaseExpired {};

using RunnerEvent = std::variant<Started, SpawnFailed, FirstProcessEnded, AllGone, GuardLost,
                                 LimitExceeded, LeaseExpired, RequeueRequest, AwaitsLeftovers>;

/// Runs one attempt: start, signal, end, events. Each call returns at once.
///
/// Every start that succeeds leads to exactly one of SpawnFailed, AllGone or GuardLost, and no
/// event comes after it.
///
/// A runner can have the next attempt begin when its own is over, without a round through this
/// process: that has a runner of its own from then on, which has no events before its turn.
class Runner {
 public:
  virtual ~Runner() = default;

  /// At most once. Whether the command itself could be started is told by an event.
  virtual Status start(const Launch& launch) = 0;

  /// Sends a signal to the command's process group.
  virtual void signal(int signal_number) = 0;
  /// Sends a signal to the processes that handle it, so that it spares a shell or launcher around
  /// them. If none does, it acts like `signal`. With `spares_first`, the first process does not
  /// count.
  virtual void warn(int signal_number, bool spares_first) = 0;
  /// Passes a signal to the process that runs a batch script, which delivers it to the target.
  virtual void signal_batch(int signal_number, SignalTarget /*target*/) { signal(signal_number); }

  /// SIGTERM to every process of the attempt, SIGKILL to those left after `grace_ms`.
  virtual void end(std::int64_t grace_ms) = 0;

  /// Replaces Launch::lease.
  virtual void renew(const LeaseEnd& /*lease*/) {}
  /// Kills a guard that is stuck before the start of its command. GuardLost follows.
  virtual void abandon() {}

  /// The runner of an attempt that begins as soon as this one's is over, if that is by `until`.
  /// Nothing when it cannot have one; each has one at most.
  virtual std::unique_ptr<Runner> start_next(const Launch& next, Moment until) {
    static_cast<void>(next), static_cast<void>(until);
    return nullptr;
  }
  /// Whether it has processes already, which hold the attempt's devices; asked just before `start`.
  virtual bool take_held_devices() { return false; }
  /// Whether the command gets a temporary directory of the runner's instead of the attempt's.
  virtual bool has_temp_folder() const { return false; }
  enum class Turn { awaited, come, missed };
  /// Of one that was made by `start_next`. Missed: nothing has begun, nor will.
  virtual Turn turn() const { return Turn::come; }
  /// Its last event was told, and what was its descriptor is now the next one's.
  virtual bool has_passed_on() const { return false; }

  /// When this is readable, or after `wait_ms()` (-1: no limit), there may be events to take.
  virtual int descriptor() const = 0;
  virtual int wait_ms() const = 0;
  virtual std::vector<RunnerEvent> take_events() = 0;
};

struct GuardLink;

/// The children of a process that has several guards. Whatever below it is neither a child that was
/// added nor below one was left by a guard that was killed: the process is their subreaper.
class GuardFamily {
 public:
  /// A child that was forked; a later one may get its pid.
  struct Child {
    pid_t pid = -1;
    std::uint64_t serial = 0;
  };
  Child add(pid_t pid);
  /// Until `reap` has waited for it.
  bool has(const Child& child) const;
  /// It has more to do than anybody waits for.
  void let_stay(const Child& child);

  /// From now on guards that have nothing to do are kept for a while: the next command costs no
  /// fork.
  void keep_guards() { keeps_guards_ = true; }
  bool keeps_guards() const { return keeps_guards_; }
  void give(std::shared_ptr<GuardLink> link);
  /// Returns a guard in that namespace, or null.
  std::shared_ptr<GuardLink> take_idle(const JobNamespace* space);
  /// Ends those that had nothing to do for long; returns when the next one is due.
  std::optional<Moment> end_idle(Moment now);

  /// Waits for all children that have ended, whoever started them; whether there was one.
  bool reap();
  /// Until all that were added have ended, but for those that stay.
  void wait();

  /// What killed guards have left and still lives. Requires that what has ended was reaped a moment
  /// before.
  std::vector<pid_t> orphans() const;

 private:
  struct Known {
    std::uint64_t serial = 0;
    bool stays = false;
  };
  std::map<pid_t, Known> known_;
  std::uint64_t last_serial_ = 0;
  bool keeps_guards_ = false;
  struct Idle {
    std::shared_ptr<GuardLink> link;
    Moment until;
  };
  std::vector<Idle> idle_;  ///< the one that worked last comes last
};

struct GuardReport;

/// To one guard, shared by the runners of the attempts that it has and gets. Attempts are numbered.
struct GuardLink {
  posix::Fd socket;
  GuardFamily::Child guard;
  std::uint32_t last = 0;      ///< that it was given
  std::uint32_t current = 0;   ///< whose reports come
  std::uint32_t returned = 0;  ///< that it has given back, the latest
  /// If set, the guard is a child of the root helper, which ends what a killed guard leaves.
  std::shared_ptr<JobNamespace> space = {};
  bool is_callers = false;  ///< the guard is a child of a CallerGuard, which does the same
};

/// The Runner that has a guard, a forked process. The calling process must be single-threaded and
/// becomes a subreaper, so that what a killed guard leaves behind is found here and ended.
/// Destroying it closes the guard's link: the attempt is then ended.
///
/// All runners of a process have one family, which outlives them and reaps every child: so the loss
/// of one guard does not touch what the others guard.
class GuardRunner : public Runner {
 public:
  explicit GuardRunner(GuardFamily& family) : family_(family) {}
  Status start(const Launch& launch) override;
  std::unique_ptr<Runner> start_next(const Launch& next, Moment until) override;
  Turn turn() const override;
  bool has_passed_on() const override { return passed_on_; }
  void signal(int signal_number) override;
  void warn(int signal_number, bool spares_first) override;
  void signal_batch(int signal_number, SignalTarget target) override;
  void end(std::int64_t grace_ms) override;
  void renew(const LeaseEnd& lease) override;
  void abandon() override;
  int descriptor() const override { return link_ ? link_->socket.get() : -1; }
  int wait_ms() const override;
  std::vector<RunnerEvent> take_events() override;

 private:
  Status start_isolated(const Launch& launch);
  Status start_at_caller(const Launch& launch);
  void take(const GuardReport& report, std::vector<RunnerEvent>& events);
  void sweep_after_loss(std::vector<RunnerEvent>& events);
  void settle(bool guard_stays);

  GuardFamily& family_;
  std::shared_ptr<GuardLink> link_;  ///< nothing before the start and after the last event
  std::uint32_t number_ = 0;         ///< of its attempt
  pid_t first_process_ = 0;
  bool settled_ = false;  // the last event has been told
  bool passed_on_ = false;
  bool lost_ = false;
  std::int64_t lost_at_ms_ = 0;
};

/// How a command ended whose first process has this status, as of wait(2).
Outcome outcome_of(int wait_status);

/// Why `program`, the first word of a command, did not start, with words for a person.
FailedToStart failure_of(const std::string& program, const posix::SpawnFailure& failure);

/// Why nothing was started at all. What the system refused, on a full disk say, has an errno value.
FailedToStart failure_of(const Error& error);

}  // namespace gpl::attempt
