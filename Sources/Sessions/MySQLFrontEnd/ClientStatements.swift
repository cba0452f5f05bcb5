import MariaDBConnector
import MySQLProtocol

/// A statement that a client has prepared. The text is kept, so that it can be prepared again on whatever connection runs it.
final class ClientStatement {
    let id: UInt32
    let sql: [UInt8]
    /// As the database described it; nil until then.
    var prepared: PreparedStatement?
    /// What the client knows of the columns of its results.
    var described: [ColumnDefinition] = []
    /// The parameters' types, as the client told them last.
    private var types: [UInt8] = []
    /// An execution that came before it was known how many parameters there are, of which the types are still to be read.
    private var unread: [UInt8]?
    private(set) var long: [StatementValues.Long] = []
    private(set) var longBytes = 0

    init(id: UInt32, sql: [UInt8]) { (self.id, self.sql) = (id, sql) }

    // MARK: Values

    private static let headBytes = 5

    /// The client has rows to fetch, or had.
    private(set) var hasCursor = false

    /// What an execution sends to the database: always with its parameters' types, since the connection may be another one than last time.
    func values(_ payload: [UInt8]) -> StatementValues {
        defer { dropLong() }
        var payload = payload
        // Of the kinds of cursors there is one that servers know.
        hasCursor = (payload.first ?? 0) & 1 != 0
        if (payload.first ?? 0) > 1 { payload[0] &= 1 }
        let cursor = hasCursor ? id : nil
        guard let count = prepared?.parameters.count else {
            unread = payload
            return StatementValues(.one, payload: payload, long: long, cursor: cursor)
        }
        if let unread { _ = withTypes(unread, count) }
        unread = nil
        return StatementValues(.one, payload: withTypes(payload, count), long: long, database: prepared?.database, cursor: cursor)
    }

    func bulkValues(_ payload: [UInt8]) -> StatementValues {
        dropLong()
        return StatementValues(.bulk, payload: payload, database: prepared?.database)
    }

    /// Behind the head stand a bit for each parameter that is NULL, a byte that says whether types follow, these, and the values.
    private func withTypes(_ payload: [UInt8], _ count: Int) -> [UInt8] {
        let flag = Self.headBytes + (count + 7) / 8
        guard count > 0, flag < payload.count else { return payload }
        guard payload[flag] == 0 else {
            types = Array(payload[(flag + 1)...].prefix(2 * count))
            return payload
        }
        guard types.count == 2 * count else { return payload }
        var whole = payload
        whole.insert(contentsOf: types, at: flag + 1)
        whole[flag] = 1
        return whole
    }

    /// A part of a value that comes ahead of the others.
    func add(_ bytes: [UInt8], to parameter: UInt16) {
        longBytes += bytes.count
        if let index = long.firstIndex(where: { $0.parameter == parameter }) {
            long[index].bytes += bytes
        } else {
            long.append(StatementValues.Long(parameter: parameter, bytes: bytes))
        }
    }

    func dropLong() { (long, longBytes) = ([], 0) }
}

/// What one client has prepared, by the numbers that it was given.
struct ClientStatements {
    /// As MariaDB's `max_prepared_stmt_count`, but for each client.
    static let countMax = 16_382
    /// Of their texts together.
    private static let bytesMax = 64 << 20
    /// By this number the client means the one that it prepared last.
    private static let last: UInt32 = .max

    private var statements: [UInt32: ClientStatement] = [:]
    private var lastID: UInt32 = 0
    private var bytes = 0

    var isFull: Bool { statements.count >= Self.countMax || bytes >= Self.bytesMax }

    subscript(id: UInt32) -> ClientStatement? { statements[id == Self.last ? lastID : id] }

    mutating func add(_ sql: [UInt8]) -> ClientStatement {
        lastID += 1
        bytes += sql.count
        let statement = ClientStatement(id: lastID, sql: sql)
        statements[lastID] = statement
        return statement
    }

    mutating func close(_ id: UInt32) -> ClientStatement? {
        let closed = statements.removeValue(forKey: id == Self.last ? lastID : id)
        bytes -= closed?.sql.count ?? 0
        return closed
    }

    mutating func closeAll() { (statements, bytes) = ([:], 0) }
}
