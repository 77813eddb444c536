#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/prng.h"
#include "gpl/core/service.h"
#include "state_fixture.h"

namespace gpl::test {

/// Commands at random, sense and nonsense mixed, from a seed and the state that they meet.
class History {
 public:
  explicit History(std::uint64_t seed) : prng_(seed) {}

  Command next(const ClusterState& state) {
    now_ms_ += static_cast<std::int64_t>(prng_.below(5));
    if (state.is_past_cut() && prng_.one_in(3)) return service_command(state);
    switch (prng_.below(16)) {
      case 0:
      case 1:
        return submit(state);
      case 2:
      case 3:
      case 4:
      case 5:
      case 6: {
        const JobId job = some_job(state);
        return command::Place{job, some_placing(state, job), now()};
      }
      case 7:
      case 8:
        return command::Start{some_fence(state), now()};
      case 9:
      case 10:
      case 11:
        return report(state);
      case 12:
        if (prng_.one_in(2)) return command::Cancel{some_job(state), some_tasks(), now()};
        if (prng_.one_in(4))
          return command::Modify{
              some_job(state), {static_cast<std::int32_t>(prng_.below(3)), {}, {}}, now()};
        if (prng_.one_in(3)) return command::Hold{some_job(state), now()};
        return command::Release{some_job(state), now()};
      case 13:
        return peer_up(state);
      case 14:
        return loss(state);
      default:
        return rare(state);
    }
  }

 private:
  Instant now() const { return Instant{now_ms_}; }
  PeerId some_peer() { return PeerId{prng_.between(10, 14)}; }
  JobId some_job(const ClusterState& state) {
    const auto placeable = state.placeable(10);
    if (!placeable.empty() && !prng_.one_in(3)) return placeable[prng_.below(placeable.size())];
    const std::uint64_t next = state.next_job().value;
    const std::uint64_t back = prng_.below(12);
    return JobId{back > next ? 0 : next - back};
  }
  std::uint64_t some_task() { return prng_.below(9); }
  // Two draws are never arguments of one call: compilers evaluate those in different orders.
  TaskRange some_range() { return {TaskId{some_task()}, TaskId{some_task()}}; }
  std::optional<TaskRange> some_tasks() {
    if (prng_.one_in(2)) return std::nullopt;
    return some_range();
  }

  DeviceClaim some_claim() {
    DeviceClaim claim;
    claim.device.index = static_cast<int>(prng_.below(4));
    if (claim.device.index == 2 && !prng_.one_in(4))
      claim.device.slice = prng_.one_in(2) ? "MIG-a" : "MIG-b";
    if (prng_.one_in(2)) claim.shared_memory_bytes = prng_.between(0, 45);
    return claim;
  }
  Allocation some_allocation() {
    Allocation allocation;
    allocation.cpus = static_cast<int>(prng_.below(4));
    if (prng_.one_in(3)) allocation.memory_bytes = prng_.below(3) * 30;
    while (prng_.one_in(3)) allocation.devices.push_back(some_claim());
    if (prng_.one_in(8)) allocation.environment = prng_.one_in(3) ? "/opt" : "/usr";
    return allocation;
  }
  command::Placing some_placing(const ClusterState& state, JobId job) {
    TaskRange range = some_range();
    const auto waiting = waiting_tasks(state, job);
    if (!waiting.empty() && !prng_.one_in(8)) {
      range = waiting.front();
      range.last.value = std::min(range.last.value, range.first.value + prng_.below(3));
    }
    return {range, some_peer(), some_allocation()};
  }

