#include <iterator>
#include <utility>

#include "gpl/client/metrics.h"

namespace gpl::client {

/// Only the status is essential.
template <class Response, class Target>
void MetricsRequest::request(const wire::Question& question, Target& target) {
  ++pending_;
  requests_.push_back(session_.ask(question, [this, &target](wire::Answer&& answer) {
    auto* response = std::get_if<Response>(&answer);
    if (response == nullptr) {
      if (std::is_same_v<Response, wire::ClusterStatus>) error_ = Session::unexpected(answer);
    } else if constexpr (std::is_same_v<Response, wire::JobList>) {
      // After a reconnection, the list starts again.
      for (wire::JobSummary& job : response->jobs)
        if (target.empty() || target.back().id < job.id) target.push_back(std::move(job));
      if (!response->last) return;
    } else {
      target = std::move(*response);
    }
    finish_one();
  }));
}

MetricsRequest::MetricsRequest(Session& session, Callback done)
    : session_(session), done_(std::move(done)) {
  request<wire::ClusterStatus>(wire::AskCluster{}, sources_.status);
  request<wire::ClusterLoad>(wire::AskLoad{}, sources_.load);
  request<wire::QueueStatistics>(wire::AskStatistics{}, sources_.queue);
  request<wire::UsageReport>(wire::AskUsage{}, sources_.usage);
  request<wire::Pools>(wire::AskPools{}, sources_.pools);
  wire::ListJobs services{{{wire::JobQuery::Which::active, {}, {}, true}}};
  services.filter->emplace().only_services = true;
  request<wire::JobList>(services, sources_.services);
}

void MetricsRequest::finish_one() {
  if (--pending_ > 0) return;
  const Callback done = std::move(done_);
  done(error_ ? Result<std::string>(*error_) : format_metrics(sources_));
}

}  // namespace gpl::client
