#pragma once

#include <string>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/posix/spawn.h"

namespace gpl::slurm {

/// Writes shell code for another node. Paths in the job's directories become that node's paths.
class RemoteLine {
 public:
  /// `job` has the environment that the script started with, and must outlive this object.
  explicit RemoteLine(const posix::Command& job);

  std::string quoted(std::string_view text) const;

  /// Returns "cd DIRECTORY && exec env CHANGE...", which repeats the script's changes. More
  /// assignments and a command can follow.
  std::string enter(const posix::Command& task) const;

 private:
  const posix::Command& job_;
  std::vector<EnvironmentVariable> references_;
};

}  // namespace gpl::slurm
