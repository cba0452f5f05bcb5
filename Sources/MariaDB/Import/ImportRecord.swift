import AdminAPI
import BlockingClient
import ClusterModel
import ImportMachine

/// The durable state of an import: rows of the replicated table `ddbnode.import`, from which any master continues.
final class ImportRecord {
    enum Key: String, CaseIterable {
        case phase, address, user, password
        /// The source's position up to which the cluster has its transactions, and the creation time of that binlog
        /// file.
        case position, fileCreated = "file_created"
        /// The CAs by which the source's certificate is verified.
        case trustedCAs = "trusted_cas"
        /// The position and the header of the last DDL statement, which may have run.
        case pendingStatement = "pending_statement"
        /// The databases, accounts and settings that the cluster had before the import, and that an abort keeps.
        case existing
        /// The state of `StaleObjects`.
        case needsCopy = "needs_copy", staleTables = "stale_tables", readPositions = "read_positions"
        /// The names of the differences that the check has reported.
        case named
        /// The ID of the last complete comparison, and its result.
        case comparison, differences
        case notes, error
        /// The statements that undo the cutover's changes to the source.
        case restore
        case reverse, scheduler
        case cutoverMs = "cutover_ms"
        /// The source's binlog state at the cutover, and whether clients have written to it since.
        case sourceState = "source_state", sourceWrites = "source_writes"
    }

    private static let notesMax: Int = 200

    /// The connection on which the record and the followed transactions are committed.
    let connection: BlockingConnection
    private var values: [String: String] = [:]
    private let onChange: (ImportMachine.Record) -> Void

    init(_ cluster: TargetCluster, onChange: @escaping (ImportMachine.Record) -> Void) throws(OperationFailure) {
        connection = try cluster.connect(.main)
        self.onChange = onChange
        try cluster.awaitEarlierWorker(on: connection)
        let rows: [[String?]] = try connection.textRowsIfPresent("SELECT name, value FROM ddbnode.import")
        values = rows.valuesByName
        onChange(state)
    }

    /// A missing value is empty.
    subscript(key: Key) -> String { values[key.rawValue] ?? "" }

    var phase: ImportPhase { ImportPhase(rawValue: self[.phase]) ?? .none }

    private var state: ImportMachine.Record {
        var state: ImportMachine.Record = ImportMachine.Record(phase: phase)
        state.source = self[.address].isEmpty ? nil : "\(self[.user])@\(self[.address])"
        state.position = self[.position].isEmpty ? nil : self[.position]
        state.cutoverMs = Int(self[.cutoverMs])
        state.lastError = self[.error].isEmpty ? nil : self[.error]
        state.isReverse = !self[.reverse].isEmpty
        state.hasSourceWrites = !self[.sourceWrites].isEmpty
        state.mustRestoreSource = !self[.restore].isEmpty
        state.isCopyIncomplete = !self[.needsCopy].isEmpty || !self[.readPositions].isEmpty
        state.comparison = self[.comparison].isEmpty ? nil : self[.comparison]
        state.differences = rows(.differences).compactMap(ImportDifference.init)
        state.notes = list(.notes)
        return state
    }

    func rows(_ key: Key) -> [[String]] { HexRows.decode(self[key]) ?? [] }
    func list(_ key: Key) -> [String] { rows(key).first ?? [] }
    static func encode(_ list: [String]) -> String { HexRows.encode([list]) }

    /// Every copy of the programs and the accounts replaces these notes.
    static func isAboutRefusedObject(_ note: String) -> Bool { note.contains(" was left out") }

    func notes(adding new: [String], dropping isOutdated: (String) -> Bool = { _ in false }) -> String {
        var seen: Set<String> = []
        let all = (list(.notes).filter { !isOutdated($0) } + new).filter { seen.insert($0).inserted }
        return Self.encode(
            all.count > Self.notesMax ? all.prefix(Self.notesMax) + ["Further notes were omitted."] : all
        )
    }

    func source(_ cluster: TargetCluster) throws(OperationFailure) -> ImportSource {
        guard let address = NodeAddress(self[.address]),
            let password = ImportSource.password(sealed: self[.password], key: cluster.key)
        else {
            throw OperationFailure(
                """
                the source's password was stored under another cluster secret; run ddbnode import start again to renew \
                it
                """
            )
        }
        var source: ImportSource = ImportSource(address: address, user: self[.user], password: password)
        source.trustedCAs = self[.trustedCAs]
        return source
    }

    /// Replaces the record of any earlier import.
    func begin(_ initial: [Key: String]) throws(OperationFailure) {
        try connection.run(
            """
            CREATE TABLE IF NOT EXISTS ddbnode.import (name VARCHAR(32) CHARACTER SET ascii NOT NULL PRIMARY KEY, \
            value MEDIUMTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL) ENGINE=InnoDB
            """
        )
        try commit(Dictionary(uniqueKeysWithValues: Key.allCases.map { ($0, initial[$0] ?? "") }))
    }

    /// Stores the changes, and commits them together with the connection's open transaction, if there is one.
    func commit(_ changes: [Key: String]) throws(OperationFailure) {
        let rows = changes.map { "('\($0.rawValue)', \(Quoting.stringLiteral($1)))" }.joined(separator: ", ")
        try connection.run(
            "INSERT INTO ddbnode.import VALUES \(rows) ON DUPLICATE KEY UPDATE value = VALUES(value)",
            "COMMIT"
        )
        for (key, value) in changes { values[key.rawValue] = value }
        onChange(state)
    }
}
