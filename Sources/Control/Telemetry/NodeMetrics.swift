import ClusterModel

/// The restorable period and the last drill of a master's backups. A time is 0 until there is one.
package struct BackupTimes: Equatable, Codable, Sendable {
    /// The same facts as a sentence.
    package var summary: String?
    package var firstRestorableMs: Int = 0, lastRestorableMs: Int = 0, lastDrillMs: Int = 0
    package var isChainBroken: Bool = false, isDrillOverdue: Bool = false

    package init() {}
}

/// The last verification of all tables.
package struct VerificationMetrics: Sendable {
    /// The time is 0 until there is one.
    package var lastEndedAtMs: Int = 0
    package var wasIncomplete: Bool = false, isOverdue: Bool = false

    package init() {}
}

/// A snapshot of all values that `/metrics` exports.
package struct NodeMetrics: Sendable {
    package var clusterName = ""
    package var nodeReport = NodeReport()
    package var nodeCounters = NodeCounters()
    package var loopCounters: [(name: String, measures: LoopCounters)] = []
    /// On a master, whether each member was heard from recently.
    package var memberReachability: [(id: String, isUp: Bool)] = []
    package var appliedSequence = 0
    package var clientsMax = 0
    package var poolUsage = (inUse: 0, idle: 0, waiting: 0, most: 0)
    package var journalUsage: (bytes: Int, files: Int, bytesMax: Int)?
    package var diskUsage: (freeBytes: Int, sizeBytes: Int, isLow: Bool)?
    package var backupTimes: BackupTimes?
    package var databaseCrashCount = 0
    package var hasDataDifferences = false
    package var verification: VerificationMetrics?
    package var blockingMs: Int = 0
    package var hasCutOffWrites: Bool = false
    package var startedAtUnixMs = 0
    package var certificateExpiryUnixMs: Int?

    package init() {}

    package var prometheusText: String {
        var out = PrometheusWriter()
        writeNodeMetrics(&out)
        writeReplicationMetrics(&out)
        writeFailoverMetrics(&out)
        writeClientMetrics(&out)
        return out.text
    }

    private func label(_ name: String, _ value: String) -> String { PrometheusWriter.formatLabel(name, value) }

    private func writeNodeMetrics(_ out: inout PrometheusWriter) {
        let identity = [
            label("cluster", clusterName), label("node", "\(nodeReport.id)"), label("version", DDBVersion.text),
        ]
        out.writeGauges("info", "The node's identity; always 1.", [(identity.joined(separator: ","), 1)])
        out.writeGauges(
            "role",
            "1 for the node's current role.",
            ReportedRole.allCases.map { (label("role", $0.rawValue), $0 == nodeReport.role ? 1 : 0) }
        )
        out.writeGauge("start_time", "The Unix time of the node's start.", milliseconds: startedAtUnixMs)
        out.writeBooleanGauge("serving", "Whether the node serves reads.", nodeReport.isServing)
        out.writeBooleanGauge("writable", "Whether the node is master and accepts writes.", nodeReport.acceptsWrites)
        out.writeBooleanGauge(
            "database_up",
            "Whether the database responds and has disk space.",
            nodeReport.isWitness ? nil : nodeReport.isDatabaseHealthy
        )
        out.writeCounters("database_crashes", "Crashes of the private database.", [("", databaseCrashCount)])
        out.writeGauge(
            "backup_first_restorable_time",
            "The Unix time of the earliest restorable moment.",
            milliseconds: backupTimes?.firstRestorableMs
        )
        out.writeGauge(
            "backup_last_restorable_time",
            "The Unix time of the latest restorable moment.",
            milliseconds: backupTimes?.lastRestorableMs
        )
        out.writeGauge(
            "backup_last_drill_time",
            "The Unix time of the last successful restore drill.",
            milliseconds: backupTimes?.lastDrillMs
        )
        out.writeBooleanGauge(
            "backup_chain_broken",
            "Whether the archive waits for a base backup after a gap.",
            backupTimes?.isChainBroken
        )
        out.writeBooleanGauge(
            "backup_drill_overdue",
            "Whether a restore drill has failed or is overdue.",
            backupTimes?.isDrillOverdue
        )
        out.writeGauge("disk_free_bytes", "Free space on the disk of the data directory.", diskUsage?.freeBytes)
        out.writeGauge("disk_size_bytes", "The size of the data directory's disk.", diskUsage?.sizeBytes)
        out.writeBooleanGauge("disk_low", "Whether the free space is below limits.diskFreeBytesMin.", diskUsage?.isLow)
        out.writeBooleanGauge(
            "needs_attention",
            "Whether health in .status reports a problem besides the node's state.",
            !nodeReport.healthProblems.isEmpty
        )
        out.writeBooleanGauge("data_differs", "Whether a comparison found nodes that differ.", hasDataDifferences)
        out.writeGauge(
            "verify_last_time",
            "The Unix time at which the last full verification ended, or 0.",
            milliseconds: verification?.lastEndedAtMs
        )
        out.writeBooleanGauge(
            "verify_incomplete",
            "Whether the last full verification left a node or table uncompared.",
            verification?.wasIncomplete
        )
        out.writeBooleanGauge(
            "verify_overdue",
            "Whether the scheduled verification is a whole interval late.",
            verification?.isOverdue
        )
        out.writeBooleanGauge(
            "writes_cut_off",
            "Whether acknowledged writes were cut off here, until an operator acknowledges it.",
            hasCutOffWrites
        )
        out.writeGauge(
            "tls_expiry_timestamp",
            "The Unix time at which the node's TLS certificate expires.",
            milliseconds: certificateExpiryUnixMs
        )
        out.writeHistograms(
            "loop_delay",
            "The lateness of an event loop's timer, sampled once a second.",
            loopCounters.map { (label("loop", $0.name), $0.measures.timerDelays) }
        )
        out.writeCounters(
            "event_command_failures",
            "Events for which events.command failed, or was not run.",
            [("", nodeCounters.eventCommandFailures)]
        )
    }

    private func writeReplicationMetrics(_ out: inout PrometheusWriter) {
        out.writeGauge(
            "applied_sequence",
            "The sequence number of the last applied transaction.",
            nodeReport.isServing && !nodeReport.isWitness ? appliedSequence : nil
        )
        out.writeBooleanGauge(
            "master_heard",
            "Whether a slave or witness is in contact with its master.",
            nodeReport.isMaster ? nil : nodeReport.isInContactWithMaster
        )
        out.writeBooleanGauge(
            "apply_failed",
            "Whether the database failed to apply a transaction.",
            nodeReport.state == .applyFailed
        )
        out.writeGauge("replication_lag", "How far a slave is behind its master.", milliseconds: nodeReport.lagMs)
        out.writeGauge(
            "replication_lag_bytes",
            "How much of the log a slave has not applied, estimated.",
            nodeReport.lagBytes
        )
        out.writeHistograms(
            "replication_lag_observed",
            "A slave's lag, every two seconds.",
            [("", nodeCounters.replicationLags)]
        )
        out.writeHistograms(
            "commit_wait",
            "The time that a commit group waits for a quorum after reaching the master's disk.",
            [("", nodeCounters.quorumWaitTimes)]
        )
        out.writeHistograms(
            "journal_sync",
            "The fsync latency of a slave's journal.",
            [("", nodeCounters.journalSyncTimes)]
        )
        out.writeGauge("journal_bytes", "The size of a slave's journal.", journalUsage?.bytes)
        out.writeGauge("journal_max_bytes", "The size at which a slave stops receiving.", journalUsage?.bytesMax)
        out.writeGauge("journal_files", "The number of files in a slave's journal.", journalUsage?.files)
        out.writeBooleanGauge(
            "snapshot_in_progress",
            "Whether the node is receiving a snapshot.",
            nodeReport.state == .takingSnapshot
        )
        let snapshots = [
            (label("direction", "taken"), nodeCounters.snapshotReceiveTimes),
            (label("direction", "given"), nodeCounters.snapshotSendTimes),
        ]
        out.writeHistograms(
            "snapshot_duration",
            "The duration of snapshots by mariadb-backup or mariadb-dump.",
            snapshots
        )
        out.writeCounters("snapshot_failures", "Snapshots that failed.", [("", nodeCounters.failedSnapshotCount)])
    }

    private func writeFailoverMetrics(_ out: inout PrometheusWriter) {
        out.writeGauge("epoch", "The current epoch, which increases with every election.", nodeReport.epoch)
        out.writeGauges(
            "member_up",
            "On the master: whether the member is reachable.",
            memberReachability.map { (label("member", $0.id), $0.isUp ? 1 : 0) }
        )
        out.writeGauge(
            "failures_tolerated",
            "On the master: how many more nodes may fail without writes stopping.",
            nodeReport.failuresTolerated
        )
        out.writeGauge(
            "failover_estimate",
            "On the master: how long a failover would take now.",
            milliseconds: nodeReport.failoverEstimateMs
        )
        out.writeGauge(
            "blocking",
            "On the master: how long one session has blocked others, or 0 below five seconds.",
            milliseconds: blockingMs
        )
        out.writeGauge(
            "write_quota",
            "On the master: the commits per second that flow control allows, or 0 for no limit.",
            nodeReport.writeQuota
        )
        out.writeCounter(
            "writes_throttled",
            "The time for which flow control has limited writes.",
            milliseconds: nodeCounters.throttledMs
        )
        out.writeCounters(
            "blocking_readers_ended",
            "Readers that were ended because they blocked replication.",
            [("", nodeCounters.endedReaderCount)]
        )
        out.writeCounters(
            "temporary_indexes",
            "Indexes that were built to apply a bulk change of a table without a key.",
            [("", nodeCounters.temporaryIndexCount)]
        )
        out.writeBooleanGauge("failover_automatic", "Whether failover is automatic.", nodeReport.hasAutomaticFailover)
        out.writeBooleanGauge(
            "failover_paused",
            "Whether an operator has paused failover.",
            nodeReport.isFailoverPaused
        )
        out.writeCounters("failovers", "Failovers to this node.", [("", nodeCounters.failoverOutages.count)])
        out.writeGauge(
            "last_failover_timestamp",
            "The Unix time of the last failover to this node, or 0.",
            milliseconds: nodeCounters.lastFailoverUnixMs ?? 0
        )
        let changes = [
            (label("kind", "failover"), nodeCounters.failoverOutages),
            (label("kind", "switchover"), nodeCounters.switchoverOutages),
        ]
        out.writeHistograms("master_change", "Write outages that ended with this node as master.", changes)
        out.writeCounters(
            "transactions_taken_back",
            "Transactions truncated from the log because the new master lacked them.",
            [("", nodeCounters.truncatedTransactions)]
        )
    }

    private func writeClientMetrics(_ out: inout PrometheusWriter) {
        out.writeSessionMetrics(
            loopCounters.map(\.measures),
            clientCount: nodeReport.clientCount,
            clientsMax: clientsMax
        )
        out.writeGauge(
            "gateways",
            "On the master: the gateways that it has admitted.",
            nodeReport.isMaster ? nodeReport.gateways.count : nil
        )
        out.writeGauges(
            "pool_connections",
            "Database connections for clients.",
            [(label("state", "in_use"), poolUsage.inUse), (label("state", "idle"), poolUsage.idle)]
        )
        out.writeGauge("pool_connections_max", "The limit on database connections for clients.", poolUsage.most)
        out.writeGauge("pool_waiting", "Statements waiting for a database connection.", poolUsage.waiting)
    }
}
