#include "core/place/steering.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>

#include "core/state/failure_change.h"
#include "gpl/core/claimant.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// A retry uses up one of the task's attempts, so it waits this long for a better place.
constexpr Duration retry_trial_pause = seconds(30);

/// The pause before a suspect's next trial. The long ones stop it for all but long arrays, which
/// thus find out when a machine has been repaired.
Duration pause_before_trial(std::uint32_t suspicion, std::uint32_t trials) {
  constexpr std::array short_pauses = {seconds(0), seconds(1), seconds(10), seconds(60)};
  constexpr std::array long_pauses = {seconds(300), seconds(1200), seconds(4800), seconds(19'200)};
  if (suspicion <= short_pauses.size()) return short_pauses[suspicion - 1];
  // Neighbouring tasks that started together may just have had the same bad parameter.
  if (trials == 0) return {};
  return long_pauses[std::min<std::size_t>(trials, long_pauses.size()) - 1];
}

bool is_at(const PlacedTasks& placed, const FailingPlace& place) {
  return placed.peer == place.peer &&
         (place.device.empty() || std::ranges::count(cards_of(placed.granted()), place.device) > 0);
}

}  // namespace

bool Steering::Verdict::takes(Task task) const {
  return task == Task::first_attempt_on_trial ? takes_first_attempt
                                              : task == Task::retry_on_trial && takes_retry;
}

Steering::Steering(const ClusterState& state, const JobRecord& job, Instant now) : now_(now) {
  const FailureHistory* history = job.failure_history->get();
  if (history == nullptr || history->places.size() >= FailureHistory::max_places) return;
  for (const FailingPlace& place : history->places) verdicts_.push_back({&place});
  if (verdicts_.empty() || !std::holds_alternative<Array>(job.description->shape) ||
      is_gang(*job.description))
    return;

  // The job works on these machines, as far as is known.
  std::set<PeerId> working;
  if (history->succeeded_on != PeerId{} &&
      !has_failed_at(*history, history->succeeded_on, history->succeeded_devices))
    working.insert(history->succeeded_on);
  std::vector<const PlacedTasks*> assignments;
  for (const AttemptId id : state.placed_of(job.id)) {
    const PlacedTasks* placed = assignments.emplace_back(state.find_placed(id));
    if (!state.find_peer(placed->peer)->down_at &&
        !has_failed_at(*history, placed->peer, cards_of(placed->granted())))
      working.insert(placed->peer);
  }
  if (working.empty()) return;
  const std::uint32_t by_chance = failures_by_chance(job);
  // The more often tasks fail by themselves, the less each further failure proves.
  const std::uint32_t per_degree = 1 + by_chance / 4;
  for (Verdict& verdict : verdicts_) {
    const FailingPlace& place = *verdict.place;
    if (place.failures > by_chance && !(place.device.empty() && working.contains(place.peer)))
      judge_place(verdict, 1 + (place.failures - by_chance - 1) / per_degree, assignments);
  }
}

void Steering::judge_place(Verdict& verdict, std::uint32_t suspicion,
                           const std::vector<const PlacedTasks*>& assignments) {
  const FailingPlace& place = *verdict.place;
  // A task that has far outlasted all failures there shows that the place works.
  const Duration proof = milliseconds(2 * place.longest.count_ms + 1000);
  bool has_trial = false;
  for (const PlacedTasks* placed : assignments) {
    if (!is_at(*placed, place)) continue;
    if (placed->begun && has_come(placed->begun->at + proof)) return;
    has_trial = has_trial || placed->name.attempt >= place.next_assignment;
  }
  verdict.is_suspect = true;
  if (has_trial) return;
  const Duration pause = pause_before_trial(suspicion, place.trials);
  // A failure that lies far in the future was reported by a machine whose clock is ahead.
  const bool is_undated = now_ + longest_pause < place.last_at;
  verdict.takes_first_attempt = is_undated || has_come(place.last_at + pause);
  verdict.takes_retry = is_undated || has_come(place.last_at + std::max(pause, retry_trial_pause));
}

bool Steering::has_come(Instant at) {
  if (at > now_) changes_at_ = std::min(changes_at_.value_or(at), at);
  return at <= now_;
}

std::vector<AvoidedPlace> Steering::places_for(Task task) const {
  std::vector<AvoidedPlace> places;
  places.reserve(verdicts_.size());
  for (const Verdict& verdict : verdicts_)
    places.push_back({hex(verdict.place->peer.value), verdict.place->device,
                      verdict.place->failures, verdict.is_suspect && !verdict.takes(task)});
  return places;
}

bool Steering::allows_trial(Task task) const {
  return std::ranges::any_of(verdicts_, [&](const Verdict& each) { return each.takes(task); });
}

Wish& steered_wish(const ClusterState& state, Search& search, const Requirement& requirement,
                   std::vector<AvoidedPlace> places, std::uint32_t nodes,
                   const std::function<bool(std::size_t)>& may_use) {
  const bool minds_busy = requirement.gpus > 0 && !requirement.gpu_share && search.has_busy_gpu();
  if (!minds_busy && places.empty()) return search.wish_for(requirement);
  Requirement steered = requirement;
  Avoidance& avoid = *steered.avoid ? **steered.avoid : steered.avoid->emplace();
  avoid.places = std::move(places);
  const auto could_run = [&](bool avoids_busy) {
    avoid.busy_gpus = avoids_busy;
    Wish& wish = search.wish_for(steered);
    std::uint32_t missing = nodes;
    for (std::size_t room = 0; missing > 0 && room < search.rooms().size(); ++room) {
      if (!may_use(room)) continue;
      std::optional<bool>& fits = wish.seen[room].fits_in_the_end;
      if (!fits) fits = search.fits_in_the_end(state, wish.asked, search.rooms()[room]);
      if (*fits) --missing;
    }
    return missing == 0;
  };
  if (std::ranges::any_of(avoid.places, &AvoidedPlace::is_barred)) {
    if ((minds_busy && could_run(true)) || could_run(false)) return search.wish_for(steered);
    for (AvoidedPlace& place : avoid.places) place.is_barred = false;
  }
  avoid.busy_gpus = minds_busy && could_run(true);
  return search.wish_for(steered);
}

Requirement steered_requirement(const ClusterState& state, const JobRecord& job, Instant now) {
  const Requirement& requirement = job.description->requirement;
  if (requirement.gpus == 0 && !*job.failure_history) return asked_by(state, job);
  Earmarks earmarks;
  PassAtWork pass(state, now, 1, {}, earmarks);
  return with_claimant(pass.wish_of(job).asked, claimant_of(job));
}

Requirement steered_requirement(const ClusterState& state, const Requirement& requirement,
                                std::uint32_t nodes, Instant now) {
  if (requirement.gpus == 0) return asked_in_cluster(requirement);
  Search search(state, now, {});
  return steered_wish(state, search, requirement, {}, nodes, [](std::size_t) { return true; })
      .asked;
}

}  // namespace gpl
