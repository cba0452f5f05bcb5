import ClusterModel
package import EventLoop
import MariaDBConnector
package import NodeLogging
import SchemaCatalog

/// Advances sequences past the values that an earlier master may have given out, before a database takes clients'
/// writes.
///
/// Each sequence moves to its `SequenceMark`. Events and the database's socket leave no marks, and MariaDB does not log
/// the values that a default draws in a statement that involves a trigger, a stored function or a foreign key's parent.
/// Such a sequence therefore also moves past the values in its column. The repair is not logged, because each later
/// master repeats it.
@LoopActor package struct SequenceRepair {
    private typealias Rows = [[String?]]

    /// A column whose default may draw values that are not logged.
    struct UnloggedDefault {
        let table: ObjectName
        let column: TableDescription.Column

        /// The quoted name, if the default is nothing but the sequence's value.
        var sequence: Substring? {
            column.defaultExpression.wholeMatch(of: /nextval\((`(?:[^`]|``)+`\.`(?:[^`]|``)+`)\)/)?.1
        }

        /// An explicit value at the end of an integer type is a sentinel. A sequence that followed it would make every
        /// insert fail.
        var magnitudeMax: UInt64 {
            let bits: Int? = ["tinyint": 8, "smallint": 16, "mediumint": 24, "int": 32][column.type]
            return UInt64(
                0.99 * Double(UInt64(1) << (bits.map { column.fullType.contains("unsigned") ? $0 : $0 - 1 } ?? 63))
            )
        }
    }

    /// The values that a sequence has yet to give out, as SQL numbers.
    private struct Remainder {
        let isDescending: Bool
        let first: String
        let end: String
        /// The distance from the first value in a full cache to the last.
        let cacheSpan: String

        /// A sequence that cycles has no row, because it repeats its values by design.
        static func selectSQL(_ sequence: Substring) -> String {
            """
            SELECT increment < 0, next_not_cached_value, IF(increment < 0, minimum_value, maximum_value), \
            CAST(GREATEST(cache_size, 1) - 1 AS DECIMAL(20)) * IF(increment = 0, @@auto_increment_increment, \
            increment) FROM \(sequence) WHERE NOT cycle_option
            """
        }

        init?(_ row: inout RowReader) {
            isDescending = row.flag()
            guard let first = row.optionalText(), let end = row.optionalText(), let cacheSpan = row.optionalText()
            else { return nil }
            self.first = first
            self.end = end
            self.cacheSpan = cacheSpan
        }
    }

    private static let numericTypes: Set<String> = [
        "tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "float", "double", "bit",
    ]

    private let database: LocalDatabase
    private let log: NodeLog

    package init(_ database: LocalDatabase, _ log: NodeLog) {
        self.database = database
        self.log = log
    }

    /// Health reports a failure, which does not stop the node, because most columns have a key that refuses a repeated
    /// value.
    package func run(_ done: @escaping @LoopActor () -> Void) {
        database.sequenceProblem = nil
        database.schema.afterReading {
            guard database.schema.hasListedTables else {
                report("the sequences are not known", statement: "-")
                return done()
            }
            guard database.schema.shared.traits.contains(.sequence) else { return done() }
            query(SequenceMarks.selectSQL, mayBeMissing: true) { advance(Array(SequenceMarks.marks($0))[...], done) }
        }
    }

    static func findUnloggedDefaults(
        _ schema: SharedSchema,
        on connection: ControlConnection,
        done: @escaping ([UnloggedDefault]) -> Void
    ) {
        let all: [UnloggedDefault] = schema.objects(with: .drawsByDefault).flatMap { table in
            table.drawingColumns.map { UnloggedDefault(table: table.name, column: $0) }
        }
        guard !all.isEmpty, schema.traits.isDisjoint(with: [.function, .hasTrigger]) else { return done(all) }
        connection.query(CascadeGraph.foreignKeysSQL) { result in
            let parents: Set<ObjectName>? = (try? result.get()).map { CascadeGraph($0.rows).parents }
            done(all.filter { parents?.contains($0.table) ?? true })
        }
    }

    private func advance(
        _ marks: ArraySlice<(key: ObjectName, value: SequenceMark)>,
        _ done: @escaping @LoopActor () -> Void
    ) {
        if let (sequence, mark) = marks.first {
            return query(SequenceMarks.advanceSQL(sequence, to: mark), mayBeMissing: true) { _ in
                advance(marks.dropFirst(), done)
            }
        }
        Self.findUnloggedDefaults(database.schema.shared, on: database.control) { repair($0[...], done) }
    }

    private func repair(_ defaults: ArraySlice<UnloggedDefault>, _ done: @escaping @LoopActor () -> Void) {
        guard let unlogged = defaults.first else { return done() }
        let next: @LoopActor (Rows) -> Void = { _ in repair(defaults.dropFirst(), done) }
        guard let sequence = unlogged.sequence else { return next([]) }
        let table: String = unlogged.table.quoted
        let column: String = Quoting.identifier(unlogged.column.name)
        let value: String = Self.numericTypes.contains(unlogged.column.type) ? column : "CAST(\(column) AS SIGNED)"
        query(Remainder.selectSQL(sequence)) {
            guard let rest = $0.decode(Remainder.init).first else { return next([]) }
            let function: String = rest.isDescending ? "MIN" : "MAX"
            let limit: String = rest.isDescending ? "GREATEST" : "LEAST"
            let range: String = rest.isDescending ? "\(rest.end) AND \(rest.first)" : "\(rest.first) AND \(rest.end)"
            let condition =
                "\(value) BETWEEN \(range) AND \(value) BETWEEN -\(unlogged.magnitudeMax) AND \(unlogged.magnitudeMax)"
            // The default may have filled the cache, from which any statement may then have drawn.
            query(
                """
                SELECT \(limit)(CAST(\(function)(\(value)) AS DECIMAL(20)) + \(rest.cacheSpan), \(rest.end)) FROM \
                \(table) WHERE \(condition)
                """
            ) {
                guard let last = $0.firstColumn.first else { return next([]) }
                log.notice(
                    "a sequence is advanced past the values of a column that draws from it",
                    ["sequence": "\(sequence)", "table": table]
                )
                query("SELECT SETVAL(\(sequence), \(last))", next)
            }
        }
    }

    private func query(_ sql: String, mayBeMissing: Bool = false, _ done: @escaping @LoopActor (Rows) -> Void) {
        database.control.query(
            "SET STATEMENT sql_log_bin=0, sql_mode='', max_statement_time=10, lock_wait_timeout=2 FOR " + sql
        ) { result in
            if case .failure(let error) = result, !mayBeMissing || !error.isMissingSequence {
                report("\(error)", statement: sql)
            }
            done((try? result.get())?.rows ?? [])
        }
    }

    private func report(_ error: String, statement: String) {
        log.error("a sequence could not be advanced, and may repeat values", ["statement": statement, "error": error])
        database.sequenceProblem =
            "A sequence may repeat values, because this master could not advance it (\(error)): the log has the "
            + "statement. Advance the sequence with SETVAL(); the next change of master or restart checks again."
    }
}
