#include "peer/execution/preparation/fetch_faults.h"

#include <algorithm>
#include <utility>

#include "gpl/core/copies.h"
#include "gpl/core/text.h"

namespace gpl::peer {
namespace {

/// An estimate for the attempt's files in the store and in their unpacked form.
std::uint64_t space_for(const ClusterState* state, const Fence& attempt) {
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(attempt) : nullptr;
  std::uint64_t bytes = 0;
  if (placed != nullptr)
    for (const DataSet& set : state->find_job(placed->job)->description->requirement.data)
      if (set.kind != DataSet::Kind::task_files) bytes += 2 * set.size_bytes;
  return bytes;
}

}  // namespace

std::string FetchFaults::unreachable_data(JobId id, TaskId task) const {
  const JobRecord* job = deps_.replicated.known_job(id);
  if (job == nullptr || !deps_.trees.is_restored()) return "";
  const ClusterState& state = *deps_.replicated.known_state();
  const auto is_away = [&](PeerId peer) {
    return state.find_peer(peer)->down_at && peer != deps_.local.identity.peer &&
           !deps_.mesh.is_up(peer);
  };
  const auto is_here = [&](const ContentId& tree) { return deps_.trees.is_pinned(tree); };
  const JobDescription& description = *job->description;
  for (const CopyItem& item : tree_items(state, *job)) {
    if (item.holders.empty() || !std::ranges::all_of(item.holders, is_away)) continue;
    const char* what = "its checkpoint is";
    if (item.kind == CopyKind::checkpoint) {
      if (item.tree != job->tree_of(task) || is_here(item.tree)) continue;
    } else if (!std::ranges::all_of(trees_of(description), is_here)) {
      what = "its input files are";
    } else if (!description.spec.secrets.empty() && !deps_.secrets.has(job->request)) {
      what = "its secrets are";
    } else {
      continue;
    }
    std::vector<std::string> names;
    names.reserve(item.holders.size());
    for (const PeerId peer : item.holders) names.push_back(state.find_peer(peer)->offer.name);
    return std::string(what) + " on " + in_words(names) +
           (names.size() == 1 ? ", which is" : ", which are") + " unreachable";
  }
  return "";
}

bool FetchFaults::is_disk_full_for_long() const {
  constexpr Duration wait_for_space = seconds(10);
  const std::optional<Moment> since = deps_.lender.disk_full_since();
  return since && deps_.local.loop.now() - *since >= wait_for_space;
}

bool FetchFaults::tries_again(const Fence& attempt, const Error& why, bool& failed_once,
                              RetryQueue& retries) {
  if (is_disk_full_for_long()) return false;
  if (why.code != Code::busy && !deps_.disk.shortage()) {
    if ((why.code != Code::io && why.code != Code::not_found) || std::exchange(failed_once, true))
      return false;
    deps_.local.note(why.message);
    if (why.code == Code::io) {
      deps_.eviction.make_room(space_for(deps_.replicated.known_state(), attempt),
                               [&retries, attempt] { retries.add(attempt); });
      return true;
    }
  }
  retries.add(attempt, why.code == Code::busy);
  return true;
}

}  // namespace gpl::peer
