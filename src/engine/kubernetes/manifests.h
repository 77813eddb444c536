#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/engine/engine.h"

/// The Kubernetes objects of an allocation, as JSON.
namespace gpl::engine {

inline constexpr const char* worker_container = "worker";
/// Jobs, pods and Secrets have both labels.
inline constexpr const char* kubernetes_pool_label = "gpulayer/pool";
inline constexpr const char* kubernetes_number_label = "gpulayer/allocation";

/// The label selector for all objects of the pool.
std::string pool_selector(const EngineOptions& options);

/// Checks that `json` is one Pod, and returns its spec, labels and annotations.
Result<std::string> compact_pod_template(std::string_view json);

struct JobManifest {
  std::string json;
  WorkerSize size;
};

/// The pool's pod template must be empty or come from `compact_pod_template`.
Result<JobManifest> make_job_manifest(const EngineOptions& options, std::uint64_t number);

/// Kubernetes deletes the Secret together with the Job that has this UID.
std::string make_secret_manifest(const EngineOptions& options, std::uint64_t number,
                                 const std::string& job_uid, const std::string& ticket);

/// Parses a resource quantity such as "500m", "1.5", "2e9" or "4Gi", and rounds it up.
std::optional<std::uint64_t> parse_quantity(std::string_view text);

}  // namespace gpl::engine
