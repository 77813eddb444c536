#include "gpl/posix/leftover_processes.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <iterator>
#include <ranges>
#include <system_error>
#include <utility>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"

namespace gpl::posix {
namespace {

// These keep one poll short, however many processes a job leaves.
constexpr std::size_t max_inspected_processes = 256;
constexpr std::size_t max_inspected_descriptors = 256;
// A long window smooths the bursts of a monitor.
constexpr Duration later_window = seconds(5);
// A program that feeds a GPU uses some CPU time. An idle server only keeps its context.
constexpr Duration max_gpu_pause = seconds(60);

/// A compute context maps these devices. A monitor such as nvidia-smi only opens them.
bool has_gpu_context(pid_t pid) {
  const std::string map = memory_map_of(pid);
  return map.contains("/dev/nvidia-uvm") || map.contains("/dev/kfd") ||
         map.contains("/dev/dri/renderD");
}

bool is_half_written(const OpenFiles::Written& file, bool is_stdout) {
  constexpr off_t tail_bytes = 4096;
  const Fd opened(::open(file.path.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  const off_t size = ::lseek(opened.get(), 0, SEEK_END);
  if (size < 0 || file.is_stderr) return false;
  // A redirected stream is empty until the first line. Another file's data may be in a buffer.
  if (size == 0) return !is_stdout && !to_lower(file.path).ends_with("lock");
  ::lseek(opened.get(), std::max(size, tail_bytes) - tail_bytes, SEEK_SET);
  const std::string tail = read_bytes(opened.get(), tail_bytes).value_or("");
  return !tail.ends_with('\n') || tail.contains('\0');
}

}  // namespace

LeftoverProcesses::LeftoverProcesses(std::string directory, const std::string& root,
                                     bool has_succeeded, pid_t ancestor)
    : directory_(std::move(directory)),
      root_(root.empty() ? directory_ : root),
      has_succeeded_(has_succeeded),
      ancestor_(ancestor),
      window_at_(awake_clock()),
      computed_at_(window_at_),
      idle_since_(window_at_),
      active_at_(window_at_),
      wrote_at_(window_at_) {
  for (std::string* path : {&directory_, &root_}) {
    std::error_code error;
    if (const auto real = std::filesystem::weakly_canonical(*path, error); !error) *path = real;
    if (!path->ends_with('/')) *path += '/';
  }
}

bool LeftoverProcesses::should_wait() {
  const Instant now = awake_clock();
  std::map<pid_t, Process> current = inspect_all();
  // If open files cannot be listed, any process may be writing a result.
  bool holds_result = !check_inspection_tools().ok();
  for (const auto& [pid, process] : current) {
    const auto before = processes_.find(pid);
    const bool is_new = before == processes_.end();
    const bool wrote = !is_new && process.written != before->second.written;
    if (is_new || wrote || process.cpu_ms != before->second.cpu_ms) active_at_ = now;
    if (wrote && process.is_writer) wrote_at_ = now;
    holds_result = holds_result || process.holds_result;
  }
  // The writer's parent still has to exit, and may first rename the file.
  if (std::exchange(held_result_, holds_result) && !holds_result) wrote_at_ = now;
  has_slept_ |= std::ranges::none_of(std::views::values(current), &Process::is_runnable);
  // A process that keeps forking and exiting can slip through one inspection.
  if (!current.empty()) processes_ = std::move(current);
  if (window_start_.empty()) window_start_ = processes_;
  if (has_succeeded_ && now - window_at_ >= window_) measure_work(now);
  if (is_working()) idle_since_ = wrote_at_ = now;
  if (now - idle_since_ >= max_wait) return false;
  return now - wrote_at_ < linger || (holds_result && now - active_at_ < max_stall);
}

void LeftoverProcesses::measure_work(Instant now) {
  std::int64_t total_ms = 0;
  std::vector<pid_t> active;
  // The time of a process that has ended is part of its parent's, unless it was an orphan.
  for (const auto& [pid, before] : window_start_)
    if (!processes_.contains(pid) && processes_.contains(before.parent))
      total_ms -= static_cast<std::int64_t>(before.cpu_ms);
  for (const auto& [pid, process] : processes_) {
    const std::uint64_t before = window_start_.contains(pid) ? window_start_[pid].cpu_ms : 0;
    if (process.cpu_ms <= before && !process.is_runnable) continue;
    total_ms += static_cast<std::int64_t>(std::max(process.cpu_ms, before) - before);
    active.push_back(pid);
  }
  const std::int64_t elapsed_ms = (now - std::exchange(window_at_, now)).count_ms;
  if (100 * total_ms > elapsed_ms) computed_at_ = now;
  workers_.clear();
  // On an overloaded machine, a busy process gets less than a tenth of a core.
  if (!std::exchange(has_slept_, false) || 10 * total_ms > elapsed_ms)
    workers_ = std::move(active);
  else if (now - computed_at_ < max_gpu_pause)
    std::ranges::copy_if(std::views::keys(processes_), std::back_inserter(workers_),
                         has_gpu_context);
  window_start_ = processes_;
  window_ = later_window;
}

std::string LeftoverProcesses::format_names(const std::vector<pid_t>& pids) const {
  constexpr std::size_t max_named = 3;
  std::vector<std::string> names;
  for (const pid_t pid : pids | std::views::take(max_named))
    names.push_back(std::format("{} (pid {})", in_quotes(processes_.at(pid).name), pid));
  if (pids.size() > max_named) names.push_back(std::format("{} more", pids.size() - max_named));
  return in_words(names);
}

std::string LeftoverProcesses::take_wait_notice() {
  if (!is_working() || std::exchange(has_announced_, true)) return "";
  return std::format("the command has exited. Waiting for {}, which {} still working",
                     format_names(workers_), workers_.size() == 1 ? "is" : "are");
}

void LeftoverProcesses::note_kill() {
  if (std::map<pid_t, Process> current = inspect_all(); !current.empty())
    processes_ = std::move(current);
}

std::string LeftoverProcesses::half_written_file() const {
  for (const Process& process : std::views::values(processes_))
    for (const OpenFiles::Written& file : process.outputs)
      // Daemons keep their state in hidden directories.
      if (file.path.find("/.", root_.size() - 1) == std::string::npos &&
          is_half_written(file, file.path == process.stdout_path))
        return relative(file.path);
  return "";
}

bool LeftoverProcesses::has_lost_work() const {
  return has_succeeded_ && (is_working() || !half_written_file().empty());
}

std::string LeftoverProcesses::format_kill_notice() const {
  if (const Status usable = check_inspection_tools(); !usable.ok())
    return "killed the command's background processes. Output files may be incomplete, because " +
           usable.error().message;
  if (processes_.empty()) return "";
  std::vector<pid_t> all;
  std::ranges::copy(std::views::keys(processes_), std::back_inserter(all));
  std::ranges::stable_partition(all,
                                [&](pid_t pid) { return !processes_.at(pid).outputs.empty(); });
  std::string open_file;
  if (const std::string file = half_written_file(); !file.empty())
    open_file = ". Output file " + in_quotes(file) + " was still open and is incomplete";
  else if (const auto& outputs = processes_.at(all.front()).outputs; !outputs.empty())
    open_file = ". Output file " + in_quotes(relative(outputs.front().path)) + " was still open";
  return std::format(
      "killed {}, which {} still {} after the command exited{}. Make the command wait for its "
      "background processes, or stop them",
      format_names(all), all.size() == 1 ? "was" : "were", is_working() ? "working" : "running",
      open_file);
}

std::string LeftoverProcesses::relative(const std::string& path) const {
  return std::filesystem::path(path).lexically_relative(directory_);
}

std::map<pid_t, LeftoverProcesses::Process> LeftoverProcesses::inspect_all() const {
  std::map<pid_t, Process> all;
  for (const pid_t pid : descendants(false, ancestor_)) {
    const std::optional<ProcessStatus> status = process_status(pid);
    if (!status) continue;
    Process process;
    process.name = status->name;
    process.parent = status->parent;
    process.is_runnable = status->is_runnable;
    process.cpu_ms = status->cpu_ms + status->children_cpu_ms;
    if (all.size() < max_inspected_processes) {
      process.written = bytes_written_by(pid);
      inspect_files(pid, process);
    }
    all.emplace(pid, std::move(process));
  }
  return all;
}

void LeftoverProcesses::inspect_files(pid_t pid, Process& process) const {
  const OpenFiles files = open_files_of(pid, max_inspected_descriptors);
  if (!files.written.empty()) process.stdout_path = descriptor_path(pid, STDOUT_FILENO);
  process.is_writer = files.reads_pipe || !files.written.empty();
  for (const OpenFiles::Written& file : files.written) {
    process.written += file.size_bytes;
    if (!file.path.starts_with(root_)) continue;
    process.outputs.push_back(file);
    // A daemon keeps its log open for as long as it lives.
    process.holds_result = process.holds_result || !file.is_stderr;
  }
}

}  // namespace gpl::posix
