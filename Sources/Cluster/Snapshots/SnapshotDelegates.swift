package import ClusterModel
package import EventLoop
import MariaDBServer
import NodeConfig
import NodeCore
package import ReplicationLog

/// The node whose database is copied, as the snapshot server sees it.
@LoopActor package protocol SnapshotDonor: AnyObject {
    /// The reason the database cannot be copied now, or nil if it can.
    var snapshotRefusal: String? { get }
    /// The slave's replica, or nil on a master.
    var replicaToCopy: (any CopiedReplica)? { get }
    /// The master whose heartbeats this slave receives.
    var liveMaster: NodeID? { get }
}

/// The replication state of a slave that donates a snapshot.
@LoopActor package protocol CopiedReplica: AnyObject {
    /// Whether a copy is in progress, during which the appliers may be stopped.
    var isBeingCopied: Bool { get set }
    /// Calls `done` with nil once the binlog gives the copy's position, or with the reason why it cannot.
    func completeBinlog(_ done: @escaping @LoopActor (String?) -> Void)
    /// The size of the journal, which keeps growing during the copy.
    var journalBytes: Int { get }
}

/// The services and callbacks that a snapshot transfer needs from the receiving slave.
@LoopActor package protocol SnapshotJoiner: AnyObject {
    /// Whether the end of the slave's log is known. Until it is, the slave cannot acknowledge transactions.
    var isLogEndKnown: Bool { get }
    /// The end of the slave's log.
    var writtenPosition: Position { get }
    /// The highest position that the slave has acknowledged.
    var acknowledgedPosition: JournalMark.AcknowledgedLimit { get }
    /// The nodes as the master last reported them.
    var knownNodes: [NodeStatus] { get }
    var masterAddress: NodeAddress? { get }
    /// Returns the series of a node's MariaDB, if the master has told it.
    func series(of node: NodeStatus) -> ServerSeries?
    /// Whether the master lets this slave begin an automatic rebuild now.
    var hasRebuildTurn: Bool { get }
    func suspendLink()
    func resumeLink()
    /// Stops the private database, runs `work` on its files, and restarts it. `done` receives the error from `work`, if
    /// any.
    func replaceDatabase(
        _ work: @escaping @Sendable () throws -> Void,
        done: @escaping @LoopActor @Sendable ((any Error)?) -> Void
    )
    /// Disconnects from an external database and reconnects.
    func reconnectDatabase(_ why: String)
    /// Called when a snapshot has replaced a diverged database. The journal may still contradict it and is checked
    /// next.
    func divergedDatabaseReplaced()
    /// Called when a snapshot has replaced the files of a database that was never started.
    func snapshotReplaced()
}

extension NodeContext {
    var programs: MariaDBPrograms { MariaDBPrograms(server: settings.database.serverProgramPath) }
}
