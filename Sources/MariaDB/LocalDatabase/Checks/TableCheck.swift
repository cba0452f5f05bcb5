import ClusterModel
package import EventLoop
package import MariaDBConnector
package import NodeLogging
import SchemaCatalog

/// Finds the tables that the database cannot read.
///
/// It opens every table after each start of the database, and again after a client has met a damaged one. It rechecks
/// the damaged tables until they are repaired or dropped. It reads one row of each table, so it does not find damage
/// deep inside an InnoDB table before a client does.
@LoopActor package final class TableCheck {
    private struct Table {
        /// The quoted name, qualified with its database.
        let name: String
        /// MyISAM and Aria tables record that they were not closed, and CHECK TABLE acts on that.
        let needsCheckTable: Bool
    }

    private static let recheckIntervalMs = 2000
    private static let rescanIntervalMs = 10_000
    private static let namesShownMax = 3
    /// Skips MEMORY tables, because opening one logs a TRUNCATE, and engines that may connect to other servers.
    /// A table whose engine is NULL has a damaged definition.
    private static let listTablesSQL = """
        SELECT TABLE_SCHEMA, TABLE_NAME, ENGINE FROM information_schema.TABLES WHERE TABLE_TYPE IN ('BASE TABLE', \
        'SYSTEM VERSIONED') AND BINARY TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'sys') AND \
        (ENGINE IS NULL OR ENGINE IN ('InnoDB', 'MyISAM', 'Aria', 'ARCHIVE') OR ENGINE = 'CSV' AND BINARY TABLE_SCHEMA \
        <> 'mysql')
        """

    private let connection: ControlConnection
    private let log: NodeLog
    private var target: DatabaseTarget?
    /// Increases with each change of target, so that late replies from the previous run of the database are ignored.
    private var generation = 0
    private var isRunning = false
    private var isScanDue = false
    private var hasScanned = false
    private var isAfterCrash = false
    private var lastRunMs = 0
    private var damagedTables: [(table: Table, error: UInt32)] = []

    package init(_ loop: EventLoop, log: NodeLog) {
        connection = ControlConnection(loop)
        self.log = log
    }

    /// A sentence for `health`; nil if every table is readable.
    package var healthProblem: String? {
        guard target != nil else { return nil }
        guard hasScanned else { return "This node is still checking that its tables are readable." }
        guard !damagedTables.isEmpty else { return nil }
        let names = damagedTables.prefix(Self.namesShownMax).map { "\($0.table.name) (error \($0.error))" }.joined(
            separator: ", "
        )
        let more =
            damagedTables.count > Self.namesShownMax ? " and \(damagedTables.count - Self.namesShownMax) more" : ""
        return
            """
            This node's database cannot read \(names)\(more): run .rebuild on it, after .switchover if it is the \
            master, or REPAIR TABLE.
            """
    }

    /// Sets the database to check. Nil means that it is down.
    ///
    /// - Parameter isNewRun: whether the database has started since the last target was set, which requires a full
    ///   scan.
    package func setTarget(_ new: DatabaseTarget?, isNewRun: Bool, afterCrash: Bool) {
        generation += 1
        target = new
        // The short timeout skips a table that another session has locked.
        target?.setupStatements.append("SET SESSION lock_wait_timeout=1")
        isScanDue = isScanDue || isRunning || isNewRun
        isRunning = false
        connection.setTarget(nil)
        guard isNewRun else { return }
        hasScanned = false
        isAfterCrash = afterCrash
        damagedTables = []
    }

    /// Call this when a client's statement has failed on a damaged table.
    package func requestScanAfterDamage() {
        isScanDue = true
        isAfterCrash = true
    }

    /// Starts a full scan, or a recheck of the damaged tables, if one is due.
    package func runDueChecks() {
        guard let target, !isRunning else { return }
        let idleMs = EventLoop.nowMs() - lastRunMs
        let scans = isScanDue && (!hasScanned || idleMs >= (damagedTables.isEmpty ? 0 : Self.rescanIntervalMs))
        guard scans || !isScanDue && !damagedTables.isEmpty && idleMs >= Self.recheckIntervalMs else { return }
        isRunning = true
        connection.setTarget(target)
        guard scans else { return check(damagedTables.map(\.table)[...], found: []) }
        isScanDue = false
        query(Self.listTablesSQL) { [self] result in
            guard case .success(let list) = result else { return finishRun(nil) }
            let tables: [Table] = list.rows.decode { row in
                let name: ObjectName = ObjectName(&row)
                let engine: String = row.text()
                return Table(name: name.quoted, needsCheckTable: ["MyISAM", "Aria"].contains(engine))
            }
            check(tables[...], found: [])
        }
    }

    private func check(_ tables: ArraySlice<Table>, found: [(table: Table, error: UInt32)]) {
        guard let table = tables.first else { return finishRun(found) }
        let next: @LoopActor (UInt32?) -> Void = { [self] error in
            check(tables.dropFirst(), found: found + (error.map { [(table, $0)] } ?? []))
        }
        // The index hint fails on a view, which would run a client's functions with the node's privileges.
        query("SELECT 1 FROM \(table.name) USE INDEX () LIMIT 1") { [self] result in
            if case .failure(let error) = result {
                return error.lostConnection ? finishRun(nil) : next(error.isTableDamage ? error.number : nil)
            }
            guard table.needsCheckTable else { return next(nil) }
            query("CHECK TABLE \(table.name) \(isAfterCrash ? "QUICK" : "FAST QUICK")") { result in
                next((try? result.get())?.rows.last?.last == "Corrupt" ? DatabaseError.crashedTableCode : nil)
            }
        }
    }

    /// - Parameter found: the damaged tables, or nil if the run was interrupted. A full scan then follows.
    private func finishRun(_ found: [(table: Table, error: UInt32)]?) {
        isRunning = false
        lastRunMs = EventLoop.nowMs()
        connection.setTarget(nil)
        guard let found else { return isScanDue = true }
        let known = Set(damagedTables.map(\.table.name))
        for entry in found.lazy.filter({ !known.contains($0.table.name) }).prefix(Self.namesShownMax) {
            log.logAndAudit(
                "a table is unreadable",
                ["table": entry.table.name, "error_number": "\(entry.error)"],
                as: .error
            )
        }
        damagedTables = found
        hasScanned = true
    }

    private func query(_ sql: String, _ done: @escaping @LoopActor (Result<SmallResult, DatabaseError>) -> Void) {
        let asked = generation
        connection.query(sql) { [weak self] in if self?.generation == asked { done($0) } }
    }
}
