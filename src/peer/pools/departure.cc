#include "peer/pools/departure.h"

#include <utility>

#include "gpl/posix/clock.h"

namespace gpl::peer {

Departure::Departure(const LocalPeer& local, Cluster& cluster, Execution& execution,
                     const EphemeralOptions& options)
    : local_(local),
      cluster_(cluster),
      execution_(execution),
      life_(local.identity.peer, options, clocks()) {
  execution.lender().set_ephemeral(life_.offer());
  cluster.events().state_changed.subscribe(ticket_, [this] {
    if (!std::exchange(is_step_due_, true))
      local_.loop.at_end_of_turn(ticket_.guard([this] { step(); }));
  });
  next_step_ = local.loop.after(Duration{}, [this] { step(); });
}

Clocks Departure::clocks() const { return {local_.loop.now(), posix::wall_clock()}; }

void Departure::signalled(bool hits_jobs) {
  life_.signalled(clocks(), hits_jobs);
  step();
}

void Departure::step() {
  using Phase = EphemeralLife::Phase;
  constexpr Duration leave_timeout = seconds(5);
  is_step_due_ = false;
  next_step_ = local_.loop.after(seconds(1), [this] { step(); });
  const Phase before =
      std::exchange(phase_, life_.step(clocks(), cluster_.replicated().known_state(),
                                       execution_.assignments().is_current()));
  if (phase_ == before) return;
  if (phase_ == Phase::abandoning) {
    failure_ = Error{Code::io, "the worker exits because " + life_.reason()};
    return local_.loop.stop();
  }
  if (before == Phase::serving) {
    local_.note("the worker is leaving because " + life_.reason());
    execution_.assignments().tell_worker().hand_back(life_.hand_back());
    execution_.lender().begin_leaving();
  }
  if (phase_ != Phase::leaving) return;
  execution_.assignments().tell_worker().leaves(true);
  execution_.keeper().retire();
  // If this fails, the leader removes the worker after a minute.
  cluster_.consensus().give_up(true, leave_timeout,
                               [&loop = local_.loop](const Status&) { loop.stop(); });
}

}  // namespace gpl::peer
