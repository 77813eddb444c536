#pragma once

#include <sys/types.h>

#include <cstddef>
#include <functional>
#include <string>

#include "gpl/posix/loop.h"

namespace gpl::gang {

/// Samples this process's descendants on the loop, at growing intervals, until one causes a
/// warning. It can miss a short-lived process, and does nothing where processes cannot be
/// inspected.
class ProcessWatch {
 public:
  /// `inspect` returns the line to print, or "".
  ProcessWatch(posix::Loop& loop, std::function<std::string(pid_t)> inspect);
  ProcessWatch(const ProcessWatch&) = delete;
  ProcessWatch& operator=(const ProcessWatch&) = delete;

 private:
  void sample();

  posix::Loop& loop_;
  std::function<std::string(pid_t)> inspect_;
  Duration interval_ = milliseconds(20);
  std::size_t inspected_ = 0;
  posix::Timer timer_;
};

/// Whether the process has loaded MPI although no MPI launcher started it, so that it is rank 0
/// of 1.
bool is_mpi_singleton(pid_t pid);

/// Whether the process is a rank that has loaded JAX, but lacks the variables by which JAX finds
/// the other ranks.
bool is_lone_jax_rank(pid_t pid);

}  // namespace gpl::gang
