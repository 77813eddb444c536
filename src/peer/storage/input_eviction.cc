#include "peer/storage/input_eviction.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

namespace gpl::peer {
namespace {

/// About as much as a client sends after the peer has last checked its free space.
constexpr std::uint64_t upload_headroom_bytes = std::uint64_t{96} << 20U;
constexpr std::size_t max_eviction_batch = 256;
constexpr std::size_t max_asked_holders = 8;
/// Uploads wait meanwhile, so a round starts no request after this long.
constexpr Duration holder_query_timeout = seconds(5);
constexpr Duration rest_after_failure = seconds(3);

}  // namespace

std::uint64_t InputEviction::needed_bytes() const {
  const std::uint64_t headroom = std::min(upload_headroom_bytes, deps_.disk.total_bytes() / 4);
  return std::max(headroom, wanted_bytes_);
}

bool InputEviction::has_room() const { return !deps_.disk.lacks_room(needed_bytes()); }

bool InputEviction::is_due() const { return is_running() || (!rest_.pending() && !has_room()); }

void InputEviction::make_room(std::uint64_t bytes, std::function<void()> done) {
  if (bytes < deps_.disk.total_bytes()) wanted_bytes_ = std::max(wanted_bytes_, bytes);
  waiters_.push_back(std::move(done));
  if (waiters_.size() > 1) return;
  has_kept_inputs_ = false;
  starting.publish();
  deps_.data.collect(DataSets::Need::room,
                     ticket_.guard([this] { has_room() ? finish() : evict_caches(); }));
}

/// The hourly pass logs a cache that cannot be evicted.
void InputEviction::evict_caches() {
  deps_.data.trim_caches(
      {.min_free_bytes = deps_.disk.reserve_bytes() + needed_bytes()},
      ticket_.guard([this](const Status&) { has_room() ? finish() : find_candidates(); }));
}

void InputEviction::find_candidates() {
  const auto by_end = std::make_shared<std::map<std::uint64_t, JobId>>();
  const auto visit = [this, by_end](const JobRecord& job) {
    if (job.has_ended() && !deps_.trees.pinned_inputs(job).empty())
      by_end->emplace(job.end_number, job.id);
  };
  deps_.replicated.walk_jobs(ticket_, visit, [this, by_end](bool) {
    for (const auto& [end, job] : *by_end) candidates_.push_back(job);
    batch_size_ = 1;
    asks_until_ = deps_.local.loop.now() + holder_query_timeout;
    examine_batch();
  });
}

/// Jobs share chunks, so only removing shows what is gained. Growing batches keep the sweeps few.
void InputEviction::examine_batch() {
  if (candidates_.empty() || has_room()) return finish();
  const ClusterState* state = deps_.replicated.known_state();
  // A machine with the role worker only caches what the trusted ones hold.
  const bool evicts_all =
      deps_.evicts_last_copies ||
      (state != nullptr && state->roster().is_worker(deps_.local.identity.peer));
  std::map<ContentId, PeerId> unknown;
  for (; batch_.size() < batch_size_ && !candidates_.empty(); candidates_.pop_front()) {
    const JobRecord* job = deps_.replicated.known_job(candidates_.front());
    if (job == nullptr) continue;
    batch_.push_back(job->id);
    for (const ContentId& tree : deps_.trees.pinned_inputs(*job)) {
      // An environment is large, and its owner still has it.
      if (evicts_all || tree == tree_of(*job->description, DataSet::Kind::python) ||
          tree == tree_of(*job->description, DataSet::Kind::tools))
        evictable_.insert(tree);
      else if (deps_.local.loop.now() < asks_until_)
        unknown.emplace(tree, job->submitter.peer);
    }
  }
  batch_size_ = std::min(2 * batch_size_, max_eviction_batch);
  open_requests_ = unknown.size();
  deadline_ = deps_.local.loop.after(unknown.empty() ? Duration{} : holder_query_timeout,
                                     [this] { evict_batch(); });
  for (const auto& [tree, home] : unknown) {
    std::vector<PeerId> peers = deps_.mesh.trusted(home);
    peers.resize(std::min(peers.size(), max_asked_holders));
    deps_.far.ask_in_turn<wire::TreeKept>(
        std::move(peers), wire::AskTree{tree},
        batch_ticket_.guard([this](PeerId, const Result<wire::TreeKept>& kept) {
          if (kept.ok()) evictable_.insert(kept.value().tree);
          if (--open_requests_ == 0)
            deadline_ = deps_.local.loop.after({}, [this] { evict_batch(); });
        }));
  }
}

void InputEviction::evict_batch() {
  batch_ticket_ = Ticket();
  bool may_gain = false;
  for (const JobId id : std::exchange(batch_, {})) {
    const JobRecord* job = deps_.replicated.known_job(id);
    if (job == nullptr) continue;
    for (const ContentId& tree : deps_.trees.pinned_inputs(*job)) {
      if (evictable_.contains(tree)) deps_.trees.unpin(id, tree);
      has_kept_inputs_ = has_kept_inputs_ || !evictable_.contains(tree);
      may_gain = may_gain || !deps_.trees.is_pinned(tree);
    }
  }
  evictable_.clear();
  if (!may_gain) return examine_batch();
  deps_.data.collect(DataSets::Need::room, ticket_.guard([this] { examine_batch(); }));
}

void InputEviction::finish() {
  if (!has_room()) rest_ = deps_.local.loop.after(rest_after_failure, [] {});
  deps_.disk.set_advice(has_kept_inputs_ && !has_room()
                            ? "The inputs of ended jobs are kept for 'gpl rerun'. Run 'gpl data "
                              "prune' to delete them, or "
                              "'gpl data rm NAME' for one. With evict_inputs = true in the "
                              "worker's gpl.toml, the oldest "
                              "are deleted as needed"
                            : "'gpl data ls' shows what gpl stores, and 'gpl forget JOB' deletes a "
                              "job's output files");
  candidates_.clear();
  wanted_bytes_ = 0;
  for (const auto& done : std::exchange(waiters_, {})) done();
}

}  // namespace gpl::peer
