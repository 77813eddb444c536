#pragma once

#include <optional>

#include "attempt/mount_point.h"
#include "gpl/attempt/guard_runner.h"
#include "gpl/helper/request.h"
#include "gpl/posix/mount_namespace.h"

namespace gpl::attempt {

/// Replaces the directory `from` in the working directory, arguments and variables of `command`.
void move_command(posix::Command& command, const std::string& from, const std::string& to);

/// Returns nothing unless a guard has to mount the project.
std::optional<helper::Graft> graft_of(const ProjectMount& project);

struct GraftResult {
  int error = 0;
  std::string point = {};  ///< see posix::DirectoryGraft; empty if nothing was mounted
};

/// Performs Launch::project in a guard. It must live as long as the attempt has processes.
class ProjectView {
 public:
  ProjectView() = default;
  ProjectView(const ProjectView&) = delete;
  ProjectView& operator=(const ProjectView&) = delete;
  ~ProjectView() { end_holder(); }

  /// Adjusts `launch` if it mounts the project. Returns the errno of a required mount, or 0.
  /// `own_graft` is the result of an earlier `enter_as_guard`.
  int enter(Launch& launch, const std::optional<GraftResult>& own_graft);
  /// For a child of the root helper that can still mount. Returns without capabilities. After a
  /// mount, it returns in a new process, which must not destroy this object. The calling process
  /// then waits outside the new namespace, where it can remove the mount point, and exits.
  GraftResult enter_as_guard(const helper::Graft& graft);
  bool is_mounted() const { return is_mounted_; }
  /// Call this once the command has joined the namespace, so that the guard has no other child.
  void end_holder();

 private:
  /// With `becomes_guard`, a holder that has mounted returns too, with a `holder_` of 0.
  GraftResult mount(const helper::Graft& graft, pid_t view, bool becomes_guard);
  int start_holder(const posix::DirectoryGraft& graft, pid_t view, bool becomes_guard);

  std::optional<MountPoint> point_;
  pid_t holder_ = -1;
  posix::Fd link_;
  bool is_mounted_ = false;
};

}  // namespace gpl::attempt
