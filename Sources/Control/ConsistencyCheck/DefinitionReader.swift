import BlockingClient
import ByteCoding
import ClusterModel
import Digests
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import SchemaCatalog
import TableChecksums

/// Reads the digests of this node's definitions and accounts.
@LoopActor final class DefinitionReader {
    private typealias Entry = DefinitionPage.Entry

    private static let tablesPerPage: Int = 100
    private static let objectsPerPage: Int = 500
    private static let catchUpMsMax: Int = 5000
    private static let lockedError: UInt32 = 1205
    /// The database or the table does not exist.
    private static let missingErrors: Set<UInt32> = [1049, 1146]
    private static let runningSQL: String = """
        SELECT DB, LEFT(INFO, 65536) FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() \
        AND INFO RLIKE '(?i)\\\\b(create|alter|drop|rename|grant|revoke|password|role)\\\\b'
        """

    private let context: NodeContext
    /// It is not logged, because the first use of a MEMORY table would otherwise write to a slave's binlog.
    private let connection: ControlConnection

    init(_ context: NodeContext) {
        self.context = context
        connection = ControlConnection(context.loop, isLogged: false)
        connection.setTarget(context.adminTarget)
        context.database.control.linkedConnections.append(connection)
    }

    private var changes: DefinitionChanges { context.database.schema.shared.definitionChanges }

    func read(_ start: DefinitionPage.Start, isPortable: Bool, atLeast sequence: UInt64) async throws(VerifyError)
        -> DefinitionReply
    {
        guard await context.appliedPosition.reaches(sequence: sequence, withinMs: Self.catchUpMsMax, on: context.loop)
        else {
            throw .catchUpTimedOut("it has not applied transaction \(sequence) yet")
        }
        var reply: DefinitionReply = DefinitionReply(cursor: changes.cursor)
        do throws(DatabaseError) { reply.page = try await readPage(start, isPortable: isPortable) } catch {
            throw Self.failure(error)
        }
        return reply
    }

    /// DDL takes effect before it is logged. Any that the page shows is therefore either still running, or within the
    /// position that is read last.
    func readReference(_ start: DefinitionPage.Start, isPortable: Bool) async throws(VerifyError) -> DefinitionReply {
        var reply: DefinitionReply = try await read(start, isPortable: isPortable, atLeast: 0)
        do throws(DatabaseError) {
            let running: [(database: String, statement: String)] = try await connection.result(of: Self.runningSQL).rows
                .decode { (database: $0.text(), statement: $0.text()) }
            let changing: [DefinitionScope] = running.flatMap {
                DefinitionScope.changed(byRunning: $0.statement, database: $0.database)
            }
            reply.changedScopes = changing.filter(start.scope.overlaps)
            reply.sequence =
                Position(list: try await connection.result(of: "SELECT @@GLOBAL.gtid_binlog_pos").firstField ?? "")?
                .sequence ?? 0
        } catch {
            throw Self.failure(error)
        }
        return reply
    }

    private static func failure(_ error: DatabaseError) -> VerifyError {
        if error.lostConnection { return .nodeLost("its database: \(error)") }
        return error.number == lockedError
            ? .schemaChanged(error.messageText) : .failed(ServerMessageRedactor.withoutValues("\(error)"))
    }

    // MARK: Pages

    private func readPage(_ start: DefinitionPage.Start, isPortable: Bool) async throws(DatabaseError) -> DefinitionPage
    {
        var page: DefinitionPage = DefinitionPage()
        page.version = try await connection.result(of: "SELECT SUBSTRING_INDEX(VERSION(), '-', 1)").firstField ?? ""
        page.isComparable = start.scope.kind != .accounts || context.database.isPrivate
        guard page.isComparable else { return page }
        let isAfterStart: (DefinitionName) -> Bool = { name in start.after.map { name > $0 } ?? true }
        guard start.scope.kind == .tables, let database = start.scope.database else {
            let rows: [[String?]] = try await query(
                DefinitionQueries.selectDigests(in: start.scope, isPortable: isPortable)
            )
            let entries: [Entry] = rows.decode(Self.entry).filter { isAfterStart($0.name) }.sorted {
                $0.name < $1.name
            }
            page.entries = Array(entries.prefix(Self.objectsPerPage))
            page.end = entries.count > Self.objectsPerPage ? page.entries.last?.name : nil
            return page
        }
        let rows: [[String?]] = try await query(DefinitionQueries.selectTableNames(in: start.scope))
        let names: [DefinitionName] = rows.decode { DefinitionName(.table, database: database, name: $0.text()) }
            .filter(
                isAfterStart
            ).sorted()
        for name in names.prefix(Self.tablesPerPage) {
            if let entry = try await readTable(name, isPortable: isPortable) { page.entries.append(entry) }
        }
        page.end = names.count > Self.tablesPerPage ? names[Self.tablesPerPage - 1] : nil
        return page
    }

