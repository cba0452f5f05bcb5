package import ClusterModel
import EventLoop
import NodeCore
package import NodeStorage
import Replication
import Snapshots

/// When a slave takes a copy of another node's database, and when it gives one of its own.
extension SlaveRole: SnapshotJoiner {
    /// The master told how far it is, or that it can't send what comes next.
    func considerSnapshot() {
        // Over a link whose logs don't fit no heartbeat comes.
        if snapshot.isForced, link.isJoined { return snapshot.beginForced() }
        guard replica.isReconciled, let heartbeat = link.lastHeartbeat, link.isHeard else { return }
        let gone: String? = if case .gone(let why) = link.state { why } else { nil }
        snapshot.consider(
            SnapshotRule.Facts(written: journal.written, applied: context.applied.value, master: heartbeat.position, gone: gone))
    }

    package var isTakingSnapshot: Bool { snapshot.isUnderWay }
    /// As master it could only pass the log on.
    package var cannotServe: Bool { replica.cause != nil || isTakingSnapshot || context.probe.trouble != nil || link.isIncompatible }
    func suspendLink() { master.suspend() }
    func resumeLink() { master.resume() }

    /// Why no snapshot of its database can be given; nil: it can.
    package var snapshotRefusal: String? {
        if snapshot.isUnderWay { return "it takes a snapshot itself" }
        guard isDatabaseUp, replica.isReconciled, replica.applierState == .running else { return "its database does not apply now" }
        return context.applied.value == .start ? "it has nothing yet" : nil
    }

    package func partedIsReplaced() { replica.holdsCopy = true }

    /// The snapshot is in place of files on which no database was started.
    func snapshotReplaced() {
        replica.isGivenUp = false
        replica.startDatabaseIfSettled()
    }

    package var isLogKnown: Bool { replica.isLogKnown }
    package var written: Position { journal.written }
    package var promise: JournalMark.Promise { journal.promise }
    var knownNodes: [NodeStatus] { link.lastHeartbeat?.nodes ?? [] }
    package var masterAddress: NodeAddress? { link.address }

    func replaceDatabase(_ work: @escaping @Sendable () throws -> Void, done: @escaping @LoopActor @Sendable ((any Error)?) -> Void) {
        context.database?.replaceFiles(work, done: done)
    }

    func reconnectDatabase(_ why: String) { context.database?.reconnect(why) }
}
