// The endpoints of `gpl web` that list jobs.
#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/core/unknown_queue.h"
#include "web/api/web_endpoints.h"

namespace gpl::web {
namespace {

using JobCategory = wire::JobFilter::State;
using JobSummaries = std::vector<wire::JobSummary>;

constexpr std::uint32_t default_job_page = 50;
constexpr std::uint32_t max_job_page = 200;

std::optional<JobCategory> parse_job_category(const std::string& name) {
  if (name.empty()) return JobCategory::any;
  for (std::size_t i = 0; i < enumerator_count<JobCategory>; ++i)
    if (const auto each = static_cast<JobCategory>(i); enumerator_name(each) == name) return each;
  return std::nullopt;
}

/// `exact` is the job whose number was searched for. It leads the first page, and is on no other.
void send_job_page(WebExchange& exchange, JobSummaries jobs, std::size_t limit,
                   const JobSummaries& exact = {}) {
  JobId next_before;
  if (jobs.size() > limit) {
    jobs.resize(limit);
    next_before = jobs.back().id;
  }
  for (const wire::JobSummary& job : exact) {
    std::erase_if(jobs, [&](const wire::JobSummary& each) { return each.id == job.id; });
    if (exchange.request().parameter("before").empty()) jobs.insert(jobs.begin(), job);
  }
  exchange.succeed({{"jobs", list_of(jobs, web_job_json)}, {"next_before", or_null(next_before)}});
}

wire::ListJobs filtered_job_list(const wire::JobQuery& query, wire::JobFilter filter) {
  wire::ListJobs list{{query}};
  *list.filter = std::move(filter);
  return list;
}

}  // namespace

void get_web_jobs(WebExchange& exchange) {
  using Which = wire::JobQuery::Which;
  const Request& request = exchange.request();
  const auto before = exchange.number("before", 0, 1);
  const auto limit = exchange.number("limit", default_job_page, 1, max_job_page);
  if (!before || !limit) return;
  const auto state = parse_job_category(request.parameter("state"));
  if (!state)
    return exchange.fail(HttpStatus::bad_request,
                         "invalid state: expected any, active, running, waiting, succeeded, failed "
                         "or cancelled");
  wire::JobFilter filter{*state, request.parameter("q"), request.parameter("user"), false,
                         static_cast<std::uint32_t>(*limit)};
  if (std::max(filter.text.size(), filter.user.size()) > wire::JobFilter::max_text_bytes)
    return exchange.fail(HttpStatus::bad_request,
                         "the search text and the user are limited to " +
                             counted(wire::JobFilter::max_text_bytes, "byte"));
  if (*before == 1) return send_job_page(exchange, {}, *limit);

  ++filter.limit;  // the extra job shows whether another page follows
  wire::JobQuery query{Which::all, {}, {}, true};
  if (*before != 0) query = {Which::range, JobId{1}, JobId{*before - 1}, true};
  const auto list_page = [=, &exchange](const JobSummaries& exact) {
    exchange.query_jobs(filtered_job_list(query, filter), [=, &exchange](const JobSummaries& jobs) {
      send_job_page(exchange, jobs, *limit, exact);
    });
  };
  const JobId number{number_in<std::uint32_t>(trimmed(filter.text)).value_or(0)};
  if (number == JobId{}) return list_page({});
  exchange.query_jobs(filtered_job_list({Which::range, number, number, true}, filter), list_page);
}

void get_web_queue(WebExchange& exchange) {
  exchange.query<wire::ClusterStatus>(
      wire::AskCluster{}, [&exchange](const wire::ClusterStatus& status) {
        if (*status.is_incomplete)
          return exchange.fail(HttpStatus::bad_gateway, unknown_queue_error().message);
        exchange.succeed(
            {{"jobs", list_of(status.active, web_job_json)}, {"more", status.more_active}});
      });
}

void get_web_services(WebExchange& exchange) {
  wire::ListJobs list = filtered_job_list(
      {wire::JobQuery::Which::active, {}, {}, true},
      {.state = JobCategory::active, .only_services = true, .limit = max_job_page});
  list.details = true;  // for the health of the replicas
  exchange.query_jobs(list, [&exchange](const JobSummaries& jobs) {
    exchange.succeed({{"services", list_of(jobs, web_job_json)}});
  });
}

}  // namespace gpl::web
