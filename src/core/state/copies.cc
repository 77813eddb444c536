#include "gpl/core/copies.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "gpl/core/consumers.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/prng.h"

namespace gpl {
namespace {

using PeerTest = std::function<bool(const PeerRecord&)>;

bool is_tree_kind(CopyKind kind) {
  return kind == CopyKind::inputs || kind == CopyKind::checkpoint;
}

bool is_trusted_and_up(const ClusterState& state, const PeerRecord& peer) {
  return !peer.down_at && !state.roster().is_worker(peer.id);
}

bool is_leaving_cluster(const ClusterState& state, PeerId member) {
  return *state.find_peer(member)->offer.is_leaving;
}

std::optional<PeerId> choose_for_results(const ClusterState& state, const JobRecord& job,
                                         const PeerTest& qualifies, bool may_drain) {
  if (const PeerRecord* home = state.find_peer(job.submitter.peer);
      home != nullptr && qualifies(*home))
    return home->id;

  // Rendezvous hashing: the peer with the highest score for this job wins.
  const std::uint64_t job_hash = Prng(job.id.value).next();
  std::optional<PeerId> best;
  std::pair<bool, std::uint64_t> best_score;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (!qualifies(peer) || (!may_drain && peer.offer.closed == draining_word)) continue;
    const std::pair score(peer.offer.closed.empty(), Prng(job_hash ^ id.value).next());
    if (best && score <= best_score) continue;
    best = id;
    best_score = score;
  }
  return best;
}

/// Jobs share chunks, so their trees go to few peers: where the job runs, then to the leader. The
/// first copy of a new job or checkpoint goes there too.
std::optional<PeerId> choose_for_trees(const ClusterState& state, const JobRecord& job,
                                       const PeerTest& qualifies, bool may_drain, PeerId leader) {
  std::vector<PeerId> order;
  // No worker needs all files of --each-file, and each new assignment would start another copy.
  if (tree_of(*job.description, DataSet::Kind::task_files).empty())
    for (const AttemptId id : state.placed_of(job.id)) order.push_back(state.find_placed(id)->peer);
  order.push_back(leader);
  for (const PeerId id : state.peers()) order.push_back(id);
  const auto found = std::ranges::find_if(order, [&](PeerId id) {
    const PeerRecord* peer = state.find_peer(id);
    return peer != nullptr && qualifies(*peer) &&
           (may_drain || peer->offer.closed != draining_word);
  });
  return found != order.end() ? std::optional(*found) : std::nullopt;
}

bool may_take_copy(const ClusterState& state, const CopyItem& item, const PeerRecord& peer) {
  return is_trusted_and_up(state, peer) && peer.id != item.origin && !item.is_held_by(peer.id) &&
         !*peer.offer.is_leaving && peer.offer.closed != disk_full_word;
}

/// A draining peer may be about to leave, so it takes only what would otherwise be lost.
std::optional<PeerId> next_holder(const ClusterState& state, const CopyItem& item, PeerId leader,
                                  bool is_hand_over) {
  const JobRecord& job = *state.find_job(item.job);
  const PeerTest qualifies = [&](const PeerRecord& peer) {
    return may_take_copy(state, item, peer) && std::ranges::count(*job.full_peers, peer.id) == 0;
  };
  const auto choose = [&](bool may_drain) {
    return is_tree_kind(item.kind) ? choose_for_trees(state, job, qualifies, may_drain, leader)
                                   : choose_for_results(state, job, qualifies, may_drain);
  };
  const std::optional<PeerId> chosen = choose(false);
  return chosen || !is_hand_over ? chosen : choose(true);
}

/// The holders that the item can rely on. A leaving peer does not wait for an absent one.
std::uint32_t count_reliable(const ClusterState& state, const CopyItem& item, Instant now) {
  const auto leaves = [&](PeerId peer) { return is_leaving_cluster(state, peer); };
  const bool is_patient = std::ranges::none_of(item.holders, leaves);
  return static_cast<std::uint32_t>(std::ranges::count_if(item.holders, [&](PeerId peer) {
    const std::optional<Instant>& down_at = state.find_peer(peer)->down_at;
    return !leaves(peer) && (!down_at || (is_patient && now < *down_at + absence_before_repair));
  }));
}

bool lacks_holder(const ClusterState& state, const CopyItem& item, Instant now) {
  return count_reliable(state, item, now) < item.wanted;
}

void append_task(std::vector<TaskRange>& ranges, TaskId task) {
  if (!ranges.empty() && ranges.back().last.value + 1 == task.value)
    ranges.back().last = task;
  else
    ranges.push_back({task, task});
}

/// Results that their worker has deleted were forgotten or have expired, so the others must know
/// that they are not to be repaired.
CopyPlan plan_for_origin(const ClusterState& state, const CopyItem& item, const CopyView& view) {
  CopyPlan plan;
  if (is_tree_kind(item.kind)) return plan;
  const bool is_recorded = item.is_held_by(view.self);
  if (!is_recorded && state.roster().is_worker(view.self)) return plan;
  for (TaskId task = item.tasks.first; task <= item.tasks.last; ++task.value)
    if (view.holding(item, task) == (is_recorded ? Holding::absent : Holding::whole))
      append_task(is_recorded ? plan.drop : plan.record, task);
  return plan;
}

/// Once no other peer is left to try, those that lacked room try again.
bool should_fetch(const ClusterState& state, const CopyItem& item, const CopyView& view,
                  bool is_hand_over) {
  if (const std::optional<PeerId> next = next_holder(state, item, view.leader, is_hand_over))
    return next == view.self;
  return std::ranges::count(*state.find_job(item.job)->full_peers, view.self) > 0 &&
         may_take_copy(state, item, *state.find_peer(view.self));
}

std::vector<PeerId> members_among(const ClusterState& state, std::vector<PeerId> peers) {
  std::erase_if(peers, [&](PeerId peer) { return state.find_peer(peer) == nullptr; });
  return peers;
}

CopyItem result_item(const ClusterState& state, const StoredTasks& row, CopyKind kind,
                     bool is_protected) {
  const MoreCopies& more = kind == CopyKind::output  ? *row.more_output
                           : kind == CopyKind::files ? *row.more_files
                                                     : *row.all_files;
  std::vector<PeerId> holders = copies_of(row, kind);
  if (!more.is_deleted) holders.insert(holders.begin(), row.worker);
  const std::uint32_t wanted = is_protected && !more.is_deleted ? 2 : 1;
  return {kind,      row.job,    row.placing,
          row.tasks, row.worker, members_among(state, std::move(holders)),
          wanted};
}

}  // namespace

