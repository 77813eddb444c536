#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/cluster_state.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/log_keys.h"
#include "peer/storage/job_trees.h"

namespace gpl::peer {

/// Returns `caller` and the private values of `env` in encoded form, or "" if there are none.
std::string encode_variables(const JobSpec& spec);
/// Puts them back, and clears `variables_tree`. Fails if they do not fit the spec.
Status restore_variables(JobSpec& spec, std::string_view plain);

/// Encrypts the variables of jobs into trees, and reads them back. See docs/internals/variables.md.
/// Used on the loop's thread.
class StoredVariables {
 public:
  struct Dependencies {
    Pool& pool;
    const artifact::ChunkStore& store;
    const JobTrees& trees;
    const Mesh& mesh;
    FarSessions& far;
    LogKeys& keys;
  };
  /// A tree with one file, which need not be in the store yet.
  struct Tree {
    ContentId id;
    artifact::Manifest manifest;
    artifact::Chunk content;
  };
  /// Receives the input of `restore_variables`.
  using Found = std::function<void(const Result<std::string>&)>;

  explicit StoredVariables(Dependencies deps) : deps_(deps) {}

  /// Recent submissions with equal variables get the same tree. Code::too_large.
  Result<std::shared_ptr<const Tree>> encrypt(const std::string& plain);
  /// Requires a job with a `variables_tree`. If this peer lacks the tree or the key, and
  /// `asks_peers` is set, it requests the variables from the trusted peers. Callbacks for one tree
  /// run in order, possibly from within this call.
  void find(const JobRecord& job, bool asks_peers, Found found);

 private:
  using Search = std::pair<ContentId, bool>;  ///< the tree, and `asks_peers`
  void remember(const ContentId& tree, const std::string& plain);
  void finish(const Search& search, const Result<std::string>& plain);

  Dependencies deps_;
  std::map<std::string, std::shared_ptr<const Tree>> encrypted_;  ///< by their plain text
  std::map<ContentId, std::string> decrypted_;
  std::map<Search, std::vector<Found>> waiting_;
  Ticket ticket_;
};

}  // namespace gpl::peer
