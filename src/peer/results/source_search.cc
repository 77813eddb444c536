#include "peer/results/source_search.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "gpl/core/text.h"

namespace gpl::peer {

SourceSearch::SourceSearch(const ResultSearch::Dependencies& dependencies,
                           const ClusterState& state, const JobRecord& job, bool queries_others,
                           wire::AskResults query, Done done)
    : deps_(dependencies), query_(std::move(query)), done_(std::move(done)) {
  for (const PeerId peer : state.peers()) {
    // A machine with the role worker could forge the files.
    if (!queries_others || peer == deps_.local.identity.peer || state.roster().is_worker(peer))
      continue;
    if (!deps_.mesh.is_up(peer) &&
        (peer == job.submitter.peer || std::ranges::count(*job.input_copies, peer) > 0 ||
         std::ranges::count(*job.attempt_peers, peer, &JobWorker::id) > 0))
      may_return_ = true;
    if (!deps_.mesh.is_up(peer))
      unavailable_.push_back(deps_.names.of(peer));
    else
      peer == job.submitter.peer ? candidates_.push_front(peer) : candidates_.push_back(peer);
  }
  deps_.reader.list_source(job, query_, ticket_, [this](Result<wire::Results> here) {
    if (here.ok() || here.error().code != Code::not_found) return done_(std::move(here));
    query_next();
  });
}

void SourceSearch::query_next() {
  if (candidates_.empty()) return done_(absence());
  const PeerId peer = candidates_.front();
  candidates_.pop_front();
  files_.clear();
  request_ = deps_.far.ask(peer, query_, [this, peer](Result<wire::Answer> response) {
    take(peer, std::move(response));
  });
}

void SourceSearch::take(PeerId peer, Result<wire::Answer> response) {
  if (!response.ok() || std::holds_alternative<wire::Again>(response.value())) {
    unavailable_.push_back(deps_.names.of(peer));
    may_return_ = true;
  }
  auto* page = response.ok() ? std::get_if<wire::Results>(&response.value()) : nullptr;
  if (page == nullptr) return query_next();
  std::ranges::move(page->files, std::back_inserter(files_));
  if (*page->has_more) return;
  page->files = std::move(files_);
  done_(std::move(*page));
}

Error SourceSearch::absence() const {
  const std::string source = "the source of " + name_of_job(query_.job);
  if (!unavailable_.empty())
    return {Code::not_found, source + " is on no reachable peer. It has expired, unless it is on " +
                                 joined(unavailable_, " or ") + ". See 'gpl peers'"};
  return {Code::not_found,
          source +
              " has expired. It was deleted by 'gpl forget' or 'gpl data', or to free disk space, "
              "or its machine left the cluster"};
}

}  // namespace gpl::peer
