#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>

/// What only Linux tells about a process that may hang.
namespace gpl::posix {

/// The bytes that it has written to files on storage, or 0. Pipes and sockets do not count.
std::uint64_t bytes_stored_by(pid_t pid);
/// The path of a link to its executable, or "".
std::string executable_link_of(pid_t pid);

}  // namespace gpl::posix
