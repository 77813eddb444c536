#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

namespace gpl::posix {

/// One open file, in the terms of lsof(8).
struct LsofFile {
  pid_t pid = 0;
  std::string user;        ///< the numeric ID
  std::string descriptor;  ///< a number, or "cwd"
  std::string type;        ///< such as "REG", "FIFO" or "IPv6"
  std::string device;      ///< for a socket, a number that identifies it
  std::string name;
  std::uint64_t size_bytes = 0;
  bool is_writable = false;
  bool is_unlinked = false;
  bool is_listening = false;
};

/// Returns the files that match all of these selection options. Empty if lsof cannot be run.
std::vector<LsofFile> run_lsof(const std::vector<std::string>& selection);

}  // namespace gpl::posix
