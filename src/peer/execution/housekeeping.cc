#include "peer/execution/housekeeping.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "gpl/core/copies.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/peer_view.h"
#include "gpl/posix/allocator.h"
#include "gpl/posix/clock.h"
#include "peer/base/disk_space.h"

namespace gpl::peer {
namespace {

constexpr Duration secrets_wait = seconds(600);
constexpr Duration first_hour = seconds(60);
constexpr Duration hour = seconds(3600);
constexpr Duration make_room_every = seconds(30);

bool may_have_last_files(const ClusterState& state, const JobRecord& job, PeerId peer,
                         const std::string& name) {
  return job.ran_on == name || std::ranges::count(job.workers, peer) > 0 ||
         (job.gang && std::ranges::count(job.gang->peers, name) > 0) ||
         std::ranges::any_of(copy_items(state, job),
                             [&](const CopyItem& item) {
                               const bool is_files =
                                   item.kind == CopyKind::files || item.kind == CopyKind::all_files;
                               return item.origin == peer || (is_files && item.is_held_by(peer) &&
                                                              !item.is_held_by(item.origin));
                             }) ||
         std::ranges::count(state.stored(job.id), peer, &StoredTasks::worker) > 0;
}

/// The leader knows the other disks only by their offers.
std::vector<PeerId> peers_short_of_space(const ClusterState& state, const LocalPeer& local) {
  std::vector<PeerId> peers;
  for (const PeerId id : state.peers())
    if (const PeerRecord& peer = *state.find_peer(id);
        (!peer.down_at && !*peer.offer.ephemeral && peer.offer.closed == disk_full_word) ||
        (id == local.identity.peer && DiskSpace::of(local.state_folder).is_under_pressure()))
      peers.push_back(id);
  return peers;
}

}  // namespace

Housekeeping::Housekeeping(const Dependencies& deps, ClusterEvents& events)
    : deps_(deps),
      ages_(deps.local.state_folder),
      next_hour_(deps.local.loop.after(first_hour, [this] { each_hour(); })) {
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) {
    scan_ = {};
    drop_old_secrets();
  });
  events.tick.subscribe(ticket_, [this] { look(); });
}

void Housekeeping::look() {
  if (!tidied_.pending()) {
    tidied_ = deps_.local.loop.after(seconds(60), [] {});
    deps_.data.collect(DataSets::Need::tidy);
    // malloc keeps the buffers of past transfers for reuse.
    deps_.pool.submit(posix::release_freed_memory, Pool::Length::lengthy);
  }
  if (!made_room_.pending() && deps_.disk.shortage()) {
    made_room_ = deps_.local.loop.after(make_room_every, [] {});
    deps_.input_eviction.make_room(0, ticket_.guard([this] {
      if (!deps_.disk.shortage()) made_room_.cancel();
    }));
  }
  deps_.eviction.check([this](JobId job) { return ages_.of(job); });
  prune();
}

void Housekeeping::drop_old_secrets() {
  if (!deps_.replicated.consensus().has_caught_up()) return;
  const ClusterState& state = *deps_.replicated.state();
  for (const RequestId& request : deps_.secrets.list(secrets_wait)) {
    const auto job = state.find_request(request);
    if (!job || state.find_job(*job)->has_ended()) deps_.secrets.remove(request);
  }
}

void Housekeeping::each_hour() {
  next_hour_ = deps_.local.loop.after(hour, [this] { each_hour(); });
  const ClusterState* state = deps_.replicated.known_state();
  if (state != nullptr) drop_old_secrets();
  deps_.trees.let_go_of_old();
  deps_.data.collect(DataSets::Need::limits);
  deps_.data.trim_caches(
      attempt::CacheLimits::routine(deps_.local.state_folder, deps_.max_cache_bytes));
  deps_.pool.ask(
      ticket_,
      [ages = JobAges(deps_.local.state_folder), kept = deps_.results.jobs(),
       frozen = state != nullptr ? std::optional(state->freeze()) : std::nullopt]() mutable {
        Status looked = ages.look(frozen, kept);
        return std::pair(std::move(ages), std::move(looked));
      },
      [this](std::pair<JobAges, Status> looked) {
        if (!looked.second.ok()) deps_.local.note(looked.second.error().message);
        ages_ = std::move(looked.first);
        scan_.restart();
      },
      Pool::Length::lengthy);
}

/// Jobs are kept within the history limits, and for as long as a peer keeps files of theirs. A job
/// that is skipped is checked again in the next hour.
void Housekeeping::prune() {
  const ClusterState* state = deps_.replicated.known_state();
  const bool leads = state != nullptr && deps_.replicated.consensus().leads();
  if (!leads) scan_ = {};
  if (!leads || pruning_) return;
  HistoryScan::Step step = scan_.next(
      *state, ages_, [this](JobId job) { return deps_.results.is_value_fetched(job); },
      peers_short_of_space(*state, deps_.local));
  std::erase_if(step.jobs, [&](JobId job) {
    return state->find_job(job) == nullptr || deps_.results.has_kept(job);
  });
  if (step.jobs.empty() && !step.has_more) return;
  pruning_ = Pruning{std::move(step.jobs), step.has_more};
  for (const PeerId peer : state->peers()) {
    if (peer == deps_.local.identity.peer || pruning_->jobs.empty()) continue;
    if (!deps_.mesh.is_up(peer)) {
      spare_kept(peer, Error{Code::not_found, "not connected"});
      continue;
    }
    ++pruning_->awaited;
    static_cast<void>(deps_.far.ask(peer, wire::AskKeptJobs{pruning_->jobs},
                                    ticket_.guard([this, peer](const Result<wire::Answer>& said) {
                                      spare_kept(peer, said);
                                      if (--pruning_->awaited == 0) propose_pruning();
                                    })));
  }
  if (pruning_->awaited == 0) deps_.local.loop.post(ticket_.guard([this] { propose_pruning(); }));
}

/// If the peer does not respond, the files that it may have count as unfetched.
void Housekeeping::spare_kept(PeerId peer, const Result<wire::Answer>& said) {
  if (const auto* kept = said.ok() ? std::get_if<wire::KeptJobs>(&said.value()) : nullptr) {
    const std::set<JobId> spared(kept->jobs.begin(), kept->jobs.end());
    std::erase_if(pruning_->jobs, [&](JobId job) { return spared.contains(job); });
    return;
  }
  const std::string name = deps_.names.of(peer);
  std::erase_if(pruning_->jobs, [&](JobId id) {
    const JobRecord* job = deps_.replicated.known_job(id);
    if (job == nullptr) return true;
    const ClusterState& state = *deps_.replicated.known_state();
    return is_irreplaceable(
        {.has_other_copy = !may_have_last_files(state, *job, peer, name), .age = ages_.of(id)},
        state.history_limits());
  });
}

void Housekeeping::propose_pruning() {
  const auto go_on = [this](const Result<Applied>& applied) {
    const bool has_more = std::exchange(pruning_, std::nullopt)->has_more;
    if (!applied.ok()) scan_ = {};
    if (applied.ok() && has_more) prune();
  };
  if (pruning_->jobs.empty()) return go_on(Applied());
  deps_.replicated.propose(Command{command::Prune{std::move(pruning_->jobs), posix::wall_clock()}},
                           ticket_.guard(go_on));
}

}  // namespace gpl::peer
