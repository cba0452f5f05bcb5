import ByteCoding
import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol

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

    /// The fields of a row, with their types in `information_schema.PROCESSLIST`.
    private static let columns: [(name: String, type: String)] = [
        ("ID", "BIGINT"), ("USER", "VARCHAR(128)"), ("HOST", "VARCHAR(255)"), ("DB", "VARCHAR(64)"),
        ("COMMAND", "VARCHAR(16)"), ("TIME", "INT"), ("STATE", "VARCHAR(64)"), ("INFO", "LONGTEXT"),
        ("TIME_MS", "DECIMAL(22,3)"), ("STAGE", "TINYINT"), ("MAX_STAGE", "TINYINT"), ("PROGRESS", "DECIMAL(7,3)"),
        ("MEMORY_USED", "BIGINT"), ("MAX_MEMORY_USED", "BIGINT"), ("EXAMINED_ROWS", "BIGINT"), ("QUERY_ID", "BIGINT"),
    ]
    private enum Field { static let id = 0, user = 1, command = 4, state = 6, info = 7, stage = 9, queryID = 15 }

    // MARK: One node's rows

    /// Calls `done` with this node's rows, even if its database hangs. Each row ends with a field that is set if the
    /// session is forwarded.
    static func rows(
        _ sessions: [Session],
        includingDatabaseThreads: Bool,
        _ environment: SessionEnvironment,
        done: @escaping ([[String?]]) -> Void
    ) {
        var pending: [Session]? = sessions
        func finish(_ threads: [[String?]]) {
            if let sessions = pending.take() {
                done(rows(sessions, threads: threads, includingDatabaseThreads: includingDatabaseThreads))
            }
        }
        let fields = columns.map { $0.name == "INFO" ? "LEFT(INFO, 1000)" : $0.name }.joined(separator: ", ")
        environment.loop.after(milliseconds: databaseTimeoutMs) { finish([]) }
        environment.administratorConnection.query(
            "SELECT \(fields) FROM information_schema.PROCESSLIST WHERE COMMAND <> 'Sleep'"
        ) {
            finish((try? $0.get().rows) ?? [])
        }
    }

    private static func rows(_ sessions: [Session], threads: [[String?]], includingDatabaseThreads: Bool) -> [[String?]]
    {
        var threadsByID = Dictionary(threads.map { ($0[Field.id].flatMap { UInt($0) }, $0) }) { first, _ in first }
        let listed = sessions.sorted {
            ($0.statement == nil ? 1 : 0, $0.id.rawValue) < ($1.statement == nil ? 1 : 0, $1.id.rawValue)
        }.prefix(
            rowCountMax
        )
        let bytesEach = min(65_535, statementBytesMax / max(1, listed.count { $0.statement != nil }))
        let rows = listed.map { session -> [String?] in
            let thread = session.connectionID.flatMap { threadsByID.removeValue(forKey: $0) }
            let isRunning = session.statement != nil
            let state: String? = session.isWaitingAside ? "Waiting for table metadata lock" : thread?[Field.state]
            let head: [String?] = [
                "\(session.id.rawValue)", session.user, session.host, session.database,
                isRunning ? thread?[Field.command] ?? "Query" : "Sleep", "\(session.elapsedMs / 1000)",
                isRunning ? state ?? "" : "",
                session.statement.map { String(decoding: trimmed($0).prefix(bytesEach), as: UTF8.self) },
                "\(session.elapsedMs)",
            ]
            var row =
                head
                + (thread.map { Array($0[Field.stage...]) } ?? Array(repeating: "0", count: columns.count - Field.stage))
            // KILL QUERY ID acts on the database of the node that receives it.
            if !includingDatabaseThreads { row[Field.queryID] = "0" }
            return row + [session.isForwarded ? "forwarded" : nil]
        }
        let others = threadsByID.values.filter { $0[Field.user] != "ddbnode_admin" }.map { $0 + [nil] }
        return rows + (includingDatabaseThreads ? others : [])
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
        var merged: [UInt: [String?]] = [:]
        for row in rows where row.count == columns.count + 1 && (user == nil || row[Field.user] == user) {
            guard let id = row[Field.id].flatMap({ UInt($0) }) else { continue }
            guard let other = merged[id] else {
                merged[id] = row
                continue
            }
            // The client's node knows the session, and the master knows what its statement is doing.
            var (own, forwarded) = row[columns.count] == nil ? (row, other) : (other, row)
            for field in [Field.command, Field.state] + Array(Field.stage..<columns.count) where own[Field.info] != nil
            {
                own[field] = forwarded[field]
            }
            merged[id] = own
        }
        let json =
            "["
            + merged.sorted { $0.key < $1.key }.map { "[\($0.value.map(jsonValue).joined(separator: ","))]" }.joined(
                separator: ","
            ) + "]"
        let definitions = columns.enumerated().map { index, column in
            let charset =
                column.type.hasPrefix("VARCHAR") || column.type == "LONGTEXT"
                ? " CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci" : ""
            return "`\(column.name)` \(column.type)\(charset) PATH '$[\(index)]'"
        }
        return """
            (SELECT j.*, CAST(j.INFO AS BINARY) AS INFO_BINARY, 0 AS TID FROM \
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
