#include "engine/kubernetes/manifests.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <utility>

#include "engine/kubernetes/json_fields.h"
#include "engine/variables.h"

namespace gpl::engine {
namespace {

std::string pool_label_value(const EngineOptions& options) {
  return options.prefix.substr(0, options.prefix.size() - 1);
}

Json allocation_metadata(const EngineOptions& options, std::uint64_t number) {
  return {{"name", options.prefix + std::to_string(number)},
          {"labels",
           {{"app.kubernetes.io/managed-by", "gpl"},
            {kubernetes_pool_label, pool_label_value(options)},
            {kubernetes_number_label, std::to_string(number)}}}};
}

/// The container named "worker", or else the first.
Json& select_worker(Json& spec) {
  Json* named = find_element(spec["containers"], "name", worker_container);
  Json& worker = named != nullptr ? *named : spec["containers"][0];
  worker["name"] = worker_container;
  return worker;
}

void add_volume(Json& spec, Json& worker, const char* name, const char* path, Json source) {
  source["name"] = name;
  spec["volumes"].push_back(std::move(source));
  worker["volumeMounts"].push_back({{"name", name}, {"mountPath", path}});
}

/// Returns the request for a resource, which defaults to its limit.
std::optional<std::uint64_t> requested_quantity(const Json& worker, const std::string& name) {
  for (const char* path : {"resources.requests", "resources.limits"})
    if (const Json& list = field_at(worker, path); list.contains(name))
      return parse_quantity(as_text(list.at(name)));
  return std::nullopt;
}

/// Whether the template may obtain GPUs in another way than through `gpu_resource`.
bool requests_other_devices(const Json& worker, const std::string& gpu_resource) {
  for (const auto& limit : field_at(worker, "resources.limits").items())
    if (limit.key() != gpu_resource && limit.key().find('/') != std::string::npos) return true;
  return !field_at(worker, "resources.claims").empty();
}

WorkerSize set_resources(const PoolDefinition& pool, Json& spec, Json& worker) {
  const std::string gpu =
      pool.kubernetes.gpu_resource.empty() ? "nvidia.com/gpu" : pool.kubernetes.gpu_resource;
  const auto set = [&](const std::string& name, std::uint64_t count) {
    for (const char* list : {"requests", "limits"})
      worker["resources"][list][name] = std::to_string(count);
  };
  if (pool.size.gpus) set(gpu, *pool.size.gpus);
  if (pool.size.memory_bytes) set("memory", *pool.size.memory_bytes);
  const auto gpus = static_cast<std::uint32_t>(requested_quantity(worker, gpu).value_or(0));
  if (pool.size.cpus || requested_quantity(worker, "cpu").value_or(0) == 0)
    set("cpu", pool.size.cpus.value_or(std::max(gpus, 1U)));
  WorkerSize size{static_cast<std::uint32_t>(requested_quantity(worker, "cpu").value_or(1)),
                  requested_quantity(worker, "memory"), gpus};
  if (gpus > 0) {
    spec["tolerations"].push_back({{"key", gpu}, {"operator", "Exists"}, {"effect", "NoSchedule"}});
  } else if (requests_other_devices(worker, gpu)) {
    size.gpus.reset();
  }
  // CUDA images set this to "all", which shows every GPU of the node to a pod that requests none.
  if (size.gpus == 0U)
    worker["env"].push_back({{"name", "NVIDIA_VISIBLE_DEVICES"}, {"value", "void"}});
  for (const auto& [name, resource] : {std::pair(pod_cpus_variable, "requests.cpu"),
                                       std::pair(pod_memory_variable, "requests.memory")})
    worker["env"].push_back(
        {{"name", name}, {"valueFrom", {{"resourceFieldRef", {{"resource", resource}}}}}});
  return size;
}

/// Returns the path of gpl in the worker's container.
std::string provide_program(const PoolDefinition& pool, Json& spec, Json& worker) {
  std::string program = pool.program.empty() ? "gpl" : pool.program;
  if (pool.kubernetes.gpl_image.empty()) return program;
  add_volume(spec, worker, "gpl-bin", "/run/gpl-bin", {{"emptyDir", Json::object()}});
  Json copier = {{"name", "copy-gpl"},
                 {"image", pool.kubernetes.gpl_image},
                 {"command", {"cp", "/usr/local/bin/gpl", "/run/gpl-bin/gpl"}},
                 {"terminationMessagePolicy", "FallbackToLogsOnError"},
                 {"volumeMounts", Json::array({worker["volumeMounts"].back()})}};
  // Quotas and security policies apply to init containers too.
  for (const char* key : {"resources", "securityContext"})
    if (worker.contains(key)) copier[key] = worker[key];
  spec["initContainers"].push_back(std::move(copier));
  return "/run/gpl-bin/gpl";
}

void set_command(const EngineOptions& options, const WorkerSize& size, Json& spec, Json& worker) {
  std::vector<std::string> argv = options.worker_arguments;
  argv.insert(argv.begin(), provide_program(options.pool, spec, worker));
  if (size.gpus == 0U) argv.insert(argv.end(), {"--offer", "none"});
  argv.insert(argv.end(), {"--ticket-file", "/run/gpl-ticket/ticket"});
  worker.erase("args");
  worker["command"] = Json::array();
  for (const std::string& argument : argv) {
    // The kubelet expands $(NAME), and reduces $$ to $.
    std::string escaped;
    for (const char c : argument) escaped.append(c == '$' ? 2 : 1, c);
    worker["command"].push_back(escaped);
  }
  worker["terminationMessagePolicy"] = "FallbackToLogsOnError";
}

Result<JobManifest> build_job(const EngineOptions& options, std::uint64_t number) {
  constexpr int grace_seconds = 600;  // the longest handover_time
  constexpr int image_pull_seconds = 300;
  constexpr int retention_seconds = 86400;
  const KubernetesOptions& kubernetes = options.pool.kubernetes;
  Json pod =
      kubernetes.pod_template.empty() ? Json::object() : Json::parse(kubernetes.pod_template);
  Json metadata = allocation_metadata(options, number);
  // Admission controllers such as Kueue read the user's labels from the Job.
  pod["metadata"]["labels"].update(metadata["labels"]);
  metadata["labels"] = pod["metadata"]["labels"];
  // Autoscalers evict pods to consolidate nodes. An idle worker leaves by itself.
  Json& annotations = pod["metadata"]["annotations"];
  annotations.emplace("karpenter.sh/do-not-disrupt", "true");
  annotations.emplace("cluster-autoscaler.kubernetes.io/safe-to-evict", "false");
  Json& spec = pod["spec"];
  Json& worker = select_worker(spec);
  if (!kubernetes.image.empty()) worker["image"] = kubernetes.image;
  if (text_at(worker, "image").empty())
    return Error{Code::invalid,
                 "the worker has no image. Use --image, or set one in the pod template"};
  const WorkerSize size = set_resources(options.pool, spec, worker);
  set_command(options, size, spec, worker);
  add_volume(spec, worker, "gpl-ticket", "/run/gpl-ticket",
             {{"secret", {{"secretName", metadata["name"]}}}});
  if (find_element(worker["volumeMounts"], "mountPath", "/dev/shm") == nullptr)
    add_volume(spec, worker, "gpl-shm", "/dev/shm", {{"emptyDir", {{"medium", "Memory"}}}});
  spec["restartPolicy"] = "Never";
  spec.emplace("automountServiceAccountToken", false);
  spec.emplace("enableServiceLinks", false);
  spec.emplace("terminationGracePeriodSeconds", grace_seconds);
  // The worker keeps the limit itself. The pod's deadline also counts the time to pull its image.
  if (const auto& limit = options.pool.time_limit)
    spec["activeDeadlineSeconds"] = limit->count_ms / 1000 + image_pull_seconds;
  const Json job = {
      {"apiVersion", "batch/v1"},
      {"kind", "Job"},
      {"metadata", metadata},
      {"spec",
       {{"backoffLimit", 0}, {"ttlSecondsAfterFinished", retention_seconds}, {"template", pod}}}};
  return JobManifest{job.dump(), size};
}

}  // namespace

std::string pool_selector(const EngineOptions& options) {
  return kubernetes_pool_label + ("=" + pool_label_value(options));
}

Result<std::string> compact_pod_template(std::string_view json) {
  constexpr int max_depth = 64;
  const auto is_shallow = [](int depth, Json::parse_event_t, Json&) { return depth < max_depth; };
  const Json pod = Json::parse(json, is_shallow, false);
  if (text_at(pod, "kind") != "Pod")
    return Error{Code::invalid, "--pod-template must hold one object, with 'kind: Pod'"};
  Json compact = {{"spec", field_at(pod, "spec")}};
  for (const std::string key : {"labels", "annotations"})
    if (const Json& value = field_at(pod, "metadata." + key); !value.empty())
      compact["metadata"][key] = value;
  return compact.dump();
}

Result<JobManifest> make_job_manifest(const EngineOptions& options, std::uint64_t number) {
  try {
    return build_job(options, number);
  } catch (const Json::exception& error) {
    return Error{Code::invalid,
                 std::string("the pod template or an option has a value of the wrong type: ") +
                     error.what()};
  }
}

std::string make_secret_manifest(const EngineOptions& options, std::uint64_t number,
                                 const std::string& job_uid, const std::string& ticket) {
  Json metadata = allocation_metadata(options, number);
  const Json owner = {
      {"apiVersion", "batch/v1"}, {"kind", "Job"}, {"name", metadata["name"]}, {"uid", job_uid}};
  metadata["ownerReferences"].push_back(owner);
  const Json secret = {{"apiVersion", "v1"},
                       {"kind", "Secret"},
                       {"metadata", metadata},
                       {"immutable", true},
                       {"stringData", {{"ticket", ticket}}}};
  return secret.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::optional<std::uint64_t> parse_quantity(std::string_view text) {
  // Apple's libc++ has no from_chars for floating-point numbers.
  const std::string digits(text.substr(0, text.find_first_not_of("+-.0123456789eE")));
  char* end = nullptr;
  double number = std::strtod(digits.c_str(), &end);
  if (end == digits.data()) return std::nullopt;
  const std::string unit(text.substr(static_cast<std::size_t>(end - digits.data())));
  const Result<std::uint64_t> factor = parse_size("1" + unit);
  if (!factor.ok()) return std::nullopt;
  number = std::ceil(unit == "m" ? number / 1000 : number * static_cast<double>(factor.value()));
  if (number >= 0 && number < 1e18) return static_cast<std::uint64_t>(number);
  return std::nullopt;
}

}  // namespace gpl::engine
