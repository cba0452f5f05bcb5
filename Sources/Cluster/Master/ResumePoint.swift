import ClusterModel
import Consensus
import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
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
    /// Whether the master is still taking over, so that its database does not have the whole log yet.
    let isTakingOver: Bool
    let slaveSeries: ServerSeries?

    /// - Parameter ends: the last transaction of each writer in the slave's log, oldest first.
    func find(for ends: [GTID], of member: Member, _ done: @escaping @LoopActor (Verdict) -> Void) {
        guard let last = ends.last, context.settings.database.mode == .external, !isTakingOver else {
            return done(verdictFromHistory(ends, member))
        }
        // On an external database, sessions opened before this node started still log under the previous server ID.
        // `history` lacks their writes, so read the current GTID state.
        context.database.readPositions { result in
            let state = (try? result.get().lastByWriter) ?? []
            let isLogged = state.contains {
                $0.domain == last.domain && $0.serverID == last.serverID && $0.sequence >= last.sequence
            }
            done(isLogged ? .after(Position(last)) : verdictFromHistory(ends, member))
        }
    }

    private func verdictFromHistory(_ ends: [GTID], _ member: Member) -> Verdict {
        let runs = ends.map { LogHistory.Run(server: $0.serverID, last: $0.sequence) }
        // An empty slave resumes at the start of the log. If that part was purged, the log reader reports it later.
        guard
            let common = runs.isEmpty
                ? .start : LogHistory(runs, isComplete: false).flatMap({ history?.resumePoint(for: $0) })
        else {
            return .needsSnapshot(
                """
                the slave's log, which ends at \(Position(ends.last)), has nothing in common with this master's as far \
                as that is known
                """
            )
        }
        // During a takeover, stream to an empty voter anyway: the takeover may need its acknowledgement, and snapshots
        // are unavailable.
        guard common == .start, !isTakingOver || member.kind == .learner else { return .after(common) }
        // Only the files tell a node in which series the data began.
        if let slaveSeries, let origin = context.database.server?.files?.origin, slaveSeries != origin {
            return .needsSnapshot("the slave has MariaDB \(slaveSeries), and the cluster's data began in \(origin)")
        }
        guard !context.database.logOrigin.logCoversAllData else { return .after(common) }
        return .needsSnapshot("the master's database may hold data that predates its log")
    }
}
