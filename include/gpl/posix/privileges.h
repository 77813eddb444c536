#pragma once

#include <sys/types.h>

#include <optional>
#include <vector>

#include "gpl/core/confinement.h"

/// The user IDs and capabilities with which the system worker runs jobs under other accounts.
///
/// A *supervisor* of a job has no capabilities. Its effective IDs are the job's, so it can signal
/// and inspect the job. Its real and saved IDs are the worker's, so the job can do neither to it.
namespace gpl::posix {

/// Whether this process handles the files of jobs that have other accounts. See job_files.h.
bool isolates_jobs();
void start_isolating_jobs();

/// Returns true if that process holds the capabilities to change its IDs and to mount.
bool has_privileges(pid_t process);
/// Gives up all capabilities permanently. Call it before the first thread starts.
void drop_privileges();

std::vector<gid_t> supplementary_groups();
/// Returns the IDs and groups of the process that connected this Unix socket.
std::optional<JobAccount> account_at_other_end(int socket);

/// Turns a root process into a supervisor permanently. Refuses root's IDs. Returns false with errno
/// set, and the process must then exit. With `can_mount`, it keeps the capabilities that
/// enter_grafted_namespace needs, until drop_privileges. They give no access to files.
bool become_supervisor(const JobAccount& worker, const JobAccount& job, bool can_mount);
bool is_supervisor();
/// Makes a supervisor an ordinary process of the job's account, and leaves others as they are. Safe
/// between vfork and exec.
bool leave_worker_account();

/// A supervisor accesses files as the worker during its lifetime. It has no effect on others.
class WorkerFileAccess {
 public:
  WorkerFileAccess();
  ~WorkerFileAccess();
  WorkerFileAccess(const WorkerFileAccess&) = delete;
  WorkerFileAccess& operator=(const WorkerFileAccess&) = delete;
};

/// Lets a process of another account reopen this pipe, for example as /dev/stdout.
void share_pipe(int descriptor);

}  // namespace gpl::posix