    private static func entry(_ row: inout RowReader) -> Entry? {
        guard let kind = DefinitionName.Kind(rawValue: row.text()) else { return nil }
        let name: DefinitionName = DefinitionName(kind, database: row.text(), name: row.text())
        return Entry(name, digest: row.text(), trait: row.optionalText().flatMap(Entry.Trait.init))
    }

    /// Returns nil if the table has been dropped.
    private func readTable(_ name: DefinitionName, isPortable: Bool) async throws(DatabaseError) -> Entry? {
        let table: ObjectName = ObjectName(database: name.database, name: name.name)
        do throws(DatabaseError) {
            var text: String = try await showCreate("TABLE", table)
            let isDependent: Bool = !text.hasPrefix("CREATE TABLE") || text.contains(" REFERENCES ")
            let exactValues: String = isPortable ? "" : try await readExactValues(of: table, printedAs: text)
            if isPortable {
                text = try await describe(table)
            } else if text.hasSuffix(" SEQUENCE=1") {
                text = try await showCreate("SEQUENCE", table)
            }
            let digest: [UInt8] = Digests.sha1(Array((DefinitionQueries.comparablePart(of: text) + exactValues).utf8))
            return Entry(name, digest: Hex.encode(digest), trait: isDependent ? .dependent : nil)
        } catch {
            guard !error.lostConnection else { throw error }
            return Self.missingErrors.contains(error.number)
                ? nil : Entry(name, digest: "", trait: error.number == Self.lockedError ? .locked : .unreadable)
        }
    }

    /// The server prints some characters as `?`. It logs `CREATE TABLE … SELECT` with that text, so a slave may really
    /// have that character.
    private func readExactValues(of table: ObjectName, printedAs text: String) async throws(DatabaseError) -> String {
        guard text.hasPrefix("CREATE TABLE"), text.utf8.contains(UInt8(ascii: "?")) else { return "" }
        var values: String = ""
        for sql in TableDefinition(DDLText(Array(text.utf8))).exactValuesSQL(of: table.quoted) {
            values += "\n" + (try await connection.result(of: DefinitionQueries.settingsSQL + sql).firstField ?? "")
        }
        return values
    }

    private func showCreate(_ kind: String, _ table: ObjectName) async throws(DatabaseError) -> String {
        try await connection.result(of: DefinitionQueries.settingsSQL + "SHOW CREATE \(kind) \(table.quoted)")
            .createStatement
    }

    private func describe(_ table: ObjectName) async throws(DatabaseError) -> String {
        let description: TableQuery = TableQuery(table, [.columns, .indexes])
        var results: [[[String?]]] = []
        for sql in description.statements { results.append(try await query(sql)) }
        return description.tables(in: results).first.map(DefinitionQueries.portablePart) ?? ""
    }

    /// `information_schema` skips a locked table with a warning, which this turns into the error.
    private func query(_ sql: String) async throws(DatabaseError) -> [[String?]] {
        var rows: Result<SmallResult, DatabaseError> = .failure(.closed)
        // Both statements are queued at once, so that none of another request comes between them.
        connection.query(DefinitionQueries.settingsSQL + sql) { rows = $0 }
        let warnings: [ServerWarning] = ServerWarning.all(in: try await connection.result(of: "SHOW WARNINGS").rows)
        guard !warnings.contains(where: { $0.number == Self.lockedError }) else {
            throw DatabaseError(number: Self.lockedError, state: "HY000", message: Array("a table is locked".utf8))
        }
        return try rows.get().rows
    }
}
