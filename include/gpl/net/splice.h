#pragma once

#include <cstddef>
#include <functional>

#include "gpl/posix/fd.h"
#include "gpl/posix/loop.h"

namespace gpl::net {

/// Copies bytes between two connected sockets in both directions, and passes on the end of each.
/// It reads only what it can write, so a slow reader holds the sender back through TCP. Dropping it
/// closes both sockets. Used on the loop's thread.
class Splice {
 public:
  static constexpr std::size_t buffer_bytes = std::size_t{64} * 1024;  ///< for each direction

  /// `closed` is called once, from the loop, when both directions have ended or one has failed.
  Splice(posix::Loop& loop, posix::Fd one, posix::Fd other, std::function<void()> closed);

 private:
  struct State;
  posix::Held<State> state_;
};

}  // namespace gpl::net
