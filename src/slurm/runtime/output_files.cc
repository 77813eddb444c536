#include "slurm/runtime/output_files.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <map>
#include <optional>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/gang/report_line.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/leftover_processes.h"
#include "gpl/posix/signals.h"
#include "gpl/slurm/syntax/file_pattern.h"
#include "gpl/slurm/syntax/slurm_variables.h"
#include "slurm/runtime/batch_context.h"
#include "slurm/runtime/exec_command.h"
#include "slurm/runtime/job_variables.h"

namespace gpl::slurm {
namespace {

using SymbolValues = std::map<char, std::string>;

posix::Fd open_output_file(const std::string& path, bool appends, const posix::Command& job) {
  // Empty directories, such as logs/, are missing from a git checkout.
  const std::string parent = std::filesystem::path(path).parent_path();
  if ((is_in_place(job) || !path.starts_with('/')) && !parent.empty())
    (void)posix::make_folders(parent, 0777);
  // A requeued job keeps the output of its earlier runs.
  appends = appends || (is_in_place(job) && !variable_of(job, "SLURM_RESTART_COUNT").empty());
  return posix::Fd(::open(
      path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | (appends ? 0 : O_TRUNC), 0666));
}

std::optional<std::string> value_of_symbol(char symbol, const posix::Command& command,
                                           const SymbolValues& of_step) {
  if (of_step.contains(symbol)) return of_step.at(symbol);
  const std::string task = variable_of(command, "SLURM_ARRAY_TASK_ID");
  switch (symbol) {
    case 'A':
      return variable_of(command, "GPL_JOB_ID");
    case 'a':
      return task.empty() ? "4294967294" : task;  // Slurm's NO_VAL
    case 'j':
    case 'J':
      return batch_job_id(command);
    case 'N':
      return variable_of(command, "SLURMD_NODENAME");
    case 'n':
    case 't':
      return "0";
    case 's':
      return "batch";
    case 'u':
      return variable_of(command, "USER");
    case 'x':
      return variable_of(command, "SLURM_JOB_NAME");
    case '%':
      return "%";
    default:
      return std::nullopt;
  }
}

/// One of the script's two streams.
struct CopiedStream {
  posix::Pipe pipe;
  int passed_to = -1;
  std::string path;
  posix::Fd file;

  /// The output is passed on to these anyway.
  bool is_standard() const { return path == "/dev/stdout" || path == "/dev/stderr"; }

  Status open(bool appends, const posix::Command& job) {
    if (is_standard()) return success();
    file = open_output_file(path, appends, job);
    if (!file.valid() && is_in_place(job))
      return posix::io_error("cannot write " + printable(path));
    if (!file.valid()) give_up_file();
    return success();
  }

  void give_up_file() {
    gang::report_line("cannot write " + path + ": " + posix::errno_text(errno) +
                      ". The output is still in the job's log");
    file.reset();
  }

  void append_to_file(std::string_view bytes) {
    if (file.valid() && !posix::write_all(file.get(), bytes).ok()) give_up_file();
  }

