import ClusterModel

/// All that `/metrics` tells, of one moment.
package struct NodeMetrics: Sendable {
    package var cluster = ""
    package var node = NodeReport()
    package var measures = NodeCounters()
    package var loops: [(name: String, measures: LoopCounters)] = []
    /// A master's: whether it has heard each member lately.
    package var members: [(id: String, isUp: Bool)] = []
    package var sequence = 0
    package var clientsMax = 0
    package var pool = (inUse: 0, idle: 0, waiting: 0, most: 0)
    package var journal: (bytes: Int, files: Int, bytesMax: Int)?
    package var disk: (freeBytes: Int, sizeBytes: Int, isLow: Bool)?
    package var crashes = 0
    package var differs = false
    /// Milliseconds since 1970.
    package var startedMs = 0
    package var certificateEndsMs: Int?

    package init() {}

    /// In Prometheus' text format.
    package var text: String {
        var out = Exposition()
        tellNode(&out)
        tellReplication(&out)
        tellChanges(&out)
        tellClients(&out)
        return out.text
    }

    private func label(_ name: String, _ value: String) -> String { Exposition.label(name, value) }

    private func tellNode(_ out: inout Exposition) {
        let identity = [label("cluster", cluster), label("node", "\(node.id)"), label("version", DDBVersion.text)]
        out.gauges("info", "Which node this is; always 1.", [(identity.joined(separator: ","), 1)])
        out.gauges(
            "role", "1 for the role that it has.", ReportedRole.allCases.map { (label("role", $0.rawValue), $0 == node.role ? 1 : 0) })
        out.gauge("start_time", "When it was started, since 1970.", milliseconds: startedMs)
        out.flag("serving", "Whether it answers reads.", node.isServing)
        out.flag("writable", "Whether it is master and takes writes.", node.takesWrites)
        out.flag("database_up", "Whether its database answers and has room.", node.isWitness ? nil : node.isDatabaseWell)
        out.counters("database_crashes", "How often its private database has died.", [("", crashes)])
        out.gauge("disk_free_bytes", "Free space on the disk of its data directory.", disk?.freeBytes)
        out.gauge("disk_size_bytes", "The size of that disk.", disk?.sizeBytes)
        out.flag("disk_low", "Whether the free space is below limits.diskFreeBytesMin.", disk?.isLow)
        out.flag("needs_attention", "Whether health in .status names a trouble besides its state.", !node.troubles.isEmpty)
        out.flag("data_differs", "Whether .verify found nodes that differ.", differs)
        out.gauge("tls_expiry_timestamp", "When the certificate that clients see ends, since 1970.", milliseconds: certificateEndsMs)
        out.histograms(
            "loop_delay", "How late an event loop's timer came, once a second.", loops.map { (label("loop", $0.name), $0.measures.delays) })
        out.counters("event_command_failures", "Events for which events.command failed, or was not run.", [("", measures.commandsFailed)])
    }

    private func tellReplication(_ out: inout Exposition) {
        out.gauge("applied_sequence", "The number of the last transaction that can be read here.", node.isServing && !node.isWitness ? sequence : nil)
        out.flag("master_heard", "Whether a slave or witness hears its master.", node.isMaster ? nil : node.hearsMaster)
        out.flag("apply_failed", "Whether its database can't apply a transaction.", node.state == .applyFailed)
        out.gauge("replication_lag", "How far a slave is behind its master.", milliseconds: node.lagMs)
        out.gauge("replication_lag_bytes", "How much of the log a slave has not applied, estimated.", node.lagBytes)
        out.histograms("replication_lag_observed", "A slave's lag, every two seconds.", [("", measures.lags)])
        out.histograms("commit_wait", "From a group of commits on the master's disk until enough nodes have it.", [("", measures.commitWaits)])
        out.histograms("journal_sync", "Syncs of a slave's journal.", [("", measures.syncs)])
        out.gauge("journal_bytes", "The size of a slave's journal.", journal?.bytes)
        out.gauge("journal_max_bytes", "The size at which a slave stops receiving.", journal?.bytesMax)
        out.gauge("journal_files", "The files of a slave's journal.", journal?.files)
        out.flag("snapshot_in_progress", "Whether it is being built from a snapshot.", node.state == .takingSnapshot)
        let snapshots = [(label("direction", "taken"), measures.snapshotsTaken), (label("direction", "given"), measures.snapshotsGiven)]
        out.histograms("snapshot_duration", "Whole copies of a database, by mariadb-backup or mariadb-dump.", snapshots)
        out.counters("snapshot_failures", "Copies that broke off.", [("", measures.snapshotsFailed)])
    }

    private func tellChanges(_ out: inout Exposition) {
        out.gauge("epoch", "Grows with every election.", node.epoch)
        out.gauges("member_up", "On the master: whether it hears that member.", members.map { (label("member", $0.id), $0.isUp ? 1 : 0) })
        out.gauge("failures_tolerated", "On the master: how many more nodes may fail without writes stopping.", node.tolerated)
        out.flag("failover_automatic", "Whether the nodes choose a new master by themselves.", node.failsOver)
        out.flag("failover_paused", "Whether an operator has paused that.", node.isPaused)
        out.counters("failovers", "How often it took over from a master that failed.", [("", measures.failovers.count)])
        out.gauge("last_failover_timestamp", "When it did so last, since 1970; 0: never.", milliseconds: measures.lastFailoverMs ?? 0)
        let changes = [(label("kind", "failover"), measures.failovers), (label("kind", "switchover"), measures.switchovers)]
        out.histograms("master_change", "Times without writes that ended with this node as master.", changes)
        out.counters("transactions_taken_back", "Transactions cut from its log since the new master did not have them.", [("", measures.takenBack)])
    }

    private func tellClients(_ out: inout Exposition) {
        let all = loops.reduce(into: LoopCounters()) { $0.add($1.measures) }
        let groups = StatementGroup.allCases.map { (label("class", $0.word), all.statements[$0.rawValue]) }
        out.histograms("statement_duration", "Statements of this node's clients, until their reply's end.", groups.map { ($0, $1.durations) })
        out.counters("statement_errors", "Those that failed or were refused.", groups.map { ($0, $1.errors) })
        out.counters("statement_rows", "Rows that they gave back or changed.", groups.map { ($0, $1.rows) })
        out.counters("statements_forwarded", "Those that the master ran for this node.", groups.map { ($0, $1.forwarded) })
        out.counters("slow_statements", "Those that took log.slowMs or longer.", [("", all.slow)])
        out.gauge("sessions", "Clients that are connected.", node.clients)
        out.gauge("sessions_max", "Clients that may be.", clientsMax)
        out.gauges(
            "pool_connections", "Database connections for clients.", [(label("state", "in_use"), pool.inUse), (label("state", "idle"), pool.idle)])
        out.gauge("pool_connections_max", "How many there may be.", pool.most)
        out.gauge("pool_waiting", "Statements that wait for one.", pool.waiting)
    }
}
