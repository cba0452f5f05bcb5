import ClusterModel
import EventLoop
import MariaDBConnector
import NodeCore
import Telemetry
import TextProtocol

extension ClientSession {
    var row: SessionRow {
        let now = EventLoop.nowMs()
        let isInTransaction = local.inTransaction || forwarded?.hold.contains(.transaction) ?? false
        let place = local.account?.host ?? remoteAddress ?? "local"
        return SessionRow(
            number: service.connectionID(of: self), user: local.account?.user, from: slave.map { "\(place) through node \($0)" } ?? place,
            database: database.map { String(decoding: $0, as: UTF8.self) }, connectedMs: now - connectedMs,
            state: !isAllowed ? .loggingIn : isReplica ? .replica : !isIdle ? .running : isInTransaction ? .inTransaction : .idle,
            sinceMs: replies.statement.map { $0.microseconds / 1000 } ?? now - lastActiveMs,
            connection: (local.running ?? local.pinned)?.connectionID,
            waitingFor: waitingFor, statement: replies.statement)
    }

    private var waitingFor: String? {
        if client?.stuckSinceMs != nil { return "its client, to read the reply" }
        if appliedWait != nil { return "this node, to catch up" }
        if isVerifying { return "its verification" }
        guard replies.statement != nil else { return nil }
        if local.ticket != nil { return "a connection of the pool" }
        if local.heldWait != nil { return "other nodes, to hold its commit" }
        if local.running != nil || local.job != nil { return nil }
        if service.node.masterAddress == nil || service.node.holdsWrites { return "a new master" }
        return replies.run.isForwarded ? "the master" : nil
    }
}

extension ClientService {
    private static let databaseWordMs = 500

    /// `done` hears the rows of `.sessions`, also where the database hangs.
    func list(_ sessions: [SessionRow], done: @escaping ([[String?]]) -> Void) {
        guard sessions.contains(where: { $0.statement != nil && $0.connection != nil }) else { return done(SessionRow.table(sessions, [])) }
        var untold: [SessionRow]? = sessions
        func tell(_ answer: [[String?]]) { if let all = untold.take() { done(SessionRow.table(all, answer)) } }
        loop.after(milliseconds: Self.databaseWordMs) { tell([]) }
        lookups.query(SessionRow.question) { tell((try? $0.get().rows) ?? []) }
    }
}
