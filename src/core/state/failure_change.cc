#include "core/state/failure_change.h"

#include <algorithm>
#include <tuple>

#include "gpl/core/service.h"

namespace gpl {
namespace {

template <class Places>
auto position_of_place(Places& places, PeerId peer, const std::string& device) {
  return std::ranges::lower_bound(places, std::tie(peer, device), {}, [](const FailingPlace& each) {
    return std::tie(each.peer, each.device);
  });
}

template <class Places>
auto find_failing_place(Places& places, PeerId peer, const std::string& device) {
  const auto at = position_of_place(places, peer, device);
  return at != places.end() && at->peer == peer && at->device == device ? at : places.end();
}

bool can_be_steered(const JobRecord& job) {
  const JobDescription& asked = *job.description;
  return !job.rules->has_no_failure_history &&
         (asked.retries > 0 || is_service(asked) || std::holds_alternative<Array>(asked.shape));
}

void record_success(FailureHistory& history, const PlacedTasks& placed) {
  const auto clear = [&](const std::string& device) {
    const auto place = find_failing_place(history.places, placed.peer, device);
    if (place == history.places.end()) return std::uint32_t{0};
    const std::uint32_t failures = place->failures;
    history.places.erase(place);
    return failures;
  };
  history.succeeded_on = placed.peer;
  history.succeeded_devices = cards_of(placed.allocation);
  const std::uint32_t on_machine = clear("");
  // Another card of the machine may have been at fault.
  std::uint32_t excused = history.succeeded_devices.empty() ? on_machine : 0;
  for (const std::string& card : history.succeeded_devices)
    excused = std::max(excused, clear(card));
  history.excused += excused;
}

void record_failures(const State& state, FailureHistory& history, const PlacedTasks& placed,
                     std::uint64_t count, Instant at) {
  std::vector<std::string> devices = cards_of(placed.allocation);
  devices.emplace_back();
  for (const std::string& device : devices) {
    auto place = find_failing_place(history.places, placed.peer, device);
    if (place == history.places.end()) {
      if (history.places.size() >= FailureHistory::max_places) continue;
      place =
          history.places.insert(position_of_place(history.places, placed.peer, device),
                                {placed.peer, device, state.peers.find(placed.peer)->offer.name});
    }
    if (place->failures > 0 && placed.name.attempt >= place->next_assignment) ++place->trials;
    place->failures = static_cast<std::uint32_t>(std::min(place->failures + count, most_tasks));
    place->last_at = at;
    const Duration took = at - (placed.begun ? placed.begun->at : placed.placed_at);
    place->longest = std::clamp(took, place->longest, longest_duration);
    place->next_assignment = state.counters.next_attempt;
  }
}

}  // namespace

void record_result(State& state, const PlacedTasks& placed, TaskRange tasks, const TasksEnd& end,
                   Instant at) {
  const JobRecord& job = *state.jobs.find(placed.job);
  if (!can_be_steered(job) || end.refusal != TasksEnd::Refusal::none || *placed.is_preempted ||
      std::holds_alternative<Lost>(end.outcome) || std::holds_alternative<Cancelled>(end.outcome))
    return;
  std::uint64_t count = tasks.count();
  for (const TaskRange& range : common_tasks(placed.cancelled, tasks)) count -= range.count();
  // A replica should never end by itself.
  const bool is_replica = is_service(*job.description);
  if (count == 0 || (is_replica && is_leaving(placed))) return;
  const bool has_failed = is_replica || end.outcome != Outcome{Exited{0}};
  if (!has_failed && !*job.failure_history) return;
  Boxed<FailureHistory>& history = *state.jobs.write(placed.job).failure_history;
  if (!history) history.emplace();
  if (!has_failed || (is_replica && is_stable(placed, at))) record_success(*history, placed);
  if (has_failed) record_failures(state, *history, placed, count, at);
}

void trim_failure_history(JobRecord& job) {
  if (!*job.failure_history) return;
  std::vector<FailingPlace> places = failing_places(job);
  if (places.empty())
    *job.failure_history = {};
  else
    (*job.failure_history)->places = std::move(places);
}

std::vector<std::string> cards_of(const Allocation& allocation) {
  std::vector<std::string> cards;
  cards.reserve(allocation.devices.size());
  for (const DeviceClaim& claim : allocation.devices)
    cards.push_back(device_id(claim.device.kind, claim.device.index));
  return cards;
}

bool has_failed_at(const FailureHistory& history, PeerId peer,
                   const std::vector<std::string>& cards) {
  const auto has_failed = [&](const std::string& device) {
    return find_failing_place(history.places, peer, device) != history.places.end();
  };
  return cards.empty() ? has_failed("") : std::ranges::any_of(cards, has_failed);
}

std::uint32_t failures_by_chance(const JobRecord& job) {
  // Integers give the same result on every machine, which the replicated state depends on.
  constexpr std::uint64_t certain = std::uint64_t{1} << 20U;
  constexpr std::uint64_t unlikely = certain / 1000;
  constexpr std::uint32_t max_failures = 1000;
  const std::uint64_t excused = std::min((*job.failure_history)->excused, most_tasks);
  const std::uint64_t attempts = excused + job.ended_count - job.failed_count + 1;
  std::uint32_t failures = 0;
  for (std::uint64_t chance = certain * excused / attempts;
       chance > unlikely && failures < max_failures; chance = chance * excused / attempts)
    ++failures;
  return failures;
}

std::vector<FailingPlace> failing_places(const JobRecord& job) {
  constexpr std::size_t max_named = 16;
  const FailureHistory* history = job.failure_history->get();
  if (history == nullptr || history->succeeded_on == PeerId{} ||
      has_failed_at(*history, history->succeeded_on, history->succeeded_devices))
    return {};
  // One failed task of an array says nothing about its place.
  const std::uint32_t tolerated =
      std::holds_alternative<Array>(job.description->shape) ? failures_by_chance(job) + 1 : 0;
  std::vector<FailingPlace> places;
  for (const FailingPlace& place : history->places) {
    if (place.failures <= tolerated) continue;
    // A machine stands for its cards, unless one card has all of its failures.
    if (!places.empty() && places.back().peer == place.peer && places.back().device.empty()) {
      if (place.failures < places.back().failures) continue;
      places.pop_back();
    }
    if (places.size() < max_named) places.push_back(place);
  }
  return places;
}

}  // namespace gpl
