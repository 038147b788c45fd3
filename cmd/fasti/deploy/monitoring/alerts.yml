# Prometheus alert rules for Fasti. docs/monitoring.md describes the metrics.
# The thresholds are starting points; adjust them to your workload.
groups:
  - name: fasti-availability
    rules:
      - alert: FastiScrapeFailed
        expr: up{job=~"fasti.*"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot reach {{ $labels.instance }}"
          description: "Check that the process runs and that its HTTP port is reachable."

      - alert: FastiQuorumLost
        expr: fasti_quorum == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no quorum"
          description: "The node runs no statements. Start the missing nodes, or repair the network between them."

      - alert: FastiNodeDown
        expr: min by (job, peer) (fasti_cluster_node_up) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.peer }} of {{ $labels.job }} is down or unreachable"
          description: "Start the node again, or replace it."

      - alert: FastiGroupsUnavailable
        expr: max by (job) (fasti_cluster_groups{state="unavailable"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} groups of {{ $labels.job }} have lost their majority"
          description: "Statements that need these groups fail. Start the nodes that /healthz names."

      - alert: FastiGroupsLeaderless
        expr: fasti_replica_groups_leaderless > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} know no leader"
          description: "Check the other nodes and the network between them."

      - alert: FastiGroupsUnderReplicated
        expr: max by (job) (fasti_cluster_groups{state="under_replicated"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} groups of {{ $labels.job }} have too few live replicas"
          description: "The loss of one more node can stop these groups. Start the missing node, or add one."

      - alert: FastiReplicaLagging
        expr: sum by (job, peer) (fasti_replica_lag_entries) > 10000 and on (job, peer) min by (job, peer) (fasti_cluster_node_up) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.peer }} of {{ $labels.job }} lacks {{ $value | humanize }} log entries"
          description: "Check the node's disk, CPU and network."

      - alert: FastiHealthWarning
        expr: fasti_troubles > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} health warnings"
          description: "Read the node's /healthz."

      - alert: FastiProbeFailing
        expr: fasti_probe_failed == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot measure its {{ $labels.probe }}"
          description: "These metrics are old or incomplete, so alerts on them may not fire. Check the load and the disk."

  - name: fasti-storage
    rules:
      - alert: FastiDiskFull
        expr: fasti_disk_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: "Writes that add data are refused. Delete data, shorten a retention or enlarge the disk."

      - alert: FastiDiskFillingUp
        expr: predict_linear(fasti_disk_writable_bytes[6h], 24 * 3600) < 0 and fasti_disk_free_bytes < 0.3 * fasti_disk_size_bytes
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          description: "Delete data, shorten a retention or enlarge the disk."

      - alert: FastiMetadataFillingUp
        expr: fasti_metadata_used_bytes > 0.7 * fasti_metadata_quota_bytes
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The metadata on {{ $labels.instance }} is nearing its quota"
          description: "At the quota, DDL and new slices fail. Drop tables or old slices, and give new tables wider slices."

      - alert: FastiDiskStalled
        expr: max_over_time(fasti_store_stalled[5m]) == 1
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} has stalled"
          description: "The node exits if a disk operation hangs for 30 seconds. Check the disk."

      - alert: FastiDataCorrupt
        expr: fasti_store_corruptions > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has found corrupt data"
          description: "/healthz names the file. Replace the node, or restore a backup."

      - alert: FastiBackupOld
        expr: max by (job) (fasti_backup_age_seconds) > 1.5 * max by (job) (fasti_backup_interval_seconds)
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has had no good backup for {{ $value | humanizeDuration }}"
          description: "The scheduled backups fail, hang or take too long. Look at fasti.backup_schedule."

      - alert: FastiBackupFailing
        expr: max by (job) (fasti_backup_failing) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} fails to take or to prune its scheduled backups"
          description: "fasti.backup_runs has the messages."

      - alert: FastiSlotBehind
        expr: max by (job) (fasti_slots{state=~"at_risk|lost"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has a replication slot that is lost or beyond half of its limit"
          description: "fasti.slots names it. Start its consumer, or drop it."

  - name: fasti-workload
    rules:
      - alert: FastiServerErrors
        expr: sum by (job, instance) (rate(fasti_statement_errors_total{class=~"53|58|XX"}[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Statements on {{ $labels.instance }} fail for lack of resources or with internal errors"
          description: "Look at the errors by class on the dashboard, and at the node's log."

      - alert: FastiSessionsNearLimit
        expr: fasti_pgwire_sessions > 0.9 * fasti_pgwire_sessions_limit
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is close to its limit of sessions"
          description: "Look for idle sessions in pg_stat_activity, or use a connection pool."

      - alert: FastiDeadlocks
        expr: sum by (job) (increase(fasti_deadlocks_total[10m])) > 10
        labels:
          severity: warning
        annotations:
          summary: "Transactions in {{ $labels.job }} often deadlock"
          description: "Let all transactions lock their rows and tables in the same order."

      - alert: FastiCertificateExpiring
        expr: (fasti_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within a week"
          description: "Renew its files. If you have, /healthz and the log say why the node cannot load them."

      - alert: FastiQueueLate
        expr: max by (job, database, schema, table) (fasti_queue_lateness_seconds) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A row of {{ $labels.database }}.{{ $labels.schema }}.{{ $labels.table }} has been due for {{ $value | humanizeDuration }}"
          description: "The consumers are too slow or have stopped."

      - alert: FastiRetentionPaused
        expr: max by (job) (fasti_retentions_paused) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The retention of {{ $value }} tables of {{ $labels.job }} is paused, so they grow without a bound"
          description: "A restore pauses it. ALTER TABLE … RESET (retention_paused) resumes it."

      - alert: FastiJobFailing
        expr: max by (job, kind) (fasti_jobs_failing) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} {{ $labels.kind }} jobs of {{ $labels.job }} fail"
          description: "timescaledb_information.job_errors has the messages."
