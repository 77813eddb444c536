#include "core/state/outcome_text.h"

#include "gpl/core/members.h"

namespace gpl::outcome_text {

std::string peer_unreachable(const ReplayRules& rules, const std::string& peer) {
  return peer + (rules.has_first_wording ? " is out of reach" : " became unreachable");
}

std::string peer_removed(const ReplayRules& rules, const std::string& peer) {
  return peer + (rules.has_first_wording ? " was given up" : " was removed from the cluster");
}

std::string lease_expired(const ReplayRules& rules) {
  return rules.has_first_wording ? "its lease is over"
                                 : "its peer was unreachable until the lease expired";
}

std::string not_started_after_loss(const ReplayRules& rules, const std::string& cause) {
  if (rules.has_first_wording) return "not begun: " + cause + " (on-loss is fail)";
  return "another task was lost (" + cause + "), and the job has --on-loss fail";
}

std::string dependency_unmet(const ReplayRules& rules, const Dependency& dependency,
                             bool has_failed) {
  const std::string number = std::to_string(dependency.job.value);
  const std::string condition = number + ":" + std::string(enumerator_name(dependency.after));
  const std::string result = "job " + number + (has_failed ? " failed" : " did not fail");
  if (rules.has_first_wording)
    return result + ", and the job was to start after it only if it ends otherwise (" + condition +
           ")";
  // A job that has failed leaves :fail unmet only if it never ran.
  const std::string cause = dependency.after == After::each ? "a task of " + result
                            : dependency.after == After::fail && has_failed
                                ? "job " + number + " never ran"
                                : result;
  return cause + ", so the dependency --after " + condition + " can never be met";
}

std::string service_ended(const std::string& name) {
  return "service " + name + " ended before it became ready";
}

std::string exited_before_ready() { return "the command exited with code 0 before it was ready"; }

std::string actor_preempted() {
  return "it was preempted or handed back by its worker, and the actor has no restarts";
}

std::string update_timed_out() { return "the update was not complete within --update-timeout"; }

}  // namespace gpl::outcome_text
