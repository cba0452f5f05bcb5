package import AdminAPI
package import BlockingClient
import ClusterModel

/// Copies one table of a restored database into the live cluster, under a name that is free.
package struct TableRestore: Sendable {
    /// Other engines keep their rows in memory, in other tables or on other servers.
    private static let storingEngines: Set<String> = ["InnoDB", "MyISAM", "Aria", "ARCHIVE", "CSV"]

    private let original: QualifiedName
    private let copy: QualifiedName

    package init(table: QualifiedName, as name: QualifiedName) {
        original = table
        copy = name
    }

    package func check(on live: BlockingConnection) throws(OperationFailure) {
        // The job may have waited through a switchover. A later one ends the connection.
        guard try live.textValue("SELECT @@GLOBAL.read_only") == "0" else { throw OperationFailure("this node is no longer master; run it again") }
        guard !copy.database.isEmpty, !Table.systemDatabases.contains(copy.database), (1...64).contains(copy.table.count) else {
            throw OperationFailure("the new name must be database.table, outside the system databases, with at most 64 characters")
        }
        let names = [copy.database, copy.table].map { Quoting.stringLiteral($0) }
        guard try live.rows("SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = \(names[0]) AND TABLE_NAME = \(names[1])").isEmpty else {
            throw OperationFailure("\(copy.quoted) exists, and is never overwritten; choose another name with --as")
        }
    }

    /// The copy has no foreign keys, whose names are taken and whose cascades would change it. It uses no sequence,
    /// which may be gone.
    private static func definition(of table: Table, on scratch: BlockingConnection) throws(OperationFailure) -> TableDefinition {
        var definition: TableDefinition = TableDefinition(DDLText(try scratch.rows("SHOW CREATE TABLE \(table.quotedName)").first, column: 1))
        definition.removeForeignKeys()
        definition.removeDefaultsFromSequences()
        try definition.restoreExactValues(of: table.quotedName, on: scratch)
        return definition
    }

    /// The rows go into a table with a temporary name, so that a failure leaves nothing that looks complete. Returns
    /// their number.
    package func run(from restored: RestoredDatabase, to live: BlockingConnection, progress: (String) throws(OperationFailure) -> Void)
        throws(OperationFailure) -> Int
    {
        let scratch = try restored.connect()
        let keepsCase: Bool = try scratch.textValue("SELECT @@lower_case_table_names") == "0"
        let name: [String] = [original.database, original.table].map { keepsCase ? $0 : $0.lowercased() }
        guard var table = try Table.named(database: name[0], name: name[1], on: scratch), !Table.systemDatabases.contains(table.database) else {
            throw OperationFailure("\(original.quoted) did not exist at \(restored.position), or was a view or a sequence")
        }
        // The copy computes these columns again, so they are not compared.
        table.zonedColumns = []
        guard Self.storingEngines.contains(table.engine) else {
            throw OperationFailure("a backup does not have the rows of \(original.quoted), whose engine is \(table.engine)")
        }
        if case let name = EmptiedTables.name(table.database, table.name), restored.incompleteTables.contains(name) {
            throw OperationFailure(EmptiedTables.explanation(name))
        }
        let partial = QualifiedName(database: copy.database, table: "ddbnode_partial_restore").quoted
        let definition: TableDefinition = try Self.definition(of: table, on: scratch)
        try live.run("CREATE DATABASE IF NOT EXISTS \(Quoting.identifier(copy.database))", "DROP TABLE IF EXISTS \(partial)")
        try live.run(bytes: definition.statement(named: partial))
        do throws(OperationFailure) {
            let loader = try RowLoader([live])
            defer { try? loader.finish() }
            try scratch.run("SET SESSION character_set_results=binary")
            try loader.copy(table, from: scratch, into: partial) { count throws(OperationFailure) in
                try progress("\(count) of about \(table.rowCount) rows are copied")
            }
            try loader.finish()
            let sums = try scratch.textRows(table.checksumSQL())
            guard try live.textRows(table.checksumSQL(ofCopy: partial)) == sums else {
                throw OperationFailure("the copy differs from the restored table")
            }
            try live.run("RENAME TABLE \(partial) TO \(copy.quoted)")
            return sums.first.flatMap { Int($0[0]) } ?? 0
        } catch {
            try? live.run("DROP TABLE IF EXISTS \(partial)")
            throw error
        }
    }
}
