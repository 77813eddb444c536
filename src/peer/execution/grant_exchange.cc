#include "peer/execution/grant_exchange.h"

#include <utility>
#include <vector>

#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

constexpr Duration settle_calls_every = milliseconds(500);
/// A log that is replaced does not complete its proposals.
constexpr Duration settling_timeout = seconds(3);

}  // namespace

GrantExchange::GrantExchange(const Dependencies& deps)
    : deps_(deps), grants_(deps.local.identity.peer) {
  deps_.cluster.events().command_applied.subscribe(
      ticket_, [this](const Command&, const Applied& result) {
        grants_.applied(deps_.local.loop.now(), *deps_.cluster.replicated().state(), result,
                        deps_.assignments.is_current());
        settle_later();
      });
  deps_.cluster.events().state_restored.subscribe(ticket_, [this](const ClusterState& state) {
    grants_.restored(deps_.local.loop.now(), state);
    settle_later();
  });
}

Clocks GrantExchange::clocks() const { return {deps_.local.loop.now(), posix::wall_clock()}; }

/// Without a grant, the call starts once the log gives it the slot.
void GrantExchange::forward(const wire::AskGrant& request) {
  const auto respond = [this, next = request.next](bool is_granted) {
    deps_.keeper.send(wire::to_keeper::Grant{next, !is_granted});
  };
  const ClusterState* state = deps_.cluster.replicated().known_state();
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(request.next) : nullptr;
  if (placed == nullptr) return respond(false);
  (void)deps_.cluster.far().ask(
      state->find_job(placed->job)->submitter.peer, request,
      ticket_.guard([respond](const Result<wire::Answer>& answer) {
        respond(answer.ok() && std::holds_alternative<wire::Done>(answer.value()));
      }));
}

bool GrantExchange::grant(const wire::AskGrant& request) {
  const ClusterState* state = deps_.cluster.replicated().known_state();
  return state != nullptr && deps_.assignments.is_current() &&
         grants_.grant(clocks(), *state, request.ended, request.next, [&] {
           return deps_.mirrors.take_record(request.ended.fence, request.ended, request.packed);
         });
}

void GrantExchange::settle_later() {
  if (grants_.is_waiting() && !timer_.pending())
    timer_ = deps_.local.loop.after(settle_calls_every, [this] { settle(); });
}

void GrantExchange::settle() {
  timer_.cancel();
  settle_later();
  ReplicatedState& replicated = deps_.cluster.replicated();
  const ClusterState* state = replicated.known_state();
  if (state == nullptr || deps_.local.loop.now() < proposes_again_at_) return;
  std::vector<Command> commands = grants_.settle(
      clocks(), *state, [this](const Fence& attempt) { return deps_.mirrors.is_intact(attempt); });
  if (commands.empty()) return;
  proposes_again_at_ = deps_.local.loop.now() + settling_timeout;
  replicated.consensus().propose_together(
      std::move(commands),
      ticket_.guard([this](const Result<Applied>&) { proposes_again_at_ = {}; }));
}

}  // namespace gpl::peer
