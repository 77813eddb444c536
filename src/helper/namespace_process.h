#pragma once

#include <sys/types.h>

#include <optional>

#include "gpl/core/confinement.h"
#include "gpl/helper/root_helper.h"

namespace gpl::helper {

/// The peer or keeper at the other end of the helper's connection, as the kernel reports it.
struct Worker {
  JobAccount account;
  pid_t pid = 0;
};

struct Received {
  bool is_end = false;
  std::optional<Request> request = {};  ///< nothing if the packet is not a valid one
  posix::Fd socket = {};
};
/// Requires that `socket` is readable.
Received receive_request(int socket);

/// The life of the root process that holds one account's mount namespace. `open` is the request
/// that it was forked for.
[[noreturn]] void serve_namespace(const Worker& worker, Received open, ServeAsJob serve);

}  // namespace gpl::helper
