#include "gpl/posix/process_info.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/process_usage.h"
#include "posix/portable/lsof.h"
#include "posix/portable/process_list.h"
#include "posix/portable/utility.h"

// POSIX has no call that lists or inspects processes, so this file runs ps and lsof.
namespace gpl::posix {
namespace {

struct PsRow {
  ProcessStatus status;
  std::string first_argument;
  std::uint64_t resident_bytes = 0;
  bool is_marked = false;
  std::string line;
};

/// The last output of ps. It also answers the queries about each process that follow a listing.
struct PsTable {
  std::map<pid_t, PsRow> rows;
  Instant read_at;
};
thread_local PsTable ps_table;

/// Parses "[[DAYS-]HOURS:]MINUTES:SECONDS[.FRACTION]", ignoring the fraction.
std::uint64_t parse_ps_time_ms(std::string_view text) {
  const std::vector<std::string_view> halves = split(text.substr(0, text.find('.')), '-');
  if (halves.empty()) return 0;
  std::uint64_t total = 0;
  for (const std::string_view part : split(halves.back(), ':'))
    total = total * 60 + number_in<std::uint64_t>(part).value_or(0);
  if (halves.size() > 1) total += number_in<std::uint64_t>(halves.front()).value_or(0) * 86400;
  return total * 1000;
}

/// The option e, which appends the environment, and the columns state and rss come from BSD.
void run_ps(std::string_view mark = {}) {
  const std::string text = read_utility({"ps", "axeww", "-o", "pid=", "-o", "ppid=", "-o",
                                         "state=", "-o", "rss=", "-o", "time=", "-o", "args="});
  ps_table = {{}, awake_clock()};
  for (const std::string_view line : split(text, '\n')) {
    std::vector<std::string_view> columns = split(line, ' ');
    std::erase(columns, "");
    if (columns.size() < 6 || columns[2].starts_with('Z')) continue;
    const auto pid = number_in<pid_t>(columns[0]);
    const auto parent = number_in<pid_t>(columns[1]);
    if (!pid || !parent) continue;
    const std::string first(columns[5]);
    ps_table.rows[*pid] = {
        {*pid, *parent, first.substr(first.rfind('/') + 1, 15), parse_ps_time_ms(columns[4]), 0},
        first,
        number_in<std::uint64_t>(columns[3]).value_or(0) * 1024,
        std::ranges::count(columns, mark) > 0,
        std::string(line)};
  }
}

const PsRow* find_ps_row(pid_t pid) {
  if (awake_clock() - ps_table.read_at > milliseconds(100) || !ps_table.rows.contains(pid))
    run_ps();
  const auto row = ps_table.rows.find(pid);
  return row == ps_table.rows.end() ? nullptr : &row->second;
}

/// The last output of lsof. It answers the queries that follow one listing of the processes.
struct LsofTable {
  std::map<pid_t, std::vector<LsofFile>> files;
  std::optional<Instant> read_at;
};
thread_local LsofTable lsof_table;

const std::vector<LsofFile>& lsof_files_of(pid_t pid) {
  if (!lsof_table.read_at || awake_clock() - *lsof_table.read_at > seconds(1)) {
    lsof_table = {};
    for (LsofFile& file : run_lsof({"-u", std::to_string(::geteuid()), "-d", "cwd,0-9999999"}))
      lsof_table.files[file.pid].push_back(std::move(file));
    lsof_table.read_at = awake_clock();
  }
  return lsof_table.files[pid];
}

std::string lsof_name_of(pid_t pid, const std::string& descriptor) {
  const std::vector<LsofFile>& files = lsof_files_of(pid);
  const auto found = std::ranges::find(files, descriptor, &LsofFile::descriptor);
  return found != files.end() ? found->name : "";
}

/// ps joins the arguments and variables with spaces, which they may also contain.
Error cannot_inspect() { return {Code::unsupported, "this build cannot inspect other processes"}; }

}  // namespace

std::vector<ListedProcess> list_processes(const ProcessMark& mark) {
  run_ps(mark.variable);
  lsof_table = {};
  std::vector<ListedProcess> all;
  all.reserve(ps_table.rows.size());
  for (const auto& [pid, row] : ps_table.rows)
    all.push_back({pid, row.status.parent, row.is_marked});
  return all;
}

bool is_listing_slow() { return true; }

std::optional<ProcessStatus> process_status(pid_t pid) {
  const PsRow* row = find_ps_row(pid);
  return row != nullptr ? std::optional(row->status) : std::nullopt;
}

std::string process_first_argument(pid_t pid) {
  const PsRow* row = find_ps_row(pid);
  return row != nullptr ? row->first_argument : "";
}

std::string process_program(pid_t pid) { return process_first_argument(pid); }

ProcessUsage measure_usage(const std::vector<pid_t>& processes, std::uint64_t) {
  ProcessUsage usage;
  for (const pid_t pid : processes)
    if (const PsRow* row = find_ps_row(pid)) {
      usage.memory_bytes += row->resident_bytes;
      ++usage.threads;
    }
  return usage;
}

Status check_inspection_tools() {
  for (const char* name : {"ps", "lsof"})
    if (!has_utility(name))
      return Error{Code::unsupported, std::string("the portable build of gpl needs ") + name +
                                          " to inspect processes and ports. Install " + name};
  return success();
}

std::optional<std::vector<pid_t>> inspectable_processes() {
  std::vector<pid_t> pids;
  for (const ListedProcess& process : list_processes()) pids.push_back(process.pid);
  if (pids.empty() || lsof_files_of(::getpid()).empty()) return std::nullopt;
  return pids;
}

std::vector<std::string> searchable_environment(pid_t pid) {
  const auto row = ps_table.rows.find(pid);
  if (row == ps_table.rows.end()) return {};
  const std::vector<std::string_view> parts = split(row->second.line, ' ');
  return {parts.begin(), parts.end()};
}

Result<std::vector<std::string>> process_arguments(pid_t) { return cannot_inspect(); }
Result<std::vector<std::string>> process_environment(pid_t) { return cannot_inspect(); }
std::string process_directory(pid_t pid) { return lsof_name_of(pid, "cwd"); }

std::string descriptor_path(pid_t pid, int descriptor) {
  return lsof_name_of(pid, std::to_string(descriptor));
}

OpenFiles open_files_of(pid_t pid, std::size_t, const std::string& prefix) {
  OpenFiles files;
  const std::string log = descriptor_path(pid, STDERR_FILENO);
  for (const LsofFile& file : lsof_files_of(pid)) {
    if (file.descriptor == "0") files.reads_pipe = file.type == "FIFO" || file.type == "PIPE";
    if (file.is_writable && file.type.ends_with("REG") && !file.is_unlinked &&
        file.name.starts_with(prefix))
      files.written.push_back({file.name, file.size_bytes, file.name == log});
  }
  return files;
}

std::uint64_t bytes_written_by(pid_t) { return 0; }
std::uint64_t mapped_file_bytes(pid_t) { return 0; }
std::string memory_map_of(pid_t) { return ""; }

bool handles_signal(pid_t pid, int number) {
  const std::string mask = read_utility({"ps", "-o", "caught=", "-p", std::to_string(pid)});
  return number > 0 && number <= 64 &&
         ((std::strtoull(mask.c_str(), nullptr, 16) >> static_cast<unsigned>(number - 1)) & 1U) !=
             0;
}

}  // namespace gpl::posix
