import ClusterModel
package import EventLoop
package import MariaDBConnector
package import NodeLogging

/// Keeps `ENGINE=MEMORY` tables consistent, although a restart empties them on one node only.
///
/// - A starting slave opens each table with logging off, because the server would log a TRUNCATE under a GTID of its own.
/// - A master that begins to serve writes each table's rows to the log again, so that all nodes have them.
/// - The master rewrites the rows again when a slave's database has restarted. Until then, that slave skips missing rows
///   (`MemoryTableErrorSkipper`).
///
/// A rewrite is two transactions, because MariaDB logs a TRUNCATE by itself. A crash between them empties the table, as it would on one server.
@LoopActor package final class MemoryTables {
    private static let retryDelayMs = 5000
    /// A short delay lets one rewrite serve several nodes that restart at the same time.
    private static let startDelayMs = 200

    private static let listTablesSQL = """
        SELECT CONCAT('`', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', REPLACE(TABLE_NAME, '`', '``'), '`') AS name, TABLE_SCHEMA, TABLE_NAME \
        FROM information_schema.TABLES t \
        WHERE ENGINE = 'MEMORY' AND TABLE_TYPE = 'BASE TABLE'
        """

    /// Opens every MEMORY table, skipping those that fail. The server logs a TRUNCATE when it first opens one.
    static let openAllTablesSQL = """
        BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; \
        FOR each_table IN (\(listTablesSQL)) DO EXECUTE IMMEDIATE CONCAT('DO (SELECT COUNT(*) FROM ', each_table.name, ' USE INDEX () WHERE 0)'); END FOR; END
        """

    /// Excludes tables with INSERT triggers, which would fire again for each rewritten row.
    private static let listRewritableTablesSQL = """
        \(listTablesSQL) AND NOT EXISTS (SELECT 1 FROM information_schema.TRIGGERS g WHERE g.EVENT_OBJECT_SCHEMA = t.TABLE_SCHEMA \
        AND g.EVENT_OBJECT_TABLE = t.TABLE_NAME AND g.EVENT_MANIPULATION = 'INSERT')
        """

    private static let temporaryTableName = "ddbnode.memory_rows"

    private let loop: EventLoop
    private let log: NodeLog
    private let isServingMaster: @LoopActor () -> Bool
    private let isChangingMaster: @LoopActor () -> Bool
    /// A dedicated connection, because the rewrite may have to wait for a table that a client has locked.
    package let connection: ControlConnection
    private var timer: TimerID?
    /// A switchover must wait for this, because the old master could not roll the rewrite back.
    package private(set) var isRewriting: Bool = false

    package init(_ loop: EventLoop, log: NodeLog, isServingMaster: @escaping @LoopActor () -> Bool, isChangingMaster: @escaping @LoopActor () -> Bool)
    {
        self.loop = loop
        self.log = log
        connection = ControlConnection(loop)
        self.isServingMaster = isServingMaster
        self.isChangingMaster = isChangingMaster
    }

    /// On a master, replicates the contents of its MEMORY tables to all nodes.
    package func scheduleRewrite() { scheduleRewrite(after: Self.startDelayMs) }

    private func scheduleRewrite(after milliseconds: Int) {
        loop.cancel(timer)
        timer = loop.after(milliseconds: milliseconds) { [weak self] in self?.beginRewrite() }
    }

    private func beginRewrite() {
        guard isServingMaster() else { return }
        guard !isChangingMaster() else { return scheduleRewrite(after: Self.startDelayMs) }
        guard !isRewriting else { return scheduleRewrite(after: Self.retryDelayMs) }
        isRewriting = true
        // After a restart of this database, opening the tables truncates them on all nodes, including the tables that are not rewritten.
        connection.query(Self.openAllTablesSQL) { [weak self] _ in
            self?.connection.query(Self.listRewritableTablesSQL) { [weak self] result in
                switch result {
                case .success(let tables): self?.rewriteTables(tables.rows.map { $0.map { $0 ?? "" } }[...])
                case .failure(let error): self?.finishRewrite("\(error)")
                }
            }
        }
    }

    /// - Parameter tables: rows of `listTablesSQL`.
    private func rewriteTables(_ tables: ArraySlice<[String]>) {
        guard let row = tables.first, case let table = row[0] else { return finishRewrite(nil) }
        // `*` would omit invisible columns.
        let listColumns: String = """
            SET @columns = (SELECT GROUP_CONCAT('`', REPLACE(COLUMN_NAME, '`', '``'), '`' ORDER BY ORDINAL_POSITION) FROM information_schema.COLUMNS \
            WHERE TABLE_SCHEMA = \(Quoting.stringLiteral(row[1])) AND TABLE_NAME = \(Quoting.stringLiteral(row[2])))
            """
        func withColumns(_ before: String, _ after: String) -> String {
            "EXECUTE IMMEDIATE CONCAT(\(Quoting.stringLiteral(before)), @columns, \(Quoting.stringLiteral(after)))"
        }
        // Row order and AUTO_INCREMENT values are preserved. The index hint fails on a view, which would run a client's functions with the
        // node's privileges.
        let statements = [
            "SET SESSION lock_wait_timeout=1, sql_mode='NO_AUTO_VALUE_ON_ZERO', check_constraint_checks=0", "LOCK TABLES \(table) WRITE",
            listColumns, withColumns("CREATE OR REPLACE TEMPORARY TABLE \(Self.temporaryTableName) SELECT ", " FROM \(table) USE INDEX ()"),
            "TRUNCATE TABLE \(table)", withColumns("INSERT INTO \(table) (", ") SELECT * FROM \(Self.temporaryTableName)"),
        ]
        connection.runInOrder(statements) { [weak self] result in
            guard let self else { return }
            self.connection.query("DROP TEMPORARY TABLE IF EXISTS \(Self.temporaryTableName)") { _ in }
            self.connection.query("UNLOCK TABLES") { [weak self] _ in
                if case .failure(let error) = result { self?.finishRewrite("\(table): \(error)") } else { self?.rewriteTables(tables.dropFirst()) }
            }
        }
    }

    private func finishRewrite(_ problem: String?) {
        isRewriting = false
        guard let problem, isServingMaster() else { return }
        log.warning("the rows of a MEMORY table can't be written to the log for the other nodes; trying again", ["why": problem])
        scheduleRewrite(after: Self.retryDelayMs)
    }
}
