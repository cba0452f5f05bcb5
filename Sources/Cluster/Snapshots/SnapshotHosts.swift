package import ClusterModel
package import EventLoop
import NodeCore
package import NodeStorage

/// What giving a snapshot asks of the node whose database is copied.
@LoopActor package protocol SnapshotDonor: AnyObject {
    /// Why its database can't be copied now; nil: it can.
    var snapshotRefusal: String? { get }
    /// What a slave's database applies; nil on a master.
    var copied: (any CopiedReplica)? { get }
}

/// A slave's replication, while its database is copied.
@LoopActor package protocol CopiedReplica: AnyObject {
    /// Its database may rest for the copy.
    var isCopied: Bool { get set }
    /// Of the journal, which grows meanwhile.
    var journalBytes: Int { get }
}

/// What taking a snapshot asks of the slave that needs one, and has it do.
@LoopActor package protocol SnapshotJoiner: AnyObject {
    /// Its log is there, and what it acknowledges counts.
    var isLogKnown: Bool { get }
    /// How far that goes.
    var written: Position { get }
    /// What it once acknowledged.
    var promise: JournalMark.Promise { get }
    /// As its master last told.
    var knownNodes: [NodeStatus] { get }
    var masterAddress: NodeAddress? { get }
    func suspendLink()
    func resumeLink()
    /// Stops the private database, has `work` change its files, and starts it again; `done` hears what went wrong with them.
    func replaceDatabase(_ work: @escaping @Sendable () throws -> Void, done: @escaping @LoopActor @Sendable ((any Error)?) -> Void)
    /// Lets go of an external database and connects to it again.
    func reconnectDatabase(_ why: String)
    /// The database runs on the cluster's log again, which the journal may still contradict; it is about to be looked at.
    func partedIsReplaced()
    /// The snapshot is in place of files on which no database was started.
    func snapshotReplaced()
}
