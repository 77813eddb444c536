#include "gpl/core/scheduler.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <utility>
#include <vector>

#include "core/place/assign_ahead.h"
#include "core/place/cpu_lending.h"
#include "core/place/device_fit.h"
#include "core/place/fair_pass.h"
#include "core/place/replica_replacement.h"
#include "core/place/scheduler_pass.h"
#include "core/place/steering.h"
#include "gpl/core/claimant.h"
#include "gpl/core/eviction.h"
#include "gpl/core/fair_share.h"

namespace gpl {
namespace {

constexpr std::size_t most_checks = 64;
constexpr std::size_t most_in_front = 4;

bool may_start(const ClusterState& state, const JobDescription& description) {
  if (description.held || !description.services->empty() || !is_placed_by_task(description.shape))
    return false;
  // Only a pass compares the size of a machine with the owner's quota.
  if (*description.requirement.is_exclusive) return false;
  // One that ended otherwise than it had to, ends this one: that is for the state to say.
  return std::all_of(description.after.begin(), description.after.end(),
                     [&](const Dependency& dependency) {
                       const JobRecord* job = state.find_job(dependency.job);
                       return job != nullptr && job->has_ended() && dependency.after != After::each;
                     });
}

/// Of the tasks before its first gap.
std::uint64_t most_placings(const JobDescription& description) {
  const TaskRange tasks = tasks_among(description.shape, tasks_of(description.shape)).front();
  const auto* array = std::get_if<Array>(&description.shape);
  if (array == nullptr || !array->limit) return tasks.count();
  return std::min(tasks.count(), *array->limit);
}

/// A job that is being submitted, and those whose turn is before its own.
class Newcomer {
 public:
  Newcomer(const ClusterState& state, const JobDescription& description, Instant now,
           const std::set<PeerId>& away, PeerId home, std::string_view person)
      : state_(state),
        description_(description),
        home_(home),
        person_(person),
        now_(now),
        search_(state, now, away) {}

  std::vector<command::Placing> place();

 private:
  bool lets(std::size_t room, const Allocation& allocation);
  bool lets_now(const QueuePlace& job, const Requirement& asked, const Fit& fit, Room& room,
                const Allocation& allocation);

