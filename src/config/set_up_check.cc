#include "gpl/config/set_up_check.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>
#include <filesystem>
#include <limits>
#include <optional>
#include <system_error>

#include "gpl/auth/key.h"
#include "gpl/config/configuration.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_limits.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/process_info.h"

namespace gpl::config {
namespace {

using Level = Finding::Level;

constexpr std::uint64_t least_free_bytes = std::uint64_t{100} * 1024 * 1024;
constexpr std::uint64_t fewest_open_files = 1024;
/// 2024-01-01T00:00:00Z. gpl is younger: a clock that says less was never set.
constexpr Instant no_earlier{1'704'067'200'000};

constexpr const char* system_configuration = "/etc/gpl/gpl.toml";

/// The path, or the folder above it that is there.
std::string nearest_there(std::string path) {
  while (!path.empty() && path != "/" && ::access(path.c_str(), F_OK) != 0) {
    const std::size_t slash = path.rfind('/');
    if (slash == std::string::npos) return ".";
    path.resize(slash);
  }
  return path.empty() ? "/" : path;
}

/// "" when a file can be made in the folder, else why not.
std::string obstacle_to_write(const std::string& folder) {
  const std::string path = folder + "/.doctor." + std::to_string(::getpid());
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file < 0) return posix::errno_text(errno);
  ::close(file);
  ::unlink(path.c_str());
  return "";
}

std::uint64_t limit_as_number(rlim_t limit) {
  return limit == RLIM_INFINITY ? std::numeric_limits<std::uint64_t>::max() : limit;
}

Finding judge_locked_memory(rlim_t limit_bytes, const probe::SystemRoot& machine) {
  if (limit_bytes == RLIM_INFINITY) return {Level::ok, "locked memory", "no limit"};
  const std::string text = "at most " + format_memory_size(limit_bytes);
  if (!machine.is_folder("/dev/infiniband")) return {Level::ok, "locked memory", text};
  return {
      Level::warn, "locked memory",
      text +
          ", but NCCL and MPI need an unlimited amount for InfiniBand. Raise the hard limit with "
          "memlock in limits.conf(5) or LimitMEMLOCK= in systemd.exec(5), and restart the "
          "worker"};
}

std::string date_of(Instant at) {
  const std::time_t seconds = at.since_epoch_ms / 1000;
  std::tm parts = {};
  char text[64];
  if (::gmtime_r(&seconds, &parts) == nullptr) return "an invalid time";
  return std::string(text, std::strftime(text, sizeof text, "%Y-%m-%d %H:%M UTC", &parts));
}

Finding check_system_configuration() {
  const bool is_closed = ::access(system_configuration, R_OK) != 0 && errno == EACCES;
  Finding found = is_closed ? Finding{Level::ok, "configuration", system_configuration}
                            : check_configuration(system_configuration);
  found.text.insert(0, "system worker: ");
  return found;
}

}  // namespace

Finding check_configuration(const std::string& path) {
  if (::access(path.c_str(), F_OK) != 0 && errno == ENOENT)
    return {Level::ok, "configuration", path + " does not exist, so the defaults apply"};
  const Result<Configuration> read = read_configuration(path);
  if (!read.ok()) return {Level::fail, "configuration", read.error().message};
  return {Level::ok, "configuration", path};
}

Finding check_key(const std::string& configuration) {
  const std::string path = key_file_path(configuration);
  const Result<std::optional<auth::Key>> key = read_key(configuration);
  if (!key.ok()) return {Level::fail, "key", key.error().message};
  if (!key.value())
    return {Level::ok, "key",
            path + " does not exist, so this machine is not in a multi-machine cluster"};
  struct stat status {};
  (void)::stat(path.c_str(), &status);
  // Nobody but its owner has any right to it, or it had been refused.
  const unsigned mode = (status.st_mode >> 6U & 7U) * 100;
  return {Level::ok, "key", path + ", mode " + std::to_string(mode)};
}

Finding check_state_folder(const std::string& path) {
  const std::string there = nearest_there(path);
  const std::optional<posix::FileSystemKind> kind = posix::file_system_kind(there);
  if (!kind)
    return {Level::fail, "state", "cannot access " + there + ": " + posix::errno_text(errno)};
  const bool remote = kind == posix::FileSystemKind::network;
  if (there != path && ::access(there.c_str(), W_OK | X_OK) != 0)
    return {Level::fail, "state",
            "cannot create " + path + ": " + there + " is not writable by this user"};
  if (there == path) {
    if (const std::string why = obstacle_to_write(path); !why.empty())
      return {Level::fail, "state",
              "cannot write to " + path + ": " + why + ". Check its owner and mount options"};
  }
  if (remote)
    return {Level::warn, "state",
            path +
                " is on a network file system. If that is slow or hangs, the peer stalls. Set "
                "XDG_STATE_HOME to a local directory"};
  return {Level::ok, "state", there == path ? path : path + " does not exist yet"};
}

Finding judge_disk(const std::string& path, std::uint64_t free_bytes, std::uint64_t total_bytes) {
  const std::string room = format_memory_size(free_bytes) + " of " +
                           format_memory_size(total_bytes) + " free at " + path;
  if (free_bytes < least_free_bytes)
    return {Level::fail, "disk",
            room +
                ". New jobs are refused when the disk is full. Free some space: 'gpl forget all' "
                "deletes the output files of ended jobs, and with --everything also their logs and "
                "input files. 'gpl data' shows the rest, such as the homes of job accounts"};
  // Of a large disk a twentieth may be plenty, but it is filling.
  if (free_bytes < total_bytes / 20)
    return {Level::warn, "disk", room + ", less than 5%. Free some space before the disk is full"};
  return {Level::ok, "disk", room};
}

