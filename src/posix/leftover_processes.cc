#include "gpl/posix/leftover_processes.h"

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/process_info.h"

namespace gpl::posix {
namespace {

// These keep one poll short, however many processes a job leaves.
constexpr std::size_t max_inspected_processes = 256;
constexpr std::size_t max_inspected_descriptors = 256;

}  // namespace

LeftoverProcesses::LeftoverProcesses(std::string directory, const std::string& root)
    : directory_(std::move(directory)),
      root_(root.empty() ? directory_ : root),
      started_at_(awake_clock()),
      active_at_(started_at_),
      wrote_at_(started_at_) {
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
  // A process that keeps forking and exiting can slip through one inspection.
  if (!current.empty()) processes_ = std::move(current);
  if (now - started_at_ >= max_wait) return false;
  return now - wrote_at_ < linger || (holds_result && now - active_at_ < max_stall);
}

std::string LeftoverProcesses::format_kill_notice() {
  constexpr std::size_t max_named = 3;
  if (const Status usable = check_inspection_tools(); !usable.ok())
    return "killed the command's background processes. Output files may be incomplete, because " +
           usable.error().message;
  if (std::map<pid_t, Process> current = inspect_all(); !current.empty())
    processes_ = std::move(current);
  if (processes_.empty()) return "";
  std::vector<std::pair<pid_t, Process>> all(processes_.begin(), processes_.end());
  std::stable_partition(all.begin(), all.end(),
                        [](const auto& each) { return !each.second.output_file.empty(); });
  std::vector<std::string> names;
  for (std::size_t i = 0; i < std::min(all.size(), max_named); ++i)
    names.push_back(in_quotes(all[i].second.name) + " (pid " + std::to_string(all[i].first) + ")");
  if (all.size() > max_named) names.push_back(std::to_string(all.size() - max_named) + " more");
  std::string notice = "killed " + in_words(names) + ", which " +
                       (all.size() == 1 ? "was" : "were") +
                       " still running after the command exited";
  if (const std::string& file = all.front().second.output_file; !file.empty())
    notice += ". Output file " + in_quotes(file) + " was still open and may be incomplete";
  return notice + ". Make the command wait for its background processes, or stop them";
}

std::map<pid_t, LeftoverProcesses::Process> LeftoverProcesses::inspect_all() const {
  std::map<pid_t, Process> all;
  for (const pid_t pid : descendants(false)) {
    const std::optional<ProcessStatus> status = process_status(pid);
    if (!status) continue;
    Process process;
    process.name = status->name;
    process.cpu_ms = status->cpu_ms;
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
  process.is_writer = files.reads_pipe || !files.written.empty();
  for (const OpenFiles::Written& file : files.written) {
    process.written += file.size_bytes;
    if (!file.path.starts_with(root_) || process.holds_result) continue;
    process.output_file = std::filesystem::path(file.path).lexically_relative(directory_);
    // A daemon keeps its log open for as long as it lives.
    process.holds_result = !file.is_stderr;
  }
}

}  // namespace gpl::posix
