#include "attempt/keeper/kept_attempt.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "attempt/attempt_mounts.h"
#include "attempt/container_launch.h"
#include "attempt/gpu_warnings.h"
#include "attempt/isolation/errands.h"
#include "attempt/keeper/required_outputs.h"
#include "attempt/keeper/stack_dump.h"
#include "gpl/attempt/actor_socket.h"
#include "gpl/attempt/docker_lifeline.h"
#include "gpl/attempt/job_port.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/leftover_processes.h"
#include "gpl/posix/tcp_sockets.h"

namespace gpl::attempt {
namespace {

constexpr Duration silent_wait = seconds(10);
constexpr Duration exec_grace = milliseconds(300);
/// An attempt that ends this soon after its first byte needs no output files.
constexpr Duration hold_output_for = milliseconds(10);
constexpr Duration closing_again = milliseconds(50);
constexpr Duration stack_dump_timeout = seconds(10);
constexpr std::uint64_t stack_dump_exec = UINT64_MAX;  ///< its number among the commands

bool stops_on_read(const JobSpec& spec) { return !*spec.is_session && !spec.terminal; }

/// Returns the JOB:PATH of the input of another name that has the path, or "". A keeper gets no
/// JobSpec::inputs.
std::string_view renamed_input_with(const JobSpec& spec, std::string_view path) {
  for (const std::string_view text : spec.data) {
    const std::size_t colon = text.find(':');
    const std::size_t equals = text.rfind("=./");
    if (colon >= text.find('/') || equals == text.npos) continue;
    const std::string_view name = text.substr(equals + 3);
    if (is_at_or_below(path, name) && text.substr(colon + 1, equals - colon - 1) != name)
      return text.substr(0, equals);
  }
  return "";
}

}  // namespace

KeptAttempt::KeptAttempt(AttemptSite& site, AttemptOrder order, AttemptFolder folder,
                         KeptOutput output, std::string temp_folder, std::unique_ptr<Runner> runner)
    : AttemptRun(site, std::move(order), std::move(folder), std::move(temp_folder),
                 std::move(runner)),
      output_(std::move(output)) {
  if (is_service(this->order().description)) output_.rotate();
}

void KeptAttempt::allow_record(std::function<bool()> has_room) {
  const JobDescription& job = order().description;
  // A checkpoint's record of an interrupted save is synced with the output files.
  if (job.checkpoint || is_service(job) || *job.spec.is_session) return;
  has_room_for_record_ = std::move(has_room);
  output_.hold();
}

std::shared_ptr<Placeholders> KeptAttempt::use_placeholders(std::shared_ptr<Placeholders> left) {
  const JobLayout& layout = layout_of(order().description.spec);
  if (placeholders_ || !*layout.withholds) return placeholders_;
  placeholders_ =
      left ? std::move(left)
           : std::make_shared<Placeholders>(site(), mounts().visible_work_path(), layout);
  return placeholders_;
}

void KeptAttempt::report_reads(const std::vector<const Placeholders::Row*>& rows) {
  const JobSpec& spec = order().description.spec;
  for (const Placeholders::Row* row : rows) {
    const bool is_file = row->kind == Placeholders::Row::Kind::file;
    // No answer about this job's own files would send or hide the file of a renamed input.
    const std::string_view input = renamed_input_with(spec, row->path);
    const std::string what =
        (is_file ? "read " : "listed ") +
        (input.empty() ? format_unsent(*row)
                       : in_quotes(relative_path(row->path)) +
                             ", which was withheld from the job of --data " + printable(input) +
                             ". Repeat that job with the file sent or hidden");
    if (!stops_on_read(spec)) {
      warn("a program has " + what);
      if (running()) placeholders_->abandon(*row);
    } else if (!std::exchange(has_read_withheld_, true)) {
      tell_user("the job was stopped, because it " + what);
      abort(Exited{125, input.empty() ? placeholders_->pattern_for(*row) : ""});
    }
  }
}

/// Names what differs from a run at home, once for all tasks.
void KeptAttempt::explain_failure() {
  const auto* exited = std::get_if<Exited>(&outcome());
  if (exited == nullptr || exited->code == 0 || has_read_withheld_) return;
  std::vector<std::string> hints;
  if (const Placeholders::Row* row = placeholders_ ? placeholders_->incomplete() : nullptr)
    hints.push_back("the job saw only some of the names in " + format_unsent(*row));
  if (const Requirement& needs = order().description.requirement;
      has_user_namespace() && !*needs.same_path && !*needs.no_same_path)
    hints.emplace_back(
        "the job ran in a user namespace, in which sudo and 'rsync -a' fail. If that is the cause, "
        "pass --no-same-path");
  drop_repeated_warnings(order().job, hints, site().gpu_warnings);
  for (const std::string& hint : hints) tell_user(hint);
}

const OutputRecord* KeptAttempt::final_record() const {
  const std::optional<OutputRecord>& record = output_.record();
  if (!record || record->pieces.empty()) return nullptr;
  return output_.is_held() || has_room_for_record_() ? &*record : nullptr;
}

void KeptAttempt::follow(bool on, std::uint64_t out_bytes, std::uint64_t err_bytes) {
  output_.follow(on, out_bytes, err_bytes);
  const JobSpec& spec = order().description.spec;
  // A terminal waits for whoever attaches to it next.
  if (on || !takes_stdin(spec) || spec.terminal) return input_ends_at_.reset();
  if (!input_ends_at_) input_ends_at_ = site().loop.now() + site().options.input_patience;
}

void KeptAttempt::give_up(std::string why) {
  // An attempt that is being stopped already keeps its deadline.
  if (!std::exchange(is_given_up_, true)) end_as(Lost{std::move(why)}, grace_period());
}

void KeptAttempt::stop_stalled() {
  const StopOptions* stop = order().description.spec.stop->get();
  if (stop == nullptr || !*stop->stall_limit || stalled_until_) return;
  if (!running() || pid() == 0 || ending() || ended()) return;
  tell_user("stopping the job, which has not printed or written anything for " +
            format_duration(**stop->stall_limit) + " (--stall-limit)");
  stalled_until_ = site().loop.now() + stack_dump_timeout;
  auto dump = std::make_unique<AttemptExec>(site(), order().fence, stack_dump_exec);
  dump->start(stack_dump_launch(common_launch(), pid()), std::nullopt);
  execs_.emplace(stack_dump_exec, std::move(dump));
}

void KeptAttempt::take_stacks(const wire::KeeperToPeer& news) {
  if (const auto* grew = std::get_if<wire::from_keeper::ExecGrew>(&news))
    output_.add_message(grew->data, site().loop.now());
  // The end of one node would stop the others before they have logged their stacks.
  if (const auto* over = std::get_if<wire::from_keeper::ExecEnded>(&news);
      over != nullptr && !(is_gang(order().description) && over->outcome == Outcome{Exited{0}}))
    stalled_until_ = site().loop.now();
}

std::optional<Moment> KeptAttempt::checkpoint_written_at() const {
  return save_watch_ ? save_watch_->written_at() : std::nullopt;
}

bool KeptAttempt::put_input(const wire::to_keeper::Input& input) {
  const bool taken = input_.put(input.offset, input.data, input.end);
  if (!input_.open()) input_watch_.reset();
  return taken;
}

void KeptAttempt::exec(const wire::to_keeper::Exec& asked) {
  const auto refuse = [&](const char* why) {
    news_.push_back(wire::from_keeper::ExecEnded{asked.exec, FailedToStart{0, 125, why}});
  };
  if (!running() || pid() == 0 || ending() || ended()) return refuse("the attempt is not running");
  if (asked.command.empty()) return refuse("no command to run");
  auto made = std::make_unique<AttemptExec>(site(), asked.attempt, asked.exec);
  Launch beside = common_launch();
  beside.command.argv = asked.command;
  if (container() != nullptr)
    container()->wrap_exec(beside.command, asked.reading && asked.reading->terminal);
  made->start(std::move(beside), asked.reading);
  execs_.insert_or_assign(asked.exec, std::move(made));
}

AttemptExec* KeptAttempt::find_exec(std::uint64_t number) {
  const auto found = execs_.find(number);
  return found != execs_.end() ? found->second.get() : nullptr;
}

void KeptAttempt::drop_execs() {
  for (auto& [number, exec] : execs_) exec->drop();
}

std::optional<Moment> KeptAttempt::wake_at(Moment now) const {
  std::optional<Moment> wake = AttemptRun::wake_at(now);
  const auto add = [&](std::optional<Moment> at) {
    if (at && (!wake || *at < *wake)) wake = at;
  };
  if (running() && input_ends_at_ > now) add(input_ends_at_);
  // A read causes no event unless the pipe was full.
  if (running() && input_.has_unread())
    add(now +
        milliseconds(std::clamp<std::int64_t>((now - input_moved_at_).count_ms / 8, 1, 1000)));
  if (running() && placeholders_ && placeholders_->is_exposed()) add(now + seconds(1));
  if (running() && !ending() && !ended()) add(stalled_until_);
  if (closing()) add(now + closing_again);
  if (!over()) add(output_.wake_at());
  if (!over() && output_.held_since()) add(*output_.held_since() + hold_output_for);
  for (const auto& [number, exec] : execs_) add(exec->wake_at(now));
  return wake;
}

std::vector<wire::KeeperToPeer> KeptAttempt::take_news() {
  const AttemptOrder& about = order();
  for (const std::string& text : take_notes()) {
    news_.push_back(wire::from_keeper::KeeperNote{
        name_of_job(about.job) + ", task " + format_task_id(about.fence.task) + ", attempt " +
        std::to_string(about.fence.attempt.value) + ": " + text});
  }
  return std::exchange(news_, {});
}

std::optional<wire::from_keeper::FinalUsage> KeptAttempt::final_usage() const {
  if (usage().max_rss_kib <= 0 || order().description.spec.calls) return std::nullopt;
  return wire::from_keeper::FinalUsage{
      static_cast<std::uint64_t>((usage().user_us + usage().system_us + 500) / 1000),
      static_cast<std::uint64_t>(usage().max_rss_kib) * 1024};
}

std::optional<Outcome> KeptAttempt::take_outcome() {
  if (!over() || std::exchange(outcome_taken_, true)) return std::nullopt;
  return outcome();
}

Result<posix::Fd> KeptAttempt::open_input() {
  if (const Placeholders::Row* row = placeholders_ ? placeholders_->unwatched() : nullptr)
    return Error{Code::unsupported,
                 site().offer.name + " cannot tell whether the job reads " + format_unsent(*row)};
  if (placeholders_) placeholders_->begin();
  if (has_caller_socket(order().description.spec))
    return listen_on_actor_socket(folder().descriptor(), folder().path());
  if (*order().description.spec.is_session) {
    Result<posix::Pipe> notices = posix::make_pipe();
    if (!notices.ok()) return std::move(notices).error();
    session_notices_ = std::move(notices.value().write);
    ::fcntl(session_notices_.get(), F_SETFL, O_NONBLOCK);
    return std::move(notices.value().read);
  }
  const JobSpec& spec = order().description.spec;
  const bool is_fed = takes_stdin(spec) || *spec.lacks_stdin;
  if (!is_fed) {
    if (!site().null.valid()) site().null.reset(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    if (posix::Fd null(::fcntl(site().null.get(), F_DUPFD_CLOEXEC, 0)); null.valid()) return null;
  }
  // Without /dev/null a pipe that nobody writes to reads as empty too.
  Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) return std::move(pipe).error();
  if (is_fed)
    input_.attach(
        std::move(pipe.value().write),
        posix::Fd(spec.terminal ? -1 : ::fcntl(pipe.value().read.get(), F_DUPFD_CLOEXEC, 0)));
  if (*spec.lacks_stdin) input_.cut_off();
  return std::move(pipe.value().read);
}

/// A function and a terminal have one stream for people; a gang's ranks have pipes of their own.
void KeptAttempt::prepare_output(const posix::Pipe& out, const posix::Pipe& err) {
  const JobDescription& job = order().description;
  if (site().write_signals != nullptr && !job.spec.calls && !job.spec.terminal && !is_gang(job))
    write_order_.emplace(*site().write_signals, out, err);
  if (!job.checkpoint || save_watch_) return;
  save_watch_ = std::make_unique<SaveWatch>(site(), folder(), mounts().visible_work_path(), job,
                                            mounts().space());
}

void KeptAttempt::take_output(posix::Pipe out, posix::Pipe err) {
  if (write_order_) write_order_->keep_ends(std::move(out.write), std::move(err.write));
  output_.attach(std::move(out.read), std::move(err.read), write_order_ ? &*write_order_ : nullptr);
  if (placeholders_ && stops_on_read(order().description.spec))
    output_.drop_when([this] { return placeholders_ && placeholders_->has_leaked(); });
}

void KeptAttempt::carry(Moment now) {
  if (!obstacle().empty()) {
    if (!waits_since_) waits_since_ = now;
    if (now - *waits_since_ >= silent_wait && !std::exchange(wait_told_, true))
      note("waiting for " + obstacle());
    Duration patience = site().options.device_patience;
    if (const ServiceOptions* service = service_of(order().description); service && awaits_port())
      patience = std::min(patience, service->start_timeout);
    // Unlike a busy device, a port may stay taken permanently.
    if (now - *waits_since_ >= patience)
      end_as(FailedToStart{awaits_port() ? 0 : EBUSY, 125,
                           "timed out after " + format_duration(patience) + " waiting for " +
                               obstacle()},
             {});
  }
  for (const std::string& warning : take_warnings()) tell_user(warning);
  if (pid() != 0 && !started_at_) {
    started_at_ = posix::wall_clock();
    news_.push_back(wire::from_keeper::Running{order().fence, order().job, order().fence.task,
                                               started_at_, pid()});
    if (const std::uint16_t wanted = order().description.spec.port->value_or(JobPort()).number;
        wanted != 0 && wanted != port())
      tell_user("port " + std::to_string(wanted) + " is in use on " + site().offer.name +
                " (by the forward itself, if that is this machine), so {port} and $PORT are " +
                std::to_string(port()) + " there. Connect to the forwarded port, " +
                std::to_string(wanted));
  }
  if (const ServiceOptions* service = service_of(order().description)) supervise_replica(*service);
  if (closing() && !give_up_at_) {
    give_up_at_ = now + KeptOutput::space_patience;
    input_watch_.reset();
    input_.close();
    output_watches_ = {};
    if (has_caller_socket(order().description.spec)) remove_actor_socket(folder().descriptor());
  }
  // The reason for a kill comes last, after the output of the job.
  if (!limits().is_enforced)
    for (const std::string& notice : take_limit_notices()) tell_user(notice);
  // A command that is itself withheld waits in its exec, before its process is reported.
  if (placeholders_ && running())
    report_reads(placeholders_->check(pid() != 0 ? std::optional(pid()) : std::nullopt));
  carry_output(now);
  carry_input(now);
  carry_execs();
  if (stalled_until_ && *stalled_until_ <= now && !ending() && !ended()) {
    end_as(TimedOut{.stall_limit = **(*order().description.spec.stop)->stall_limit},
           grace_period());
    carry_execs();
  }
}

void KeptAttempt::supervise_replica(const ServiceOptions& service) {
  if (probe_ && !probe_->failure().empty() && !ended() && !ending()) {
    tell_user("stopping the replica, which was " + probe_->failure());
    end_as(FailedToStart{0, 125, probe_->failure()}, site().options.times.grace);
  }
  // The leftover processes of a crashed server only delay its restart.
  if (running() && ended() && !ending()) end(posix::LeftoverProcesses::kill_grace);
  if (ended() || ending())
    probe_.reset();
  else if (pid() != 0 && !probe_)
    probe_.emplace(site().loop, service,
                   ReadinessProbe::Callbacks{[this] { return find_own_listener(0); }, site().stir});
  const wire::ReplicaHealth health{order().fence, port(), probe_ && probe_->is_ready(),
                                   probe_               ? probe_->problem()
                                   : obstacle().empty() ? ""
                                                        : "waiting for " + obstacle(),
                                   exposed_ports_.contains(port())};
  if (std::exchange(health_, health) != health) news_.push_back(wire::from_keeper::Probed{health});
}

wire::from_keeper::ListenerFound KeptAttempt::find_own_listener(std::uint16_t wanted_port) {
  const std::vector<posix::TcpListener> listeners = posix::tcp_listeners();
  std::vector<pid_t> processes;
  const auto is_guard = [this](pid_t pid) {
    if (*order().description.requirement.guard_id != 0) return true;
    const pid_t parent = posix::parent_of(pid).value_or(0);
    if (!mounts().space()) return parent == ::getpid();
    // A gpl-mount process lies between the two if the guard has mounted its project.
    return parent == mounts().space()->pid() || posix::parent_of(parent) == mounts().space()->pid();
  };
  const auto add_tree_of = [&](pid_t first) {
    // The orphans of a killed guard belong to its parent, which also has other jobs below it.
    const std::optional<pid_t> guard = first != 0 ? posix::parent_of(first) : std::nullopt;
    if (guard && is_guard(*guard))
      std::ranges::copy(posix::descendants(false, *guard), std::back_inserter(processes));
  };
  add_tree_of(ended() ? 0 : pid());
  for (const auto& [number, exec] : execs_) add_tree_of(exec->pid());
  auto found = find_listener(listeners,
                             mounts().space() ? sockets_in(*mounts().space(), processes)
                                              : posix::sockets_of(with_docker_processes(processes)),
                             wanted_port != 0 ? wanted_port : port(), wanted_port == 0);
  found.request = {order().fence, wanted_port};
  if (found.is_exposed && exposed_ports_.insert(found.port).second)
    tell_user(format_exposure(found.port, site().offer.name));
  return found;
}

void KeptAttempt::warn(const std::string& text) {
  if (!running()) return;
  const std::string warning = "warning: " + printable(text);
  tell_user(warning);
  if (session_notices_.valid())
    (void)posix::write_all(session_notices_.get(), "\r\n\agpl: " + warning + "\r\n");
}

void KeptAttempt::tell_user(const std::string& message) {
  const char* newline = order().description.spec.terminal ? "\r\n" : "\n";
  output_.add_message("gpl: " + message + newline, site().loop.now());
}

/// One that ends at once has its output read once, at its end.
void KeptAttempt::carry_output(Moment now) {
  if (const std::optional<Moment> since = output_.held_since();
      since && !over() && !(closing() && execs_.empty()) && now - *since >= hold_output_for)
    output_.release(now);
  output_.retry(now);
  for (const wire::OutputStream stream : KeptOutput::streams) {
    if (!running() || pid() == 0) break;
    const auto i = static_cast<std::size_t>(stream);
    const int wanted = output_.wanted(stream);
    if (output_watches_[i]) {
      output_watches_[i]->want(wanted >= 0);
    } else if (wanted >= 0) {
      output_watches_[i] = site().watch(wanted, posix::Ready::read, [this, i] { read(i); });
    }
  }
  if (std::optional<std::string> text = output_.take_note()) note(std::move(*text));
}

void KeptAttempt::carry_input(Moment now) {
  if (input_.count_reads()) input_moved_at_ = now;
  if (input_.is_overrun() && !std::exchange(is_input_overrun_, true)) {
    tell_user(*order().description.spec.lacks_stdin
                  ? "the original job's standard input was not stored. Use 'gpl run' again"
                  : "the job's standard input was cut off, because the client disconnected. To "
                    "run without a client, upload the input with --data");
    if (!ended()) end_as(Exited{125}, grace_period());
    fail_if_successful();
  }
  if (!running()) return;
  if (input_ends_at_ && *input_ends_at_ <= now) {
    input_.cut_off();
    if (!input_.open()) input_watch_.reset();
  }
  const int wanted = input_.wanted();
  if (input_watch_) {
    input_watch_->want(wanted >= 0);
  } else if (wanted >= 0) {
    input_watch_ = site().watch(wanted, posix::Ready::write, [this] { write_input(); });
  }
}

void KeptAttempt::carry_execs() {
  if (ending() || ended()) {
    const Duration grace =
        ended() ? exec_grace : std::min(grace_period(), site().options.times.grace);
    if (!execs_end_in_ || grace < *execs_end_in_)
      for (auto& [number, exec] : execs_) exec->end(grace);
    execs_end_in_ = grace;
  }
  for (auto exec = execs_.begin(); exec != execs_.end();) {
    exec->second->step();
    for (wire::KeeperToPeer& each : exec->second->take_news())
      exec->first == stack_dump_exec ? take_stacks(each) : news_.push_back(std::move(each));
    exec = exec->second->over() ? execs_.erase(exec) : std::next(exec);
  }
}

bool KeptAttempt::take_rest(Moment now) {
  if (output_.is_held() && !has_room_for_record_()) output_.release(now);
  if (!output_.finish(now, false)) {
    if (site().wants_last_room) site().wants_last_room();
    const bool give_up = ending() || *give_up_at_ <= now;
    if (!output_.finish(now, give_up)) return false;
  }
  if (!std::exchange(has_explained_, true)) {
    if (placeholders_) report_reads(placeholders_->finish());
    if (has_read_withheld_) placeholders_->hide_leaks();
    explain_failure();
    if (const std::string path =
            outcome() == Outcome{Exited{0}} ? find_missing_output(order(), mounts()) : "";
        !path.empty()) {
      tell_user("the command did not write " + in_quotes(path) + ", which --out names");
      fail_if_successful();
    }
    placeholders_.reset();  // Their descriptors must not be the last users of an overlay.
  }
  if (const std::string notice = take_kill_notice(); !notice.empty()) tell_user(notice);
  if (save_watch_) {
    record_unfinished_save();
    if (const Status marked = is_given_up_ ? folder().write_stopped() : success(); !marked.ok())
      note(marked.error().message);
  }
  for (const std::string& notice : take_limit_notices()) tell_user(notice);
  return execs_.empty();
}

/// The peer saves the last checkpoint, unless the attempt is lost without having been given up.
void KeptAttempt::record_unfinished_save() {
  const std::unique_ptr<SaveWatch> watch = std::move(save_watch_);
  if (std::holds_alternative<Lost>(outcome()) && !is_given_up_) return;
  std::optional<Interruption> cause = interruption();
  // A job saves before it asks to be requeued, and may then kill itself.
  if (cause && !cause->stopping_since && requests_requeue(outcome())) cause.reset();
  const InterruptedSave save =
      watch->finish(outcome() != Outcome{Exited{0}}, usage().wait_status == 0, cause);
  if (save.paths.empty() && save.logs.empty()) return;
  Status recorded = folder().write_interrupted(save);
  if (!recorded.ok() && site().wants_last_room) {
    site().wants_last_room();
    recorded = folder().write_interrupted(save);
  }
  if (!recorded.ok()) note(recorded.error().message);
  if (!save.reason.empty())
    tell_user("the job's last save is left out of the checkpoint, because " +
              printable(save.reason) + ". Its files are in " +
              AttemptFolder::interrupted_directory + "/");
}

std::string KeptAttempt::sole_error_output() {
  constexpr std::size_t max_error_bytes = 4096;
  if (const std::optional<OutputRecord>& record = output_.record())
    return record->sizes[0] == 0 && record->sizes[1] <= max_error_bytes
               ? record->text_of(wire::OutputStream::err)
               : "";
  if (output_.bytes(wire::OutputStream::out) > 0) return "";
  return posix::read_file_at(folder().descriptor(), "stderr", max_error_bytes).value_or("");
}

void KeptAttempt::read(std::size_t stream) {
  const auto which = static_cast<wire::OutputStream>(stream);
  if (output_.wanted(which) < 0) return;
  output_.read(which, site().loop.now());
  if (!output_.open(which)) output_watches_[stream].reset();
}

void KeptAttempt::write_input() {
  input_.write();
  input_moved_at_ = site().loop.now();
  if (!input_.open()) input_watch_.reset();
}

}  // namespace gpl::attempt