Finding check_disk(const std::string& path) {
  const std::string there = nearest_there(path);
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(there, error);
  if (error)
    return {Level::fail, "disk",
            "cannot access " + there + ": " + posix::errno_text(error.value())};
  return judge_disk(there, space.available, space.capacity);
}

Finding judge_clock(Instant now) {
  if (now < no_earlier)
    return {Level::fail, "clock",
            "the clock shows " + date_of(now) + ", which is in the past. Set it " +
                (posix::is_macos() ? "in System Settings" : "with 'timedatectl set-ntp true'")};
  return {Level::ok, "clock", date_of(now)};
}

Finding judge_open_files(std::uint64_t limit) {
  if (limit == std::numeric_limits<std::uint64_t>::max())
    return {Level::ok, "open files", "no limit"};
  const std::string text = "at most " + std::to_string(limit);
  if (limit < fewest_open_files)
    return {Level::warn, "open files",
            text +
                ", which is too few for many concurrent jobs. Run 'ulimit -n 4096' before 'gpl "
                "worker'"};
  return {Level::ok, "open files", text};
}

Finding judge_user(const probe::User& user) {
  if (user.uid == 0)
    return {Level::warn, "user",
            "root. Jobs run as root and can damage the whole machine. Run 'gpl worker' as a "
            "dedicated user"};
  return {Level::ok, "user", user.name};
}

Finding check_lingering(const probe::User& user, const std::string& root) {
  const probe::SystemRoot machine(root);
  if (!machine.is_folder("/run/systemd/system"))
    return {Level::ok, "lingering", "not needed without systemd"};
  if (user.uid == 0) return {Level::ok, "lingering", "not needed by root"};
  if (user.home == system_home) return {Level::ok, "lingering", "not needed by the system worker"};
  if (machine.exists("/var/lib/systemd/linger/" + user.name))
    return {Level::ok, "lingering", "on, so jobs keep running after logout"};
  return {
      Level::warn, "lingering",
      "off. When the last session of " + user.name +
          " ends, systemd stops that user's services and their jobs. With KillUserProcesses=yes it "
          "also kills the user's other processes. To prevent this, run 'gpl worker install', "
          "which also starts the worker at boot. Or run the following, with sudo if access is "
          "denied: loginctl enable-linger " +
          user.name};
}

std::vector<Finding> check_set_up(const Folders& folders, bool peer_answers) {
  std::vector<Finding> findings;
  const bool is_system = uses_system_worker(folders);
  // The user's own file then affects only this user's commands.
  const std::string own = folders.configuration + "/gpl.toml";
  if (!is_system || ::access(own.c_str(), F_OK) == 0) findings.push_back(check_configuration(own));
  if (is_system && own != system_configuration) findings.push_back(check_system_configuration());
  const Result<std::optional<Membership>> member = read_membership(folders.state);
  const bool has_joined = member.ok() && member.value();
  if (!member.ok())
    findings.push_back({Level::fail, "key", member.error().message});
  else if (has_joined)
    findings.push_back(
        {Level::ok, "key", "joined with a ticket (" + membership_path(folders.state) + ")"});
  else
    findings.push_back(is_system ? Finding{Level::ok, "key", "not needed with the system worker"}
                                 : check_key(folders.configuration));
  findings.push_back(check_state_folder(folders.state));
  std::string peer = is_system ? "the system worker responds" : "running on this machine";
  if (!peer_answers && has_joined) {
    peer =
        "none responds on this machine, so 'gpl run' connects to the cluster that it has joined. "
        "Run 'gpl members' to check that this device still has access";
  } else if (!peer_answers &&
             ::access((folders.configuration + "/cluster.key").c_str(), F_OK) == 0) {
    peer =
        "none responds on this machine, so 'gpl run' connects to another peer of the key's "
        "cluster. To add this machine to the cluster, run: gpl worker --join";
  } else if (!peer_answers && system_worker_access() == SystemWorkerAccess::denied) {
    peer = "'gpl run' runs jobs without a queue, because " + system_worker_access_hint();
  } else if (!peer_answers) {
    peer =
        "none responds on this machine, so 'gpl run' runs jobs without a queue. Work that needs "
        "one uses a private queue. To let other machines join, run: gpl worker";
  }
  findings.push_back({Level::ok, "peer", peer});
  return findings;
}

Finding warn_of_no_isolation() {
  return {Level::warn, "isolation",
          "off, so every job can read the cluster key and other users' jobs. Remove isolate_jobs "
          "from /etc/gpl/gpl.toml and restart the worker"};
}

std::vector<Finding> check_process(const probe::User& user, Instant now, const std::string& root) {
  const posix::JobLimits limits = posix::job_limits();
  std::vector<Finding> findings = {
      judge_clock(now), judge_open_files(limit_as_number(limits.open_files)),
      judge_locked_memory(limits.locked_bytes, probe::SystemRoot(root)), judge_user(user)};
  if (!posix::is_macos()) findings.push_back(check_lingering(user, root));
  if (const Status usable = posix::check_inspection_tools(); !usable.ok())
    findings.push_back({Level::warn, "processes", usable.error().message});
  return findings;
}

}  // namespace gpl::config
