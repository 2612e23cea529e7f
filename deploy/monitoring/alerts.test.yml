# Tests of alerts.yml: promtool test rules alerts.test.yml
#
# Each series has one sample a minute: two of a healthy node, then those of the fault.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="triolet",instance="n1"}', values: 1 1 0x30 }
    alert_rule_test:
      - { alertname: TrioletNodeDown, eval_time: 1m }
      - alertname: TrioletNodeDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: { instance: n1, job: triolet, severity: warning }
            exp_annotations: { summary: The node does not answer Prometheus }
  - interval: 1m
    input_series:
      - { series: 'triolet_ready{instance="n1"}', values: 1 1 0x30 }
    alert_rule_test:
      - { alertname: TrioletNodeNotReady, eval_time: 1m }
      - alertname: TrioletNodeNotReady
        eval_time: 15m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: The node runs but is not ready }
  - interval: 1m
    input_series:
      - { series: 'triolet_process_start_time_seconds{instance="n1"}', values: 1 1 1+60x30 }
    alert_rule_test:
      - { alertname: TrioletNodeRestarting, eval_time: 1m }
      - alertname: TrioletNodeRestarting
        eval_time: 10m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: The node has restarted more than three times in 30 minutes }
  - interval: 1m
    input_series:
      - { series: 'triolet_cluster_tolerated_failures{instance="n1"}', values: 1 1 -1x30 }
    alert_rule_test:
      - { alertname: TrioletNoQuorum, eval_time: 1m }
      - alertname: TrioletNoQuorum
        eval_time: 11m
        exp_alerts:
          - exp_labels: { instance: n1, severity: critical }
            exp_annotations: { summary: Some partitions have no quorum }
  - interval: 1m
    input_series:
      - { series: 'triolet_cluster_tolerated_failures{instance="n1"}', values: 1 1 0x30 }
      - { series: 'triolet_cluster_partitions_degraded{instance="n1"}', values: 0 0 257x30 }
    alert_rule_test:
      - { alertname: TrioletNoRedundancy, eval_time: 1m }
      - alertname: TrioletNoRedundancy
        eval_time: 25m
        exp_alerts:
          - exp_labels: { instance: n1, severity: critical }
            exp_annotations: { summary: The next failure stops the cluster }
  - interval: 1m
    input_series:
      - { series: 'triolet_disk_free_bytes{instance="n1"}', values: 50 50 10x30 }
      - { series: 'triolet_disk_size_bytes{instance="n1"}', values: 100x32 }
    alert_rule_test:
      - { alertname: TrioletDiskLow, eval_time: 1m }
      - alertname: TrioletDiskLow
        eval_time: 20m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: Less than 15 % of the disk is free }
  - interval: 1m
    input_series:
      - { series: 'triolet_disk_full_in_seconds{instance="n1"}', values: 9000000 9000000 400000x90 }
    alert_rule_test:
      - { alertname: TrioletDiskFillingUp, eval_time: 1m }
      - alertname: TrioletDiskFillingUp
        eval_time: 70m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: The disk is full within a week }
  - interval: 1m
    input_series:
      - { series: 'triolet_disk_in_service{instance="n1",disk="2"}', values: 1 1 0x10 }
    alert_rule_test:
      - { alertname: TrioletDiskOutOfService, eval_time: 1m }
      - alertname: TrioletDiskOutOfService
        eval_time: 6m
        exp_alerts:
          - exp_labels: { instance: n1, disk: "2", severity: warning }
            exp_annotations: { summary: A disk has failed or is missing }
  - interval: 1m
    input_series:
      - { series: 'triolet_disk_slow{instance="n1",disk="1"}', values: 0x20 1 1 0x40 }
      - { series: 'triolet_disk_slow{instance="n1",disk="2"}', values: 0x20 1x42 }
    alert_rule_test:
      - { alertname: TrioletDiskSlow, eval_time: 30m }
      - alertname: TrioletDiskSlow
        eval_time: 60m
        exp_alerts:
          - exp_labels: { instance: n1, disk: "2", severity: warning }
            exp_annotations: { summary: A disk is slow or hangs }
  - interval: 1m
    input_series:
      - { series: 'triolet_stripes{instance="n1",spare="0"}', values: 0 0 12x90 }
      - { series: 'triolet_stripes{instance="n1",spare="2"}', values: 100x92 }
    alert_rule_test:
      - { alertname: TrioletStripesWithoutSpare, eval_time: 30m }
      - alertname: TrioletStripesWithoutSpare
        eval_time: 70m
        exp_alerts:
          - exp_labels: { instance: n1, spare: "0", severity: critical }
            exp_annotations: { summary: The next loss destroys coded objects }
  - interval: 1m
    input_series:
      - { series: 'triolet_chunks_under_replicated{instance="n1"}', values: 0 0 12x150 }
    alert_rule_test:
      - { alertname: TrioletReplicasMissing, eval_time: 1m }
      - alertname: TrioletReplicasMissing
        eval_time: 130m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: Replicas of chunks cannot be restored }
  - interval: 1m
    input_series:
      - { series: 'triolet_chunks_corrupt_total{instance="n1"}', values: 0 0 3x30 }
    alert_rule_test:
      - { alertname: TrioletChunksCorrupt, eval_time: 1m }
      - alertname: TrioletChunksCorrupt
        eval_time: 10m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: The disk has returned wrong bytes }
  - interval: 1m
    input_series:
      - { series: 'triolet_chunks_unreadable{instance="n1"}', values: 0 0 1x30 }
    alert_rule_test:
      - { alertname: TrioletChunksLost, eval_time: 1m }
      - alertname: TrioletChunksLost
        eval_time: 10m
        exp_alerts:
          - exp_labels: { instance: n1, severity: critical }
            exp_annotations: { summary: Some content is on no running node }
  - interval: 1m
    input_series:
      - { series: 'triolet_cluster_redundancy_known{instance="n1"}', values: 1 1 0x150 }
    alert_rule_test:
      - { alertname: TrioletRedundancyUnknown, eval_time: 1m }
      - alertname: TrioletRedundancyUnknown
        eval_time: 130m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: The check after a loss does not end }
  - interval: 1m
    input_series:
      - { series: 'triolet_records_undecodable{instance="n1"}', values: 0 0 1x30 }
    alert_rule_test:
      - { alertname: TrioletRecordUndecodable, eval_time: 1m }
      - alertname: TrioletRecordUndecodable
        eval_time: 20m
        exp_alerts:
          - exp_labels: { instance: n1, severity: critical }
            exp_annotations: { summary: The metadata of a key cannot be decoded }
  - interval: 1m
    input_series:
      - { series: 'triolet_workers_failing{instance="n1"}', values: 0 0 1x30 }
    alert_rule_test:
      - { alertname: TrioletWorkerFailing, eval_time: 1m }
      - alertname: TrioletWorkerFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: A background job keeps failing }
  - interval: 1m
    input_series:
      - { series: 'triolet_task_blocked{instance="n1"}', values: 0 0 1x60 }
    alert_rule_test:
      - { alertname: TrioletLayoutChangeBlocked, eval_time: 1m }
      - alertname: TrioletLayoutChangeBlocked
        eval_time: 40m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: A layout change waits for nodes or space }
  - interval: 1m
    input_series:
      - { series: 'triolet_garbage_waiting_seconds{instance="n1"}', values: 60 60 4000x30 }
    alert_rule_test:
      - { alertname: TrioletGarbageBacklog, eval_time: 1m }
      - alertname: TrioletGarbageBacklog
        eval_time: 25m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: Deleted content has been on disk for over an hour }
  - interval: 1m
    input_series:
      - { series: 'triolet_quota_used_ratio{instance="n1",scope="bucket",name="photos"}', values: 0.5 0.5 0.95x30 }
    alert_rule_test:
      - { alertname: TrioletQuotaNearlyUsed, eval_time: 1m }
      - alertname: TrioletQuotaNearlyUsed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { scope: bucket, name: photos, severity: warning }
            exp_annotations: { summary: A quota is used by more than 90 % }
  - interval: 1m
    input_series:
      - { series: 'triolet_event_lag_seconds{instance="n1",bucket="photos",webhook="app"}', values: 20x9 90x20 }
    alert_rule_test:
      - { alertname: TrioletEventsDelayed, eval_time: 9m }
      - alertname: TrioletEventsDelayed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { bucket: photos, webhook: app, severity: warning }
            exp_annotations: { summary: A webhook does not confirm its events }
  - interval: 1m
    input_series:
      - { series: 'triolet_dead_letters{instance="n1",bucket="photos",webhook="app"}', values: 0x9 1x20 }
    alert_rule_test:
      - { alertname: TrioletDeadLetters, eval_time: 9m }
      - alertname: TrioletDeadLetters
        eval_time: 20m
        exp_alerts:
          - exp_labels: { bucket: photos, webhook: app, severity: warning }
            exp_annotations: { summary: Events wait to be sent again }
  - interval: 1m
    input_series:
      - { series: 'triolet_dead_letters_used_ratio{instance="n1",bucket="photos",webhook="app"}', values: 0.4x9 0.6x20 }
    alert_rule_test:
      - { alertname: TrioletDeadLettersNearBound, eval_time: 9m }
      - alertname: TrioletDeadLettersNearBound
        eval_time: 20m
        exp_alerts:
          - exp_labels: { bucket: photos, webhook: app, severity: critical }
            exp_annotations: { summary: Dead letters take more than half of their bound }
  - interval: 1m
    input_series:
      - { series: 'triolet_import_open{instance="n1",bucket="photos",live="true"}', values: 1x1500 }
    alert_rule_test:
      - { alertname: TrioletImportOpen, eval_time: 23h }
      - alertname: TrioletImportOpen
        eval_time: 25h
        exp_alerts:
          - exp_labels: { bucket: photos, live: "true", severity: warning }
            exp_annotations: { summary: An import is not finished }
  - interval: 1m
    input_series:
      - { series: 'triolet_import_failed{instance="n1",bucket="photos",live="true"}', values: 0x12 1x20 }
    alert_rule_test:
      - { alertname: TrioletImportFailed, eval_time: 12m }
      - alertname: TrioletImportFailed
        eval_time: 25m
        exp_alerts:
          - exp_labels: { bucket: photos, live: "true", severity: warning }
            exp_annotations: { summary: The run of an open import has failed }
  - interval: 1m
    input_series:
      - { series: 'triolet_replication_lag_seconds{instance="n1",bucket="photos"}', values: 900x12 901x20 }
    alert_rule_test:
      - { alertname: TrioletReplicationDelayed, eval_time: 12m }
      - alertname: TrioletReplicationDelayed
        eval_time: 25m
        exp_alerts:
          - exp_labels: { bucket: photos, severity: warning }
            exp_annotations: { summary: A target lacks changes of more than 15 minutes ago }
  - interval: 1m
    input_series:
      - { series: 'triolet_replication_stalled{instance="n1",bucket="photos"}', values: 0x12 1x20 }
    alert_rule_test:
      - { alertname: TrioletReplicationStalled, eval_time: 12m }
      - alertname: TrioletReplicationStalled
        eval_time: 25m
        exp_alerts:
          - exp_labels: { bucket: photos, severity: warning }
            exp_annotations: { summary: A replication is paused or has an error }
  - interval: 1m
    input_series:
      - { series: 'triolet_replication_point_age_seconds{instance="n1",bucket="photos"}', values: 900x12 901x20 }
      - { series: 'triolet_replication_point_interval_seconds{instance="n1",bucket="photos"}', values: 60x33 }
      - { series: 'triolet_replication_point_age_seconds{instance="n1",bucket="hourly"}', values: 4000x33 }
      - { series: 'triolet_replication_point_interval_seconds{instance="n1",bucket="hourly"}', values: 3600x33 }
    alert_rule_test:
      - { alertname: TrioletRecoveryPointOld, eval_time: 12m }
      - alertname: TrioletRecoveryPointOld
        eval_time: 25m
        exp_alerts:
          - exp_labels: { bucket: photos, severity: warning }
            exp_annotations: { summary: The newest recovery point is too old }
  - interval: 1m
    input_series:
      - { series: 'triolet_replication_points_differed{instance="n1",bucket="photos"}', values: 0x12 1x20 }
    alert_rule_test:
      - { alertname: TrioletRecoveryPointsDiffered, eval_time: 12m }
      - alertname: TrioletRecoveryPointsDiffered
        eval_time: 25m
        exp_alerts:
          - exp_labels: { bucket: photos, severity: warning }
            exp_annotations: { summary: A comparison has repaired a target with recovery points }
  - interval: 1m
    input_series:
      - { series: 'triolet_replication_failed_keys{instance="n1",bucket="photos"}', values: 0x12 1x20 }
    alert_rule_test:
      - { alertname: TrioletReplicationFailed, eval_time: 12m }
      - alertname: TrioletReplicationFailed
        eval_time: 25m
        exp_alerts:
          - exp_labels: { bucket: photos, severity: warning }
            exp_annotations: { summary: Some keys cannot be replicated }
  - interval: 1m
    input_series:
      - { series: 'triolet_s3_requests_total{instance="n1",code="200"}', values: 0+600x32 }
      - { series: 'triolet_s3_requests_total{instance="n1",code="503"}', values: 0 0 0+300x30 }
    alert_rule_test:
      - { alertname: TrioletRequestsFailing, eval_time: 1m }
      - alertname: TrioletRequestsFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: { instance: n1, severity: critical }
            exp_annotations: { summary: More than 5 % of the requests fail }
  - interval: 1m
    input_series:
      - { series: 'triolet_connections_dropped_total{instance="n1",port="s3"}', values: 0 0 0+60x30 }
    alert_rule_test:
      - { alertname: TrioletConnectionsExhausted, eval_time: 1m }
      - alertname: TrioletConnectionsExhausted
        eval_time: 15m
        exp_alerts:
          - exp_labels: { instance: n1, port: s3, severity: warning }
            exp_annotations: { summary: The node closes connections because too many are open }
  - interval: 1m
    input_series:
      - { series: 'triolet_clock_spread_seconds{instance="n1"}', values: 0 0 40x30 }
    alert_rule_test:
      - { alertname: TrioletClockSkew, eval_time: 1m }
      - alertname: TrioletClockSkew
        eval_time: 15m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: The clocks of the nodes differ }
  - interval: 1m
    input_series:
      - { series: 'triolet_tls_certificate_expiry_seconds{instance="n1"}', values: 9000000 9000000 500000x30 }
    alert_rule_test:
      - { alertname: TrioletCertificateExpires, eval_time: 1m }
      - alertname: TrioletCertificateExpires
        eval_time: 20m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: The TLS certificate expires within a week }
  - interval: 1m
    input_series:
      - { series: 'triolet_secrets_valid{instance="n1",secret="root"}', values: 1 1 2x1500 }
    alert_rule_test:
      - { alertname: TrioletRotationUnfinished, eval_time: 1m }
      - alertname: TrioletRotationUnfinished
        eval_time: 1450m
        exp_alerts:
          - exp_labels: { instance: n1, secret: root, severity: warning }
            exp_annotations: { summary: A previous secret has been valid for a day }
  - interval: 1m
    input_series:
      - { series: 'triolet_snapshot_overdue_seconds{instance="n1"}', values: 0 0 60+60x30 }
    alert_rule_test:
      - { alertname: TrioletSnapshotMissed, eval_time: 10m }
      - alertname: TrioletSnapshotMissed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { instance: n1, severity: warning }
            exp_annotations: { summary: A scheduled snapshot keeps failing }
