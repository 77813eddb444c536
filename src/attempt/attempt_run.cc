#include "gpl/attempt/attempt_run.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include <sys/file.h>
#include <csignal>
#include <filesystem>
#include "attempt/attempt_launch.h"
#include "attempt/attempt_mounts.h"
#include "attempt/attempt_stop.h"
#include "attempt/container_launch.h"
#include "attempt/guard.h"
#include "attempt/in_place_directory.h"
#include "attempt/isolation/errands.h"
#include "attempt/isolation/isolated_files.h"
#include "attempt/mount_point.h"
#include "attempt/requeue_policy.h"
#include "attempt/thin_environment.h"
#include "gpl/attempt/cached_environment.h"
#include "gpl/attempt/caller_guard.h"
#include "gpl/attempt/job_cache.h"
#include "gpl/attempt/job_port.h"
#include "gpl/attempt/output_links.h"
#include "gpl/attempt/pixi_activation.h"
#include "gpl/attempt/terminal.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/one_of.h"
#include "gpl/core/service.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/probe/directory_identity.h"
#include "gpl/wire/gang_message.h"

namespace gpl::attempt {
namespace {

using Deadline = AttemptStop::Deadline;

constexpr Duration place_again = milliseconds(100);
// One that follows another can neither be ended nor go elsewhere meanwhile.
constexpr Duration follows_for = milliseconds(50);
constexpr std::int64_t min_lease_renewal_ms = 500;

}  // namespace

posix::Watch AttemptSite::watch(int descriptor, posix::Ready ready,
                                std::function<void()> task) const {
  auto watch = loop.watch(descriptor, ready, [task = std::move(task), stir = stir] {
    task();
    stir();
  });
  // None left: what is there is taken whenever something else leads to a step.
  return watch.ok() ? std::move(watch).value() : posix::Watch();
}

PathTest test_of(const OutwardLink& link) {
  return link.identity.empty() ? PathTest{link.target, F_OK}
                               : PathTest{link.target + '\0' + link.identity, identity_test};
}

bool passes(const PathTest& test) {
  if (const std::size_t end = test.first.find('\0'); test.second == identity_test)
    return probe::check_directory(test.first.substr(0, end), test.first.substr(end + 1)) == 0;
  return test.second == real_directory_test ? first_missing_directory(test.first).empty()
                                            : ::access(test.first.c_str(), test.second) == 0;
}

bool AttemptSite::can_access(const PathTest& test) const {
  const auto known = tested_paths.find(test);
  return known != tested_paths.end() ? known->second : passes(test);
}

AttemptRun::AttemptRun(AttemptSite& site, AttemptOrder order, AttemptFolder folder,
                       std::string temp_folder, std::unique_ptr<Runner> runner)
    : site_(site),
      order_(std::move(order)),
      folder_(std::move(folder)),
      runner_(std::move(runner)),
      mounts_(std::make_unique<AttemptMounts>(site, order_, folder_, notes_)),
      stop_(std::make_unique<AttemptStop>(site, order_.description, limits_)),
      temp_folder_(std::move(temp_folder)) {
  if (std::string left = folder_.take_temp_folder(); !left.empty()) {
    temp_folder_ = std::move(left);
    has_temp_folder_ = true;
  }
  if (!runner_) runner_ = std::make_unique<GuardRunner>(site.family);
}

AttemptRun::~AttemptRun() {
  if (port_ != 0) site_.ports.erase(site_.ports.find(port_));
  if (has_temp_folder_) site_.removal.remove_temp_folder(temp_folder_);
  if (mounts_->space() && !temp_folder_.empty())
    remove_temp_folder_in(*mounts_->space(), temp_folder_);
}

std::string AttemptRun::take_temp_folder() {
  if (!has_temp_folder_ || !folder_.is_untouched_temp_folder(temp_folder_)) return {};
  has_temp_folder_ = false;
  temp_folder_lock_.reset();
  return std::move(temp_folder_);
}

void AttemptRun::confine(const ResourceLimits& limits, Boxed<Isolation> isolation) {
  limits_ = limits;
  mounts_->set_isolation(std::move(isolation));
  // The directory that an earlier attempt has left belongs to the worker.
  if (mounts_->isolation() != nullptr && std::exchange(has_temp_folder_, false))
    site_.removal.remove_temp_folder(std::exchange(temp_folder_, TempFolder::plan()));
}

void AttemptRun::use_cache_of(const Submitter& owner) {
  const std::string key = cache_key(owner, mounts_->isolation());
  cache_ = JobCache::open(site_.options.state_folder, key, site_.caches).value_or(nullptr);
}

bool AttemptRun::lock_cache() { return !cache_ || cache_->try_lock(); }

bool AttemptRun::mount(const std::string& lower) {
  if (!mounts_->mount(lower)) return false;
  // A running interpreter cannot enter an overlay, or exchange its directory in one.
  if (!lower.empty()) runner_ = std::make_unique<GuardRunner>(site_.family);
  return true;
}

void AttemptRun::begin(std::vector<wire::Secret> secrets) {
  if (phase_ != Phase::preparing) return;
  secrets_ = std::move(secrets);
  // Only a guard follows such links or mounts, and a warm interpreter's is not involved in a call.
  if (const JobSpec& spec = order_.description.spec;
      spec.calls && (mounts_->needs_project_path() ||
                     has_outward_output_links(literal_outputs(spec), mounts_->visible_directory())))
    runner_ = std::make_unique<GuardRunner>(site_.family);
  phase_ = Phase::placing;
}

void AttemptRun::end(Duration grace) {
  ending_ = true;
  grace_ = grace;
  if (phase_ == Phase::preparing || phase_ == Phase::placing)
    return finish(decided_.value_or(Cancelled{}));
  stop_->cancel(Deadline::terminate);
  stop_->cancel(Deadline::warn);
  if (phase_ != Phase::running) return;
  runner_->end(grace.count_ms);
  stop_->watch_saving(grace);
  if (ended()) return;
  if (pid_ == 0) stop_->limit_start();
  stop_->note_terminated(grace);
}

Duration AttemptRun::grace_period() const { return stop_->grace_period(); }

void AttemptRun::stop(StopKind kind) {
  const Duration grace = grace_period();
  if (kind == StopKind::prompt) return end(std::min(grace, site_.options.times.grace));
  if (kind == StopKind::with_grace || !stop_->has_warning() || pid_ == 0 || ending_ || ended())
    return end(grace);
  stop_->warn_before_terminating(*runner_);
}

const std::optional<Interruption>& AttemptRun::interruption() const {
  return stop_->interruption();
}

bool AttemptRun::has_killed_ranks() const {
  if (!is_gang(order_.description)) return false;
  const std::string marker = temp_folder_ + wire::ranks_killed_marker;
  // In doubt, an open save is set aside, because it may be torn.
  return mounts_->space() ? exists_in(*mounts_->space(), marker).value_or(stop_->is_stopping())
                          : ::access(marker.c_str(), F_OK) == 0;
}

void AttemptRun::end_as(Outcome outcome, Duration grace) {
  if (!decided_) decided_ = std::move(outcome);
  end(grace);
}

void AttemptRun::abort(const Outcome& outcome) {
  if (decided_) return;
  if (ended()) outcome_ = outcome;
  end_as(outcome, {});
}

bool AttemptRun::has_user_namespace() const {
  return ::geteuid() != 0 && mounts_->isolation() == nullptr &&
         (project_.when == ProjectMount::When::always || mounts_->view_holder() != 0);
}

void AttemptRun::fail_if_successful() {
  if (outcome_ == Outcome{Exited{0}}) outcome_ = Exited{125};
}

void AttemptRun::signal(int number, SignalTarget target) {
  if (phase_ != Phase::running || number <= 0) return;
  if (target != SignalTarget::usual && *order_.description.spec.batch && number < NSIG)
    return runner_->signal_batch(number, target);
  runner_->signal(number);
  if (pid_ == 0 && (number == SIGINT || number == SIGTERM || number == SIGHUP || number == SIGKILL))
    stop_->limit_start();
}

void AttemptRun::limit_to(std::optional<Duration> limit) {
  order_.description.spec.time_limit = limit;
  if (pid_ != 0 && running() && !timed_out()) stop_->apply_time_limit(started_, ending_);
}

void AttemptRun::step(Moment now) {
  if (phase_ == Phase::following) take_turn(now);
  if (phase_ == Phase::placing && place_at_ <= now) place(now);
  if (phase_ == Phase::running && runner_->wait_ms() >= 0) take_events(now);
  if (phase_ == Phase::running) renew_lease();
  if (stop_->take_due(Deadline::abandon, now)) {
    take_events(now);
    if (phase_ == Phase::running && pid_ == 0) {
      decided_ = decided_.value_or(Cancelled{});
      runner_->abandon();
    }
  }
  if (phase_ == Phase::running && stop_->take_due(Deadline::warn, now))
    stop_->send_warning(*runner_);
  if (phase_ == Phase::running && stop_->take_due(Deadline::terminate, now)) end(grace_period());
  if (phase_ == Phase::running && stop_->take_due(Deadline::limit, now)) {
    // If only leftover processes exceed the limit, the command's own outcome stands.
    if (!ended()) decided_ = decided_.value_or(TimedOut{});
    end(grace_period());
  }
  if (phase_ == Phase::running && stop_->take_due(Deadline::saving, now) &&
      !stop_->extend_grace(checkpoint_written_at())) {
    runner_->end(0);
    stop_->note_terminated({});
  }
  carry(now);
  if (phase_ != Phase::closing || !take_rest(now)) return;
  phase_ = Phase::over;
  mounts_->return_work();
  cache_.reset();
  environment_lock_.reset();
  if (const auto* exited = std::get_if<Exited>(&*outcome_); container_ && exited != nullptr)
    if (auto failure = container_->find_start_failure(exited->code, sole_error_output()))
      outcome_ = std::move(*failure);
}

LeaseEnd AttemptRun::lease_end() const {
  const std::optional<Moment> kill_at = site_.kill_at ? site_.kill_at(order_.fence) : std::nullopt;
  return kill_at ? LeaseEnd{kill_at->since_boot_ms, site_.options.times.grace.count_ms}
                 : LeaseEnd();
}

void AttemptRun::renew_lease() {
  if (lease_.kill_at_ms == 0) return;
  const LeaseEnd lease = lease_end();
  if (lease.kill_at_ms - lease_.kill_at_ms < min_lease_renewal_ms) return;
  lease_ = lease;
  runner_->renew(lease);
}

std::optional<Moment> AttemptRun::wake_at(Moment now) const {
  if (phase_ == Phase::placing) return place_at_;
  if (phase_ != Phase::running) return std::nullopt;
  return stop_->next_deadline(runner_->wait_ms() >= 0
                                  ? std::optional(now + milliseconds(runner_->wait_ms()))
                                  : std::nullopt);
}

/// Whoever holds a device may hold it for long: the attempt waits, and holds nothing meanwhile.
void AttemptRun::place(Moment now) {
  place_at_ = now + place_again;
  DeviceTurns turns = std::exchange(turns_, {});
  if (mounts_->awaits_hiding_check() || !lock_cache()) return;
  if (site_.may_begin && !site_.may_begin(order_.fence, nullptr)) return;
  const std::uint16_t fixed_port = fixed_port_of(order_.description);
  awaits_port_ = fixed_port != 0 && is_port_taken(fixed_port);
  if (awaits_port_) {
    obstacle_ = "port " + std::to_string(fixed_port) + ", which is in use by another program";
    return;
  }
  DeviceTry tried = runner_->take_held_devices() ? DeviceTry() : take_devices(order_, site_, turns);
  obstacle_ = std::move(tried.obstacle);
  if (!obstacle_.empty()) turns_ = std::move(turns);
  if (!obstacle_.empty() && site_.wants_devices) site_.wants_devices();
  if (!obstacle_.empty()) return;
  if (Status begun = launch(tried.locks); !begun.ok()) return finish(failure_of(begun.error()));
  phase_ = Phase::running;
  link_ = std::make_shared<LinkWatch>();
  link_->reader = this;
  link_->watch =
      site_.watch(runner_->descriptor(), posix::Ready::read, [link = link_.get(), &site = site_] {
        if (link->reader != nullptr) link->reader->take_events(site.loop.now());
      });
}

bool AttemptRun::make_ready() {
  return phase_ == Phase::placing && !mounts_->awaits_hiding_check() && lock_cache() &&
         prepare().ok();
}

void AttemptRun::line_up(AttemptRun& before) {
  if (!make_ready()) return;
  // The devices are still those of the one before, and input is for one that has begun.
  const JobSpec& spec = order_.description.spec;
  if (order_.description.requirement.gpus > 0 || takes_stdin(spec) || *spec.lacks_stdin) return;
  if (before.phase_ != Phase::running || before.was_followed_ || !site_.may_begin) return;
  if (const auto until = site_.may_begin(order_.fence, &before.order_.fence))
    follow(before, std::min(*until, site_.loop.now() + follows_for));
}

void AttemptRun::follow(AttemptRun& before, Moment until) {
  before.was_followed_ = true;
  std::unique_ptr<Runner> next;
  const Status started = start_by(
      [&](const Launch& launch) {
        next = before.runner_->start_next(launch, until);
        return next ? success()
                    : Status(Error{Code::busy, "the guard cannot start another attempt"});
      },
      {});
  if (!started.ok()) return;
  runner_ = std::move(next);
  link_ = before.link_;
  phase_ = Phase::following;
  has_followed_ = true;
}

void AttemptRun::take_turn(Moment now) {
  switch (runner_->turn()) {
    case Runner::Turn::awaited:
      break;
    case Runner::Turn::come:
      phase_ = Phase::running;
      link_->reader = this;
      take_output(std::move(ready_->out), std::move(ready_->err));
      ready_.reset();
      if (ending_) end(grace_);
      take_events(now);
      break;
    case Runner::Turn::missed:
      begin_anew();
      break;
  }
}

/// It has not begun, and its turn is yet to come.
void AttemptRun::begin_anew() {
  leave_link();
  runner_ = std::make_unique<GuardRunner>(site_.family);
  ready_.reset();
  phase_ = Phase::placing;
  has_followed_ = false;
  if (ending_) finish(decided_.value_or(Cancelled{}));
}

/// All that does not say that it begins.
Status AttemptRun::prepare() {
  if (!has_command_) {
    if (Status prepared = prepare_command(); !prepared.ok()) return prepared;
  }
  if (ready_) return success();
  Result<posix::Pipe> out = posix::make_pipe();
  if (!out.ok()) return out.error();
  Result<posix::Pipe> err = posix::make_pipe();
  if (!err.ok()) return err.error();
  ready_ = {std::move(out).value(), std::move(err).value()};
  prepare_output(ready_->out, ready_->err);
  return success();
}

Status AttemptRun::prepare_command() {
  // The job's variables report the CPUs that it got.
  if (Requirement& needs = order_.description.requirement; *needs.is_exclusive)
    needs.cpus = std::max(needs.cpus.value_or(1), order_.allocation.cpus);
  // Creating and removing a directory would be a fifth of the keeper's work for a warm call.
  const bool uses_temp_folder = has_temp_folder_ || !runner_->has_temp_folder();
  if (!uses_temp_folder) temp_folder_.clear();
  // Written down before it is made, so that it is found when this process is killed.
  if (Status noted = folder_.write_order(order_, {temp_folder_, std::nullopt}); !noted.ok())
    return noted;
  if (uses_temp_folder && !has_temp_folder_ && mounts_->isolation() == nullptr) {
    Result<TempFolder> temp = TempFolder::make_at(temp_folder_);
    if (!temp.ok()) return temp.error();
    temp_folder_ = temp.value().release();
    has_temp_folder_ = true;
  }
  if (has_temp_folder_) temp_folder_lock_ = protect_from_cleaning(temp_folder_);
  if (Status chosen = choose_port(); !chosen.ok()) return chosen;
  if (Status mounted = mounts_->complete(cache_); !mounted.ok()) return mounted;
  // The peer has found the environment, but does not protect it while it restarts.
  const LockedEnvironment* locked = order_.description.requirement.locked->get();
  if (locked != nullptr && cache_)
    environment_lock_ = lock_environment(cache_->descriptor(), CachedEnvironment::name_of(*locked),
                                         LOCK_SH | LOCK_NB);
  if (locked != nullptr &&
      (!environment_lock_.valid() ||
       (!is_build(order_.description) &&
        !site_.can_access({order_.allocation.environment + travelled_mark, F_OK}))))
    return Error{Code::busy, "the cache with the job's environment is unavailable"};
  Result<posix::Command> command =
      command_of(order_, site_, secrets_, uses_temp_folder ? temp_folder_ : "/tmp", folder_,
                 mounts_->staged_files(), mounts_->other_cards(), port_, mounts_->account());
  if (!command.ok()) return command.error();
  if (cache_) cache_->add_variables(command.value().environment);
  command.value().view = mounts_->view_holder();
  project_ = mounts_->project_mount();
  if (!project_.target.empty())
    for (const char* name : {"TMPDIR", "VIRTUAL_ENV", "CONDA_PREFIX"})
      project_.kept.emplace_back(posix::value_in(command.value().environment, name).value_or(""));
  const std::optional<TerminalSize>& terminal = order_.description.spec.terminal;
  if (*order_.description.requirement.image) {
    auto container = ContainerLaunch::prepare(order_, site_, limits_, command.value(), project_);
    if (!container.ok()) return container.error();
    container_ = std::make_unique<ContainerLaunch>(std::move(container).value());
    if (cache_) container_->share_directory(cache_->path());
    container_->wrap(command.value(), terminal.has_value());
  }
  // A gang's command follows `gpl __node`.
  program_ = command.value().argv.at(is_gang(order_.description) ? 2 : 0);
  if (terminal) give_terminal(*terminal, command.value().argv);
  // With devices, `check_cards` may have the command built again, which needs the secrets.
  if (order_.allocation.devices.empty())
    secrets_.clear();
  else if (auto variables = device_variables(order_, site_.offer, mounts_->other_cards());
           variables.ok())
    device_variables_ = std::move(variables).value();
  command_ = std::move(command).value();
  has_command_ = true;
  return success();
}

Status AttemptRun::choose_port() {
  constexpr std::uint16_t first_unprivileged_port = 1024;
  const std::optional<JobPort>& wanted = *order_.description.spec.port;
  if (!wanted || port_ != 0) return success();
  std::optional<std::uint16_t> port = wanted->number;
  for (int tries = 0; !wanted->is_fixed && (*port < first_unprivileged_port ||
                                            site_.ports.contains(*port) || is_port_taken(*port));) {
    port = next_free_port();
    if (!port || ++tries > 100) return Error{Code::busy, "cannot find a free port for the job"};
  }
  port_ = *site_.ports.insert(*port);
  return success();
}

/// A queued task is prepared in advance, and the machine's cards may have changed since then.
Status AttemptRun::check_cards() {
  if (order_.allocation.devices.empty()) return success();
  if (mounts_->other_cards() == OtherCards::hidden && !mounts_->should_hide_others())
    return Error{Code::busy, site_.hiding.problem};
  if (!has_command_) return success();
  const Result<DeviceEnvironment> current =
      device_variables(order_, site_.offer, mounts_->other_cards());
  if (!current.ok()) return current.error();
  if (current.value() != device_variables_) has_command_ = false;
  return success();
}

Status AttemptRun::launch(const std::vector<posix::Fd>& device_locks) {
  if (Status usable = check_cards(); !usable.ok()) return usable;
  if (Status prepared = prepare(); !prepared.ok()) return prepared;
  secrets_.clear();
  if (Status begun =
          start_by([&](const Launch& launch) { return runner_->start(launch); }, device_locks);
      !begun.ok())
    return begun;
  take_output(std::move(ready_->out), std::move(ready_->err));
  ready_.reset();
  warnings_ = mounts_->take_gpu_warnings();
  return success();
}

Launch AttemptRun::common_launch() const {
  Launch launch;
  launch.command = command_;
  launch.locks = {folder_.descriptor()};
  if (cache_) launch.locks.push_back(cache_->descriptor());
  if (environment_lock_.valid()) launch.locks.push_back(environment_lock_.get());
  launch.umask = *order_.description.spec.umask;
  launch.limits = limits_;
  launch.is_container = container_ != nullptr;
  launch.cpus = order_.allocation.cpus;
  launch.space = mounts_->space();
  if (order_.description.spec.staging == StagingMode::copy) launch.work = mounts_->work_path();
  launch.project = project_;
  launch.activation = late_activation(order_.description);
  return launch;
}

Status AttemptRun::start_by(const std::function<Status(const Launch&)>& start,
                            const std::vector<posix::Fd>& device_locks) {
  const Result<posix::Fd> in = open_input();
  if (!in.ok()) return in.error();
  Launch launch = common_launch();
  if (const std::uint64_t id = *order_.description.requirement.guard_id; id != 0) {
    Result<std::string> socket = guard_socket_path(site_.options.state_folder, id);
    if (!socket.ok()) return socket.error();
    launch.guard_socket = std::move(socket).value();
  }
  launch.lease = lease_ = lease_end();
  launch.checks_folder = order_.description.spec.staging == StagingMode::none;
  for (const WorkerData& data : worker_data_of(order_.description.spec))
    launch.required_paths.push_back(data.path);
  launch.required_programs = *order_.description.spec.needs;
  if (*order_.may_decline) launch.required_programs.push_back(program_);
  launch.thin_environment = plan_thin_environment(order_.description, temp_folder_, program_);
  launch.requeue_path = requeue_path_of(order_, temp_folder_);
  if (const BatchScript* batch = order_.description.spec.batch->get())
    launch.shared_directory = *batch->shared_directory;
  launch.output_directory = new_output_directory(order_.description.spec);
  launch.outputs = literal_outputs(order_.description.spec);
  launch.mounts = mounts_->isolated_mounts();
  if (mounts_->isolation() != nullptr) launch.temp_folder = temp_folder_;
  launch.stdio = {in.value().get(), ready_->out.write.get(), ready_->err.write.get()};
  for (const posix::Fd& lock : device_locks) launch.locks.push_back(lock.get());
  launch.mark = folder_.next_trace({temp_folder_, posix::wall_clock()});
  launch.mark_to = folder_.order_descriptor();
  return start(launch);
}

void AttemptRun::take_events(Moment now) {
  if (phase_ != Phase::running) return;
  for (const RunnerEvent& event : runner_->take_events()) take_event(now, event);
  if (phase_ != Phase::running || runner_->descriptor() < 0) leave_link();
}

/// Another attempt may get this guard, or the number of its socket, before the one that was to
/// follow has looked.
void AttemptRun::leave_link() {
  if (!link_) return;
  if (link_->reader == this) {
    link_->reader = nullptr;
    if (!runner_->has_passed_on()) link_->watch.cancel();
  }
  link_.reset();
}

void AttemptRun::take_event(Moment now, const RunnerEvent& event) {
  std::visit(
      Overloaded{
          [&](const Started& started) {
            pid_ = started.pid;
            if ((*order_.may_decline || !order_.description.spec.needs->empty()) &&
                std::holds_alternative<Array>(order_.description.shape))
              program_build_ = started.program_build;
            started_ = now;
            note_project_path(started.has_project_mount);
            limit_to(order_.description.spec.time_limit);
          },
          [&](const SpawnFailed& failed) {
            outcome_ = start_failure(failed);
            phase_ = Phase::closing;
          },
          [&](const FirstProcessEnded& ended) {
            usage_ = ended;
            stop_->note_exit(now, exit_status(outcome_of(ended.wait_status)));
            outcome_ = settled(outcome_of(ended.wait_status));
          },
          [&](const LimitExceeded& exceeded) {
            limit_notices_.push_back(format_limit_notice(exceeded, limits_.is_enforced));
            if (limits_.is_enforced) exceeded_ = exceeded;
          },
          [&](RequeueRequest request) { requeue(now, request); },
          [&](const LeaseExpired&) {
            decided_ = decided_.value_or(
                Lost{"its keeper did not renew its lease in time, so its guard stopped it"});
            stop_->note_stopping(now);
            ending_ = has_lease_expired_ = true;
          },
          [&](const AwaitsLeftovers& waiting) { warnings_.push_back(waiting.notice); },
          [&](const AllGone& gone) {
            if (gone.has_lost_work) outcome_ = settled(Exited{125});
            kill_notice_ = gone.kill_notice;
            none_is_left(gone.survivors, "its main process disappeared without an exit status");
          },
          [&](const GuardLost& lost) {
            // It ended, or was ended, before it came to the next one.
            if (has_followed_ && pid_ == 0 && !folder_.read_trace().started_at) return begin_anew();
            if (!ended() || stop_->is_stopping()) stop_->note_exit(now, 128 + SIGKILL);
            if (project_.when != ProjectMount::When::never)
              remove_mount_points_later(site_.family, project_.target);
            none_is_left(lost.survivors, *order_.description.requirement.guard_id != 0
                                             ? "its 'gpl run' or its guard process was killed"
                                             : "its guard process was killed");
          }},
      event);
}

void AttemptRun::note_project_path(bool is_mounted) {
  const JobDescription& job = order_.description;
  if (std::error_code missing; is_mounted || (job.checkpoint && *job.spec.layout))
    if (const Status written = folder_.write_project_path(
            is_mounted ? project_.target
                       : std::filesystem::weakly_canonical(project_.source, missing).string());
        !written.ok())
      note(written.error().message);
  // The commands of `gpl exec` get the same view.
  project_.checkpoint.clear();
  if (project_.when == ProjectMount::When::if_missing)
    project_.when = is_mounted ? ProjectMount::When::always : ProjectMount::When::never;
}

/// The request replaces the command's outcome and its time limit, but not a loss.
void AttemptRun::requeue(Moment now, RequeueRequest request) {
  if (decided_ && std::holds_alternative<Lost>(*decided_)) return;
  RequeueDecision decision = decide_requeue(order_, request);
  warnings_.push_back(std::move(decision.notice));
  decided_ = Cancelled{0, decision.request};
  if (outcome_) outcome_ = settled(*outcome_);
  stop_->note_requeue(now, ending_);
}

Outcome AttemptRun::start_failure(const SpawnFailed& failed) const {
  const posix::SpawnFailure& failure = failed.failure;
  if (failure.exit_status == ended_before_start && has_lease_expired_)
    return FailedToStart{EBUSY, 125,
                         "its lease ended while it waited for a mount on " + site_.offer.name};
  if (failure.exit_status == ended_before_start) return decided_.value_or(Cancelled{});
  if (failure.exit_status == unusable_program)
    return FailedToStart{ENOENT, 127,
                         printable(failed.lack) + " on " + site_.offer.name +
                             (*order_.allocation.is_last_resort
                                  ? ", and no other available machine has the job's programs"
                                  : ""),
                         false, true};
  static_assert(WorkerData::max_count <= 8 * sizeof failed.unreadable_paths);
  const std::span<const WorkerData> data = worker_data_of(order_.description.spec);
  std::vector<std::string> paths;
  for (std::size_t i = 0; i < data.size(); ++i)
    if ((failed.unreadable_paths & (1U << i)) != 0) paths.push_back(data[i].path);
  if (!paths.empty()) {
    std::string message = "--worker-data: cannot read " + paths.front() + " on " + site_.offer.name;
    if (mounts_->isolation() != nullptr) message += " as " + mounts_->isolation()->account.name;
    message += ": " + posix::errno_text(failure.errno_value);
    paths.erase(paths.begin());
    if (!paths.empty()) message += ". Also unreadable there: " + in_words(paths);
    if (*order_.allocation.is_last_resort)
      message += ". No other machine that could run the job has its data";
    return FailedToStart{0, 125, std::move(message)};
  }
  if (failure.exit_status == unshared_directory || failure.exit_status == unwritable_output)
    return directory_failure(
        order_.description, failure, site_.offer.name,
        mounts_->isolation() != nullptr ? mounts_->isolation()->account.name : "");
  if (failure.exit_status == unmounted_project) return mounts_->mount_failure(failure.errno_value);
  if (failure.exit_status != unusable_folder) return failure_of(command_.argv.front(), failure);
  const std::string hint =
      mounts_->isolation() != nullptr && failure.errno_value == EACCES
          ? "The job runs under the account " + mounts_->isolation()->account.name +
                ". Give that account access, or leave out --no-stage. An administrator can let "
                "jobs "
                "run as their submitters: see ISOLATION in gpl-worker(1)"
          : "With --no-stage, the same path must exist on the machine that runs the job";
  return FailedToStart{0, 125,
                       "cannot use directory " + command_.working_folder + " on " +
                           probe::host_name() + ": " + posix::errno_text(failure.errno_value) +
                           ". " + hint};
}

void AttemptRun::none_is_left(int survivors, const char* why) {
  phase_ = Phase::closing;
  stop_->note_all_gone(exceeded_ || has_killed_ranks(), !kill_notice_.empty());
  if (!outcome_) outcome_ = decided_.value_or(Lost{why});
  if (survivors == 0) confirm_loss();
  if (survivors > 0)
    note(std::to_string(survivors) +
         " of the job's processes could not be killed because they are in uninterruptible sleep "
         "(state D in ps)");
}

/// What was decided says by which signal it then ended.
Outcome AttemptRun::settled(const Outcome& how) const {
  // A cgroup refuses a fork instead of killing, so the command may fail before the guard notices.
  if (!decided_ && exceeded_ &&
      (cancelled_by(how).signal == SIGKILL ||
       (exceeded_->resource == LimitExceeded::Resource::processes && exit_status(how) != 0)))
    return Signalled{SIGKILL, false, exceeded_};
  if (!decided_) return how;
  if (const auto* limit = std::get_if<TimedOut>(&*decided_))
    return TimedOut{.signal = cancelled_by(how).signal, .stall_limit = limit->stall_limit};
  return std::holds_alternative<Cancelled>(*decided_)
             ? Cancelled{cancelled_by(how).signal, requeue_request_of(*decided_)}
             : *decided_;
}

void AttemptRun::finish(Outcome outcome) {
  turns_.clear();
  outcome_ = std::move(outcome);
  confirm_loss();
  phase_ = Phase::over;
  mounts_->return_work();
}

/// Requires an outcome, and that none of the attempt's processes is left.
void AttemptRun::confirm_loss() {
  if (auto* lost = std::get_if<Lost>(&*outcome_))
    lost->is_gone = order_.description.on_loss == OnLoss::restart;
}

}  // namespace gpl::attempt
