#include "peer/work/keeper_news.h"

#include <variant>

#include "gpl/core/one_of.h"
#include "peer/parts.h"

namespace gpl::peer {

void KeeperNews::take(wire::KeeperToPeer message) {
  std::visit(
      Overloaded{[](const wire::KeeperHello&) {},
                 [this](const wire::from_keeper::Grew& grew) { parts_.attempts->take(grew); },
                 [this](const wire::from_keeper::InputTaken& taken) { parts_.calls->take(taken); },
                 [this](const wire::from_keeper::Ended& ended) { has_ended(ended); },
                 [this](const wire::from_keeper::Running& running) { runs(running); },
                 [this](const wire::from_keeper::ExecGrew& grew) { parts_.calls->take(grew); },
                 [this](const wire::from_keeper::ExecEnded& ended) { parts_.calls->take(ended); },
                 [this](const wire::from_keeper::KeeperNote& note) {
                   parts_.note("keeper: " + note.text);
                 },
                 [this](const wire::from_keeper::NeedsFiles& needs) {
                   parts_.preparation->bring_files(needs);
                 },
                 [this](const wire::from_keeper::Listed& listed) {
                   parts_.assignments->tell_worker().keeper_listed(
                       life_of(parts_.keeper->hello()->instance), listed.marks);
                   parts_.attempts->take(listed);
                   parts_.news->all_changed();
                   parts_.ended->look();
                 }},
      message);
}

/// Of a task that nobody has heard of, and that has left nothing, there is only the outcome.
void KeeperNews::has_ended(const wire::from_keeper::Ended& ended) {
  const Fence& fence = ended.attempt.fence;
  if (ended.left_nothing && !ended.forgotten && parts_.attempts->is_unheard_of(fence))
    return parts_.assignments->tell_worker().ended(ended.attempt);
  parts_.attempts->take(ended);  // who waits for it is told before the leader is
  if (!ended.forgotten) parts_.assignments->tell_worker().ended(ended.attempt);
  parts_.calls->take(ended);
  parts_.ended->look_at(fence);
}

/// One that waited behind others was ordered as followed, by a client that may have gone since.
void KeeperNews::runs(const wire::from_keeper::Running& running) {
  const Fence& fence = running.attempt;
  if (parts_.attempts->is_unheard_of(fence) && !parts_.watch->is_attached(running.job) &&
      !parts_.watch->is_watched(fence))
    to_keeper(wire::to_keeper::Follow{fence, false, 0, 0});
  parts_.assignments->tell_worker().has(parts_.loop.now(), fence, running.started_at);
  parts_.attempts->take(running);
}

void KeeperNews::keeper_changed(bool connected) {
  if (!connected) {
    parts_.assignments->tell_worker().keeper_lost();
    parts_.preparation->keeper_lost();
    parts_.attempts->keeper_lost();
    parts_.calls->keeper_lost();
    return;
  }
  parts_.lender->tell();
  parts_.watch->tell_all();
  await_clients();
}

void KeeperNews::to_keeper(const wire::PeerToKeeper& message) {
  if (const auto* follow = std::get_if<wire::to_keeper::Follow>(&message))
    if (parts_.mirrors->has(follow->attempt)) return parts_.mirrors->follow(*follow);
  if (const auto* watch = std::get_if<wire::to_keeper::Watch>(&message))
    if (parts_.mirrors->has(watch->attempt)) return parts_.mirrors->watch(*watch);
  parts_.keeper->send(message);
}

void KeeperNews::last_client_gone(JobId job) {
  for (const Fence& fence : parts_.attempts->of(job))
    to_keeper(wire::to_keeper::Follow{fence, false, 0, 0});
}

void KeeperNews::await_clients() {
  come_back_ = parts_.loop.after(clients_come_back, [this] {
    for (const Fence& fence : parts_.attempts->live())
      if (!parts_.watch->is_attached(parts_.attempts->find(fence)->job))
        to_keeper(wire::to_keeper::Follow{fence, false, 0, 0});
  });
}

}  // namespace gpl::peer
