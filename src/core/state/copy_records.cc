// Applies command::Copied.
#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "core/state/state_change.h"
#include "core/state/stored_tasks.h"
#include "gpl/core/copies.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// Adds or removes the holder. A new one replaces those that have left, or else the oldest.
void update_holders(const State& state, const command::Copied& copied, std::size_t limit,
                    std::vector<PeerId>& holders) {
  if (copied.dropped) std::erase(holders, copied.holder);
  if (copied.dropped || std::ranges::count(holders, copied.holder) > 0) return;
  std::erase_if(holders, [&](PeerId peer) { return state.peers.find(peer) == nullptr; });
  if (holders.size() >= limit) holders.erase(holders.begin());
  holders.push_back(copied.holder);
}

void update_row(const State& state, const command::Copied& copied, StoredTasks& row) {
  const bool is_output = copied.what == CopyKind::output;
  MoreCopies& more = is_output ? *row.more_output : *row.more_files;
  if (copied.holder == row.worker) {
    (copied.what == CopyKind::all_files ? *row.all_files : more).is_deleted = copied.dropped;
    return;
  }
  std::vector<PeerId> holders = copies_of(row, is_output ? CopyKind::output : CopyKind::files);
  update_holders(state, copied, state.rules.has_one_copy ? 1 : MoreCopies::max_holders, holders);
  (is_output ? row.output_copy : row.files_copy) = holders.empty() ? PeerId{} : holders.front();
  more.holders.assign(holders.begin() + (holders.empty() ? 0 : 1), holders.end());
  if (is_output) return;
  std::vector<PeerId>& with_all = row.all_files->holders;
  if (copied.what == CopyKind::all_files)
    update_holders(state, copied, MoreCopies::max_holders, with_all);
  std::erase_if(with_all, [&](PeerId peer) { return std::ranges::count(holders, peer) == 0; });
}

bool record_inputs(State& state, const command::Copied& copied) {
  const JobRecord& job = *state.jobs.find(copied.job);
  // An ended job's files can be a layer of another job's input.
  if ((job.has_ended() && state.rules.copies_only_live) || copied.holder == job.submitter.peer)
    return false;
  std::vector<PeerId> holders = *job.input_copies;
  update_holders(state, copied, MoreCopies::max_holders, holders);
  if (holders == *job.input_copies) return false;
  state.jobs.write(copied.job).input_copies = holders;
  return true;
}

bool record_checkpoint(State& state, const command::Copied& copied) {
  bool has_changed = false;
  for (std::size_t at = 0; at < state.jobs.find(copied.job)->checkpoints.size(); ++at) {
    const command::Checkpoint& before = state.jobs.find(copied.job)->checkpoints[at];
    if (before.tree != *copied.tree) continue;
    command::Checkpoint saved = before;
    if (*saved.is_deleted && !copied.dropped) saved.holders.clear();
    update_holders(state, copied, MoreCopies::max_holders, saved.holders);
    if (!copied.dropped) saved.is_deleted = false;
    // A checkpoint always names a holder.
    if (saved.holders.empty()) {
      saved.holders = before.holders;
      saved.is_deleted = true;
    }
    if (saved == before) continue;
    state.jobs.write(copied.job).checkpoints[at] = saved;
    has_changed = true;
  }
  return has_changed;
}

bool record_decline(State& state, const command::Copied& copied) {
  std::vector<PeerId> peers = *state.jobs.find(copied.job)->full_peers;
  std::erase_if(peers, [&](PeerId peer) { return state.peers.find(peer) == nullptr; });
  if (peers.size() >= JobRecord::max_full_peers || std::ranges::count(peers, copied.holder) > 0)
    return false;
  peers.push_back(copied.holder);
  state.jobs.write(copied.job).full_peers = peers;
  return true;
}

}  // namespace

Status apply(State& state, const command::Copied& copied, Effect& effect) {
  if (copied.tasks.size() > command::Copied::max_ranges)
    return Error{Code::too_large, counted(copied.tasks.size(), "task range") +
                                      " in one copy record exceed the limit of " +
                                      std::to_string(command::Copied::max_ranges)};
  if (std::ranges::any_of(copied.tasks, [](TaskRange range) { return range.first > range.last; }))
    return Error{Code::invalid, "invalid task range: the last task is lower than the first"};
  if (state.jobs.find(copied.job) == nullptr) return no_such_job(copied.job);
  const PeerRecord* holder = state.peers.find(copied.holder);
  if (holder == nullptr) return no_such_peer(copied.holder);
  const auto update_rows = [&](const auto& change) {
    return stored_tasks::update(state, copied.job, copied.placing, copied.tasks, change);
  };
  if (state.rules.has_one_copy) {
    bool is_worker = false;
    update_rows([&](const StoredTasks& row) { is_worker = is_worker || row.worker == holder->id; });
    if (is_worker)
      return Error{Code::invalid,
                   holder->offer.name + " ran these tasks, so it cannot hold their second copy"};
  }

  if (*copied.is_declined)
    effect.changed = record_decline(state, copied);
  else if (copied.what == CopyKind::inputs)
    effect.changed = record_inputs(state, copied);
  else if (copied.what == CopyKind::checkpoint)
    effect.changed = record_checkpoint(state, copied);
  else
    effect.changed = update_rows([&](StoredTasks& row) { update_row(state, copied, row); });
  return success();
}

}  // namespace gpl
