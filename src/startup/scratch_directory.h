#pragma once

#include <functional>
#include <string>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "startup/daemon.h"

namespace gpl::startup {

/// The private, node-local state directory of an ephemeral worker.
class ScratchDirectory {
 public:
  /// Creates it in `parent`, or in the default location if that is empty. Also deletes those that
  /// killed workers of this account and host have left there.
  static Result<ScratchDirectory> create(std::string parent);

  const std::string& path() const { return path_; }
  /// Runs `serve` in a child and passes signals on to it. However the child ends, this process then
  /// kills whatever it left running and deletes the directory. Both processes return the exit code.
  int supervise(const std::function<int()>& serve, Announcement& announcement) const;
  void remove() const;

 private:
  std::string path_;
  posix::Fd lock_;
};

}  // namespace gpl::startup
