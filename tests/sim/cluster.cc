#include "sim/cluster.h"

#include <functional>
#include <utility>

#include "gpl/wire/codec.h"
#include "gpl/wire/link_message.h"
#include "sim/describe.h"
#include "sim/results_checker.h"

namespace gpl::sim {

Cluster::Cluster(World& world, const Setup& setup)
    : world_(world),
      setup_(setup),
      network_(world, setup.network),
      links_(world, network_, setup),
      consensus_(world),
      jobs_(world),
      processes_(world),
      services_(world),
      quotas_(world) {
  const std::size_t members = setup.voters + setup.spares + setup.readers;
  for (std::size_t i = 0; i < members; ++i) {
    machines_.push_back(std::make_unique<Machine>(world, network_, consensus_, setup,
                                                  "m" + std::to_string(i + 1), machine_told()));
    // Readers first.
    if (members - i <= setup.workers || (setup.readers == 0 && i < setup.workers))
      workers_.push_back(
          std::make_unique<SimWorker>(world, processes_, setup, *machines_[i], workers_.size()));
  }
  for (const auto& worker : workers_)
    worker->send = [this, from = worker->machine().endpoint()](
                       PeerId peer, const std::function<void(SimWorker&)>& deliver) {
      for (const auto& other : workers_)
        if (other->peer() == peer)
          network_.send(from, other->machine().endpoint(),
                        [to = other.get(), deliver] { deliver(*to); });
    };
  for (std::size_t i = 0; i < setup.clients; ++i)
    clients_.push_back(std::make_unique<SimClient>(
        world, network_, setup, i,
        [this](std::size_t client, std::uint64_t question, std::size_t member,
               const Command& command) { client_asks(client, question, member, command); }));
}

Machine::Told Cluster::machine_told() {
  const auto to_worker = [this](auto method) {
    return [this, method](Machine& machine, const auto&... arguments) {
      if (SimWorker* worker = worker_on(machine)) (worker->*method)(arguments...);
    };
  };
  return {.send = std::bind_front(&Cluster::carry, this),
          .started = [this] { links_.dial_soon(); },
          .renewed = to_worker(&SimWorker::renewed),
          .leader_changed = to_worker(&SimWorker::leader_changed),
          .applied = std::bind_front(&Cluster::applied, this),
          .restored = to_worker(&SimWorker::restored),
          .after_event = std::bind_front(&Cluster::after_event, this),
          .down = to_worker(&SimWorker::down),
          .lost_power = to_worker(&SimWorker::lost_power)};
}

void Cluster::applied(Machine& machine, const peer::AppliedEntry& entry) {
  if (machine.leads())
    world_.tell(machine.name(), [&] {
      std::string text = "applies " + std::to_string(entry.index) + " as leader:";
      if (entry.commands.empty()) text += " " + describe(machine.replica().node().configuration());
      for (std::size_t i = 0; i < entry.commands.size(); ++i) {
        const auto& refused = entry.results[i].refused;
        text += " [" + describe(entry.commands[i]) +
                (refused ? ", refused: " + refused->message : "") + "]";
      }
      return text;
    });
  const ClusterState& state = machine.replica().state();
  jobs_.applied(entry, state);
  if (setup_.has_quotas()) quotas_.applied(entry, state);
  services_.applied(entry, state);
  check_leases(entry);
  check_exits(entry);
  check_results(entry, state);
  if (SimWorker* worker = worker_on(machine)) worker->applied(entry);
  if (on_applied) on_applied(machine, entry);
}

SimWorker* Cluster::worker_on(const Machine& machine) {
  for (const auto& worker : workers_)
    if (&worker->machine() == &machine) return worker.get();
  return nullptr;
}

void Cluster::check_leases(const peer::AppliedEntry& entry) {
  for (std::size_t i = 0; i < entry.commands.size(); ++i) {
    const auto* move = std::get_if<command::ReplaceReplicas>(&entry.commands[i]);
    if (move != nullptr && *move->overlaps && !entry.results[i].refused)
      processes_.outgoing(move->replaced.front());
    const auto* over = std::get_if<command::LeasesOver>(&entry.commands[i]);
    if (over == nullptr || entry.results[i].refused) continue;
    for (const PlacingName& placing : over->placings) processes_.lease_over(placing);
  }
}

void Cluster::after_event(Machine& machine) {
  const auto number = number_of(machine);
  const auto& node = machine.replica().node();
  if (node.role() == raft::Role::leader && elected_[number] != node.term()) {
    elected_[number] = node.term();
    if (on_elected) on_elected(number);
  }
  if (machine.leads() && led_[number] != node.term()) {
    led_[number] = node.term();
    jobs_.leads(machine.name(), node.term(), machine.replica().state());
  }
  if (SimWorker* worker = worker_on(machine)) worker->after_event();
}

/// What is said to have exited has.
void Cluster::check_exits(const peer::AppliedEntry& entry) {
  for (std::size_t i = 0; i < entry.commands.size(); ++i) {
    const auto* report = std::get_if<command::Report>(&entry.commands[i]);
    if (report == nullptr || entry.results[i].refused) continue;
    for (const TasksEnd& end : report->ends)
      if (const auto* exited = std::get_if<Exited>(&end.outcome))
        for (TaskId task = end.tasks.first; task <= end.tasks.last; ++task.value)
          processes_.told_exit({report->placing.epoch, report->placing.attempt, task},
                               exited->code);
  }
}

void Cluster::check_results(const peer::AppliedEntry& entry, const ClusterState& state) {
  for (const Applied& result : entry.results)
    for (const JobId id : result.ended)
      if (const JobRecord* job = state.find_job(id))
        check_stored_tasks(world_, processes_, state, *job);
}

std::size_t Cluster::number_of(const Machine& machine) const { return machine.endpoint(); }

void Cluster::start() {
  links_.start(machines_);
  raft::Configuration founders;
  for (std::size_t i = 0; i < (setup_.grows_from_one ? 1 : setup_.voters); ++i)
    founders.voters.push_back(raft::NodeId{i + 1});
  for (std::size_t i = 0; setup_.spares_are_learners && i < setup_.spares; ++i)
    founders.learners.push_back(raft::NodeId{setup_.voters + i + 1});
  for (std::size_t i = 0; i < founders.voters.size() + founders.learners.size(); ++i)
    join(i, founders);
  for (auto& client : clients_) client->start();
}

raft::NodeId Cluster::join(std::size_t number, const raft::Configuration& bootstrap,
                           bool never_votes) {
  const raft::NodeId id{next_id_++};
  world_.count(Figure::nodes);
  members_[id] = number;
  led_.erase(number);
  elected_.erase(number);
  machines_[number]->join(id, bootstrap, never_votes);
  if (SimWorker* worker = worker_on(*machines_[number])) worker->joined();
  return id;
}

void Cluster::retire(std::size_t number) {
  members_.erase(machines_[number]->id());
  processes_.retired(PeerId{machines_[number]->id().value});
  machines_[number]->retire();
}

std::size_t Cluster::machine_of(raft::NodeId id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? size() : found->second;
}

std::size_t Cluster::leader() const { return latest(&Machine::leads); }
std::size_t Cluster::elected() const { return latest(&Machine::is_elected); }

std::size_t Cluster::latest(bool (Machine::*is_it)() const) const {
  std::size_t found = size();
  raft::Term term = 0;
  for (std::size_t i = 0; i < size(); ++i) {
    if (!((*machines_[i]).*is_it)()) continue;
    const auto its_term = machines_[i]->replica().node().term();
    if (its_term > term) {
      term = its_term;
      found = i;
    }
  }
  return found;
}

// --- Messages.

wire::LinkMessage Cluster::travelled(wire::LinkMessage message) {
  if (!setup_.through_codec) return message;
  auto decoded = wire::decode<wire::LinkMessage>(wire::encode(message));
  if (decoded.ok()) return std::move(decoded).value();
  world_.violate("a message cannot be read: " + decoded.error().message);
  return message;
}

void Cluster::carry(const Machine& from, raft::NodeId to, std::uint64_t connection,
                    wire::LinkMessage message) {
  const auto* said = std::get_if<wire::RaftSays>(&message);
  if (said != nullptr && filter && !filter(said->message)) return;
  const auto number = machine_of(to);
  if (number == size()) return;
  Micros later = 0;
  const auto* renewed = std::get_if<Renewed>(&message);
  const auto late = late_grants_.find(PeerId{to.value});
  if (renewed != nullptr && late != late_grants_.end()) {
    later = late->second.later;
    late->second.granted();
    late_grants_.erase(late);
  }
  Machine& target = *machines_[number];
  auto arrive = [&target, sender = from.hello().peer, to, connection,
                 sent = travelled(std::move(message))]() mutable {
    if (target.id() == to) target.receive(sender, connection, std::move(sent));
  };
  network_.send(from.endpoint(), target.endpoint(), std::move(arrive), later);
}

/// A member that does not lead says who does, as far as it knows.
std::optional<std::size_t> Cluster::known_leader(std::size_t member) const {
  Machine& machine = *machines_[member];
  if (!machine.up()) return std::nullopt;
  const auto found = machine_of(machine.replica().node().leader());
  if (found == size() || found == member) return std::nullopt;
  return found;
}

/// Whoever asks is heard by the process on the member's machine, when there is one.
void Cluster::ask_member(Endpoint from, std::size_t member, std::function<void()> heard) {
  network_.send(from, machines_[member]->endpoint(), [this, member, heard = std::move(heard)] {
    if (machines_[member]->is_running()) machines_[member]->process().sees(heard);
  });
}

void Cluster::delay_next_grant(PeerId peer, Micros later, std::function<void()> granted) {
  late_grants_[peer] = {later, std::move(granted)};
}

void Cluster::client_asks(std::size_t client, std::uint64_t question, std::size_t member,
                          const Command& command) {
  ask_member(clients_[client]->endpoint(), member, [this, client, question, member, command] {
    serve(client, question, member, command);
  });
}

void Cluster::serve(std::size_t client, std::uint64_t question, std::size_t member,
                    const Command& command) {
  Machine& machine = *machines_[member];
  const auto reply = [this, &machine, client](std::function<void(SimClient&)> what) {
    auto* to = clients_[client].get();
    network_.send(machine.endpoint(), to->endpoint(), [to, what = std::move(what)] { what(*to); });
  };
  const auto* submit = std::get_if<command::Submit>(&command);
  const auto request = submit == nullptr ? std::nullopt : std::optional(submit->request);
  const auto redirect = [this, reply, question, member] {
    reply([question, hint = known_leader(member)](SimClient& c) { c.redirected(question, hint); });
  };
  const auto done = [this, &machine, reply, redirect, question,
                     request](const Result<Applied>& result) {
    if (!result.ok()) return redirect();
    // Acknowledged, whether the answer arrives or not.
    if (const auto job = result.value().job; request && job)
      jobs_.acknowledged(
          *request, *job,
          machine.up() ? machine.replica().node().term() : consensus_.highest_term());
    reply([question, result](SimClient& c) { c.answered(question, result.value()); });
  };
  if (!machine.propose(command, done)) redirect();
}

// --- The end.

std::optional<std::string> Cluster::unsettled() const {
  const auto number = leader();
  if (number == size()) return "nobody leads";
  const auto& replica = machines_[number]->replica();
  const auto& configuration = replica.node().configuration();
  for (const auto& machine : machines_) {
    if (!machine->is_member() || !configuration.contains(machine->id())) continue;
    if (!machine->up()) return machine->name() + " is down";
    const auto& other = machine->replica();
    if (other.applied_index() != replica.applied_index())
      return machine->name() + " has applied " + std::to_string(other.applied_index()) + " of " +
             std::to_string(replica.applied_index());
  }
  if (workers_.empty()) return std::nullopt;
  // Scenarios call this after every event, and the newest job is usually the last to end.
  const ClusterState& state = replica.state();
  for (const JobRecord* job = state.job_up_to(JobId{UINT64_MAX}); job != nullptr;
       job = state.job_up_to(JobId{job->id.value - 1}))
    if (!job->has_ended() && can_end(state, *job))
      return "job " + std::to_string(job->id.value) + " has not ended";
  std::optional<std::string> open;
  if (setup_.has_services()) open = processes_.find_mismatch(state);
  return open ? open : processes_.unreported(replica.state());
}

void Cluster::check_settled() {
  const auto& replica = machines_[leader()]->replica();
  jobs_.settled(replica.node().term(), replica.state(), !workers_.empty());
  // One that was removed may go at any moment, and what it was asked with it.
  const auto configuration = replica.node().configuration();
  for (const auto& machine : machines_)
    if (machine->is_member() && machine->up() && configuration.contains(machine->id()))
      jobs_.look_at_history(machine->name(), machine->replica());
}

}  // namespace gpl::sim
