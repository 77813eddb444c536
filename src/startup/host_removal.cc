// The part of `gpl init --remove` that runs on a host.
#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/cli/output.h"
#include "gpl/cli/session.h"
#include "gpl/config/job_numbers.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/posix/file.h"
#include "gpl/posix/this_process.h"
#include "gpl/startup/cluster_removal.h"
#include "gpl/startup/enrolment.h"
#include "gpl/startup/private_peer.h"
#include "gpl/startup/worker_install.h"
#include "startup/link_keys.h"
#include "startup/remote_install.h"
#include "startup/worker_process.h"

namespace gpl::startup {
namespace {

/// In the state directory. It has the fingerprint of the key of the cluster that the peer leaves.
constexpr const char* removal_mark = "removal";

bool is_present(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

/// Machines that share the home directory share the key and the binary.
bool shares_home_with_peer(const config::Folders& folders) {
  return !config::other_peers(folders.state).empty();
}

/// One of those machines may also need the binary for the results that it has kept.
bool shares_home_with_unfinished_removal(const config::Folders& folders) {
  const std::filesystem::path own = folders.state;
  std::error_code error;
  for (std::filesystem::directory_iterator each(own.parent_path(), error), end;
       !error && each != end; each.increment(error))
    if (each->path() != own && is_present(each->path() / removal_mark)) return true;
  return false;
}

Status write_removal_mark(const config::Folders& folders) {
  const auto joined = config::read_membership(folders.state).value_or(std::nullopt);
  const std::optional<auth::Key> key =
      joined ? joined->key : config::read_key(folders.configuration).value_or(std::nullopt);
  const Result<posix::Fd> directory = posix::open_folder(folders.state);
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), removal_mark,
                                key ? key->fingerprint() : "", posix::Durability::synced);
}

Status remove_credentials(const config::Folders& folders) {
  const Result<std::string> fingerprint =
      posix::read_file_at(AT_FDCWD, folders.state + "/" + removal_mark, 1024);
  if (!fingerprint.ok()) return success();
  // `gpl init` enrols a host as an administrator or as a machine. Any other person joined by hand.
  const auto joined = config::read_membership(folders.state).value_or(std::nullopt);
  if (joined && joined->key.fingerprint() == fingerprint.value() &&
      (joined->person.empty() || joined->is_admin))
    if (Status removed = remove_membership(folders.state, false); !removed.ok()) return removed;
  const auto key = config::read_key(folders.configuration).value_or(std::nullopt);
  if (!key || key->fingerprint() != fingerprint.value() || shares_home_with_peer(folders))
    return success();
  return posix::remove_tree_at(AT_FDCWD, config::key_file_path(folders.configuration));
}

Status check_no_credentials(const config::Folders& folders) {
  if (is_present(config::membership_path(folders.state)))
    return Error{Code::busy,
                 "your account here is a member of a cluster. To end that, run 'gpl leave' here"};
  const std::string key = config::key_file_path(folders.configuration);
  if (is_present(key) && !shares_home_with_peer(folders))
    return Error{Code::busy,
                 "your account here has the key of a cluster. If you no longer need it, "
                 "delete " +
                     key};
  return success();
}

Status check_no_private_queue(const config::Folders& folders) {
  if (!config::find_private_queue(folders.state) && !config::has_jobs_to_import(folders.state))
    return success();
  return Error{Code::busy,
               "your account has a private queue here, whose results may be the only copy. To get "
               "them, log in and use 'gpl status' and 'gpl get'. To delete them, name this host to "
               "'gpl init --remove --force'"};
}

/// A child peer or an earlier release locks the directory of its running job.
Status check_no_running_jobs(const std::string& state) {
  for (const std::string& path : config::list_jobs_to_import(state))
    if (const auto directory = attempt::AttemptFolder::open(path);
        directory.ok() && !directory.value().try_lock())
      return Error{Code::busy, "a job is in progress here, in " + path};
  return success();
}

/// Returns false if `gpl init` has not copied the binary, or something has replaced the copy.
bool remove_copied_binary() {
  const char* home = std::getenv("HOME");
  if (home == nullptr) return false;
  const std::filesystem::path records = std::filesystem::path(home) / copy_records_directory;
  const std::filesystem::path binary = std::filesystem::path(home) / ".local/bin/gpl";
  std::error_code error;
  const bool is_removed = std::filesystem::equivalent(binary, records / "copied", error) &&
                          ::unlink(binary.c_str()) == 0;
  (void)posix::remove_tree_at(AT_FDCWD, records);
  ::rmdir(records.parent_path().c_str());
  return is_removed;
}

Result<std::string> remove_installation(bool force) {
  const Result<config::Folders> found = cli::own_folders();
  if (!found.ok()) return found.error();
  const config::Folders& folders = found.value();
  if (config::is_system_state(folders.state))
    return Error{Code::denied, "the system worker is removed with its package"};
  if (config::has_cluster_peer(folders.state) ||
      (listening_peer(folders.state) > 0 && !config::is_private_queue(folders.state)))
    return Error{Code::busy, "your account still has a worker here"};
  Status step = remove_worker_service();  // It would create a new cluster at the next boot.
  if (step.ok()) step = remove_credentials(folders);
  if (step.ok() && !shares_home_with_peer(folders)) step = revoke_all_link_keys();
  if (step.ok()) step = check_no_credentials(folders);
  if (step.ok()) step = force ? end_private_queue(folders) : check_no_private_queue(folders);
  if (step.ok()) step = check_no_running_jobs(folders.state);
  if (!step.ok()) return step.error();
  const Status restored = restore_lingering(folders.state);
  if (step = posix::remove_tree_at(AT_FDCWD, folders.state); !step.ok()) return step.error();
  const std::string removed =
      (restored.ok() ? "" : "lingering stays on (" + restored.error().message + "); ") +
      "deleted " + folders.state;
  if (shares_home_with_peer(folders) || shares_home_with_unfinished_removal(folders))
    return removed + ". Another machine with this home directory still uses the binary";
  ::rmdir(std::filesystem::path(folders.state).parent_path().c_str());
  ::rmdir(folders.configuration.c_str());
  const std::string program = posix::started_as();
  return removed + (remove_copied_binary()
                        ? " and ~/.local/bin/gpl"
                        : ". 'gpl init' did not install " + program + ", so that remains");
}

}  // namespace

int prepare_removal_of_this_host() {
  const Result<config::Folders> folders = cli::own_folders();
  const Status written = folders.ok() ? write_removal_mark(folders.value()) : folders.error();
  return written.ok() ? 0 : cli::complain_of(written.error(), 1);
}

int remove_from_this_host(bool force) {
  const Result<std::string> report = remove_installation(force);
  return report.ok() ? cli::print(report.value() + "\n") : cli::complain_of(report.error(), 1);
}

}  // namespace gpl::startup
