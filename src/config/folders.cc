#include "gpl/config/folders.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <utility>
#include <vector>

#include "gpl/config/key_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/record.h"
#include "gpl/probe/machine.h"

namespace gpl::config {
namespace {

std::string absolute_from_environment(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr && *value == '/' ? value : "";
}

constexpr const char* machine_file = "machine";
constexpr std::size_t most_machine_bytes = 4096;
constexpr std::size_t most_named = 3;

std::string name_of_folder(const std::string& path) { return path.substr(path.rfind('/') + 1); }

/// Empty when nobody has written it down, or the folder had another name then: it was moved away.
probe::Machine last_user_of(const std::string& folder) {
  const Result<std::string> bytes =
      posix::read_file_at(AT_FDCWD, folder + "/" + machine_file, most_machine_bytes);
  const Result<posix::Record> record = posix::Record::decode(bytes.ok() ? bytes.value() : "");
  if (!record.ok() || record.value().get("folder") != name_of_folder(folder)) return {};
  const posix::Record& last = record.value();
  return {std::string(last.get("id")), std::string(last.get("name")), std::string(last.get("boot")),
          std::string(last.get("root"))};
}

std::vector<std::string> folders_in(const std::string& root) {
  const Result<posix::Fd> folder = posix::open_folder(root);
  if (!folder.ok()) return {};
  Result<std::vector<std::string>> names = posix::names_in(folder.value().get());
  return names.ok() ? std::move(names).value() : std::vector<std::string>();
}

/// How sure it is that `last` was this machine; 0: it was another one.
int likeness(const probe::Machine& last, const probe::Machine& machine, bool is_shared) {
  if (last.id.empty()) return 0;
  if (last.id == machine.id) return 3;
  if (last.boot == machine.boot) return last.root == machine.root ? 2 : 0;
  const bool have_ids = last.has_own_id() && machine.has_own_id();
  return !is_shared && have_ids && last.name == machine.name ? 1 : 0;
}

constexpr std::size_t longest_path = sizeof(sockaddr_un::sun_path) - 1;

// FNV-1a, 64 bit: names only have to differ between the few state folders of one user.
std::uint64_t hash_of(const std::string& bytes) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char c : bytes) {
    hash ^= static_cast<unsigned char>(c);
    hash *= 0x100000001b3;
  }
  return hash;
}

Status make_private_folder(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
    return posix::io_error("cannot create socket directory " + path);
  }
  struct stat status;
  if (::lstat(path.c_str(), &status) != 0) return posix::io_error("cannot stat " + path);
  if (S_ISDIR(status.st_mode) && status.st_uid == ::geteuid() && (status.st_mode & 0077U) == 0) {
    return success();
  }
  return Error{Code::denied,
               path + " is not a private directory of this user (mode 0700), so sockets " +
                   "in it cannot be trusted. Remove it"};
}

}  // namespace

Result<Folders> user_folders() {
  std::string configuration = absolute_from_environment("XDG_CONFIG_HOME");
  std::string state = absolute_from_environment("XDG_STATE_HOME");
  if (configuration.empty() || state.empty()) {
    std::string home = absolute_from_environment("HOME");
    if (home.empty()) home = probe::current_user().home;
    if (!home.starts_with('/')) {
      return Error{Code::not_found,
                   "cannot determine the home directory. Set HOME, or both XDG_STATE_HOME and "
                   "XDG_CONFIG_HOME"};
    }
    // `sudo -u gpl gpl ...` must find the directories that the system unit uses. A cluster
    // whose key is in that user's usual directories stays there.
    const bool is_system =
        home == system_home && ::access(key_file_path(home + "/.config/gpl").c_str(), F_OK) != 0;
    if (configuration.empty()) configuration = is_system ? "/etc" : home + "/.config";
    if (state.empty()) state = is_system ? "/var/lib" : home + "/.local/state";
  }
  state += "/gpl";
  // Each command asks several times, and identifying the machine takes 15 system calls.
  thread_local std::pair<std::string, std::string> known;  // the root, and the directory in it
  if (known.first == state) return Folders{configuration + "/gpl", known.second, false};
  StateFolder own = find_state_folder(state, probe::this_machine(), may_be_shared(state));
  if (!own.was_renamed) known = {state, own.path};
  return Folders{configuration + "/gpl", std::move(own.path), own.was_renamed};
}

bool may_be_shared(const std::string& root) {
  return posix::file_system_kind(root) != posix::FileSystemKind::local;
}

StateFolder find_state_folder(const std::string& root, const probe::Machine& machine,
                              bool is_shared) {
  StateFolder found{root + "/" + machine.id, false};
  const Result<bool> is_there = posix::exists_at(AT_FDCWD, found.path);
  if (!is_there.ok() || is_there.value()) return found;
  int best = 0;
  for (const std::string& name : folders_in(root)) {
    std::string path = root;
    path.append("/").append(name);
    const int like = likeness(last_user_of(path), machine, is_shared);
    if (like <= best) continue;
    best = like;
    found = {path, like < 3};
  }
  return found;
}

Status use_state_folder(const std::string& path, const probe::Machine& machine) {
  if (last_user_of(path) == machine) return success();
  if (Status made = posix::make_folders(path, 0700); !made.ok()) return made;
  const Result<posix::Fd> folder = posix::open_folder(path);
  if (!folder.ok()) return folder.error();
  posix::Record record;
  record.add("folder", name_of_folder(path));
  record.add("id", machine.id);
  record.add("name", machine.name);
  record.add("boot", machine.boot);
  record.add("root", machine.root);
  return posix::replace_file_at(folder.value().get(), machine_file, record.encode());
}

void use_worker_directories() {
  for (const auto& [of_worker, name] : {std::pair("GPL_XDG_CONFIG_HOME", "XDG_CONFIG_HOME"),
                                        std::pair("GPL_XDG_STATE_HOME", "XDG_STATE_HOME")})
    if (const char* directory = std::getenv(of_worker)) ::setenv(name, directory, 1);
}

std::vector<OtherPeer> other_peers(const std::string& path) {
  const std::string root = path.substr(0, path.rfind('/') + 1);
  std::vector<OtherPeer> peers;
  for (const std::string& name : folders_in(root)) {
    const std::string other = root + name;
    if (other != path && has_cluster_peer(other))
      peers.push_back({other, last_user_of(other).name});
  }
  return peers;
}

std::string words_on_other_peers(const std::string& path) {
  const std::string root = path.substr(0, path.rfind('/'));
  const std::string own = path.substr(root.size() + 1);
  std::string named;
  std::size_t count = 0;
  for (const auto& [state, host] : other_peers(path)) {
    if (++count > most_named) continue;
    named += (named.empty() ? "" : ", ") + name_of_folder(state) +
             (host.empty() ? "" : " (" + host + ")");
  }
  if (count == 0) return "";
  if (count > most_named) named += " and " + std::to_string(count - most_named) + " more";
  return "this machine has no earlier state in " + root + ", which holds the state of " + named +
         ". If this machine's host name or /etc/machine-id has changed, its jobs are in its old "
         "directory. To recover them, stop this worker and rename that directory to " +
         own;
}

Result<std::string> socket_path(const std::string& state_folder, const std::string& name) {
  std::string path = state_folder + "/" + name;
  if (path.size() <= longest_path) return path;
  const std::string folder = "/tmp/gpl-" + std::to_string(::geteuid());
  if (Status made = make_private_folder(folder); !made.ok()) return made.error();
  return folder + "/" + hex(hash_of(state_folder)) + "-" + name;
}

}  // namespace gpl::config
