#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "gpl/core/job.h"

/// What the nodes of a gang tell each other: gpl-protocol(7), GANGS.
namespace gpl::wire {

/// From its peer to a node, in hex, as a secret of this name.
inline constexpr const char* gang_plan_variable = "GPL_GANG";
struct GangPlan {
  JobId job;
  Gang gang;
  std::uint32_t node = 0;
  std::vector<std::string> peers;  ///< their names, by node
  std::string host;                ///< where node 0 is reached; for itself, where it listens
  std::string key;                 ///< of this try alone
  std::uint32_t gpus = 0;
  std::uint32_t cpus = 1;
  bool needs_jax = false;
  bool is_restarted = false;
  Added<std::optional<Duration>> grace = {};  ///< of the ranks, if the job has its own
  Added<std::optional<TaskId>> task = {};     ///< of a gang array
};
/// A node creates this file in its TMPDIR if it kills processes at the end of their grace period.
inline constexpr const char* ranks_killed_marker = "/.gpl-killed";

/// A node on the network that leads to node 0.
struct NodeSite {
  std::string address;
  std::string interface;
  std::string subnet;
  /// Set only with BatchScript::is_in_place, by a node that can resolve the names of all nodes.
  Added<std::string> host_name = {};
};

namespace in_gang {

struct Here {};
/// Nothing is to run; say whether this can be reached.
struct TryPort {
  std::string host;
  std::uint16_t port = 0;
};
struct Reached {
  std::optional<NodeSite> from;
};
struct Go {
  std::vector<NodeSite> sites;
  std::uint16_t port = 0;
  bool is_restarted = false;
};
struct Began {
  std::uint32_t rank = 0;
};
struct Over {
  std::int32_t wait_status = 0;
  std::optional<std::uint32_t> rank = {};  ///< nothing: a launcher
  bool is_fatal = false;                   ///< else its launcher may begin it again
  std::string last_words = {};
  bool was_stopped = false;  ///< by its launcher, most likely: any other failure is the cause
};
/// From node 0: end all, and then so. To it: this node is being ended.
struct Stop {
  std::int32_t wait_status = 0;
};
struct Idle {};
struct Run {
  std::string host;
  std::string command;
  std::string folder;
};
struct Wrote {
  bool to_stderr = false;
  std::string bytes;
};
struct Took {
  std::uint64_t bytes = 0;
};
struct Signal {
  std::int32_t number = 0;
};

}  // namespace in_gang

using GangWord = std::variant<in_gang::Here, in_gang::TryPort, in_gang::Reached, in_gang::Go,
                              in_gang::Began, in_gang::Over, in_gang::Stop, in_gang::Idle,
                              in_gang::Run, in_gang::Wrote, in_gang::Took, in_gang::Signal>;
struct GangMessage {
  GangWord word;
  std::uint32_t to = 0;
  std::uint32_t from = 0;
  std::uint32_t round = 0;  ///< which TryPort it follows
  std::uint64_t call = 0;   ///< which gpl rsh it is about; 0: none
};

}  // namespace gpl::wire
