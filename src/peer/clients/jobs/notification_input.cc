#include "peer/clients/jobs/notification_input.h"

#include <utility>

#include "gpl/views/json.h"
#include "peer/clients/answers.h"

namespace gpl::peer {

NotificationInput::NotificationInput(const NotificationContext& context) : context_(context) {
  ClusterEvents& events = context.events;
  events.command_applied.subscribe(ticket_, [this](const Command& command, const Applied&) {
    const auto* place = std::get_if<command::Place>(&command);
    if (place != nullptr && place->placing.allocation.cpus == 0) poll();
  });
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) { sent_.clear(); });
  events.tick.subscribe(ticket_, [this] { poll(); });
}

void NotificationInput::poll() {
  const ClusterState* state = context_.replicated.known_state();
  if (state == nullptr) return;
  std::erase_if(sent_, [&](const Fence& sent) { return state->find_under_way(sent) == nullptr; });
  for (const AttemptId id : state->placed_on(context_.local.identity.peer)) {
    const PlacedTasks& placed = *state->find_placed(id);
    const JobId subject = *state->find_job(placed.job)->description->notifies;
    const Fence attempt = placed.attempt_at({});
    if (subject == JobId{} || sent_.contains(attempt)) continue;
    if (const LocalAttempt* local = context_.attempts.find(attempt);
        local == nullptr || !local->running) {
      next_poll_ = context_.local.loop.after(milliseconds(20), [this] { poll(); });
      continue;
    }
    sent_.insert(attempt);
    context_.replicated.consensus().history().read(
        {subject}, ticket_.guard([this, attempt, subject](const JobHistory::Descriptions& whole) {
          send(attempt, subject, whole);
        }));
  }
}

void NotificationInput::send(const Fence& attempt, JobId subject,
                             const JobHistory::Descriptions& whole) {
  const ClusterState* state = context_.replicated.known_state();
  if (state == nullptr || state->find_job(subject) == nullptr || !context_.keeper.connected()) {
    sent_.erase(attempt);
    return;
  }
  const JobDescription* description = whole.empty() ? nullptr : &whole.begin()->second;
  context_.calls.input(
      {attempt, 0,
       views::notification_json(summarise_here(context_.status, *state, subject, description)),
       true},
      ticket_.guard([this, attempt](std::optional<std::uint64_t> taken) {
        if (!taken) sent_.erase(attempt);
      }));
}

}  // namespace gpl::peer