  JobDescription some_description(const ClusterState& state) {
    JobDescription job = one_task();
    if (prng_.one_in(2))
      job.shape = Array{{TaskId{prng_.below(3)}, TaskId{prng_.between(2, 8)}},
                        prng_.one_in(2) ? std::optional(prng_.between(1, 3)) : std::nullopt};
    if (auto* array = std::get_if<Array>(&job.shape); array && array->tasks.last >= TaskId{7})
      array->gaps = {tasks(4, 5)};
    if (prng_.one_in(20)) job.shape = Gang{2, "plain"};
    if (prng_.one_in(20)) job.spec.command.clear();
    job.on_loss = static_cast<OnLoss>(prng_.below(3));
    job.retries = static_cast<std::uint32_t>(prng_.below(3));
    if (prng_.one_in(4) && job.retries > 0) job.retry_on = {1, 137};
    if (prng_.one_in(4)) job.max_failures = prng_.between(1, 3);
    job.held = prng_.one_in(10);
    if (prng_.one_in(3)) job.spec.time_limit = seconds(10);
    while (prng_.one_in(3))
      job.after.push_back({some_job(state), static_cast<After>(prng_.below(3))});
    return job;
  }
  Command submit(const ClusterState& state) {
    const RequestId request{1, prng_.one_in(10) ? prng_.below(requests_) : requests_++};
    command::Submit submit{request, {"", some_peer(), 1}, some_description(state), {}, now()};
    while (prng_.one_in(2)) submit.placings.push_back(some_placing(state, state.next_job()));
    return submit;
  }

  Command submit_service(const ClusterState& state) {
    const auto some_name = [&] { return prng_.one_in(4) ? "web" : "llm"; };
    JobDescription job = some_description(state);
    if (prng_.one_in(4)) job.services->push_back({some_name()});
    if (job.services->empty() || prng_.one_in(2)) {
      const auto replicas = static_cast<std::uint32_t>(prng_.between(1, 3));
      job = as_service(job, some_name(), replicas);
      std::get<Service>(job.shape).options->emplace().has_loss_policy = job.on_loss != OnLoss::wait;
      if (prng_.one_in(4)) job.spec.port->emplace(JobPort{8000, true});
      job.retries = 0;
      job.retry_on.clear();
      job.max_failures.reset();
    }
    return command::Submit{
        {1, requests_++}, {}, job, {{task(0), some_peer(), some_allocation()}}, now()};
  }
  Command service_command(const ClusterState& state) {
    const auto& services = state.services();
    if (services.empty() || prng_.one_in(8)) return submit_service(state);
    const JobId job =
        std::next(services.begin(), static_cast<int>(prng_.below(services.size())))->second;
    const auto some_replica = [&](JobId of) {
      const auto placed = state.placed_of(of);
      return placed.empty() ? some_fence(state)
                            : first_attempt(state, placed[prng_.below(placed.size())]);
    };
    const Fence replica = some_replica(job);
    const JobId previous = state.find_job(job)->service_state().replaces;
    command::Placing placing = some_placing(state, job);
    placing.tasks.last = placing.tasks.first;
    switch (prng_.below(10)) {
      case 0:
        return command::Wake{job, now()};
      case 1:
        return command::Modify{
            job, {{}, {}, {}, std::optional(static_cast<std::uint32_t>(prng_.below(5)))}, now()};
      case 2:
        return command::ReplaceReplicas{job, placing, {some_replica(previous).placing()}, now()};
      case 3:
        placing.tasks = {replica.task, replica.task};
        return command::ReplaceReplicas{job, placing, {replica.placing()}, now()};
      case 4:
        return report_of(replica, some_outcome(), now());
      case 5:
      case 6:
        return command::Place{job, placing, now()};
      default:
        return command::SetReadiness{replica, static_cast<Readiness>(prng_.below(3)), now()};
    }
  }

  Command report(const ClusterState& state) {
    const bool is_lost = !lost_.empty() && prng_.one_in(4);
    const Fence fence = is_lost ? lost_[prng_.below(lost_.size())] : some_fence(state);
    const Outcome outcome = some_outcome();
    if (is_lost) return report_of(fence, outcome, now(), true);
    command::Report report = report_of(fence, outcome, now(), prng_.one_in(3));
    TasksEnd& first = report.ends.front();
    first.tasks.last.value += prng_.below(3);
    first.refusal = static_cast<TasksEnd::Refusal>(prng_.one_in(4) ? prng_.below(3) : 0);
    first.began = prng_.one_in(2);
    if (state.is_past_cut()) first.results = TaskResults{prng_.one_in(2), prng_.one_in(2)};
    if (prng_.one_in(3)) {
      const std::uint64_t next = first.tasks.last.value + prng_.between(1, 3);
      report.ends.push_back({tasks(next, next + prng_.below(3)), some_outcome()});
    }
    if (prng_.one_in(2)) report.began_at = now();
    report.took = milliseconds(static_cast<std::int64_t>(prng_.below(5000)));
    return report;
  }

