#include "peer/execution/keeper_news.h"

#include <variant>

#include "gpl/core/one_of.h"
#include "peer/execution/output/follower.h"

namespace gpl::peer {

void KeeperNews::take(wire::KeeperToPeer message) {
  std::visit(
      Overloaded{
          [](const wire::KeeperHello&) {},
          [this](const wire::AskGrant& request) { deps_.grants.forward(request); },
          [this](const wire::from_keeper::Grew& grew) { deps_.attempts.take(grew); },
          [this](const wire::from_keeper::InputTaken& taken) { deps_.calls.take(taken); },
          [this](const wire::from_keeper::Ended& ended) { has_ended(ended); },
          [this](const wire::from_keeper::Running& running) { runs(running); },
          [this](const wire::from_keeper::ExecGrew& grew) { deps_.calls.take(grew); },
          [this](const wire::from_keeper::ExecEnded& ended) { deps_.calls.take(ended); },
          [this](const wire::from_keeper::KeeperNote& note) {
            deps_.local.note("keeper: " + note.text);
          },
          [this](const wire::from_keeper::NeedsFiles& needs) { deps_.files.bring_files(needs); },
          [this](const wire::from_keeper::Probed& probed) {
            deps_.ports.take(probed);
            deps_.assignments.tell_worker().probed(probed.health.attempt, probed.health.is_ready);
          },
          [this](const wire::from_keeper::ListenerFound& found) { deps_.ports.take(found); },
          [this](const wire::from_keeper::Listed& listed) {
            for (const wire::from_keeper::Ended& ended : deps_.records.unlisted()) has_ended(ended);
            deps_.assignments.tell_worker().keeper_listed(life_of(deps_.keeper.hello()->instance),
                                                          listed.marks);
            deps_.attempts.take(listed);
            deps_.records.keeper_listed();
            deps_.news.all_changed();
            deps_.ended.look();
          }},
      message);
}

/// Of a task that nobody has heard of, and that has left nothing, there is only the outcome.
void KeeperNews::has_ended(const wire::from_keeper::Ended& ended) {
  const Fence& fence = ended.attempt.fence;
  deps_.ports.attempt_ended(fence);
  deps_.monitor.take(ended);
  deps_.cards.attempt_ended(ended.attempt);
  deps_.records.take(ended);
  const bool left_something = !ended.left_nothing || ended.record->has_value();
  if (!left_something && !ended.forgotten && deps_.attempts.is_unheard_of(fence))
    return deps_.assignments.tell_worker().ended(ended.attempt);
  deps_.attempts.take(ended);  // who waits for it is told before the leader is
  if (!ended.forgotten) deps_.assignments.tell_worker().ended(ended.attempt, left_something);
  if (!ended.forgotten && std::holds_alternative<Lost>(ended.attempt.outcome) &&
      deps_.ended.has_last_save(fence))
    deps_.assignments.tell_worker().has_last_save(fence);
  deps_.calls.take(ended);
  deps_.ended.look_at(fence);
}

/// One that waited behind others was ordered as followed, by a client that may have gone since.
void KeeperNews::runs(const wire::from_keeper::Running& running) {
  const Fence& fence = running.attempt;
  if (deps_.attempts.is_unheard_of(fence) && !deps_.watch.is_attached(running.job) &&
      !deps_.watch.is_watched(fence))
    to_keeper(wire::to_keeper::Follow{fence, false, 0, 0});
  deps_.assignments.keeper_has(fence, running.started_at);
  deps_.attempts.take(running);
  deps_.monitor.take(running);
}

void KeeperNews::keeper_changed(bool connected) {
  if (!connected) {
    deps_.assignments.tell_worker().keeper_lost();
    deps_.preparation.keeper_lost();
    deps_.attempts.keeper_lost();
    deps_.calls.keeper_lost([this](const Fence& fence) { return deps_.keeper.has_lost(fence); });
    deps_.ports.keeper_lost();
    deps_.monitor.keeper_lost();
    return;
  }
  deps_.lender.tell();
  deps_.watch.tell_all();
  await_clients();
}

void KeeperNews::to_keeper(const wire::PeerToKeeper& message) {
  if (const auto* follow = std::get_if<wire::to_keeper::Follow>(&message))
    if (deps_.mirrors.has(follow->attempt)) return deps_.mirrors.follow(*follow);
  if (const auto* watch = std::get_if<wire::to_keeper::Watch>(&message))
    if (deps_.mirrors.has(watch->attempt)) return deps_.mirrors.watch(*watch);
  deps_.keeper.send(message);
}

void KeeperNews::last_client_gone(JobId job) {
  for (const Fence& fence : deps_.attempts.of(job))
    to_keeper(wire::to_keeper::Follow{fence, false, 0, 0});
}

void KeeperNews::await_clients() {
  come_back_ = deps_.local.loop.after(clients_come_back, [this] {
    for (const Fence& fence : deps_.attempts.live())
      if (!deps_.watch.is_attached(deps_.attempts.find(fence)->job))
        to_keeper(wire::to_keeper::Follow{fence, false, 0, 0});
  });
}

}  // namespace gpl::peer
