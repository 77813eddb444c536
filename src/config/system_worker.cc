#include "gpl/config/system_worker.h"

#include <unistd.h>

#include <cerrno>

#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/probe/machine.h"

namespace gpl::config {

SystemWorkerAccess system_worker_access() {
  if (::access(system_runtime_directory, X_OK) == 0) return SystemWorkerAccess::granted;
  const bool is_closed = errno == EACCES && ::access(system_runtime_directory, F_OK) == 0;
  return is_closed ? SystemWorkerAccess::denied : SystemWorkerAccess::absent;
}

bool is_system_state(const std::string& state_directory) {
  return state_directory.substr(0, state_directory.rfind('/')) == system_home;
}

bool uses_system_worker(const Folders& folders) {
  const auto exists = [](const std::string& path) { return ::access(path.c_str(), F_OK) == 0; };
  return system_worker_access() == SystemWorkerAccess::granted &&
         !exists(key_file_path(folders.configuration)) && !has_cluster_peer(folders.state) &&
         !exists(membership_path(folders.state));
}

std::string system_worker_access_hint() {
  return "this machine's system worker accepts only members of the group gpl. Run 'sudo usermod "
         "-aG gpl " +
         probe::current_user().name + "' and log in again";
}

}  // namespace gpl::config
