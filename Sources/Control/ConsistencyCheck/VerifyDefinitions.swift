import ClusterModel
import EventLoop
import TableChecksums

/// The result of comparing one table's schema across nodes.
struct VerifyDefinitions {
    /// The table's schema on the master, or nil if the master has no such table.
    package let master: TableSchema?
    package private(set) var same: [NodeID] = []
    /// A description of the difference for each node whose schema differs from the master's.
    private(set) var differing: [NodeID: String] = [:]
    package private(set) var unread: [NodeID: String] = [:]

    /// Reads each node's current schema of the table. A lagging node may appear to differ.
    @LoopActor package static func read(_ name: TableName, _ snapshots: VerifySnapshots) async throws(VerifyError) -> VerifyDefinitions {
        let replies = await snapshots.askAll([snapshots.master] + snapshots.others, .shape(name, atLeast: 0))
        guard let own = replies[snapshots.master] else { throw .lost("the master is unreachable") }
        return VerifyDefinitions(try own.get().shape, replies, snapshots)
    }

    /// Compares the schemas again after the slaves have caught up with the master. Throws if the master's schema changes meanwhile.
    @LoopActor package static func confirm(_ name: TableName, _ snapshots: VerifySnapshots) async throws(VerifyError) -> VerifyDefinitions {
        let before = try await snapshots.ask(snapshots.master, .shape(name, atLeast: 0))
        let replies = await snapshots.askAll(snapshots.others, .shape(name, atLeast: before.sequence))
        let after = try await snapshots.ask(snapshots.master, .shape(name, atLeast: 0))
        guard before.shape == after.shape else { throw .redefined("on the master, during the comparison") }
        return VerifyDefinitions(after.shape, replies, snapshots)
    }

    @LoopActor private init(_ master: TableSchema?, _ replies: [NodeID: Result<VerifyReply, VerifyError>], _ snapshots: VerifySnapshots) {
        self.master = master
        for id in snapshots.others {
            switch replies[id] {
            case .success(let reply):
                switch (master, reply.shape) {
                case (let wanted, let found) where wanted == found: same.append(id)
                case (let wanted?, let found?): differing[id] = wanted.difference(found)
                case (_, nil): differing[id] = "it is missing here"
                case (nil, _): differing[id] = "it is here, and not on the master"
                }
            case .failure(.lost(let why)): snapshots.lose(id, why)
            case .failure(let problem): unread[id] = problem.explanation
            case nil: break
            }
        }
    }
}
