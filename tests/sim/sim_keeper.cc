#include "sim/sim_keeper.h"
#include "gpl/core/call_grants.h"
#include "sim/results_checker.h"

#include <algorithm>
#include <utility>

namespace gpl::sim {

namespace {

constexpr int sigkill = 9, sigterm = 15;
constexpr Micros keep_low = 100, keep_high = 600;  ///< an outcome to disk

/// Most commands are short; some run for longer than a lease.
Micros run_time(Prng& dice) {
  if (dice.one_in(6)) return draw(dice, secs(10), secs(90));
  if (dice.one_in(2)) return draw(dice, millis(500), secs(10));
  return draw(dice, millis(2), millis(500));
}

Outcome own_end(Prng& dice, bool exits) {
  if (dice.one_in(12)) return Exited{static_cast<int>(dice.between(1, 255))};
  if (!exits && dice.one_in(40)) return Signalled{11, true};
  return Exited{0};
}

/// At worst just as long as KeepingTimes::kill_time says.
Micros kill_time(Prng& dice) {
  if (dice.one_in(2)) return draw(dice, 500, millis(50));
  return dice.one_in(2) ? millis(4980) : draw(dice, millis(50), millis(4980));
}

std::string name_of(const Fence& fence) {
  return "attempt " + std::to_string(fence.attempt.value) + "." + std::to_string(fence.task.value);
}

}  // namespace

PeerOffer machine_offer(const std::string& name, std::size_t number) {
  PeerOffer offer;
  offer.name = name;
  offer.host = {name, "linux", "x86_64", "6.1", 4, std::uint64_t{16} << 30};
  const int gpus = number % 2 == 0 ? 2 : 1;
  for (int index = 0; index < gpus; ++index) {
    Accelerator gpu;
    gpu.id = "cuda:" + std::to_string(index);
    gpu.vendor = "nvidia";
    gpu.name = "Simulated";
    gpu.index = index;
    gpu.uuid = "GPU-" + std::to_string(number) + "-" + std::to_string(index);
    gpu.memory_bytes = std::uint64_t{8} << 30;
    gpu.usable = true;
    offer.accelerators.push_back(std::move(gpu));
  }
  return offer;
}

SimKeeper::SimKeeper(World& world, ProcessChecker& checker, const Setup& setup,
                     const SimClock& clock, std::string name, std::function<PeerId()> peer,
                     Told told)
    : world_(world),
      checker_(checker),
      setup_(setup),
      clock_(&clock),
      name_(std::move(name)),
      peer_(std::move(peer)),
      told_(std::move(told)),
      dice_(world.dice(name_)) {}

/// Requires that the attempt's process is gone.
static Outcome lost_with_keeper(const AttemptOrder& order) {
  return Lost{"its keeper was killed", order.description.on_loss == OnLoss::restart};
}

void SimKeeper::start() {
  ++keepers_;
  up_ = true;
  life_ = world_.begin_life();
  held_.emplace(KeepingTimes{});
  for (const auto& [fence, order] : begun_) {
    const auto process = processes_.find(fence);
    const bool runs = process != processes_.end();
    held_->inherit(fence, order.description, runs ? process->second.begun : std::nullopt,
                   *order.slot);
    if (!runs) keep(fence, lost_with_keeper(order));
  }
  world_.tell(name_, [&] {
    return "starts, " + std::to_string(processes_.size()) + " running, " +
           std::to_string(kept_.size()) + " ended";
  });
}

// --- Its loop.

void SimKeeper::sees(std::function<void()> what) {
  if (!up_) return;
  if (stopped_) {
    unseen_.push_back(std::move(what));
    return;
  }
  what();
  if (up_) arm_timer();
}

void SimKeeper::arm_timer() {
  const auto wake = held_->wake_at();
  if (!wake) return;
  const Micros delay = clock_->until(*wake);
  const Micros at = world_.now() + delay;
  if (tick_due_ && *tick_due_ <= at) return;
  tick_due_ = at;
  world_.after(delay, life_, [this, number = ++tick_number_] {
    if (number != tick_number_) return;
    sees([this] {
      tick_due_.reset();
      tick();
    });
  });
}

void SimKeeper::tick() {
  for (const auto& over : held_->end_leases(clock_->now()))
    terminate(over.fence, millis(over.grace.count_ms));
}

// --- What its peer says.

void SimKeeper::greet() {
  for (const auto& [fence, order] : begun_) told_.has(fence, std::nullopt);
  for (const auto& [fence, process] : processes_) told_.has(fence, process.begun);
  for (const auto& [fence, process] : processes_)
    if (process.is_ready) told_.probed(fence, true);
  for (const auto& [fence, ended] : kept_) told_.ended(ended);
  std::vector<Fence> marks;
  for (const auto& [placing, mark] : marks_)
    marks.push_back({placing.epoch, placing.attempt, mark});
  told_.listed(name_ + "-boot-" + std::to_string(boots_), marks);
}

void SimKeeper::begin(const AttemptOrder& order) {
  if (processes_.contains(order.fence) || kept_.contains(order.fence) ||
      being_kept_.contains(order.fence))
    return;
  world_.tell(name_, [&] { return "is to start " + name_of(order.fence); });
  held_->add(order.fence, order.description, *order.slot, *order.gate);
  Process process;
  process.order = order;
  process.forked_by = keepers_;
  processes_.emplace(order.fence, std::move(process));
  run_after(order.fence, draw(dice_, 200, 5000));
}

void SimKeeper::end(const Fence& fence) {
  if (processes_.contains(fence) && held_->end(fence)) terminate(fence, secs(10));
}

void SimKeeper::end_waiting(const Fence& fence) {
  if (processes_.contains(fence) && !processes_.at(fence).begun) end(fence);
}

void SimKeeper::revoke(const Fence& fence) {
  world_.count(Figure::revocations);
  if (processes_.contains(fence)) return end_waiting(fence);
  if (!kept_.contains(fence) && !being_kept_.contains(fence) && !begun_.contains(fence))
    keep(fence, Cancelled{});
}

void SimKeeper::grant(const Fence& fence) {
  held_->grant(fence);
  if (processes_.contains(fence) && !processes_.at(fence).begun) run_after(fence, 100);
}

void SimKeeper::current(Moment at) {
  world_.tell(name_, [&] {
    return "hears that the state was current at " + std::to_string(at.since_boot_ms) + " ms";
  });
  held_->current(clock_->now(), at);
}

// --- Processes.

void SimKeeper::run_after(const Fence& fence, Micros delay) {
  const auto plan = processes_.at(fence).plan = ++next_plan_;
  world_.after(delay, life_, [this, fence, plan] {
    sees([this, fence, plan] {
      const auto found = processes_.find(fence);
      if (found != processes_.end() && found->second.plan == plan) run(fence);
    });
  });
}

void SimKeeper::run(const Fence& fence) {
  auto& process = processes_.at(fence);
  if (process.term_sent) return process_gone(fence, Cancelled{});
  if (!setup_.commands_run && dice_.one_in(50))
    return process_gone(fence, FailedToStart{2, 127, "no such command"});
  if (!held_->awaiting_marks().empty()) raise_marks();
  // The guard waits for the lock of a device that a process still has which is ending, or cannot.
  if (!held_->may_begin(clock_->now(), fence) || checker_.locked(peer_(), process.order.allocation))
    return run_after(fence, millis(100));
  world_.tell(name_, [&] {
    return "forks for " + name_of(fence) + " at " + std::to_string(clock_->now().since_boot_ms) +
           " ms";
  });
  process.begun = clock_->wall();
  begun_.emplace(fence, process.order);
  checker_.began(key(fence), process.order);
  held_->started(fence, *process.begun);
  told_.has(fence, process.begun);
  if (is_service(process.order.description)) return run_server(fence);
  if (const std::optional<End> end = end_of ? end_of(process.order) : std::nullopt)
    return end_after(fence, end->after, end->outcome);
  const bool is_short = setup_.has_bursts() && !dice_.one_in(50);
  const Micros longest = millis(is_ahead_by_default(process.order.description) ? 40 : 400);
  end_after(fence, is_short ? draw(dice_, millis(2), longest) : run_time(dice_),
            own_end(dice_, setup_.commands_run));
}

/// Servers crash and fail their probes only until the faults stop.
void SimKeeper::run_server(const Fence& fence) {
  const JobDescription& job = processes_.at(fence).order.description;
  if (job.spec.command.front() == broken_server && world_.now() < setup_.faults_until) {
    if (dice_.one_in(2)) return end_after(fence, millis(100), own_end(dice_, false));
    return end_after(fence, millis(service_of(job)->start_timeout.count_ms),
                     FailedToStart{0, 125, "not ready in time"});
  }
  probe_after(fence, draw(dice_, millis(10), secs(3)), true);
  const Micros crash_after = run_time(dice_);
  if (dice_.one_in(6) && world_.now() + crash_after < setup_.faults_until)
    end_after(fence, crash_after, own_end(dice_, false));
}

void SimKeeper::probe_after(const Fence& fence, Micros delay, bool is_ready) {
  world_.after(delay, life_, [this, fence, is_ready] {
    sees([this, fence, is_ready] {
      if (!processes_.contains(fence)) return;
      processes_.at(fence).is_ready = is_ready;
      told_.probed(fence, is_ready);
      const Micros next = draw(dice_, millis(1), is_ready ? secs(20) : secs(3));
      if (!is_ready || (dice_.one_in(3) && world_.now() + next < setup_.faults_until))
        probe_after(fence, next, !is_ready);
    });
  });
}

/// Replaces the end that was planned for it.
void SimKeeper::end_after(const Fence& fence, Micros delay, Outcome outcome) {
  const auto plan = processes_.at(fence).plan = ++next_plan_;
  world_.after(delay, [this, fence, plan, outcome = std::move(outcome)] {
    const auto found = processes_.find(fence);
    if (found != processes_.end() && found->second.plan == plan) process_gone(fence, outcome);
  });
}

void SimKeeper::process_gone(const Fence& fence, const Outcome& outcome) {
  const Process process = processes_.at(fence);
  processes_.erase(fence);
  checker_.ended(key(fence), outcome);
  world_.tell(name_,
              [&] { return name_of(fence) + " is gone: " + std::string(gpl::name_of(outcome)); });
  // Another keeper than the one that forked it learns that it is gone, not how it ended.
  const bool own = process.forked_by == keepers_;
  sees(
      [this, fence, seen = own ? outcome : lost_with_keeper(process.order)] { keep(fence, seen); });
}

/// On disk before it is told.
void SimKeeper::keep(const Fence& fence, const Outcome& outcome) {
  const std::optional<Fence> next = held_->successor_awaiting_grant(fence);
  const EndedAttempt ended = held_->ended(clocks(), fence, outcome);
  // Only such a call has a record. Its sync is put off, and a killed keeper loses it here.
  const bool asks =
      next && std::holds_alternative<Exited>(ended.outcome) && !results_of(fence, true).has_files;
  if (asks) told_.asks_grant(ended, *next);
  being_kept_.insert(fence);
  raise_marks();
  world_.after(asks ? millis(100) : draw(dice_, keep_low, keep_high), life_, [this, ended] {
    being_kept_.erase(ended.fence);
    begun_.erase(ended.fence);
    kept_[ended.fence] = ended;
    if (on_kept) on_kept(ended);
    sees([this, ended] { told_.ended(ended); });
  });
}

/// On disk before they count.
void SimKeeper::raise_marks() {
  const std::vector<Fence> marks = held_->next_marks();
  if (marks.empty() || std::exchange(writes_marks_, true)) return;
  // The planted bug: they count at once, and are left to the kernel to write.
  const bool is_early = setup_.planted_bug == PlantedBug::early_mark;
  if (is_early) held_->marked(marks);
  const bool is_first = !marks_.contains(marks.front().placing());
  world_.after(is_early && !is_first ? secs(5) : draw(dice_, keep_low, keep_high), life_,
               [this, marks] {
                 for (const Fence& mark : marks)
                   marks_[mark.placing()] = std::max(marks_[mark.placing()], mark.task);
                 writes_marks_ = false;
                 // As long as `run` waits, so that the marks of short tasks run ahead.
                 held_->marked(marks, milliseconds(100));
               });
}

/// SIGTERM; after `grace` SIGKILL; and some processes sit in the kernel and stay even then.
void SimKeeper::terminate(const Fence& fence, Micros grace) {
  const auto found = processes_.find(fence);
  if (found == processes_.end()) return;
  auto& process = found->second;
  process.term_sent = true;
  checker_.ending(key(fence));
  if (!process.begun || process.unkillable) return;
  world_.tell(name_, [&] {
    return "ends " + name_of(fence) + " with grace of " + std::to_string(grace / 1000) + " ms";
  });
  if (grace > millis(60) && dice_.one_in(3))
    return end_after(fence, draw(dice_, 500, millis(50)), Signalled{sigterm, false});
  process.unkillable = dice_.one_in(setup_.unkillable_one_in);
  if (!process.unkillable)
    return end_after(fence, killed_within(process, grace + kill_time(dice_)),
                     Signalled{sigkill, false});
  world_.count(Figure::unkillable_processes);
  checker_.excuse(key(fence));
  end_after(fence, grace + draw(dice_, secs(1), secs(60)), Signalled{sigkill, false});
}

/// Who is being killed is not there for longer when it is to be killed again.
Micros SimKeeper::killed_within(Process& process, Micros delay) const {
  const Micros gone_by =
      std::min(process.gone_by.value_or(world_.now() + delay), world_.now() + delay);
  process.gone_by = gone_by;
  return std::max<Micros>(gone_by - world_.now(), 0);
}

// --- Its fate.

void SimKeeper::stop() {
  world_.tell(name_, [] { return std::string("is stopped"); });
  stopped_ = true;
  for (const auto& [fence, process] : processes_) checker_.excuse(key(fence));
}

void SimKeeper::wake() {
  if (!stopped_) return;
  world_.tell(name_, [] { return std::string("wakes"); });
  stopped_ = false;
  auto unseen = std::exchange(unseen_, {});
  // Timers that are due may be seen before what came in, or after it.
  if (dice_.one_in(2)) tick();
  for (const auto& what : unseen) sees(what);
}

void SimKeeper::gone() {
  world_.end_life(life_);
  up_ = false;
  held_.reset();
  being_kept_.clear();
  writes_marks_ = false;
  stopped_ = false;
  unseen_.clear();
  tick_due_.reset();
  checker_.silence(peer_());
}

void SimKeeper::kill() {
  world_.tell(name_, [] { return std::string("is killed"); });
  gone();
  std::erase_if(processes_, [](const auto& one) { return !one.second.begun; });
  for (auto& [fence, process] : processes_) terminate(fence, 0);
}

void SimKeeper::lose_power() {
  if (up_) gone();
  ++boots_;
  // Only exits and marks are synced.
  std::erase_if(begun_, [&](const auto&) { return dice_.one_in(2); });
  for (const auto& [fence, process] : processes_) checker_.ended(key(fence));
  processes_.clear();
}

void SimKeeper::signal_processes() {
  for (const auto& [fence, process] : processes_) {
    if (!process.begun || process.term_sent) continue;
    checker_.ending(key(fence));
    end_after(fence, draw(dice_, 10, millis(5)),
              dice_.one_in(2) ? Outcome{Signalled{sigterm, false}} : Exited{128 + sigterm});
  }
}

void SimKeeper::lose_disk() {
  kept_.clear();
  begun_.clear();
  marks_.clear();
}

/// Of a task without a lease another try may run at once: who copied the folder has said that this
/// machine is gone.
void SimKeeper::stay_behind(PeerId nobody) {
  for (const auto& [fence, process] : processes_)
    if (process.order.description.on_loss != OnLoss::retry) checker_.excuse(key(fence));
  checker_.left_behind(peer_(), nobody);
  peer_ = [nobody] { return nobody; };
  own_clock_.emplace(*clock_);
  clock_ = &*own_clock_;
  told_ = {[](const Fence&, std::optional<Instant>) {}, [](const EndedAttempt&) {},
           [](const std::string&, const std::vector<Fence>&) {}};
}

void SimKeeper::copy_disk_of(const SimKeeper& other) {
  kept_ = other.kept_;
  begun_ = other.begun_;
  marks_ = other.marks_;
  boots_ = other.boots_;
}

}  // namespace gpl::sim
