#include "gpl/core/pool.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl {
namespace {

Error invalid_pool(std::string message) { return {Code::invalid, std::move(message)}; }

/// The name becomes part of the names of Kubernetes objects (RFC 1123).
bool is_pool_name(std::string_view name) {
  return !name.empty() && name.size() <= PoolDefinition::max_name_bytes && name.front() != '-' &&
         name.back() != '-' &&
         std::ranges::all_of(name, [](char c) { return is_lower(c) || is_digit(c) || c == '-'; });
}

Status check_pool_duration(const char* option, Duration value, Duration min, Duration max) {
  if (min <= value && value <= max) return success();
  return invalid_pool(std::string(option) + " must be between " + format_duration(min) + " and " +
                      format_duration(max));
}

Status check_pool_texts(const PoolDefinition& pool) {
  constexpr std::size_t max_option_bytes = 4096;
  constexpr std::size_t max_sbatch_options = 256;
  const KubernetesOptions& kubernetes = pool.kubernetes;
  if (pool.sbatch_options.size() > max_sbatch_options)
    return invalid_pool("a pool can have at most " +
                        counted(max_sbatch_options, "sbatch argument"));
  std::vector<std::string_view> texts{
      pool.address,          pool.program,       pool.scratch_dir,     kubernetes.image,
      kubernetes.name_space, kubernetes.context, kubernetes.gpl_image, kubernetes.gpu_resource};
  texts.insert(texts.end(), pool.sbatch_options.begin(), pool.sbatch_options.end());
  std::size_t bytes = kubernetes.pod_template.size();
  for (const std::string_view text : texts) {
    if (text.size() > max_option_bytes)
      return invalid_pool("an option is longer than " + counted(max_option_bytes, "byte"));
    if (std::ranges::any_of(text, [](char c) { return static_cast<unsigned char>(c) < ' '; }))
      return invalid_pool("the option " + in_quotes(text) + " contains a control character");
    bytes += text.size();
  }
  if (bytes > PoolDefinition::max_text_bytes)
    return invalid_pool("the options and the pod template together exceed " +
                        format_memory_size(PoolDefinition::max_text_bytes));
  for (const std::string* path : {&pool.program, &pool.scratch_dir})
    if (!path->empty() && !path->starts_with('/'))
      return invalid_pool("--gpl-path and --scratch-dir must be absolute paths, unlike " +
                          in_quotes(*path));
  return success();
}

Status check_pool_engine(const PoolDefinition& pool) {
  if (pool.engine == EngineKind::slurm)
    return pool.kubernetes == KubernetesOptions{}
               ? success()
               : invalid_pool(
                     "--image, --namespace, --context, --pod-template, --gpl-image and "
                     "--gpu-resource apply only to Kubernetes");
  if (!pool.sbatch_options.empty())
    return invalid_pool("a Kubernetes pool takes no sbatch options. Use --pod-template");
  if (pool.kubernetes.image.empty() && pool.kubernetes.pod_template.empty())
    return invalid_pool("a Kubernetes pool needs --image or --pod-template");
  return success();
}

}  // namespace

Status validate(const PoolDefinition& pool) {
  constexpr Duration year = seconds(std::int64_t{365} * 86400);
  constexpr std::uint32_t max_cpus = 65'536;
  constexpr std::uint32_t max_gpus = 1024;
  constexpr std::uint64_t min_memory_bytes = std::uint64_t{64} << 20U;
  constexpr std::uint64_t max_memory_bytes = std::uint64_t{1} << 50U;
  if (!is_pool_name(pool.name))
    return invalid_pool("invalid pool name " + in_quotes(pool.name) + ": use 1 to " +
                        std::to_string(PoolDefinition::max_name_bytes) +
                        " lowercase letters, digits and inner hyphens");
  if (pool.max_workers < 1 || pool.max_workers > PoolDefinition::max_size)
    return invalid_pool("--max must be between 1 and " + std::to_string(PoolDefinition::max_size));
  if (pool.min_workers > pool.max_workers) return invalid_pool("--min must not exceed --max");
  if (pool.size.cpus == 0U || pool.size.cpus > max_cpus)
    return invalid_pool("--cpus must be between 1 and " + std::to_string(max_cpus));
  if (pool.size.gpus > max_gpus)
    return invalid_pool("--gpus must be at most " + std::to_string(max_gpus));
  if (pool.size.memory_bytes.value_or(min_memory_bytes) < min_memory_bytes ||
      pool.size.memory_bytes > max_memory_bytes)
    return invalid_pool("--memory must be between 64MiB and 1024TiB, and needs a unit");
  for (const Status& valid :
       {check_pool_duration("--time", pool.time_limit.value_or(year), seconds(10), year),
        check_pool_duration("--idle-timeout", pool.idle_timeout, seconds(1), year),
        check_pool_duration("--poll-interval", pool.poll_interval, seconds(1), seconds(3600)),
        check_pool_texts(pool), check_pool_engine(pool)})
    if (!valid.ok()) return valid;
  return success();
}

std::string allocation_prefix(const PoolRecord& pool) {
  return "gpl-" + pool.definition.name + "-" + hex(pool.id).substr(8) + "-";
}

std::string name_of(const PoolAllocation& allocation) {
  return allocation.engine_id.empty() ? "request " + std::to_string(allocation.number)
                                      : "allocation " + allocation.engine_id;
}

Duration handover_time(Duration time_limit) {
  // Half of it is a job's grace period, by default 30 s to 5 min. Its files are transferred after
  // that.
  const Duration tenth =
      std::clamp(milliseconds(time_limit.count_ms / 10), seconds(60), seconds(600));
  return std::min(tenth, milliseconds(time_limit.count_ms / 2));
}

}  // namespace gpl
