import ClusterModel
import EventLoop
import MariaDBConnector
import SchemaCatalog

/// Finds the moment at which a statement that may be DDL can be killed.
///
/// When InnoDB commits DDL, it waits for the metadata locks of the tables that refer to the changed one. A kill does
/// not end that wait. The server completes the change afterwards, but reports the kill and logs nothing. A kill is
/// therefore held back while the statement is in that wait, or could enter it before the kill arrives.
struct DDLKill {
    private static let pollMs: Int = 50
    private static let lockedError: UInt32 = 1205

    let environment: SessionEnvironment
    let threadID: UInt

    private var connection: ControlConnection { environment.administratorConnection }

    /// Calls `kill` once, as soon as that is safe. The statement may have ended by then.
    func whenSafe(_ kill: @escaping () -> Void) {
        mayWaitInCommit { isUnsafe in
            guard isUnsafe else { return kill() }
            environment.loop.after(milliseconds: Self.pollMs) { whenSafe(kill) }
        }
    }

    /// The process list has the statement that a routine runs now, which the session's own text does not show.
    private func mayWaitInCommit(_ done: @escaping (Bool) -> Void) {
        let fields: String = "DB, LEFT(INFO, 65536), STATE = 'Waiting for table metadata lock'"
        // A change that copies its table survives such a kill.
        connection.query(
            """
            SELECT \(fields) FROM information_schema.PROCESSLIST WHERE ID = \(threadID) AND STATE <> 'copy to tmp \
            table'
            """
        ) { result in
            var row: RowReader = RowReader((try? result.get())?.rows.first ?? [])
            let database: String = row.text()
            let statement: String = row.text()
            let waitsForLock: Bool = row.flag()
            let tables: [ObjectName] = Array(
                Set(DefinitionScope.changed(byRunning: statement, database: database).compactMap(\.table))
            )
            guard waitsForLock else { return hasLockedChild(tables, done) }
            // A statement that still waits for its own table can be killed. Only a granted exclusive lock keeps SHOW
            // CREATE out.
            findLocked(among: tables[...], by: { "SHOW CREATE TABLE \($0)" }, done: { hasLockedChild($0, done) })
        }
    }

    private func hasLockedChild(_ tables: [ObjectName], _ done: @escaping (Bool) -> Void) {
        guard !tables.isEmpty else { return done(false) }
        connection.findChildren(of: tables) { children in
            findLocked(among: children[...], by: { "SELECT 1 FROM \($0) LIMIT 0" }, done: { done(!$0.isEmpty) })
        }
    }

    private func findLocked(
        among tables: ArraySlice<ObjectName>,
        by statement: @escaping (String) -> String,
        done: @escaping ([ObjectName]) -> Void
    ) {
        guard let table = tables.first else { return done([]) }
        connection.query("SET STATEMENT lock_wait_timeout=0 FOR \(statement(table.quoted))") { result in
            let isLocked: Bool =
                if case .failure(let error) = result { error.number == Self.lockedError } else { false }
            findLocked(among: tables.dropFirst(), by: statement) { done($0 + (isLocked ? [table] : [])) }
        }
    }
}
