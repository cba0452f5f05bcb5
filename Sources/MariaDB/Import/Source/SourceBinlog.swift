import AdminAPI
import BlockingClient

/// The source's binlog from one position on, as steps.
struct SourceBinlog {
    /// A summary of the changes in a range of the binlog.
    struct Changes {
        /// The tables that DDL has named.
        var tables: Set<QualifiedName> = []
        var hasOtherDDL: Bool = false
        var hasAccounts: Bool = false
        /// Whether anything has changed that an import copies.
        var hasAny: Bool = false
    }

    private static let heartbeatNanoseconds: Int = 20_000_000
    private static let purgedErrorNumber: UInt32 = 1236

    private let stream: BlockingConnection
    private(set) var translator: BinlogTranslator

    init(_ server: ImportSource, at position: SourcePosition, fileCreated: UInt32? = nil) throws(OperationFailure) {
        translator = BinlogTranslator(at: position, fileCreated: fileCreated)
        stream = try server.connect(timeoutSeconds: 15)
        try stream.run(
            """
            SET @master_binlog_checksum=@@GLOBAL.binlog_checksum, @mariadb_slave_capability=4, \
            @master_heartbeat_period=\(Self.heartbeatNanoseconds)
            """
        )
        // The source disconnects a replica when another with the same ID connects.
        try stream.requestBinlog(file: position.file, offset: position.offset, serverID: .random(in: 1 << 31 ... .max))
    }

    /// Blocks for at most one heartbeat.
    mutating func nextSteps() throws(OperationFailure) -> [BinlogTranslator.Step] {
        let event: [UInt8]
        do throws(OperationFailure) { event = try stream.nextEvent() } catch {
            guard error.number == Self.purgedErrorNumber else { throw error }
            throw OperationFailure(
                """
                the source's binlog is purged or unreadable at \(translator.position) (\(error)); run ddbnode import \
                abort, and start again
                """
            )
        }
        return try translator.translate(event)
    }

    /// - Parameter source: a connection to the server, which reads statements in other character sets.
    static func changes(
        on server: ImportSource,
        _ source: BlockingConnection,
        from start: SourcePosition,
        to end: SourcePosition
    )
        throws(OperationFailure) -> Changes
    {
        var changes: Changes = Changes()
        guard start < end else { return changes }
        var binlog: SourceBinlog = try SourceBinlog(server, at: start)
        while binlog.translator.position < end {
            for step in try binlog.nextSteps() {
                changes.hasAny = changes.hasAny || step.isChange
                guard case .definition(let statement) = step else { continue }
                let tables: [QualifiedName] = try ParsedStatement(statement, on: source).tables
                changes.tables.formUnion(tables)
                changes.hasOtherDDL = changes.hasOtherDDL || tables.isEmpty
            }
        }
        return changes
    }
}
