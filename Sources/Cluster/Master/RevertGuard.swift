import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import LocalDatabase
import NodeCore
import NodeLogging
import Replication
import SystemIO

/// Keeps a master's `SentLimits`, and stops its writes while a slave has transactions that it has lost.
@LoopActor final class RevertGuard {
    private let context: NodeContext
    /// The limits of the slaves whose links have ended. They find a machine that was reverted together with its memory.
    private var unstored: [NodeID: GTID] = [:]
    /// The overall limit when this master resumed. It stays true for the nodes that the member list lacks.
    private var strangerLimit: GTID?

    init(_ context: NodeContext) { self.context = context }

    private var limits: SentLimits { context.directory.state.sentLimits }

    /// Call this before the database of a master without an election accepts a write.
    ///
    /// - Parameter peerLogEnds: the logs of the members that have answered at this node's start.
    func resume(after end: Position, as writer: WriterID, peerLogEnds: [NodeID: LogEnd]) throws(SystemError) {
        guard context.database.isPrivate else { return }
        var new: SentLimits = limits
        let last: GTID = GTID(domain: 0, server: writer.serverID, sequence: end.sequence)
        new.limitAll(to: last)
        strangerLimit = new.overall
        for member in context.membership.memberSet.members where member.id != context.id && member.kind != .witness {
            new.limit(member.id, to: new.overall ?? last)
            guard let theirs = peerLogEnds[member.id], theirs.epoch == writer.epoch, theirs.sequence > end.sequence
            else { continue }
            _ = new.admit(member.id, ends: [GTID(domain: 0, server: writer.serverID, sequence: theirs.sequence)])
        }
        try store(new)
    }

    /// Call this before the node enters the member list. It may have joined after the snapshot to which this master has
    /// returned.
    func willAdmit(_ hello: Frame.Hello) throws(SystemError) {
        guard let strangerLimit, !hello.isWitness, let id = NodeID(rawValue: hello.id), id <= .max,
            context.membership.memberSet.member(id) == nil
        else { return }
        var new: SentLimits = limits
        new.limit(id, to: strangerLimit)
        try store(new)
    }

    /// - Parameter last: the last transaction that was passed to the link, if that is known and this master has written
    ///   it.
    func feedEnded(of id: NodeID, last: GTID?) {
        unstored[id] = context.database.isPrivate && !context.hasAutomaticFailover ? last : nil
    }

    /// Returns the reason why the slave cannot follow, or nil if its log holds only what this master has sent.
    ///
    /// - Parameter ends: the last GTID of each writer of the slave's log. It is empty if the slave's data is a copy,
    ///   which may have any position.
    func objection(to id: NodeID, ends: [GTID]) throws(SystemError) -> String? {
        var new: SentLimits = limits
        if let last = unstored[id] { new.limit(id, to: last) }
        let isAdmitted: Bool = new.admit(id, ends: ends)
        try store(new)
        unstored[id] = nil
        return isAdmitted
            ? nil
            : "this slave has a transaction \(MissingLog.forkPhrase), because \(Self.advice(id))"
    }

    /// - Parameter rebuilding: the slaves whose data an operator has given up.
    func problem(rebuilding: @autoclosure () -> Set<NodeID>) -> String? {
        guard !limits.forked.isEmpty else { return nil }
        return limits.forked.subtracting(rebuilding()).filter { context.membership.memberSet.member($0) != nil }.min()
            .map(Self.advice)
    }

    private static func advice(_ id: NodeID) -> String {
        """
        the master has lost transactions that it sent to node \(id), as after the return of its machine to a snapshot. \
        To keep them, stop the master and run ddbnode promote --force --site-lost on node \(id). To give them up, run \
        ddbnode rebuild \(id)
        """
    }

    private func store(_ new: SentLimits) throws(SystemError) {
        for id in new.forked.subtracting(limits.forked) {
            context.log.logAndAudit("this master lacks transactions that it has sent", ["node": "\(id)"], as: .error)
        }
        try context.directory.store(new)
    }
}
