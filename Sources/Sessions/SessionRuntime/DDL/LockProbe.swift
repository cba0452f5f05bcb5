import MariaDBConnector
import SchemaCatalog

/// Takes the locks that a DDL statement would wait for, and releases them at once. Its statements can change nothing,
/// so a timeout may end them.
///
/// It has a connection of its own, under the node's account. Any error but a timeout counts as a free lock, so the DDL
/// then gets the server's answer.
final class LockProbe {
    enum Lock: Hashable {
        /// The exclusive metadata lock of a table that the statement names.
        case table(ObjectName)
        /// InnoDB makes DDL wait for the writers of each table that refers to it.
        case child(ObjectName)

        var table: ObjectName {
            switch self {
            case .table(let name), .child(let name): name
            }
        }

        fileprivate var sql: String {
            switch self {
            // The server takes the lock, and then finds that the new name is in use.
            case .table(let name): "RENAME TABLE \(name.quoted) TO \(name.quoted)"
            case .child(let name): "LOCK TABLES \(name.quoted) READ"
            }
        }
    }

    /// A lock wait timeout, a deadlock, an interruption, and a statement's timeout.
    private static let blockedErrors: Set<UInt32> = [1205, 1213, 1317, 1969]

    private let environment: SessionEnvironment
    private let connection: ControlConnection
    private var threadID: String?
    private var isWaiting: Bool = false

    init(_ environment: SessionEnvironment) {
        self.environment = environment
        connection = ControlConnection(environment.loop, isLogged: false, reconnects: false)
        var target: DatabaseTarget? = environment.administratorConnection.target
        // With autocommit on, LOCK TABLES would take no lock in InnoDB.
        target?.setupStatements.append(
            "SET SESSION autocommit=0, innodb_table_locks=1, lock_wait_timeout=3600, innodb_lock_wait_timeout=3600"
        )
        connection.setTarget(target)
        connection.query("SELECT CONNECTION_ID()") { [weak self] in self?.threadID = try? $0.get().firstField }
    }

    func close() {
        if isWaiting, let threadID { environment.administratorConnection.query("KILL \(threadID)") { _ in } }
        connection.setTarget(nil)
    }

    /// Tries the locks one after another, so that it never holds one while it waits. Calls `done` with whether it has
    /// got them all.
    ///
    /// - Parameter milliseconds: the longest wait for each. With 0, no other client can queue behind the probe.
    func attempt(_ locks: ArraySlice<Lock>, milliseconds: Int, done: @escaping (Bool) -> Void) {
        guard let lock = locks.first else { return done(true) }
        let limit: String =
            milliseconds == 0
            ? "lock_wait_timeout=0, innodb_lock_wait_timeout=0" : "max_statement_time=\(Double(milliseconds) / 1000)"
        run("SET STATEMENT \(limit) FOR \(lock.sql)") { [self] isBlocked in
            isBlocked ? done(false) : attempt(locks.dropFirst(), milliseconds: milliseconds, done: done)
        }
    }

    /// Calls `done` with whether the writers of one of the tables wait anyway, as they do under another session's LOCK
    /// TABLES.
    func findBlockedWriters(of tables: ArraySlice<ObjectName>, done: @escaping (Bool) -> Void) {
        guard let table = tables.first else { return done(false) }
        run("SELECT 1 FROM \(table.quoted) LIMIT 0 FOR UPDATE NOWAIT") { [self] isBlocked in
            isBlocked ? done(true) : findBlockedWriters(of: tables.dropFirst(), done: done)
        }
    }

    /// Calls `done` with whether a transaction or a statement has been open for that long.
    func findOldBlocker(seconds: Int, done: @escaping (Bool) -> Void) {
        let sql: String = """
            SET STATEMENT time_zone='SYSTEM' FOR SELECT EXISTS (SELECT 1 FROM information_schema.INNODB_TRX WHERE \
            trx_started < NOW() - INTERVAL \(seconds) SECOND) OR EXISTS (SELECT 1 FROM information_schema.PROCESSLIST \
            WHERE COMMAND IN ('Query', 'Execute') AND TIME >= \(seconds))
            """
        connection.query(sql) { done((try? $0.get())?.firstField != "0") }
    }

    private func run(_ sql: String, done: @escaping (_ isBlocked: Bool) -> Void) {
        isWaiting = true
        connection.query(sql) { [self] result in
            isWaiting = false
            connection.runInOrder(["UNLOCK TABLES", "ROLLBACK"]) { _ in
                if case .failure(let error) = result {
                    done(Self.blockedErrors.contains(error.number))
                } else {
                    done(false)
                }
            }
        }
    }
}