  const ClusterState& state_;
  const JobDescription& description_;
  PeerId home_;
  std::string_view person_;
  Instant now_;
  Search search_;
  std::vector<QueuePlace> in_front_;
  std::vector<command::Placing> placings_;
};

std::vector<command::Placing> Newcomer::place() {
  const Requirement& needs = description_.requirement;
  const bool takes_cpu = needs.cpus || needs.reserves_default_cpu() || *needs.is_exclusive;
  // A job that reserves nothing delays no other.
  const bool takes_turn = takes_cpu || needs.gpus > 0 || needs.memory_bytes;
  // Each may have to be looked at once.
  if ((takes_cpu && !search_.has_free_cpu()) || search_.rooms().size() > most_checks) return {};
  const QueuePlace own{description_.priority, state_.next_job()};
  for (auto job = state_.placeable_after({}); takes_turn && job && *job < own;
       job = state_.placeable_after(job)) {
    if (in_front_.size() == most_in_front) return {};
    in_front_.push_back(*job);
  }
  const Locality locality(state_, description_, home_, person_);
  Wish& wish =
      steered_wish(state_, search_,
                   locality.claimant ? with_claimant(description_.requirement, *locality.claimant)
                                     : description_.requirement,
                   {}, 1, [](std::size_t) { return true; });
  TaskId task = tasks_of(description_.shape).first;
  for (std::uint64_t left = most_placings(description_); left > 0; --left, ++task.value) {
    if (!placings_.empty() && search_.checks() >= most_checks) break;
    const auto room = search_.best(wish, locality, [&](std::size_t number) {
      return lets(number, *wish.seen[number].allocation);
    });
    if (!room) break;
    const Allocation& allocation = *wish.seen[*room].allocation;
    placings_.push_back({{task, task}, search_.rooms()[*room].peer(), allocation});
    search_.rooms()[*room].take(own.job, allocation);
  }
  return std::move(placings_);
}

// Which peer the scheduler keeps is not known here: each on which the first in front could run.
bool Newcomer::lets(std::size_t number, const Allocation& allocation) {
  if (!in_front_.empty() && search_.checks() >= most_checks) return false;
  Room& room = search_.rooms()[number];
  const PeerOffer& offer = state_.find_peer(room.peer())->offer;
  if (!has_time_for(offer, description_.spec.time_limit, now_)) return false;
  bool is_kept = false;
  for (const QueuePlace& job : in_front_) {
    const JobDescription& other = *state_.find_job(job.job)->description;
    if (state_.placings_left(job.job) == 0) continue;
    const Requirement asked = asked_in_cluster(other.requirement);
    const Fit fit = search_.judge_in(asked, room);
    if (fit.fits() || (is_gang(other) && fit.will_fit())) return false;  // its turn
    if (is_kept || !fit.will_fit()) continue;
    is_kept = true;
    if (!lets_now(job, asked, fit, room, allocation)) return false;
  }
  return true;
}

bool Newcomer::lets_now(const QueuePlace& job, const Requirement& asked, const Fit& fit, Room& room,
                        const Allocation& allocation) {
  Reservation reservation(state_, job, asked, room.peer(), room.view(), fit.free_by);
  if (reservation.lets_end_before(description_.spec, now_)) return true;
  for (const command::Placing& placing : placings_) {
    if (placing.peer == room.peer()) reservation.note(state_.next_job(), placing.allocation);
  }
  search_.count_check();
  return reservation.lets_beside(state_.next_job(), allocation, now_);
}

}  // namespace

Requirement asked_in_cluster(const Requirement& requirement) {
  Requirement asked = requirement;
  if (!asked.cpus) asked.cpus = asked.reserves_default_cpu() ? 1 : 0;
  return asked;
}

Allocation allocation_of(const Requirement& asked, const Placement& placement,
                         const PeerView& peer) {
  Allocation allocation;
  allocation.cpus = *asked.is_exclusive ? peer.host.cpus : asked.cpus.value_or(0);
  allocation.memory_bytes = asked.memory_bytes.value_or(0);
  allocation.unified_bytes = unified_bytes_of(asked, peer, placement.devices);
  for (const DeviceChoice& device : placement.devices)
    allocation.devices.push_back({device, placement.shared_memory_bytes});
  if (placement.environment)
    allocation.environment = peer.environments[*placement.environment].root;
  return allocation;
}

void Scheduler::restart() { *this = Scheduler(); }

Scheduler::Pass Scheduler::pass(const ClusterState& state, Instant now, std::size_t checks,
                                const std::set<PeerId>& away) {
  assert(checks > 0);
  PassAtWork work(state, now, checks, away, fair_.earmarks);
  impossible_.update(state, away);
  const bool is_shared = state.queues().size() > 1 || !state.preemptible_assignments().empty();
  const bool starts_round = is_shared ? fair_.cursors.empty() : !next_;
  if (starts_round) begin_round(state);
  Pass pass;
  pass.replacements = plan_replacements(state, now, work);
  if (is_shared) {
    FairPass fair(state, now, work, fair_, impossible_, before_);
    pass.complete = fair.run();
    pass.preemptions = fair.take_preemptions();
  } else {
    pass.complete = go_on(state, work);
    if (kept_) claim_reservation(state, kept_->job, now, fair_);
  }
  for (std::optional<KeptPeer>* kept : {&kept_, &before_})
    if (*kept && work.has_assigned((*kept)->job.job)) (*kept)->start_waiting(now);
  // Another round offers the released peers to the jobs that this one has passed.
  if (!starts_round && work.has_moved_reservation()) digest_ = ~state.digest();
  if (pass.complete) place_nested_calls(state, now, work);
  pass.places = work.take_places();
  if (pass.complete) pass.ahead = plan_ahead(state, now, work.search(), pass.places);
  pass.checks = work.checks();
  pass.gangs = work.take_gangs();
  pass.again_at = work.again_at();
  pass.evictions = plan_maintenance(state, now, pass.again_at);
  if (!pass.complete) return pass;
  next_.reset();
  fair_.cursors.clear();
  // What came between two passes of a round may concern jobs that the first has passed.
  pass.complete = state.digest() == digest_;
  return pass;
}

void Scheduler::begin_round(const ClusterState& state) {
  next_.reset();
  fair_.cursors.clear();
  fair_.earmarks.clear();
  if (kept_) before_ = std::exchange(kept_, std::nullopt);
  if (before_) before_->free_by.reset();
  digest_ = state.digest();
}

/// To the end of the queue (true), or until there are no checks left. What a peer is kept for comes
/// before what is behind it.
bool Scheduler::go_on(const ClusterState& state, PassAtWork& work) {
  using Look = PassAtWork::Look;
  if (!work.has_room()) return true;
  std::optional<JobId> looked_at;
  if (next_ && kept_) {
    const QueuePlace first = kept_->job;
    looked_at = first.job;
    const Look look = state.is_placeable(first) ? work.look_at(first) : Look::done;
    if (look == Look::out_of_checks) {
      next_ = first;
      return false;
    }
    before_ = std::exchange(kept_, std::nullopt);
    if (look == Look::stuck) kept_ = work.reserve(first, before_);
    // What was kept is free for all that this round has passed.
    if (look == Look::done) begin_round(state);
    work.allow_another();
  }
  std::optional<QueuePlace> job = next_;
  if (!job || !state.is_placeable(*job)) job = state.placeable_after(job);
  for (; (job = impossible_.skip(state, job)); job = state.placeable_after(job)) {
    if (job->job == looked_at) continue;
    if (!work.has_room()) return true;
    const Look look = work.look_at(*job);
    if (look == Look::out_of_checks) {
      next_ = job;
      return false;
    }
    if (look != Look::stuck) continue;
    if (work.is_impossible(*job))
      impossible_.add(state, *job);
    else if (!kept_)
      kept_ = work.reserve(*job, before_);
  }
  return true;
}

std::vector<command::Placing> place_at_submit(const ClusterState& state,
                                              const JobDescription& description, Instant now,
                                              const std::set<PeerId>& away, PeerId home,
                                              std::string_view person) {
  if (!may_start(state, description)) return {};
  const bool is_preemptible = *description.preemptible;
  const ResourceAmounts caps = (is_preemptible ? Quota{} : state.accounts().quota_of(person)).caps;
  // Only a pass knows the order of people, and the earmarks within a cap.
  for (const auto& [queue, jobs] : state.queues())
    if (is_preemptible || queue.is_preemptible || queue.person != person || caps != Quota{}.caps)
      return {};
  std::vector<command::Placing> placings =
      Newcomer(state, description, now, away, home, person).place();
  ResourceAmounts used = state.accounts().use_of(person).regular;
  std::size_t allowed = 0;
  for (; allowed < placings.size() && fits_caps(caps, used, demand_of(description)); ++allowed)
    used = used + demand_of(description);
  placings.resize(allowed);
  return placings;
}

}  // namespace gpl
