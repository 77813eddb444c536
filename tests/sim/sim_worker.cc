#include "sim/sim_worker.h"

#include <algorithm>
#include <utility>

#include "gpl/core/copies.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "sim/results_checker.h"

namespace gpl::sim {

namespace {

constexpr Micros socket_delay = 30;

}  // namespace

SimWorker::SimWorker(World& world, ProcessChecker& checker, const Setup& setup, Machine& machine,
                     std::size_t number)
    : world_(world),
      checker_(checker),
      setup_(setup),
      machine_(machine),
      name_(machine.name() + "-peer"),
      number_(number),
      dice_(world.dice("worker", number)),
      results_dice_(world.dice("results", number)),
      card_dice_(world.dice("cards", number)),
      keeper_(make_keeper()) {}

std::unique_ptr<SimKeeper> SimWorker::make_keeper() {
  std::string name = machine_.name() + "-keeper";
  if (!left_behind_.empty()) name += std::to_string(left_behind_.size() + 1);
  auto keeper = std::make_unique<SimKeeper>(
      world_, checker_, setup_, machine_.clock(), std::move(name), [this] { return peer_; },
      keeper_told());
  keeper->end_of = [this](const AttemptOrder& order) -> std::optional<SimKeeper::End> {
    if (!cards_.has_lost(order.allocation)) return std::nullopt;
    return SimKeeper::End{millis(5), Exited{1}};
  };
  return keeper;
}

void SimWorker::move_to_copy(bool begins_as_itself) {
  static constexpr std::uint64_t nobody = std::uint64_t{1} << 40U;
  ++connection_;
  connected_ = false;
  keeper_->stay_behind(PeerId{peer_.value + nobody * (left_behind_.size() + 1)});
  left_behind_.push_back(std::move(keeper_));
  keeper_ = make_keeper();
  if (begins_as_itself) keeper_->copy_disk_of(*left_behind_.back());
}

// --- The socket between the two.

SimKeeper::Told SimWorker::keeper_told() {
  return {.has =
              [this](const Fence& fence, std::optional<Instant> started_at) {
                from_keeper([this, fence, started_at](Worker& worker) {
                  worker.has(now(), fence, started_at);
                });
              },
          .ended =
              [this](const EndedAttempt& ended) {
                if (setup_.planted_bug == PlantedBug::other_placing) ends_[ended.fence] = ended;
                from_keeper([this, ended](Worker&) { take_end(ended); });
              },
          .listed =
              [this](const std::string& life, const std::vector<Fence>& marks) {
                from_keeper([life, marks](Worker& worker) { worker.keeper_listed(life, marks); });
              },
          .probed =
              [this](const Fence& fence, bool is_ready) {
                last_probes_[fence] = is_ready;
                from_keeper([this, fence](Worker&) { take_probe(fence, last_probes_.at(fence)); });
              },
          .asks_grant =
              [this](const EndedAttempt& ended, const Fence& next) {
                from_keeper([this, ended, next](Worker&) { ask_grant(ended, next); });
              }};
}

void SimWorker::from_keeper(std::function<void(Worker&)> what) {
  if (!connected_) return;
  world_.after(socket_delay, [this, number = connection_, what = std::move(what)] {
    if (number != connection_ || !machine_.up()) return;
    machine_.process().sees([this, number, what] {
      if (number != connection_ || !own_) return;
      what(own_->worker);
      look_soon();
    });
  });
}

void SimWorker::to_keeper(std::function<void(SimKeeper&)> what) {
  if (!connected_) return;
  world_.after(socket_delay, [this, number = connection_, what = std::move(what)] {
    if (number != connection_) return;
    keeper_->sees([this, number, what] {
      if (number == connection_) what(*keeper_);
    });
  });
}

void SimWorker::connect() {
  if (connected_ || !own_ || !keeper_->up()) return;
  ++connection_;
  connected_ = true;
  to_keeper([](SimKeeper& keeper) { keeper.greet(); });
}

void SimWorker::start_keeper_after(Micros delay) {
  world_.after(delay, [this, number = ++keeper_starts_] {
    if (number != keeper_starts_ || gone_ || keeper_->up()) return;
    // With its machine: not before the power is back for good.
    if (!machine_.up()) return start_keeper_after(millis(50));
    keeper_->start();
    if (own_) own_->worker.keeper_lost();
    ++connection_;
    connected_ = false;
    connect();
  });
}

void SimWorker::lost_power() {
  keeper_->lose_power();
  if (!gone_) start_keeper_after(draw(dice_, millis(1), millis(500)));
}

/// Another peer than before: what the one before ran is gone with its state folder.
void SimWorker::joined() {
  if (peer_ != PeerId{}) keeper_->lose_power();
  keeper_->lose_disk();
  peer_ = self();
  start_keeper_after(draw(dice_, millis(1), millis(50)));
}

// --- The machine's process.

void SimWorker::begin() {
  const std::uint64_t number = dice_.next();
  own_.emplace(Peer{Worker({}, self(), number), CallGrants(self())});
  own_->grants.restored(now(), machine_.replica().state());
  if (ephemeral_) life_.emplace(self(), *ephemeral_, Clocks{now(), machine_.clock().wall()});
  own_->worker.offers(offer());
  if (setup_.samples_cards) sample_cards_later();
  // A keeper that is touched before the state is current: the planted bug.
  if (setup_.planted_bug == PlantedBug::stale_state)
    own_->worker.renewed({{number, now()}, {}, 0, machine_.replica().state().epoch()});
  connect();
  look_soon();
}

PeerOffer SimWorker::offer() const {
  // The nodes of an engine all have two GPUs.
  PeerOffer offer = machine_offer(machine_.name(), life_ ? 2 * number_ : number_);
  offer.is_leaving = leaving_ == self();
  if (phase_ != EphemeralLife::Phase::serving) offer.closed = leaving_word;
  if (life_) {
    *offer.ephemeral = life_->offer();
  } else if (setup_.has_pool()) {
    offer.host.cpus = 0;
    offer.accelerators.clear();
  }
  if (own_)
    for (Accelerator& card : offer.accelerators) own_->watch.publish(card);
  return offer;
}

void SimWorker::announce_leaving() {
  leaving_ = self();
  if (!own_) return;
  own_->worker.offers(offer());
  look_soon();
}

void SimWorker::sample_cards_later() {
  world_.after(secs(2), [this, process = process_] {
    if (process != process_ || !machine_.up()) return;
    machine_.process().sees([this, process] {
      if (process != process_ || !own_) return;
      if (setup_.disturbs_cards && world_.now() >= setup_.faults_until)
        cards_.restore();
      else if (setup_.disturbs_cards && card_dice_.one_in(4))
        cards_.change_one(card_dice_);
      const ClusterState& state = machine_.replica().state();
      if (cards_.sample(offer(), state, self(), now(), own_->watch)) {
        own_->worker.offers(offer());
        look_soon();
      }
      sample_cards_later();
    });
  });
}

void SimWorker::become_ephemeral(const EphemeralOptions& options) {
  ephemeral_ = options;
  phase_ = EphemeralLife::Phase::serving;
  gone_ = false;
}

void SimWorker::signal(bool hits_jobs) {
  if (!own_) return;
  if (hits_jobs) {
    keeper_->signal_processes();
    checker_.signalled(peer_);
  }
  world_.after(draw(dice_, 1, millis(50)), [this, process = process_, hits_jobs] {
    if (process != process_) return;
    life_->signalled({now(), machine_.clock().wall()}, hits_jobs);
    look_soon();
  });
}

void SimWorker::step_life() {
  const auto before = std::exchange(
      phase_, life_->step({now(), machine_.clock().wall()}, &machine_.replica().state(),
                          own_->worker.is_current(now())));
  if (phase_ == before) return;
  world_.tell(name_, [&] {
    return "is " + std::string(enumerator_name(phase_)) + " because " + life_->reason();
  });
  own_->worker.hand_back(life_->hand_back());
  own_->worker.offers(offer());
  own_->worker.leaves(phase_ == EphemeralLife::Phase::leaving);
}

bool SimWorker::propose(std::vector<Command> commands, peer::Proposals::Done done) {
  if (!own_) return false;
  machine_.process().sees(
      [this, process = process_, commands = std::move(commands), done = std::move(done)]() mutable {
        machine_.consensus().propose_together(std::move(commands),
                                              [this, process, done](Result<Applied> result) {
                                                if (process == process_) done(std::move(result));
                                              });
      });
  return true;
}

void SimWorker::down() {
  if (ephemeral_) {
    gone_ = true;
    keeper_->lose_power();
  }
  own_.reset();
  ++process_;
  ++connection_;
  connected_ = false;
  tick_due_.reset();
}

void SimWorker::stop_working() {
  stopped_ = self();
  keeper_->lose_power();
  down();
}

void SimWorker::after_event() {
  if (!own_ && !gone_ && stopped_ != self()) begin();
}

void SimWorker::leader_changed() {
  if (own_) own_->worker.leader_changed();
  look_soon();
}

void SimWorker::applied(const peer::AppliedEntry& entry) {
  if (!own_) return;
  for (const Applied& result : entry.results)
    for (const JobId id : result.ended)
      if (const JobRecord* job = machine_.replica().state().find_job(id)) copy_results(*job);
  for (const Applied& result : entry.results)
    own_->grants.applied(now(), machine_.replica().state(), result, own_->worker.is_current(now()));
  settle_later();
  look_soon();
}

void SimWorker::restored() {
  if (own_) own_->grants.restored(now(), machine_.replica().state());
  settle_later();
  look_soon();
}

void SimWorker::renewed(Renewed grant) {
  if (!own_) return;
  if (setup_.planted_bug == PlantedBug::lease_answer) grant.asked.asked_at = now();
  if (setup_.planted_bug == PlantedBug::deposed_grant) grant.unconfirmed = {};
  own_->worker.renewed(grant);
  look_soon();
}

/// At the end of the turn.
void SimWorker::look_soon() {
  if (!own_ || std::exchange(own_->looks, true)) return;
  world_.after(0, [this] {
    if (!machine_.up()) return;
    machine_.process().sees([this] {
      if (!own_) return;
      own_->looks = false;
      look();
    });
  });
}

void SimWorker::look() {
  const auto& replica = machine_.replica();
  if (life_) step_life();
  own_->worker.look({{now(), machine_.clock().wall()}, replica.state(), replica.applied_index()});
  perform(own_->worker.take_output());
  if (own_) arm_timer();
}

void SimWorker::perform(WorkerOutput output) {
  for (const Fence& fence : output.end) {
    if (own_->preparing.erase(fence) == 0)
      to_keeper([fence](SimKeeper& keeper) { keeper.end(fence); });
    else
      own_->worker.ended({fence, std::nullopt, Cancelled{}, machine_.clock().wall()});
  }
  for (const Fence& fence : output.end_waiting)
    to_keeper([fence](SimKeeper& keeper) { keeper.end_waiting(fence); });
  for (const auto& revoked : output.revoke) {
    own_->preparing.erase(revoked.first);
    to_keeper([fence = revoked.first](SimKeeper& keeper) { keeper.revoke(fence); });
  }
  for (const Fence& fence : output.forget) {
    if (setup_.planted_bug == PlantedBug::other_placing) report_for_another(fence);
    to_keeper([fence](SimKeeper& keeper) { keeper.forget(fence); });
  }
  for (const TasksOrder& tasks : output.start) {
    for (const Fence& fence : tasks.attempts()) {
      AttemptOrder order = tasks.first;
      order.fence = fence;
      prepare(std::move(order));
    }
  }
  for (const Fence& fence : output.grant)
    to_keeper([fence](SimKeeper& keeper) { keeper.grant(fence); });
  if (output.current) to_keeper([at = *output.current](SimKeeper& keeper) { keeper.current(at); });
  if (output.ask) machine_.consensus().ask(*output.ask);
  if (output.report.empty()) return;
  world_.tell(name_, [&] {
    std::string text = "reports";
    for (const Command& command : output.report) text += " [" + describe(command) + "]";
    return text;
  });
  propose(std::move(output.report), [this](const Result<Applied>& applied) {
    own_->worker.reported(now(), applied.ok() && !applied.value().refused);
    look_soon();
  });
}

void SimWorker::in_process(std::function<void()> what) {
  if (!machine_.up()) return;
  machine_.process().sees([this, process = process_, what = std::move(what)] {
    if (process == process_ && own_) what();
  });
}

void SimWorker::ask_grant(const EndedAttempt& ended, const Fence& next) {
  const ClusterState& state = machine_.replica().state();
  const PlacedTasks* placed = state.find_under_way(next);
  if (placed == nullptr) return;
  const auto granted = [next](SimWorker& worker) {
    worker.in_process(
        [&worker, next] { worker.to_keeper([next](SimKeeper& keeper) { keeper.grant(next); }); });
  };
  send(state.find_job(placed->job)->submitter.peer, [=, from = self()](SimWorker& home) {
    home.in_process([=, &home] {
      if (!home.own_->grants.grant({home.now(), home.machine_.clock().wall()},
                                   home.machine_.replica().state(), ended, next,
                                   [] { return true; }))
        return;
      home.world_.count(Figure::grants);
      home.send(from, granted);
    });
  });
}

void SimWorker::settle_later() {
  if (!own_ || !own_->grants.is_waiting() || std::exchange(own_->settles, true)) return;
  world_.after(millis(500), [this, process = process_] {
    if (process != process_) return;
    in_process([this] {
      const auto again = [this](const Result<Applied>&) {
        own_->settles = false;
        settle_later();
      };
      std::vector<Command> commands =
          own_->grants.settle({now(), machine_.clock().wall()}, machine_.replica().state(),
                              [](const Fence&) { return true; });
      if (commands.empty()) return again(Applied{});
      propose(std::move(commands), again);
    });
  });
}

void SimWorker::take_probe(const Fence& fence, bool is_ready) {
  own_->worker.probed(fence, is_ready);
  if (own_->with_traffic.insert(fence).second) set_in_use_later(fence, true);
}

/// Opens and closes connections until the faults stop. Some outlast the drain timeout.
void SimWorker::set_in_use_later(const Fence& fence, bool is_in_use) {
  const Micros longest = is_in_use ? secs(10) : dice_.one_in(10) ? secs(60) : secs(2);
  const Micros delay = draw(dice_, millis(1), longest);
  if (is_in_use && world_.now() + delay >= setup_.faults_until) return;
  world_.after(delay, [this, process = process_, fence, is_in_use] {
    if (!machine_.up()) return;
    machine_.process().sees([this, process, fence, is_in_use] {
      if (process != process_) return;
      if (own_->worker.set_in_use(now(), fence, is_in_use)) look_soon();
      set_in_use_later(fence, !is_in_use);
    });
  });
}

/// Results become durable in a moment, or on a stalled disk after the state has stopped being
/// current. The wait begins again whenever the keeper or the peer restarts.
void SimWorker::take_end(const EndedAttempt& ended) {
  const TaskResults results =
      ended.started_at ? results_of(ended.fence, checker_.is_call(ended.fence)) : TaskResults{};
  own_->worker.ended(ended, results != TaskResults{});
  if (results == TaskResults{}) return;
  const bool is_slow = setup_.has_slow_files && results_dice_.one_in(30);
  const Micros takes = draw(results_dice_, 100, is_slow ? secs(15) : millis(20));
  world_.after(takes, [this, number = connection_, fence = ended.fence, results] {
    if (number != connection_) return;
    from_keeper([fence, results](Worker& worker) { worker.saved(fence, results); });
  });
}

/// Records the second copies that this peer is to hold. It drops some of them again.
void SimWorker::copy_results(const JobRecord& job) {
  using What = command::Copied::What;
  if (!setup_.records_random_copies) return;
  const ClusterState& state = machine_.replica().state();
  for (const StoredTasks& row : state.stored(job.id)) {
    if (row.results == TaskResults{} || copy_holder(state, job, row.worker) != self()) continue;
    const What what = row.results.has_files ? What::files : What::output;
    command::Copied copied{job.id, row.placing, {row.tasks}, what, self(), false, {}};
    record_later(copied);
    copied.dropped = true;
    if (results_dice_.one_in(8)) record_later(copied);
  }
}

void SimWorker::record_later(command::Copied copied) {
  const Micros takes = draw(results_dice_, millis(1), secs(2));
  world_.after(takes, [this, copied = std::move(copied)]() mutable {
    if (!machine_.up()) return;
    copied.at = machine_.clock().wall();
    machine_.process().sees([this, copied] {
      if (!own_ || copied.holder != self()) return;
      propose({copied}, [](const Result<Applied>&) {});
      look_soon();
    });
  });
}

/// The planted bug: nobody wants the outcome of this attempt any more, but the task is placed.
void SimWorker::report_for_another(const Fence& fence) {
  const auto ended = ends_.find(fence);
  const auto job = jobs_.find(fence);
  if (ended == ends_.end() || job == jobs_.end()) return;
  const ClusterState& state = machine_.replica().state();
  for (const AttemptId id : state.placed_of(job->second)) {
    const PlacedTasks& placed = *state.find_placed(id);
    if (placed.name == fence.placing() || !has_task(placed.tasks, fence.task)) continue;
    const EndedAttempt& end = ended->second;
    propose({command::Report{placed.name,
                             {{{fence.task, fence.task}, end.outcome}},
                             end.started_at,
                             {},
                             machine_.clock().wall()}},
            [](const Result<Applied>&) {});
  }
}

/// Files are brought at once, or for longer than the state stays current.
void SimWorker::prepare(AttemptOrder order) {
  own_->preparing.insert(order.fence);
  if (setup_.planted_bug == PlantedBug::other_placing) jobs_[order.fence] = order.job;
  const Micros takes =
      setup_.has_slow_files && dice_.one_in(10) ? draw(dice_, millis(1), secs(15)) : 0;
  world_.after(takes, [this, number = connection_, order = std::move(order)] {
    if (number != connection_ || own_->preparing.erase(order.fence) == 0) return;
    to_keeper([order](SimKeeper& keeper) { keeper.begin(order); });
  });
}

void SimWorker::arm_timer() {
  Moment wake = own_->worker.wake_at();
  if (life_) wake = std::min(wake, now() + milliseconds(250));
  const Micros delay = std::max<Micros>(machine_.clock().until(wake), 1000);
  const Micros at = world_.now() + delay;
  if (tick_due_ && *tick_due_ <= at) return;
  tick_due_ = at;
  world_.after(delay, [this, number = ++tick_number_] {
    if (number != tick_number_) return;
    tick_due_.reset();
    look_soon();
  });
}

std::string describe(const Command& command) {
  std::string text(gpl::name_of(command));
  if (const auto* start = std::get_if<command::Start>(&command))
    text += " " + std::to_string(start->attempt.attempt.value) + "." +
            std::to_string(start->attempt.task.value);
  if (const auto* report = std::get_if<command::Report>(&command)) {
    text += " " + std::to_string(report->placing.attempt.value) + ":";
    for (const TasksEnd& end : report->ends)
      text += " " + std::to_string(end.tasks.first.value) + "-" +
              std::to_string(end.tasks.last.value) + " " + std::string(gpl::name_of(end.outcome)) +
              (end.outlived_lease ? ", outlived its lease" : "");
  }
  if (const auto* down = std::get_if<command::PeerDown>(&command))
    text += " " + std::to_string(down->peer.value);
  if (const auto* forgotten = std::get_if<command::PeerForgotten>(&command))
    text += " " + std::to_string(forgotten->peer.value);
  if (const auto* over = std::get_if<command::LeasesOver>(&command))
    text += " of peer " + std::to_string(over->peer.value);
  if (const auto* place = std::get_if<command::Place>(&command))
    text += " of job " + std::to_string(place->job.value) + " on " +
            std::to_string(place->placing.peer.value);
  if (const auto* set = std::get_if<command::SetReadiness>(&command))
    text += " of " + std::to_string(set->attempt.attempt.value) + " to " +
            std::to_string(static_cast<int>(set->readiness));
  if (const auto* replace = std::get_if<command::ReplaceReplicas>(&command))
    text += " for job " + std::to_string(replace->job.value) + " on " +
            std::to_string(replace->placing.peer.value);
  if (const auto* pool = std::get_if<command::ChangePool>(&command))
    text +=
        ": " + std::visit([]<class T>(const T&) { return words_of(type_name<T>); }, pool->change);
  if (const auto* up = std::get_if<command::PeerUp>(&command))
    text += " " + std::to_string(up->peer.value) + " as " + up->life;
  return text;
}

}  // namespace gpl::sim
