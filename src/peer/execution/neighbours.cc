#include "peer/execution/neighbours.h"

#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/probe/machine.h"

namespace gpl::peer {

using attempt::DeviceLedger;

Neighbours::Neighbours(bool lends) {
  Result<DeviceLedger> ledger = DeviceLedger::open();
  if (!lends || !ledger.ok()) return;
  ledger_.emplace(std::move(ledger).value());
  if (Result<posix::Fd> own = ledger_->lend(probe::host_name()); own.ok())
    own_ = std::move(own).value();
  publish();
}

std::vector<std::string> Neighbours::names() const {
  std::vector<std::string> names;
  for (const posix::Fd& other : others_)
    if (const auto load = DeviceLedger::read_load(other.get())) names.push_back(load->holder);
  return names;
}

LoadHold Neighbours::theirs(Moment now) {
  if (ledger_ && look_again_at_ <= now) {
    others_ = ledger_->other_lenders(probe::host_name());
    look_again_at_ = now + milliseconds(50);
  }
  LoadHold sum;
  std::vector<std::string> users;
  for (const posix::Fd& other : others_) {
    const auto load = DeviceLedger::read_load(other.get());
    if (!load || load->cpus == 0) continue;
    sum.cpus += load->cpus;
    sum.memory_bytes += load->memory_bytes;
    users.push_back(load->holder);
  }
  if (!users.empty()) sum.holder = "the workload of user " + in_words(users);
  return sum;
}

LoadHold Neighbours::publish() {
  LoadHold sum;
  for (const auto& [placing, share] : claimed_) {
    sum.cpus += share.cpus;
    sum.memory_bytes += share.host_bytes();
  }
  if (own_.valid()) DeviceLedger::write_load(own_.get(), sum);
  return sum;
}

Boxed<LoadHold> Neighbours::taken(const HostFacts& lent, const HostFacts& machine, Moment now) {
  const auto lacking = [](auto of, auto all, auto held) {
    return of - std::min(of, all - std::min(all, held));
  };
  LoadHold load = theirs(now);
  load.cpus = lacking(lent.cpus, machine.cpus, load.cpus);
  load.memory_bytes = lacking(lent.memory_bytes, std::max(machine.memory_bytes, lent.memory_bytes),
                              load.memory_bytes);
  if (load.cpus == 0 && load.memory_bytes == 0) return {};
  return load;
}

/// Written first and looked at then: of two at once at least one sees the other.
bool Neighbours::claim(const AttemptOrder& order, const HostFacts& machine, Moment now) {
  // Its slot is claimed already.
  if (!order.slot.is_default()) return true;
  if (!claimed_.try_emplace(order.fence.attempt, order.allocation).second) return true;
  const LoadHold own = publish();
  const LoadHold others = theirs(now);
  if (others.cpus == 0 ||
      ((*order.allocation.borrows_cpus || own.cpus + others.cpus <= machine.cpus) &&
       (order.allocation.host_bytes() == 0 ||
        own.memory_bytes + others.memory_bytes <= machine.memory_bytes)))
    return true;
  claimed_.erase(order.fence.attempt);
  publish();
  return false;
}

void Neighbours::settle(const ClusterState& state, PeerId self) {
  bool changed = std::erase_if(claimed_, [&](const auto& each) {
                   const PlacedTasks* placed = state.find_placed(each.first);
                   return placed == nullptr || *placed->freed;
                 }) > 0;
  for (const AttemptId id : state.placed_on(self))
    if (const PlacedTasks& placed = *state.find_placed(id);
        placed.slot.is_default() ? placed.begun && !*placed.freed : !waits_in_slot(placed))
      changed = claimed_.try_emplace(id, placed.allocation).second || changed;
  if (changed) publish();
}

}  // namespace gpl::peer
