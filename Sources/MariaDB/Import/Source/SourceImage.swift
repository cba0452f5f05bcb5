import AdminAPI
import BlockingClient
import SystemIO

/// The source's converted definitions, and a snapshot of its rows at the same binlog position.
///
/// DDL is not part of a snapshot. The definitions are therefore read first, and the binlog shows which of them may have
/// changed before the snapshot began.
struct SourceImage {
    private static let attemptsMax: Int = 10

    private(set) var definitions: [Definition] = []
    private(set) var losses: [Loss] = []
    let tables: [Table]
    let snapshot: SourceSnapshot
    /// The definitions and the rows of these tables are not reliable.
    private(set) var changed: Set<QualifiedName> = []
    private var hasOtherDDL: Bool = false

    /// - Parameters:
    ///   - isWanted: selects the definitions. Nil selects none.
    ///   - tables: lists the tables whose rows will be read.
    static func take(
        of server: ImportSource,
        _ source: BlockingConnection,
        timeoutSeconds: UInt32,
        definitions isWanted: ((Definition) -> Bool)?,
        tables: () throws(OperationFailure) -> [Table]
    ) throws(OperationFailure) -> SourceImage {
        for attempt in 1...attemptsMax {
            do throws(OperationFailure) {
                let image: SourceImage = try SourceImage(server, source, timeoutSeconds, isWanted, tables)
                if !image.hasOtherDDL { return image }
            } catch { guard Definition.absenceErrors.contains(error.number) else { throw error } }
            SystemThread.pause(milliseconds: 10 * attempt)
        }
        throw .transient("DDL on the source keeps changing its views, routines, triggers or events while they are read")
    }

    private init(
        _ server: ImportSource,
        _ source: BlockingConnection,
        _ timeoutSeconds: UInt32,
        _ isWanted: ((Definition) -> Bool)?,
        _ listTables: () throws(OperationFailure) -> [Table]
    ) throws(OperationFailure) {
        let start: SourcePosition? = source.isMariaDB ? try SourcePosition(endOf: source) : nil
        if let isWanted {
            let conversion: Conversion = try Conversion(from: source)
            definitions = try Definition.all(on: source, where: isWanted)
            for index in definitions.indices { losses += conversion.apply(to: &definitions[index]) }
        }
        tables = try listTables()
        snapshot = try SourceSnapshot(server, tables: tables, timeoutSeconds: timeoutSeconds)
        guard let start, let end = snapshot.position else { return }
        let changes: SourceBinlog.Changes = try SourceBinlog.changes(on: server, source, from: start, to: end)
        // The definition of a child shows the names of its parent, and DDL on that parent changes them.
        let names: Set<String> = Set(changes.tables.map(\.table))
        let children: [Definition] =
            names.isEmpty
            ? []
            : definitions.filter { table in
                table.table?.items.contains {
                    $0.has("foreign key") && $0.contains { $0.isName && names.contains($0.content) }
                } == true
            }
        changed = changes.tables.union(children.map(\.qualifiedName))
        hasOtherDDL = changes.hasOtherDDL && isWanted != nil
    }
}

extension Table {
    var qualifiedName: QualifiedName { QualifiedName(database: database, table: name) }

    /// Returns the tables whose rows an import copies. The cluster keeps its time zones if the source has none.
    static func imported(from source: BlockingConnection) throws(OperationFailure) -> [Table] {
        let hasZones: Bool = try !source.rows("SELECT 1 FROM mysql.time_zone LIMIT 1").isEmpty
        return try all(on: source) + (hasZones ? timeZoneTables(on: source) : [])
    }
}

extension OperationFailure {
    /// Whether DDL has changed a table since its definition was read, or since the snapshot began.
    var isFromChangedTable: Bool { Definition.absenceErrors.contains(number) || [1054, 1412, 4124].contains(number) }
}
