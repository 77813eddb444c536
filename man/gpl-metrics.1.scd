gpl-metrics(1)

# NAME

gpl-metrics - print metrics in Prometheus's format

# SYNOPSIS

*gpl metrics* [_OPTIONS_]

# DESCRIPTION

*gpl metrics* prints the metrics of the whole cluster once, in the Prometheus text format
0.0.4. *gpl-web*(1) serves the same text at _/metrics_. Any member may read them.

A value that is unknown has no sample. That includes the measurements of a peer that does
not respond within a second. If several peers have the same name, the label *peer* is
_NAME_/_ID_.

# OPTIONS

*--peers* _HOST_[:_PORT_],...
	Connect to these peers. See *gpl-run*(1).

*--json*
	Print the metrics as the string *text*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# METRICS

Names that end in *total* are counters. The others are gauges, unless noted.

## GPUs

All but the first have the labels *peer* and *gpu*.

*gpl_gpus*{state}
	The number of GPUs that are free, held, busy, drained, unusable, closed or unreachable.
	A faulty or unavailable GPU is unusable. One that a job holds is held, even if it is
	also busy or drained.

*gpl_gpu_info*{model, uuid}, *gpl_gpu_usable*
	The first is always 1. The second is 0 if the driver reports a fault, fails or does not
	respond.

*gpl_gpu_drained*
	1 if the GPU was drained with *gpl-peers*(1).

*gpl_gpu_memory_outside_bytes*, *gpl_gpu_busy*
	The memory that programs outside gpl hold, in the coarse steps that the scheduler sees,
	and 1 if that is more than half.

*gpl_gpu_utilization_ratio*, *gpl_gpu_temperature_celsius*, *gpl_gpu_power_watts*
	The latest reading. Utilization is from 0 to 1.

*gpl_gpu_memory_bytes*, *gpl_gpu_memory_used_bytes*
	The card's memory, and the part that any process uses.

*gpl_gpu_holders*{user}
	The user's tasks that hold the GPU.

*gpl_gpu_idle_seconds*{user}
	How long a held GPU has been idle. It is 0 until *gpl-top*(1) flags the GPU.

## Queue

*gpl_jobs*{state}
	Jobs that are queued, held, blocked or running. Starting jobs count as running.
	Services that *--idle* has stopped are not counted.

*gpl_queue_tasks*
	Tasks that wait for a machine, including those of running arrays.

*gpl_queue_longest_wait_seconds*
	The age of the oldest queued job that has never run.

*gpl_queue_wait_seconds*{source}
	A histogram of the time from a job's submission to its first assignment, including the
	time that it was held or blocked.

*gpl_jobs_ended_total*{source, outcome}
	The outcomes are succeeded, failed, cancelled, timed_out and lost. An array counts
	once, with the outcome of its first failed task.

*gpl_background_tasks*{source}
	The disk operations and second copies that are due or in progress on the responding peer.

*gpl_gpu_allocated_seconds_total*{user}, *gpl_cpu_allocated_seconds_total*{user}
	Reserved time, as in *gpl-usage*(1).

*source* is the peer that responded. It counts all jobs of the cluster since its own start.
Apply *rate* first, and then *max without (source)*.

## Services and pools

*gpl_service_replicas_ready*{service}, *gpl_service_replicas_desired*{service}
	A service that *--idle* has stopped desires 0 replicas.

*gpl_service_restarts_total*{service}
	Replica restarts of the newest version.

*gpl_pool_workers*{pool, state}
	Allocations that are queued, up, unreachable or stopping.

*gpl_pool_max_workers*{pool}, *gpl_pool_paused*{pool}, *gpl_pool_start_failures*{pool}
	The limit, 1 if the pool is paused, and the number of consecutive failed starts.

## Peers

All have the label *peer*.

*gpl_peer_info*{version, role}, *gpl_peer_up*
	The first is always 1. The second is 1 if the peer is reachable.

*gpl_peer_in_maintenance*
	1 while the whole machine is reserved for maintenance. Its GPUs then count as closed.

*gpl_peer_closed*, *gpl_peer_draining*
	The first is 1 if the peer takes no new jobs, for any reason except a reservation. The
	second is 1 if it is draining or drained.

*gpl_peer_disk_bytes*, *gpl_peer_disk_usable_bytes*
	The size of the disk of the state directory, and its free space beyond gpl's reserve. At
	0, the peer takes no jobs.

*gpl_peer_awaits_gpus*
	1 while the peer waits for its driver to list its GPUs.

*gpl_peer_cpus*, *gpl_peer_cpus_allocated*
	CPUs that are offered and reserved.

*gpl_peer_memory_bytes*, *gpl_peer_memory_allocated_bytes*
	Memory that is offered and reserved.

*gpl_transfer_sent_bytes_total*, *gpl_transfer_received_bytes_total*
	The peer's TCP traffic: files, logs, forwarded ports and Raft. Local and ssh clients
	are not included.

*gpl_loop_delay_seconds*
	The longest delay of the peer's event loop in the last one to two minutes, sampled twice
	a second.

*gpl_raft_term*, *gpl_raft_commit_index*
	As the peer knows them.

*gpl_raft_follower_lag_entries*
	Committed entries that the peer has not acknowledged to the leader. Peers that lag by
	design have no sample: ephemeral workers, and most peers of a cluster of more than 16.

## Cluster

*gpl_cluster_has_leader*, *gpl_cluster_tolerated_failures*
	1 if there is a leader, and the number of machines that can fail without a loss.

*gpl_cluster_single_copies*
	The number of inputs, checkpoints and results that lack their second copy. See
	*single_copies* in *gpl-status*(1).

*gpl_build_info*{version}
	Always 1. The version is that of this command.

# EXIT STATUS

0 on success; 1 if the peer refuses; 2 for a usage error; 125 if no peer responds.

# FILES

_PREFIX/share/gpl/prometheus/alerts.yml_
	Example alert rules.

# EXAMPLES

```
gpl metrics | grep gpl_gpu_utilization
```

# SEE ALSO

*gpl-web*(1), *gpl-top*(1)
