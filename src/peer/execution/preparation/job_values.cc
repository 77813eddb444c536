#include "peer/execution/preparation/job_values.h"

#include <optional>
#include <utility>

namespace gpl::peer {

JobValues::JobValues(Dependencies deps, ClusterEvents& events) : deps_(deps) {
  events.tick.subscribe(ticket_, [this] { drop_ended(); });
}

void JobValues::find(const JobRecord& job, Found found) {
  if (const auto known = known_.find(job.request); known != known_.end())
    return found(known->second);
  std::vector<Found>& waiting = waiting_[job.request];
  waiting.push_back(std::move(found));
  if (waiting.size() > 1) return;
  if (std::optional<std::string> values =
          deps_.keys.decrypt(*deps_.replicated.state(), *job.description->spec.sealed))
    return finish(job.request, *std::move(values));
  deps_.far.ask_in_turn<wire::SecretsAre>(
      deps_.mesh.trusted(deps_.replicated.consensus().facts().leader),
      wire::AskSecrets{job.request, true},
      ticket_.guard([this, request = job.request](PeerId, Result<wire::SecretsAre> response) {
        if (!response.ok()) return finish(request, response.error());
        if (response.value().secrets.size() != 1)
          return finish(request, Error{Code::invalid, "the peer sent an unexpected response"});
        finish(request, std::move(response.value().secrets.front().value));
      }));
}

void JobValues::finish(const RequestId& request, const Result<std::string>& values) {
  if (values.ok()) known_[request] = values.value();
  const auto waiting = waiting_.extract(request);
  for (const Found& found : waiting.mapped()) found(values);
}

void JobValues::drop_ended() {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;
  std::erase_if(known_, [&](const auto& each) {
    const std::optional<JobId> job = state->find_request(each.first);
    return !job || state->find_job(*job)->has_ended();
  });
}

}  // namespace gpl::peer
