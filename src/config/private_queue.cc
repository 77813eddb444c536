#include "gpl/config/private_queue.h"

#include <unistd.h>

#include <cstdlib>

#include "gpl/config/folders.h"

namespace gpl::config {

std::string private_mark_path(const std::string& state_directory) {
  return state_directory + "/peer/private";
}

bool is_private_queue(const std::string& state_directory) {
  return ::access(private_mark_path(state_directory).c_str(), F_OK) == 0;
}

bool has_cluster_peer(const std::string& state_directory) {
  return ::access((state_directory + "/peer/identity").c_str(), F_OK) == 0 &&
         !is_private_queue(state_directory);
}

std::string moved_queue_directory(const std::string& state_directory) {
  return state_directory + "/private";
}

std::optional<std::string> find_private_queue(const std::string& state_directory) {
  const std::string moved = moved_queue_directory(state_directory);
  if (is_private_queue(moved)) return moved;
  if (!is_private_queue(state_directory)) return std::nullopt;
  // The next start completes a move that was interrupted.
  return ::access(moved.c_str(), F_OK) == 0 ? moved : state_directory;
}

void follow_queue_of_job() {
  const char* peers = std::getenv("GPL_PEERS");
  if (peers == nullptr || std::string_view(peers) != private_queue_url ||
      std::getenv("GPL_JOB_ID") == nullptr)
    return;
  use_worker_directories();
  if (const Result<Folders> folders = user_folders();
      folders.ok() && !find_private_queue(folders.value().state))
    ::unsetenv("GPL_PEERS");
}

}  // namespace gpl::config
