#include "gpl/core/upgrade.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "gpl/core/grid.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/levels.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"

namespace gpl {

FeatureLevel feature_level_of(const Command& command) { return levels::of(command); }
FeatureLevel required_level(const JobDescription& job) {
  return std::max(
      {levels::required(job), required_level(kind_of(job)),
       has_optional_placeholder(job) ? optional_placeholder_level : first_feature_level});
}

FeatureLevel supported_level(const ClusterState& state) {
  const std::vector<PeerId> peers = state.peers();
  FeatureLevel level = peers.empty() ? state.feature_level() : newest_feature_level;
  for (const PeerId peer : peers)
    level = std::min(level, state.find_peer(peer)->offer.feature_level);
  return level;
}

std::optional<RetiringKeeper> older_keeper_of(const ClusterState& state, PeerId peer) {
  const PeerOffer& offer = state.find_peer(peer)->offer;
  if (*offer.retiring_keeper || !offer.version->empty() ||
      state.feature_level() < decltype(offer.retiring_keeper)::added_in)
    return *offer.retiring_keeper;
  // The level has risen since this offer, which had no field for the keeper.
  for (const AttemptId id : state.placed_on(peer))
    if (state.find_job(state.find_placed(id)->job)->feature_level() == first_feature_level)
      return RetiringKeeper{"0.1.0"};
  return std::nullopt;
}

FeatureLevel common_job_level(const ClusterState& state) {
  FeatureLevel level = state.feature_level();
  for (const PeerId peer : state.peers())
    if (const auto keeper = older_keeper_of(state, peer))
      level = std::min(level, keeper->feature_level);
  return level;
}

Status check_feature_level(const ClusterState& state, FeatureLevel level) {
  if (level <= state.feature_level()) return success();
  if (level > newest_feature_level)
    return Error{Code::unsupported, "this version of gpl does not support the request"};
  std::vector<std::string> behind;
  for (const PeerId id : state.peers()) {
    const PeerOffer& offer = state.find_peer(id)->offer;
    if (offer.feature_level < level) behind.push_back(offer.name);
  }
  const std::string needed = "feature level " + std::to_string(level);
  if (behind.empty()) return Error{Code::busy, "the cluster is about to move to " + needed};
  std::ranges::sort(behind);
  return Error{Code::unsupported,
               "the request uses an option of " + needed + ", but the cluster is at level " +
                   std::to_string(state.feature_level()) + ". Upgrade gpl on " +
                   short_list(behind, "see 'gpl doctor'") +
                   " (or raise max_feature_level there), or leave the option out"};
}

Status fit_to_cluster(const ClusterState& state, Command& command) {
  if (levels::of(command) <= state.feature_level()) return success();
  if (Status reached = check_feature_level(state, levels::required(command)); !reached.ok())
    return reached;
  levels::reduce(command, state.feature_level());
  return success();
}

PeerOffer reduced_to(PeerOffer offer, FeatureLevel level) {
  levels::reduce(offer, level);
  return offer;
}

bool keeper_supports(const PeerOffer& offer, const JobDescription& job) {
  const std::optional<RetiringKeeper>& keeper = *offer.retiring_keeper;
  if (!keeper) return true;
  if (job.spec.inputs->empty() && job.notify->empty() && job.spec.sealed->empty())
    return required_level(job) <= keeper->feature_level;
  // The peer removes these from the keeper's launch spec.
  JobDescription for_keeper = job;
  for_keeper.spec.inputs->clear();
  for_keeper.notify->clear();
  for_keeper.spec.sealed->clear();
  return required_level(for_keeper) <= keeper->feature_level;
}

std::string format_keeper_wait(const ClusterState& state, const JobDescription& job) {
  std::vector<std::string> names;
  for (const PeerId id : state.peers()) {
    const PeerOffer& offer = state.find_peer(id)->offer;
    if (!keeper_supports(offer, job)) names.push_back(offer.name);
  }
  if (names.empty()) return "";
  return "waiting for a newer keeper, which starts on " + short_list(names) +
         " once the jobs running there have ended";
}

}  // namespace gpl
