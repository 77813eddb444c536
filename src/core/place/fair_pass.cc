#include "core/place/fair_pass.h"

#include <algorithm>
#include <utility>

#include "gpl/core/fair_share.h"

namespace gpl {
namespace {

constexpr std::size_t max_examined_jobs = 1024;   // in one pass
constexpr std::size_t max_preempting_tasks = 64;  // of one job at a time
/// A large job gets a claim this long after a later job of its owner has started ahead of it.
constexpr Duration overtaken_claim_delay = seconds(3600);

bool can_starve(const JobRecord& job) {
  const ResourceAmounts demand = demand_of(*job.description);
  return job.under_way_count == 0 && !*job.description->preemptible &&
         (demand.gpus > 1 || demand.cpus > 1 || demand.memory_bytes > 0);
}

bool is_claim_valid(const ClusterState& state, const QueueName& queue,
                    const ReservationClaim& claim) {
  return state.is_placeable(claim.job) && can_starve(*state.find_job(claim.job.job)) &&
         state.queues().at(queue).begin()->priority <= claim.top_priority;
}

}  // namespace

void claim_reservation(const ClusterState& state, const QueuePlace& job, Instant from,
                       FairProgress& progress) {
  if (!state.is_placeable(job) || !can_starve(*state.find_job(job.job))) return;
  const QueueName queue = queue_of(*state.find_job(job.job));
  const auto known = progress.claims.find(queue);
  if (known == progress.claims.end() || from < known->second.from ||
      !is_claim_valid(state, queue, known->second))
    progress.claims[queue] = {job, from, state.queues().at(queue).begin()->priority};
}

bool FairPass::run() {
  if (!has_room()) return true;
  serve_claim();
  std::map<Turn, const Queue*> turns = order();
  while (!turns.empty() && has_room() && !is_interrupted_) {
    const Queue& queue = *turns.extract(turns.begin()).mapped();
    QueueCursor& cursor = progress_.cursors[queue.first];
    if (retry_waiting(queue, cursor) || advance(queue, cursor)) turns[turn_of(queue)] = &queue;
  }
  return !is_interrupted_;
}

bool FairPass::has_room() const {
  return work_.has_room() || !state_.preemptible_assignments().empty();
}

/// Short passes keep the order current. The reservation alone needs a check for each peer.
std::size_t FairPass::check_budget() const {
  return work_.max_checks() / 10 + 2 * work_.search().rooms().size();
}

/// Whether the rest of the budget is needed for jobs that the round has not reached yet.
bool FairPass::must_continue_round() const {
  return work_.checks() > check_budget() * 3 / 4 || examined_ > max_examined_jobs / 2;
}

FairPass::Turn FairPass::turn_of(const Queue& queue) const {
  return {queue.first.is_preemptible, work_.ledger().standing_of(queue.first.person, now_),
          *queue.second.begin()};
}

std::map<FairPass::Turn, const FairPass::Queue*> FairPass::order() const {
  std::map<Turn, const Queue*> turns;
  for (const Queue& queue : state_.queues()) turns[turn_of(queue)] = &queue;
  return turns;
}

/// The order of people changes all the time. If the reservation followed it, a large job would
/// lose the resources that it has collected.
void FairPass::serve_claim() {
  auto& claims = progress_.claims;
  std::erase_if(claims,
                [&](const auto& each) { return !is_claim_valid(state_, each.first, each.second); });
  const auto oldest =
      std::ranges::min_element(claims, {}, [](const auto& each) { return each.second.from; });
  if (oldest == claims.end() || now_ < oldest->second.from) return;
  let_overtake(*state_.queues().find(oldest->first), oldest->second);
  const QueuePlace job = oldest->second.job;
  const Step result = step(job);
  if (result == Step::finished || (result == Step::waiting && !reserve(job))) claims.erase(oldest);
}

/// Each person ahead of the holder may start one task, so that a newcomer gets the next free slot.
void FairPass::let_overtake(const Queue& holder, ReservationClaim& claim) {
  for (const auto& [turn, queue] : order()) {
    if (queue == &holder || must_continue_round()) return;
    if (!claim.overtakers.contains(queue->first.person) &&
        step(*queue->second.begin()) == Step::assigned &&
        !preempting_.contains(queue->second.begin()->job))
      claim.overtakers.insert(queue->first.person);
  }
}

/// Resources that are freed during a long round must not go to whichever job the round has reached.
/// The cursor is not rewound, so every round ends. Returns true if a job got an assignment.
bool FairPass::retry_waiting(const Queue& queue, QueueCursor& cursor) {
  while (cursor.waiting && !retried_.contains(&queue)) {
    const auto at = queue.second.lower_bound(*cursor.waiting);
    cursor.waiting.reset();
    if (at == queue.second.end() || *cursor.last < *at) break;
    const QueuePlace job = cursor.waiting.emplace(*at);
    const bool had_reserved = reservation_ && reservation_->job == job;
    if (!had_reserved && must_continue_round()) break;
    ++examined_;
    switch (step(job)) {
      case Step::assigned:
        return true;
      case Step::finished:
        ++cursor.waiting->job.value;
        break;
      case Step::waiting:
        if (reserve(job)) claim_reservation(state_, job, now_, progress_);
        retried_.insert(&queue);
        break;
    }
  }
  return false;
}

/// Examines jobs until one gets an assignment, and then returns true.
bool FairPass::advance(const Queue& queue, QueueCursor& cursor) {
  const std::set<QueuePlace>& jobs = queue.second;
  for (auto at = cursor.last ? jobs.upper_bound(*cursor.last) : jobs.begin(); at != jobs.end();) {
    const QueuePlace job = *at;
    is_interrupted_ =
        ++examined_ > max_examined_jobs || (has_advanced_ && work_.checks() > check_budget());
    if (is_interrupted_) return false;
    if (const std::optional<QueuePlace> end = impossible_.end_of_stretch(job)) {
      cursor.last = end;
      at = jobs.upper_bound(*end);
      continue;
    }
    const Step result = step(job);
    if (result != Step::assigned || !preempting_.contains(job.job)) has_advanced_ = true;
    if (result == Step::assigned) {
      if (cursor.waiting)
        claim_reservation(state_, *cursor.waiting, now_ + overtaken_claim_delay, progress_);
      return true;
    }
    if (result == Step::waiting) {
      const bool reserves = reserve(job);
      if (reserves) claim_reservation(state_, job, now_, progress_);
      if (reserves || !cursor.waiting) cursor.waiting = job;
      retried_.insert(&queue);
    }
    cursor.last = *at++;
  }
  return false;
}

FairPass::Step FairPass::step(const QueuePlace& place) {
  using Look = PassAtWork::Look;
  const JobRecord& job = *state_.find_job(place.job);
  const auto preempting = preempting_.find(job.id);
  const std::size_t awaiting = preempting != preempting_.end() ? preempting->second : 0;
  switch (work_.place_next(job)) {
    case Look::placed:
      return Step::assigned;
    case Look::done:
      return awaiting > 0 ? Step::waiting : Step::finished;
    case Look::capped:
    case Look::out_of_checks:
      return Step::waiting;
    case Look::stuck:
    case Look::refused:
      break;
  }
  if (work_.is_impossible(place)) {
    impossible_.add(state_, place);
    return Step::finished;
  }
  if (awaiting == max_preempting_tasks || !preemption_.make_room(job)) return Step::waiting;
  work_.skip_next(job);
  ++preempting_[job.id];
  return Step::assigned;
}

/// Returns true if the waiting job gets the reservation of this pass.
bool FairPass::reserve(const QueuePlace& job) {
  if (has_reserved_ || work_.place_next(*state_.find_job(job.job)) != PassAtWork::Look::stuck)
    return false;
  std::optional<KeptPeer> kept = work_.reserve(job, reservation_);
  has_reserved_ = kept.has_value();
  if (kept) reservation_ = std::move(kept);
  return has_reserved_;
}

}  // namespace gpl
