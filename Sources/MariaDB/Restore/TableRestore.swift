package import AdminAPI
package import BlockingClient
import ClusterModel

/// Copies a table or a whole database from a restored server into the live cluster, under a name that is free.
package struct TableRestore: Sendable {
    package typealias Progress = (String) throws(OperationFailure) -> Void

    /// Other engines keep their rows in memory, in other tables or on other servers.
    private static let storingEngines: Set<String> = ["InnoDB", "MyISAM", "Aria", "ARCHIVE", "CSV"]

    private static let partialName: String = "ddbnode_partial_restore"

    private let request: TableRestoreRequest

    package init(_ request: TableRestoreRequest) { self.request = request }

    private var copy: QualifiedName { request.copy }
    private var isWholeDatabase: Bool { request.table.table.isEmpty }

    package func check(on live: BlockingConnection) throws(OperationFailure) {
        // The job may have waited through a switchover. A later one ends the connection.
        guard try live.textValue("SELECT @@GLOBAL.read_only") == "0" else { throw OperationFailure("this node is no longer master; run it again") }
        guard !copy.database.isEmpty, !Table.systemDatabases.contains(copy.database), copy.table.isEmpty == isWholeDatabase, copy.table.count <= 64
        else {
            throw OperationFailure(
                "the new name must be \(isWholeDatabase ? "a database" : "database.table"), outside the system databases, with at most 64 characters")
        }
        let names: [String] = [copy.database, copy.table].map { Quoting.stringLiteral($0) }
        let isTaken: Bool =
            isWholeDatabase
            ? try Definition.list(on: live, in: Self.stored(copy.database, on: live)).contains { $0.kind != .database }
            : try !live.rows("SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = \(names[0]) AND TABLE_NAME = \(names[1])").isEmpty
        guard isTaken else { return }
        throw OperationFailure(
            "\(isWholeDatabase ? Quoting.identifier(copy.database) : copy.quoted) exists, and is never overwritten; choose another name with --as")
    }

    private static func stored(_ name: String, on server: BlockingConnection) throws(OperationFailure) -> String {
        try server.textValue("SELECT @@lower_case_table_names") == "0" ? name : name.lowercased()
    }

    /// - Parameter connect: opens a connection to the live database.
    package func run(from restored: RestoredDatabase, connect: () throws(OperationFailure) -> BlockingConnection, progress: Progress)
        throws(OperationFailure) -> RestoredTable
    {
        let (scratch, live): (BlockingConnection, BlockingConnection) = (try restored.connect(), try connect())
        // The restore has taken time, in which a client may have used the name.
        try check(on: live)
        let original: QualifiedName = QualifiedName(
            database: try Self.stored(request.table.database, on: scratch), table: try Self.stored(request.table.table, on: scratch))
        var objects: RestoredObjects = try RestoredObjects(original, as: copy, scratch: restored.connect(), live: connect())
        let rowCount: Int
        if isWholeDatabase {
            rowCount = try copyDatabase(original.database, restored, scratch, live, &objects, progress)
        } else {
            guard let table = try Table.named(database: original.database, name: original.table, on: scratch),
                !Table.systemDatabases.contains(table.database)
            else {
                throw OperationFailure("\(original.quoted) did not exist at \(restored.position), or was a view or a sequence")
            }
            if let reason = Self.lackOfRows(table, in: restored) { throw OperationFailure(reason) }
            try live.run("CREATE DATABASE IF NOT EXISTS \(Quoting.identifier(copy.database))")
            rowCount = try copyRows(of: table, objects.definition(of: table), as: copy, scratch, live, progress)
            try objects.addToTable(foreignKeys: request.keepsForeignKeys, triggers: request.keepsTriggers)
        }
        var result: RestoredTable = RestoredTable(rowCount: rowCount, position: "\(restored.position)", time: restored.time.text)
        (result.objects, result.omissions) = (objects.summary, objects.omissions)
        return result
    }

    private static func lackOfRows(_ table: Table, in restored: RestoredDatabase) -> String? {
        guard storingEngines.contains(table.engine) else {
            return "a backup does not have the rows of \(table.quotedName), whose engine is \(table.engine)"
        }
        let name: String = EmptiedTables.name(table.database, table.name)
        return restored.incompleteTables.contains(name) ? EmptiedTables.explanation(name) : nil
    }

    private func copyDatabase(
        _ database: String, _ restored: RestoredDatabase, _ scratch: BlockingConnection, _ live: BlockingConnection, _ objects: inout RestoredObjects,
        _ progress: Progress
    ) throws(OperationFailure) -> Int {
        guard !Table.systemDatabases.contains(database) else { throw OperationFailure("only a restore of the cluster brings back a system database") }
        guard objects.hasDatabase else {
            throw OperationFailure("the database \(Quoting.identifier(database)) did not exist at \(restored.position)")
        }
        var rowCount: Int = 0
        do throws(OperationFailure) {
            try objects.createDatabaseAndSequences()
            if try Table.named(database: database, name: Self.partialName, on: scratch) != nil {
                objects.omit("The table \(Self.partialName)", because: "it is the rest of an unfinished restore")
            }
            let tables: [Table] = try Table.all(in: database, on: scratch).filter { $0.name != Self.partialName }
            for (index, table) in tables.enumerated() {
                let name: QualifiedName = QualifiedName(database: copy.database, table: table.name)
                if let reason = Self.lackOfRows(table, in: restored) {
                    if table.engine == "MEMORY" { try live.run(bytes: objects.definition(of: table).statement(named: name.quoted)) }
                    objects.omit(table.engine == "MEMORY" ? "The rows of \(table.name)" : "The table \(table.name)", because: reason)
                    continue
                }
                rowCount += try copyRows(of: table, objects.definition(of: table), as: name, scratch, live) { text throws(OperationFailure) in
                    try progress("table \(index + 1) of \(tables.count): \(text)")
                }
            }
            try objects.addToDatabase()
        } catch { throw error.adding("\(Quoting.identifier(copy.database)) is incomplete, so drop it before you try again") }
        return rowCount
    }

    /// The rows go into a table with a temporary name, so that a failure leaves nothing that looks complete. Returns their number.
    private func copyRows(
        of found: Table, _ definition: TableDefinition, as name: QualifiedName, _ scratch: BlockingConnection, _ live: BlockingConnection,
        _ progress: Progress
    ) throws(OperationFailure) -> Int {
        var table: Table = found
        // The copy computes these columns again, so they are not compared.
        table.zonedColumns = []
        let partial: String = QualifiedName(database: name.database, table: Self.partialName).quoted
        try live.run("DROP TABLE IF EXISTS \(partial)")
        try live.run(bytes: definition.statement(named: partial))
        do throws(OperationFailure) {
            let loader: RowLoader = try RowLoader([live])
            defer { try? loader.finish() }
            try scratch.run("SET SESSION character_set_results=binary")
            try loader.copy(table, from: scratch, into: partial) { count throws(OperationFailure) in
                try progress("\(count) of about \(table.rowCount) rows are copied")
            }
            try loader.finish()
            let sums: [[String]] = try scratch.textRows(table.checksumSQL())
            guard try live.textRows(table.checksumSQL(ofCopy: partial)) == sums else {
                throw OperationFailure("the copy of \(table.quotedName) differs from the restored table")
            }
            try live.run("RENAME TABLE \(partial) TO \(name.quoted)")
            return sums.first.flatMap { Int($0[0]) } ?? 0
        } catch {
            try? live.run("DROP TABLE IF EXISTS \(partial)")
            throw error
        }
    }
}
