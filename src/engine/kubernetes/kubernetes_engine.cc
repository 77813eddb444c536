#include "engine/kubernetes/kubernetes_engine.h"

#include <algorithm>
#include <utility>

#include "engine/kubernetes/manifests.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::engine {
namespace {

/// Logs come from the node, which may be unreachable.
constexpr Duration pod_log_timeout = seconds(10);

}  // namespace

KubernetesEngine::KubernetesEngine(EngineOptions options)
    : options_(std::move(options)), files_(options_.directory) {}

ToolResult KubernetesEngine::kubectl(std::vector<std::string> arguments, std::string_view input,
                                     Duration timeout) const {
  const KubernetesOptions& kubernetes = options_.pool.kubernetes;
  arguments.insert(arguments.begin(), "kubectl");
  if (!kubernetes.context.empty()) arguments.push_back("--context=" + kubernetes.context);
  if (!kubernetes.name_space.empty()) arguments.push_back("--namespace=" + kubernetes.name_space);
  return run_engine_tool(std::move(arguments), options_.is_stopping.get(), input, timeout);
}

void KubernetesEngine::pin_context() {
  const ToolResult shown =
      kubectl({"config", "view", "--minify", "-o",
               "jsonpath={.contexts[0].context.namespace}/{.current-context}"});
  const std::size_t slash = shown.out.find('/');
  // In a pod, kubectl has no context and uses the pod's service account.
  if (!shown.ok() || slash == std::string::npos) return;
  KubernetesOptions& kubernetes = options_.pool.kubernetes;
  if (kubernetes.context.empty()) kubernetes.context = trimmed(shown.out.substr(slash + 1));
  if (kubernetes.name_space.empty())
    kubernetes.name_space = slash == 0 ? "default" : shown.out.substr(0, slash);
}

Status KubernetesEngine::convert_pod_template() {
  std::string& text = options_.pool.kubernetes.pod_template;
  if (text.empty()) return success();
  const ToolResult converted =
      kubectl({"create", "--dry-run=client", "--validate=false", "-o", "json", "-f", "-"}, text);
  if (!converted.ok())
    return Error{Code::invalid, "cannot read --pod-template as a Pod: " + converted.message};
  const Result<std::string> compact = compact_pod_template(converted.out);
  if (!compact.ok()) return compact.error();
  text = compact.value();
  return success();
}

Result<DryRun> KubernetesEngine::dry_run() {
  pin_context();
  if (const auto listed = poll({}); !listed.ok()) return listed.error();
  if (const Status converted = convert_pod_template(); !converted.ok()) return converted.error();
  const Result<JobManifest> job = make_job_manifest(options_, 0);
  if (!job.ok()) return job.error();
  const ToolResult tested =
      kubectl({"create", "--dry-run=server", "-f", "-"},
              job.value().json + make_secret_manifest(options_, 0, "0", "none"));
  if (!tested.ok()) return tested.error();
  // This checks the permission to delete. No allocation has the number 0.
  if (const Status deleted = cancel({{0, ""}}); !deleted.ok()) return deleted.error();
  return DryRun{options_.pool, job.value().size, tested.message};
}

EngineSubmission KubernetesEngine::submit(std::uint64_t number, const std::string& ticket) {
  using Submit = EngineSubmission::Outcome;
  const Result<JobManifest> manifest = make_job_manifest(options_, number);
  if (!manifest.ok()) return {Submit::rejected, "", manifest.error().message};
  if (const Status written = files_.write_ticket(number, ticket); !written.ok())
    return {Submit::rejected, "", written.error().message};
  const ToolResult created =
      kubectl({"create", "--validate=false", "-o", "jsonpath={.metadata.uid}", "-f", "-"},
              manifest.value().json);
  const Submit outcome = outcome_of_create(created);
  if (outcome == Submit::postponed) files_.remove_ticket(number);
  if (outcome != Submit::accepted) return {outcome, "", created.message};
  KubernetesJob job{{number, options_.prefix + std::to_string(number)},
                    std::string(trimmed(created.out))};
  // If this fails, the next poll tries again and reports the reason.
  deliver_ticket(job);
  return {outcome, job.allocation.engine_id};
}

