# Alerts for ddbnode. Each cluster is one job, whose name begins with "ddbnode", scraped every 15 s or more often.
# Its gateways may be in that job, or in another. The pages that a description names are in /usr/share/doc/ddbnode/Docs.
groups:
  - name: ddbnode
    rules:
      # A target is what it has last reported to be. If it has not answered for a day, the name of its job decides.
      - record: ddbnode:gateway:up
        expr: >
          up and on (job, instance) last_over_time(ddbnode_gateway_info[1d])
          or up{job=~"ddbnode.*gateway.*"} unless on (job, instance) last_over_time(ddbnode_info[1d])
      - record: ddbnode:node:up
        expr: up{job=~"ddbnode.*"} unless on (job, instance) ddbnode:gateway:up
      - alert: DdbnodeGatewayDown
        expr: ddbnode:gateway:up == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "The gateway does not answer Prometheus."
          description: "Run ddbnode status on the gateway's machine, which names the cause."
      - alert: DdbnodeGatewayNotReady
        expr: ddbnode_gateway_ready == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The gateway has no master; its /health gives the reason."
          description: "Run ddbnode status on the gateway's machine, which names the cause."
      - alert: DdbnodeNodeDown
        expr: ddbnode:node:up == 0
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: "The node does not answer Prometheus."
          description: "See Troubleshooting.md#a-slave-is-unreachable."
      - alert: DdbnodeNoWrites
        expr: max by (job) (ddbnode_writable or 0 * ddbnode:node:up) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "No node of this cluster accepts writes."
          description: "See Troubleshooting.md#the-master-is-gone."
      - alert: DdbnodeNoRedundancy
        expr: max by (job) (ddbnode_failures_tolerated and ddbnode_failover_automatic == 1) == 0
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: "One more node failure stops writes."
          description: "See Troubleshooting.md#a-slave-is-unreachable."
      - alert: DdbnodeMemberAway
        expr: ddbnode_member_up == 0
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: "The master cannot reach this member."
          description: "See Troubleshooting.md#a-slave-is-unreachable."
      - alert: DdbnodeFailover
        expr: time() - ddbnode_last_failover_timestamp_seconds < 60
        labels: {severity: warning}
        annotations:
          summary: "This node replaced a failed master; /history shows the cause."
          description: "See Troubleshooting.md#an-old-master-rejoins."
      - alert: DdbnodeDatabaseDown
        expr: ddbnode_database_up == 0
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: "The node's database is down, hangs, or has a full disk."
          description: "See Troubleshooting.md#the-database-does-not-start and #a-disk-is-full."
      - alert: DdbnodeDiskLow
        expr: ddbnode_disk_low == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of the node's data directory is nearly full."
          description: "See Troubleshooting.md#a-disk-is-full."
      - alert: DdbnodeBackupStale
        expr: time() - ddbnode_backup_last_restorable_time_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last minutes cannot be restored from the backup repository."
          description: "Correct the cause that ddbnode status names, then run ddbnode backup verify."
      - alert: DdbnodeBackupChainBroken
        expr: ddbnode_backup_chain_broken == 1
        labels: {severity: warning}
        annotations:
          summary: "The archive has a gap, and waits for a new base backup."
          description: "Correct the cause that ddbnode status names, then run ddbnode backup verify."
      - alert: DdbnodeRestoreDrillOverdue
        expr: ddbnode_backup_drill_overdue == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A restore drill has failed or is overdue."
          description: "Correct the cause that ddbnode status names, then run ddbnode backup verify."
      - alert: DdbnodeDatabaseCrashed
        expr: increase(ddbnode_database_crashes_total[1m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The node's database crashed; see mariadb.log in its data directory."
          description: "See Troubleshooting.md#the-database-does-not-start and #a-disk-is-full."
      - alert: DdbnodeReplicationLag
        expr: ddbnode_replication_lag_seconds > 10
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: "The slave is more than 10 s behind its master."
          description: "See Troubleshooting.md#a-slave-falls-behind."
      - alert: DdbnodeNeverCaughtUp
        expr: ddbnode_serving == 1 and on (job, instance) ddbnode_role{role="slave"} == 1 unless on (job, instance) ddbnode_replication_lag_seconds
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "The slave serves reads but has not caught up since it started, so its lag is unknown."
          description: "See Troubleshooting.md#a-slave-falls-behind."
      - alert: DdbnodeNotServing
        expr: ddbnode_serving == 0 unless on (job, instance) ddbnode_snapshot_in_progress == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The node is running but serves no clients; health in .status gives the reason."}
      - alert: DdbnodeApplyFailed
        expr: ddbnode_apply_failed == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "The slave's database cannot apply a transaction; applier in .status shows the error."
          description: "See Troubleshooting.md#apply-failed."
      - alert: DdbnodeDataDiffers
        expr: max by (job) (ddbnode_data_differs) == 1
        labels: {severity: critical}
        annotations:
          summary: "A comparison found nodes that differ; health in .status names the objects."
          description: "See Troubleshooting.md#nodes-differ."
      - alert: DdbnodeVerifyIncomplete
        expr: max by (job) (ddbnode_verify_incomplete) == 1
        labels: {severity: warning}
        annotations:
          summary: "The last verification could not compare every table on every node."
          description: "Run ddbnode verify, which names what it cannot compare."
      - alert: DdbnodeVerifyOverdue
        expr: max by (job) (ddbnode_verify_overdue) == 1
        labels: {severity: warning}
        annotations:
          summary: "The scheduled verification has not finished in time."
          description: "If the schedule is too slow for the data, raise verify.loadPercent."
      - alert: DdbnodeWritesCutOff
        expr: max by (job) (ddbnode_writes_cut_off) == 1
        labels: {severity: critical}
        annotations:
          summary: "Acknowledged writes were cut off; recover them, then run ddbnode acknowledge."
          description: "See Troubleshooting.md#acknowledged-writes-were-cut-off."
      - alert: DdbnodeRebuilding
        expr: ddbnode_snapshot_in_progress == 1
        labels: {severity: info}
        annotations:
          summary: "The node is being rebuilt from a snapshot."
          description: "Investigate if this repeats. See Troubleshooting.md#rebuilding-a-slave."
      - alert: DdbnodeFailoverPaused
        expr: max by (job) (ddbnode_failover_paused) == 1
        labels: {severity: info}
        annotations: {summary: "Automatic failover is paused; run ddbnode resume when the maintenance is over."}
      - alert: DdbnodeJournalFilling
        expr: ddbnode_journal_bytes / ddbnode_journal_max_bytes > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The slave's journal is nearly full; at the limit the slave stops receiving."
          description: "See Troubleshooting.md#a-slave-falls-behind."
      - alert: DdbnodeSessionsNearLimit
        expr: ddbnode_sessions / ddbnode_sessions_max > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The number of clients is close to limits.connectionsMax."
          description: "See Troubleshooting.md#clients-are-refused."
      - alert: DdbnodePoolExhausted
        expr: ddbnode_pool_waiting > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Statements wait for database connections; .sessions shows which sessions hold them."
          description: "See Troubleshooting.md#clients-are-refused."
      - alert: DdbnodeBlockingTransaction
        expr: ddbnode_blocking_seconds > 20
        labels: {severity: warning}
        annotations: {summary: "A transaction has blocked others for more than 20 s; ddbnode top names it."}
      - alert: DdbnodeCertificateEnding
        expr: ddbnode_tls_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The node's TLS certificate expires within 30 days."
          description: "Renew it and reload. See Security.md#tls-for-clients."
      - alert: DdbnodeEventCommandFailing
        expr: increase(ddbnode_event_command_failures_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "events.command fails; see events.log in the data directory."}
      - alert: DdbnodeNeedsAttention
        expr: ddbnode_needs_attention == 1
        for: 3m
        labels: {severity: info}
        annotations: {summary: "The health field of .status reports a problem."}
