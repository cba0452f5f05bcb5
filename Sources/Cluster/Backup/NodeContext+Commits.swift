import ClusterModel
import EventLoop
import LocalDatabase
import NodeCore

extension NodeContext {
    /// On the master: finds a position that no visible commit follows, or nil if the database does not answer.
    ///
    /// `appliedPosition` is not one, because it learns of the commits of events and imports only by polling.
    func findLastCommit(_ done: @escaping @LoopActor (Position?) -> Void) {
        guard appliedPosition.quorumLimit == nil else { return done(appliedPosition.releasedPosition) }
        database.readPositions { done(try? $0.get().binlogEnd) }
    }
}
