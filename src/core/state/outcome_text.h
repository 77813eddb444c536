#pragma once

#include <string>

#include "gpl/core/feature_level.h"
#include "gpl/core/job.h"

/// The messages that applying a command stores in an outcome. They are part of the replicated
/// state, so every release must produce the same bytes at a given feature level. New wording needs
/// a new level.
namespace gpl::outcome_text {

std::string peer_unreachable(FeatureLevel level, const std::string& peer);
std::string peer_removed(FeatureLevel level, const std::string& peer);
std::string lease_expired(FeatureLevel level);
/// For the waiting tasks of a job with `--on-loss fail` that lost another task because of `cause`.
std::string not_started_after_loss(FeatureLevel level, const std::string& cause);
/// `has_failed` is the result of the job that `dependency` names.
std::string dependency_unmet(FeatureLevel level, const Dependency& dependency, bool has_failed);
/// For a job whose `--service` ended before it became ready.
std::string service_ended(const std::string& name);
/// For an update whose command exited with code 0.
std::string exited_before_ready();
std::string update_timed_out();
std::string actor_preempted();

}  // namespace gpl::outcome_text
