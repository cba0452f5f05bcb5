import ClusterModel
import EventLoop
import MariaDBConnector

/// One row of the `.sessions` output.
package struct SessionRow: Sendable {
    /// The order of the cases is the sort order of the list.
    enum State: Comparable { case running, inTransaction, replica, loggingIn, idle }

    package static let columnNames = [
        "session", "user", "from", "database", "connected_ms", "state", "since_ms", "waiting_for", "statement",
    ]
    static let rowCountMax = 1000
    private static let cellBytesMax = 256

    let sessionID: UInt32
    let user: String?
    let clientAddress: String
    let database: String?
    let connectedForMs: Int
    let state: State
    let timeInStateMs: Int
    let databaseConnectionID: UInt?
    /// Nil if the session is idle or only the database knows what it waits for.
    let waitingFor: String?
    let statement: MeasuredStatement?

    /// A row of `busyConnectionsSQL`.
    private struct BusyConnection {
        let id: UInt
        let state: String?
        /// The connection that blocks this one with a row lock.
        let blockerID: UInt?

        init?(_ row: inout RowReader) {
            guard let id: UInt = row.number() else { return nil }
            self.id = id
            state = row.optionalText()
            blockerID = row.number()
        }
    }

    private static let busyConnectionsSQL = """
        SELECT p.ID, p.STATE, MIN(b.trx_mysql_thread_id) FROM information_schema.PROCESSLIST p \
        LEFT JOIN information_schema.INNODB_TRX t ON t.trx_mysql_thread_id = p.ID AND t.trx_state = 'LOCK WAIT' \
        LEFT JOIN information_schema.INNODB_LOCK_WAITS w ON w.requesting_trx_id = t.trx_id \
        LEFT JOIN information_schema.INNODB_TRX b ON b.trx_id = w.blocking_trx_id AND b.trx_state <> 'LOCK WAIT' \
        WHERE p.COMMAND IN ('Query', 'Execute', 'Bulk_execute') GROUP BY p.ID, p.STATE LIMIT \(rowCountMax)
        """

    private static let databaseTimeoutMs = 500

    /// Calls `done` with the rows of `.sessions`, even if the database hangs.
    static func listRows(
        _ sessions: [SessionRow],
        _ environment: SessionEnvironment,
        done: @escaping ([[String?]]) -> Void
    ) {
        guard sessions.contains(where: { $0.statement != nil && $0.databaseConnectionID != nil }) else {
            return done(makeRows(sessions, []))
        }
        var pending: [SessionRow]? = sessions
        func finish(_ busy: [BusyConnection]) { if let all = pending.take() { done(makeRows(all, busy)) } }
        environment.loop.after(milliseconds: databaseTimeoutMs) { finish([]) }
        environment.administratorConnection.query(busyConnectionsSQL) {
            finish((try? $0.get().rows.decode(BusyConnection.init)) ?? [])
        }
    }

    /// Builds the rows of `.sessions`, sorted by state and then by the longest time in that state.
    /// - Parameter busy: empty if the database did not answer.
    private static func makeRows(_ sessions: [SessionRow], _ busy: [BusyConnection]) -> [[String?]] {
        let holders: [UInt: UInt32] = Dictionary(
            sessions.compactMap { session in session.databaseConnectionID.map { ($0, session.sessionID) } }
        ) { first, _ in first }
        var waits: [UInt?: String] = [:]
        for connection in busy {
            if let blocker = connection.blockerID {
                let holder: String = holders[blocker].map { "session \($0)" } ?? "database connection \(blocker)"
                waits[connection.id] = "a row lock of " + holder
            } else if let state = connection.state {
                waits[connection.id] =
                    state.contains("semi-sync") ? "other nodes, to hold its commit" : "the database: \(state)"
            }
        }
        let told = sessions.sorted { ($0.state, $1.timeInStateMs) < ($1.state, $0.timeInStateMs) }.prefix(rowCountMax)
            .map {
                $0.makeCells(waits[$0.databaseConnectionID])
            }
        guard sessions.count > rowCountMax else { return told }
        return told + [
            Array(repeating: nil, count: columnNames.count - 1) + ["(and \(sessions.count - rowCountMax) more)"]
        ]
    }

    private func makeCells(_ inDatabase: String?) -> [String?] {
        let word =
            switch state {
            case .running: "running"
            case .inTransaction: "idle in transaction"
            case .replica: "replica"
            case .loggingIn: "logging in"
            case .idle: "idle"
            }
        let wait = waitingFor ?? statement.map { _ in inDatabase ?? "the database" }
        let texts: [String?] = [
            "\(sessionID)", user, clientAddress, database, "\(connectedForMs)", word, "\(timeInStateMs)", wait,
            statement.map { Abridgment.of($0.digestText(), bytesMax: Self.cellBytesMax) },
        ]
        return texts.map { $0.map { String(decoding: $0.utf8.prefix(Self.cellBytesMax), as: UTF8.self) } }
    }
}
