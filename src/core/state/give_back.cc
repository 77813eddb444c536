#include "core/state/give_back.h"

#include <algorithm>

#include "core/place/assign_ahead.h"
#include "core/place/card_fitness.h"
#include "gpl/core/call_grants.h"
#include "gpl/core/worker.h"

namespace gpl {

void GiveBack::update(const Context& context, const PlacedTasks& placed, const GiveBack& of_holder,
                      const HasEnded& has_ended) {
  const ClusterState& state = context.view.state;
  if (const JobRecord& job = *state.find_job(placed.job); job.gang && job.rules->keeps_nodes)
    return;
  check_cards(context, placed, !deadline_);
  if (!deadline_) deadline_ = context.view.clocks.now + context.options.give_back_after;
  consider_cutting(context, placed, has_ended);
  consider_revoking(context, placed, of_holder);
  if (!context.is_shutting_down) return;
  is_paused_ = true;
  // Until the offer is recorded as closed, the scheduler would send the tasks here again.
  is_returned_ = is_returned_ || !state.find_peer(placed.peer)->offer.closed.empty();
}

void GiveBack::consider_revoking(const Context& context, const PlacedTasks& placed,
                                 const GiveBack& of_holder) {
  const WorkerView& view = context.view;
  const Moment now = view.clocks.now;
  const PlacedTasks& holder = view.state.holder_of(placed);
  if (&holder == &placed && !holds_slot_since_) holds_slot_since_ = now;
  if (placed.slot.is_default() || is_revoked_) return;
  const JobRecord& job = *view.state.find_job(placed.job);
  const auto [rival, is_new] = context.slot_has_rival.try_emplace(*placed.slot);
  if (is_new)
    rival->second = has_rival(view.state, job, {job.description->priority, JobId{}}, placed.peer,
                              view.clocks.at);
  // A revocation cannot be taken back, so a pause that ends does not start the job after all.
  is_revoked_ = rival->second || job.held || is_paused_ || context.is_shutting_down ||
                (context.offer && !context.offer->closed.empty());
  if (is_revoked_ || &holder == &placed) return;
  const Duration patience =
      is_ahead_by_default(*job.description) ? max_call_in_slot : context.options.revoke_after;
  const Moment due = std::min(*deadline_, *of_holder.holds_slot_since_ + patience);
  is_revoked_ = now >= due ||
                job.description->priority != view.state.find_job(holder.job)->description->priority;
  if (!is_revoked_) context.wake_at = std::min(context.wake_at, due);
}

/// Tasks that the keeper does not have are given back only once the recorded offer shows the
/// reason. A successor of this process then gives them back too, and the scheduler does not return
/// them.
void GiveBack::check_cards(const Context& context, const PlacedTasks& placed, bool is_new) {
  const WorkerView& view = context.view;
  const Allocation& allocation = view.state.holder_of(placed).allocation;
  const JobRecord& job = *view.state.find_job(placed.job);
  if (allocation.devices.empty()) return;
  const Requirement& asked = job.description->requirement;
  const PeerOffer& recorded = view.state.find_peer(placed.peer)->offer;
  // The scheduler may have chosen a busy card for want of others.
  if (is_new)
    had_room_ = placed.name.attempt < context.first_own ||
                !lacks_gpu_room(recorded, allocation, asked, true);
  const auto is_unfit = [&](const PeerOffer& offer) {
    return lacks_a_card(offer, allocation) || lacks_gpu_room(offer, allocation, asked, had_room_);
  };
  is_returned_ = is_returned_ || is_unfit(recorded);
  is_paused_ = is_returned_ || (context.offer && is_unfit(*context.offer));
}

/// Keeps only the first task that has not ended.
void GiveBack::consider_cutting(const Context& context, const PlacedTasks& placed,
                                const HasEnded& has_ended) {
  if (last_kept_ || placed.tasks.front().first == placed.tasks.back().last) return;
  const bool is_closed = context.offer && !context.offer->closed.empty();
  if (context.view.clocks.now < *deadline_ && !is_closed &&
      !context.view.state.find_job(placed.job)->held) {
    context.wake_at = std::min(context.wake_at, *deadline_);
    return;
  }
  for (const TaskRange& range : placed.tasks)
    for (TaskId task = range.first; task <= range.last; ++task.value) {
      last_kept_ = task;
      if (!has_ended(task)) return;
    }
}

}  // namespace gpl
