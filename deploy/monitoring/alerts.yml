# Alerting rules for Prometheus. Meaning and cure of each: docs/operate/alerts.md.
groups:
  - name: triolet
    rules:
      - alert: TrioletNodeDown
        expr: up{job="triolet"} == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: The node does not answer Prometheus }
      - alert: TrioletNodeNotReady
        expr: triolet_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: The node runs but is not ready }
      - alert: TrioletNodeRestarting
        expr: changes(triolet_process_start_time_seconds[30m]) > 3
        labels: { severity: warning }
        annotations: { summary: The node has restarted more than three times in 30 minutes }
      - alert: TrioletNoQuorum
        expr: triolet_cluster_tolerated_failures < 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: Some partitions have no quorum }
      - alert: TrioletNoRedundancy
        expr: triolet_cluster_tolerated_failures == 0 and triolet_cluster_partitions_degraded > 0
        for: 15m
        labels: { severity: critical }
        annotations: { summary: The next failure stops the cluster }
      - alert: TrioletDiskLow
        expr: triolet_disk_free_bytes / triolet_disk_size_bytes < 0.15
        for: 10m
        labels: { severity: warning }
        annotations: { summary: Less than 15 % of the disk is free }
      - alert: TrioletDiskFillingUp
        expr: triolet_disk_full_in_seconds < 7 * 86400
        for: 1h
        labels: { severity: warning }
        annotations: { summary: The disk is full within a week }
      - alert: TrioletDiskOutOfService
        expr: triolet_disk_in_service == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: A disk has failed or is missing }
      - alert: TrioletDiskSlow
        expr: avg_over_time(triolet_disk_slow[15m]) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations: { summary: A disk is slow or hangs }
      - alert: TrioletStripesWithoutSpare
        expr: triolet_stripes{spare=~"0|lost"} > 0
        for: 1h
        labels: { severity: critical }
        annotations: { summary: The next loss destroys coded objects }
      - alert: TrioletReplicasMissing
        expr: triolet_chunks_under_replicated > 0
        for: 2h
        labels: { severity: warning }
        annotations: { summary: Replicas of chunks cannot be restored }
      - alert: TrioletChunksCorrupt
        expr: increase(triolet_chunks_corrupt_total[1d]) > 0
        labels: { severity: warning }
        annotations: { summary: The disk has returned wrong bytes }
      - alert: TrioletChunksLost
        expr: triolet_chunks_unreadable > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: Some content is on no running node }
      - alert: TrioletRedundancyUnknown
        expr: triolet_cluster_redundancy_known == 0
        for: 2h
        labels: { severity: warning }
        annotations: { summary: The check after a loss does not end }
      - alert: TrioletRecordUndecodable
        expr: triolet_records_undecodable > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: The metadata of a key cannot be decoded }
      - alert: TrioletWorkerFailing
        expr: triolet_workers_failing > 0
        for: 15m
        labels: { severity: warning }
        annotations: { summary: A background job keeps failing }
      - alert: TrioletLayoutChangeBlocked
        expr: triolet_task_blocked == 1
        for: 30m
        labels: { severity: warning }
        annotations: { summary: A layout change waits for nodes or space }
      - alert: TrioletGarbageBacklog
        expr: triolet_garbage_waiting_seconds > 3600
        for: 15m
        labels: { severity: warning }
        annotations: { summary: Deleted content has been on disk for over an hour }
      - alert: TrioletQuotaNearlyUsed
        expr: max by (scope, name) (triolet_quota_used_ratio) > 0.9
        for: 10m
        labels: { severity: warning }
        annotations: { summary: A quota is used by more than 90 % }
      - alert: TrioletEventsDelayed
        expr: max by (bucket, webhook) (triolet_event_lag_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations: { summary: A webhook does not confirm its events }
      - alert: TrioletDeadLetters
        expr: max by (bucket, webhook) (triolet_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: Events wait to be sent again }
      - alert: TrioletDeadLettersNearBound
        expr: max by (bucket, webhook) (triolet_dead_letters_used_ratio) > 0.5
        for: 5m
        labels: { severity: critical }
        annotations: { summary: Dead letters take more than half of their bound }
      - alert: TrioletImportOpen
        expr: max by (bucket, live) (triolet_import_open) > 0
        for: 1d
        labels: { severity: warning }
        annotations: { summary: An import is not finished }
      - alert: TrioletImportFailed
        expr: max by (bucket, live) (triolet_import_failed) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: The run of an open import has failed }
      - alert: TrioletReplicationDelayed
        expr: max by (bucket) (triolet_replication_lag_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations: { summary: A target lacks changes of more than 15 minutes ago }
      - alert: TrioletReplicationStalled
        expr: max by (bucket) (triolet_replication_stalled) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: A replication is paused or has an error }
      - alert: TrioletRecoveryPointOld
        expr: >-
          min by (job, bucket) (triolet_replication_point_age_seconds) > 900
          and min by (job, bucket) (triolet_replication_point_age_seconds / triolet_replication_point_interval_seconds) > 3
        for: 5m
        labels: { severity: warning }
        annotations: { summary: The newest recovery point is too old }
      - alert: TrioletRecoveryPointsDiffered
        expr: max by (bucket) (triolet_replication_points_differed) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: A comparison has repaired a target with recovery points }
      - alert: TrioletReplicationFailed
        expr: max by (bucket) (triolet_replication_failed_keys) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: Some keys cannot be replicated }
      - alert: TrioletRequestsFailing
        expr: >-
          sum by (instance) (rate(triolet_s3_requests_total{code=~"5.."}[5m]))
          / sum by (instance) (rate(triolet_s3_requests_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations: { summary: More than 5 % of the requests fail }
      - alert: TrioletConnectionsExhausted
        expr: sum by (instance, port) (rate(triolet_connections_dropped_total[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: The node closes connections because too many are open }
      - alert: TrioletClockSkew
        expr: triolet_clock_spread_seconds > 10
        for: 5m
        labels: { severity: warning }
        annotations: { summary: The clocks of the nodes differ }
      - alert: TrioletCertificateExpires
        expr: triolet_tls_certificate_expiry_seconds - time() < 7 * 86400
        for: 10m
        labels: { severity: warning }
        annotations: { summary: The TLS certificate expires within a week }
      - alert: TrioletRotationUnfinished
        expr: triolet_secrets_valid > 1
        for: 1d
        labels: { severity: warning }
        annotations: { summary: A previous secret has been valid for a day }
      - alert: TrioletSnapshotMissed
        expr: triolet_snapshot_overdue_seconds > 0
        for: 15m
        labels: { severity: warning }
        annotations: { summary: A scheduled snapshot keeps failing }
