package import ClusterModel
package import EventLoop
package import Replication
package import ReplicationLog

/// The role that uses a `Replica`: a slave, or an elected node until its database is a master's.
@LoopActor package protocol ReplicaOwner: AnyObject {
    /// Prepares the database before it becomes a replica, for example by setting a snapshot's position.
    func prepareDatabase(_ done: @escaping @LoopActor (StepResult) -> Void)
    /// Called when the database has started applying. Calling `ready` lets the node serve clients.
    func applyingStarted(ready: @escaping @LoopActor () -> Void)
    func appliedPositionMoved()
    /// Called after each check of the replica threads, with the reason why they do not apply, if there is one.
    func applierChecked(_ failure: ApplyFailure?)
    /// Called when the database has transactions outside the cluster's log.
    ///
    /// - Parameter hasValidLog: whether the journal is certain to be free of them.
    func databaseDiverged(_ reason: String, hasValidLog: Bool)
    func journalChanged(_ change: JournalChange)
}

package enum JournalChange: Sendable {
    case grew
    case becameDurable
    /// The journal has written or purged data.
    case drained
    /// A stream from the leader no longer continues the journal's end.
    case wasReset
    case failed(JournalProblem)
}
