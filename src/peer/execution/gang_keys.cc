#include "peer/execution/gang_keys.h"

namespace gpl::peer {
namespace {

std::string gang_circle(const MeshOptions& mesh, const PlacingName& gang) {
  return hex(mesh.identity.cluster) + hex(gang.epoch) + hex(gang.attempt.value);
}

}  // namespace

std::string own_gang_key(const MeshOptions& mesh, const PlacingName& gang) {
  return auth::Key::of_private_circle(mesh.own.secret, gang_circle(mesh, gang)).text();
}

std::optional<std::string> GangKeys::find(const ClusterState& state, JobId job,
                                          const GangTry& gang) {
  const MeshOptions& mesh = mesh_.options();
  if (!state.roster().is_in_use() || gang.name.attempt < state.roster().first_attempt)
    return mesh.key.of_circle(gang_circle(mesh, gang.name)).text();
  if (gang.first_peer == mesh.identity.peer) return own_gang_key(mesh, gang.name);
  std::erase_if(fetched_, [&](const auto& each) {
    const std::vector<AttemptId> assigned = state.placed_of(each.first.first);
    return assigned.empty() ||
           assigned.front().value >= each.first.second.attempt.value + Gang::most_of_any;
  });
  const std::pair name(job, gang.name);
  const auto [entry, is_new] = fetched_.try_emplace(name);
  if (!is_new) return entry->second;
  far_.ask_in_turn<wire::SecretsAre>(
      {gang.first_peer}, wire::AskGangKey{job, gang.name},
      ticket_.guard([this, name](PeerId, const Result<wire::SecretsAre>& response) {
        if (response.ok() && response.value().secrets.size() == 1)
          fetched_[name] = response.value().secrets.front().value;
        else
          fetched_.erase(name);
      }));
  return std::nullopt;
}

}  // namespace gpl::peer
