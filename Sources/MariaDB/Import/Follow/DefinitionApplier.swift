import BinlogFormat
import BlockingClient
import ClusterModel
import Digests

/// Applies the source's DDL exactly once, although it cannot commit together with the position.
///
/// The record first gets a fingerprint of the tables that the statement names. After a crash, a changed fingerprint
/// shows that the statement has run. Otherwise it runs again: nothing has been applied after it, so it has the same
/// effect, or fails because its effect exists.
struct DefinitionApplier {
    /// An object exists already, or is gone already.
    private static let repetitionErrors: Set<UInt32> = [
        1007, 1008, 1050, 1051, 1304, 1305, 1359, 1360, 1537, 1539, 4091, 4092,
    ]

    /// An event or a view is missing. The copy leaves out views that cannot be created, and the cluster drops an event
    /// that has expired.
    private static let absenceErrors: Set<UInt32> = [1539, 4092]

    let cluster: TargetCluster
    let record: ImportRecord
    let format: [UInt8]

    func apply(_ statement: SourceStatement, at position: SourcePosition) throws(OperationFailure) {
        guard statement.treatment != .account else { return try applyToAccounts(statement) }
        let earlier = record.list(.pendingStatement)
        let fingerprint = try fingerprint(of: statement)
        // One transaction can have several statements, which their headers tell apart.
        let key = "\(position) \(Digests.hex(Array(statement.event.prefix(EventHeader.byteCount))))"
        let isRepeated = earlier.first == key
        if !isRepeated { try record.commit([.pendingStatement: ImportRecord.encode([key, fingerprint])]) }
        if !isRepeated || earlier.last == fingerprint {
            let harmless = isRepeated ? Self.repetitionErrors : Self.absenceErrors
            do throws(OperationFailure) { try run(statement) } catch  where !harmless.contains(error.number) {
                if error.isTransient { throw error }
                // The statement has certainly not run, so its next attempt must fail in the same way.
                if !isRepeated { try record.commit([.pendingStatement: ""]) }
                throw OperationFailure(
                    "the source's \(statement.summary) statement after \(position) fails on the cluster with error \(error.number)"
                )
            } catch {}
        }
        guard statement.mayChooseEngine else { return }
        for table in try Table.all(on: record.connection) where !table.isTransactional {
            try record.connection.run("ALTER TABLE \(table.quotedName) ENGINE=InnoDB")
            try record.commit([
                .notes: record.notes(adding: [
                    "The table \(table.quotedName) was converted from \(table.engine) to InnoDB."
                ])
            ])
        }
    }

    /// The event sets the session's variables, so each statement gets a new connection.
    private func run(_ statement: SourceStatement) throws(OperationFailure) {
        let connection = try cluster.connect(.definitions)
        try connection.run("SET SESSION system_versioning_alter_history=KEEP")
        for event in [format, statement.event] { try connection.run(bytes: binlogStatement(event)) }
    }

    /// Repeating such a statement changes nothing. It can fail because the copy left its account out, which must not
    /// stop the import.
    private func applyToAccounts(_ statement: SourceStatement) throws(OperationFailure) {
        var reason = record.list(.existing).first { statement.names(account: String($0.trimmingPrefix("account "))) }
            .map {
                "it names the cluster's own \($0)"
            }
        if reason == nil {
            let connection = try cluster.connectForAccounts(creatingOn: record.connection)
            // The default database may have been dropped, and then the statement does not need it.
            try? connection.run("USE \(Quoting.identifier(statement.query.database))")
            try connection.run(
                "SET SESSION sql_mode='\((["NO_AUTO_CREATE_USER"] + statement.quotingModes).joined(separator: ","))'")
            do throws(OperationFailure) { try connection.run(statement.text) } catch {
                if error.isTransient { throw error }
                reason = "the cluster refuses it with error \(error.number), or had run it before a failover"
            }
        }
        guard let reason else { return }
        try record.commit([.notes: record.notes(adding: ["A \(statement.summary) statement was left out: \(reason)."])])
    }

    private func fingerprint(of statement: SourceStatement) throws(OperationFailure) -> String {
        let target = record.connection
        let text = statement.text.lowercased().replacing("``", with: "`")
        let tables = try target.textRows(
            "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES WHERE \(Table.isImported("TABLE_SCHEMA")) AND TABLE_TYPE <> 'VIEW'"
        )
        var parts: [String] = []
        // A statement in another character set may name any table.
        for row in tables where text.contains(row[1].lowercased()) || text.contains("\u{FFFD}") {
            let name = row.map(Quoting.identifier).joined(separator: ".")
            // A neighbouring release may compare this fingerprint after a failover, and computes it from text.
            let created: DDLText = DDLText(try target.rows("SHOW CREATE TABLE \(name)").first, column: 1)
            let definition: String = String(decoding: Definition.withoutCounter(created), as: UTF8.self)
            parts.append(
                name + definition
                    + (statement.maySwapTables ? try target.textRows("CHECKSUM TABLE \(name)").first?.last ?? "" : ""))
        }
        return Digests.hex(Digests.sha256(Array(parts.sorted().joined(separator: "\n").utf8)))
    }
}

/// The server applies the events of a BINLOG statement as a replica would, but logs them under its own ID and GTIDs.
func binlogStatement(_ events: [UInt8]) -> [UInt8] { Array("BINLOG '\(Digests.base64(events))'".utf8) }
