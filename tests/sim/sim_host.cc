#include "sim/sim_host.h"

#include <algorithm>

#include "sim/describe.h"

namespace gpl::sim {
namespace {

constexpr std::uint64_t max_timer_lateness_us = 1500;
/// A loop spins if it sets its timer to the same past moment more often than this.
constexpr int max_repeated_ticks = 50;

}  // namespace

SimHost::SimHost(Dependencies deps, Callbacks callbacks, std::string name, Prng dice)
    : deps_(deps),
      callbacks_(std::move(callbacks)),
      name_(std::move(name)),
      dice_(dice),
      life_(deps.world.begin_life()) {}

void SimHost::sees(Task task) {
  if (is_paused_) return backlog_.push_back(std::move(task));
  if (std::exchange(is_in_turn_, true)) return task();
  task();
  for (; !end_of_turn_.empty(); end_of_turn_.pop_front()) end_of_turn_.front()();
  is_in_turn_ = false;
  if (replica_ != nullptr) deps_.checker.after_event(replica_->node());
  callbacks_.after_turn();
}

void SimHost::wake() {
  is_paused_ = false;
  std::vector<Task> backlog = std::exchange(backlog_, {});
  if (backlog.empty()) return;
  // The latest messages may be handled before the timers that are due.
  const auto first = static_cast<std::ptrdiff_t>(dice_.below(backlog.size()));
  std::rotate(backlog.begin(), backlog.begin() + first, backlog.end());
  for (Task& task : backlog) sees(std::move(task));
}

void SimHost::post(Task task) {
  deps_.world.after(0, life_, [this, task = std::move(task)] { sees(task); });
}

void SimHost::set_timer(Moment when, Task task) {
  timer_due_ = when;
  timer_task_ = std::move(task);
  if (!armed_for_ || when < *armed_for_) arm_timer();
}

void SimHost::arm_timer() {
  armed_for_ = timer_due_;
  const auto lateness = static_cast<Micros>(dice_.below(max_timer_lateness_us));
  deps_.world.after(deps_.clock.until(timer_due_) + lateness, life_, [this, number = ++armings_] {
    if (number == armings_) sees([this] { fire_timer(); });
  });
}

void SimHost::fire_timer() {
  armed_for_.reset();
  if (!timer_task_) return;
  const Moment due = timer_due_;
  if (deps_.clock.now() < due) return arm_timer();
  std::exchange(timer_task_, nullptr)();
  repeated_ticks_ = timer_due_ == due ? repeated_ticks_ + 1 : 0;
  if (repeated_ticks_ > max_repeated_ticks)
    deps_.world.violate(name_ + " keeps setting its timer to a time that has passed");
}

Result<std::shared_ptr<store::Disk>> SimHost::open_disk() {
  failures_at_open_ = deps_.disk.failures();
  return std::shared_ptr<store::Disk>(&deps_.disk, [](store::Disk*) {});  // The machine owns it.
}

std::unique_ptr<store::Committer> SimHost::start_committer(store::Disk& /*disk*/,
                                                           Task after_event) {
  after_event_ = std::move(after_event);
  committer_life_ = deps_.world.begin_life();
  const auto complete = [this](Task done) {
    sees([this, life = committer_life_, done = std::move(done)] {
      if (!deps_.world.alive(life)) return;
      done();
      after_event_();
    });
  };
  auto committer = std::make_unique<SimCommitter>(deps_.world, committer_life_, deps_.disk,
                                                  deps_.speed, name_, Prng(dice_.next()), complete);
  committer_ = committer.get();
  return committer;
}

void SimHost::on_opened(peer::Replica& opened) {
  replica_ = &opened;
  const raft::Node& node = opened.node();
  deps_.world.tell(name_, [&] {
    return "starts: term " + std::to_string(node.term()) + ", log " +
           std::to_string(node.first_index()) + ".." + std::to_string(node.last_index()) +
           ", applied " + std::to_string(opened.applied_index()) + ", " +
           describe(node.configuration());
  });
  deps_.checker.started(node, opened.applied_index(), opened.state().digest());
}

void SimHost::on_applied(const peer::AppliedEntry& entry) {
  deps_.checker.applied(replica_->node().id(), entry, replica_->state().digest());
  callbacks_.applied(entry);
}

void SimHost::on_restored() {
  const raft::Index index = replica_->applied_index();
  deps_.world.tell(name_, [&] { return "installs the snapshot of " + std::to_string(index); });
  deps_.checker.restored(replica_->node().id(), index, replica_->state().digest());
  callbacks_.restored();
}

void SimHost::on_closing() {
  if (committer_ == nullptr) return;
  std::exchange(committer_, nullptr)->interrupt();
  deps_.world.end_life(committer_life_);
  if (std::exchange(replica_, nullptr) != nullptr) callbacks_.closed();
}

}  // namespace gpl::sim
