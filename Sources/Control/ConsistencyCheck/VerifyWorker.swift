import ClusterModel
package import EventLoop
import LocalDatabase
import MariaDBConnector
package import NodeCore
import NodeLogging
package import TableChecksums

/// A participant in a verification: this node, or another node reached over the network.
@LoopActor protocol VerifyParticipant: AnyObject {
    /// Only one request may be outstanding at a time.
    func ask(_ request: VerifyRequest) async throws(VerifyError) -> VerifyReply
    /// Ends the participation: closes the snapshot, lets a slave resume applying, and fails any outstanding request.
    func close()
}

/// This node's part in a verification. Reads schemas and rows from the local database over a dedicated connection.
@LoopActor package final class VerifyWorker: VerifyParticipant {
    /// A paused slave resumes automatically if it does not receive the snapshot position within this time.
    private static let holdMs = 10_000
    /// The time allowed for a slave to reach the snapshot position.
    private static let catchUpMs = 60_000
    private static let shapeWaitMs = 10_000
    /// A binlog file above this size is rotated before a snapshot, because finding a position in it would take too long.
    private static let binlogBytesMax = 64 << 20
    private static let definitionBytesMax = 200_000
    private static let savepoint = "SAVEPOINT verify"
    /// Releases the table's metadata lock, so that an ALTER does not wait for the snapshot to end.
    private static let releaseTable = "ROLLBACK TO SAVEPOINT verify"

    private let context: NodeContext
    private unowned let verifier: Verifier
    private var connection: MariaDBConnection?
    private var lastTable: (name: TableName, shape: TableSchema)?
    private var hasSnapshot = false
    private var isClosed = false
    private var failPendingRequest: (@LoopActor () -> Void)?
    private var wait: AppliedPosition.Wait?

    package init(_ context: NodeContext, _ verifier: Verifier) {
        self.context = context
        self.verifier = verifier
    }

    package func ask(_ request: VerifyRequest) async throws(VerifyError) -> VerifyReply {
        switch request {
        case .nodes: return VerifyReply(rows: verifier.host.nodes().filter { $0.role != .witness }.map { ["\($0.id)", $0.address] })
        case .prepare: return try await prepare()
        case .names(let database, let table, let after):
            return VerifyReply(rows: try await query([SchemaQueries.names(database: database, table: table, after: after)])[0].rows)
        case .shape(let name, let sequence): return try await shape(name, atLeast: sequence)
        case .hold:
            guard let hold = verifier.host.applyPause else { throw .failed("it is not a slave") }
            return VerifyReply(rows: [[String(hold.begin(milliseconds: Self.holdMs))]])
        case .snapshot(let sequence): return try await snapshot(atLeast: sequence)
        case .snapshotAt(let sequence): return try await snapshot(at: sequence)
        case .endSnapshot:
            try await endSnapshot()
            return .done
        case .cut(let name, let range, let row): return try await read(name) { $0.cut(range, row: row) }
        case .sum(let name, let range): return try await read(name) { $0.sum(range) }
        case .list(let name, let range, let rows): return try await read(name) { $0.list(range, rowsMax: rows) }
        case .keep(let known):
            verifier.keep(known)
            return .done
        }
    }

    package func close() {
        isClosed = true
        verifier.host.applyPause?.end()
        context.applied.cancel(wait)
        // Kill a read in progress, because its result is no longer needed.
        if let connection, connection.inFlight > 0 { context.database.kill(connection: connection.connectionID) }
        connection?.close()
        connection = nil
        failPendingRequest?()
        failPendingRequest = nil
    }

    // MARK: The database

    private func connected() async throws(VerifyError) -> MariaDBConnection {
        guard !isClosed else { throw .lost("its part in the verification was cancelled") }
        if let connection {
            guard connection.isOpen else { throw .lost("its database closed the connection") }
            return connection
        }
        guard var target = context.administrator else { throw .lost("its database is down") }
        // Turn binary logging off, so that ROLLBACK TO SAVEPOINT releases a table's metadata lock before the snapshot ends.
        target.setup += ChecksumSQL.setup + ["SET SESSION sql_log_bin=0"]
        let answer = Answer<Bool>()
        MariaDBConnection.open(context.loop, target) { [self] result in
            switch result {
            case .failure(let error): answer.give(.failure(.lost("its database: \(error)")))
            case .success(let opened):
                if isClosed { opened.close() } else { connection = opened }
                answer.give(.success(true))
            }
        }
        _ = try await answer.value()
        guard let connection else { throw .lost("its part in the verification was cancelled") }
        return connection
    }

    /// Pipelines the statements. Waits for all responses, then throws the first error, if any.
    private func query(_ statements: [String]) async throws(VerifyError) -> [SmallResult] {
        let connection = try await connected()
        let answer = Answer<[SmallResult]>()
        failPendingRequest = { answer.give(.failure(.lost("its part in the verification was cancelled"))) }
        var found: [SmallResult] = []
        var failure: DatabaseError?
        for (index, sql) in statements.enumerated() {
            connection.query(sql) { result in
                switch result {
                case .success(let result): found.append(result)
                case .failure(let error): failure = failure ?? error
                }
                guard index == statements.count - 1 else { return }
                answer.give(failure.map { .failure(Self.problem($0)) } ?? .success(found))
            }
        }
        return try await answer.value()
    }

    private static func problem(_ error: DatabaseError) -> VerifyError {
        if error.lostConnection { return .lost("its database: \(error)") }
        switch error.number {
        // These errors indicate concurrent DDL: the table was altered, dropped or locked, or an object that it needs is missing.
        case 1412, 1146, 1051, 1049, 1054, 1176, 1205, 1213, 1932, 1356, 1814: return .redefined(error.text)
        case 1969: return .failed("a read took longer than \(ChecksumSQL.statementSeconds) s, a whole table \(ChecksumSQL.wholeTableSeconds) s")
        default: return .failed(ServerMessageRedactor.withoutValues("\(error)"))
        }
    }

    // MARK: Snapshots

    private func prepare() async throws(VerifyError) -> VerifyReply {
        let status = try await query(["SHOW MASTER STATUS"])[0]
        if Int(status["Position"] ?? "") ?? 0 > Self.binlogBytesMax { try await beginBinlogFile() }
        return .done
    }

    private func beginBinlogFile() async throws(VerifyError) { _ = try await query(["FLUSH LOCAL BINARY LOGS"]) }

    private func reached(_ sequence: UInt64, milliseconds: Int) async throws(VerifyError) {
        let answer = Answer<Bool>()
        failPendingRequest = { answer.give(.failure(.lost("its part in the verification was cancelled"))) }
        let position = Position(GTID(domain: 0, server: 0, sequence: sequence))
        wait = context.applied.wait(for: position, milliseconds: milliseconds, on: context.loop) { answer.give(.success($0)) }
        guard try await answer.value() else {
            throw .behind("it had applied \(context.applied.value) after \(milliseconds) ms, not yet transaction \(sequence)")
        }
    }

    private static let begin = "START TRANSACTION WITH CONSISTENT SNAPSHOT"

    private func snapshot(atLeast sequence: UInt64) async throws(VerifyError) -> VerifyReply {
        try await endSnapshot()
        if sequence > 0 { try await reached(sequence, milliseconds: Self.holdMs) }
        var (isFound, hasNewFile) = (true, false)
        for _ in 0..<20 {
            let status = try await query([Self.begin, "SHOW STATUS LIKE 'binlog_snapshot_%'"])[1]
            hasSnapshot = true
            let values = Dictionary(status.rows.map { (($0[0] ?? "").lowercased(), $0[1] ?? "") }) { first, _ in first }
            guard let file = values["binlog_snapshot_file"], let offset = values["binlog_snapshot_position"].flatMap({ UInt64($0) }), !file.isEmpty
            else {
                throw .failed("binary logging is disabled on its database")
            }
            let found = try await query(["SELECT BINLOG_GTID_POS('\(file)', \(offset))", Self.savepoint])[0]
            // The position may be too low or missing, and then the loop retries. A commit can reach a slave just before it is visible on
            // the master, and BINLOG_GTID_POS fails if the binlog is not yet readable up to the offset.
            let position = found.first.flatMap { Position(list: $0) }
            if let position, position.sequence >= sequence { return VerifyReply(rows: [[position.description]]) }
            try await endSnapshot()
            // BINLOG_GTID_POS keeps failing if the file has an event larger than max_allowed_packet, so rotate after two failures in a row.
            if position == nil, !isFound, !hasNewFile {
                try await beginBinlogFile()
                hasNewFile = true
            }
            isFound = position != nil
        }
        guard isFound else { throw .failed("the snapshot's position was not found in its binlog") }
        throw .behind("its commits did not reach transaction \(sequence)")
    }

    private func snapshot(at sequence: UInt64) async throws(VerifyError) -> VerifyReply {
        try await endSnapshot()
        guard let hold = verifier.host.applyPause else { throw .failed("it is not a slave") }
        defer {
            context.log.debug("held for a snapshot", ["ms": "\(hold.heldMs)", "at": "\(sequence)"])
            hold.end()
        }
        guard hold.move(to: sequence, milliseconds: Self.catchUpMs) else { throw .passed }
        if sequence > 0 { try await reached(sequence, milliseconds: Self.catchUpMs) }
        let found = try await query([Self.begin, "SELECT @@GLOBAL.gtid_slave_pos", Self.savepoint])[1]
        hasSnapshot = true
        guard hold.isHolding, Position(list: found.first ?? "")?.sequence == sequence else { throw .passed }
        return .done
    }

    private func endSnapshot() async throws(VerifyError) {
        guard hasSnapshot else { return }
        hasSnapshot = false
        _ = try await query(["COMMIT"])
    }

    // MARK: Tables

    private func read(_ name: TableName, _ sql: (ChecksumSQL) -> String?) async throws(VerifyError) -> VerifyReply {
        guard hasSnapshot, let lastTable, lastTable.name == name, let statement = sql(ChecksumSQL(name, lastTable.shape)) else {
            throw .failed("invalid read request: no open snapshot, or the table or key range does not match")
        }
        return VerifyReply(rows: try await query([statement, Self.releaseTable])[0].rows)
    }

    private func shape(_ name: TableName, atLeast sequence: UInt64) async throws(VerifyError) -> VerifyReply {
        if sequence > context.applied.value.sequence { try await reached(sequence, milliseconds: Self.shapeWaitMs) }
        let shape: TableSchema?
        do throws(VerifyError) {
            shape = name.table == nil ? try await database(name) : try await table(name)
        } catch .redefined {
            // A table that is dropped during the query is reported as missing.
            shape = nil
        }
        lastTable = shape.map { (name, $0) }
        let position = try await query(["SELECT @@GLOBAL.gtid_binlog_pos"])[0]
        return VerifyReply(shape, sequence: Position(list: position.first ?? "")?.sequence ?? 0)
    }

    private func database(_ name: TableName) async throws(VerifyError) -> TableSchema? {
        TableSchema(
            kind: .database, definition: try await query([SchemaQueries.definition(name, .database)])[0].rows.first?.last.flatMap { $0 } ?? "")
    }

    private func table(_ name: TableName) async throws(VerifyError) -> TableSchema? {
        let statements = [
            SchemaQueries.kind(name), SchemaQueries.columns(name), SchemaQueries.uniqueKeys(name), SchemaQueries.definition(name, .table),
        ]
        let found = try await query(statements + (hasSnapshot ? [Self.releaseTable] : []))
        guard let head = found[0].rows.first, let kind = head[0].flatMap(TableSchema.Kind.init(rawValue:)) else { return nil }
        var definition = Self.field(found[3], 1)
        if kind == .sequence { definition = Self.field(try await query([SchemaQueries.definition(name, kind)])[0], 1) }
        guard definition.utf8.count <= Self.definitionBytesMax else {
            throw .failed("its definition is longer than \(Self.definitionBytesMax) bytes")
        }
        let columns = found[1].rows.map { row in
            ColumnSchema(name: row[0] ?? "", type: (row[1] ?? "").lowercased(), characterSet: row[2], collation: row[3])
        }
        let (index, key) = Self.key(found[2].rows, columns)
        return TableSchema(
            kind: kind, definition: SchemaQueries.withoutAutoIncrement(definition), engine: head[1] ?? "", isTransactional: head[2] == "YES",
            columns: columns,
            index: index, key: key)
    }

    private static func field(_ result: SmallResult, _ index: Int) -> String {
        result.rows.first.flatMap { index < $0.count ? $0[index] : nil } ?? ""
    }

    /// Returns the first unique index whose columns are all suitable for chunking.
    private static func key(_ rows: [[String?]], _ columns: [ColumnSchema]) -> (String, [ColumnSchema]) {
        let byName = Dictionary(columns.map { ($0.name, $0) }) { first, _ in first }
        var indexes: [(name: String, columns: [ColumnSchema?])] = []
        for row in rows {
            let name = row[0] ?? ""
            if indexes.last?.name != name { indexes.append((name, [])) }
            let column = row[2] == "1" ? row[1].flatMap { byName[$0] } : nil
            indexes[indexes.count - 1].columns.append(column.flatMap { $0.orders ? $0 : nil })
        }
        for index in indexes where index.columns.allSatisfy({ $0 != nil }) { return (index.name, index.columns.compactMap { $0 }) }
        return ("", [])
    }
}
