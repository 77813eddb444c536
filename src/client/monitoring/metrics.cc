#include "gpl/client/metrics.h"

#include <algorithm>
#include <map>

#include "client/monitoring/metric_writer.h"
#include "gpl/client/gpu_status.h"
#include "gpl/core/maintenance.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {
namespace {

using MetricLabels = MetricWriter::Labels;
using PeerLabels = std::map<PeerId, std::string>;

/// Machines may share a name, but series must differ.
PeerLabels make_peer_labels(const wire::ClusterStatus& status) {
  std::map<std::string, int> uses;
  for (const wire::PeerSummary& peer : status.peers) ++uses[peer.view.name];
  PeerLabels labels;
  for (const wire::PeerSummary& peer : status.peers)
    labels[peer.id] = peer.view.name + (uses[peer.view.name] > 1 ? "/" + hex(peer.id.value) : "");
  return labels;
}

MetricLabels with_label(MetricLabels labels, std::string_view key, std::string_view value) {
  labels.emplace_back(key, value);
  return labels;
}

template <class Number>
double ms_to_seconds(Number ms) {
  return static_cast<double>(ms) / 1000;
}

void add_cluster_metrics(const wire::ClusterStatus& status, const PeerLabels& names,
                         MetricWriter& out) {
  out.add({"build_info", "The version of the gpl that exports these metrics."},
          {{"version", GPL_VERSION}}, 1);
  out.add({"cluster_has_leader", "Whether the cluster has a leader."}, {}, !status.leader.empty());
  out.add({"cluster_tolerated_failures", "Machines that can fail without loss of the queue."}, {},
          status.can_lose);
  out.add({"cluster_single_copies", "Inputs, checkpoints and results that lack their second copy."},
          {}, *status.single_copies);
  for (const wire::PeerSummary& peer : status.peers) {
    const MetricLabels labels = {{"peer", names.at(peer.id)}};
    const wire::PeerState state = peer.state;
    out.add({"peer_info", "The version and the Raft role of a peer."},
            with_label(with_label(labels, "version", *peer.version), "role", peer.part), 1);
    out.add({"peer_up", "Whether the peer is reachable."}, labels,
            state != wire::PeerState::unreachable && state != wire::PeerState::given_up);
    out.add({"peer_closed", "Whether the peer takes no new jobs, apart from reservations."}, labels,
            !peer.view.closed.empty());
    out.add({"peer_draining", "Whether the peer is draining or drained."}, labels,
            peer.view.closed == draining_word);
    out.add({"peer_in_maintenance", "Whether the whole machine is reserved for maintenance now."},
            labels, is_in_maintenance(*peer.view.rules, "", posix::wall_clock()));
    out.add({"peer_awaits_gpus", "Whether the peer is waiting for its driver to list GPUs."},
            labels, *peer.view.awaits_gpus);
    out.add({"peer_cpus", "CPUs that the peer offers."}, labels, peer.cpus_lent);
    out.add({"peer_cpus_allocated", "CPUs that jobs have reserved."}, labels, peer.view.cpus_held);
    if (peer.memory_lent_bytes > 0)
      out.add({"peer_memory_bytes", "Memory that the peer offers."}, labels,
              peer.memory_lent_bytes);
    out.add({"peer_memory_allocated_bytes", "Memory that jobs have reserved."}, labels,
            peer.view.memory_held_bytes);
  }
}

void add_peer_load_metrics(const MetricSources& sources, const PeerLabels& names,
                           MetricWriter& out) {
  const auto& peers = sources.status.peers;
  const auto leader = std::ranges::find(peers, "leader", &wire::PeerSummary::part);
  for (const wire::PeerLoad& load : sources.load.peers) {
    if (!names.contains(load.peer)) continue;
    const MetricLabels labels = {{"peer", names.at(load.peer)}};
    out.add({"transfer_sent_bytes_total", "Bytes sent to peers and clients over TCP.", "counter"},
            labels, load.sent_bytes);
    out.add({"transfer_received_bytes_total", "Bytes received from peers and clients over TCP.",
             "counter"},
            labels, load.received_bytes);
    if (*load.loop_delay)
      out.add({"loop_delay_seconds", "The longest recent delay of the peer's event loop."}, labels,
              static_cast<double>((*load.loop_delay)->count_ms) / 1000);
    if (*load.disk_bytes > 0) {
      out.add({"peer_disk_bytes", "The size of the disk of the peer's state directory."}, labels,
              *load.disk_bytes);
      out.add({"peer_disk_usable_bytes", "Free space there. At 0, the peer takes no jobs."}, labels,
              *load.disk_usable_bytes);
    }
    out.add({"raft_term", "The peer's Raft term."}, labels, load.term);
    out.add({"raft_commit_index", "The peer's Raft commit index."}, labels, load.commit_index);
    if (leader == peers.end() || leader->id != load.peer) continue;
    for (const wire::FollowerLag& lag : load.followers)
      if (names.contains(lag.peer))
        out.add({"raft_follower_lag_entries", "Committed entries that the follower lacks."},
                {{"peer", names.at(lag.peer)}}, lag.entries);
  }
}

void add_gpu_metrics(const GpuStatus& gpu, const PeerLabels& names, MetricWriter& out) {
  const MetricLabels labels = {{"peer", names.at(gpu.peer_id)}, {"gpu", gpu.device.id}};
  out.add({"gpu_info", "The model and the UUID of a GPU."},
          with_label(with_label(labels, "model", gpu.device.name), "uuid", gpu.device.uuid), 1);
  for (std::size_t i = 0; i < enumerator_count<GpuStatus::State>; ++i) {
    const auto state = static_cast<GpuStatus::State>(i);
    out.add({"gpus", "GPUs in each state."}, {{"state", std::string(enumerator_name(state))}},
            gpu.state == state);
  }
  out.add({"gpu_usable", "Whether the driver reports the GPU as usable."}, labels,
          gpu.device.usable);
  out.add({"gpu_drained", "Whether the GPU's owner has drained it."}, labels, *gpu.device.drained);
  out.add({"gpu_busy", "Whether programs outside gpl hold more than half of the GPU's memory."},
          labels, is_busy(gpu.device));
  out.add_known({"gpu_memory_outside_bytes", "GPU memory that programs outside gpl hold."}, labels,
                *gpu.device.outside_bytes);
  out.add_known({"gpu_utilization_ratio", "The fraction of time in which the GPU was busy."},
                labels, gpu.reading.utilization_percent, 100);
  out.add_known({"gpu_memory_bytes", "The size of the GPU's memory."}, labels,
                gpu.device.memory_bytes);
  out.add_known({"gpu_memory_used_bytes", "GPU memory that any process uses."}, labels,
                gpu.reading.memory_used_bytes);
  out.add_known({"gpu_temperature_celsius", "The GPU's temperature."}, labels,
                gpu.reading.temperature_celsius);
  out.add_known({"gpu_power_watts", "The GPU's power draw."}, labels, gpu.reading.power_milliwatts,
                1000);
  std::map<std::string, Duration> idle;
  for (const GpuHolder& holder : gpu.holders) {
    const std::string user = holder.user.substr(0, holder.user.find('@'));
    out.add({"gpu_holders", "Tasks of a user that hold the GPU."}, with_label(labels, "user", user),
            1);
    idle[user] = std::max(idle[user], holder.idle_for.value_or(Duration{}));
  }
  if (!gpu.reading.utilization_percent) return;
  for (const auto& [user, duration] : idle)
    out.add({"gpu_idle_seconds", "How long a held GPU has been idle; 0 until it is flagged."},
            with_label(labels, "user", user), ms_to_seconds(duration.count_ms));
}

void add_queue_metrics(const wire::QueueStatistics& queue, MetricWriter& out) {
  const Metric jobs{"jobs", "Jobs that have not ended, by state."};
  out.add(jobs, {{"state", "queued"}}, queue.queued);
  out.add(jobs, {{"state", "held"}}, queue.held);
  out.add(jobs, {{"state", "blocked"}}, queue.blocked);
  out.add(jobs, {{"state", "running"}}, queue.running);
  out.add({"queue_tasks", "Tasks that wait for a machine, including those of running arrays."}, {},
          queue.queued_tasks);
  out.add({"queue_longest_wait_seconds", "The age of the oldest queued job that has never run."},
          {}, ms_to_seconds(queue.longest_wait.count_ms));

  // Each peer counts from its own start, so a failover must begin new series.
  const MetricLabels source = {{"source", queue.source}};
  out.add({"background_tasks", "Disk operations and copies that are due or in progress."}, source,
          queue.background_tasks);
  for (std::size_t i = 0;
       i < std::min<std::size_t>(queue.ends.size(), enumerator_count<wire::EndKind>); ++i)
    out.add({"jobs_ended_total", "Jobs that have ended, by outcome.", "counter"},
            with_label(source, "outcome", enumerator_name(static_cast<wire::EndKind>(i))),
            queue.ends[i]);
  const auto& bounds = wire::QueueStatistics::wait_bounds_seconds;
  if (queue.waits.size() != bounds.size() + 1) return;
  const Metric wait{"queue_wait_seconds", "Time from submission to the first assignment.",
                    "histogram"};
  std::uint64_t count = 0;
  for (std::size_t i = 0; i < queue.waits.size(); ++i) {
    count += queue.waits[i];
    out.add(wait, with_label(source, "le", i < bounds.size() ? std::to_string(bounds[i]) : "+Inf"),
            count, "_bucket");
  }
  out.add(wait, source, ms_to_seconds(queue.total_wait.count_ms), "_sum");
  out.add(wait, source, count, "_count");
}

/// During an update, a service has two versions. The replicas of both count as ready.
void add_service_metrics(const std::vector<wire::JobSummary>& jobs, MetricWriter& out) {
  std::map<std::string, const wire::ServiceSummary*> newest;
  for (const wire::JobSummary& job : jobs) {
    if (!*job.service) continue;
    newest[job.name] = job.service->get();
    out.add({"service_replicas_ready", "Replicas that are ready."}, {{"service", job.name}},
            (*job.service)->ready);
  }
  for (const auto& [name, service] : newest) {
    out.add({"service_replicas_desired", "Replicas that should run; 0 while stopped by --idle."},
            {{"service", name}}, service->phase == wire::ServicePhase::idle ? 0 : service->wanted);
    out.add({"service_restarts_total", "Replica restarts of the newest version.", "counter"},
            {{"service", name}}, service->restarts);
  }
}

void add_pool_metrics(const wire::PoolSummary& pool, MetricWriter& out) {
  using State = wire::AllocationSummary::State;
  const MetricLabels labels = {{"pool", pool.record.definition.name}};
  for (const State state : {State::queued, State::up, State::unreachable, State::stopping})
    out.add({"pool_workers", "The pool's allocations, by state."},
            with_label(labels, "state", enumerator_name(state)),
            std::ranges::count(pool.allocations, state, &wire::AllocationSummary::state));
  out.add({"pool_max_workers", "The pool's limit."}, labels, pool.record.definition.max_workers);
  out.add({"pool_paused", "Whether the pool is paused."}, labels, pool.record.is_paused);
  out.add({"pool_start_failures", "Consecutive workers that failed to start."}, labels,
          pool.record.failures);
}

}  // namespace

std::string format_metrics(const MetricSources& sources) {
  MetricWriter out;
  const PeerLabels names = make_peer_labels(sources.status);
  add_cluster_metrics(sources.status, names, out);
  add_peer_load_metrics(sources, names, out);
  for (const GpuStatus& gpu : list_gpus(sources.status, sources.load))
    add_gpu_metrics(gpu, names, out);
  if (sources.queue) add_queue_metrics(*sources.queue, out);
  add_service_metrics(sources.services, out);
  for (const wire::PoolSummary& pool : sources.pools.pools) add_pool_metrics(pool, out);
  for (const wire::PersonUsage& usage : sources.usage.people) {
    out.add({"gpu_allocated_seconds_total", "GPU time that a person has reserved.", "counter"},
            {{"user", usage.person}}, ms_to_seconds(usage.gpu_ms));
    out.add({"cpu_allocated_seconds_total", "CPU time that a person has reserved.", "counter"},
            {{"user", usage.person}}, ms_to_seconds(usage.cpu_ms));
  }
  return out.text();
}

}  // namespace gpl::client
