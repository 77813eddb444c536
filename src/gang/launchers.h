#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/posix/spawn.h"
#include "gpl/wire/gang_message.h"

namespace gpl::gang {

/// The argument that makes a Lightning Trainer work with any --nodes, and outside gpl.
inline constexpr const char* lightning_num_nodes =
    R"(num_nodes=int(os.environ.get("GPL_NUM_NODES", "1")))";

/// Has the name of the variable by which a launcher tells a process its rank.
inline constexpr const char* rank_name_variable = "GPL_RANK_VARIABLE";

/// The last part of the directory on PATH that holds stand-ins for launchers.
inline constexpr const char* stand_ins_folder = "/stand-ins";

/// A stand-in creates this file in that directory when it runs.
inline constexpr const char* stand_in_marker = "/.used";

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
  bool is_plain = false;           ///< gpl knows of no launcher in the command
  bool must_be_one_world = false;  ///< the job fails if its nodes are seen not to cooperate
  bool uses_jax = false;
  std::string adapted_launcher = {};  ///< that gpl stands in for, if any
  std::string directory_link = {};    ///< a shared link, which the node must remove
};

/// Returns a message if the process is a rank of a world that includes no other node, or "".
std::string find_separate_world(pid_t pid);
std::string format_separate_worlds(const std::string& evidence, const std::string& remedy);

/// Writes what launchers read and run into `folder`.
Result<NodeWork> work_of(const wire::GangPlan& plan, const wire::in_gang::Go& go,
                         const posix::Command& command, const std::string& folder);

}  // namespace gpl::gang
