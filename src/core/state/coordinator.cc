#include "gpl/core/coordinator.h"

#include <algorithm>

#include "gpl/core/ephemeral_life.h"

namespace gpl {

Coordinator::Coordinator(PlacementRule rule, CoordinatorOptions options)
    : rule_(std::move(rule)), options_(options) {}

void Coordinator::began_to_lead(const LeaderView& view) {
  stopped_leading();
  leads_ = true;
  began_ = view.clocks.now;
  next_pass_ = began_ + options_.pass_every;
  next_place_ = began_;
  usage_ticked_ = began_;
  place_due_ = true;
}

void Coordinator::stopped_leading() { *this = Coordinator(std::move(rule_), options_); }

Renewed Coordinator::renew(const LeaderView& view, PeerId from, const Renew& asked) {
  const Moment now = view.clocks.now;
  if (!answers(from, now)) place_due_ = true;
  heard_[from] = now;
  return {asked, std::max(milliseconds(0), now - view.confirmed), view.last, view.state.epoch()};
}

void Coordinator::applied(bool own) {
  place_due_ = true;
  if (own) under_way_ = false;
}

void Coordinator::place_refused(Moment now) {
  was_refused_ = true;
  next_place_ = std::max(next_place_, now + refusal_pause_);
  refusal_pause_ = std::min(options_.pass_every, milliseconds(4 * refusal_pause_.count_ms + 4));
}

void Coordinator::tick(const LeaderView& view) {
  if (!leads_ || under_way_) return;
  if (next_pass_ <= view.clocks.now) pass(view);
  if (retry_at_ && *retry_at_ <= view.clocks.now) {
    retry_at_.reset();
    place_due_ = true;
  }
  // The state does not show yet what is under way: the rule would place it again.
  if (proposals_.empty() && place_due_ && next_place_ <= view.clocks.now) place(view);
}

std::vector<Command> Coordinator::take_proposals() {
  if (proposals_.empty()) return {};
  under_way_ = true;
  if (!std::exchange(was_refused_, false)) refusal_pause_ = {};
  return std::exchange(proposals_, {});
}

std::optional<Moment> Coordinator::wake_at() const {
  // What is under way is told when it has been applied.
  if (!leads_ || under_way_) return std::nullopt;
  Moment wake = place_due_ ? std::min(next_pass_, next_place_) : next_pass_;
  if (retry_at_) wake = std::min(wake, *retry_at_);
  return wake;
}

/// Leases that earlier leaders granted count from when this one began.
Moment Coordinator::heard_at(PeerId peer) const {
  const auto heard = heard_.find(peer);
  return heard == heard_.end() ? began_ : heard->second;
}

Moment Coordinator::lease_over_at(PeerId peer, Duration lease) const {
  return heard_at(peer) + across_clocks(lease);
}

bool Coordinator::answers(PeerId peer, Moment now) const {
  return heard_.contains(peer) && now < heard_at(peer) + across_clocks(options_.silence);
}

void Coordinator::pass(const LeaderView& view) {
  const Moment now = view.clocks.now;
  next_pass_ = now + options_.pass_every;
  tick_usage(view);
  if (const auto begin = view.state.next_begin_time(); begin && *begin <= view.clocks.at)
    proposals_.push_back(command::BeginJobs{.at = view.clocks.at});
  for (const PeerId peer : view.state.peers()) {
    if (now < heard_at(peer) + across_clocks(options_.silence)) continue;
    if (!view.state.find_peer(peer)->down_at)
      proposals_.push_back(command::PeerDown{peer, view.clocks.at});
    if (now >= lease_over_at(peer, shortest_lease)) count_leases(view, peer);
    // Tasks with a lease would be queued again at once, and may still be running.
    const MemberRecord* listed = view.state.roster().find_machine(peer);
    const bool is_excluded = listed != nullptr && !listed->is_current(view.clocks.at);
    const bool has_ended =
        is_ephemeral_worker_gone(view.state, peer, now - heard_at(peer), view.clocks.at);
    if ((view.state.find_peer(peer)->is_given_up || is_excluded || has_ended) &&
        !view.state.has_leases(peer))
      proposals_.push_back(command::PeerForgotten{peer, view.clocks.at});
  }
}

void Coordinator::tick_usage(const LeaderView& view) {
  constexpr Duration busy_interval = seconds(60);
  constexpr Duration idle_interval = seconds(3600);
  static_assert(busy_interval < UsageClock::max_step);
  const Accounts& accounts = view.state.accounts();
  const Duration elapsed = view.clocks.now - usage_ticked_;
  if (elapsed < (accounts.is_charging() ? busy_interval : idle_interval)) return;
  usage_ticked_ = view.clocks.now;
  if (accounts.is_charging() || accounts.has_usage_to_decay())
    proposals_.push_back(
        command::UsageTick{std::min(elapsed, command::UsageTick::max_elapsed), view.clocks.at});
}

void Coordinator::count_leases(const LeaderView& view, PeerId peer) {
  std::vector<PlacingName> over;
  for (const AttemptId id : view.state.placed_on(peer)) {
    const PlacedTasks& placed = *view.state.find_placed(id);
    const JobDescription& job = *view.state.find_job(placed.job)->description;
    if (job.on_loss != OnLoss::retry || over.size() == options_.most_placings) continue;
    if (lease_over_at(peer, effective_lease(job.lease)) <= view.clocks.now)
      over.push_back(placed.name);
  }
  if (!over.empty())
    proposals_.push_back(command::LeasesOver{peer, std::move(over), view.clocks.at});
}

void Coordinator::place(const LeaderView& view) {
  Placements found = rule_(view.state, view.clocks.at);
  next_place_ = view.clocks.now + found.pause;
  place_due_ = !found.complete;
  // What failed is tried again after a pause.
  if (found.again_at) {
    const Moment at = view.clocks.now + (*found.again_at - view.clocks.at);
    retry_at_ = std::min(retry_at_.value_or(at), at);
  }
  for (const command::Preempt& preempt : found.preemptions) proposals_.push_back(preempt);
  for (const command::Evict& evict : found.evictions) proposals_.push_back(evict);
  // A replacement without a peer only drains the previous version.
  for (command::ReplaceReplicas& replace : found.replacements)
    if (replace.placing.peer == PeerId{} || answers(replace.placing.peer, view.clocks.now))
      proposals_.push_back(std::move(replace));
  // Up by the state, but not heard: it may be gone, and who waits for it waits long.
  for (command::Place& place : found.places)
    if (answers(place.placing.peer, view.clocks.now)) proposals_.push_back(std::move(place));
  for (command::PlaceAhead& place : found.ahead)
    if (answers(place.peer, view.clocks.now)) proposals_.push_back(std::move(place));
  const auto is_heard = [&](const auto& node) { return answers(node.peer, view.clocks.now); };
  for (command::PlaceGang& gang : found.gangs)
    if (std::all_of(gang.nodes.begin(), gang.nodes.end(), is_heard))
      proposals_.push_back(std::move(gang));
}

}  // namespace gpl
