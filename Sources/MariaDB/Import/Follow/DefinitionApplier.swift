import AdminAPI
import BinlogFormat
import BlockingClient
import ByteCoding
import StatementGate

/// Gives the source's DDL the outcome on the cluster that it had on the source.
///
/// A statement runs only where both servers treat it alike: on databases, and on InnoDB tables if it is deterministic.
/// Its objects are copied again in every other case, and if it fails, or may have run before a failover.
struct DefinitionApplier {
    let cluster: TargetCluster
    let record: ImportRecord
    let stale: StaleObjects
    let source: BlockingConnection
    let format: [UInt8]

    func apply(_ statement: SourceStatement, _ parsed: ParsedStatement, at position: SourcePosition)
        throws(OperationFailure)
    {
        // The binlog mixes character sets in a routine's text, and a BINLOG statement would become an altered event's
        // definer.
        guard !parsed.words.effect.objects.isEmpty else { return try stale.add([]) }
        // One transaction can have several statements, which their headers tell apart.
        let key: String = "\(position) \(Hex.encode(Array(statement.event.prefix(EventHeader.byteCount))))"
        let mayHaveRun: Bool = record.list(.pendingStatement).first == key
        // The time zone tables have the same engine on both sides, and only mariadb-tzinfo-to-sql changes them.
        let tables: [QualifiedName] = parsed.tables.filter { !Table.systemDatabases.contains($0.database) }
        if !tables.isEmpty {
            guard !mayHaveRun, !statement.isIncomplete, statement.isDeterministic,
                try isRepeatable(parsed, tables, at: position)
            else {
                return try stale.add(tables)
            }
        }
        // A view that could not be created may have lacked what this statement makes.
        if record.list(.notes).contains(where: ImportRecord.isAboutRefusedObject) { try stale.add([]) }
        try record.commit([.pendingStatement: ImportRecord.encode([key])])
        do throws(OperationFailure) { try run(statement) } catch {
            if error.isTransient { throw error }
            try stale.add(tables)
            guard !tables.isEmpty else { return }
            let names: String = tables.map(\.quoted).joined(separator: ", ")
            try record.commit([
                .notes: record.notes(adding: [
                    "\(names) had to be copied again, because \(statement.summary) failed on \(error)."
                ])
            ])
        }
    }

    private func isRepeatable(_ parsed: ParsedStatement, _ tables: [QualifiedName], at position: SourcePosition)
        throws(OperationFailure) -> Bool
    {
        guard !stale.isAffected(by: parsed, at: position) else { return false }
        // Only InnoDB lets foreign keys follow a parent that is renamed.
        let renamesParent: Bool =
            parsed.words.verb == "rename" ? try stale.withChildren(Set(tables)).count > Set(tables).count : false
        guard renamesParent || ["create", "alter"].contains(parsed.words.verb) else { return true }
        let choosesEngine: Bool =
            parsed.words.verb == "alter"
            ? parsed.words.mentions { $0 == "engine" }
            : parsed.words.mentions { $0 == "heap" || Conversion.isConverted(engine: $0) }
        guard !choosesEngine else { return false }
        // The binlog has neither the session's default engine nor that of an altered table.
        var engines: Set<String> = []
        for table in tables {
            engines.formUnion(
                try source.textColumn("SELECT ENGINE FROM information_schema.TABLES WHERE \(table.catalogCondition)")
            )
        }
        return engines == ["InnoDB"]
    }

    /// The event sets the session's variables, so each statement gets a new connection.
    private func run(_ statement: SourceStatement) throws(OperationFailure) {
        let connection: BlockingConnection = try cluster.connect(.definitions)
        let variables: [String: String] = try source.variables()
        try connection.adoptDDLDefaults(from: variables)
        try connection.run(
            """
            SET SESSION sql_mode='NO_DIR_IN_CREATE', \
            explicit_defaults_for_timestamp=\(variables["explicit_defaults_for_timestamp"] == "ON")
            """
        )
        // A BINLOG statement takes all of the event's context but this.
        let query: QueryEvent = statement.query
        if let client = query.clientCollationID, let literals = query.connectionCollationID,
            let server = query.serverCollationID
        {
            try connection.run(
                """
                SET SESSION character_set_client=\(client), collation_connection=\(literals), \
                collation_server=\(server)
                """
            )
        }
        for event in [format, statement.event] { try connection.run(bytes: binlogStatement(event)) }
    }
}

/// The server applies the events of a BINLOG statement as a replica would, but logs them under its own ID and GTIDs.
func binlogStatement(_ events: [UInt8]) -> [UInt8] { Array("BINLOG '\(Base64.encode(events))'".utf8) }
