package import ClusterModel
package import EventLoop
import MariaDBServer
import NodeConfig
import NodeCore
package import SlaveMachine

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
    /// Calls `done` once the binlog gives the copy's position.
    func completeBinlog(_ done: @escaping @LoopActor (StepResult) -> Void)
    /// The size of the journal, which keeps growing during the copy.
    var journalBytes: Int { get }
}

/// The services and callbacks that a snapshot transfer needs from the receiving slave.
@LoopActor package protocol SnapshotJoiner: AnyObject {
    var snapshotView: SnapshotView { get }
    var masterAddress: NodeAddress? { get }
    func suspendLink()
    func resumeLink()
    /// Called when a snapshot has replaced the files of the private database.
    func snapshotInstalled()
    /// Called when the database runs on a snapshot in place of diverged data. The journal may still contradict it.
    func divergedDataReplaced()
    /// - Parameter isInUse: whether the database now runs on the snapshot.
    func rebuildEnded(_ rebuild: SnapshotMachine.Rebuild, isInUse: Bool)
}

extension NodeContext {
    var programs: MariaDBPrograms { MariaDBPrograms(server: settings.database.serverProgramPath) }
}
