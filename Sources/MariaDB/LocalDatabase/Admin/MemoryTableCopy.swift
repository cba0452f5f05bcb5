import ClusterModel
package import SchemaCatalog

/// The SQL with which a master sends the rows of one MEMORY table to its slaves, without writing to that table.
///
/// The master fills a copy, which replicates like any table, and then logs a RENAME that swaps the copy with the table.
/// Temporary tables hide both names in the master's session, so the swap changes only the slaves. Each slave has either
/// all of its former rows or all of the master's.
package struct MemoryTableCopy {
    package static let copy: ObjectName = ObjectName(database: "ddbnode", name: "memory_copy")
    /// Only the swap uses this name.
    package static let spare: ObjectName = ObjectName(database: "ddbnode", name: "memory_spare")

    /// The `max_heap_table_size` of a slave's applier.
    static let tableBytesMax: Int = 4_294_966_272
    static let dropSQL: String = "DROP TABLE IF EXISTS \(copy.quoted)"

    private let name: ObjectName

    package init(of name: ObjectName) { self.name = name }

    /// One connection keeps writers out from these statements until `UNLOCK TABLES`.
    ///
    /// `LOCK TABLES … READ` would let a waiting writer block the other connection's read.
    package var lockSQL: [String] { ["SET SESSION lock_wait_timeout=1", "FLUSH TABLES \(name.quoted) WITH READ LOCK"] }

    /// Returns one row unless the table is empty. The index hint fails on a view, which would run a client's functions
    /// with the node's privileges.
    func firstRowSQL(withHistory: Bool) -> String {
        """
        SET STATEMENT lock_wait_timeout=1 FOR SELECT 1 FROM \(name.quoted)\(withHistory ? " FOR SYSTEM_TIME ALL" : "") \
        USE INDEX () LIMIT 1
        """
    }

    /// Removes whatever the steps have left.
    package var cleanupSQL: String { Self.block([dropTemporarySQL, "SET SESSION lock_wait_timeout=1", Self.dropSQL]) }

    private var dropTemporarySQL: String { "DROP TEMPORARY TABLE IF EXISTS \(name.quoted), \(Self.copy.quoted)" }

    /// Joins steps to one statement. A connection that is opened again between two statements would lack the temporary
    /// tables.
    package static func block(_ steps: [String]) -> String { "BEGIN NOT ATOMIC \(steps.map { $0 + "; " }.joined())END" }

    /// A second connection runs this while the table is locked, so that no DDL changes the columns before `steps`.
    package var columnsQuery: TableQuery { TableQuery(name, [.columns]) }

    /// Returns the statements that the second connection runs as one `block` while the table is locked.
    ///
    /// - Parameters:
    ///   - columns: the names that `columnsQuery` has found.
    ///   - lockHolder: the ID of the connection that has run `lockSQL`.
    package func steps(columns: [String], lockHolder: UInt64) -> [String] {
        preparingSQL + fillingSQL(columns: columns) + swappingSQL(lockHolder: lockHolder)
    }

    private var preparingSQL: [String] {
        let scope: SchemaScope = SchemaScope.table(name)
        let triggers: String =
            "information_schema.TRIGGERS WHERE \(scope.condition("EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE"))"
        return [
            """
            SET SESSION lock_wait_timeout=1, sql_mode='NO_AUTO_VALUE_ON_ZERO', check_constraint_checks=0, \
            max_heap_table_size=\(Self.tableBytesMax)
            """,
            dropTemporarySQL,
            // DDL may have changed the table before it was locked. A slave could not move a table with triggers to
            // another database.
            Self.require(
                """
                EXISTS (SELECT 1 FROM information_schema.TABLES WHERE \(scope.condition()) AND ENGINE = 'MEMORY' AND \
                TABLE_TYPE = 'BASE TABLE')
                """,
                else: "it has been altered"
            ),
            Self.require("NOT EXISTS (SELECT 1 FROM \(triggers))", else: "it has a trigger"),
            "CREATE OR REPLACE TABLE \(Self.copy.quoted) LIKE \(name.quoted)",
        ]
    }

    private func fillingSQL(columns: [String]) -> [String] {
        let condition: String = SchemaScope.table(name).condition()
        // `*` would omit invisible columns.
        let list: String = columns.map(Quoting.identifier).joined(separator: ", ")
        let insert: String = "INSERT INTO \(Self.copy.quoted) (\(list)) SELECT \(list) FROM \(name.quoted) USE INDEX ()"
        return [
            "SET @next = (SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE \(condition))",
            """
            IF @next > 1 THEN EXECUTE IMMEDIATE CONCAT('ALTER TABLE \(Self.copy.quoted) AUTO_INCREMENT = ', @next); \
            END IF
            """,
            "EXECUTE IMMEDIATE \(Quoting.stringLiteral(insert))",
            Self.require(
                "(SELECT COUNT(*) FROM \(Self.copy.quoted)) = (SELECT COUNT(*) FROM \(name.quoted))",
                else: "its copy is incomplete"
            ),
        ]
    }

    private func swappingSQL(lockHolder: UInt64) -> [String] {
        let table: String = name.quoted
        let copy: String = Self.copy.quoted
        let spare: String = Self.spare.quoted
        return [
            "CREATE TEMPORARY TABLE \(table) (unused INT) ENGINE=MEMORY",
            "CREATE TEMPORARY TABLE \(copy) (unused INT) ENGINE=MEMORY",
            Self.require(
                "EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = \(lockHolder))",
                else: "its lock was lost"
            ),
            "SET @before = @@last_gtid",
            "RENAME TABLE \(table) TO \(spare), \(copy) TO \(table), \(spare) TO \(copy)",
            Self.require("@@last_gtid <> @before", else: "this MariaDB does not log the renaming of temporary tables"),
            dropTemporarySQL,
            "DROP TABLE \(copy)",
        ]
    }

    private static func require(_ condition: String, else problem: String) -> String {
        "IF (\(condition)) IS NOT TRUE THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = '\(problem)'; END IF"
    }
}
