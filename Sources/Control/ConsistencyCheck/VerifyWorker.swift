import ClusterModel
package import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
package import NodeCore
import NodeLogging
import SchemaCatalog
package import TableChecksums

/// A participant in a verification: this node, or another node reached over the network.
@LoopActor protocol VerifyParticipant: DefinitionSource {
    /// Only one request may be outstanding at a time.
    func perform(_ request: VerifyRequest) async throws(VerifyError) -> VerifyReply
    /// Ends the participation: closes the snapshot, lets a slave resume applying, and fails any outstanding request.
    func close()
}

extension VerifyParticipant {
    func answer(_ request: DefinitionRequest) async throws(VerifyError) -> DefinitionReply {
        try await perform(.definitions(request)).definitionReply()
    }
}

/// This node's part in a verification. Reads schemas and rows from the local database over a dedicated connection.
@LoopActor package final class VerifyWorker: VerifyParticipant {
    /// A paused slave resumes automatically if it does not receive the snapshot position within this time.
    private static let applyPauseTimeoutMs = 10_000
    /// The same limit in a scheduled verification, which must not make clients' reads wait.
    private static let backgroundPauseTimeoutMs: Int = 500
    /// The time allowed for a slave to reach the snapshot position.
    private static let catchUpTimeoutMs = 60_000
    private static let schemaWaitTimeoutMs = 10_000
    /// A binlog file above this size is rotated before a snapshot, because finding a position in it would take too
    /// long.
    private static let binlogBytesMax = 64 << 20
    private static let definitionBytesMax = 200_000
    private static let savepointSQL = "SAVEPOINT verify"
    /// Releases the table's metadata lock, so that an ALTER does not wait for the snapshot to end.
    private static let releaseTableLockSQL = "ROLLBACK TO SAVEPOINT verify"

    private let context: NodeContext
    private unowned let verifier: Verifier
    private var connection: MariaDBConnection?
    private var lastTable: (name: TableName, shape: TableSchema)?
    private var unlistedTables: ArraySlice<[String?]>?
    private var readsHistory: Bool = false
    private var hasSnapshot = false
    private var isClosed = false
    let isBackground: Bool
    private var failPendingRequest: (@LoopActor () -> Void)?
    private var positionWait: AppliedPosition.WaitHandle?

    package init(_ context: NodeContext, _ verifier: Verifier, isBackground: Bool) {
        self.isBackground = isBackground
        self.context = context
        self.verifier = verifier
    }

    package func perform(_ request: VerifyRequest) async throws(VerifyError) -> VerifyReply {
        guard !isClosed else { throw .nodeLost("its part in the verification was cancelled") }
        switch request {
        case .listNodes:
            return VerifyReply(
                rows: verifier.delegate.nodes().filter { $0.role != .witness }.map { ["\($0.id)", $0.address] }
            )
        case .prepareSnapshot: return try await rotateBinlogIfLarge()
        case .listTables(let database, let table, let after):
            // The pages are requested in order.
            if after == nil {
                unlistedTables = try await query([SchemaQueries.selectTableNames(database: database, table: table)])[0]
                    .rows[...]
            }
            guard let rest = unlistedTables else {
                throw .failed("the list of its tables was interrupted; run the command again")
            }
            unlistedTables = rest.dropFirst(SchemaQueries.namesPerPage)
            return VerifyReply(rows: Array(rest.prefix(SchemaQueries.namesPerPage)))
        case .readSchema(let name, let sequence): return try await readSchema(name, atLeast: sequence)
        case .pauseApplying:
            guard let hold = verifier.delegate.applyPause else { throw .failed("it is not a slave") }
            return VerifyReply(rows: [
                [
                    String(
                        hold.begin(
                            milliseconds: isBackground ? Self.backgroundPauseTimeoutMs : Self.applyPauseTimeoutMs
                        )
                    )
                ]
            ])
        case .snapshot(let sequence): return try await openSnapshot(atLeast: sequence)
        case .snapshotAt(let sequence): return try await openSnapshot(at: sequence)
        case .endSnapshot:
            try await endSnapshot()
            return .empty
        case .findBoundary(let name, let range, let row):
            return try await runChecksumQuery(name) { $0.selectBoundaryKey(range, row: row) }
        case .checksum(let name, let range):
            return try await runChecksumQuery(name) { $0.selectChecksum(range, isInBackground: isBackground) }
        case .listRows(let name, let range, let rows):
            return try await runChecksumQuery(name) { $0.selectRowDigests(range, rowsMax: rows) }
        case .storeDifferences(let known):
            verifier.storeDifferences(known)
            return .empty
        case .beginInBackground: return .empty
        case .includeHistory:
            readsHistory = true
            return .empty
        case .definitions(let request): return VerifyReply(try await verifier.answer(request))
        case .storeResult(let summary, let isComplete):
            verifier.recordResult(summary, isComplete: isComplete)
            return .empty
        }
    }

    package func close() {
        // The pause may belong to the next worker by now.
        guard !isClosed else { return }
        isClosed = true
        verifier.delegate.applyPause?.end()
        context.appliedPosition.cancel(positionWait)
        // Kill a read in progress, because its result is no longer needed.
        if let connection, connection.inFlightCount > 0 { context.database.kill(connection: connection.connectionID) }
        connection?.close()
        connection = nil
        failPendingRequest?()
        failPendingRequest = nil
    }

    // MARK: The database

    private func ensureConnection() async throws(VerifyError) -> MariaDBConnection {
        guard !isClosed else { throw .nodeLost("its part in the verification was cancelled") }
        if let connection {
            guard connection.isOpen else { throw .nodeLost("its database closed the connection") }
            return connection
        }
        guard var target = context.adminTarget else { throw .nodeLost("its database is down") }
        // Turn binary logging off, so that ROLLBACK TO SAVEPOINT releases a table's metadata lock before the snapshot
        // ends.
        target.setupStatements +=
            ChecksumSQL.sessionSetupSQL + ["SET SESSION sql_log_bin=0"]
            + (isBackground ? [ChecksumSQL.backgroundSetupSQL] : [])
        let answer = OneShotResult<Bool>()
        MariaDBConnection.open(context.loop, target) { [self] result in
            switch result {
            case .failure(let error): answer.resolve(.failure(.nodeLost("its database: \(error)")))
            case .success(let opened):
                if isClosed { opened.close() } else { connection = opened }
                answer.resolve(.success(true))
            }
        }
        _ = try await answer.value()
        guard let connection else { throw .nodeLost("its part in the verification was cancelled") }
        return connection
    }

    /// Pipelines the statements. Waits for all responses, then throws the first error, if any.
    private func query(_ statements: [String]) async throws(VerifyError) -> [SmallResult] {
        let connection = try await ensureConnection()
        let answer = OneShotResult<[SmallResult]>()
        failPendingRequest = { answer.resolve(.failure(.nodeLost("its part in the verification was cancelled"))) }
        var found: [SmallResult] = []
        var failure: DatabaseError?
        for (index, sql) in statements.enumerated() {
            connection.query(sql) { [isBackground] result in
                switch result {
                case .success(let result): found.append(result)
                case .failure(let error): failure = failure ?? error
                }
                guard index == statements.count - 1 else { return }
                answer.resolve(failure.map { .failure(Self.verifyError($0, isBackground)) } ?? .success(found))
            }
        }
        return try await answer.value()
    }

    private static func verifyError(_ error: DatabaseError, _ isBackground: Bool) -> VerifyError {
        if error.lostConnection { return .nodeLost("its database: \(error)") }
        switch error.number {
        // These errors indicate concurrent DDL: the table was altered, dropped or locked, or an object that it needs is
        // missing.
        case 1412, 1146, 1051, 1049, 1054, 1176, 1205, 1213, 1932, 1356, 1814: return .schemaChanged(error.messageText)
        case 1969 where isBackground: return .readTooLong
        case 1969:
            return .failed(
                """
                a read took longer than \(ChecksumSQL.chunkTimeoutSeconds) s, a whole table \
                \(ChecksumSQL.wholeTableTimeoutSeconds) s
                """
            )
        default: return .failed(ServerMessageRedactor.withoutValues("\(error)"))
        }
    }

    // MARK: Snapshots

    private func rotateBinlogIfLarge() async throws(VerifyError) -> VerifyReply {
        let status = try await query(["SHOW MASTER STATUS"])[0]
        let fileBytes: Int = status["Position"].flatMap { Int($0) } ?? 0
        if fileBytes > Self.binlogBytesMax { try await rotateBinlog() }
        return .empty
    }

    private func rotateBinlog() async throws(VerifyError) { _ = try await query(["FLUSH LOCAL BINARY LOGS"]) }

    private func waitUntilApplied(_ sequence: UInt64, milliseconds: Int) async throws(VerifyError) {
        let answer = OneShotResult<Bool>()
        failPendingRequest = { answer.resolve(.failure(.nodeLost("its part in the verification was cancelled"))) }
        let position = Position(GTID(domain: 0, server: 0, sequence: sequence))
        positionWait = context.appliedPosition.wait(for: position, milliseconds: milliseconds, on: context.loop) {
            answer.resolve(.success($0))
        }
        guard try await answer.value() else {
            throw .catchUpTimedOut(
                """
                it had applied \(context.appliedPosition.value) after \(milliseconds) ms, not yet transaction \
                \(sequence)
                """
            )
        }
    }

    private static let beginSnapshotSQL = "START TRANSACTION WITH CONSISTENT SNAPSHOT"

    private func openSnapshot(atLeast sequence: UInt64) async throws(VerifyError) -> VerifyReply {
        try await endSnapshot()
        if sequence > 0 { try await waitUntilApplied(sequence, milliseconds: Self.applyPauseTimeoutMs) }
        var isFound = true
        var hasNewFile = false
        for _ in 0..<20 {
            let status = try await query([Self.beginSnapshotSQL, "SHOW STATUS LIKE 'binlog_snapshot_%'"])[1]
            hasSnapshot = true
            let values = Dictionary(status.rows.namedValues.map { ($0.name.lowercased(), $0.value ?? "") }) {
                first,
                _ in first
            }
            guard let file = values["binlog_snapshot_file"],
                let offset = values["binlog_snapshot_position"].flatMap({ UInt64($0) }), !file.isEmpty
            else {
                throw .failed("binary logging is disabled on its database")
            }
            let found = try await query(["SELECT BINLOG_GTID_POS('\(file)', \(offset))", Self.savepointSQL])[0]
            // The position may be too low or missing, and then the loop retries. A commit can reach a slave just before
            // it is visible on the master, and BINLOG_GTID_POS fails if the binlog is not yet readable up to the
            // offset.
            let position = found.firstField.flatMap { Position(list: $0) }
            if let position, position.sequence >= sequence { return VerifyReply(rows: [[position.description]]) }
            try await endSnapshot()
            // BINLOG_GTID_POS keeps failing if the file has an event larger than max_allowed_packet, so rotate after
            // two failures in a row.
            if position == nil, !isFound, !hasNewFile {
                try await rotateBinlog()
                hasNewFile = true
            }
            isFound = position != nil
        }
        guard isFound else { throw .failed("the snapshot's position was not found in its binlog") }
        throw .catchUpTimedOut("its commits did not reach transaction \(sequence)")
    }

    private func openSnapshot(at sequence: UInt64) async throws(VerifyError) -> VerifyReply {
        try await endSnapshot()
        guard let hold = verifier.delegate.applyPause else { throw .failed("it is not a slave") }
        defer {
            context.log.debug("held for a snapshot", ["ms": "\(hold.pausedForMs)", "at": "\(sequence)"])
            if !isClosed { hold.end() }
        }
        guard hold.advancePause(to: sequence, milliseconds: Self.catchUpTimeoutMs) else { throw .positionMissed }
        if sequence > 0 { try await waitUntilApplied(sequence, milliseconds: Self.catchUpTimeoutMs) }
        let found = try await query([Self.beginSnapshotSQL, "SELECT @@GLOBAL.gtid_slave_pos", Self.savepointSQL])[1]
        hasSnapshot = true
        guard hold.isPaused, Position(list: found.firstField ?? "")?.sequence == sequence else { throw .positionMissed }
        return .empty
    }

    private func endSnapshot() async throws(VerifyError) {
        guard hasSnapshot else { return }
        hasSnapshot = false
        _ = try await query(["COMMIT"])
    }

    // MARK: Tables

    private func runChecksumQuery(_ name: TableName, _ sql: (ChecksumSQL) -> String?) async throws(VerifyError)
        -> VerifyReply
    {
        let shape: TableSchema? = readsHistory ? lastTable?.shape.keyedByFirstColumn : lastTable?.shape
        guard hasSnapshot, let shape, lastTable?.name == name,
            let statement = sql(ChecksumSQL(name, shape, withHistory: readsHistory))
        else {
            throw .failed("invalid read request: no open snapshot, or the table or key range does not match")
        }
        return VerifyReply(rows: try await query([statement, Self.releaseTableLockSQL])[0].rows)
    }

    private func readSchema(_ name: TableName, atLeast sequence: UInt64) async throws(VerifyError) -> VerifyReply {
        if sequence > context.appliedPosition.value.sequence {
            try await waitUntilApplied(sequence, milliseconds: Self.schemaWaitTimeoutMs)
        }
        var shape: TableSchema?
        var periodEnd: String?
        readsHistory = false
        do throws(VerifyError) {
            if name.table == nil {
                shape = try await readDatabaseSchema(name)
            } else {
                (shape, periodEnd) = try await readTableSchema(name)
            }
        } catch .schemaChanged {
            // A table that is dropped during the query is reported as missing.
            shape = nil
        }
        // Other clusters have one series, so all their nodes read the column itself.
        if context.database.server?.files?.origin.hasLateEndOfTime != false { periodEnd = nil }
        lastTable = shape.map {
            (name, $0.replacing { $0.name == periodEnd && $0.type == "timestamp" ? $0.asEndOfTime : $0 })
        }
        // A slave's binlog may lack most transactions.
        let positions =
            try await query(["SELECT @@GLOBAL.gtid_binlog_pos, @@GLOBAL.gtid_slave_pos"])[0].rows.first ?? []
        let isSlave = verifier.delegate.applyPause != nil
        return VerifyReply(
            shape,
            sequence: positions.prefix(isSlave ? 2 : 1).compactMap { Position(list: $0 ?? "")?.sequence }.max() ?? 0
        )
    }

    private func readDatabaseSchema(_ name: TableName) async throws(VerifyError) -> TableSchema? {
        TableSchema(
            kind: .database,
            definition: try await query([SchemaQueries.showCreate(name, .database)])[0].rows.first?.last.flatMap { $0 }
                ?? ""
        )
    }

    private func readTableSchema(_ name: TableName) async throws(VerifyError) -> (TableSchema?, periodEnd: String?) {
        let described: TableQuery = TableQuery(
            ObjectName(database: name.database, name: name.table ?? ""),
            [.columns, .indexes, .indexTypes]
        )
        let found = try await query(
            [SchemaQueries.showCreate(name, .table)] + described.statements
                + (hasSnapshot ? [Self.releaseTableLockSQL] : [])
        )
        guard let table = described.tables(in: found[1...described.statements.count].map(\.rows)).first,
            let kind = TableSchema.Kind(rawValue: table.type)
        else { return (nil, nil) }
        var definition = found[0].createStatement
        if kind == .sequence {
            definition = try await query([SchemaQueries.showCreate(name, kind)])[0].createStatement
        }
        guard definition.utf8.count <= Self.definitionBytesMax else {
            throw .failed("its definition is longer than \(Self.definitionBytesMax) bytes")
        }
        let columns: [ColumnSchema] = table.columns.map {
            let isText: Bool = !$0.characterSet.isEmpty
            return ColumnSchema(
                name: $0.name,
                type: $0.type,
                characterSet: isText ? $0.characterSet : nil,
                collation: isText ? $0.collation : nil
            )
        }
        let (index, key) = Self.chunkingIndex(table.indexes, columns)
        let schema: TableSchema = TableSchema(
            kind: kind,
            definition: TemporaryIndex.removed(from: SchemaQueries.withoutAutoIncrement(definition)),
            engine: table.engine,
            isTransactional: table.isTransactional,
            columns: columns,
            index: index,
            key: key
        )
        return (schema, table.columns.first { $0.generation == "ROW END" }?.name)
    }

    /// Returns the first unique index whose columns are all suitable for chunking.
    private static func chunkingIndex(_ indexes: [TableDescription.Index], _ columns: [ColumnSchema]) -> (
        String, [ColumnSchema]
    ) {
        for index in indexes where index.identifiesRows && !index.hasPrefix && index.type == "BTREE" {
            let key: [ColumnSchema] = index.columns.compactMap { name in
                columns.first { $0.name == name && $0.isUsableAsChunkKey }
            }
            if key.count == index.columns.count { return (index.name, key) }
        }
        return ("", [])
    }
}
