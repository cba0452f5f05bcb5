import MySQLProtocol

/// A client's prepared statement. Its text is stored, so that it can be prepared again on whichever connection executes
/// it.
final class ClientStatement {
    let id: UInt32
    let sql: [UInt8]
    let isCall: Bool
    /// The database's description of the statement. Nil until it arrives.
    var prepared: PreparedStatement?
    /// The result columns that were last sent to the client, which may cache them.
    var lastSentColumns: [ColumnDefinition] = []
    /// The parameter types that the client last sent.
    private var parameterTypes: [UInt8] = []
    /// The payload of an execution that arrived before the parameter count was known. Its types have not been parsed
    /// yet.
    private var unparsedExecution: [UInt8]?
    private(set) var longData: [StatementValues.LongData] = []
    private(set) var longDataBytes = 0

    init(id: UInt32, sql: [UInt8]) {
        self.id = id
        self.sql = sql
        isCall = ReplyEncoding.isCall(sql)
    }

    // MARK: Values

    private static let executeHeaderBytes = 5

    /// Whether the last execution requested a cursor.
    private(set) var hasCursor = false

    /// Returns the values of a COM_STMT_EXECUTE. Parameter types are always included, because each execution may use a
    /// different connection.
    func executionValues(_ payload: UnsafeRawBufferPointer) -> StatementValues {
        defer { discardLongData() }
        hasCursor = (payload.first ?? 0) & 1 != 0
        var bytes: [UInt8]
        if let count = prepared?.parameters.count {
            if let unparsed = unparsedExecution.take() {
                unparsed.withUnsafeBytes { _ = insertingParameterTypes($0, count) }
            }
            bytes = insertingParameterTypes(payload, count)
        } else {
            bytes = [UInt8](payload)
            unparsedExecution = bytes
        }
        // Servers support only the read-only cursor type.
        if let cursorType = payload.first, cursorType > 1 { bytes[0] &= 1 }
        return StatementValues(
            .one,
            payload: bytes,
            long: longData,
            database: prepared?.database,
            cursor: hasCursor ? id : nil,
            parsingSettings: prepared?.parsingSettings
        )
    }

    func bulkValues(_ payload: [UInt8]) -> StatementValues {
        discardLongData()
        return StatementValues(
            .bulk,
            payload: payload,
            database: prepared?.database,
            parsingSettings: prepared?.parsingSettings
        )
    }

    /// Inserts the saved types if the payload has none. Payload layout: header, NULL bitmap, "types follow" flag,
    /// types, values.
    private func insertingParameterTypes(_ payload: UnsafeRawBufferPointer, _ count: Int) -> [UInt8] {
        let flag = Self.executeHeaderBytes + (count + 7) / 8
        guard count > 0, flag < payload.count else { return [UInt8](payload) }
        guard payload[flag] == 0 else {
            parameterTypes = Array(payload[(flag + 1)...].prefix(2 * count))
            return [UInt8](payload)
        }
        guard parameterTypes.count == 2 * count else { return [UInt8](payload) }
        var whole: [UInt8] = []
        whole.reserveCapacity(payload.count + parameterTypes.count)
        whole.append(bytes: UnsafeRawBufferPointer(rebasing: payload[..<flag]))
        whole.append(1)
        parameterTypes.withUnsafeBytes { whole.append(bytes: $0) }
        whole.append(bytes: UnsafeRawBufferPointer(rebasing: payload[(flag + 1)...]))
        return whole
    }

    /// Appends a COM_STMT_SEND_LONG_DATA chunk to a parameter's value.
    func appendLongData(_ bytes: [UInt8], to parameter: UInt16) {
        longDataBytes += bytes.count
        if let index = longData.firstIndex(where: { $0.parameter == parameter }) {
            longData[index].bytes += bytes
        } else {
            longData.append(StatementValues.LongData(parameter: parameter, bytes: bytes))
        }
    }

    func discardLongData() {
        guard !longData.isEmpty else { return }
        longData = []
        longDataBytes = 0
    }
}

/// One client's prepared statements, by statement ID.
struct ClientStatements {
    /// Like MariaDB's `max_prepared_stmt_count`, but per client.
    static let countMax = 16_382
    private static let totalSQLBytesMax = 64 << 20
    /// The special ID that means the most recently prepared statement.
    private static let lastPreparedAlias: UInt32 = .max

    private var statements: [UInt32: ClientStatement] = [:]
    private var lastID: UInt32 = 0
    private var totalSQLBytes = 0

    var isFull: Bool { statements.count >= Self.countMax || totalSQLBytes >= Self.totalSQLBytesMax }

    subscript(id: UInt32) -> ClientStatement? { statements[id == Self.lastPreparedAlias ? lastID : id] }

    mutating func add(_ sql: [UInt8]) -> ClientStatement {
        lastID += 1
        totalSQLBytes += sql.count
        let statement = ClientStatement(id: lastID, sql: sql)
        statements[lastID] = statement
        return statement
    }

    mutating func close(_ id: UInt32) -> ClientStatement? {
        let closed = statements.removeValue(forKey: id == Self.lastPreparedAlias ? lastID : id)
        totalSQLBytes -= closed?.sql.count ?? 0
        return closed
    }

    mutating func closeAll() {
        statements = [:]
        totalSQLBytes = 0
    }
}