  /// Returns whether there was anything to copy.
  bool copy_some() {
    if (!pipe.read.valid()) return false;
    std::array<char, 65536> buffer;
    const ssize_t got = ::read(pipe.read.get(), buffer.data(), buffer.size());
    if (got == 0) pipe.read.reset();
    if (got <= 0) return false;
    const std::string_view bytes(buffer.data(), static_cast<std::size_t>(got));
    append_to_file(bytes);
    // This fails only if the reader has gone. The file must still get the rest.
    (void)posix::write_all(passed_to, bytes);
    return true;
  }
};

/// Background processes of the script, such as a tee, get a moment to finish after it has exited.
/// Those that the guard would wait for keep their output until they are done.
int copy_until_exit(std::array<CopiedStream, 2>& streams, pid_t script, posix::Signals& signals,
                    int fifo, BatchSignals& requests) {
  int status = 0;
  bool is_terminated = false;
  std::optional<Instant> leave_at;
  std::optional<posix::LeftoverProcesses> leftovers;
  const auto is_open = [](const CopiedStream& stream) { return stream.pipe.read.valid(); };
  while (!leave_at || (std::ranges::any_of(streams, is_open) && posix::awake_clock() < *leave_at)) {
    pollfd events[] = {{streams[0].pipe.read.get(), POLLIN, 0},
                       {streams[1].pipe.read.get(), POLLIN, 0},
                       {signals.descriptor(), POLLIN, 0},
                       {leave_at ? -1 : fifo, POLLIN, 0}};
    ::poll(events, std::size(events), leave_at ? 50 : -1);
    for (CopiedStream& stream : streams) stream.copy_some();
    if (std::ranges::count(signals.take(), SIGTERM) > 0 && !std::exchange(is_terminated, true))
      streams[1].append_to_file(
          "gpl: the job received SIGTERM, for example at its time limit or from 'gpl cancel'\n");
    if (events[3].revents != 0)
      for (const auto& request : read_signal_requests(fifo)) requests.deliver(request, script);
    requests.reap();
    if (leftovers && !is_terminated && leftovers->should_wait() && leftovers->is_working()) {
      if (const std::string notice = leftovers->take_wait_notice(); !notice.empty())
        gang::report_line(notice);
      leave_at = posix::awake_clock() + posix::LeftoverProcesses::linger;
    }
    if (leave_at || ::waitpid(script, &status, WNOHANG) != script) continue;
    leftovers.emplace(".", "", status == 0, ::getppid());
    constexpr int reads_of_largest_pipe = 16;
    for (CopiedStream& stream : streams)
      for (int left = reads_of_largest_pipe; left > 0 && stream.copy_some();) --left;
    leave_at = posix::awake_clock() + posix::LeftoverProcesses::linger;
  }
  return status;
}

/// Replaces the symbols of sbatch(1), "filename pattern".
std::string expand_file_pattern(std::string_view pattern, const posix::Command& command,
                                const SymbolValues& of_step = {}) {
  return slurm::expand_file_pattern(
      pattern, [&](char symbol) { return value_of_symbol(symbol, command, of_step); });
}

SymbolValues symbols_of_task(const Step& step, std::uint32_t rank, const TaskPlace& place,
                             const posix::Command& here) {
  const std::string number = std::to_string(step.number);
  SymbolValues values = {{'t', std::to_string(rank)},
                         {'n', std::to_string(place.node_in_step)},
                         {'s', number},
                         {'J', batch_job_id(here) + "." + number}};
  if (const auto nodes = batch_nodes(here); place.node > 0 && place.node < nodes.size())
    values['N'] = nodes[place.node];
  return values;
}

}  // namespace

std::string task_input_path(const Step& step, std::uint32_t rank, const TaskPlace& place) {
  if (step.input.empty()) return "";
  if (const auto reader = number_in<std::uint32_t>(step.input); reader && *reader < step.tasks)
    return *reader == rank ? "" : "/dev/null";
  const posix::Command here = posix::command_here({});
  return expand_file_pattern(step.input, here, symbols_of_task(step, rank, place, here));
}

Result<posix::Fd> open_input_file(const std::string& path) {
  if (path.empty()) return posix::Fd();
  posix::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return posix::io_error("--input: cannot read " + printable(path));
  return file;
}

Result<std::array<posix::Fd, 2>> open_task_files(const Step& step, std::uint32_t rank,
                                                 const TaskPlace& place) {
  std::array<posix::Fd, 2> files;
  if (step.output.empty() && step.error.empty()) return files;
  const posix::Command here = posix::command_here({});
  const SymbolValues values = symbols_of_task(step, rank, place, here);
  for (std::size_t i = 0; i < files.size(); ++i) {
    const std::string path =
        expand_file_pattern(i == 0 || step.error.empty() ? step.output : step.error, here, values);
    if (path.empty()) continue;
    files[i] = open_output_file(path, step.appends, here);
    if (!files[i].valid()) return posix::io_error("cannot write " + printable(path));
  }
  return files;
}

Status redirect_to_task_files(const Step& step, const TaskPlace& place) {
  const Result<std::array<posix::Fd, 2>> files = open_task_files(step, 0, place);
  if (!files.ok()) return files.error();
  const Result<posix::Fd> input = open_input_file(task_input_path(step, 0, place));
  if (!input.ok()) return input.error();
  if (input.value().valid()) ::dup2(input.value().get(), STDIN_FILENO);
  if (files.value()[0].valid()) ::dup2(files.value()[0].get(), STDOUT_FILENO);
  if (files.value()[1].valid()) ::dup2(files.value()[1].get(), STDERR_FILENO);
  return success();
}

Result<int> run_with_output_files(const posix::Command& command, const BatchScript& batch,
                                  BatchSignals& requests) {
  std::array<CopiedStream, 2> streams;
  for (std::size_t i = 0; i < streams.size(); ++i) {
    Result<posix::Pipe> pipe = posix::make_pipe();
    if (!pipe.ok()) return pipe.error();
    CopiedStream& stream = streams[i];
    stream.pipe = std::move(pipe).value();
    ::fcntl(stream.pipe.read.get(), F_SETFL, O_NONBLOCK);
    stream.passed_to = i == 0 ? STDOUT_FILENO : STDERR_FILENO;
    stream.path =
        expand_file_pattern(i == 0 || batch.error.empty() ? batch.output : batch.error, command);
    if (Status opened = stream.open(batch.appends, command); !opened.ok()) {
      gang::report_line(opened.error().message);
      return W_EXITCODE(1, 0);
    }
  }
  const Result<posix::Fd> input =
      open_input_file(expand_file_pattern(variable_of(command, input_variable), command));
  if (!input.ok()) {
    streams[1].append_to_file("gpl: " + input.error().message + "\n");
    return input.error();
  }
  const Result<posix::Fd> fifo = open_signal_fifo(command);
  if (!fifo.ok()) {
    streams[1].append_to_file("gpl: " + fifo.error().message + "\n");
    return fifo.error();
  }
  // With two pipes, the order of stdout and stderr lines in a shared file would be lost.
  const bool shares_file = streams[0].path == streams[1].path;
  Result<posix::Signals> signals = posix::Signals::create(
      {SIGCHLD, SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGPIPE});
  if (!signals.ok()) return signals.error();
  const pid_t script = ::fork();
  if (script < 0) return posix::io_error("cannot start the script");
  if (script == 0) {
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    if (input.value().valid()) ::dup2(input.value().get(), STDIN_FILENO);
    // A terminal must reach the script directly.
    if (shares_file || !streams[0].is_standard() || !streams[1].is_standard()) {
      ::dup2(streams[0].pipe.write.get(), STDOUT_FILENO);
      ::dup2(streams[shares_file ? 0 : 1].pipe.write.get(), STDERR_FILENO);
    }
    posix::Command own = command;
    if (is_in_place(own)) export_process_variables(own, "SLURM_JOB_GPUS");
    ::_exit(exec_command(own));
  }
  for (CopiedStream& stream : streams) stream.pipe.write.reset();
  const int status =
      copy_until_exit(streams, script, signals.value(), fifo.value().get(), requests);
  // Under Slurm the script would have seen the error itself, and dependent jobs read these files.
  const bool is_incomplete = std::ranges::any_of(streams, [](const CopiedStream& stream) {
    return !stream.is_standard() && !stream.file.valid();
  });
  return status == 0 && is_incomplete && is_in_place(command) ? W_EXITCODE(1, 0) : status;
}

}  // namespace gpl::slurm
