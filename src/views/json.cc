#include "gpl/views/json.h"

#include <algorithm>
#include <array>

#include "gpl/core/gpu_idle.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"
#include "gpl/wire/client_message.h"

namespace gpl::views {
namespace {

// Of these a reason's asked, has and free are counts or bytes.
constexpr std::array counted_codes = {
    ReasonCode::cpus,           ReasonCode::cpus_held,  ReasonCode::memory,
    ReasonCode::memory_held,    ReasonCode::gpu_none,   ReasonCode::gpu_count,
    ReasonCode::gpu_held,       ReasonCode::gpu_memory, ReasonCode::gpu_memory_unknown,
    ReasonCode::gpu_memory_used};
static_assert(enumerator_count<ReasonCode> == 40, "a new reason: does it tell counts or bytes?");

Json figure(const Reason& reason, const std::string& text) {
  // A label's value may be any word.
  if (text.empty() || (text == "unknown" && reason.code != ReasonCode::label)) return nullptr;
  const bool is_counted = std::count(counted_codes.begin(), counted_codes.end(), reason.code) > 0;
  if (!is_counted) return text;
  const std::optional<std::uint64_t> number = number_in<std::uint64_t>(text);
  return number ? Json(*number) : Json(text);
}

Json reason_json(const Reason& reason) {
  return {{"code", name_of(reason.code)},
          {"subject", or_null(reason.subject)},
          {"asked", figure(reason, reason.asked)},
          {"has", figure(reason, reason.has)},
          {"free", figure(reason, reason.free)},
          {"holder", or_null(reason.holder)},
          {"text", reason.text}};
}

Json placement_json(const PeerAnswer& answer) {
  if (!answer.fit.placement) return nullptr;
  Json devices = Json::array();
  Json slices = Json::array();
  for (const DeviceChoice& choice : answer.fit.placement->devices) {
    devices.push_back(device_id(choice.kind, choice.index));
    if (!choice.slice.empty()) slices.push_back(choice.slice);
  }
  return {{"devices", std::move(devices)},
          {"slices", std::move(slices)},
          {"environment", or_null(answer.environment)},
          {"shared_memory_bytes", or_null(answer.fit.placement->shared_memory_bytes)}};
}

Json answer_json(const PeerAnswer& answer) {
  return {{"peer", answer.peer},
          {"fits", name_of(answer.fits)},
          {"report_age_ms", or_null(answer.report_age)},
          {"free_by_ms", or_null(answer.fit.free_by)},
          {"reasons", list_of(answer.fit.reasons, reason_json)},
          {"placement", placement_json(answer)}};
}

Json wish_json(const FrameworkWish& wish) {
  return {{"name", wish.shown_name()}, {"specifier", or_null(wish.specifiers.to_string())}};
}

Json label_json(const Label& label) { return {{"key", label.key}, {"value", label.value}}; }

Json asked_json(const Requirement& asked) {
  return {
      {"gpus", or_null(asked.gpus)},
      {"kind", asked.kind ? Json(name_of(*asked.kind)) : Json(nullptr)},
      {"gpu_memory_bytes", or_null(asked.gpu_memory_bytes)},
      {"gpu_share", or_null(asked.gpu_share)},
      {"gpu_model", or_null(asked.gpu_model)},
      {"compute_capability", or_null(asked.compute_capability)},
      {"cpus", or_null(asked.cpus)},
      {"memory_bytes", or_null(asked.memory_bytes)},
      {"frameworks", list_of(asked.frameworks, wish_json)},
      {"environment",
       or_null(*asked.locked ? relative_path((*asked.locked)->file) : asked.environment)},
      {"on", or_null(asked.on)},
      {"platform", asked.needed_platform() != nullptr ? Json(to_string(*asked.needed_platform()))
                                                      : Json(nullptr)},
      {"image", *asked.image ? Json((*asked.image)->reference) : Json(nullptr)},
      {"labels", list_of(asked.labels, label_json)},
      {"exclude", *asked.exclude}};
}

/// With the signal that ended a job which was told to end.
Json end_json(const Outcome& outcome) {
  Json json = outcome_json(outcome);
  if (const int signal = cancelled_by(outcome).signal; signal != 0) json["signal"] = signal;
  return json;
}

Json dependency_json(const Dependency& before) {
  return {{"job", before.job}, {"how", enumerator_name(before.after)}};
}

void add_description(const JobDescription& job, Json& json) {
  const JobSpec& spec = job.spec;
  json["asked"] = asked_json(job.requirement);
  json["command_truncated"] = *spec.has_long_command;
  json["folder"] = or_null(spec.folder);
  json["no_stage"] = spec.staging == StagingMode::none;
  json["stage"] = spec.stage;
  json["out"] = list_of(spec.outputs, relative_path);
  json["same_path"] = *job.requirement.same_path;
  json["stdin"] = spec.pass_stdin;
  // Their values may be nobody else's business.
  json["env"] =
      list_of(spec.env, [](const EnvironmentVariable& variable) { return variable.name; });
  json["secrets"] = spec.secrets;
  json["time_limit_ms"] = or_null(spec.time_limit);
  const StopOptions stop = *spec.stop ? **spec.stop : StopOptions();
  json["stall_limit_ms"] = or_null(*stop.stall_limit);
  json["grace_ms"] = or_null(stop.grace);
  json["signal"] = stop.signal == 0 ? Json() : Json(stop.signal);
  json["signal_lead_ms"] = stop.signal == 0 ? Json() : Json(stop.lead.count_ms);
  json["checkpoint"] =
      or_null(job.checkpoint ? relative_path(job.checkpoint->folder) : std::string());
  json["resume_args"] =
      job.checkpoint ? *job.checkpoint->resume_arguments : std::vector<std::string>();
  json["retries"] = job.retries;
  json["gpu_idle_limit_ms"] = or_null(*job.gpu_idle_limit);
  json["preemptible"] = *job.preemptible;
  json["on_loss"] = enumerator_name(job.on_loss);
  if (is_service(job) && !service_of(job)->has_loss_policy) json["on_loss"] = "replace";
  json["priority"] = job.priority;
  json["notify"] = or_null(*job.notify);
  json["notifies"] = or_null(*job.notifies);
  json["after"] = list_of(job.after, dependency_json);
  json["services"] = list_of(*job.services, [](const ServiceUse& use) { return use.name; });
}

Json replica_json(const wire::ReplicaSummary& replica) {
  const wire::ReplicaHealth& health = replica.health;
  const bool is_known = health.port != 0;
  return {{"replica", health.attempt.task},
          {"peer", replica.peer},
          {"state", enumerator_name(replica.phase)},
          {"why", or_null(health.problem)},
          {"port", or_null(health.port)},
          {"connections", is_known ? Json(health.connections) : Json(nullptr)},
          {"exposed", is_known ? Json(health.is_exposed) : Json(nullptr)}};
}

Json service_json(const wire::ServiceSummary& service) {
  return {{"state", enumerator_name(service.phase)},
          {"wanted", service.wanted},
          {"ready", service.ready},
          {"restarts", service.restarts},
          {"replaces", or_null(service.replaces)},
          {"replaced_by", or_null(service.replaced_by)},
          {"last_failure",
           service.last_failure ? outcome_json(service.last_failure->outcome) : Json(nullptr)},
          {"last_lines", service.last_lines},
          {"replicas", list_of(service.replicas, replica_json)}};
}

Json hold_json(const DeviceHold& hold) {
  return {{"device", device_id(hold.kind, hold.index)},
          {"slice", or_null(hold.slice)},
          {"shared_memory_bytes", or_null(hold.shared_memory_bytes)},
          {"holder", hold.holder},
          {"since_ms", or_null(hold.since)},
          {"ends_by_ms", or_null(hold.ends_by)}};
}

Json device_json(const Accelerator& device) {
  return {{"id", device.id},
          {"name", or_null(device.name)},
          {"usable", device.usable},
          {"problems", device.problems},
          {"withdrawn", or_null(std::string(withdrawal_name(device)))},
          {"drained", *device.drained},
          {"busy", is_busy(device)},
          {"outside_bytes", or_null(*device.outside_bytes)}};
}

Json failing_place_json(const FailingPlace& place) {
  return {
      {"peer", place.peer_name}, {"device", or_null(place.device)}, {"failures", place.failures}};
}

Json action_json(const JobAction& action) {
  return {{"by", action.by},
          {"action", action.action},
          {"detail", or_null(action.detail)},
          {"at_ms", action.at}};
}

Json locks_json(const JobOversight& oversight) {
  const JobChange& ceilings = oversight.ceilings;
  return {{"hold", oversight.is_hold_locked},
          {"time_limit_ms", or_null(ceilings.time_limit)},
          {"priority", or_null(ceilings.priority)},
          {"task_limit", or_null(*ceilings.task_limit)},
          {"replicas", or_null(*ceilings.replicas)}};
}

Json rule_json(const AccessRule& rule) {
  return {{"number", rule.number},
          {"device", or_null(rule.device)},
          {"for", rule.people},
          {"maintenance", rule.is_maintenance()},
          {"from_ms", rule.from},
          {"until_ms", or_null(rule.until)},
          {"reason", or_null(rule.reason)},
          {"by", rule.by}};
}

Json deadline_json(const DrainDeadline& deadline) {
  return {{"device", or_null(deadline.device)}, {"at_ms", deadline.at}, {"by", deadline.by}};
}

}  // namespace

Json job_json(const wire::JobSummary& job) {
  const bool has_ended = job.outcome.has_value();
  const JobStatus status = job.status;
  const JobOversight oversight = *job.oversight ? **job.oversight : JobOversight();
  Json json = {
      {"job", job.id},
      {"name", or_null(job.name)},
      {"command", job.command},
      {"state", enumerator_name(job.status.state)},
      {"why", or_null(job.why)},
      {"reason",
       status.reason == JobReason::none ? Json(nullptr) : Json(enumerator_name(status.reason))},
      {"checkpoint_state", enumerator_name(status.checkpoint)},
      {"position", or_null(job.position)},
      {"by", job.submitter_name},
      {"user", job.user->empty() ? job.submitter_name : *job.user},
      {"uid", job.submitter.client.empty() ? Json(job.submitter.uid) : Json(nullptr)},
      {"where", job.where},
      {"submitted_ms", job.submitted_at},
      {"started_ms", or_null(job.started_at)},
      {"ended_ms", or_null(job.ended_at)},
      {"outcome", has_ended ? end_json(*job.outcome) : Json(nullptr)},
      {"exit_status", has_ended ? Json(exit_status(*job.outcome)) : Json(nullptr)},
      {"tasks", job.tasks},
      {"waiting", job.waiting},
      {"under_way", job.running},
      {"succeeded", job.succeeded},
      {"failed", job.failed},
      {"cancelled", job.cancelled},
      {"sweep", sweep_of(job)},
      {"client_gone", job.client_gone},
      {"kept_files", job.kept_files},
      {"kept_bytes", job.kept_bytes},
      {"output_copies", or_null(job.copies->value_or(wire::JobCopies()).output)},
      {"file_copies", or_null(job.copies->value_or(wire::JobCopies()).files)},
      {"left_out_bytes", job.left_out_bytes},
      {"kept_until_ms", or_null(job.kept_until)},
      {"service", *job.service ? service_json(**job.service) : Json(nullptr)},
      {"failing_places", list_of(*job.failing_places, failing_place_json)},
      {"changes", list_of(oversight.actions, action_json)},
      {"locks", locks_json(oversight)},
  };
  if (job.description) add_description(*job.description, json);
  return json;
}

Json container_runtimes_json(const HostFacts& host) {
  return list_of(*host.container_runtimes,
                 [](ContainerRuntime each) { return enumerator_name(each); });
}

Json peer_json(const wire::PeerSummary& peer) {
  const PeerView& view = peer.view;
  Json labels = Json::object();
  for (const Label& label : view.labels) labels[label.key] = label.value;
  return {{"peer", view.name},
          {"id", hex(peer.id.value)},
          {"state", wire::name_of(peer.state)},
          {"part", or_null(peer.part)},
          {"address", or_null(peer.address)},
          {"version", or_null(*peer.version)},
          {"keeper_version", or_null(*peer.keeper_version)},
          {"feature_level", wire::protocol},
          {"platform", to_string(platform_of(view.host))},
          {"container_runtimes", container_runtimes_json(view.host)},
          {"labels", std::move(labels)},
          {"closed", or_null(view.closed)},
          {"up_since_ms", peer.up_at},
          {"unreachable_since_ms", or_null(view.unreachable_since)},
          {"cpus", peer.cpus_lent},
          {"cpus_held", view.cpus_held},
          {"memory_bytes", or_null(peer.memory_lent_bytes)},
          {"memory_held_bytes", view.memory_held_bytes},
          {"devices", list_of(view.accelerators, device_json)},
          {"holds", list_of(view.holds, hold_json)},
          {"reservations", list_of(*view.rules, rule_json)},
          {"drain_deadlines", list_of(*view.deadlines, deadline_json)},
          {"awaits_gpus", *view.awaits_gpus}};
}

Json file_json(const artifact::Entry& entry) {
  const bool is_file = entry.type == artifact::EntryType::file;
  return {{"path", relative_path(entry.path)},
          {"bytes", is_file ? Json(entry.size_bytes) : Json(nullptr)}};
}

Json outcome_json(const Outcome& outcome) {
  Json json = {{"kind", name_of(outcome)},
               {"exit_code", nullptr},
               {"signal", nullptr},
               {"message", nullptr}};
  if (const auto* exited = std::get_if<Exited>(&outcome)) json["exit_code"] = exited->code;
  if (const auto* signalled = std::get_if<Signalled>(&outcome)) json["signal"] = signalled->signal;
  if (const auto* failed = std::get_if<FailedToStart>(&outcome)) json["message"] = failed->message;
  if (const auto* lost = std::get_if<Lost>(&outcome)) json["message"] = lost->why;
  if (const auto* ended = std::get_if<TimedOut>(&outcome);
      ended != nullptr && !ended->is_time_limit()) {
    json["reason"] = timeout_reason(*ended);
    json["message"] = format_timeout(*ended);
  }
  if (const auto* killed = std::get_if<Signalled>(&outcome);
      killed != nullptr && *killed->exceeded) {
    const LimitExceeded& exceeded = **killed->exceeded;
    const std::string unit =
        exceeded.resource == LimitExceeded::Resource::memory ? "memory_bytes" : "processes";
    json["reason"] = format_cause(exceeded);
    json["peak_" + unit] = exceeded.peak;
    json["max_" + unit] = exceeded.limit != 0 ? Json(exceeded.limit) : Json(nullptr);
  }
  return json;
}

Json estimated_start_json(const Explanation& explanation) {
  return *explanation.start ? Json((*explanation.start)->at.since_epoch_ms) : Json();
}

std::string explanation_json(const Explanation& explanation, const Requirement& requirement) {
  return to_text({{"schema", 1},
                  {"verdict", name_of(explanation.verdict)},
                  {"headline", explanation.headline},
                  {"reason", *explanation.reason == JobReason::none
                                 ? Json()
                                 : Json(enumerator_name(*explanation.reason))},
                  {"asked", asked_json(requirement)},
                  {"peers", list_of(explanation.peers, answer_json)},
                  {"nearest", or_null(explanation.nearest)},
                  {"blocking_job", or_null(explanation.blocking_job->value)},
                  {"estimated_start_ms", estimated_start_json(explanation)}});
}

std::string cluster_json(const wire::ClusterStatus& status) {
  return to_text({{"schema", 1},
                  {"cluster", or_null(status.cluster)},
                  {"leader", or_null(status.leader)},
                  {"voters", status.voters},
                  {"can_lose", status.can_lose},
                  {"single_copies", *status.single_copies},
                  {"unprotected", status.unprotected},
                  {"feature_level", wire::protocol},
                  {"peers", list_of(status.peers, peer_json)},
                  {"active", list_of(status.active, job_json)},
                  {"more_active", status.more_active},
                  {"ended", list_of(status.ended, job_json)}});
}

std::string jobs_json(const std::vector<wire::JobSummary>& jobs) {
  return to_text({{"schema", 1}, {"jobs", list_of(jobs, job_json)}});
}

std::string notification_json(const wire::JobSummary& job) {
  Json json = {{"schema", 1}};
  json.update(job_json(job));
  return to_text(json);
}

std::string peers_json(const wire::ClusterStatus& status) {
  return to_text({{"schema", 1},
                  {"feature_level", wire::protocol},
                  {"peers", list_of(status.peers, peer_json)}});
}

}  // namespace gpl::views
