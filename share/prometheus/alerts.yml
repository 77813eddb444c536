# Example alerts for the metrics of gpl-metrics(1). They assume a scrape job named gpl.
groups:
  - name: gpl
    rules:
      - alert: GplMetricsMissing
        expr: up{job="gpl"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: gpl web is not running, or cannot reach the cluster.
      - alert: GplNoLeader
        expr: gpl_cluster_has_leader == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader, so no job starts. Run gpl status.
      - alert: GplFrequentElections
        expr: max without (peer) (delta(gpl_raft_term[30m])) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader changes often. Check the network and the disks of the voters.
      - alert: GplFollowerBehind
        expr: gpl_raft_follower_lag_entries > 1000 and gpl_peer_up == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} is {{ $value }} log entries behind the leader."
      - alert: GplPeerUnreachable
        expr: gpl_peer_up == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} is unreachable."
      - alert: GplDiskLow
        expr: gpl_peer_disk_usable_bytes / gpl_peer_disk_bytes < 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.peer }} is almost full. Run gpl data."
      - alert: GplPeerClosed
        expr: gpl_peer_closed == 1 and gpl_peer_draining == 0 and gpl_peer_up == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} takes no jobs. Run gpl peers for the reason."
      - alert: GplPeerDrained
        expr: gpl_peer_draining == 1
        for: 24h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.peer }} has been drained for a day. Run gpl peers resume to use it."
      - alert: GplGpuHeldAndIdle
        expr: gpl_gpu_idle_seconds > 1800
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.user }} holds {{ $labels.peer }} {{ $labels.gpu }} without using it."
      - alert: GplGpuHot
        expr: gpl_gpu_temperature_celsius > 87
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} {{ $labels.gpu }} is at {{ $value }} °C."
      - alert: GplGpuUnusable
        expr: gpl_gpu_usable == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} {{ $labels.gpu }} is unusable. Run gpl doctor there."
      - alert: GplGpuBusy
        expr: gpl_gpu_busy == 1
        for: 12h
        labels: {severity: info}
        annotations:
          summary: "Programs outside gpl fill {{ $labels.peer }} {{ $labels.gpu }}."
      - alert: GplGpusMissing
        expr: gpl_peer_awaits_gpus == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The driver on {{ $labels.peer }} does not list its GPUs. Run gpl doctor there."
      - alert: GplLongWait
        expr: gpl_queue_longest_wait_seconds > 12 * 3600
        for: 10m
        labels: {severity: info}
        annotations:
          summary: A job has waited for more than 12 hours. Run gpl explain for it.
      - alert: GplJobsLost
        expr: increase(gpl_jobs_ended_total{outcome="lost"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: Jobs were lost in the last hour. Run gpl status --failed --everyone.
      - alert: GplServiceDegraded
        expr: gpl_service_replicas_ready < gpl_service_replicas_desired
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.service }} has too few ready replicas."
      - alert: GplPoolFailing
        expr: gpl_pool_start_failures > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Workers of pool {{ $labels.pool }} fail to start. Run gpl pool list."
