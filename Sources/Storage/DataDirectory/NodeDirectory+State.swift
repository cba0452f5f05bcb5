package import ClusterModel
package import Consensus

extension NodeDirectory {
    /// The node state that persists across restarts.
    package struct State {
        /// Generated once, when the data directory is created.
        package var uuid: String
        /// Nil until the master assigns one.
        package var id: NodeID?
        /// The initially configured role. The cluster determines the current role.
        package var role: NodeKind
        package var clusterName: String
        /// The persistent election state: the epoch and the vote.
        package var hardState = HardState.initial
        /// Whether the node is master or last ran as one, so that its database may hold transactions that no other node
        /// has.
        package var wasMaster = false
        /// Whether other nodes may have received this database's writes before they were durable here.
        package var sentUnsyncedWrites = false
        /// Whether this node's member list disabled elections while other nodes may still elect under the previous
        /// list.
        package var othersMayElect = false
        /// The end of this node's writes as master. The database may not start until it is known whether the cluster's
        /// log contains them.
        package var inDoubtWritesEnd: Position?
        /// The kernel's boot ID when the database last ran.
        var bootID: String?
        /// A crash may have left the DDL statement after this position applied but unrecorded.
        package var inDoubtDDLAfter: Position?
        /// The XA transactions about which the database may differ from the log, until a snapshot replaces it.
        package var inDoubtXIDs: String?
        /// Whether the journal has a `JournalMark` file with its acknowledged position.
        package var hasJournalMark = false
        package var hasMemberList = false
        /// Whether the database's binlog lacks transactions that it has applied as a slave.
        package var hasPartialBinlog = false
        /// Whether the node was removed from its cluster.
        package var isRemoved = false
        /// Whether the node gave way after a split. It neither votes nor campaigns until it has caught up with a
        /// master.
        package var yieldedToRival = false
        /// The last forced promotion whose side this node has left.
        package var undonePromotion: WriterID?
        /// On the side of a forced promotion, a position up to which no client has written there.
        package var unwrittenThrough: Position?
        package var cutOffWrites: CutOffWrites?
        package var sentLimits: SentLimits = SentLimits()
        /// Whether this data directory has run at the same time as the one that it was copied from.
        package var isCopy: Bool = false
        /// The master for which an operator has paused failover. No other node campaigns unless it is asked to.
        package var failoverPausedFor: NodeID?
        /// On a witness, the nodes that it may vote for.
        package var inSyncRecord: InSyncRecord?
        /// The position before the last transaction that this node, or a slave of it, could not apply or has skipped
        /// after that. A restore from a base backup up to there may stop too.
        package var stoppedAfter: Position?
    }
}

/// An invalid line in the node state.
package struct NodeStateFault: Error, CustomStringConvertible {
    package let line: Substring

    package var description: String {
        line.isEmpty ? "a required key is missing" : "\"\(line.prefix(80))\" is not a valid line"
    }
}

/// The text format: one `key=value` line for each value that is set. Unknown keys from later versions are ignored.
extension NodeDirectory.State {
    package var text: String {
        let known = [
            id.map { "id=\($0)" }, bootID.map { "boot=\($0)" }, inDoubtDDLAfter.map { "doubt=\($0)" },
            "epoch=\(hardState.epoch)", hardState.votedFor.map { "vote=\($0)" }, wasMaster ? "wrote=yes" : nil,
            sentUnsyncedWrites ? "ahead=yes" : nil, othersMayElect ? "elects=yes" : nil, inDoubtXIDs.map { "xa=\($0)" },
            inDoubtWritesEnd.map { "unsettled=\($0)" }, hasJournalMark ? "mark=yes" : nil,
            hasMemberList ? "listed=yes" : nil, isRemoved ? "removed=yes" : nil, hasPartialBinlog ? "partial=yes" : nil,
            yieldedToRival ? "gaveway=yes" : nil, inSyncRecord.map { "insync=\($0.text)" },
            failoverPausedFor.map { "paused=\($0)" }, stoppedAfter.map { "stopped=\($0)" },
        ]
        let afterSplit: [String?] = [
            undonePromotion.map { "undone=\($0.serverID)" }, unwrittenThrough.map { "unwritten=\($0)" },
            cutOffWrites.map { "cutoff=\($0.text)" }, sentLimits == SentLimits() ? nil : "sent=\(sentLimits.text)",
            isCopy ? "copy=yes" : nil,
        ]
        return
            (["uuid=\(uuid)", "role=\(role.rawValue)", "cluster=\(clusterName)"]
            + (known + afterSplit).compactMap { $0 }).map { $0 + "\n" }
            .joined()
    }

    /// An unparsable value is an error and is never treated as absent.
    package init(_ text: String) throws(NodeStateFault) {
        var lines: [Substring: Substring] = [:]
        for line in text.split(separator: "\n") {
            guard let equals = line.firstIndex(of: "="),
                lines.updateValue(line[line.index(after: equals)...], forKey: line[..<equals]) == nil
            else {
                throw NodeStateFault(line: line)
            }
        }
        func value<Value>(_ key: Substring, _ read: (Substring) -> Value?) throws(NodeStateFault) -> Value? {
            guard let text = lines[key] else { return nil }
            guard let value = read(text) else { throw NodeStateFault(line: "\(key)=\(text)") }
            return value
        }
        func flag(_ key: Substring) throws(NodeStateFault) -> Bool {
            try value(key) { $0 == "yes" ? true : nil } ?? false
        }
        /// "-" is the position before the first transaction.
        func position(_ key: Substring) throws(NodeStateFault) -> Position? {
            try value(key) { $0 == "-" ? .start : GTID($0).map { Position($0) } }
        }
        let role = try value("role") { NodeKind(rawValue: String($0)) }
        guard let uuid = lines["uuid"], !uuid.isEmpty, let role, let cluster = lines["cluster"] else {
            throw NodeStateFault(line: "")
        }
        self.init(
            uuid: String(uuid),
            id: try value("id") { NodeID($0) },
            role: role,
            clusterName: String(cluster),
            bootID: lines["boot"].map { String($0) }
        )
        inDoubtDDLAfter = try position("doubt")
        inDoubtXIDs = lines["xa"].map { String($0) }
        let voted = try value("vote") { NodeID($0) }
        if let epoch = try value("epoch", { UInt64($0) }) {
            hardState = HardState(epoch: Epoch(rawValue: epoch), votedFor: voted)
        } else if voted != nil {
            throw NodeStateFault(line: "")
        }
        wasMaster = try flag("wrote")
        sentUnsyncedWrites = try flag("ahead")
        othersMayElect = try flag("elects")
        inDoubtWritesEnd = try position("unsettled")
        hasJournalMark = try flag("mark")
        hasMemberList = try flag("listed")
        isRemoved = try flag("removed")
        hasPartialBinlog = try flag("partial")
        yieldedToRival = try flag("gaveway")
        undonePromotion = try value("undone") { UInt32($0).flatMap(WriterID.init(server:)) }
        unwrittenThrough = try position("unwritten")
        cutOffWrites = try value("cutoff") { CutOffWrites(text: $0) }
        sentLimits = try value("sent") { SentLimits(text: $0) } ?? SentLimits()
        isCopy = try flag("copy")
        stoppedAfter = try position("stopped")
        failoverPausedFor = try value("paused") { NodeID($0) }
        inSyncRecord = try value("insync") { InSyncRecord(text: String($0)) }
    }
}
