#include "gpl/posix/descendants.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <map>
#include <set>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/random.h"
#include "posix/portable/process_list.h"

namespace gpl::posix {
namespace {

/// A session's ID can be reused once it is empty. A session that was not seen for this long is
/// forgotten, so that an unrelated process is not mistaken for a stray.
constexpr Duration session_lifetime = seconds(10);
constexpr Duration listing_pause = milliseconds(250);

struct StrayTracking {
  pid_t owner = 0;                    ///< a forked child inherits no strays
  std::map<pid_t, Instant> sessions;  ///< with the time at which each was last seen
  Instant scanned_at;
  std::vector<pid_t> found;
  Instant since;
  std::uint64_t salt = 0;  ///< makes marks unique; forks share it
};
thread_local StrayTracking stray_tracking;

std::string mark_value(pid_t supervisor) {
  return std::to_string(supervisor) + "-" + hex(stray_tracking.salt);
}

std::vector<ListedProcess> list_with_mark_of(pid_t supervisor) {
  return list_processes({stray_variable + ("=" + mark_value(supervisor)), stray_tracking.since});
}

/// Returns the processes that are marked, below `root` or in `sessions`, and those that descend
/// from them or are in a session that one of them leads. `sessions` becomes the set of such
/// sessions that have members.
std::vector<pid_t> find_family(const std::vector<ListedProcess>& all, pid_t root,
                               std::set<pid_t>& sessions, pid_t skipped_session) {
  std::map<pid_t, pid_t> session_of;
  std::map<pid_t, std::vector<pid_t>> below;  // the children and session members of a process
  std::vector<pid_t> marked;
  for (const auto& [pid, parent, is_marked] : all) {
    const pid_t session = ::getsid(pid);
    if (pid <= 1 || pid == root || session < 0 || session == skipped_session) continue;
    session_of[pid] = session;
    if (is_marked) marked.push_back(pid);
    below[parent].push_back(pid);
    if (session != root) below[session].push_back(pid);
  }
  std::vector<pid_t> found;
  std::set<pid_t> seen;
  const auto add = [&](pid_t pid) {
    if (seen.insert(pid).second) found.push_back(pid);
  };
  if (root > 0) std::ranges::for_each(below[root], add);
  for (const auto& [pid, session] : session_of)
    if (sessions.contains(session)) add(pid);
  std::ranges::for_each(marked, add);
  std::set<pid_t> live;
  for (std::size_t next = 0; next < found.size();) {
    const pid_t pid = found[next++];
    if (session_of[pid] == pid || sessions.contains(session_of[pid])) live.insert(session_of[pid]);
    std::ranges::for_each(below[pid], add);
  }
  sessions = std::move(live);
  return found;
}

void forget_old_sessions() {
  std::erase_if(stray_tracking.sessions,
                [](const auto& each) { return awake_clock() - each.second > session_lifetime; });
}

bool has_tracked_group() {
  forget_old_sessions();
  bool found = false;
  for (auto& [session, seen_at] : stray_tracking.sessions)
    if (::kill(-session, 0) == 0) {
      seen_at = awake_clock();
      found = true;
    }
  return found;
}

}  // namespace

void adopt_orphans() {
  if (stray_tracking.owner == ::getpid()) return;
  const std::uint64_t salt = stray_tracking.salt != 0 ? stray_tracking.salt : some_number();
  stray_tracking = {::getpid(), {}, {}, {}, wall_clock(), salt};
}

std::optional<std::string> stray_mark() { return mark_value(::getpid()); }

void note_reaped(pid_t child) { stray_tracking.sessions[child] = awake_clock(); }

bool has_strays() {
  if (awake_clock() - stray_tracking.scanned_at < listing_pause) {
    if (std::ranges::any_of(stray_tracking.found, [](pid_t pid) { return ::kill(pid, 0) == 0; }))
      return true;
    // Whatever this misses is found by a later scan.
    if (is_listing_slow() && stray_tracking.found.empty() && !has_tracked_group()) return false;
  }
  // A listing misses a process that forks and exits meanwhile, so an empty one is repeated.
  if (has_tracked_group() || !is_listing_slow()) {
    std::map<pid_t, Instant> sessions = stray_tracking.sessions;
    if (!descendants(false).empty()) return true;
    stray_tracking.sessions = std::move(sessions);
  }
  // Sessions remain after an empty result only if the listing failed.
  return !descendants(false).empty() || has_tracked_group();
}

std::optional<Duration> stray_scan_interval() { return seconds(is_listing_slow() ? 2 : 1); }

std::vector<pid_t> strays_of(pid_t supervisor, pid_t session) {
  std::set<pid_t> sessions;
  if (session > 1) sessions.insert(session);
  return find_family(list_with_mark_of(supervisor), -1, sessions, ::getsid(0));
}

std::vector<pid_t> descendants(bool outside_session, pid_t root) {
  const pid_t skipped_session = outside_session ? ::getsid(0) : -1;
  std::set<pid_t> sessions;
  if (root != 0 || stray_tracking.owner != ::getpid())
    return find_family(list_processes(), root != 0 ? root : ::getpid(), sessions, skipped_session);
  const std::vector<ListedProcess> all = list_with_mark_of(::getpid());
  stray_tracking.scanned_at = awake_clock();
  if (all.empty()) return {};
  forget_old_sessions();
  for (const auto& each : stray_tracking.sessions) sessions.insert(each.first);
  std::vector<pid_t> found = find_family(all, ::getpid(), sessions, skipped_session);
  stray_tracking.sessions.clear();
  for (const pid_t session : sessions) stray_tracking.sessions[session] = awake_clock();
  stray_tracking.found = found;
  return found;
}

bool can_see_processes() { return !list_processes().empty(); }

}  // namespace gpl::posix
