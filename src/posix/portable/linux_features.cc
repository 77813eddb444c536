#include "gpl/posix/descendants.h"

#include <cerrno>
#include "gpl/posix/file_events.h"
#include "gpl/posix/file_holders.h"
#include "gpl/posix/job_cgroup.h"
#include "gpl/posix/job_mounts.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/open_watch.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_activity.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/process_usage.h"
#include "gpl/posix/write_notices.h"

// These features have no POSIX equivalent. They report themselves as unavailable, as they do on a
// Linux system that denies them.
namespace gpl::posix {

bool enter_mount_namespace() { return false; }
bool can_create_mounts() { return false; }
bool shares_surroundings(pid_t) { return true; }
bool enter_grafted_namespace(pid_t, const DirectoryGraft&) {
  errno = ENOSYS;
  return false;
}
Status check_view_support() { return Error{Code::unsupported, "mount namespaces need Linux"}; }
bool keeps_root_on_entry() { return false; }
bool bind_mount(const std::string&, const std::string&) { return false; }
void mount_read_only(const std::string&) {}
bool mount_overlay(const std::string&, const char*, const char*) { return false; }
bool is_opaque_directory(int) { return false; }
bool make_whiteout(const std::string&) { return false; }
bool hide_device_nodes(const std::vector<std::string>&, const std::vector<std::string>&) {
  return false;
}

Result<JobMounts> JobMounts::enter(const std::string&, const JobAccount&, const JobAccount&) {
  return check_view_support().error();
}
Status JobMounts::add(const JobMount&) { return check_view_support(); }
pid_t JobMounts::remove(const std::string&) { return -1; }
Status JobMounts::add_account_entries() const { return check_view_support(); }
Result<Fd> JobMounts::watch_account_entries() { return check_view_support().error(); }

bool has_privileges(pid_t) { return false; }
void drop_privileges() {}
std::optional<JobAccount> account_at_other_end(int) { return std::nullopt; }
bool become_supervisor(const JobAccount&, const JobAccount&, bool) { return false; }
bool is_supervisor() { return false; }
bool leave_worker_account() { return true; }

void enter_supervisor_cgroup(const JobAccount&) {}
std::optional<std::string> prepare_delegated_cgroup() { return std::nullopt; }
std::unique_ptr<JobCgroup> JobCgroup::create(const std::string&, const ResourceLimits&, int) {
  return nullptr;
}
JobCgroup::~JobCgroup() = default;
std::optional<LimitExceeded> JobCgroup::exceeded() const { return std::nullopt; }

std::vector<pid_t> descendants_holding(int, const std::string&, pid_t) { return {}; }
std::uint64_t bytes_stored_by(pid_t) { return 0; }
std::string executable_link_of(pid_t) { return ""; }
Fd watch_exit(pid_t) { return {}; }
std::optional<bool> has_died_of_signal(int) { return std::nullopt; }
std::optional<bool> is_open_for_writing(int, const std::string&) { return std::nullopt; }
std::vector<pid_t> own_children() { return {}; }

OomScore::OomScore() = default;
void OomScore::raise() const {}
void OomScore::set(int) const {}
void set_first_oom_victims(const std::vector<pid_t>&, bool) {}

Fd open_file_events() { return {}; }
int watch_file_events(int, int) { return -1; }
void unwatch_file_events(int, int) {}
std::vector<FileEvent> take_file_events(int) { return {}; }

bool block_opens(int, int) { return false; }
void unblock_opens(int) {}
WaitingOpen waiting_open(int) { return WaitingOpen::none; }
std::vector<int> waiting_open_flags(const std::vector<pid_t>&) { return {}; }
int watch_uses(int, int) { return -1; }
std::vector<UseEvent> take_uses(int) { return {}; }

Fd open_write_notices() { return {}; }
void take_write_notices(int, const std::function<void(int)>&) {}
void start_write_notices(const Pipe&, pid_t) {}
void switch_write_notices(int, int, bool) {}

}  // namespace gpl::posix
