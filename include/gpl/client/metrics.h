#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "gpl/client/session.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// The responses that the metrics are made of.
struct MetricSources {
  wire::ClusterStatus status;
  wire::ClusterLoad load;
  std::optional<wire::QueueStatistics> queue;
  wire::UsageReport usage;
  wire::Pools pools;
  std::vector<wire::JobSummary> services;
};

/// Returns the metrics in Prometheus's text format, version 0.0.4. Unknown values have no sample.
std::string format_metrics(const MetricSources& sources);

/// Collects the metrics without blocking. `done` is called once, from the session's loop, and may
/// destroy this object. Destroying it earlier cancels the requests.
class MetricsRequest {
 public:
  using Callback = std::function<void(Result<std::string>)>;
  MetricsRequest(Session& session, Callback done);
  MetricsRequest(const MetricsRequest&) = delete;
  MetricsRequest& operator=(const MetricsRequest&) = delete;

 private:
  template <class Response, class Target>
  void request(const wire::Question& question, Target& target);
  void finish_one();

  Session& session_;
  Callback done_;
  MetricSources sources_;
  std::optional<Error> error_;
  std::size_t pending_ = 0;
  std::vector<Asked> requests_;
};

}  // namespace gpl::client