std::vector<PeerId> copies_of(const StoredTasks& row, CopyKind kind) {
  if (kind == CopyKind::all_files) return row.all_files->holders;
  const bool is_output = kind == CopyKind::output;
  std::vector<PeerId> holders = (is_output ? row.more_output : row.more_files)->holders;
  if (const PeerId first = is_output ? row.output_copy : row.files_copy; first != PeerId{})
    holders.insert(holders.begin(), first);
  return holders;
}

std::optional<PeerId> copy_holder(const ClusterState& state, const JobRecord& job, PeerId worker) {
  const auto qualifies = [&](const PeerRecord& peer) {
    return peer.id != worker && is_trusted_and_up(state, peer);
  };
  return choose_for_results(state, job, qualifies, false);
}

bool can_adopt_results(const ClusterState& state, PeerId peer) {
  return state.find_peer(peer) != nullptr && !state.roster().is_worker(peer);
}

bool CopyItem::is_held_by(PeerId peer) const { return std::ranges::count(holders, peer) > 0; }

std::vector<CopyItem> tree_items(const ClusterState& state, const JobRecord& job) {
  std::vector<CopyItem> items;
  const JobDescription& description = *job.description;
  const TaskId first = tasks_of(description.shape).first;
  if ((!job.has_ended() || has_source_consumer(state, job.id)) &&
      (!description.spec.secrets.empty() || !trees_of(description).empty())) {
    std::vector<PeerId> holders = *job.input_copies;
    holders.insert(holders.begin(), job.submitter.peer);
    items.push_back({CopyKind::inputs,
                     job.id,
                     {},
                     {first, first},
                     job.submitter.peer,
                     members_among(state, std::move(holders))});
  }
  for (const command::Checkpoint& saved : job.checkpoints) {
    const TaskId task = saved.attempt.task;
    if (*saved.is_deleted) continue;
    std::vector<PeerId> holders = members_among(state, saved.holders);
    std::erase_if(holders, [&](PeerId peer) { return state.roster().is_ephemeral(peer); });
    items.push_back({CopyKind::checkpoint,
                     job.id,
                     saved.attempt.placing(),
                     {task, task},
                     {},
                     std::move(holders),
                     2,
                     saved.tree});
  }
  return items;
}

std::vector<CopyItem> copy_items(const ClusterState& state, const JobRecord& job,
                                 std::optional<TaskRange> among) {
  std::vector<CopyItem> items = tree_items(state, job);
  std::erase_if(items,
                [&](const CopyItem& item) { return among && !among->contains(item.tasks.first); });
  for (const StoredTasks& row : state.stored(job.id, among))
    if (row.results.has_output) items.push_back(result_item(state, row, CopyKind::output, true));
  // The value of an attached call goes straight to its caller.
  const bool is_kept = !is_attached_call(job) || state.has_dependents(job.id);
  for (const StoredTasks& row : state.stored_files(job.id, among)) {
    if (is_kept || row.results.has_declared_files)
      items.push_back(result_item(state, row, CopyKind::files, true));
    items.push_back(result_item(state, row, CopyKind::all_files, is_kept));
  }
  return items;
}

