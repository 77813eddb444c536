#include "slurm/runtime/step_runner.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <deque>
#include <optional>
#include <utility>

#include "gpl/gang/child.h"
#include "gpl/gang/process_watch.h"
#include "gpl/gang/report_line.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/this_process.h"
#include "slurm/runtime/batch_signals.h"
#include "slurm/runtime/exec_command.h"
#include "slurm/runtime/input_copies.h"
#include "slurm/runtime/mpi_step.h"
#include "slurm/runtime/output_files.h"

namespace gpl::slurm {
namespace {

/// An idle process with its own process group, like a task. Its fate shows whether a SIGTERM went
/// to the whole job or only to srun. Create it before any signal is blocked.
class TerminationWitness {
 public:
  TerminationWitness() {
    const pid_t parent = ::getpid();
    pid_ = ::fork();
    if (pid_ > 0) ::setpgid(pid_, pid_);
    if (pid_ != 0) return;
    posix::signal_when_parent_ends(SIGKILL);
    while (::getppid() == parent) ::pause();
    ::_exit(0);
  }
  TerminationWitness(const TerminationWitness&) = delete;
  TerminationWitness& operator=(const TerminationWitness&) = delete;
  ~TerminationWitness() { finish(); }

  /// Ends the process, and returns whether it had received SIGTERM. Later calls return false.
  bool finish() {
    if (pid_ < 0) return false;
    int status = 0;
    ::kill(pid_, SIGKILL);
    ::waitpid(std::exchange(pid_, -1), &status, 0);
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM;
  }

 private:
  pid_t pid_ = -1;
};

/// Runs tasks, and passes their output on in whole lines.
class RunningStep {
 public:
  RunningStep(posix::Loop& loop, const Step& step) : loop_(loop), step_(step) {
    if (step.time_limit != Duration{})
      deadline_ = loop.after(step.time_limit, [this] { end_at_limit(); });
  }

  pid_t start(const posix::Command& command, int input, std::array<posix::Fd, 2> files) {
    const std::size_t rank = tasks_.size();
    unfinished_.emplace_back();
    files_.push_back(std::move(files));
    const auto on_event = [this, rank](const wire::GangWord& word) {
      if (const auto* wrote = std::get_if<wire::in_gang::Wrote>(&word)) {
        pass_on(rank, wrote->to_stderr, wrote->bytes);
        tasks_[rank].obey(wire::in_gang::Took{wrote->bytes.size()});
      } else {
        end_task(rank, std::get<wire::in_gang::Over>(word).wait_status);
      }
    };
    return tasks_.emplace_back(loop_, command, on_event, input).pid();
  }

  void catch_signal(int number) {
    if (number == SIGCHLD) return reap_tasks();
    if (number != SIGTERM) return signal_tasks(number);
    // The guard ends a job by signalling its process groups one after the other. A second SIGTERM
    // would interrupt the cleanup of the tasks.
    if (forwarding_.pending()) return;
    forwarding_ = loop_.after(milliseconds(200), [this] {
      if (!witness_.finish()) signal_tasks(SIGTERM);
    });
  }

  /// The highest among the tasks, as with Slurm.
  int exit_code() const { return exit_code_; }

 private:
  void signal_tasks(int number) {
    for (gang::Child& task : tasks_)
      task.obey(wire::in_gang::Signal{posix::to_cluster_signal(number)});
  }

  void reap_tasks() {
    for (gang::Child& task : tasks_)
      if (int status = 0; task.pid() > 0 && ::waitpid(task.pid(), &status, WNOHANG) > 0) {
        mark_as_task(task.pid(), false);
        task.reaped(task.pid(), status);
      }
  }

  void end_at_limit() {
    gang::report_line("srun: the step has reached its time limit");
    signal_tasks(SIGTERM);
    deadline_ = loop_.after(seconds(10), [this] { signal_tasks(SIGKILL); });
  }

  void end_stragglers() {
    gang::report_line("srun: ending the step, because its first task exited " +
                      format_duration(step_.wait) + " ago (--wait)");
    signal_tasks(SIGKILL);
  }

  void pass_on(std::size_t rank, bool to_stderr, std::string_view bytes) {
    constexpr std::size_t max_held_bytes = 65536;
    std::string& text = unfinished_[rank][to_stderr ? 1 : 0].append(bytes);
    const std::size_t whole = text.size() > max_held_bytes
                                  ? text.size()
                                  : text.find_last_of(step_.labels ? "\n" : "\r\n") + 1;
    write(rank, to_stderr, std::string_view(text).substr(0, whole));
    text.erase(0, whole);
  }

