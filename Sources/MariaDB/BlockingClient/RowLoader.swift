import ClusterModel
import Dispatch
import Synchronization

/// Streams tables from the source, and inserts their rows through several connections. It holds one statement for each
/// connection in memory.
package final class RowLoader: Sendable {
    private static let statementBytes: Int = 1 << 20

    private let idle: Mutex<[BlockingConnection]>
    private let idleCount: DispatchSemaphore = DispatchSemaphore(value: 0)
    private let failure: Mutex<OperationFailure?> = Mutex(nil)
    private let connectionCount: Int
    private let packetBytesMax: Int
    /// The end of a current row's period.
    private let endOfTime: String

    package init(_ connections: [BlockingConnection]) throws(OperationFailure) {
        connectionCount = connections.count
        for connection in connections { try connection.run("SET SESSION system_versioning_insert_history=1") }
        packetBytesMax = Int(try connections[0].textValue("SELECT @@max_allowed_packet")) ?? 0
        endOfTime = connections[0].hasLateEndOfTime ? "2106-02-07 06:28:15.999999" : "2038-01-19 03:14:07.999999"
        idle = Mutex(connections)
        for _ in connections { idleCount.signal() }
    }

    /// - Parameter progress: receives the number of rows that have been read so far.
    package func copy(
        _ table: Table,
        from source: BlockingConnection,
        into name: String,
        progress: (Int) throws(OperationFailure) -> Void
    )
        throws(OperationFailure)
    {
        if !table.period.isEmpty {
            try withIdleConnection { target throws(OperationFailure) in
                try Self.copyEmptyPeriods(of: table, from: source, into: name, on: target)
            }
        }
        let columns = table.columns + table.period
        var expressions = columns.map(\.expression)
        if let end = table.period.last?.expression {
            expressions[columns.count - 1] = "IF(\(end) >= '2038-01-19 03:14:07', '\(endOfTime)', \(end))"
        }
        let names = columns.map { Quoting.identifier($0.name) }.joined(separator: ",")
        let head = Array("INSERT INTO \(name) (\(names)) VALUES ".utf8)
        let literals = columns.map(\.literal)
        let query =
            "SELECT \(expressions.joined(separator: ",")) FROM \(table.quotedName)"
            + (table.period.isEmpty
                ? "" : " FOR SYSTEM_TIME ALL WHERE " + table.period.map(\.expression).joined(separator: " <> "))
        var statement = head
        var rowCount = 0
        try source.forEachRow(query) { values throws(OperationFailure) in
            if statement.count > head.count { statement.append(UInt8(ascii: ",")) }
            Self.append(values, literals, to: &statement)
            rowCount += 1
            guard statement.count >= min(Self.statementBytes, packetBytesMax / 2) else { return }
            try submit(statement, of: table)
            statement = head
            statement.reserveCapacity(Self.statementBytes + Self.statementBytes / 8)
            try progress(rowCount)
        }
        if statement.count > head.count { try submit(statement, of: table) }
    }

    private func withIdleConnection(_ body: (BlockingConnection) throws(OperationFailure) -> Void)
        throws(OperationFailure)
    {
        idleCount.wait()
        let connection: BlockingConnection = idle.withLock { $0.removeLast() }
        defer {
            idle.withLock { $0.append(connection) }
            idleCount.signal()
        }
        try body(connection)
    }

    /// A statement that writes one key twice leaves a history row whose period is empty. The server refuses to insert
    /// such a row, so it is inserted and deleted at its own instant. The copy must have no current rows yet.
    private static func copyEmptyPeriods(
        of table: Table,
        from source: BlockingConnection,
        into name: String,
        on target: BlockingConnection
    )
        throws(OperationFailure)
    {
        guard table.period.count == 2 else { return }
        let start: String = table.period[0].expression
        let end: String = table.period[1].expression
        let values: String = (["UNIX_TIMESTAMP(\(start))"] + table.columns.map(\.expression)).joined(separator: ",")
        let names: String = table.columns.map { Quoting.identifier($0.name) }.joined(separator: ",")
        defer { try? target.run("SET timestamp = DEFAULT") }
        try source.forEachRow("SELECT \(values) FROM \(table.quotedName) FOR SYSTEM_TIME ALL WHERE \(start) = \(end)") {
            row throws(OperationFailure) in
            var insert: [UInt8] = Array("INSERT INTO \(name) (\(names)) VALUES ".utf8)
            append(Array(row.dropFirst()), table.columns.map(\.literal), to: &insert)
            let instant: String? = row.first?.map { String(decoding: $0, as: UTF8.self) }
            try target.run("SET timestamp = \(instant ?? "NULL")")
            try target.run(bytes: insert)
            try target.run("DELETE FROM \(name)")
        }
    }

    package static func append(
        _ values: [UnsafeRawBufferPointer?],
        _ literals: [Table.Column.Literal],
        to statement: inout [UInt8]
    ) {
        for index in values.indices {
            statement.append(UInt8(ascii: index == 0 ? "(" : ","))
            guard let value = values[index] else {
                statement += "NULL".utf8
                continue
            }
            // Anything else that a source sends for a number is quoted, so that it cannot become SQL.
            if literals[index] == .number, !value.isEmpty, value.allSatisfy(isPartOfNumber) {
                statement += value
                continue
            }
            statement += (literals[index] == .bytes ? "_binary'" : "'").utf8
            var start = 0
            for offset in value.indices where value[offset] == UInt8(ascii: "'") || value[offset] == UInt8(ascii: "\\")
            {
                statement += UnsafeRawBufferPointer(rebasing: value[start..<offset])
                statement.append(UInt8(ascii: "\\"))
                start = offset
            }
            statement += UnsafeRawBufferPointer(rebasing: value[start...])
            statement.append(UInt8(ascii: "'"))
        }
        statement.append(UInt8(ascii: ")"))
    }

    private static func isPartOfNumber(_ byte: UInt8) -> Bool {
        (0x30...0x39).contains(byte) || byte == UInt8(ascii: "-") || byte == UInt8(ascii: ".")
            || byte == UInt8(ascii: "e")
    }

    private func submit(_ statement: [UInt8], of table: Table) throws(OperationFailure) {
        if let error = failure.withLock(\.self) { throw error }
        guard statement.count < packetBytesMax else {
            throw OperationFailure(
                "a row of \(table.quotedName) is too large; raise max_allowed_packet in database.options on all nodes"
            )
        }
        idleCount.wait()
        let connection = idle.withLock { $0.removeLast() }
        DispatchQueue(label: "ddbnode.row-loader").async { [self] in
            do throws(OperationFailure) { try connection.run(bytes: statement) } catch {
                let named = OperationFailure("the rows of \(table.quotedName) cannot be stored: \(error)")
                failure.withLock { $0 = $0 ?? (error.isTransient ? error : named) }
            }
            idle.withLock { $0.append(connection) }
            idleCount.signal()
        }
    }

    /// Waits until all rows are committed.
    package func finish() throws(OperationFailure) {
        for _ in 0..<connectionCount { idleCount.wait() }
        for _ in 0..<connectionCount { idleCount.signal() }
        if let error = failure.withLock(\.self) { throw error }
    }
}
