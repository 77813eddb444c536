#include "gpl/posix/descendants.h"

#include <sys/prctl.h>
#include <unistd.h>

#include <map>
#include <set>

#include "gpl/core/text.h"
#include "posix/linux/procfs.h"

namespace gpl::posix {
namespace {

std::string children_file(pid_t thread) { return "task/" + std::to_string(thread) + "/children"; }

std::vector<pid_t> listed_children(pid_t pid) {
  std::vector<pid_t> children;
  for (const pid_t thread : pids_in(proc_path(pid, "task"))) {
    const std::string text = read_proc(pid, children_file(thread));
    for (const std::string_view word : split(text, ' '))
      if (const pid_t child = number_in<pid_t>(word).value_or(0); child > 0)
        children.push_back(child);
  }
  return children;
}

bool has_children_files() {
  return ::access(proc_path(::getpid(), children_file(::getpid())).c_str(), R_OK) == 0;
}

/// Maps each parent to its children, for kernels without the children files.
std::map<pid_t, std::vector<pid_t>> all_children() {
  std::map<pid_t, std::vector<pid_t>> children;
  for (const pid_t pid : pids_in("/proc"))
    if (const std::optional<pid_t> parent = parent_of(pid)) children[*parent].push_back(pid);
  return children;
}

/// A process whose first thread has ended is in state Z, although its other threads still run.
bool has_ended(pid_t pid) {
  const std::string status = read_proc(pid, "stat");
  const std::size_t name_end = status.rfind(") ");
  const char state = name_end == std::string::npos ? 'X' : status[name_end + 2];
  return state == 'X' || (state == 'Z' && pids_in(proc_path(pid, "task")).size() < 2);
}

}  // namespace

void adopt_orphans() { ::prctl(PR_SET_CHILD_SUBREAPER, 1); }
void note_reaped(pid_t) {}
bool has_strays() { return false; }
std::optional<Duration> stray_scan_interval() { return std::nullopt; }
std::optional<std::string> stray_mark() { return std::nullopt; }
std::vector<pid_t> strays_of(pid_t, pid_t) { return {}; }

std::vector<pid_t> descendants(bool outside_session, pid_t root) {
  const pid_t self = ::getpid();
  const pid_t session = ::getsid(0);
  std::map<pid_t, std::vector<pid_t>> table;
  if (!has_children_files()) table = all_children();

  std::vector<pid_t> found;
  std::set<pid_t> seen;  // a process shows twice when it was handed to another parent meanwhile
  std::vector<pid_t> pending = {root != 0 ? root : self};
  while (!pending.empty()) {
    const pid_t parent = pending.back();
    pending.pop_back();
    const std::vector<pid_t> children = table.empty() ? listed_children(parent) : table[parent];
    for (const pid_t child : children) {
      if (outside_session && ::getsid(child) == session) continue;
      if (!seen.insert(child).second || has_ended(child)) continue;
      found.push_back(child);
      pending.push_back(child);
    }
  }
  return found;
}

std::vector<pid_t> own_children() {
  return has_children_files() ? listed_children(::getpid()) : all_children()[::getpid()];
}

bool can_see_processes() { return ::access("/proc/self/stat", R_OK) == 0; }

}  // namespace gpl::posix
