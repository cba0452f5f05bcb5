import ClusterModel
package import EventLoop
package import MariaDBConnector
package import NodeLogging
import SchemaCatalog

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

    private static let temporaryTableName = "ddbnode.memory_rows"

    private let loop: EventLoop
    private let log: NodeLog
    private let schema: SchemaReader
    private let isServingMaster: @LoopActor () -> Bool
    private let isChangingMaster: @LoopActor () -> Bool
    /// A dedicated connection, because the rewrite may have to wait for a table that a client has locked.
    package let connection: ControlConnection
    private var timer: TimerID?
    /// A switchover must wait for this, because the old master could not roll the rewrite back.
    package private(set) var isRewriting: Bool = false

    package init(
        _ loop: EventLoop, _ schema: SchemaReader, log: NodeLog, isServingMaster: @escaping @LoopActor () -> Bool,
        isChangingMaster: @escaping @LoopActor () -> Bool
    ) {
        self.loop = loop
        self.log = log
        self.schema = schema
        connection = ControlConnection(loop)
        self.isServingMaster = isServingMaster
        self.isChangingMaster = isChangingMaster
    }

    /// Returns SQL that opens every MEMORY table, skipping those that fail. The server logs a TRUNCATE when it first opens one.
    static func openingSQL(_ schema: SharedSchema) -> String {
        let reads: [String] = schema.objects(with: .memory).map { "DO (SELECT COUNT(*) FROM \($0.name.quoted) USE INDEX () WHERE 0); " }
        return "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; \(reads.joined())END"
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
        schema.afterReading { [self] in
            guard schema.hasListedTables else { return finishRewrite("the tables are not known") }
            // An INSERT trigger would fire again for each rewritten row.
            let tables: [ObjectName] = schema.shared.objects(with: .memory).filter { !$0.traits.contains(.hasInsertTrigger) }.map(\.name)
            // After a restart of this database, opening the tables truncates them on all nodes, including the tables that are not rewritten.
            connection.query(Self.openingSQL(schema.shared)) { [weak self] _ in self?.rewriteTables(tables[...]) }
        }
    }

    private func rewriteTables(_ tables: ArraySlice<ObjectName>) {
        guard let name = tables.first, case let table = name.quoted else { return finishRewrite(nil) }
        // `*` would omit invisible columns.
        let listColumns: String = """
            SET @columns = (SELECT GROUP_CONCAT('`', REPLACE(COLUMN_NAME, '`', '``'), '`' ORDER BY ORDINAL_POSITION) FROM information_schema.COLUMNS \
            WHERE \(SchemaScope.table(name).condition()))
            """
        func withColumns(_ before: String, _ after: String) -> String {
            "EXECUTE IMMEDIATE CONCAT(\(Quoting.stringLiteral(before)), @columns, \(Quoting.stringLiteral(after)))"
        }
        // DDL may have given the table another engine before it was locked.
        let requireMemory: String = """
            IF NOT EXISTS (SELECT 1 FROM information_schema.TABLES WHERE \(SchemaScope.table(name).condition()) AND ENGINE = 'MEMORY') \
            THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'it has been altered'; END IF
            """
        // Row order and AUTO_INCREMENT values are preserved. The index hint fails on a view, which would run a client's functions with the
        // node's privileges.
        let statements = [
            "SET SESSION lock_wait_timeout=1, sql_mode='NO_AUTO_VALUE_ON_ZERO', check_constraint_checks=0", "LOCK TABLES \(table) WRITE",
            requireMemory, listColumns,
            withColumns("CREATE OR REPLACE TEMPORARY TABLE \(Self.temporaryTableName) SELECT ", " FROM \(table) USE INDEX ()"),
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
