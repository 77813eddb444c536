#include "sim/sim_leader.h"

#include <algorithm>
#include <utility>

#include "peer/cluster/log/proposals.h"
#include "sim/placement_rule.h"
#include "sim/sim_worker.h"

namespace gpl::sim {

namespace {

Placements place_waiting(const ClusterState& state, Instant now) {
  PlacementRule rule(state, now);
  Placements found;
  found.gangs = rule.place_gangs();
  found.places = rule.place_waiting();
  for (const JobId job : state.placeable())
    if (const auto at = state.ready_at(job); at && !is_due(*at, now))
      found.again_at = std::min(found.again_at.value_or(*at), *at);
  return found;
}

/// The product's scheduler.
gpl::PlacementRule rule_of(Scheduler& scheduler, std::size_t max_checks) {
  return [&scheduler, max_checks](const ClusterState& state, Instant now) {
    Scheduler::Pass pass = scheduler.pass(state, now, max_checks);
    return Placements{std::move(pass.places),
                      pass.complete,
                      pass.again_at,
                      milliseconds(10),
                      std::move(pass.gangs),
                      std::move(pass.replacements),
                      std::move(pass.preemptions),
                      std::move(pass.ahead)};
  };
}

}  // namespace

SimLeader::SimLeader(World& world, const Setup& setup, Machine& machine, Send send)
    : world_(world), setup_(setup), machine_(machine), send_(std::move(send)) {}

peer::Leader& SimLeader::leader() {
  if (!leader_)
    leader_ = std::make_unique<peer::Leader>(
        machine_.replica().replica(), machine_.clock(),
        setup_.uses_real_scheduler() ? rule_of(scheduler_, setup_.checks_per_pass) : place_waiting,
        CoordinatorOptions{});
  return *leader_;
}

void SimLeader::after_event() {
  leader().after_event();
  arm_timer();
}

void SimLeader::applied(const peer::AppliedEntry& entry) {
  if (machine_.leads())
    world_.tell(machine_.name(), [&] {
      std::string text = "applies " + std::to_string(entry.index) + " as leader:";
      for (std::size_t i = 0; i < entry.commands.size(); ++i)
        text +=
            " [" + describe(entry.commands[i]) +
            (entry.results[i].refused ? ", refused: " + entry.results[i].refused->message : "") +
            "]";
      return text;
    });
  leader().applied(entry);
}

template <class F>
void SimLeader::event(F&& what) {
  machine_.replica().event([&](peer::Replica&) {
    what(leader());
    return true;
  });
}

void SimLeader::receive(raft::NodeId from, const wire::LinkMessage& message) {
  if (const auto* question = std::get_if<Renew>(&message)) take(from, *question);
  if (const auto* ask = std::get_if<wire::Propose>(&message)) take(from, *ask);
}

void SimLeader::take(raft::NodeId from, const Renew& question) {
  if (!machine_.leads()) return;
  std::optional<Renewed> answer;
  event([&](peer::Leader& leader) { answer = leader.renew(PeerId{from.value}, question); });
  if (answer && setup_.planted_bug == PlantedBug::committed_end)
    answer->last = machine_.replica().replica().node().commit_index();
  if (answer) send_(from, *answer);
}

void SimLeader::take(raft::NodeId from, const wire::Propose& ask) {
  if (!machine_.is_elected())
    return send_(from, wire::NotProposed{ask.number, true, "this peer does not lead"});
  const auto proposed = machine_.replica().event(
      [&](peer::Replica& replica) { return replica.propose(ask.commands); });
  if (proposed.ok())
    return send_(from, wire::Proposed{ask.number, proposed.value().index, proposed.value().term});
  const Error& error = proposed.error();
  send_(from, wire::NotProposed{ask.number, !peer::is_final(error), error.message});
}

void SimLeader::down() {
  leader_.reset();
  scheduler_ = {};
  tick_due_.reset();
  ++tick_number_;
}

bool SimLeader::propose(Command command, Answer answer) {
  if (!machine_.leads()) return false;
  if (auto* submit = std::get_if<command::Submit>(&command)) {
    const auto& state = machine_.replica().replica().state();
    if (setup_.uses_real_scheduler() && state.feature_level() < Service::added_in) return false;
    const Instant now = machine_.clock().wall();
    submit->placings =
        setup_.uses_real_scheduler()
            ? place_at_submit(state, submit->job, now, {}, {}, *submit->job.submitted_by)
            : PlacementRule(state, now).place_new(submit->job);
  }
  return machine_.desk().propose(
      machine_.replica(), {std::move(command)},
      [answer = std::move(answer)](const peer::AppliedEntry* entry) {
        answer(entry == nullptr ? std::nullopt : std::optional(entry->results.front()));
      });
}

void SimLeader::arm_timer() {
  const auto wake = leader().wake_at();
  if (!wake) return;
  const Micros delay = machine_.clock().until(*wake);
  const Micros at = world_.now() + delay;
  if (tick_due_ && *tick_due_ <= at) return;
  tick_due_ = at;
  world_.after(delay, [this, number = ++tick_number_] {
    if (number != tick_number_ || !machine_.is_member()) return;
    machine_.replica().sees([this] {
      tick_due_.reset();
      if (machine_.leads()) event([](peer::Leader& leader) { leader.tick(); });
    });
  });
}

}  // namespace gpl::sim
