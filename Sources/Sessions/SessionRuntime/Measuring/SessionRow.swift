import EventLoop
import MariaDBConnector

/// One row of the `.sessions` output.
package struct SessionRow: Sendable {
    /// The order of the cases is the sort order of the list.
    enum State: Comparable { case running, inTransaction, replica, loggingIn, idle }

    package static let columns = ["session", "user", "from", "database", "connected_ms", "state", "since_ms", "waiting_for", "statement"]
    static let countMax = 1000
    private static let textBytesMax = 256

    let number: UInt32
    let user: String?
    let from: String
    let database: String?
    let connectedMs: Int
    let state: State
    let sinceMs: Int
    let connection: UInt?
    /// Nil if the session is idle or only the database knows what it waits for.
    let waitingFor: String?
    let statement: MeasuredStatement?

    /// Lists the database's busy connections: the ID, the state, and the ID of a connection that blocks it with a row lock.
    static let question = """
        SELECT p.ID, p.STATE, MIN(b.trx_mysql_thread_id) FROM information_schema.PROCESSLIST p \
        LEFT JOIN information_schema.INNODB_TRX t ON t.trx_mysql_thread_id = p.ID AND t.trx_state = 'LOCK WAIT' \
        LEFT JOIN information_schema.INNODB_LOCK_WAITS w ON w.requesting_trx_id = t.trx_id \
        LEFT JOIN information_schema.INNODB_TRX b ON b.trx_id = w.blocking_trx_id AND b.trx_state <> 'LOCK WAIT' \
        WHERE p.COMMAND IN ('Query', 'Execute', 'Bulk_execute') GROUP BY p.ID, p.STATE LIMIT \(countMax)
        """

    private static let databaseWaitMs = 500

    /// Calls `done` with the rows of `.sessions`, even if the database hangs.
    static func list(_ sessions: [SessionRow], _ environment: SessionEnvironment, done: @escaping ([[String?]]) -> Void) {
        guard sessions.contains(where: { $0.statement != nil && $0.connection != nil }) else { return done(table(sessions, [])) }
        var pending: [SessionRow]? = sessions
        func finish(_ answer: [[String?]]) { if let all = pending.take() { done(table(all, answer)) } }
        environment.loop.after(milliseconds: databaseWaitMs) { finish([]) }
        environment.lookups.query(question) { finish((try? $0.get().rows) ?? []) }
    }

    /// Builds the rows of `.sessions`, sorted by state and then by the longest time in that state.
    /// - Parameter answer: the result of `busyConnectionsSQL`, or empty if the database did not answer.
    static func table(_ sessions: [SessionRow], _ answer: [[String?]]) -> [[String?]] {
        let holders = Dictionary(sessions.compactMap { session in session.connection.map { ("\($0)", session.number) } }) { first, _ in first }
        var waits: [UInt?: String] = [:]
        for row in answer where row.count == 3 {
            guard let connection = row[0].flatMap({ UInt($0) }) else { continue }
            let lock = row[2].map { "a row lock of " + (holders[$0].map { "session \($0)" } ?? "database connection \($0)") }
            waits[connection] = lock ?? row[1].map { $0.contains("semi-sync") ? "other nodes, to hold its commit" : "the database: \($0)" }
        }
        let told = sessions.sorted { ($0.state, $1.sinceMs) < ($1.state, $0.sinceMs) }.prefix(countMax).map { $0.row(waits[$0.connection]) }
        guard sessions.count > countMax else { return told }
        return told + [Array(repeating: nil, count: columns.count - 1) + ["(and \(sessions.count - countMax) more)"]]
    }

    private func row(_ inDatabase: String?) -> [String?] {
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
            "\(number)", user, from, database, "\(connectedMs)", word, "\(sinceMs)", wait, statement?.text(readBytesMax: 2 * Self.textBytesMax),
        ]
        return texts.map { $0.map { String(decoding: $0.utf8.prefix(Self.textBytesMax), as: UTF8.self) } }
    }
}
