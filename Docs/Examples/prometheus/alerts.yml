# Alerts for ddbnode. Each cluster is one job, whose name begins with "ddbnode", scraped every 15 s or more often.
groups:
  - name: ddbnode
    rules:
      - alert: DdbnodeNodeDown
        expr: up{job=~"ddbnode.*"} == 0
        for: 10s
        labels: {severity: warning}
        annotations: {summary: "The node does not answer Prometheus."}
      - alert: DdbnodeNoWrites
        expr: max by (job) (ddbnode_writable or 0 * up{job=~"ddbnode.*"}) == 0
        for: 10s
        labels: {severity: critical}
        annotations: {summary: "No node of this cluster takes writes."}
      - alert: DdbnodeNoRedundancy
        expr: max by (job) (ddbnode_failures_tolerated and ddbnode_failover_automatic == 1) == 0
        for: 10s
        labels: {severity: warning}
        annotations: {summary: "One more failure and writes stop."}
      - alert: DdbnodeMemberAway
        expr: ddbnode_member_up == 0
        for: 10s
        labels: {severity: warning}
        annotations: {summary: "The master hears nothing of this member."}
      - alert: DdbnodeFailover
        expr: time() - ddbnode_last_failover_timestamp_seconds < 60
        labels: {severity: warning}
        annotations: {summary: "This node took over from a master that failed; /history tells why."}
      - alert: DdbnodeDatabaseDown
        expr: ddbnode_database_up == 0
        for: 10s
        labels: {severity: warning}
        annotations: {summary: "The node's database is down, hangs, or has a full disk."}
      - alert: DdbnodeDiskLow
        expr: ddbnode_disk_low == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The disk of the node's data directory is nearly full."}
      - alert: DdbnodeDatabaseCrashed
        expr: increase(ddbnode_database_crashes_total[1m]) > 0
        labels: {severity: warning}
        annotations: {summary: "The node's database died; see mariadb.log in its data folder."}
      - alert: DdbnodeReplicationLag
        expr: ddbnode_replication_lag_seconds > 10
        for: 10s
        labels: {severity: warning}
        annotations: {summary: "The slave is more than 10 s behind its master."}
      - alert: DdbnodeNeverCaughtUp
        expr: ddbnode_serving == 1 and on (job, instance) ddbnode_role{role="slave"} == 1 unless on (job, instance) ddbnode_replication_lag_seconds
        for: 30s
        labels: {severity: warning}
        annotations: {summary: "The slave answers reads, and has not caught up since its start: its lag is not known."}
      - alert: DdbnodeNotServing
        expr: ddbnode_serving == 0 unless on (job, instance) ddbnode_snapshot_in_progress == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The node runs, and serves no clients; the last row of .status tells why."}
      - alert: DdbnodeApplyFailed
        expr: ddbnode_apply_failed == 1
        for: 10s
        labels: {severity: critical}
        annotations: {summary: "The slave's database can't apply a transaction; .status tells which."}
      - alert: DdbnodeDataDiffers
        expr: max by (job) (ddbnode_data_differs) == 1
        labels: {severity: critical}
        annotations: {summary: "A verification found nodes that differ; .status tells where."}
      - alert: DdbnodeRebuilding
        expr: ddbnode_snapshot_in_progress == 1
        labels: {severity: info}
        annotations: {summary: "The node is being built from a snapshot."}
      - alert: DdbnodeFailoverPaused
        expr: max by (job) (ddbnode_failover_paused) == 1
        labels: {severity: info}
        annotations: {summary: "Automatic failover is paused; .resume ends that."}
      - alert: DdbnodeJournalFilling
        expr: ddbnode_journal_bytes / ddbnode_journal_max_bytes > 0.8
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The slave's journal is nearly full; then it stops receiving."}
      - alert: DdbnodeSessionsNearLimit
        expr: ddbnode_sessions / ddbnode_sessions_max > 0.9
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Clients will soon be turned away (limits.connectionsMax)."}
      - alert: DdbnodePoolExhausted
        expr: ddbnode_pool_waiting > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Statements wait for database connections; .sessions tells who holds them."}
      - alert: DdbnodeCertificateEnding
        expr: ddbnode_tls_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations: {summary: "The certificate that clients see ends within 30 days."}
      - alert: DdbnodeEventCommandFailing
        expr: increase(ddbnode_event_command_failures_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "events.command fails; see events.log in the data folder."}
      - alert: DdbnodeNeedsAttention
        expr: ddbnode_needs_attention == 1
        for: 3m
        labels: {severity: info}
        annotations: {summary: "The last row of .status names something to look at."}
