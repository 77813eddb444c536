#include "peer/shutdown.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {

Shutdown::Shutdown(const LocalPeer& local, Cluster& cluster, Storage& storage, Execution& execution,
                   std::function<void()> finished)
    : local_(local),
      cluster_(cluster),
      storage_(storage),
      execution_(execution),
      finished_(std::move(finished)),
      started_at_(local.loop.now()),
      running_at_(started_at_) {
  local.note("the machine is shutting down, so the worker stops its jobs");
  execution.lender().shut_down();
  execution.checkpoints().shut_down();
  execution.assignments().tell_worker().shut_down();
  next_step_ = local.loop.after({}, [this] { step(); });
}

void Shutdown::step() {
  // The request is repeated, because the keeper may be replaced.
  execution_.keeper().send(wire::to_keeper::ShutDown{});
  if (is_finished()) return finished_();
  next_step_ = local_.loop.after(milliseconds(100), [this] { step(); });
}

bool Shutdown::is_finished() {
  constexpr Duration keeper_timeout = seconds(5);
  constexpr Duration report_timeout = seconds(60);
  const Moment now = local_.loop.now();
  const LocalAttempts& attempts = storage_.attempts();
  if (!attempts.complete()) return now >= running_at_ + keeper_timeout;
  const auto runs = [&](const Fence& fence) {
    return attempts.find(fence)->started_at.has_value();
  };
  if (std::ranges::any_of(attempts.live(), runs)) {
    running_at_ = now;
    return now >= started_at_ + StopOptions::max_grace + report_timeout;
  }
  // Without a quorum, as when the whole cluster shuts down, nothing can be recorded.
  const ClusterState* state = cluster_.replicated().known_state();
  return state == nullptr || !execution_.assignments().is_current() ||
         state->placed_on(local_.identity.peer).empty() || now >= running_at_ + report_timeout;
}

}  // namespace gpl::peer
