#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/guard_runner.h"
#include "gpl/attempt/keeper.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/core/attempt.h"
#include "gpl/core/device_visibility.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/device_nodes.h"
#include "gpl/wire/keeper_message.h"

namespace gpl::attempt {

class AttemptMounts;
class AttemptStop;
class ContainerLaunch;
class JobCache;
class MountView;
struct PlaceholderEvents;
class SaveEvents;
class WriteSignals;

/// A file in a Python environment that has travelled.
inline constexpr const char* travelled_mark = "/.travelled";

/// The arguments of access(2).
using PathTest = std::pair<std::string, int>;
/// In place of a mode: the path is a directory, and not only the mount point of another job.
inline constexpr int real_directory_test = -1;
/// Likewise: the path is followed by a NUL byte and the probe::DirectoryIdentity that it must have.
inline constexpr int identity_test = -2;
bool passes(const PathTest& test);
PathTest test_of(const OutwardLink& link);

/// What is looked up on this machine once for all tasks of a placing.
struct Groundwork {
  std::vector<std::string> inherited;  ///< of this process's environment, what a job gets
  std::string python;                  ///< the program that it was placed with; "": none
  EnvironmentVariable python_root;     ///< VIRTUAL_ENV or CONDA_PREFIX; "" is neither
  bool is_python3_alone = false;       ///< there is no `python` beside it
  bool has_travelled = false;          ///< its environment
  std::string uv_folder;               ///< holds the stand-in for uv; "": the job has none
};

/// The result of testing hide_other_gpus against NVIDIA's driver.
struct HidingState {
  bool is_being_checked = false;  ///< attempts with NVIDIA cards wait for the result
  std::string problem = {};       ///< if set, attempts with NVIDIA cards run without hiding
  bool has_warned_job = false;
};

/// How signals ended the processes of an attempt.
struct Interruption {
  enum class Kind {
    terminated,     ///< the command died of a signal that asked it to stop
    grace_expired,  ///< gpl sent SIGKILL after asking
    killed,         ///< by SIGKILL or a crash, without warning
  };
  Kind kind = Kind::killed;
  Moment at;
  std::optional<Moment> stopping_since;  ///< when gpl first signalled it to stop
};

/// What all attempts of a process have in common; outlives them.
struct AttemptSite {
  /// `task` runs whenever the descriptor is ready, and a step after it.
  posix::Watch watch(int descriptor, posix::Ready ready, std::function<void()> task) const;
  /// Uses `tested_paths`. Any other path is tested now, which blocks if its mount hangs.
  bool can_access(const PathTest& test) const;

  const KeeperOptions& options;
  posix::Loop& loop;
  std::function<void()> stir;  ///< asks for a step of all attempts at the end of this turn
  GuardFamily& family;
  BackgroundRemoval& removal;
  PeerOffer offer;         ///< of this machine
  std::string owner = {};  ///< of devices, after "job 12": " of ana (pid 77)"
  /// Until when an attempt may begin; nothing: it may not now. Asked just before it does, or before
  /// it is to follow `after` as soon as that is over. Empty: all may, and none follows another.
  using MayBegin = std::function<std::optional<Moment>(const Fence&, const Fence* after)>;
  MayBegin may_begin = {};
  std::function<void()> wants_devices = {};    ///< an attempt has found its own taken
  std::vector<GuardFamily::Child> views = {};  ///< their holders, of which some may have ended
  /// The view that protects one environment, for the function calls of the next second.
  struct {
    std::string environment;
    std::shared_ptr<MountView> view;
    posix::Timer expiry;
  } call_view = {};
  WriteSignals* write_signals = nullptr;  ///< of a keeper
  std::function<void()> wants_last_room =
      {};  ///< the disk does not take what an attempt wrote last
  /// Of the latest placings, with the Python environment that was chosen.
  std::map<std::pair<PlacingName, std::string>, Groundwork> groundwork = {};
  bool has_reported_visible_gpus = false;  ///< that other jobs' GPUs could not be hidden
  posix::Fd null = {};                     ///< /dev/null, once an attempt has wanted it
  std::multiset<std::uint16_t> ports =
      {};  ///< given to attempts, which may not have bound them yet
  std::vector<EnvironmentVariable> job_variables = {};  ///< see probe::worker_variables
  HidingState hiding = {};
  std::shared_ptr<SaveEvents> save_events = {};  ///< once a job with a checkpoint has started
  std::shared_ptr<PlaceholderEvents> placeholder_events = {};  ///< once one needs a watch
  std::uint64_t placeholder_signals = 0;                       ///< that the keeper has got
  /// The latest warnings about GPUs that a task of an array has printed.
  std::set<std::pair<JobId, std::string>> gpu_warnings = {};
  std::map<PathTest, bool> tested_paths = {};  ///< by a keeper, in the background
  /// See HeldAttempts::kill_at. Empty: no attempt has a lease.
  std::function<std::optional<Moment>(const Fence&)> kill_at = {};
  std::map<std::string, std::weak_ptr<JobCache>> caches = {};  ///< see JobCache::open
};

/// One attempt from its order to its end: prepared, waiting for its devices, running, its output
/// taken to the end. A derived class supplies its input and takes its output.
class AttemptRun {
 public:
  /// `temp_folder` is written down with the order, and is yet to be made. Without a `runner` it has
  /// a guard of its own.
  AttemptRun(AttemptSite& site, AttemptOrder order, AttemptFolder folder, std::string temp_folder,
             std::unique_ptr<Runner> runner = nullptr);
  AttemptRun(const AttemptRun&) = delete;
  AttemptRun& operator=(const AttemptRun&) = delete;
  virtual ~AttemptRun();

