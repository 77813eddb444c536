#include "slurm/runtime/batch_signals.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <set>

#include "gpl/gang/report_line.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/signal_numbers.h"
#include "gpl/posix/this_process.h"
#include "slurm/runtime/batch_context.h"

namespace gpl::slurm {
namespace {

/// A task's byte of this file is locked, at the offset of its process ID.
constexpr const char* task_locks_file = "/tasks";

struct flock lock_of_task(pid_t pid, bool is_locked) {
  struct flock lock {};
  lock.l_type = is_locked ? F_WRLCK : F_UNLCK;
  lock.l_start = pid;
  lock.l_len = 1;
  return lock;
}

/// The parent of this process adopts the orphans of the job.
std::vector<pid_t> first_node_tasks(const std::string& folder) {
  const posix::Fd file(::open((folder + task_locks_file).c_str(), O_RDWR | O_CLOEXEC));
  std::vector<pid_t> tasks = posix::descendants(false, ::getppid());
  std::erase_if(tasks, [&](pid_t pid) {
    struct flock lock = lock_of_task(pid, true);
    return ::fcntl(file.get(), F_GETLK, &lock) != 0 || lock.l_type == F_UNLCK;
  });
  return tasks;
}

/// Returns the outermost processes of a task that handle the signal, or else all its processes.
/// This spares a wrapper script, and also the data loaders that inherit a trainer's handler.
std::vector<pid_t> receivers_in(pid_t task, int number) {
  if (posix::handles_signal(task, number)) return {task};
  std::vector<pid_t> all = posix::descendants(false, task);
  std::vector<pid_t> handlers;
  std::set<pid_t> inner;
  for (const pid_t pid : all) {
    if (inner.contains(pid) || !posix::handles_signal(pid, number)) continue;
    handlers.push_back(pid);
    for (const pid_t below : posix::descendants(false, pid)) inner.insert(below);
  }
  std::erase_if(handlers, [&](pid_t pid) { return inner.contains(pid); });
  all.push_back(task);
  return handlers.empty() ? all : handlers;
}

void signal_one_task(pid_t task, int number) {
  // SIGCONT must reach every process that SIGSTOP does.
  const std::vector<pid_t> receivers = receivers_in(task, number == SIGCONT ? SIGSTOP : number);
  for (const pid_t pid : receivers) ::kill(pid, number);
}

/// Spares srun, which would pass the signal to its tasks a second time.
void signal_children_of_shell(pid_t shell, const std::vector<pid_t>& tasks, int number) {
  const std::vector<pid_t> children = posix::descendants(false, shell);
  std::set<pid_t> of_steps;
  for (const pid_t pid : children) {
    if (std::ranges::count(tasks, pid) == 0 && posix::process_name(pid) != "srun") continue;
    of_steps.insert(pid);
    for (const pid_t below : posix::descendants(false, pid)) of_steps.insert(below);
  }
  ::kill(shell, number);
  for (const pid_t pid : children)
    if (!of_steps.contains(pid)) ::kill(pid, number);
}

}  // namespace

Result<posix::Fd> open_signal_fifo(const posix::Command& job) {
  const std::string path = variable_of(job, "SLURM_TMPDIR") + signal_fifo;
  if (::mkfifo(path.c_str(), 0600) != 0 && errno != EEXIST)
    return posix::io_error("cannot create " + path);
  posix::Fd fifo(::open(path.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC));
  if (!fifo.valid()) return posix::io_error("cannot open " + path);
  return fifo;
}

std::vector<SignalRequest> read_signal_requests(int fifo) {
  std::vector<SignalRequest> requests;
  for (SignalRequest next; ::read(fifo, &next, sizeof next) == sizeof next;)
    requests.push_back(next);
  return requests;
}

void mark_as_task(pid_t pid, bool is_task) {
  // Closing the descriptor would release the locks, so it avoids the numbers that scripts use.
  static const int file = [] {
    constexpr int min_descriptor = 100;
    const std::string folder = BatchContext::inherited().value_or(BatchContext()).folder;
    const posix::Fd low(::open((folder + task_locks_file).c_str(), O_RDWR | O_CREAT, 0600));
    return ::fcntl(low.get(), F_DUPFD, min_descriptor);
  }();
  struct flock lock = lock_of_task(pid, is_task);
  // An enclosing srun may hold the lock already.
  if (pid > 0 && ::fcntl(file, F_SETLK, &lock) != 0 && errno != EAGAIN && errno != EACCES)
    gang::report_line("srun: a task will not get the job's signals: " + posix::errno_text(errno));
}

void signal_remote_tasks(const posix::Command& job, int local_number) {
  const std::string marker = variable_of(job, "SLURM_TMPDIR") + remote_task_marker;
  for (const pid_t pid : posix::descendants(false, ::getppid()))
    if (pid != ::getpid() && ::access((marker + std::to_string(pid)).c_str(), F_OK) == 0 &&
        posix::parent_of(pid) == ::getppid())
      signal_one_task(pid, local_number);
}

/// Every node warns of a time limit or preemption, but only one warns of its own hand-back.
bool BatchSignals::is_duplicate(const SignalRequest& request) {
  constexpr Duration max_skew = seconds(60);
  const Instant now = posix::awake_clock();
  const auto [found, is_new] = last_deliveries_.try_emplace({request.local_number, request.target});
  Delivery& last = found->second;
  if (!is_new && now < last.at + max_skew &&
      (request.is_forwarded || std::exchange(last.awaits_own_request, false)))
    return true;
  last = {now, request.is_forwarded};
  return false;
}

void BatchSignals::deliver(const SignalRequest& request, pid_t shell) {
  if (is_duplicate(request)) return;
  const int number = request.local_number;
  if (request.target == SignalTarget::batch_shell) {
    ::kill(shell, number);
    return;
  }
  const std::string line = joined(
      {"exec", remote_task_helper, "signal", std::to_string(posix::to_cluster_signal(number))},
      " ");
  for (std::size_t node = batch_nodes(script_).size() - 1; node > 0; --node) {
    remote_calls_.emplace_back(posix::Command{
        {posix::own_program(), "rsh", std::to_string(node), line}, script_.environment, "/"});
  }
  reap();
  const std::vector<pid_t> tasks = first_node_tasks(folder_);
  // After `exec srun`, the shell has become part of a step.
  if (request.target == SignalTarget::full && std::ranges::count(tasks, shell) == 0 &&
      posix::process_name(shell) != "srun")
    signal_children_of_shell(shell, tasks, number);
  // A nested srun has marked its own tasks.
  for (const pid_t task : tasks)
    if (posix::process_name(task) != "srun") signal_one_task(task, number);
}

void BatchSignals::reap() {
  remote_calls_.remove_if([](posix::ToolRun& call) {
    const std::optional<int> status = call.failure() != 0 ? 1 : call.status();
    if (status.value_or(0) != 0)
      gang::report_line("cannot signal the tasks on another node: " +
                        (call.failure() != 0 ? posix::errno_text(call.failure()) : call.err()));
    return status.has_value();
  });
}

}  // namespace gpl::slurm
