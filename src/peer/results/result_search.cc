#include "peer/results/result_search.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "gpl/core/text.h"

#include "peer/base/task_ranges.h"

namespace gpl::peer {
namespace {

constexpr Duration optional_peer_timeout = seconds(5);
constexpr Duration search_round_interval = milliseconds(500);

}  // namespace

std::optional<TaskRange> requested_tasks(const wire::AskResults& request) {
  return request.task ? TaskRange{*request.task, *request.task} : *request.tasks;
}

ResultSearch::ResultSearch(const Dependencies& dependencies, wire::AskResults request,
                           Duration timeout, std::vector<wire::ResultFile> running, Done done)
    : deps_(dependencies),
      request_(std::move(request)),
      deadline_(deps_.local.loop.now() + timeout),
      done_(std::move(done)) {
  const ClusterState* state = deps_.replicated.state();
  if (request_.so_far && state != nullptr) {
    ended_before_.emplace();
    for (const StoredTasks& row : selected_rows(*state, request_.job, requested_tasks(request_)))
      ended_before_->push_back(row.tasks);
  }
  deps_.reader.list(request_.job, requested_tasks(request_), ticket_,
                    [this, running = std::move(running)](wire::Results here) mutable {
                      std::ranges::move(running, std::back_inserter(here.files));
                      listings_.emplace(deps_.local.identity.peer, std::move(here));
                      deps_.local.loop.at_end_of_turn(ticket_.guard([this] { ask_peers(); }));
                    });
}

ResultSearch::~ResultSearch() {
  for (const auto& [peer, pending] : pending_) deps_.far.forget(pending.number);
}

/// Ends the search if there is none.
std::optional<ResultQuery> ResultSearch::query() {
  const ClusterState* state = deps_.replicated.state();
  const JobRecord* job = state != nullptr ? state->find_job(request_.job) : nullptr;
  if (job == nullptr) {
    std::exchange(done_, nullptr)(
        state == nullptr ? Error{Code::busy, "the peer's write-ahead log is not open"}
                         : Error{Code::not_found, "there is no " + name_of_job(request_.job)});
    return std::nullopt;
  }
  return ResultQuery{*state,
                     *job,
                     requested_tasks(request_),
                     request_.so_far,
                     [this, job](PeerId peer) { return deps_.names.of(peer, *job); },
                     ended_before_,
                     *request_.only_stored,
                     *request_.with_earlier};
}

void ResultSearch::ask_peers() {
  const std::optional<ResultQuery> what = query();
  if (!what) return;
  ResultSources sources = find_result_sources(*what);

  optional_limit_ = deps_.local.loop.after(
      optional_peer_timeout, [this, required = sources.required] { drop_optional(required); });
  sources.required.merge(sources.optional);
  for (const PeerId peer : sources.required) {
    if (!deps_.mesh.is_up(peer) || listings_.contains(peer) || refusals_.contains(peer)) continue;
    pending_[peer].number = deps_.far.ask(
        peer, request_,
        [this, peer](Result<wire::Answer> response) { take(peer, std::move(response)); });
  }
  if (pending_.empty()) conclude();
}

void ResultSearch::take(PeerId peer, Result<wire::Answer> response) {
  if (auto* page = response.ok() ? std::get_if<wire::Results>(&response.value()) : nullptr) {
    std::vector<wire::ResultFile>& files = pending_.at(peer).files;
    std::ranges::move(page->files, std::back_inserter(files));
    if (*page->has_more) return;
    page->files = std::move(files);
    listings_.emplace(peer, std::move(*page));
  } else if (const auto* refused =
                 response.ok() ? std::get_if<wire::Refused>(&response.value()) : nullptr) {
    refusals_.emplace(peer, refused->message);
  }
  pending_.erase(peer);
  if (pending_.empty()) conclude();
}

/// A peer is silent while its log lags or its keeper starts. Only a required one is waited for.
void ResultSearch::drop_optional(const std::set<PeerId>& required) {
  const auto dropped = std::erase_if(pending_, [&](const auto& each) {
    if (!required.contains(each.first)) deps_.far.forget(each.second.number);
    return !required.contains(each.first);
  });
  if (dropped > 0 && pending_.empty()) conclude();
}

void ResultSearch::conclude() {
  const std::optional<ResultQuery> what = query();
  if (!what) return;
  MergedResults merged = merge_results(*what, listings_);
  const bool may_complete =
      !merged.results.missing->empty() &&
      std::ranges::any_of(find_result_sources(*what).required, [&](PeerId peer) {
        return !listings_.contains(peer) && !refusals_.contains(peer) &&
               what->state.find_peer(peer) != nullptr;
      });
  if (may_complete && deps_.local.loop.now() < deadline_) {
    next_round_ = deps_.local.loop.after(search_round_interval, [this] { ask_peers(); });
    return;
  }
  // A peer that refused is reachable, and its reason says more.
  for (const auto& [peer, reason] : refusals_) {
    if (merged.results.missing->empty()) break;
    std::string message = "cannot list the job's output files on " + what->name_of(peer);
    message += ": " + reason;
    merged.results.missing->push_back({{}, wire::MissingFiles::Cause::unreachable, message});
    merged.results.lacking = summarize_missing(*merged.results.missing);
  }
  std::exchange(done_, nullptr)(std::move(merged));
}

}  // namespace gpl::peer
