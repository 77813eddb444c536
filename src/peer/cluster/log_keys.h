#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/auth/key.h"
#include "gpl/core/job.h"
#include "gpl/core/roster.h"
#include "peer/base/local_peer.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Removes the values of the variables and the calls from a valid spec, and returns them.
std::string take_values(JobSpec& spec);
/// Puts those values back, and clears `sealed`. Fails if they do not fit the spec.
Status restore_values(JobSpec& spec, std::string_view plain);

/// Encrypts the variables of jobs, and their calls in a cluster with machines of the role worker.
/// Adds a LogKey whenever the trusted machines change. See docs/internals/members.md.
/// Used on the loop's thread. The arguments must outlive it.
class LogKeys {
 public:
  LogKeys(const LocalPeer& local, const MeshOptions& mesh, ReplicatedState& replicated,
          ClusterEvents& events);

  /// Moves the values of a valid call into `sealed`, if the cluster needs that. Returns false while
  /// the leader has yet to add a key for the current members.
  [[nodiscard]] bool seal(const ClusterState& state, JobSpec& spec) const;
  /// Returns the input of `restore_values`, or nothing if this machine lacks the key.
  std::optional<std::string> decrypt(const ClusterState& state, std::string_view sealed);
  /// Undoes `seal`. Returns false if this machine lacks the key.
  [[nodiscard]] bool unseal(const ClusterState& state, JobSpec& spec);

  /// Encrypts for this machine and the trusted ones. It never waits for a LogKey.
  std::string encrypt_file(std::string_view plain) const;
  /// Returns nothing if this machine lacks the key, or the file is damaged.
  std::optional<std::string> decrypt_file(std::string_view file);

 private:
  std::vector<PublicKey> readers(const Roster& roster) const;
  bool has_current_key(const Roster& roster) const;
  void open_keys(const Roster& roster);
  std::vector<PublicKey> unchained_keys(const Roster& roster);
  void reconcile_soon();
  void reconcile();

  const LocalPeer& local_;
  ReplicatedState& replicated_;
  const PublicKey own_key_;
  const PublicKey shared_key_;                ///< stands for all holders of the cluster key
  std::map<PublicKey, auth::KeyPair> pairs_;  ///< this machine's own, and those that they open
  bool is_proposing_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
