import ClusterModel
package import EventLoop
import MariaDBConnector
import SchemaCatalog

/// Finds the connections whose locks keep a slave's database from applying the log.
@LoopActor package struct BlockingReaderAdmin {
    /// A thread that waits for a lock while it applies the log.
    package struct Waiter: Equatable, Sendable {
        let connectionID: String
        let statement: String
    }

    /// A row of `locksSQL`.
    private struct Lock {
        let connectionID: String
        let table: ObjectName
        let isOfClient: Bool

        init(_ row: inout RowReader) {
            connectionID = row.text()
            table = ObjectName(&row)
            isOfClient = row.flag()
        }
    }

    private static let waitersSQL: String = """
        SELECT ID, LEFT(INFO, 10000) FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND (USER = \
        'system user' OR USER = SUBSTRING_INDEX(USER(), '@', 1) AND INFO LIKE \
        '%=\(TemporaryIndexAdmin.urgentWaitSeconds),%\(TemporaryIndex.name)%') AND (STATE LIKE 'Waiting for %metadata \
        lock' OR STATE = 'Waiting for table level lock' OR ID IN (SELECT trx_mysql_thread_id FROM \
        information_schema.INNODB_TRX WHERE trx_state = 'LOCK WAIT'))
        """
    private static let clientsSQL: String = """
        SELECT ID FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND USER <> 'system user' \
        AND COMMAND NOT IN ('Binlog Dump', 'Daemon') AND IFNULL(STATE, '') NOT LIKE 'Waiting for %metadata lock'
        """
    private static let locksSQL: String = """
        SELECT THREAD_ID, TABLE_SCHEMA, TABLE_NAME, THREAD_ID IN (\(clientsSQL)) FROM \
        information_schema.METADATA_LOCK_INFO WHERE TABLE_SCHEMA <> '' AND TABLE_NAME <> ''
        """

    let connection: ControlConnection
    let isPrivate: Bool

    package func findWaiters(_ done: @escaping @LoopActor ([Waiter]) -> Void) {
        connection.query(Self.waitersSQL) {
            done(((try? $0.get())?.rows ?? []).decode { Waiter(connectionID: $0.text(), statement: $0.text()) })
        }
    }

    /// Ends the connections that block the waiters, and calls `done` with their IDs.
    ///
    /// Only the plugin `metadata_lock_info` shows who holds a lock. Without it, every reader that began before the wait
    /// is ended.
    package func endBlockers(of waiters: [Waiter], waitedMs: Int, done: @escaping @LoopActor ([String]) -> Void) {
        func end(_ ids: [String]) {
            for id in ids { connection.query("KILL CONNECTION \(id)") { _ in } }
            done(ids)
        }
        readLocks { locks in
            let holders = Self.blockers(of: waiters, locks: locks)
            guard holders.isEmpty else { return end(holders) }
            let older = """
                SET STATEMENT time_zone='SYSTEM' FOR \(Self.clientsSQL) AND (COMMAND <> 'Sleep' AND TIME_MS >= \
                \(max(waitedMs, 100)) OR ID IN (SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX WHERE \
                trx_started <= NOW() - INTERVAL \(waitedMs / 1000) SECOND))
                """
            connection.query(older) { result in
                end(
                    ((try? result.get())?.rows ?? []).firstColumn.filter { id in
                        !waiters.contains { $0.connectionID == id }
                    }
                )
            }
        }
    }

    /// Returns the clients that have a lock on a table that a waiter has locked too, or names in its statement.
    private static func blockers(of waiters: [Waiter], locks: [Lock]) -> [String] {
        let waiting = Set(waiters.map(\.connectionID))
        let locked: Set<ObjectName> = Set(locks.filter { waiting.contains($0.connectionID) }.map(\.table))
        let words = Set(
            waiters.flatMap {
                $0.statement.lowercased().split { !$0.isLetter && !$0.isNumber && $0 != "_" && $0 != "$" }
            }
        )
        let clients: [Lock] = locks.filter { $0.isOfClient && !waiting.contains($0.connectionID) }
        // DROP and RENAME have no lock on the table while they wait.
        let certain: [Lock] = clients.filter { locked.contains($0.table) }
        let named: [Lock] = clients.filter { words.contains($0.table.name.lowercased()[...]) }
        return Set((certain.isEmpty ? named : certain).map(\.connectionID)).sorted()
    }

    private func readLocks(_ done: @escaping @LoopActor ([Lock]) -> Void) {
        connection.query(Self.locksSQL) { result in
            guard case .failure = result, isPrivate else {
                return done((try? result.get())?.rows.decode(Lock.init) ?? [])
            }
            connection.query("INSTALL SONAME 'metadata_lock_info'") { installed in
                guard case .success = installed else { return done([]) }
                connection.query(Self.locksSQL) { result in
                    connection.query("UNINSTALL SONAME 'metadata_lock_info'") { _ in }
                    done((try? result.get())?.rows.decode(Lock.init) ?? [])
                }
            }
        }
    }
}
