#include "gpl/attempt/keeper_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "gpl/config/folders.h"
#include "gpl/posix/error.h"
#include "gpl/posix/socket.h"
#include "gpl/posix/unix_socket.h"

namespace gpl::attempt {
namespace {

std::string with_generation(const std::string& name, std::uint32_t generation) {
  return generation == 0 ? name : name + "." + std::to_string(generation);
}

}  // namespace

std::string journal_name(std::uint32_t generation) { return with_generation("exits", generation); }

std::string keeper_lock_path(const std::string& state_directory, std::uint32_t generation) {
  return with_generation(state_directory + "/keeper", generation) + ".lock";
}

Result<std::string> keeper_socket_path(const std::string& state_directory,
                                       std::uint32_t generation) {
  return config::socket_path(state_directory, with_generation("keeper", generation) + ".sock");
}

std::vector<std::uint32_t> list_generations(const std::string& state_directory) {
  std::vector<std::uint32_t> generations;
  for (std::uint32_t generation = 0; generation < max_generations; ++generation)
    if (::access((state_directory + "/attempts/" + journal_name(generation)).c_str(), F_OK) == 0)
      generations.push_back(generation);
  return generations;
}

Result<posix::Fd> lock_generation(const std::string& state_directory, std::uint32_t generation,
                                  Duration timeout) {
  constexpr int poll_ms = 10;
  const std::string path = keeper_lock_path(state_directory, generation);
  posix::Fd lock(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!lock.valid()) return posix::io_error("cannot open " + path);
  for (std::int64_t waited_ms = 0; ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0;
       waited_ms += poll_ms) {
    if (errno != EWOULDBLOCK) return posix::io_error("cannot lock " + path);
    if (waited_ms >= timeout.count_ms)
      return Error{Code::busy, "another keeper is already running for state directory " +
                                   state_directory + " (it holds " +
                                   path.substr(state_directory.size() + 1) + ")"};
    ::usleep(poll_ms * 1000);
  }
  return lock;
}

bool is_generation_locked(const std::string& state_directory, std::uint32_t generation) {
  const posix::Fd lock(
      ::open(keeper_lock_path(state_directory, generation).c_str(), O_RDONLY | O_CLOEXEC));
  if (!lock.valid()) return false;
  if (::flock(lock.get(), LOCK_SH | LOCK_NB) != 0) return errno == EWOULDBLOCK;
  // A child that another thread has just forked shares the descriptor.
  (void)::flock(lock.get(), LOCK_UN);
  return false;
}

Result<posix::Fd> connect_to_keeper(const std::string& state_directory, std::uint32_t generation) {
  const Result<std::string> path = keeper_socket_path(state_directory, generation);
  if (!path.ok()) return path.error();
  posix::Fd socket = posix::make_nonblocking_socket(AF_UNIX);
  if (socket.valid() && posix::connect_unix(socket.get(), path.value())) return socket;
  const bool is_absent = errno == ENOENT || errno == ECONNREFUSED;
  return Error{is_absent ? Code::not_found : Code::io,
               posix::io_error("cannot connect to " + path.value()).message};
}

}  // namespace gpl::attempt
