#pragma once

#include <string>

#include "gpl/core/job.h"
#include "gpl/core/replay_rules.h"

/// The messages that applying a command stores in an outcome. They are part of the replicated
/// state, so new wording needs a replay rule.
namespace gpl::outcome_text {

std::string peer_unreachable(const ReplayRules& rules, const std::string& peer);
std::string peer_removed(const ReplayRules& rules, const std::string& peer);
std::string lease_expired(const ReplayRules& rules);
/// For the waiting tasks of a job with `--on-loss fail` that lost another task because of `cause`.
std::string not_started_after_loss(const ReplayRules& rules, const std::string& cause);
/// `has_failed` is the result of the job that `dependency` names.
std::string dependency_unmet(const ReplayRules& rules, const Dependency& dependency,
                             bool has_failed);
/// For a job whose `--service` ended before it became ready.
std::string service_ended(const std::string& name);
/// For an update whose command exited with code 0.
std::string exited_before_ready();
std::string update_timed_out();
std::string actor_preempted();

}  // namespace gpl::outcome_text
