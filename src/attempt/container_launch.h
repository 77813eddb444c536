#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/attempt/attempt_run.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/peer_view.h"
#include "gpl/posix/spawn.h"

namespace gpl::attempt {

/// Turns the commands of an attempt into commands of a container runtime. The container shares the
/// host's network. Except under Docker (docker_lifeline.h), its processes stay below the guard, so
/// supervision and measurements need nothing special.
class ContainerLaunch {
 public:
  /// Requires an image. `command` is what would run without it.
  static Result<ContainerLaunch> prepare(const AttemptOrder& order, const AttemptSite& site,
                                         const ResourceLimits& limits,
                                         const posix::Command& command,
                                         const ProjectMount& project = {});

  /// Makes a directory of the host writable at the same path.
  void share_directory(const std::string& path);
  /// Replaces the arguments and the environment.
  void wrap(posix::Command& command, bool has_terminal) const;
  /// The same for `gpl exec`. It gets another container, except in a session.
  void wrap_exec(posix::Command& command, bool has_terminal) const;

  /// Recognizes the runtime's own failure in a run that wrote nothing but `errors`.
  std::optional<FailedToStart> find_start_failure(int exit_code, std::string_view errors) const;

 private:
  using Variables = std::map<std::string, std::string>;
  Result<std::vector<std::string>> pass_gpus(const AttemptOrder& order, const PeerOffer& offer,
                                             Variables& inside) const;
  void configure_apptainer(const std::string& directory, const Variables& inside);
  void configure_podman();
  void configure_docker(const ResourceLimits& limits);
  void add_arguments(std::initializer_list<std::string> more) {
    arguments_.insert(arguments_.end(), more);
  }

  ContainerRuntime runtime_ = ContainerRuntime::apptainer;
  ContainerImage image_;
  std::string node_suffix_;  ///< " on lab2" in a gang, whose other nodes may have the image
  std::vector<std::string> arguments_;  ///< those before the image
  std::string lifeline_directory_;      ///< under Docker
  std::string session_directory_;       ///< empty unless the job is a session
  Variables environment_;               ///< of the runtime
};

/// podman leaves a container behind if it is stopped while it creates or removes it.
bool can_leave_container(const posix::Command& wrapped);
/// Removes the container of such a command, if it exists. Blocks for up to 30 seconds.
void remove_container(posix::Command wrapped);

}  // namespace gpl::attempt
