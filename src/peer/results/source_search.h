#pragma once

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "peer/results/result_search.h"

namespace gpl::peer {

/// Lists the files that a job was submitted with. If this peer lacks them, it queries the trusted
/// peers in turn. The object lives on the loop's thread, and destroying it cancels the search.
class SourceSearch {
 public:
  /// Code::not_found: no reachable peer has them. Code::busy: a peer is still starting.
  using Done = std::function<void(Result<wire::Results>)>;

  /// Starts at once. `done` is called once, later.
  SourceSearch(const ResultSearch::Dependencies& dependencies, const ClusterState& state,
               const JobRecord& job, bool queries_others, wire::AskResults query, Done done);
  ~SourceSearch() { deps_.far.forget(request_); }
  SourceSearch(const SourceSearch&) = delete;
  SourceSearch& operator=(const SourceSearch&) = delete;

  /// After Code::not_found: whether a peer that may have them did not respond.
  bool may_return() const { return may_return_; }

 private:
  void query_next();
  void take(PeerId peer, Result<wire::Answer> response);
  Error absence() const;

  ResultSearch::Dependencies deps_;
  wire::AskResults query_;
  Done done_;
  std::deque<PeerId> candidates_;
  std::vector<std::string> unavailable_;  ///< names of the peers that could not be queried
  std::vector<wire::ResultFile> files_;   ///< of the pages so far
  bool may_return_ = false;
  FarSessions::Number request_ = 0;
  Ticket ticket_;
};

}  // namespace gpl::peer
