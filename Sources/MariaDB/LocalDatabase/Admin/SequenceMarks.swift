import ClusterModel
package import MariaDBConnector
package import SchemaCatalog

/// The first value of a sequence that the master has not put into its cache.
package struct SequenceMark: Equatable, Sendable {
    let value: Int128
    /// The number of times that the sequence has cycled.
    let round: UInt64

    /// Reads two fields.
    fileprivate init?(_ row: inout RowReader) {
        guard let value: Int128 = row.number(), let round: UInt64 = row.number() else { return nil }
        self.value = value
        self.round = round
    }
}

/// A row of `SequenceMarks.stateSQL`.
package struct SequenceState: Sendable {
    package let mark: SequenceMark
    private let direction: Int128

    package init?(_ fields: [String?]) {
        var row: RowReader = RowReader(fields)
        guard let increment: Int128 = row.number(), let mark = SequenceMark(&row) else { return nil }
        self.mark = mark
        direction = increment < 0 ? -1 : 1
    }

    /// Returns this state's mark, or the other one if the sequence reaches that later.
    package func mark(notBefore other: SequenceMark?) -> SequenceMark {
        guard let other, (other.round, other.value * direction) > (mark.round, mark.value * direction) else {
            return mark
        }
        return other
    }
}

/// The SQL for `ddbnode.sequences`, the replicated table that has the mark of each sequence in use.
package enum SequenceMarks {
    package static let createSQL: String = """
        CREATE TABLE IF NOT EXISTS ddbnode.sequences (db VARBINARY(256) NOT NULL, name VARBINARY(256) NOT NULL, \
        next_value DECIMAL(20) NOT NULL, round BIGINT UNSIGNED NOT NULL, PRIMARY KEY (db, name)) ENGINE=InnoDB
        """
    package static let selectSQL: String = "SELECT db, name, next_value, round FROM ddbnode.sequences"

    /// Returns the marks in the result of `selectSQL`.
    package static func marks(_ rows: [[String?]]) -> [ObjectName: SequenceMark] {
        let marks: [(ObjectName, SequenceMark)] = rows.decode { row in
            let sequence: ObjectName = ObjectName(&row)
            return SequenceMark(&row).map { (sequence, $0) }
        }
        return Dictionary(marks) { $1 }
    }

    /// The query fails instead of waiting for a lock. Its result does not depend on `character_set_results` or
    /// `sql_select_limit`.
    package static func stateSQL(_ sequence: ObjectName) -> String {
        let columns: [String] = ["increment", "next_not_cached_value", "cycle_count"].map { "CAST(`\($0)` AS BINARY)" }
        return
            """
            SET STATEMENT lock_wait_timeout=0 FOR SELECT \(columns.joined(separator: ", ")) FROM \(sequence.quoted) \
            LIMIT 1
            """
    }

    /// Returns the statements that turn the table's rows from `old` into `new`.
    package static func storeSQL(_ new: [ObjectName: SequenceMark], over old: [ObjectName: SequenceMark]) -> [String] {
        let changed: [String] = new.filter { old[$0.key] != $0.value }.map {
            "(\(literals($0.key)), \($0.value.value), \($0.value.round))"
        }
        let gone: [String] = old.keys.filter { new[$0] == nil }.map { "(\(literals($0)))" }
        return (changed.isEmpty ? [] : ["REPLACE INTO ddbnode.sequences VALUES \(changed.joined(separator: ", "))"])
            + (gone.isEmpty
                ? [] : ["DELETE FROM ddbnode.sequences WHERE (db, name) IN (\(gone.joined(separator: ", ")))"])
    }

    private static func literals(_ name: ObjectName) -> String {
        "\(Quoting.stringLiteral(name.database)), \(Quoting.stringLiteral(name.name))"
    }

    /// The server ignores a mark that the sequence has passed. `DO` would hide an error.
    package static func advanceSQL(_ sequence: ObjectName, to mark: SequenceMark) -> String {
        "SELECT SETVAL(\(sequence.quoted), \(mark.value), 0, \(mark.round))"
    }
}

extension DatabaseError {
    /// Besides a missing table, these are ER_BAD_FIELD_ERROR, ER_NOT_SEQUENCE and ER_UNKNOWN_SEQUENCES.
    package var isMissingSequence: Bool { isMissingTable || [1054, 4089, 4091].contains(number) }
}
