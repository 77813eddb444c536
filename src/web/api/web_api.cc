#include "gpl/web/web_api.h"

#include <utility>

#include "gpl/core/text.h"
#include "web/api/web_endpoints.h"

namespace gpl::web {
namespace {

constexpr Duration exchange_timeout = seconds(15);
constexpr Duration exchange_check_interval = milliseconds(100);
constexpr std::size_t max_exchanges = 256;
/// A peer disconnects an observer once 2 MiB of responses are queued for it.
constexpr std::size_t max_running_exchanges = 4;

/// These requests can wait long for an unreachable worker, so they must not delay the others. An
/// observer gets no large response to them.
bool reads_job_output(const Request& request) {
  return request.path.ends_with("/log") || request.path.ends_with("/files") ||
         request.path.ends_with("/file") || request.path.ends_with("/tasks");
}

void reject_path(WebExchange& exchange) {
  exchange.fail(HttpStatus::not_found, "no such path: " + in_quotes(exchange.request().path));
}

/// Looks up the job first, because a peer's refusal does not distinguish 403 from 404.
void route_job(WebExchange& exchange, JobId id, std::string_view suffix) {
  const auto endpoint = suffix.empty()             ? get_web_job
                        : suffix == "/explanation" ? get_web_explanation
                        : suffix == "/resources"   ? get_web_resources
                        : suffix == "/files"       ? get_web_files
                        : suffix == "/file"        ? get_web_file
                        : suffix == "/tasks"       ? get_web_tasks
                        : suffix == "/sweep"       ? get_web_sweep
                        : suffix == "/log"         ? get_web_log
                                                   : nullptr;
  if (endpoint == nullptr) return reject_path(exchange);
  exchange.query_jobs(
      {{{wire::JobQuery::Which::range, id, id, true}}, true},
      [&exchange, id, endpoint](const std::vector<wire::JobSummary>& jobs) {
        if (jobs.empty())
          return exchange.fail(HttpStatus::not_found, "there is no " + name_of_job(id));
        if (reads_job_output(exchange.request()) && !is_job_readable(jobs.front()))
          return exchange.fail(HttpStatus::forbidden,
                               "permission denied: only the owner of " + name_of_job(id) +
                                   " or an administrator can read its log and files");
        endpoint(exchange, jobs.front());
      });
}

}  // namespace

WebApi::WebApi(client::Session& session, std::string peers)
    : session_(session), peers_(std::move(peers)) {}

void WebApi::handle(Request request, Respond respond) {
  if (entries_.size() >= max_exchanges)
    return respond(
        error_response(HttpStatus::unavailable, "too many requests are waiting for the peer"));
  const auto finish = [this, respond = std::move(respond)](const Response& response) {
    respond(response);
    advance_after({});
  };
  entries_.push_back({std::make_unique<WebExchange>(session_, std::move(request), finish),
                      session_.loop().now(), session_.connection()});
  advance_after({});
}

void WebApi::advance_after(Duration delay) {
  if (is_advance_due_) return;
  is_advance_due_ = delay == Duration{};
  timer_ = session_.loop().after(delay, [this] { advance(); });
}

/// Runs only from the timer, so no exchange is destroyed within its own callback.
void WebApi::advance() {
  is_advance_due_ = false;
  std::size_t running = 0;
  for (Entry& entry : entries_) {
    WebExchange& exchange = *entry.exchange;
    if (!session_.connected() || session_.connection() != entry.connection)
      exchange.fail(HttpStatus::unavailable,
                    "the connection to the cluster was lost. gpl web is reconnecting");
    else if (session_.loop().now() - entry.received_at >= exchange_timeout)
      exchange.fail(HttpStatus::gateway_timeout,
                    "the peer did not respond within " + format_short(exchange_timeout));
    if (exchange.is_finished()) continue;
    if (!reads_job_output(exchange.request()) && ++running > max_running_exchanges) continue;
    if (!std::exchange(entry.has_started, true)) route(exchange);
  }
  entries_.remove_if([](const Entry& entry) { return entry.exchange->is_finished(); });
  if (!entries_.empty()) advance_after(exchange_check_interval);
}

void WebApi::route(WebExchange& exchange) const {
  const std::string& path = exchange.request().path;
  if (path == "/metrics") return get_web_metrics(exchange);
  if (path == "/api/cluster") return get_web_cluster(exchange, peers_);
  if (path == "/api/gpus") return get_web_gpus(exchange);
  if (path == "/api/jobs") return get_web_jobs(exchange);
  if (path == "/api/compare") return get_web_comparison(exchange);
  if (path == "/api/compare/curves") return get_web_curves(exchange);
  if (path == "/api/compare/files") return get_web_metrics_files(exchange);
  if (path == "/api/queue") return get_web_queue(exchange);
  if (TextCursor text(path); text.take("/api/jobs/")) {
    const auto id = number_in<std::uint64_t>(text.take_while(is_digit));
    return id ? route_job(exchange, JobId{*id}, text.rest()) : reject_path(exchange);
  }
  const auto endpoint = path == "/api/counts"     ? get_web_counts
                        : path == "/api/services" ? get_web_services
                        : path == "/api/pools"    ? get_web_pools
                        : path == "/api/usage"    ? get_web_usage
                                                  : nullptr;
  if (endpoint == nullptr) return reject_path(exchange);
  endpoint(exchange);
}

}  // namespace gpl::web