  // One under way, one that ended, or one that never was.
  Fence some_fence(const ClusterState& state) {
    const auto placed = state.placed_on(some_peer());
    if (!placed.empty() && !prng_.one_in(6)) {
      const PlacedTasks& one = *state.find_placed(placed[prng_.below(placed.size())]);
      fences_.push_back(one.attempt_at(one.tasks[prng_.below(one.tasks.size())].last));
      return fences_.back();
    }
    if (fences_.empty() || prng_.one_in(4))
      return {prng_.below(2), AttemptId{prng_.below(50)}, TaskId{some_task()}};
    return fences_[prng_.below(fences_.size())];
  }
  Outcome some_outcome() {
    switch (prng_.below(8)) {
      case 0:
        return Signalled{9, true};
      case 1:
        return TimedOut{};
      case 2:
        return Cancelled{};
      case 3:
        return FailedToStart{2, 127, "no such command"};
      case 4:
        return Lost{"power"};
      default:
        return Exited{static_cast<int>(prng_.below(3))};
    }
  }

  Command peer_up(const ClusterState& state) {
    const PeerId peer = some_peer();
    const PeerRecord* known = state.find_peer(peer);
    const std::string was = known != nullptr && !prng_.one_in(10) ? known->life : "";
    PeerOffer offer = offer_named("lab" + std::to_string(peer.value));
    if (prng_.one_in(4)) offer.accelerators[prng_.below(3)].usable = false;
    return command::PeerUp{peer, prng_.one_in(5) ? "life 2" : "life 1", was, offer, now()};
  }
  Command loss(const ClusterState& state) {
    const PeerId peer = some_peer();
    std::vector<PlacingName> names;
    for (const AttemptId id : state.placed_on(peer)) {
      const PlacedTasks& placed = *state.find_placed(id);
      const OnLoss on_loss = state.find_job(placed.job)->description->on_loss;
      if (on_loss != OnLoss::retry && !prng_.one_in(4)) continue;
      names.push_back(placed.name);
      for (const TaskRange& range : placed.tasks) lost_.push_back(placed.attempt_at(range.first));
    }
    if (prng_.one_in(3)) names.push_back(some_fence(state).placing());
    return command::LeasesOver{peer, names, now()};
  }
  Command copied(const ClusterState& state) {
    const JobId job = some_job(state);
    const std::vector<StoredTasks> rows = state.stored(job);
    const PlacingName placing =
        rows.empty() ? some_fence(state).placing() : rows[prng_.below(rows.size())].placing;
    return command::Copied{job,
                           placing,
                           {some_range(), tasks(0, some_task())},
                           static_cast<command::Copied::What>(prng_.below(2)),
                           some_peer(),
                           prng_.one_in(4),
                           now()};
  }
  Command rare(const ClusterState& state) {
    if (state.is_past_cut() && prng_.one_in(3)) return copied(state);
    switch (prng_.below(6)) {
      case 0:
        if (prng_.one_in(2)) return command::GiveUpPeer{some_peer(), now()};
        return command::PeerForgotten{some_peer(), now()};
      case 1:
        return prune_of(state, Instant{now_ms_ - static_cast<std::int64_t>(prng_.below(50))},
                        now());
      case 2:
        return command::SetEpoch{state.epoch() + prng_.below(2), now()};
      case 3:
        return command::SetFeatureLevel{static_cast<std::uint32_t>(prng_.below(current_level + 3)),
                                        now()};
      case 4:
        return command::PlaceGang{some_job(state), {{some_peer(), {}}, {some_peer(), {}}}, now()};
      default:
        return command::PeerDown{some_peer(), now()};
    }
  }

  Prng prng_;
  std::int64_t now_ms_ = 0;
  std::uint64_t requests_ = 1;
  std::vector<Fence> fences_;  ///< some that were under way
  std::vector<Fence> lost_;    ///< some that may have been given up
};

inline std::vector<StatePart> parts_of(const FrozenState& frozen) {
  std::vector<StatePart> parts;
  for (std::size_t i = 0; i < frozen.part_count(); ++i) parts.push_back(frozen.part(i));
  return parts;
}

}  // namespace gpl::test
