#pragma once

#include <optional>
#include <string>

/// Where the private queue is stored. See docs/internals/private-queue.md.
namespace gpl::config {

/// The value of --peers that selects it, also if a cluster is configured.
inline constexpr const char* private_queue_url = "private://";

/// This file marks the peer of a state directory as a private queue, and holds its key.
std::string private_mark_path(const std::string& state_directory);
bool is_private_queue(const std::string& state_directory);

/// Whether the state directory belongs to a peer of a cluster, which a private queue is not.
bool has_cluster_peer(const std::string& state_directory);

/// The state directory of a private queue that has made way for a worker of another cluster.
std::string moved_queue_directory(const std::string& state_directory);

/// Returns the state directory of the user's private queue: their own, or the moved one.
std::optional<std::string> find_private_queue(const std::string& state_directory);

/// In a job of the private queue, makes this process find that queue. If it has become a cluster
/// since, the process finds a peer as any other job's does.
void follow_queue_of_job();

}  // namespace gpl::config
