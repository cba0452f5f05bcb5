import AdminAPI
import BlockingClient
import ClusterModel

/// The tables and sequences of a restore, which keep temporary names in their live database until one RENAME publishes
/// them all.
///
/// They cannot wait in another database, because MariaDB does not move a table that has triggers.
struct StagingArea {
    private enum Phase { case staging, renaming, published }

    /// The beginning of every temporary name, and the comment of a placeholder.
    private static let mark: String = "ddbnode_partial_restore"

    let database: String
    /// The temporary name for each final one.
    private var temporaryNames: [String: QualifiedName] = [:]
    private var placeholders: [QualifiedName] = []
    private var nameCount: Int = 0
    private var phase: Phase = .staging

    init(in database: String) { self.database = database }

    static func isTemporary(_ name: String) -> Bool {
        name.hasPrefix(mark) && name.dropFirst(mark.count).wholeMatch(of: /(_\d+)?/) != nil
    }

    /// Returns the names of the tables and sequences that an unfinished restore has left.
    static func leftovers(in database: String, on server: BlockingConnection) throws(OperationFailure) -> Set<String> {
        let rows: [[String]] = try server.textRows(
            """
            SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE = 'SEQUENCE' AND TABLE_COMMENT = '\(mark)' FROM \
            information_schema.TABLES WHERE TABLE_SCHEMA = \(Quoting.stringLiteral(database)) AND TABLE_TYPE <> 'VIEW'
            """
        )
        let names: [String] = rows.decode { row in
            let name: QualifiedName = QualifiedName(row: &row)
            let isMarkedSequence: Bool = row.flag()
            return name.database == database && (isTemporary(name.table) || isMarkedSequence) ? name.table : nil
        }
        return Set(names)
    }

    /// The connection must not check foreign keys.
    func dropLeftovers(on live: BlockingConnection) throws(OperationFailure) {
        for name in try Self.leftovers(in: database, on: live).sorted() {
            try live.run("DROP TABLE \(qualified(name).quoted)")
        }
    }

    /// Returns the temporary name of a table or a sequence that has been added.
    subscript(name: String) -> QualifiedName? { temporaryNames[name] }

    /// Returns the temporary name under which the caller creates the object.
    mutating func add(_ name: String) -> QualifiedName {
        let temporary: QualifiedName = makeName()
        temporaryNames[name] = temporary
        return temporary
    }

    /// A column's default needs its sequence under the final name. Until the publication, that is a sequence that has
    /// run out.
    mutating func addPlaceholder(forSequence name: String, on live: BlockingConnection) throws(OperationFailure) {
        let temporary: String = makeName().quoted
        try live.run("CREATE SEQUENCE \(temporary) START 1 MINVALUE 1 MAXVALUE 2 NOCACHE COMMENT='\(Self.mark)'")
        // `DO` would turn an error into a warning.
        try live.run("SELECT SETVAL(\(temporary), 2)")
        try live.run("RENAME TABLE \(temporary) TO \(qualified(name).quoted)")
        placeholders.append(qualified(name))
    }

    /// The statement fails as a whole if a client has taken one of the names. It leaves the placeholders under
    /// temporary names.
    mutating func publish(on live: BlockingConnection) throws(OperationFailure) {
        var moves: [String] = []
        for placeholder in placeholders { moves.append("\(placeholder.quoted) TO \(makeName().quoted)") }
        moves += temporaryNames.sorted { $0.key < $1.key }.map { "\($0.value.quoted) TO \(qualified($0.key).quoted)" }
        phase = .renaming
        if !moves.isEmpty { try live.run("RENAME TABLE " + moves.joined(separator: ", ")) }
        phase = .published
    }

    /// Makes sure that no publication follows. Returns false if it has happened.
    ///
    /// An error of the RENAME proves nothing, and the statement may even still run. Only one of the two can find the
    /// table that is dropped here.
    func withdraw(on live: BlockingConnection) throws(OperationFailure) -> Bool {
        let unknownTableNumber: UInt32 = 1051
        guard phase == .renaming, let staged = temporaryNames.values.first else { return phase == .staging }
        do throws(OperationFailure) { try live.run("DROP TABLE \(staged.quoted)") } catch {
            guard error.number == unknownTableNumber else { throw error }
            return false
        }
        return true
    }

    private func qualified(_ name: String) -> QualifiedName { QualifiedName(database: database, table: name) }

    private mutating func makeName() -> QualifiedName {
        nameCount += 1
        return qualified("\(Self.mark)_\(nameCount)")
    }
}
