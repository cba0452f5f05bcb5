package import ClusterModel
package import Consensus

/// The state of a node's journal and data directory when `ReplicaMachine` decides.
package struct ReplicaView: Sendable {
    /// The writers of the journal's transactions.
    package let history: LogHistory
    package let written: Position
    /// The position after which the journal's oldest file begins, or nil if it has no file.
    package var startsAfter: Position?
    /// The last write of a former master whose outcome it does not know yet.
    package var inDoubtWritesEnd: Position?
    /// The reason why a crash may have left the database different from its log, if there is one.
    package var crashDifference: String?
    /// A slave's database does not sync each commit, so after a crash its tables may lack transactions of its binlog.
    package var mayLackRows: Bool = false
    package var isDatabasePrivate: Bool = true
    package var isOnlyDataVoter: Bool = false

    package init(history: LogHistory, written: Position) {
        self.history = history
        self.written = written
    }

    /// Whether the journal has everything that follows this position in the node's log.
    func continues(from position: Position) -> Bool {
        let start: Position = startsAfter ?? written
        return start <= position && position <= written
    }
}

/// The two places in which a database records how far it is.
package struct ReplicaPositions: Equatable, Sendable {
    /// The last transaction that its position table has.
    package let slave: Position
    package let binlog: Position
    /// Whether the binlog ends with transactions that were written locally, such as the cleanup that recovery logs for
    /// an interrupted DDL statement.
    package let hasOwnTail: Bool

    package init(slave: Position, binlog: Position, hasOwnTail: Bool) {
        self.slave = slave
        self.binlog = binlog
        self.hasOwnTail = hasOwnTail
    }

    var latest: Position { max(slave, binlog) }
    var isBinlogAhead: Bool { slave < binlog }
}
