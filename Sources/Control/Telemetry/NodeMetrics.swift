import ClusterModel

/// A snapshot of all values that `/metrics` exports.
package struct NodeMetrics: Sendable {
    package var cluster = ""
    package var node = NodeReport()
    package var measures = NodeCounters()
    package var loops: [(name: String, measures: LoopCounters)] = []
    /// On a master, whether each member was heard from recently.
    package var members: [(id: String, isUp: Bool)] = []
    package var sequence = 0
    package var clientsMax = 0
    package var pool = (inUse: 0, idle: 0, waiting: 0, most: 0)
    package var journal: (bytes: Int, files: Int, bytesMax: Int)?
    package var disk: (freeBytes: Int, sizeBytes: Int, isLow: Bool)?
    package var crashes = 0
    package var differs = false
    package var startedMs = 0
    package var certificateEndsMs: Int?

    package init() {}

    package var text: String {
        var out = Exposition()
        writeNodeMetrics(&out)
        writeReplicationMetrics(&out)
        writeFailoverMetrics(&out)
        writeClientMetrics(&out)
        return out.text
    }

    private func label(_ name: String, _ value: String) -> String { Exposition.label(name, value) }

    private func writeNodeMetrics(_ out: inout Exposition) {
        let identity = [label("cluster", cluster), label("node", "\(node.id)"), label("version", DDBVersion.text)]
        out.gauges("info", "The node's identity; always 1.", [(identity.joined(separator: ","), 1)])
        out.gauges(
            "role", "1 for the node's current role.", ReportedRole.allCases.map { (label("role", $0.rawValue), $0 == node.role ? 1 : 0) })
        out.gauge("start_time", "The Unix time of the node's start.", milliseconds: startedMs)
        out.flag("serving", "Whether the node serves reads.", node.isServing)
        out.flag("writable", "Whether the node is master and accepts writes.", node.takesWrites)
        out.flag("database_up", "Whether the database responds and has disk space.", node.isWitness ? nil : node.isDatabaseWell)
        out.counters("database_crashes", "Crashes of the private database.", [("", crashes)])
        out.gauge("disk_free_bytes", "Free space on the disk of the data directory.", disk?.freeBytes)
        out.gauge("disk_size_bytes", "The size of the data directory's disk.", disk?.sizeBytes)
        out.flag("disk_low", "Whether the free space is below limits.diskFreeBytesMin.", disk?.isLow)
        out.flag("needs_attention", "Whether health in .status reports a problem besides the node's state.", !node.troubles.isEmpty)
        out.flag("data_differs", "Whether .verify found nodes that differ.", differs)
        out.gauge("tls_expiry_timestamp", "The Unix time at which the node's TLS certificate expires.", milliseconds: certificateEndsMs)
        out.histograms(
            "loop_delay", "The lateness of an event loop's timer, sampled once a second.", loops.map { (label("loop", $0.name), $0.measures.delays) })
        out.counters("event_command_failures", "Events for which events.command failed, or was not run.", [("", measures.commandsFailed)])
    }

    private func writeReplicationMetrics(_ out: inout Exposition) {
        out.gauge("applied_sequence", "The sequence number of the last applied transaction.", node.isServing && !node.isWitness ? sequence : nil)
        out.flag("master_heard", "Whether a slave or witness is in contact with its master.", node.isMaster ? nil : node.hearsMaster)
        out.flag("apply_failed", "Whether the database failed to apply a transaction.", node.state == .applyFailed)
        out.gauge("replication_lag", "How far a slave is behind its master.", milliseconds: node.lagMs)
        out.gauge("replication_lag_bytes", "How much of the log a slave has not applied, estimated.", node.lagBytes)
        out.histograms("replication_lag_observed", "A slave's lag, every two seconds.", [("", measures.lags)])
        out.histograms(
            "commit_wait", "The time that a commit group waits for a quorum after reaching the master's disk.", [("", measures.commitWaits)])
        out.histograms("journal_sync", "The fsync latency of a slave's journal.", [("", measures.syncs)])
        out.gauge("journal_bytes", "The size of a slave's journal.", journal?.bytes)
        out.gauge("journal_max_bytes", "The size at which a slave stops receiving.", journal?.bytesMax)
        out.gauge("journal_files", "The number of files in a slave's journal.", journal?.files)
        out.flag("snapshot_in_progress", "Whether the node is receiving a snapshot.", node.state == .takingSnapshot)
        let snapshots = [(label("direction", "taken"), measures.snapshotsTaken), (label("direction", "given"), measures.snapshotsGiven)]
        out.histograms("snapshot_duration", "The duration of snapshots by mariadb-backup or mariadb-dump.", snapshots)
        out.counters("snapshot_failures", "Snapshots that failed.", [("", measures.snapshotsFailed)])
    }

    private func writeFailoverMetrics(_ out: inout Exposition) {
        out.gauge("epoch", "The current epoch, which increases with every election.", node.epoch)
        out.gauges("member_up", "On the master: whether the member is reachable.", members.map { (label("member", $0.id), $0.isUp ? 1 : 0) })
        out.gauge("failures_tolerated", "On the master: how many more nodes may fail without writes stopping.", node.tolerated)
        out.flag("failover_automatic", "Whether failover is automatic.", node.failsOver)
        out.flag("failover_paused", "Whether an operator has paused failover.", node.isPaused)
        out.counters("failovers", "Failovers to this node.", [("", measures.failovers.count)])
        out.gauge("last_failover_timestamp", "The Unix time of the last failover to this node, or 0.", milliseconds: measures.lastFailoverMs ?? 0)
        let changes = [(label("kind", "failover"), measures.failovers), (label("kind", "switchover"), measures.switchovers)]
        out.histograms("master_change", "Write outages that ended with this node as master.", changes)
        out.counters("transactions_taken_back", "Transactions truncated from the log because the new master lacked them.", [("", measures.takenBack)])
    }

    private func writeClientMetrics(_ out: inout Exposition) {
        let all = loops.reduce(into: LoopCounters()) { $0.add($1.measures) }
        let groups = StatementGroup.allCases.map { (label("class", $0.word), all.statements[$0.rawValue]) }
        out.histograms("statement_duration", "The latency of clients' statements, until the end of the reply.", groups.map { ($0, $1.durations) })
        out.counters("statement_errors", "Statements that failed or were refused.", groups.map { ($0, $1.errors) })
        out.counters("statement_rows", "Rows returned or changed by statements.", groups.map { ($0, $1.rows) })
        out.counters("statements_forwarded", "Statements forwarded to the master.", groups.map { ($0, $1.forwarded) })
        out.counters("slow_statements", "Statements that took log.slowMs or longer.", [("", all.slow)])
        out.gauge("sessions", "Connected clients.", node.clients)
        out.gauge("sessions_max", "The limit on connected clients.", clientsMax)
        out.gauges(
            "pool_connections", "Database connections for clients.", [(label("state", "in_use"), pool.inUse), (label("state", "idle"), pool.idle)])
        out.gauge("pool_connections_max", "The limit on database connections for clients.", pool.most)
        out.gauge("pool_waiting", "Statements waiting for a database connection.", pool.waiting)
    }
}
