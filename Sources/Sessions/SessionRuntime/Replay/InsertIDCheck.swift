import BinlogFormat
import ClusterModel
import Dispatch
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeCore
import ReplicationLog
import SchemaCatalog
import SessionMachine
import StatementGate

/// Checks that the AUTO_INCREMENT values of a replayed INSERT reach only its own rows, and that no other row has had
/// them.
///
/// The column must be unique, so the INSERT waits for any open transaction that has one of the values, and fails if its
/// row exists. Once the INSERT has run, the server's counter is past the values. Any other row that has had one is then
/// in the binlog.
struct InsertIDCheck {
    private struct Column {
        let table: TableMap.Name
        let index: Int
        let bytes: Int
        let increment: UInt64
        /// Whether the generated values of several rows are known to follow one another.
        let isConsecutive: Bool
    }

    private static let searchQueue: DispatchQueue = DispatchQueue(label: "ddbnode.insert-ids")
    private static let bytesByType: [String: Int] = [
        "tinyint": 1, "smallint": 2, "mediumint": 3, "int": 4, "bigint": 8,
    ]

    private let statement: Statement
    private let values: PinnedValues
    private let environment: SessionEnvironment
    private let lease: ConnectionLease
    private let mode: LexicalMode

    /// Returns nil if the statement has no pinned insert ID.
    init?(_ local: LocalStatement, _ environment: SessionEnvironment, _ lease: ConnectionLease, mode: LexicalMode) {
        guard let values = local.options.pinnedValues, values.insertID != 0 else { return nil }
        statement = local.statement
        self.values = values
        self.environment = environment
        self.lease = lease
        self.mode = mode
    }

    /// Whether this run of the database has generated the values itself, and therefore for no other statement.
    private var isOwnTerm: Bool { values.term != nil && values.term == environment.node.term }

    /// Nil unless only this term's transactions can have received the values again.
    private var searchStart: TermStart? {
        environment.node.termStart.flatMap { start in
            values.term.map { start.predecessors.contains($0.serverID) } == true ? start : nil
        }
    }

    /// Call this before the statement. If the answer is false, the statement must draw new values.
    func mayPin(_ done: @escaping (Bool) -> Void) {
        if isOwnTerm || searchStart != nil { findColumn { done($0 != nil) } } else { done(false) }
    }

    /// Call this after the statement, whose metadata lock now keeps the table as it is. If `done` receives an error,
    /// the replay must fail.
    func confirm(rowCount: UInt64, _ done: @escaping (ReplyError?) -> Void) {
        findColumn { column in
            guard let column else { return done(ReplyError(.notRepeatable, "the table has changed during the replay")) }
            guard rowCount > 0, !isOwnTerm else { return done(nil) }
            let refusal: ReplyError = ReplyError(
                .notRepeatable,
                "another row may have had the AUTO_INCREMENT value of the replayed statement"
            )
            guard let start = searchStart else { return done(refusal) }
            let span: UInt64 = rowCount == 1 || column.isConsecutive ? (rowCount - 1) * column.increment : .max
            let last: UInt64 = values.insertID + min(span, .max - values.insertID)
            let search: InsertedKeySearch = InsertedKeySearch(
                column.table,
                column: column.index,
                columnBytes: column.bytes,
                keys: values.insertID...last
            )
            environment.loop.run(on: Self.searchQueue) {
                search.findsNothing(since: start)
            } done: {
                if lease.isActive { done($0 ? nil : refusal) }
            }
        }
    }

    /// Calls `done` with nil unless the statement's own table is the only one that can draw the values, into a unique
    /// integer column.
    private func findColumn(_ done: @escaping (Column?) -> Void) {
        let current: [UInt8]? =
            if case .execution(let values) = statement.form { values.database } else {
                lease.connection.session.database
            }
        guard let insert = PlainInsert(statement.sql, statement.classification, mode: mode),
            let database = insert.database ?? current
        else {
            return done(nil)
        }
        let literal: ([UInt8]) -> String = {
            "CONVERT(\(SQLText.hexLiteral($0, in: lease.connection.charset)) USING utf8mb3)"
        }
        let schema: String = literal(database)
        let table: String = literal(insert.table)
        let functions: [String] = insert.calledNames.map { literal($0) + " COLLATE utf8mb3_general_ci" } + ["NULL"]
        let description: TableQuery = TableQuery(
            where: "TABLE_SCHEMA = \(schema) AND TABLE_NAME = \(table)",
            [.columns, .indexes],
            columnCondition: "EXTRA LIKE '%auto_increment%'"
        )
        // This has no row if a trigger or a stored function could draw values too.
        let incrementSQL: String = """
            SELECT @@GLOBAL.auto_increment_increment FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM \
            information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = \(schema) AND EVENT_OBJECT_TABLE = \(table) AND \
            \(ServerSQL.triggerFires(on: "INSERT"))) AND NOT EXISTS (SELECT 1 FROM mysql.proc WHERE \
            type <> 'PROCEDURE' AND name IN (\(functions.joined(separator: ", "))))
            """
        let statements: [String] = (description.statements + [incrementSQL]).map {
            "SET STATEMENT max_statement_time=2 FOR " + $0
        }
        environment.replayReadings.read(statements) { rows in
            guard lease.isActive else { return }
            let results: [[[String?]]] = rows ?? []
            let tables: [TableDescription] = description.tables(in: results)
            let increment: UInt64? = results.last?.firstColumn.first.flatMap { UInt64($0) }
            guard tables.count == 1, let described = tables.first, let increment else { return done(nil) }
            done(column(of: described, globalIncrement: increment, for: insert))
        }
    }

    private func column(of table: TableDescription, globalIncrement: UInt64, for insert: PlainInsert) -> Column? {
        guard let numbered = table.columns.first, let bytes = Self.bytesByType[numbered.type] else { return nil }
        // A view has no index.
        let isUnique: Bool = table.indexes.contains { $0.isUnique && $0.columns == [numbered.name] }
        guard isUnique else { return nil }
        let sessionIncrement: UInt64? = lease.connection.session.variables["auto_increment_increment"].flatMap {
            UInt64($0)
        }
        return Column(
            table: TableMap.Name(database: table.name.database, table: table.name.name),
            index: numbered.position - 1,
            bytes: bytes,
            increment: max(globalIncrement, sessionIncrement ?? 0),
            isConsecutive: !insert.mayMixExplicitValues(inColumn: numbered.name, isFirst: numbered.position == 1)
        )
    }
}
