# promtool test rules alerts-test.yml: each alert is silent through ten good minutes, and fires in the bad ones that follow.
rule_files: [alerts.yml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - {series: 'up{job="ddbnode-gateway",instance="never-seen"}', values: 0+0x181}
      - {series: 'up{job="ddbnode-apps",instance="a"}', values: 1+0x120 0+0x60}
      - {series: 'ddbnode_gateway_info{job="ddbnode-apps",instance="a"}', values: 1+0x120 stale}
      - {series: 'up{job="ddbnode-payment-gateway",instance="node"}', values: 1+0x120 0+0x60}
      - {series: 'ddbnode_info{job="ddbnode-payment-gateway",instance="node"}', values: 1+0x120 stale}
      - {series: 'ddbnode_writable{job="ddbnode-payment-gateway",instance="node"}', values: 1+0x120 stale}
    alert_rule_test:
      - {alertname: DdbnodeNoWrites, eval_time: 10m}
      - {alertname: DdbnodeNodeDown, eval_time: 10m}
      - alertname: DdbnodeNoWrites
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode-payment-gateway, severity: critical}
            exp_annotations:
              summary: "No node of this cluster accepts writes."
              description: "See Troubleshooting.md#the-master-is-gone."
      - alertname: DdbnodeGatewayDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode-gateway, instance: never-seen, severity: critical}
            exp_annotations:
              summary: "The gateway does not answer Prometheus."
              description: "Run ddbnode status on the gateway's machine, which names the cause."
          - exp_labels: {job: ddbnode-apps, instance: a, severity: critical}
            exp_annotations:
              summary: "The gateway does not answer Prometheus."
              description: "Run ddbnode status on the gateway's machine, which names the cause."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_gateway_ready{job="ddbnode-gateway",instance="a"}', values: 1+0x120 0+0x60}
    alert_rule_test:
      - {alertname: DdbnodeGatewayNotReady, eval_time: 10m10s}
      - alertname: DdbnodeGatewayNotReady
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode-gateway, instance: a, severity: critical}
            exp_annotations:
              summary: "The gateway has no master; its /health gives the reason."
              description: "Run ddbnode status on the gateway's machine, which names the cause."
  - interval: 5s
    input_series:
      - {series: 'up{job="ddbnode",instance="a"}', values: 1+0x120 0+0x60}
    alert_rule_test:
      - {alertname: DdbnodeNodeDown, eval_time: 10m10s}
      - alertname: DdbnodeNodeDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The node does not answer Prometheus."
              description: "See Troubleshooting.md#a-slave-is-unreachable."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_writable{job="ddbnode",instance="a"}', values: 1+0x120 0+0x60}
      - {series: 'up{job="ddbnode",instance="a"}', values: 1+0x181}
    alert_rule_test:
      - {alertname: DdbnodeNoWrites, eval_time: 10m10s}
      - alertname: DdbnodeNoWrites
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, severity: critical}
            exp_annotations:
              summary: "No node of this cluster accepts writes."
              description: "See Troubleshooting.md#the-master-is-gone."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_failures_tolerated{job="ddbnode",instance="a"}', values: 1+0x120 0+0x60}
      - {series: 'ddbnode_failover_automatic{job="ddbnode",instance="a"}', values: 1+0x181}
    alert_rule_test:
      - {alertname: DdbnodeNoRedundancy, eval_time: 10m10s}
      - alertname: DdbnodeNoRedundancy
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, severity: warning}
            exp_annotations:
              summary: "One more node failure stops writes."
              description: "See Troubleshooting.md#a-slave-is-unreachable."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_member_up{job="ddbnode",instance="a"}', values: 1+0x120 0+0x60}
    alert_rule_test:
      - {alertname: DdbnodeMemberAway, eval_time: 10m10s}
      - alertname: DdbnodeMemberAway
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The master cannot reach this member."
              description: "See Troubleshooting.md#a-slave-is-unreachable."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_last_failover_timestamp_seconds{job="ddbnode",instance="a"}', values: 0+0x120 880+0x60}
    alert_rule_test:
      - {alertname: DdbnodeFailover, eval_time: 10m}
      - alertname: DdbnodeFailover
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "This node replaced a failed master; /history shows the cause."
              description: "See Troubleshooting.md#an-old-master-rejoins."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_database_up{job="ddbnode",instance="a"}', values: 1+0x120 0+0x60}
    alert_rule_test:
      - {alertname: DdbnodeDatabaseDown, eval_time: 10m10s}
      - alertname: DdbnodeDatabaseDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The node's database is down, hangs, or has a full disk."
              description: "See Troubleshooting.md#the-database-does-not-start and #a-disk-is-full."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_database_crashes_total{job="ddbnode",instance="a"}', values: 0+0x120 1+1x60}
    alert_rule_test:
      - {alertname: DdbnodeDatabaseCrashed, eval_time: 10m}
      - alertname: DdbnodeDatabaseCrashed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The node's database crashed; see mariadb.log in its data directory."
              description: "See Troubleshooting.md#the-database-does-not-start and #a-disk-is-full."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_replication_lag_seconds{job="ddbnode",instance="a"}', values: 9+0x120 11+0x60}
    alert_rule_test:
      - {alertname: DdbnodeReplicationLag, eval_time: 10m10s}
      - alertname: DdbnodeReplicationLag
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The slave is more than 10 s behind its master."
              description: "See Troubleshooting.md#a-slave-falls-behind."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_serving{job="ddbnode",instance="a"}', values: 1+0x181}
      - {series: 'ddbnode_role{job="ddbnode",instance="a",role="slave"}', values: 1+0x181}
      - {series: 'ddbnode_replication_lag_seconds{job="ddbnode",instance="a"}', values: 0+0x120 stale}
      - {series: 'ddbnode_serving{job="ddbnode",instance="b"}', values: 1+0x181}
      - {series: 'ddbnode_role{job="ddbnode",instance="b",role="slave"}', values: 0+0x181}
    alert_rule_test:
      - {alertname: DdbnodeNeverCaughtUp, eval_time: 10m10s}
      - alertname: DdbnodeNeverCaughtUp
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The slave serves reads but has not caught up since it started, so its lag is unknown."
              description: "See Troubleshooting.md#a-slave-falls-behind."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_serving{job="ddbnode",instance="a"}', values: 1+0x120 0+0x60}
      - {series: 'ddbnode_serving{job="ddbnode",instance="b"}', values: 0+0x181}
      - {series: 'ddbnode_snapshot_in_progress{job="ddbnode",instance="b"}', values: 1+0x181}
    alert_rule_test:
      - {alertname: DdbnodeNotServing, eval_time: 10m10s}
      - alertname: DdbnodeNotServing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations: {summary: "The node is running but serves no clients; health in .status gives the reason."}
  - interval: 5s
    input_series:
      - {series: 'ddbnode_apply_failed{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeApplyFailed, eval_time: 10m10s}
      - alertname: DdbnodeApplyFailed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: critical}
            exp_annotations:
              summary: "The slave's database cannot apply a transaction; applier in .status shows the error."
              description: "See Troubleshooting.md#apply-failed."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_data_differs{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeDataDiffers, eval_time: 10m}
      - alertname: DdbnodeDataDiffers
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, severity: critical}
            exp_annotations:
              summary: "A comparison found nodes that differ; health in .status names the objects."
              description: "See Troubleshooting.md#nodes-differ."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_verify_incomplete{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeVerifyIncomplete, eval_time: 10m}
      - alertname: DdbnodeVerifyIncomplete
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, severity: warning}
            exp_annotations:
              summary: "The last verification could not compare every table on every node."
              description: "Run ddbnode verify, which names what it cannot compare."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_verify_overdue{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeVerifyOverdue, eval_time: 10m}
      - alertname: DdbnodeVerifyOverdue
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, severity: warning}
            exp_annotations:
              summary: "The scheduled verification has not finished in time."
              description: "If the schedule is too slow for the data, raise verify.loadPercent."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_writes_cut_off{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeWritesCutOff, eval_time: 10m}
      - alertname: DdbnodeWritesCutOff
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, severity: critical}
            exp_annotations:
              summary: "Acknowledged writes were cut off; recover them, then run ddbnode acknowledge."
              description: "See Troubleshooting.md#acknowledged-writes-were-cut-off."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_snapshot_in_progress{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeRebuilding, eval_time: 10m}
      - alertname: DdbnodeRebuilding
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: info}
            exp_annotations:
              summary: "The node is being rebuilt from a snapshot."
              description: "Investigate if this repeats. See Troubleshooting.md#rebuilding-a-slave."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_failover_paused{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeFailoverPaused, eval_time: 10m}
      - alertname: DdbnodeFailoverPaused
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, severity: info}
            exp_annotations: {summary: "Automatic failover is paused; run ddbnode resume when the maintenance is over."}
  - interval: 5s
    input_series:
      - {series: 'ddbnode_journal_bytes{job="ddbnode",instance="a"}', values: 79+0x120 81+0x60}
      - {series: 'ddbnode_journal_max_bytes{job="ddbnode",instance="a"}', values: 100+0x181}
    alert_rule_test:
      - {alertname: DdbnodeJournalFilling, eval_time: 10m10s}
      - alertname: DdbnodeJournalFilling
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The slave's journal is nearly full; at the limit the slave stops receiving."
              description: "See Troubleshooting.md#a-slave-falls-behind."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_sessions{job="ddbnode",instance="a"}', values: 89+0x120 91+0x60}
      - {series: 'ddbnode_sessions_max{job="ddbnode",instance="a"}', values: 100+0x181}
    alert_rule_test:
      - {alertname: DdbnodeSessionsNearLimit, eval_time: 10m10s}
      - alertname: DdbnodeSessionsNearLimit
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The number of clients is close to limits.connectionsMax."
              description: "See Troubleshooting.md#clients-are-refused."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_pool_waiting{job="ddbnode",instance="a"}', values: 0+0x120 3+0x60}
    alert_rule_test:
      - {alertname: DdbnodePoolExhausted, eval_time: 10m10s}
      - alertname: DdbnodePoolExhausted
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "Statements wait for database connections; .sessions shows which sessions hold them."
              description: "See Troubleshooting.md#clients-are-refused."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_blocking_seconds{job="ddbnode",instance="a"}', values: 0+0x120 5+5x60}
    alert_rule_test:
      - {alertname: DdbnodeBlockingTransaction, eval_time: 10m10s}
      - alertname: DdbnodeBlockingTransaction
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations: {summary: "A transaction has blocked others for more than 20 s; ddbnode top names it."}
  - interval: 5s
    input_series:
      - {series: 'ddbnode_tls_expiry_timestamp_seconds{job="ddbnode",instance="a"}', values: 2700000+0x120 2500000+0x60}
    alert_rule_test:
      - {alertname: DdbnodeCertificateEnding, eval_time: 10m}
      - alertname: DdbnodeCertificateEnding
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The node's TLS certificate expires within 30 days."
              description: "Renew it and reload. See Security.md#tls-for-clients."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_event_command_failures_total{job="ddbnode",instance="a"}', values: 0+0x120 1+1x60}
    alert_rule_test:
      - {alertname: DdbnodeEventCommandFailing, eval_time: 10m}
      - alertname: DdbnodeEventCommandFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations: {summary: "events.command fails; see events.log in the data directory."}
  - interval: 5s
    input_series:
      - {series: 'ddbnode_needs_attention{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeNeedsAttention, eval_time: 10m10s}
      - alertname: DdbnodeNeedsAttention
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: info}
            exp_annotations: {summary: "The health field of .status reports a problem."}
  - interval: 5s
    input_series:
      - {series: 'ddbnode_disk_low{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeDiskLow, eval_time: 10m10s}
      - alertname: DdbnodeDiskLow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The disk of the node's data directory is nearly full."
              description: "See Troubleshooting.md#a-disk-is-full."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_backup_last_restorable_time_seconds{job="ddbnode",instance="a"}', values: 0+5x120 600+0x200}
    alert_rule_test:
      - {alertname: DdbnodeBackupStale, eval_time: 10m}
      - alertname: DdbnodeBackupStale
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The last minutes cannot be restored from the backup repository."
              description: "Correct the cause that ddbnode status names, then run ddbnode backup verify."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_backup_chain_broken{job="ddbnode",instance="a"}', values: 0+0x120 1+0x60}
    alert_rule_test:
      - {alertname: DdbnodeBackupChainBroken, eval_time: 10m}
      - alertname: DdbnodeBackupChainBroken
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "The archive has a gap, and waits for a new base backup."
              description: "Correct the cause that ddbnode status names, then run ddbnode backup verify."
  - interval: 5s
    input_series:
      - {series: 'ddbnode_backup_drill_overdue{job="ddbnode",instance="a"}', values: 0+0x120 1+0x200}
    alert_rule_test:
      - {alertname: DdbnodeRestoreDrillOverdue, eval_time: 10m}
      - alertname: DdbnodeRestoreDrillOverdue
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: ddbnode, instance: a, severity: warning}
            exp_annotations:
              summary: "A restore drill has failed or is overdue."
              description: "Correct the cause that ddbnode status names, then run ddbnode backup verify."
