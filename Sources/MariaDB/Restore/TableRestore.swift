package import AdminAPI
package import BlockingClient
import ClusterModel

/// Copies a table or a whole database from a restored server into the live cluster, under a name that is free.
///
/// Applications see the tables, with their rows, keys and triggers, all at once or not at all (`StagingArea`).
package struct TableRestore: Sendable {
    package typealias Progress = (String) throws(OperationFailure) -> Void
    package typealias Connector = () throws(OperationFailure) -> BlockingConnection

    /// The restored server.
    struct Source {
        let position: Position
        let time: Moment
        /// The tables that lack rows, as `EmptiedTables` names them.
        var emptiedTables: [String] = []
        var skippedTables: SkippedTables = SkippedTables()
        let connect: Connector
    }

    /// Other engines keep their rows in memory, in other tables or on other servers.
    private static let storingEngines: Set<String> = ["InnoDB", "MyISAM", "Aria", "ARCHIVE", "CSV"]

    private let request: TableRestoreRequest

    package init(_ request: TableRestoreRequest) { self.request = request }

    private var copy: QualifiedName { request.copy }
    private var isWholeDatabase: Bool { request.table.table.isEmpty }
    private var quotedCopy: String { isWholeDatabase ? Quoting.identifier(copy.database) : copy.quoted }

    package func check(on live: BlockingConnection) throws(OperationFailure) {
        try Self.requireMaster(live)
        guard !copy.database.isEmpty, !Table.systemDatabases.contains(copy.database),
            copy.table.isEmpty == isWholeDatabase, copy.table.count <= 64
        else {
            throw OperationFailure(
                """
                the new name must be \(isWholeDatabase ? "a database" : "database.table"), outside the system \
                databases, with at most 64 characters
                """
            )
        }
        guard !StagingArea.isTemporary(copy.table) else {
            throw OperationFailure("the restore itself uses that name; choose another one with --as")
        }
        let database: String = try Self.stored(copy.database, on: live)
        let leftovers: Set<String> = try StagingArea.leftovers(in: database, on: live)
        let names: [String] = [copy.database, copy.table].map { Quoting.stringLiteral($0) }
        let isTaken: Bool =
            isWholeDatabase
            ? try Definition.list(on: live, in: database).contains {
                $0.kind != .database && !leftovers.contains($0.owner?.table ?? "")
            }
            : try !live.rows(
                "SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = \(names[0]) AND TABLE_NAME = \(names[1])"
            ).isEmpty
        guard isTaken else { return }
        let alternative: String =
            isWholeDatabase && !leftovers.isEmpty ? ", or drop it if it has only the rest of an unfinished restore" : ""
        throw OperationFailure(
            "\(quotedCopy) exists, and is never overwritten; choose another name with --as\(alternative)"
        )
    }

    /// The job may have waited through a switchover. A later one ends the connection.
    private static func requireMaster(_ live: BlockingConnection) throws(OperationFailure) {
        guard try live.textValue("SELECT \(ServerSQL.isWritable)") == "1" else {
            throw OperationFailure("this node is no longer master; run it again")
        }
    }

    private static func stored(_ name: String, on server: BlockingConnection) throws(OperationFailure) -> String {
        try server.textValue("SELECT @@lower_case_table_names") == "0" ? name : name.lowercased()
    }

    /// - Parameter connect: opens a connection to the live database.
    package func run(from restored: RestoredDatabase, connect: Connector, progress: Progress) throws(OperationFailure)
        -> RestoredTable
    {
        let source: Source = Source(
            position: restored.position,
            time: restored.time,
            emptiedTables: restored.incompleteTables,
            skippedTables: restored.skippedTables,
            connect: restored.connect
        )
        return try run(from: source, connect: connect, progress: progress)
    }

    func run(from source: Source, connect: Connector, progress: Progress) throws(OperationFailure) -> RestoredTable {
        let scratch: BlockingConnection = try source.connect()
        let live: BlockingConnection = try connect()
        // The restore has taken time, in which a client may have used the name.
        try check(on: live)
        let original: QualifiedName = QualifiedName(
            database: try Self.stored(request.table.database, on: scratch),
            table: try Self.stored(request.table.table, on: scratch)
        )
        var objects: RestoredObjects = try RestoredObjects(
            original,
            as: copy,
            scratch: source.connect(),
            live: connect()
        )
        let tables: [Table] =
            try isWholeDatabase ? tables(of: original, source, scratch, objects) : [table(original, source, scratch)]
        var staging: StagingArea = StagingArea(in: try Self.stored(copy.database, on: live))
        var rowCount: Int = 0
        do throws(OperationFailure) {
            try staging.dropLeftovers(on: live)
            if isWholeDatabase {
                try objects.createDatabaseAndSequences(in: &staging)
                rowCount = try stage(tables, source, scratch, live, &objects, &staging, progress)
                try objects.addForeignKeys(in: staging)
                try objects.addTriggersRoutinesAndEvents(in: staging)
            } else {
                try live.run("CREATE DATABASE IF NOT EXISTS \(Quoting.identifier(copy.database))")
                let staged: QualifiedName = staging.add(copy.table)
                rowCount = try copyRows(
                    of: tables[0],
                    objects.definition(of: tables[0]),
                    into: staged,
                    scratch,
                    live,
                    progress
                )
                try objects.add(toTable: staged, foreignKeys: request.keepsForeignKeys, triggers: request.keepsTriggers)
            }
            try staging.publish(on: live)
            if isWholeDatabase {
                try objects.addViews()
                try staging.dropLeftovers(on: live)
            }
        } catch { throw error.adding(cleanUp(staging, objects.createdPrograms, connect: connect)) }
        var result: RestoredTable = RestoredTable(
            rowCount: rowCount,
            position: "\(source.position)",
            time: source.time.text
        )
        result.objects = objects.summary
        result.omissions = source.skippedTables.notes + objects.omissions
        return result
    }

    /// Removes what a failed restore has not published, and returns a sentence about what is left.
    private func cleanUp(_ staging: StagingArea, _ programs: [Definition], connect: Connector) -> String {
        do throws(OperationFailure) {
            let live: BlockingConnection = try connect()
            try Self.requireMaster(live)
            let isWithdrawn: Bool = try staging.withdraw(on: live)
            // The server accepts the DROP of a package only in that mode.
            for program in programs.reversed() where isWithdrawn {
                let mode: String = [.package, .packageBody].contains(program.kind) ? "ORACLE" : ""
                try live.run(
                    "SET SESSION sql_mode='\(mode)'",
                    "DROP \(program.kind.rawValue) IF EXISTS \(program.quotedName)"
                )
            }
            try staging.dropLeftovers(on: live)
            guard !isWithdrawn else { return "nothing was restored" }
            let views: String =
                ", but views may be missing; restore the database under another name to get their definitions"
            return isWholeDatabase
                ? "\(quotedCopy) has all of its tables\(views)" : "\(quotedCopy) is complete nevertheless"
        } catch {
            return
                """
                \(quotedCopy) has either all of its rows, keys and triggers or none; run the command again, which also \
                removes the temporary tables
                """
        }
    }

    private func table(_ original: QualifiedName, _ source: Source, _ scratch: BlockingConnection)
        throws(OperationFailure) -> Table
    {
        guard let table = try Table.named(database: original.database, name: original.table, on: scratch),
            !Table.systemDatabases.contains(table.database)
        else {
            throw OperationFailure(
                "\(original.quoted) did not exist at \(source.position), or was a view or a sequence"
            )
        }
        if let reason = Self.lackOfRows(table, in: source) { throw OperationFailure(reason) }
        if let gtid = source.skippedTables.since[original] {
            throw OperationFailure(
                """
                the archive's rows do not fit \(original.quoted) from \(gtid) on; restore it with --before-gtid \(gtid)
                """
            )
        }
        return table
    }

    private func tables(
        of original: QualifiedName,
        _ source: Source,
        _ scratch: BlockingConnection,
        _ objects: RestoredObjects
    )
        throws(OperationFailure) -> [Table]
    {
        let database: String = original.database
        guard !Table.systemDatabases.contains(database) else {
            throw OperationFailure("only a restore of the cluster brings back a system database")
        }
        guard objects.hasDatabase else {
            throw OperationFailure("the database \(Quoting.identifier(database)) did not exist at \(source.position)")
        }
        return try Table.all(in: database, on: scratch).filter { !StagingArea.isTemporary($0.name) }
    }

    private static func lackOfRows(_ table: Table, in source: Source) -> String? {
        guard storingEngines.contains(table.engine) else {
            return "a backup does not have the rows of \(table.quotedName), whose engine is \(table.engine)"
        }
        let name: String = EmptiedTables.name(table.database, table.name)
        return source.emptiedTables.contains(name) ? EmptiedTables.explanation(name) : nil
    }

    /// Returns the number of rows.
    private func stage(
        _ tables: [Table],
        _ source: Source,
        _ scratch: BlockingConnection,
        _ live: BlockingConnection,
        _ objects: inout RestoredObjects,
        _ staging: inout StagingArea,
        _ progress: Progress
    ) throws(OperationFailure) -> Int {
        var rowCount: Int = 0
        for (index, table) in tables.enumerated() {
            if let reason = Self.lackOfRows(table, in: source) {
                let isMemory: Bool = table.engine == "MEMORY"
                if isMemory {
                    try live.run(bytes: objects.definition(of: table).statement(named: staging.add(table.name).quoted))
                }
                objects.omit(isMemory ? "The rows of \(table.name)" : "The table \(table.name)", because: reason)
                continue
            }
            let staged: QualifiedName = staging.add(table.name)
            rowCount += try copyRows(of: table, objects.definition(of: table), into: staged, scratch, live) {
                text throws(OperationFailure) in
                try progress("table \(index + 1) of \(tables.count): \(text)")
            }
        }
        return rowCount
    }

    /// Creates the table, fills it, and compares it with the restored one. Returns the number of rows.
    private func copyRows(
        of found: Table,
        _ definition: TableDefinition,
        into staged: QualifiedName,
        _ scratch: BlockingConnection,
        _ live: BlockingConnection,
        _ progress: Progress
    ) throws(OperationFailure) -> Int {
        var table: Table = found
        // The copy computes these columns again, so they are not compared.
        table.zonedColumns = []
        try live.run(bytes: definition.statement(named: staged.quoted))
        let loader: RowLoader = try RowLoader([live])
        defer { try? loader.finish() }
        try scratch.run("SET SESSION character_set_results=binary")
        try loader.copy(table, from: scratch, into: staged.quoted) { count throws(OperationFailure) in
            try progress("\(count) of about \(table.rowCount) rows are copied")
        }
        try loader.finish()
        let sums: [Table.Checksum] = try Table.Checksum.read(table.checksumSQL(), on: scratch)
        guard try Table.Checksum.read(table.checksumSQL(ofCopy: staged.quoted), on: live) == sums else {
            throw OperationFailure("the copy of \(table.quotedName) differs from the restored table")
        }
        return sums.first?.rowCount ?? 0
    }
}
