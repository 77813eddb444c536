#pragma once

#include <optional>
#include <string>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/feature_level.h"
#include "gpl/core/job.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"

/// Rules for a cluster whose machines run different releases.
namespace gpl {

/// The highest level that this release and every peer in the state support, by their last reports.
/// Unreachable peers count. A state without peers supports only its current level.
FeatureLevel supported_level(const ClusterState& state);
/// Returns the peer's keeper if it is, or may be, from an earlier release.
std::optional<RetiringKeeper> older_keeper_of(const ClusterState& state, PeerId peer);
/// The cluster's level, or that of its oldest keeper if that is lower.
FeatureLevel common_job_level(const ClusterState& state);

/// Checks that the cluster has reached `level`. Code::busy means that it is about to.
/// Code::unsupported names the machines to upgrade.
Status check_feature_level(const ClusterState& state, FeatureLevel level);

/// Prepares a command for the log by removing the hints that the cluster does not support yet.
/// Fails as `check_feature_level` does if the command needs a higher level even without them.
Status fit_to_cluster(const ClusterState& state, Command& command);

/// The offer without the fields that are above `level`.
PeerOffer reduced_to(PeerOffer offer, FeatureLevel level);

/// The lowest level at which a peer or keeper can run the job.
FeatureLevel required_level(const JobDescription& job);

/// Whether the keeper behind this offer understands every option of the job.
bool keeper_supports(const PeerOffer& offer, const JobDescription& job);

/// Explains that an older keeper keeps the job off some peers, or returns "" if none does.
std::string format_keeper_wait(const ClusterState& state, const JobDescription& job);

}  // namespace gpl
