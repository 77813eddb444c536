#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/peer_names.h"
#include "peer/cluster/replicated_state.h"
#include "peer/results/result_merge.h"
#include "peer/results/result_reader.h"

namespace gpl::peer {

/// Lists a job's output files across the cluster. It asks the peers that the state names, and waits
/// for an unreachable one only while files would be missing without it. The object lives on the
/// loop's thread, and destroying it cancels the search.
class ResultSearch {
 public:
  struct Dependencies {
    const LocalPeer& local;
    ReplicatedState& replicated;
    Mesh& mesh;
    FarSessions& far;
    PeerNames& names;
    ResultReader& reader;
  };
  /// Code::not_found: the job is unknown. Code::busy: the state is unavailable.
  using Done = std::function<void(Result<MergedResults>)>;

  /// Starts at once. Other peers receive `request` as it is. `running` are the files of this peer's
  /// uncollected attempts. `done` is called once, later, and may destroy the search.
  ResultSearch(const Dependencies& dependencies, wire::AskResults request, Duration timeout,
               std::vector<wire::ResultFile> running, Done done);
  ~ResultSearch();
  ResultSearch(const ResultSearch&) = delete;
  ResultSearch& operator=(const ResultSearch&) = delete;

 private:
  struct Pending {
    FarSessions::Number number = 0;
    std::vector<wire::ResultFile> files;  ///< of the pages so far
  };

  std::optional<ResultQuery> query();
  void ask_peers();
  void take(PeerId peer, Result<wire::Answer> response);
  void drop_optional(const std::set<PeerId>& required);
  void conclude();

  Dependencies deps_;
  wire::AskResults request_;
  Moment deadline_;
  Done done_;
  std::optional<std::vector<TaskRange>> ended_before_;
  ResultListings listings_;
  std::map<PeerId, Pending> pending_;
  std::map<PeerId, std::string> refusals_;
  posix::Timer next_round_;
  posix::Timer optional_limit_;
  Ticket ticket_;
};

/// The tasks that the request asks about. Absent for all tasks.
std::optional<TaskRange> requested_tasks(const wire::AskResults& request);

}  // namespace gpl::peer
