#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/posix/spawn.h"
#include "gpl/wire/gang_message.h"

namespace gpl::gang {

/// Has the name of the variable by which a launcher tells a process its rank.
inline constexpr const char* rank_name_variable = "GPL_RANK_VARIABLE";

/// What a node runs, by the table of launchers.
struct NodeWork {
  struct Process {
    posix::Command command;
    std::optional<std::uint32_t> rank;  ///< nothing: a launcher
  };
  std::vector<Process> processes;
  posix::Command shell;            ///< for gpl rsh: its last word is missing
  std::vector<std::string> hosts;  ///< what the nodes are called, on each alike
  bool restarts_ranks = false;     ///< its launcher was told to
};

/// Writes what launchers read and run into `folder`.
Result<NodeWork> work_of(const wire::GangPlan& plan, const wire::in_gang::Go& go,
                         const posix::Command& command, const std::string& folder);

}  // namespace gpl::gang
