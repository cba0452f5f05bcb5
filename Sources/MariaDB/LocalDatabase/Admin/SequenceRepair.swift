import ClusterModel
package import EventLoop
import MariaDBConnector
package import NodeLogging

/// Advances sequences past the values that an earlier master may have given out, before a database takes clients' writes.
///
/// Each sequence moves to its `SequenceMark`. Events and the database's socket leave no marks, and MariaDB does not log the values that a
/// default draws in a statement that involves a trigger, a stored function or a foreign key's parent. Such a sequence therefore also moves
/// past the values in its column. The repair is not logged, because each later master repeats it.
@LoopActor package struct SequenceRepair {
    private typealias Rows = [[String?]]

    /// The condition on `information_schema.COLUMNS c` for a column whose default may draw values that are not logged.
    nonisolated static let columnCondition: String = """
        c.COLUMN_DEFAULT LIKE '%nextval(`%' AND c.TABLE_SCHEMA NOT IN ('mysql', 'information_schema', 'performance_schema', 'sys') \
        AND (EXISTS (SELECT 1 FROM mysql.proc WHERE db <> 'sys' AND type <> 'PROCEDURE') \
        OR EXISTS (SELECT 1 FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA <> 'sys') \
        OR (c.TABLE_SCHEMA, c.TABLE_NAME) IN (SELECT UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME FROM information_schema.REFERENTIAL_CONSTRAINTS))
        """
    /// The condition for a default that is nothing but the sequence's value, as the server prints it.
    nonisolated static let repairableCondition: String = "c.COLUMN_DEFAULT REGEXP '^nextval[(]`([^`]|``)+`[.]`([^`]|``)+`[)]$'"

    /// An explicit value at the end of an integer type is a sentinel. A sequence that followed it would make every insert fail.
    private static let magnitudeMaxSQL: String = """
        FLOOR(0.99 * POW(2, IFNULL(ELT(FIELD(DATA_TYPE, 'tinyint', 'smallint', 'mediumint', 'int'), 8, 16, 24, 32) \
        - (COLUMN_TYPE NOT LIKE '%unsigned%'), 63)))
        """

    private let database: LocalDatabase
    private let log: NodeLog

    package init(_ database: LocalDatabase, _ log: NodeLog) {
        self.database = database
        self.log = log
    }

    /// Health reports a failure, which does not stop the node, because most columns have a key that refuses a repeated value.
    package func run(_ done: @escaping @LoopActor () -> Void) {
        database.sequenceProblem = nil
        query(SequenceMarks.listSQL) { found in
            database.sequences = database.sequenceProblem == nil ? found.map(SequenceName.init) : nil
            guard database.sequences != [] else { return done() }
            query(SequenceMarks.selectSQL, mayBeMissing: true) { advance(Array(SequenceMarks.marks($0))[...], done) }
        }
    }

    private func advance(_ marks: ArraySlice<(key: SequenceName, value: SequenceMark)>, _ done: @escaping @LoopActor () -> Void) {
        if let (sequence, mark) = marks.first {
            return query(SequenceMarks.advanceSQL(sequence, to: mark), mayBeMissing: true) { _ in advance(marks.dropFirst(), done) }
        }
        let columns = """
            SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, COLUMN_DEFAULT, NUMERIC_PRECISION, \(Self.magnitudeMaxSQL) \
            FROM information_schema.COLUMNS c WHERE \(Self.repairableCondition) AND \(Self.columnCondition)
            """
        query(columns) { repair($0[...], done) }
    }

    private func repair(_ columns: Rows.SubSequence, _ done: @escaping @LoopActor () -> Void) {
        guard let row = columns.first else { return done() }
        let table = "\(Quoting.identifier(row[0] ?? "")).\(Quoting.identifier(row[1] ?? ""))"
        let value = row[4] == nil ? "CAST(\(Quoting.identifier(row[2] ?? "")) AS SIGNED)" : Quoting.identifier(row[2] ?? "")
        let sequence = (row[3] ?? "").dropFirst("nextval(".count).dropLast()
        let next: @LoopActor (Rows) -> Void = { _ in repair(columns.dropFirst(), done) }
        // A sequence that cycles repeats its values by design.
        let stateSQL = """
            SELECT increment < 0, next_not_cached_value, IF(increment < 0, minimum_value, maximum_value), \
            CAST(GREATEST(cache_size, 1) - 1 AS DECIMAL(20)) * IF(increment = 0, @@auto_increment_increment, increment) \
            FROM \(sequence) WHERE NOT cycle_option
            """
        query(stateSQL) {
            guard let state = $0.first, let first = state[1], let end = state[2], let cached = state[3] else { return next([]) }
            let (function, limit, range) = state[0] == "1" ? ("MIN", "GREATEST", "\(end) AND \(first)") : ("MAX", "LEAST", "\(first) AND \(end)")
            let condition = "\(value) BETWEEN \(range) AND \(value) BETWEEN -\(row[5] ?? "0") AND \(row[5] ?? "0")"
            // The default may have filled the cache, from which any statement may then have drawn.
            query("SELECT \(limit)(CAST(\(function)(\(value)) AS DECIMAL(20)) + \(cached), \(end)) FROM \(table) WHERE \(condition)") {
                guard let last = $0.first?[0] else { return next([]) }
                log.notice("a sequence is advanced past the values of a column that draws from it", ["sequence": "\(sequence)", "table": table])
                query("DO SETVAL(\(sequence), \(last))", next)
            }
        }
    }

    private func query(_ sql: String, mayBeMissing: Bool = false, _ done: @escaping @LoopActor (Rows) -> Void) {
        database.control.query("SET STATEMENT sql_log_bin=0, sql_mode='', max_statement_time=10, lock_wait_timeout=2 FOR " + sql) { result in
            if case .failure(let error) = result, !mayBeMissing || !error.isMissingSequence {
                log.error("a sequence could not be advanced, and may repeat values", ["statement": sql, "error": "\(error)"])
                database.sequenceProblem =
                    "A sequence may repeat values, because this master could not advance it (\(error)): the log has the "
                    + "statement. Advance the sequence with SETVAL(); the next change of master or restart checks again."
            }
            done((try? result.get())?.rows ?? [])
        }
    }
}