  void write(std::size_t rank, bool to_stderr, std::string_view text) {
    std::string label = std::to_string(rank) + ": ";
    label.insert(0, std::to_string(step_.tasks - 1).size() + 2 - label.size(), ' ');
    std::string lines;
    while (!text.empty()) {
      const std::size_t size = std::min(text.find('\n'), text.size() - 1) + 1;
      lines.append(step_.labels ? label : "").append(text.substr(0, size));
      text.remove_prefix(size);
    }
    const posix::Fd& file = files_[rank][to_stderr ? 1 : 0];
    const int own = to_stderr ? STDERR_FILENO : STDOUT_FILENO;
    const Status written = posix::write_all(file.valid() ? file.get() : own, lines);
    if (written.ok() || std::exchange(has_lost_output_, true)) return;
    gang::report_line("srun: output is lost: " + written.error().message);
    exit_code_ = std::max(exit_code_, 1);
  }

  void end_task(std::size_t rank, int status) {
    write(rank, false, std::exchange(unfinished_[rank][0], {}));
    write(rank, true, std::exchange(unfinished_[rank][1], {}));
    const int code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    if (code != 0 && !is_killing_) {
      gang::report_line("srun: task " + std::to_string(rank) + " exited with " +
                        std::to_string(code));
      exit_code_ = std::max(exit_code_, code);
      is_killing_ = step_.kills_on_failure;
      if (is_killing_) signal_tasks(SIGKILL);
    }
    if (ended_ == 0 && step_.wait != Duration{})
      stragglers_ = loop_.after(step_.wait, [this] { end_stragglers(); });
    if (++ended_ == step_.tasks) loop_.stop();
  }

  posix::Loop& loop_;
  const Step& step_;
  std::deque<gang::Child> tasks_;
  std::vector<std::array<std::string, 2>> unfinished_;  ///< by rank: stdout and stderr
  std::vector<std::array<posix::Fd, 2>> files_;         ///< likewise
  std::uint32_t ended_ = 0;
  int exit_code_ = 0;
  bool is_killing_ = false;
  bool has_lost_output_ = false;
  TerminationWitness witness_;
  posix::Timer forwarding_;
  posix::Timer deadline_;
  posix::Timer stragglers_;
};

Status start_tasks(RunningStep& running, const Step& step, const StepTasks& tasks,
                   const std::vector<TaskPlace>& places) {
  const Result<std::vector<posix::Fd>> inputs = copy_standard_input(step, places);
  if (!inputs.ok()) return inputs.error();
  for (std::uint32_t rank = 0; rank < places.size(); ++rank) {
    Result<std::array<posix::Fd, 2>> files = open_task_files(step, rank, places[rank]);
    if (!files.ok()) return files.error();
    const TaskPlace& place = places[rank];
    const bool is_local = place.node == 0;
    const Result<posix::Fd> file =
        open_input_file(is_local ? task_input_path(step, rank, place) : "/dev/null");
    if (!file.ok()) return file.error();
    const posix::Fd& copy = inputs.value()[rank];
    const int input = copy.valid()           ? copy.get()
                      : file.value().valid() ? file.value().get()
                                             : STDIN_FILENO;
    const pid_t task =
        running.start(tasks.command_of(rank, place, copy.valid()), input, std::move(files).value());
    if (is_local) mark_as_task(task);
  }
  return success();
}

}  // namespace

Result<int> run_step(const Step& step, const StepTasks& tasks,
                     const std::vector<TaskPlace>& places) {
  if (step.tasks == 1 && places.front().node == 0 && !step.labels &&
      step.time_limit == Duration{}) {
    if (Status redirected = redirect_to_task_files(step, places.front()); !redirected.ok())
      return redirected.error();
    mark_as_task(::getpid());
    return W_EXITCODE(exec_command(tasks.command_of(0, places.front())), 0);
  }
  const auto loop = posix::Loop::create();
  if (!loop.ok()) return loop.error();
  RunningStep running(*loop.value(), step);
  const Result<posix::Signals> signals = posix::Signals::create(
      *loop.value(), {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2},
      [&](int number) { running.catch_signal(number); });
  if (!signals.ok()) return signals.error();
  if (Status started = start_tasks(running, step, tasks, places); !started.ok())
    return started.error();
  std::optional<gang::ProcessWatch> watch;
  if (step.tasks > 1 && step.mpi == StepMpi::unspecified)
    watch.emplace(*loop.value(), separate_tasks_warning);
  loop.value()->run();
  return W_EXITCODE(running.exit_code(), 0);
}

}  // namespace gpl::slurm
