import ClusterModel
import Consensus
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore

/// Decides where in the master's log a slave continues.
@LoopActor struct ResumePoint {
    enum Verdict {
        case after(Position)
        /// The log cannot bring the slave up to date, for the given reason.
        case needsSnapshot(String)
    }

    let context: NodeContext
    let history: LogHistory?
    /// The master's database does not have the whole log yet.
    let isTakingOver: Bool

    /// - Parameter ends: the last transaction of each writer in the slave's log, oldest first.
    func find(for ends: [GTID], of member: Member, _ done: @escaping @LoopActor (Verdict) -> Void) {
        guard let last = ends.last, context.settings.database.mode == .external, !isTakingOver else { return done(verdict(ends, member)) }
        // Sessions that are older than the node log under the server's former id, so the history of the master's start is not enough.
        context.database.readPositions { result in
            let state = (try? result.get().lastByWriter) ?? []
            let isLogged = state.contains { $0.domain == last.domain && $0.server == last.server && $0.sequence >= last.sequence }
            done(isLogged ? .after(Position(last)) : verdict(ends, member))
        }
    }

    private func verdict(_ ends: [GTID], _ member: Member) -> Verdict {
        let runs = ends.map { LogHistory.Run(server: $0.server, last: $0.sequence) }
        // The log reader finds out later whether the log still reaches back to its beginning.
        guard let common = runs.isEmpty ? .start : LogHistory(runs, isComplete: false).flatMap({ history?.resumePoint(for: $0) }) else {
            return .needsSnapshot(
                "the slave's log, which ends at \(Position(ends.last)), has nothing in common with this master's as far as that is known")
        }
        // A takeover may need a voter's acknowledgement, and there is no snapshot before it ends.
        guard common == .start, !context.database.logOrigin.isComplete, !isTakingOver || member.kind == .learner else { return .after(common) }
        return .needsSnapshot("the master's database may hold data that predates its log")
    }
}
