#pragma once

#include <string>
#include <vector>

#include <memory>
#include "gpl/core/result.h"

/// What this program is within the attempts of a gang. Each takes the process over, and gives a
/// status as waitpid(2) does.
namespace gpl::gang {

class NodeExtension;
struct NodeParts;
using ExtendNode = std::unique_ptr<NodeExtension> (*)(const NodeParts&);

/// The first process on each node: meets the others, and runs the command.
Result<int> be_node(std::vector<std::string> command, ExtendNode extend);
/// Runs a line of the shell on a node.
Result<int> be_rsh(const std::string& host, const std::string& command);
/// Stands between a launcher and one rank, whose output and end it tells its node.
Result<int> be_rank(std::vector<std::string> command);

/// Runs accelerate, with this node's place in the job added to `launch`. Returns only on failure.
Error be_accelerate(std::vector<std::string> arguments);
/// Runs one rank of a `deepspeed` command. Returns only on failure.
Error be_deepspeed(std::vector<std::string> arguments);
/// Whether this process belongs to a multi-node job.
bool is_inside_gang();

/// Of the launchers that are built in: their names, and those of their programs.
std::vector<std::string> launcher_names();

}  // namespace gpl::gang
