#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/base/pool.h"
#include "peer/clients/answering.h"
#include "peer/storage/tree_intake.h"
#include "peer/storage/tree_overlay.h"
#include "peer/storage/upload_forward.h"

namespace gpl::peer {

class ClientSession;
struct TreesContext;

/// The trees that one client brings in; and, for other peers, those that are here.
class ClientTrees {
 public:
  ClientTrees(ClientSession& session, const TreesContext& context)
      : session_(session), context_(context) {}

  /// It was brought in by this client, and stays for as long as that is connected.
  bool has_kept(const ContentId& tree) const { return kept_.contains(tree); }

  /// Calls `done` with whether the client may name these trees in a job, possibly from within this
  /// call. A hash is not enough, because every worker machine finds all hashes in the log: a user
  /// must have uploaded the tree's manifest, or have a job with the tree.
  void check_access(std::vector<ContentId> trees, const std::function<void(bool)>& done);

  /// Stores the merged tree, and keeps it while this client is connected. `holder` has the base.
  void merge(const TreeOverlay& overlay, PeerId holder,
             const std::function<void(Result<ContentId>)>& done);

  /// Stores the encrypted result of `encode_variables`, and keeps it likewise. Callbacks for equal
  /// variables run in order, possibly from within this call.
  void store_variables(const std::string& plain,
                       const std::function<void(Result<ContentId>)>& done);

  void ask(const OpenQuestion& question, wire::AskChunks& asked);
  void put(wire::PutChunks& asked);
  void put(const wire::PutManifest& asked);
  void commit(const OpenQuestion& question);
  void fetch(const OpenQuestion& question, const wire::FetchManifest& asked);
  void fetch(const OpenQuestion& question, wire::FetchChunks& asked);
  void look_for(const OpenQuestion& question, const wire::AskTree& asked);
  void tell_parts(const OpenQuestion& question, const wire::AskParts& asked);

 private:
  TreeIntake& intake();
  void store(std::function<Result<ContentId>(artifact::Intake&)> write, Pool::Length length,
             const std::function<void(Result<ContentId>)>& done);
  void start_forward(const Requirement& needs, std::uint64_t bytes);
  bool has_access(const ContentId& tree);
  void find_missing(const OpenQuestion& question, std::vector<ContentId> chunks);
  void refuse_as_full(const OpenQuestion& question, const Error& shortage);

  ClientSession& session_;
  const TreesContext& context_;
  std::unique_ptr<TreeIntake> intake_;
  std::unique_ptr<UploadForward> forward_;  ///< of the current tree
  std::optional<Error> failed_;             ///< nothing more is taken in until it is told
  std::set<ContentId> kept_;
  std::set<ContentId> of_own_jobs_;  ///< the client may name these after the job has expired
  std::map<ContentId, std::vector<std::function<void(Result<ContentId>)>>> awaiting_variables_;
  Ticket ticket_;
  ContentId manifest_of_;  ///< the tree whose manifest was asked for last
  std::shared_ptr<const std::string> manifest_;
};

}  // namespace gpl::peer
