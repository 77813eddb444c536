#pragma once

#include <optional>

#include "attempt/mount_point.h"
#include "gpl/attempt/guard_runner.h"

namespace gpl::attempt {

/// Replaces the directory `from` in the working directory, arguments and variables of `command`.
void move_command(posix::Command& command, const std::string& from, const std::string& to);

/// Performs Launch::project in a guard. It must live as long as the attempt has processes.
class ProjectView {
 public:
  ProjectView() = default;
  ProjectView(const ProjectView&) = delete;
  ProjectView& operator=(const ProjectView&) = delete;
  ~ProjectView() { end_holder(); }

  /// Adjusts `launch` if it mounts the project. Returns the errno of a required mount, or 0.
  int enter(Launch& launch);
  bool is_mounted() const { return is_mounted_; }
  /// Call this once the command has joined the namespace, so that the guard has no other child.
  void end_holder();

 private:
  int mount(const Launch& launch, const std::string& point);

  std::optional<MountPoint> point_;
  pid_t holder_ = -1;
  posix::Fd link_;
  bool is_mounted_ = false;
};

}  // namespace gpl::attempt
