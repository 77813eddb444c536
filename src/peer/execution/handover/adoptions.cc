#include "peer/execution/handover/adoptions.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

namespace gpl::peer {

Adoptions::Adoptions(const Dependencies& dependencies, ClusterEvents& events)
    : deps_(dependencies) {
  events.state_changed.subscribe(ticket_, [this] { drop_unassigned(); });
  events.link_down.subscribe(ticket_, [this](PeerId peer) {
    std::erase_if(adoptions_, [&](const auto& each) { return each.first.first == peer; });
  });
  deps_.output.adopted.subscribe(ticket_,
                                 [this](const MirrorSubject& subject, const Status& status) {
                                   output_ended(subject, status);
                                 });
}

void Adoptions::adopt(PeerId worker, const wire::HandOver& request, Done done) {
  const Key key{worker, request.job};
  adoptions_.erase(key);
  if (request.attempts.empty()) return done(success());
  if (const Status room = check_room_for_output(request); !room.ok()) return done(room);

  Adoption adoption;
  adoption.first = request.attempts.front().attempt;
  adoption.done = std::move(done);
  std::set<Fence> with_files;
  for (const auto& [attempt, output_bytes, has_files] : request.attempts) {
    if (output_bytes > 0 &&
        !deps_.output.adopt({attempt, request.job, attempt.task, worker, true}, output_bytes))
      adoption.awaited_output.insert(attempt);
    if (has_files && deps_.results.find(request.job, attempt) == nullptr)
      with_files.insert(attempt);
  }
  if (!with_files.empty())
    adoption.files = std::make_unique<ResultCopy>(
        ResultCopy::Dependencies{deps_.download, deps_.results, deps_.disk},
        ResultCopy::Kind::adoption, ResultCopy::Origin{request.job, worker, worker},
        std::move(with_files), [this, key](const Status& copied) {
          Adoption& waiting = adoptions_.at(key);
          if (!copied.ok()) waiting.status = copied;
          waiting.files.reset();
          conclude_if_ready(key);
        });
  adoptions_.emplace(key, std::move(adoption));
  conclude_if_ready(key);
}

Status Adoptions::check_room_for_output(const wire::HandOver& request) const {
  std::uint64_t bytes = 0;
  for (const wire::HandedAttempt& each : request.attempts)
    bytes += deps_.mirrors.lacking_bytes(each.attempt, each.output_bytes);
  if (std::optional<Error> full = deps_.disk.lacks_room(bytes)) return *std::move(full);
  return success();
}

void Adoptions::output_ended(const MirrorSubject& subject, const Status& status) {
  const auto found = adoptions_.find({subject.worker, subject.job});
  if (found == adoptions_.end() || found->second.awaited_output.erase(subject.fence) == 0) return;
  if (!status.ok()) found->second.status = status;
  conclude_if_ready(found->first);
}

void Adoptions::drop_unassigned() {
  if (const ClusterState* state = deps_.replicated.known_state())
    std::erase_if(adoptions_, [&](const auto& each) {
      return state->find_under_way(each.second.first) == nullptr;
    });
}

/// A failure also waits for the other transfers, so that the next request need not repeat them.
void Adoptions::conclude_if_ready(const Key& key) {
  const auto found = adoptions_.find(key);
  if (found->second.files || !found->second.awaited_output.empty()) return;
  const auto concluded = adoptions_.extract(found);
  concluded.mapped().done(concluded.mapped().status);
}

}  // namespace gpl::peer
