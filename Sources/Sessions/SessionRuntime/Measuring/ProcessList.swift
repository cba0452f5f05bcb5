import ByteCoding
import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import StatementGate

/// Builds the process list that drivers see. It has one row for each client session of the cluster, under the session's
/// ID.
enum ProcessList {
    /// A session on this node.
    struct Session: Sendable {
        let id: SessionID
        let user: String
        let host: String
        let database: String?
        /// Whether the client is connected to another node, which has a row for it too.
        let isForwarded: Bool
        let connectionID: UInt?
        let statement: [UInt8]?
        let elapsedMs: Int
        /// Whether its DDL waits in `DDLAttempts`, while its connection is idle.
        let isWaitingAside: Bool
    }

    private static let rowCountMax = 2000
    /// The statement texts of one node's rows together, which must fit a frame between nodes.
    private static let statementBytesMax = 400_000
    private static let databaseTimeoutMs = 500

    private static let columns: [(name: String, type: String)] = ProcessListColumns.stored

    /// A row with `columns`. Between nodes, a further field is set if the session is forwarded.
    private struct Process {
        /// The number of columns from STAGE to EXAMINED_ROWS.
        static let measureCount: Int = 6

        let id: UInt
        let user: String?, host: String?, database: String?
        var command: String?
        let seconds: String?
        var state: String?
        let statement: String?
        let milliseconds: String?
        var measures: [String?]
        var queryID: String?
        let isForwarded: Bool

        var fields: [String?] {
            let head: [String?] = ["\(id)", user, host, database, command, seconds, state, statement, milliseconds]
            return head + measures + [queryID, isForwarded ? "forwarded" : nil]
        }

        static func decode(_ row: inout RowReader) -> Process? {
            guard let id: UInt = row.number() else { return nil }
            return Process(
                id: id,
                user: row.optionalText(),
                host: row.optionalText(),
                database: row.optionalText(),
                command: row.optionalText(),
                seconds: row.optionalText(),
                state: row.optionalText(),
                statement: row.optionalText(),
                milliseconds: row.optionalText(),
                measures: (0..<measureCount).map { _ in row.optionalText() },
                queryID: row.optionalText(),
                isForwarded: row.optionalText() != nil
            )
        }
    }

    // MARK: One node's rows

    /// Calls `done` with this node's rows, even if its database hangs.
    static func rows(
        _ sessions: [Session],
        includingDatabaseThreads: Bool,
        _ environment: SessionEnvironment,
        done: @escaping ([[String?]]) -> Void
    ) {
        var pending: [Session]? = sessions
        func finish(_ threads: [Process]) {
            if let sessions = pending.take() {
                done(processes(sessions, threads, includingDatabaseThreads: includingDatabaseThreads).map(\.fields))
            }
        }
        let fields = columns.map { $0.name == "INFO" ? "LEFT(INFO, 1000)" : $0.name }.joined(separator: ", ")
        environment.loop.after(milliseconds: databaseTimeoutMs) { finish([]) }
        environment.administratorConnection.query(
            "SELECT \(fields) FROM information_schema.PROCESSLIST WHERE COMMAND <> 'Sleep'"
        ) {
            finish((try? $0.get().rows.decode(Process.decode)) ?? [])
        }
    }

    private static func processes(_ sessions: [Session], _ threads: [Process], includingDatabaseThreads: Bool)
        -> [Process]
    {
        var threadsByID: [UInt: Process] = Dictionary(threads.map { ($0.id, $0) }) { first, _ in first }
        let listed = sessions.sorted {
            ($0.statement == nil ? 1 : 0, $0.id.rawValue) < ($1.statement == nil ? 1 : 0, $1.id.rawValue)
        }.prefix(
            rowCountMax
        )
        let bytesEach = min(65_535, statementBytesMax / max(1, listed.count { $0.statement != nil }))
        let own: [Process] = listed.map { session in
            let thread: Process? = session.connectionID.flatMap { threadsByID.removeValue(forKey: $0) }
            let isRunning: Bool = session.statement != nil
            let state: String? = session.isWaitingAside ? "Waiting for table metadata lock" : thread?.state
            // KILL QUERY ID acts on the database of the node that receives it.
            let queryID: String? = includingDatabaseThreads ? thread?.queryID : nil
            return Process(
                id: UInt(session.id.rawValue),
                user: session.user,
                host: session.host,
                database: session.database,
                command: isRunning ? thread?.command ?? "Query" : "Sleep",
                seconds: "\(session.elapsedMs / 1000)",
                state: isRunning ? state ?? "" : "",
                statement: session.statement.map { String(decoding: trimmed($0).prefix(bytesEach), as: UTF8.self) },
                milliseconds: "\(session.elapsedMs)",
                measures: thread?.measures ?? Array(repeating: "0", count: Process.measureCount),
                queryID: queryID ?? "0",
                isForwarded: session.isForwarded
            )
        }
        guard includingDatabaseThreads else { return own }
        return own + threadsByID.values.filter { $0.user != "ddbnode_admin" }
    }

    /// The server lists a statement without the white space around it, and without final semicolons.
    private static func trimmed(_ sql: [UInt8]) -> ArraySlice<UInt8> {
        let end: Int = sql.lastIndex { $0 > 0x20 && $0 != UInt8(ascii: ";") } ?? -1
        return sql[..<(end + 1)].drop { $0 <= 0x20 }
    }

    // MARK: The table

    /// Returns a table expression for the rows of all nodes.
    ///
    /// - Parameter user: the only user whose rows are included, or nil for all rows.
    static func table(_ rows: [[String?]], restrictedTo user: String?) -> String {
        var merged: [UInt: Process] = [:]
        let processes: [Process] = rows.filter { $0.count == columns.count + 1 }.decode(Process.decode)
        for process in processes where user == nil || process.user == user {
            guard let other = merged[process.id] else {
                merged[process.id] = process
                continue
            }
            // The client's node knows the session, and the master knows what its statement is doing.
            var own: Process = process.isForwarded ? other : process
            let forwarded: Process = process.isForwarded ? process : other
            if own.statement != nil {
                own.command = forwarded.command
                own.state = forwarded.state
                own.measures = forwarded.measures
                own.queryID = forwarded.queryID
            }
            merged[process.id] = own
        }
        let json =
            "["
            + merged.sorted { $0.key < $1.key }.map { "[\($0.value.fields.map(jsonValue).joined(separator: ","))]" }
            .joined(
                separator: ","
            ) + "]"
        let definitions = columns.enumerated().map { index, column in
            let charset =
                column.type.hasPrefix("VARCHAR") || column.type == "LONGTEXT"
                ? " CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci" : ""
            return "`\(column.name)` \(column.type)\(charset) PATH '$[\(index)]'"
        }
        let computed: [String] = ProcessListColumns.computed.map { "\($0.expression) AS \($0.name)" }
        return """
            (SELECT j.*, \(computed.joined(separator: ", ")) FROM \
            JSON_TABLE(\(SQLText.hexLiteral(Array(json.utf8))), '$[*]' \
            COLUMNS(\(definitions.joined(separator: ", ")))) AS j)
            """
    }

    private static func jsonValue(_ text: String?) -> String {
        guard let text else { return "null" }
        let escaped = text.unicodeScalars.map { scalar -> String in
            guard scalar.value < 0x20 || scalar == "\"" || scalar == "\\" else { return String(scalar) }
            return "\\u00" + Hex.encode([UInt8(scalar.value)])
        }
        return "\"\(escaped.joined())\""
    }
}