  /// Must be called before `mount` and `begin`.
  void confine(const ResourceLimits& limits, Boxed<Isolation> isolation);
  /// Gives it the cache directory of `owner`. Call it after `confine`, and before `begin`.
  void use_cache_of(const Submitter& owner);
  AttemptMounts& mounts() { return *mounts_; }
  const AttemptMounts& mounts() const { return *mounts_; }
  /// Its files are those of the folder `lower`, under an overlay; "": they are in `work`. False
  /// where the system has no such thing for this process.
  bool mount(const std::string& lower);
  /// Its files are there: it begins when its devices are free.
  void begin(std::vector<wire::Secret> secrets);
  /// SIGTERM to all of it, after `grace` SIGKILL. One that has not begun never will.
  void end(Duration grace);
  /// The same, and this is its outcome unless its first process has ended before, or something else
  /// was decided.
  void end_as(Outcome outcome, Duration grace);
  /// Ends it as the job's StopOptions and the worker's cap allow. A later call can only advance
  /// that.
  void stop(StopKind kind);
  void signal(int number, SignalTarget target = SignalTarget::usual);
  /// In place of the time limit of its order.
  void limit_to(std::optional<Duration> limit);
  /// What was in its way may not be there any more.
  void try_now() { place_at_ = {}; }
  /// Does what can be done before its turn; false: that has to wait.
  bool make_ready();
  /// Its turn comes when `before` is over: where it is ready, it begins then by itself.
  void line_up(AttemptRun& before);

  /// To be called at the end of each turn in which something happened, and when `wake_at` is due.
  void step(Moment now);
  virtual std::optional<Moment> wake_at(Moment now) const;

  const AttemptOrder& order() const { return order_; }
  const AttemptFolder& folder() const { return folder_; }
  /// Once it is over.
  AttemptFolder take_folder() { return std::move(folder_); }
  /// As it was when it was made; "": it is not, and goes with this.
  std::string take_temp_folder();
  bool preparing() const { return phase_ == Phase::preparing; }
  /// It has, or had, processes.
  bool has_begun() const { return phase_ >= Phase::running; }
  /// It may begin at any moment, without this process.
  bool follows() const { return phase_ == Phase::following; }
  /// Who has a device that it needs; "": nobody, or it has begun.
  const std::string& obstacle() const { return obstacle_; }
  /// Of the first process; 0 when there is none yet.
  std::int32_t pid() const { return pid_; }
  std::uint32_t program_build() const { return program_build_; }  ///< see EndedAttempt
  /// Its time limit is over, and ends it.
  bool timed_out() const { return decided_ && std::holds_alternative<TimedOut>(*decided_); }
  /// The first process has ended, or never will begin.
  bool ended() const { return outcome_.has_value(); }
  /// None of its processes is left, and its output has been taken.
  bool over() const { return phase_ == Phase::over; }
  /// Requires `ended`.
  const Outcome& outcome() const { return *outcome_; }
  const FirstProcessEnded& usage() const { return usage_; }
  /// What a person should know, since the last call.
  std::vector<std::string> take_notes() { return std::exchange(notes_, {}); }

 protected:
  /// Open: what the command reads.
  virtual Result<posix::Fd> open_input() = 0;
  /// Before anything is written to them.
  virtual void prepare_output(const posix::Pipe& /*out*/, const posix::Pipe& /*err*/) {}
  /// What the command writes comes out of these. It has the other ends by now.
  virtual void take_output(posix::Pipe out, posix::Pipe err) = 0;
  /// In each step: carries what there is to carry.
  virtual void carry(Moment now) = 0;
  /// In each step once no process is left: whether all that was written has been taken.
  virtual bool take_rest(Moment now) = 0;
  /// After that: the standard error, if it is short and the only output. Otherwise "".
  virtual std::string sole_error_output() = 0;
  /// When the job last wrote to its checkpoint, if that is known.
  virtual std::optional<Moment> checkpoint_written_at() const { return std::nullopt; }

