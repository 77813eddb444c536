#include "engine/kubernetes/kubectl_output.h"

#include <map>
#include <optional>
#include <utility>

#include "engine/kubernetes/json_fields.h"
#include "engine/kubernetes/manifests.h"

namespace gpl::engine {
namespace {

using PodPhase = EngineAllocation::Phase;

struct PodState {
  PodPhase phase = PodPhase::other;
  std::string status;
  std::string message = {};
};

const Json* find_condition(const Json& object, std::string_view type, std::string_view status) {
  const Json* found = find_element(field_at(object, "status.conditions"), "type", type);
  return found != nullptr && text_at(*found, "status") == status ? found : nullptr;
}

/// Returns "Evicted", "PreemptionByScheduler" or the like, or else `otherwise`.
std::string disruption_of(const Json& pod, const std::string& otherwise) {
  if (std::string reason = text_at(pod, "status.reason"); !reason.empty()) return reason;
  const Json* condition = find_condition(pod, "DisruptionTarget", "True");
  return condition != nullptr ? text_at(*condition, "reason") : otherwise;
}

PodState terminated_state(const Json& pod, const Json& terminated) {
  const std::string reason = text_at(terminated, "reason");
  const std::string code = text_at(terminated, "exitCode");
  // The kubelet uses this reason for a container that it cannot find.
  return {reason == "ContainerStatusUnknown" ? PodPhase::lost : PodPhase::ended,
          "over (" + disruption_of(pod, reason) + (code == "0" ? "" : ", exit code " + code) + ")",
          text_at(terminated, "message")};
}

PodState pending_state(const Json& pod) {
  if (const Json* unscheduled = find_condition(pod, "PodScheduled", "False")) {
    // The later sentences are about preemption.
    std::string why = text_at(*unscheduled, "message");
    why = why.substr(0, why.find(". "));
    return {PodPhase::pending,
            "pending (" + (why.empty() ? text_at(*unscheduled, "reason") : why) + ")"};
  }
  for (const char* list : {"status.initContainerStatuses", "status.containerStatuses"}) {
    for (const Json& container : field_at(pod, list)) {
      const std::string reason = text_at(container, "state.waiting.reason");
      // The kubelet alternates between ErrImagePull and ImagePullBackOff.
      if (mentions_any(reason, {"image"}))
        return {PodPhase::stuck, "pending (cannot pull image " + text_at(container, "image") + ")"};
      if (mentions_any(reason, {"error", "backoff"}))
        return {PodPhase::stuck,
                "pending (" + reason + ": " + text_at(container, "state.waiting.message") + ")"};
    }
  }
  const std::string node = text_at(pod, "spec.nodeName");
  return {PodPhase::pending, node.empty() ? "pending" : "starting on " + node};
}

PodState pod_state(const Json& pod) {
  const std::string phase = text_at(pod, "status.phase");
  const Json* worker =
      find_element(field_at(pod, "status.containerStatuses"), "name", worker_container);
  if (worker != nullptr && field_at(*worker, "state").contains("terminated"))
    return terminated_state(pod, field_at(*worker, "state.terminated"));
  const bool is_running = worker != nullptr && field_at(*worker, "state").contains("running");
  if (phase == "Failed" || phase == "Succeeded") {
    for (const Json& init : field_at(pod, "status.initContainerStatuses")) {
      const Json& terminated = field_at(init, "state.terminated");
      if (!is_running && !terminated.empty() && text_at(terminated, "exitCode") != "0")
        return terminated_state(pod, terminated);
    }
    // The control plane also sets this phase, for pods on a node that it cannot reach.
    return {PodPhase::lost, "over (" + disruption_of(pod, phase) + ")",
            text_at(pod, "status.message")};
  }
  if (!text_at(pod, "metadata.deletionTimestamp").empty()) {
    // On an unreachable node, the pod stays in this state indefinitely.
    const std::string reason = disruption_of(pod, "deleted");
    const bool is_abandoned = reason == "DeletionByTaintManager" || reason == "NodeLost";
    return {is_abandoned ? PodPhase::lost : PodPhase::other, "terminating (" + reason + ")"};
  }
  if (is_running) return {PodPhase::running, "running on " + text_at(pod, "spec.nodeName")};
  if (phase == "Pending" || phase == "Running") return pending_state(pod);
  return {PodPhase::other, "in phase " + phase};
}

/// Returns nothing while the Job controller is expected to create the pod.
std::optional<PodState> state_without_pod(const Json& job) {
  if (find_condition(job, "Complete", "True") != nullptr)
    return PodState{PodPhase::ended, "over (Completed)"};
  if (find_condition(job, "Failed", "True") != nullptr)
    return PodState{PodPhase::lost, "over (its pod was deleted)"};
  if (field_at(job, "spec.suspend") == true)
    return PodState{PodPhase::pending, "pending (suspended)"};
  return std::nullopt;
}

}  // namespace

Result<std::vector<KubernetesJob>> parse_kubernetes_jobs(std::string_view json,
                                                         const std::string& prefix) {
  const Json list = Json::parse(json, nullptr, false);
  if (!field_at(list, "items").is_array())
    return Error{Code::io, "kubectl printed no list of objects: " + in_quotes(json)};
  std::map<std::uint64_t, KubernetesJob> by_number;
  for (const Json& item : field_at(list, "items")) {
    const auto number = number_in<std::uint64_t>(
        text_at(field_at(item, "metadata.labels"), kubernetes_number_label));
    if (!number) continue;
    KubernetesJob& job = by_number[*number];
    const bool is_pod = text_at(item, "kind") == "Pod";
    if (!is_pod) job.uid = text_at(item, "metadata.uid");
    // A Job can have a second pod, and has ended only when both have.
    if (job.has_pod && (!is_pod || job.allocation.phase != PodPhase::ended)) continue;
    const std::optional<PodState> known = is_pod ? pod_state(item) : state_without_pod(item);
    const PodState state = known.value_or(PodState{PodPhase::pending, "pending"});
    job.allocation = {*number, prefix + std::to_string(*number), state.phase, state.status,
                      state.message};
    job.has_pod = is_pod;
    job.awaits_pod = !known;
  }
  std::vector<KubernetesJob> jobs;
  jobs.reserve(by_number.size());
  for (auto& [number, job] : by_number) jobs.push_back(std::move(job));
  return jobs;
}

void explain_missing_pods(std::string_view json, std::vector<KubernetesJob>& jobs) {
  const Json events = Json::parse(json, nullptr, false);
  for (KubernetesJob& job : jobs) {
    const Json* event = find_element(field_at(events, "items"), "involvedObject.uid", job.uid);
    if (!job.awaits_pod || event == nullptr) continue;
    // The pod's random name and the quota's counters change with every attempt.
    std::string why = text_at(*event, "message");
    if (const std::size_t at = why.find("\" is "); at != std::string::npos) why.erase(0, at + 5);
    why = why.substr(0, why.find(", used: "));
    job.allocation.status = "pending (" + why + ")";
    if (mentions_any(why, {"forbidden", "invalid", "denied"}) &&
        !mentions_any(why, {"exceeded quota", "status unknown for quota"}))
      job.allocation.phase = PodPhase::stuck;
  }
}

EngineSubmission::Outcome outcome_of_create(const ToolResult& result) {
  using Submit = EngineSubmission::Outcome;
  if (result.ok() || mentions_any(result.message, {"(alreadyexists)"})) return Submit::accepted;
  if (result.ending == ToolResult::Ending::not_started) return Submit::rejected;
  if (result.ending == ToolResult::Ending::interrupted) return Submit::unknown;
  if (mentions_any(result.message,
                   {"exceeded quota", "status unknown for quota", "(toomanyrequests)"}))
    return Submit::postponed;
  const bool is_refusal = mentions_any(result.message, {"(forbidden)", "(badrequest)", "(notfound)",
                                                        " is invalid", "denied the request"});
  return is_refusal ? Submit::rejected : Submit::unknown;
}

}  // namespace gpl::engine
