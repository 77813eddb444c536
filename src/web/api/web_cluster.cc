// The endpoints of `gpl web` that describe the whole cluster.
#include <algorithm>

#include "gpl/client/gpu_status.h"
#include "gpl/client/metrics.h"
#include "gpl/client/status_table.h"
#include "gpl/core/text.h"
#include "gpl/core/unknown_queue.h"
#include "gpl/views/pools_json.h"
#include "gpl/views/usage_json.h"
#include "web/api/web_endpoints.h"

namespace gpl::web {
namespace {

constexpr std::uint64_t default_gpu_span_seconds = 900;
/// Keeps a response below 400 KB, so that several fit into an observer's send queue.
constexpr std::uint64_t max_history_readings = 16'000;

Json web_reading_json(const GpuReading& reading) {
  return {{"utilization_percent", or_null(reading.utilization_percent)},
          {"memory_used_bytes", or_null(reading.memory_used_bytes)},
          {"temperature_celsius", or_null(reading.temperature_celsius)},
          {"power_watts",
           reading.power_milliwatts ? Json(*reading.power_milliwatts / 1000.0) : Json()}};
}

/// Has the keys of a reading, each with an array.
Json web_history_json(const std::vector<GpuReading>& history) {
  Json columns = web_reading_json({});
  for (Json& column : columns) column = Json::array();
  for (const GpuReading& reading : history) {
    auto column = columns.begin();
    for (Json& value : web_reading_json(reading)) (column++)->push_back(std::move(value));
  }
  return columns;
}

Json web_holder_json(const client::GpuHolder& holder) {
  return {{"job", or_null(holder.job)},
          {"title", holder.title},
          {"user", or_null(holder.user)},
          {"slice", or_null(holder.slice)},
          {"shared_memory_bytes", or_null(holder.shared_memory_bytes)},
          {"since_ms", or_null(holder.since)},
          {"idle_ms", or_null(holder.idle_for)}};
}

Json web_gpu_json(const client::GpuStatus& gpu) {
  Json json = {{"peer", gpu.peer},
               {"peer_id", hex(gpu.peer_id.value)},
               {"device", gpu.device.id},
               {"name", or_null(gpu.device.name)},
               {"memory_bytes", or_null(gpu.device.memory_bytes)},
               {"state", enumerator_name(gpu.state)},
               {"problem", or_null(gpu.problem)},
               {"problems", gpu.device.problems},
               {"withdrawn", or_null(std::string(withdrawal_name(gpu.device)))},
               {"busy", is_busy(gpu.device)},
               {"outside_bytes", or_null(*gpu.device.outside_bytes)},
               {"reserved_for", gpu.reserved_for},
               {"holders", list_of(gpu.holders, web_holder_json)}};
  json.update(web_reading_json(gpu.reading));
  json["history"] = web_history_json(gpu.history);
  return json;
}

void query_gpu_load(WebExchange& exchange, wire::ClusterStatus status, wire::AskLoad request) {
  if (const std::string name = exchange.request().parameter("peer"); !name.empty()) {
    std::erase_if(status.peers, [&](const wire::PeerSummary& peer) {
      return peer.view.name != name && hex(peer.id.value) != name;
    });
    if (status.peers.empty())
      return exchange.fail(HttpStatus::not_found, "there is no peer " + in_quotes(name));
    if (status.peers.size() == 1) request.peer = status.peers.front().id;
  }
  std::uint64_t gpus = 0;
  for (const wire::PeerSummary& peer : status.peers) gpus += peer.view.accelerators.size();
  if (gpus * request.points > max_history_readings)
    request.points = static_cast<std::uint32_t>(max_history_readings / gpus);

  auto respond = [&exchange, status = std::move(status),
                  span = request.span](const wire::ClusterLoad& load) {
    exchange.succeed(
        {{"span_ms", span}, {"gpus", list_of(client::list_gpus(status, load), web_gpu_json)}});
  };
  if (gpus == 0) return respond({});
  exchange.query<wire::ClusterLoad>(request, std::move(respond));
}

bool refuse_unknown_machines(WebExchange& exchange, const wire::ClusterStatus& status) {
  if (!*status.is_incomplete || !status.peers.empty()) return false;
  exchange.fail(HttpStatus::bad_gateway, unknown_queue_error().message);
  return true;
}

}  // namespace

void get_web_cluster(WebExchange& exchange, const std::string& peers) {
  exchange.query<wire::ClusterStatus>(
      wire::AskCluster{}, [&exchange, peers](const wire::ClusterStatus& status) {
        if (refuse_unknown_machines(exchange, status)) return;
        exchange.succeed({{"headline", trimmed(client::cluster_line(status))},
                          {"cluster", or_null(status.cluster)},
                          {"leader", or_null(status.leader)},
                          {"voters", status.voters},
                          {"can_lose", status.can_lose},
                          {"unprotected", status.unprotected},
                          {"version", GPL_VERSION},
                          {"peer_version", exchange.session().peer_version()},
                          {"peers_argument", peers.empty() ? "" : shell_words({"--peers", peers})},
                          {"peers", list_of(status.peers, views::peer_json)}});
      });
}

void get_web_gpus(WebExchange& exchange) {
  const auto span =
      exchange.number("span", default_gpu_span_seconds, 1, wire::AskLoad::max_span.count_ms / 1000);
  const auto points = exchange.number("points", 0, 0, wire::AskLoad::max_points);
  if (!span || !points) return;
  const wire::AskLoad request{seconds(static_cast<std::int64_t>(*span)),
                              static_cast<std::uint32_t>(*points)};
  exchange.query<wire::ClusterStatus>(wire::AskCluster{},
                                      [&exchange, request](wire::ClusterStatus& status) {
                                        if (!refuse_unknown_machines(exchange, status))
                                          query_gpu_load(exchange, std::move(status), request);
                                      });
}

void get_web_counts(WebExchange& exchange) {
  const auto respond = [&exchange](const wire::QueueStatistics& queue) {
    exchange.succeed({{"running", queue.running},
                      {"queued", queue.queued},
                      {"held", queue.held},
                      {"blocked", queue.blocked},
                      {"ended", queue.ended},
                      {"queued_tasks", queue.queued_tasks},
                      {"longest_wait_ms", queue.longest_wait}});
  };
  exchange.query<wire::QueueStatistics>(wire::AskStatistics{}, respond);
}

void get_web_pools(WebExchange& exchange) {
  exchange.query<wire::Pools>(wire::AskPools{}, [&exchange](const wire::Pools& pools) {
    exchange.succeed(Json::parse(views::pools_json(pools)));
  });
}

void get_web_usage(WebExchange& exchange) {
  exchange.query<wire::UsageReport>(wire::AskUsage{}, [&exchange](const wire::UsageReport& report) {
    exchange.succeed(views::usage_report_json(report));
  });
}

void get_web_metrics(WebExchange& exchange) {
  exchange.hold(std::make_shared<client::MetricsRequest>(
      exchange.session(), [&exchange](Result<std::string> text) {
        if (!text.ok()) return exchange.fail(HttpStatus::bad_gateway, text.error().message);
        exchange.respond(
            {HttpStatus::ok, std::move(text).value(), "text/plain; version=0.0.4; charset=utf-8"});
      }));
}

}  // namespace gpl::web
