#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/core/attempt.h"
#include "gpl/core/explain.h"
#include "gpl/core/requirement.h"
#include "gpl/wire/client_message.h"

namespace gpl {

/// What the library asks for to take these as they are: times are in milliseconds.
inline void to_json(nlohmann::ordered_json& json, Instant at) { json = at.since_epoch_ms; }
inline void to_json(nlohmann::ordered_json& json, Duration time) { json = time.count_ms; }
template <class Tag>
void to_json(nlohmann::ordered_json& json, Id<Tag> id) {
  json = id.value;
}
inline void to_json(nlohmann::ordered_json& json, ComputeCapability capability) {
  json = to_string(capability);
}

using Json = nlohmann::ordered_json;

/// The object's text with a newline; bytes that are no UTF-8 become U+FFFD.
inline std::string to_text(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

template <class T>
Json or_null(const std::optional<T>& value) {
  return value ? Json(*value) : Json(nullptr);
}
/// Where "", 0 or false says that there is none, or that it is not known.
template <class T>
Json or_null(const T& value) {
  return value == T() ? Json(nullptr) : Json(value);
}

/// An array of what `make` makes of each.
template <class Items, class Make>
Json list_of(const Items& items, Make make) {
  Json list = Json::array();
  for (const auto& item : items) list.push_back(make(item));
  return list;
}

}  // namespace gpl

namespace gpl::views {

/// {"path", "bytes"} of a file; a link has no bytes.
Json file_json(const artifact::Entry& entry);

/// {"kind", "exit_code", "signal", "message"}: what does not apply is null.
Json outcome_json(const Outcome& outcome);

/// The explanation for programs, one object with "schema": 1, with a newline:
///
///   {"schema":1, "verdict":"fits|waiting|never|held|blocked", "headline":"...",
///    "asked":{"gpus","kind","gpu_memory_bytes","gpu_share","gpu_model","compute_capability","cpus",
///             "memory_bytes","frameworks":[{"name","specifier"}],"environment","on",
///             "platform","image","labels":[{"key","value"}]},
///    "peers":[{"peer","fits":"yes|soon|no","report_age_ms","free_by_ms",
///              "reasons":[{"code","subject","asked","has","free","holder","text"}],
///              "placement":{"devices":["cuda:0"],"slices":[],"environment","shared_memory_bytes"}}],
///    "nearest":"..."}
///
/// What was not asked, is not known or does not apply is null, apart from 0. Counts and bytes are
/// numbers. `free_by_ms` is since the epoch. Bytes that are no UTF-8 become U+FFFD.
std::string explanation_json(const Explanation& explanation, const Requirement& requirement);

Json container_runtimes_json(const HostFacts& host);

/// The elements of the lists in `gpl status --json`.
Json job_json(const wire::JobSummary& job);
Json peer_json(const wire::PeerSummary& peer);

/// The object of `gpl status --json`, as gpl-status(1) documents it, with a newline.
std::string cluster_json(const wire::ClusterStatus& status);
/// That of `gpl status --json` with JOB words: with the jobs' descriptions, where they are there.
std::string jobs_json(const std::vector<wire::JobSummary>& jobs);
/// One job of that list, with "schema": the standard input of a --notify command.
std::string notification_json(const wire::JobSummary& job);
/// That of `gpl peers --json`.
std::string peers_json(const wire::ClusterStatus& status);

/// Milliseconds since the epoch, or null.
Json estimated_start_json(const Explanation& explanation);

}  // namespace gpl::views
