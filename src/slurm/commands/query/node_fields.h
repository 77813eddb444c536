#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/wire/client_message.h"
#include "slurm/commands/query/layout.h"

/// The cluster's peers as Slurm's nodes. Every partition has all of them.
namespace gpl::slurm_commands {

/// Fails unless the cluster has a leader.
Result<wire::ClusterStatus> fetch_nodes();

/// Orders lab2 before lab10.
bool is_host_before(std::string_view a, std::string_view b);

struct NodeState {
  std::string_view name;
  std::string_view abbreviation;
  std::string_view flags;  ///< in scontrol
};
NodeState node_state(const wire::PeerSummary& node);

/// The nodes of one line.
struct NodeRow {
  std::string partition;
  std::vector<const wire::PeerSummary*> nodes;
};

/// A field of sinfo, `scontrol show node` and `scontrol show partition`.
struct NodeField {
  FieldName name;
  bool is_total;  ///< otherwise nodes with different values get separate lines
  std::string (*format)(const NodeRow&);
};
std::span<const NodeField> node_fields();

}  // namespace gpl::slurm_commands
