# The thresholds for lag, sync time and WAL are starting points; adapt them to the workload.
groups:
  - name: tidemill
    rules:
      - alert: TidemillTargetDown
        expr: up{job="tidemill"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes."

      - alert: TidemillNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster does not have exactly one active controller. Check `tidemill cluster status`."

      - alert: TidemillOfflinePartitions
        expr: kafka_controller_kafkacontroller_offlinepartitionscount > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader."

      - alert: TidemillUnderMinIsrPartitions
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} reject writes with acks=all."

      - alert: TidemillUnderReplicatedPartitions
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} have a replica outside the ISR."

      - alert: TidemillPartitionsBelowDefaultReplicationFactor
        expr: tidemill_partitions_below_default_replication_factor > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have fewer replicas than default.replication.factor. Add them with `tidemill cluster rebalance --min-replicas`."

      - alert: TidemillVoterStopped
        expr: tidemill_quorum_voter_stopped > 0
        labels: { severity: critical }
        annotations:
          summary: "Raft has stopped on {{ $labels.instance }}, so the quorum has one voter less. /health/ready gives the cause."

      - alert: TidemillOfflineReplicas
        expr: kafka_server_replicamanager_offlinereplicacount > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} have a storage failure. /health/ready gives the cause."

      - alert: TidemillDiskHanging
        expr: tidemill_log_dir_hanging > 0
        labels: { severity: critical }
        annotations:
          summary: "A disk operation on {{ $labels.instance }} has exceeded log.io.timeout.ms."

      - alert: TidemillDiskFull
        expr: tidemill_log_dir_full > 0
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, and the broker rejects writes."

      - alert: TidemillDiskAlmostFull
        expr: tidemill_log_dir_usable_bytes / tidemill_log_dir_size_bytes < 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Less than 10% of {{ $labels.path }} on {{ $labels.instance }} is free."

      - alert: TidemillSlowSync
        expr: histogram_quantile(0.99, rate(kafka_log_logflushstats_logflushrateandtimems_bucket[5m])) > 500
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Syncs on {{ $labels.instance }} take more than 500 ms, which delays acks=all."

      - alert: TidemillCorruptBatches
        expr: tidemill_log_damaged_batches > 0
        labels: { severity: critical }
        annotations:
          summary: "The scrub on {{ $labels.instance }} found corrupt batches, which the broker does not serve."

      - alert: TidemillCompactionStopped
        expr: kafka_log_logcleanermanager_uncleanable_partitions_count > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Compaction of {{ $value }} partitions on {{ $labels.instance }} stopped after an error."

      - alert: TidemillRequestPanicked
        expr: increase(tidemill_request_panics_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A request handler on {{ $labels.instance }} panicked. This is a bug."

      - alert: TidemillFileDescriptorsLow
        expr: process_open_fds{job="tidemill"} / process_max_fds > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses more than 80% of its file descriptors."

      - alert: TidemillGroupLagHigh
        expr: sum by (consumergroup, topic) (kafka_consumergroup_lag) > 100000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} is {{ $value }} offsets behind in {{ $labels.topic }}."

      - alert: TidemillQueryFailing
        expr: tidemill_sql_query_status{status="error"} > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Query {{ $labels.query }} is failing. EXPLAIN shows its errors."

      - alert: TidemillQuerySkipsRecords
        expr: increase(tidemill_sql_query_rows_skipped_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Query {{ $labels.query }} skips records. The processing log lists them."

      - alert: TidemillQueryDropsLateRecords
        expr: increase(tidemill_sql_query_rows_late_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Query {{ $labels.query }} drops late records. Raise its grace period or watermark delay."

      - alert: TidemillConnectorTaskFailed
        expr: kafka_connect_worker_connector_failed_task_count > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Connector {{ $labels.connector }} has a failed task."

      - alert: TidemillConnectorSkipsRecords
        expr: increase(kafka_connect_task_error_total_records_skipped_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Connector {{ $labels.connector }} skips records."

      - alert: TidemillSourceBehind
        expr: debezium_metrics_MilliSecondsBehindSource > 300000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Connector {{ $labels.connector }} is more than five minutes behind its database."

      - alert: TidemillReplicationSlotGrowing
        expr: debezium_metrics_ReplicationSlotKeptBytes > 10 * 2 ^ 30
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The slot of {{ $labels.connector }} retains more than 10 GiB of WAL, which can fill the database's disk."
