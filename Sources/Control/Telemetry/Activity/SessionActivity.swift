import ClusterModel
package import JSONCoding

/// What one session does at this moment.
package struct SessionActivity: Equatable, Codable, Sendable {
    /// A statement whose locks the session may still hold.
    package struct HeldStatement: Equatable, Codable, Sendable {
        package let text: String
        /// Whether it can have taken the lock for which another session waits.
        package let isSuspect: Bool

        package init(_ text: String, isSuspect: Bool = false) {
            self.text = text
            self.isSuspect = isSuspect
        }
    }

    private static let describedBytesMax: Int = 200, suspectsMax: Int = 2

    package var node: Int = 0
    /// The ID that the client knows. Nil for replication, and for a connection that bypasses the node.
    package var session: UInt32?
    /// The ID in the node's database. It is 0 for a prepared XA transaction.
    package var connection: UInt?
    package var user: String = "", client: String = ""
    /// The digest text of the running statement, or of an idle session's last one.
    package var statement: String?
    /// Nil if the session is idle.
    package var cause: WaitCause?
    /// The age of the statement, or the time for which the session has been idle.
    package var elapsedMs: Int = 0
    /// The time since the session's first statement whose locks it may still hold.
    package var transactionMs: Int?
    /// The database connection that holds the lock for which this session waits.
    package var blocker: UInt?
    /// Whether that is only the oldest of several that may hold it.
    package var isBlockerGuessed: Bool = false
    /// The time that this sample stands for.
    package var sampledMs: Int = 0
    package var isDDL: Bool = false
    /// Whether the statement waits for its lock in short attempts, so that nothing queues behind it.
    package var isInAttempts: Bool = false
    package var progressPercent: Int?
    /// The session's default database.
    package var database: String?
    /// It is set under `LOCK TABLES` and the like.
    package var hasTableLocks: Bool?
    /// They are listed only for a blocker.
    package var heldStatements: [HeldStatement]?

    package init() {}

    package var name: String {
        session.map { "session \($0)" }
            ?? (connection == 0 ? "a prepared XA transaction" : "database connection \(connection ?? 0)")
    }

    package var key: ActivityKey? { statement.map { ActivityKey(statement: $0, database: database) } }

    /// The kind of session that this is while it is idle.
    package var idleKind: String { hasTableLocks == true ? "an idle session with table locks" : "an idle transaction" }

    /// It has no ID, so that the history can sum it up.
    package var blockerDescription: String {
        let owner: String = user.isEmpty ? "" : " of the user \(user)"
        guard let statement else { return connection == 0 ? name : "a connection\(owner) that bypasses the node" }
        let text: String = Abridgment.of(statement, bytesMax: Self.describedBytesMax)
        let suspects: String = (heldStatements ?? []).filter(\.isSuspect).prefix(Self.suspectsMax)
            .map { Abridgment.of($0.text, bytesMax: Self.describedBytesMax) }.joined(separator: "; ")
        guard cause == nil else {
            return "a statement\(owner), \(text)" + (suspects.isEmpty ? "" : ", whose session ran \(suspects)")
        }
        return idleKind + owner + (suspects.isEmpty ? ", whose last statement was \(text)" : ", which ran \(suspects)")
    }

    package func killCommand(at address: String? = nil) -> String {
        if let session { return "ddbnode console \(address.map { $0 + " " } ?? "")-e '.kill \(session)'" }
        return connection == 0
            ? "XA RECOVER, and then XA COMMIT or XA ROLLBACK"
            : "the statement KILL \(connection ?? 0) on the database's socket of node \(node)"
    }
}

extension [SessionActivity] {
    /// Returns the rows of one node that matter most: blockers, then statements, each the oldest first.
    package func leading(of node: Int) -> [SessionActivity] {
        let blockers: Set<UInt> = Set(compactMap(\.blocker))
        func rank(_ row: SessionActivity) -> (Int, Int) {
            (row.connection.map(blockers.contains) == true ? 2 : row.cause == nil ? 0 : 1, row.elapsedMs)
        }
        return sorted { rank($0) > rank($1) }.prefix(200).map { found in
            var row: SessionActivity = found
            row.node = node
            return row
        }
    }
    package func blocker(of waiter: SessionActivity) -> SessionActivity? {
        waiter.blocker.flatMap { id in first { $0.node == waiter.node && $0.connection == id } }
    }

    /// The sessions at the ends of the chains of waits, each with those that wait for it directly or through others.
    /// The most harmful comes first.
    package var rootBlockers: [(blocker: SessionActivity, waiters: [SessionActivity])] {
        var found: [(blocker: SessionActivity, waiters: [SessionActivity])] = []
        for waiter in self {
            // A sample can show a cycle.
            guard
                let root = sequence(first: waiter, next: blocker).prefix(8).dropFirst().first(where: {
                    blocker(of: $0) == nil
                })
            else { continue }
            if let index = found.firstIndex(where: { $0.blocker == root }) {
                found[index].waiters.append(waiter)
            } else {
                found.append((root, [waiter]))
            }
        }
        return found.sorted { $0.waiters.count > $1.waiters.count }
    }

    package func json(gaps: [String]) -> JSON {
        .object([("sessions", json), ("gaps", .list(gaps.map { .text($0) }))])
    }

    private static func json(_ held: SessionActivity.HeldStatement) -> JSON {
        .object([("statement", .text(held.text)), ("suspect", .boolean(held.isSuspect))])
    }

    private var json: JSON {
        let blocking: [SessionActivity] = compactMap(blocker)
        return .list(
            map { row in
                .object([
                    ("node", .number(row.node)), ("name", .text(row.name)),
                    ("session", .number(row.session.map { Int($0) })), ("user", .text(row.user)),
                    ("from", .text(row.client)), ("state", .text(row.cause?.rawValue ?? "idle")),
                    ("ms", .number(row.elapsedMs)), ("transaction_ms", .number(row.transactionMs)),
                    ("statement", .text(row.statement)), ("database", .text(row.database)),
                    ("has_table_locks", .boolean(row.hasTableLocks == true)),
                    ("held_statements", .list((row.heldStatements ?? []).map(Self.json))),
                    ("progress_percent", .number(row.progressPercent)), ("blocked_by", .text(blocker(of: row)?.name)),
                    ("blocker_is_guessed", .boolean(row.isBlockerGuessed)),
                    ("kill", .text(blocking.contains(row) ? row.killCommand() : nil)),
                ])
            }
        )
    }
}