std::vector<PeerId> first_copy_candidates(const ClusterState& state, std::vector<PeerId> linked) {
  std::erase_if(linked, [&](PeerId peer) {
    return state.find_peer(peer) != nullptr && is_leaving_cluster(state, peer);
  });
  std::stable_partition(linked.begin(), linked.end(), [&](PeerId id) {
    const PeerRecord* peer = state.find_peer(id);
    return peer == nullptr ||
           (peer->offer.closed != draining_word && peer->offer.closed != disk_full_word);
  });
  return linked;
}

bool concerns_peer(const ClusterState& state, const CopyItem& item, PeerId peer, Instant now) {
  return item.is_held_by(peer) || lacks_holder(state, item, now);
}

CopyPlan plan_copies(const ClusterState& state, const CopyItem& item, const CopyView& view) {
  CopyPlan plan;
  if (state.find_peer(view.self) == nullptr || !concerns_peer(state, item, view.self, view.now))
    return plan;
  if (view.self == item.origin) return plan_for_origin(state, item, view);
  for (const PeerId holder : item.holders)
    if (holder != view.self && view.is_linked(holder)) plan.sources.push_back(holder);
  plan.is_hand_over =
      std::ranges::any_of(item.holders,
                          [&](PeerId peer) { return is_leaving_cluster(state, peer); }) &&
      count_reliable(state, item, view.now) == 0;

  const bool is_recorded = item.is_held_by(view.self);
  const bool may_record = !state.roster().is_worker(view.self) &&
                          (item.holders.empty() || !is_leaving_cluster(state, view.self));
  const bool may_fetch =
      !is_recorded && !plan.sources.empty() && should_fetch(state, item, view, plan.is_hand_over);
  for (TaskId task = item.tasks.first; task <= item.tasks.last; ++task.value) {
    const Holding holding = view.holding(item, task);
    if (holding == Holding::unknown) continue;
    if (holding == Holding::whole || (holding == Holding::damaged && plan.sources.empty())) {
      if (!is_recorded && may_record) append_task(plan.record, task);
    } else if (is_recorded) {
      append_task(plan.drop, task);
    } else if (may_fetch && holding != Holding::arriving) {
      append_task(plan.fetch, task);
    }
  }
  return plan;
}

std::vector<command::Copied> copy_records(const CopyItem& item, const CopyPlan& plan,
                                          const CopyView& view) {
  std::vector<command::Copied> records;
  for (const bool dropped : {false, true})
    if (const std::vector<TaskRange>& tasks = dropped ? plan.drop : plan.record; !tasks.empty())
      records.push_back(
          {item.job, item.placing, tasks, item.kind, view.self, dropped, view.now, item.tree});
  return records;
}

HandOverState hand_over_state(const ClusterState& state, const CopyItem& item, PeerId peer) {
  if (std::ranges::any_of(item.holders, [&](PeerId holder) {
        return holder != peer && !is_leaving_cluster(state, holder) &&
               !state.find_peer(holder)->down_at;
      }))
    return HandOverState::done;
  if (next_holder(state, item, {}, true)) return HandOverState::awaited;
  const auto may_retry = [&](PeerId full) {
    return state.find_peer(full) != nullptr && may_take_copy(state, item, *state.find_peer(full));
  };
  return std::ranges::any_of(*state.find_job(item.job)->full_peers, may_retry)
             ? HandOverState::unlikely
             : HandOverState::impossible;
}

bool has_other_holder(const ClusterState& state, const CopyItem& item, PeerId peer) {
  return std::ranges::any_of(item.holders, [&](PeerId holder) {
    return holder != peer && !is_leaving_cluster(state, holder);
  });
}

std::optional<CopyCounts> count_copies(const ClusterState& state, const JobRecord& job) {
  CopyCounts counts;
  const auto lower = [&](const StoredTasks& row, CopyKind kind, std::uint32_t& count,
                         bool& is_set) {
    std::vector<PeerId> peers = copies_of(row, kind);
    peers.push_back(row.worker);
    const auto holders = static_cast<std::uint32_t>(members_among(state, std::move(peers)).size());
    count = std::exchange(is_set, true) ? std::min(count, holders) : holders;
  };
  for (const StoredTasks& row : state.stored(job.id)) {
    if (row.results.has_output) lower(row, CopyKind::output, counts.output, counts.left.has_output);
    if (row.results.has_files) lower(row, CopyKind::all_files, counts.files, counts.left.has_files);
  }
  for (const StoredTasks& row : *job.earlier_attempts)
    if (row.results.has_declared_files)
      lower(row, CopyKind::all_files, counts.files, counts.left.has_files);
  if (counts.left == TaskResults{}) return std::nullopt;
  return counts;
}

}  // namespace gpl
