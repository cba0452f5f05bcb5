import MariaDBConnector
import MySQLProtocol

/// A client's prepared statement. Its text is stored, so that it can be prepared again on whichever connection executes it.
final class ClientStatement {
    let id: UInt32
    let sql: [UInt8]
    /// The database's description of the statement. Nil until it arrives.
    var prepared: PreparedStatement?
    /// The result columns that were last sent to the client, which may cache them.
    var described: [ColumnDefinition] = []
    /// The parameter types that the client last sent.
    private var types: [UInt8] = []
    /// The payload of an execution that arrived before the parameter count was known. Its types have not been parsed yet.
    private var unread: [UInt8]?
    private(set) var long: [StatementValues.Long] = []
    private(set) var longBytes = 0

    init(id: UInt32, sql: [UInt8]) { (self.id, self.sql) = (id, sql) }

    // MARK: Values

    private static let headBytes = 5

    /// Whether the last execution requested a cursor.
    private(set) var hasCursor = false

    /// Returns the values of a COM_STMT_EXECUTE. Parameter types are always included, because each execution may use a different connection.
    func values(_ payload: [UInt8]) -> StatementValues {
        defer { dropLong() }
        var payload = payload
        // Servers support only the read-only cursor type.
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

    /// Inserts the saved types if the payload has none. Payload layout: header, NULL bitmap, "types follow" flag, types, values.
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

    /// Appends a COM_STMT_SEND_LONG_DATA chunk to a parameter's value.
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

/// One client's prepared statements, by statement ID.
struct ClientStatements {
    /// Like MariaDB's `max_prepared_stmt_count`, but per client.
    static let countMax = 16_382
    private static let bytesMax = 64 << 20
    /// The special ID that means the most recently prepared statement.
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