void KubernetesEngine::deliver_ticket(KubernetesJob& job) const {
  using Submit = EngineSubmission::Outcome;
  const std::uint64_t number = job.allocation.number;
  const Result<std::string> ticket = files_.read_ticket(number);
  if (!ticket.ok() || job.uid.empty()) return;
  const Submit outcome =
      outcome_of_create(kubectl({"create", "--validate=false", "-f", "-"},
                                make_secret_manifest(options_, number, job.uid, ticket.value())));
  if (outcome == Submit::accepted) return files_.remove_ticket(number);
  // The server's message is left out, because a webhook can quote the Secret in it.
  job.allocation.status = outcome == Submit::postponed ? "pending (its Secret exceeds a quota)"
                                                       : "pending (cannot create its Secret)";
  if (outcome == Submit::rejected) job.allocation.phase = EngineAllocation::Phase::stuck;
}

Result<std::vector<EngineAllocation>> KubernetesEngine::poll(
    const std::vector<AllocationName>& known) {
  using Phase = EngineAllocation::Phase;
  const ToolResult listed =
      kubectl({"get", "jobs.batch,pods", "-l", pool_selector(options_), "-o", "json"});
  if (!listed.ok()) return listed.error();
  Result<std::vector<KubernetesJob>> jobs = parse_kubernetes_jobs(listed.out, options_.prefix);
  if (!jobs.ok()) return jobs.error();
  if (std::ranges::any_of(jobs.value(), &KubernetesJob::awaits_pod))
    explain_missing_pods(
        kubectl({"get", "events", "--field-selector=reason=FailedCreate", "-o", "json"}).out,
        jobs.value());
  const Instant deadline = posix::boot_clock() + pod_log_timeout;
  std::vector<EngineAllocation> allocations;
  for (KubernetesJob& job : jobs.value()) {
    const bool is_known =
        std::ranges::count(known, job.allocation.number, &AllocationName::number) > 0;
    if (!is_known && job.uid.empty()) continue;
    const bool has_time = posix::boot_clock() < deadline;
    const Phase phase = job.allocation.phase;
    if (is_known && has_time && phase == Phase::pending) deliver_ticket(job);
    if (phase == Phase::ended || phase == Phase::lost)
      keep_log(job, has_time && phase == Phase::ended);
    allocations.push_back(std::move(job.allocation));
  }
  return allocations;
}

ToolResult KubernetesEngine::fetch_log(std::uint64_t number) const {
  const std::string selector =
      pool_selector(options_) + "," + kubernetes_number_label + "=" + std::to_string(number);
  ToolResult log =
      kubectl({"logs", "-l", selector, "-c", worker_container, "--tail=1000"}, {}, pod_log_timeout);
  log.out.erase(0, log.out.size() - std::min(log.out.size(), max_log_bytes));
  return log;
}

void KubernetesEngine::keep_log(KubernetesJob& job, bool may_fetch) const {
  EngineAllocation& allocation = job.allocation;
  std::string log = files_.read_log(allocation.number).value_or("");
  if (log.empty() && job.has_pod && may_fetch) log = fetch_log(allocation.number).out;
  if (!log.empty()) allocation.log_tail = std::move(log);
  if (allocation.log_tail.empty()) return;
  if (const Status kept = files_.write_log(allocation.number, allocation.log_tail); !kept.ok())
    allocation.log_tail += "\n" + kept.error().message;
}

Status KubernetesEngine::cancel(const std::vector<AllocationName>& allocations) {
  if (allocations.empty()) return success();
  std::vector<std::string> arguments{"delete", "jobs.batch", "--ignore-not-found", "--wait=false",
                                     "--cascade=background"};
  for (const AllocationName& name : allocations)
    arguments.push_back(options_.prefix + std::to_string(name.number));
  const ToolResult deleted = kubectl(std::move(arguments));
  return deleted.ok() ? success() : deleted.error();
}

void KubernetesEngine::clean_up(const AllocationName& allocation) {
  // A Job that stays is listed by a later poll, or expires through ttlSecondsAfterFinished.
  (void)cancel({allocation});
  files_.remove_ticket(allocation.number);
  files_.prune_logs();
}

Result<std::string> KubernetesEngine::read_log(std::uint64_t number) {
  if (Result<std::string> kept = files_.read_log(number); kept.ok()) return kept;
  const ToolResult log = fetch_log(number);
  if (!log.ok() && !mentions_any(log.message, {"waiting to start"})) return log.error();
  if (log.out.empty()) return Error{Code::not_found, "the allocation has no log"};
  return log.out;
}

}  // namespace gpl::engine