  AttemptSite& site() const { return site_; }
  /// The launch settings that the command shares with `gpl exec`.
  Launch common_launch() const;
  /// Null unless the job has an image.
  const ContainerLaunch* container() const { return container_.get(); }
  bool running() const { return phase_ == Phase::running; }
  bool closing() const { return phase_ == Phase::closing; }
  /// Somebody has ended it.
  bool ending() const { return ending_; }
  /// The longest time between SIGTERM and SIGKILL. Without --grace, the part beyond the default
  /// lasts only while the job writes to its checkpoint.
  Duration grace_period() const;
  /// Once no process is left. Unset if they all could finish what they were writing.
  const std::optional<Interruption>& interruption() const;
  /// Kills it. This is its outcome, unless gpl has decided on another.
  void abort(const Outcome& outcome);
  /// Replaces an exit code of 0 with 125.
  void fail_if_successful();
  /// Returns AllGone::kill_notice, once. The job's user should see it.
  std::string take_kill_notice() { return std::exchange(kill_notice_, {}); }
  bool has_user_namespace() const;
  const ResourceLimits& limits() const { return limits_; }
  /// Returns the messages about exceeded limits since the last call, for the job's user.
  std::vector<std::string> take_limit_notices() { return std::exchange(limit_notices_, {}); }
  /// Returns the warnings about the job's GPUs, for its user, once after the start.
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }
  void note(std::string text) { notes_.push_back(std::move(text)); }
  /// The port that the command gets; 0 if it has none, or none yet.
  std::uint16_t port() const { return port_; }
  /// Whether `obstacle` is the job's fixed port.
  bool awaits_port() const { return awaits_port_; }

 private:
  enum class Phase { preparing, placing, following, running, closing, over };
  /// What is ready of the guard's link is for the attempt that is at it.
  struct LinkWatch {
    posix::Watch watch;
    AttemptRun* reader = nullptr;
  };

  void place(Moment now);
  LeaseEnd lease_end() const;
  void renew_lease();
  Outcome start_failure(const SpawnFailed& failed) const;
  Status prepare();
  Status prepare_command();
  void note_project_path(bool is_mounted);
  bool lock_cache();
  Status check_cards();
  Status choose_port();
  Status launch(const std::vector<posix::Fd>& device_locks);
  /// Has `start` begin it, with an input that is open only meanwhile.
  Status start_by(const std::function<Status(const Launch&)>& start,
                  const std::vector<posix::Fd>& device_locks);
  void follow(AttemptRun& before, Moment until);
  void take_turn(Moment now);
  void begin_anew();
  void requeue(Moment now, RequeueRequest request);
  bool has_killed_ranks() const;
  void leave_link();
  void take_events(Moment now);
  void take_event(Moment now, const RunnerEvent& event);
  void none_is_left(int survivors, const char* why);
  void finish(Outcome outcome);
  void confirm_loss();
  Outcome settled(const Outcome& how) const;

  AttemptSite& site_;
  AttemptOrder order_;
  AttemptFolder folder_;
  std::unique_ptr<Runner> runner_;
  std::vector<std::string> notes_;
  ResourceLimits limits_;
  std::unique_ptr<AttemptMounts> mounts_;
  std::unique_ptr<AttemptStop> stop_;
  std::unique_ptr<ContainerLaunch> container_;
  std::string program_;  ///< the first word of the command, without the wrapper of a terminal
  std::shared_ptr<JobCache> cache_;
  posix::Fd environment_lock_;
  std::string temp_folder_;
  bool has_temp_folder_ = false;
  posix::Fd temp_folder_lock_;
  Phase phase_ = Phase::preparing;
  std::vector<wire::Secret> secrets_;
  posix::Command command_;
  DeviceEnvironment device_variables_;  ///< those in `command_`
  struct Pipes {
    posix::Pipe out;
    posix::Pipe err;
  };
  std::optional<Pipes> ready_;
  bool has_command_ = false;
  bool has_lease_expired_ = false;
  bool was_followed_ = false;        ///< another one was to begin after it: once is all
  bool has_followed_ = false;        ///< it began without this process, if it has
  Duration grace_;                   ///< for one that is to be ended when it begins
  std::shared_ptr<LinkWatch> link_;  ///< the guard's, while it has something to say
  std::int32_t pid_ = 0;
  std::uint32_t program_build_ = 0;
  std::uint16_t port_ = 0;
  bool awaits_port_ = false;
  bool ending_ = false;
  Moment place_at_;
  std::string obstacle_;
  std::map<std::string, posix::Fd> turns_;  ///< see take_devices
  Moment started_;
  LeaseEnd lease_;                  ///< as the guard knows it
  std::optional<Outcome> decided_;  ///< by gpl: counts for more than how the process then ends
  std::optional<Outcome> outcome_;
  FirstProcessEnded usage_;
  std::vector<std::string> warnings_;
  ProjectMount project_;
  std::string kill_notice_;
  std::optional<LimitExceeded> exceeded_;  ///< only if it is enforced
  std::vector<std::string> limit_notices_;
};

}  // namespace gpl::attempt
