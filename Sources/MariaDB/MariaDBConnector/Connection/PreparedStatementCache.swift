import ClusterModel
import Digests
import MySQLProtocol
import SystemIO

/// A statement that a connection has prepared or is preparing.
final class ServerPreparedStatement {
    /// The ID that denotes the most recently prepared statement, which lets EXECUTE be sent before the real ID is
    /// known.
    static let lastPreparedID: UInt32 = .max

    var id = ServerPreparedStatement.lastPreparedID
    /// The cached column metadata. The server resends it only when it changes.
    var columns: [ColumnDefinition] = []
    var prepareError: DatabaseError?
    var hasCursor = false
    let key: PreparedStatementCache.Key

    init(_ key: PreparedStatementCache.Key) { self.key = key }
}

/// A connection's LRU cache of prepared statements, which saves work because sessions often prepare the same text.
/// The key holds everything that affects a statement's meaning.
struct PreparedStatementCache {
    struct Key: Equatable {
        let sql: [UInt8]
        let database: [UInt8]?
        let sqlMode: String?
        let charset: String?
        /// See `ReportedSession.collationChangeCount`.
        let collationChangeCount: UInt
        /// The client's statement ID, for a statement that may open a cursor.
        var cursorStatementID: UInt32?

        static func == (one: Key, other: Key) -> Bool {
            one.sql.hasSameBytes(as: other.sql) && one.database == other.database && one.sqlMode == other.sqlMode
                && one.charset == other.charset && one.collationChangeCount == other.collationChangeCount
                && one.cursorStatementID == other.cursorStatementID
        }

        var hash: UInt64 { sql.withUnsafeBytes { Digests.xxh3($0, seed: 0) } }
    }

    /// A search of so few entries costs less than the hashing of a dictionary.
    private var entries: [(hash: UInt64, used: UInt64, statement: ServerPreparedStatement)] = []
    private var useCounter: UInt64 = 0
    /// The statements for which the current session has or had a cursor, by the client's statement ID.
    private(set) var cursorStatements: [UInt32: ServerPreparedStatement] = [:]

    mutating func find(_ key: Key) -> ServerPreparedStatement? {
        if let cursor = key.cursorStatementID { return cursorStatements[cursor].flatMap { $0.key == key ? $0 : nil } }
        guard let found = index(of: key) else { return nil }
        useCounter += 1
        entries[found].used = useCounter
        return entries[found].statement
    }

    private func index(of key: Key) -> Int? {
        let hash: UInt64 = key.hash
        return entries.indices.first { entries[$0].hash == hash && entries[$0].statement.key == key }
    }

    /// Stores a statement and returns the replaced or least recently used one, which the caller must close.
    mutating func insert(_ statement: ServerPreparedStatement) -> ServerPreparedStatement? {
        if let cursor = statement.key.cursorStatementID {
            return cursorStatements.updateValue(statement, forKey: cursor)
        }
        useCounter += 1
        let same: Int? = index(of: statement.key)
        entries.append((statement.key.hash, useCounter, statement))
        let oldest: Int? =
            entries.count > PreparedStatementLimits.cachedPerConnection
            ? entries.indices.min { entries[$0].used < entries[$1].used } : nil
        return (same ?? oldest).map { entries.remove(at: $0).statement }
    }
}

extension PreparedStatementCache {
    mutating func removeCursor(_ statement: UInt32) -> ServerPreparedStatement? {
        cursorStatements.removeValue(forKey: statement)
    }
}

/// The kind of a request, which determines the format of its reply.
enum RequestKind {
    case query
    case preparation(ServerPreparedStatement)
    case execution(ServerPreparedStatement)
    case fetch(ServerPreparedStatement)
    case fieldList
    case changeUser
}

/// The protocol's command codes.
enum Command {
    static let quit: UInt8 = 0x01
    static let query: UInt8 = 0x03
    static let fieldList: UInt8 = 0x04
    static let ping: UInt8 = 0x0e
    static let changeUser: UInt8 = 0x11
    static let prepare: UInt8 = 0x16
    static let sendLongData: UInt8 = 0x18
    static let closeStatement: UInt8 = 0x19
    static let fetch: UInt8 = 0x1c
    static let reset: UInt8 = 0x1f
}

/// Server-side prepared statements.
extension MariaDBConnection {
    func prepare(_ sql: [UInt8], _ sink: any ResultSink<DatabaseError>) {
        send(Command.prepare, sql, .preparation(ServerPreparedStatement(cacheKey(sql, in: session.database))), sink)
    }

    /// Executes the statement with `values`, preparing it first if this connection has not done so.
    func execute(_ sql: [UInt8], with values: StatementValues, _ sink: any ResultSink<DatabaseError>) {
        let schema = values.database ?? session.database
        var key = cacheKey(sql, in: schema)
        key.cursorStatementID = values.cursorStatementID
        let statement = statementCache.find(key) ?? sendPipelinedPrepare(key, sink)
        for long in values.longData {
            var payload: [UInt8] = []
            payload.append(littleEndian: statement.id)
            payload.append(littleEndian: long.parameter)
            (payload + long.bytes).withUnsafeBytes { writeCommand(Command.sendLongData, $0) }
        }
        send(values.kind.rawValue, statementID: statement.id, values.payload, .execution(statement), sink)
    }

    /// Sends PREPARE without waiting for the reply. The EXECUTE that follows refers to the most recently prepared
    /// statement.
    private func sendPipelinedPrepare(_ key: PreparedStatementCache.Key, _ sink: any ResultSink<DatabaseError>)
        -> ServerPreparedStatement
    {
        let statement = ServerPreparedStatement(key)
        let here = session.database
        guard let schema = key.database, schema != here else {
            send(Command.prepare, key.sql, .preparation(statement), IgnoredReply())
            return statement
        }
        // The requests behind a USE that fails still run, and must not find the tables of the former database.
        let neutralUse: String = "USE information_schema"
        query(neutralUse) { _ in }
        use(database: schema) { if case .failure(let error) = $0 { statement.prepareError = error } }
        send(Command.prepare, key.sql, .preparation(statement), IgnoredReply())
        guard let here else { return statement }
        query(neutralUse) { _ in }
        use(database: here) { _ in }
        return statement
    }

    private func cacheKey(_ sql: [UInt8], in schema: [UInt8]?) -> PreparedStatementCache.Key {
        PreparedStatementCache.Key(
            sql: sql,
            database: schema,
            sqlMode: session.sqlMode,
            charset: session.clientCharset,
            collationChangeCount: session.collationChangeCount
        )
    }

    /// Caches a statement that the server has prepared in its own database, and closes the one that it evicts.
    func cacheStatement(_ statement: ServerPreparedStatement) {
        if let unwanted = statement.prepareError == nil ? statementCache.insert(statement) : statement {
            close(unwanted)
        }
    }

    private func close(_ statement: ServerPreparedStatement) {
        var id: [UInt8] = []
        id.append(littleEndian: statement.id)
        id.withUnsafeBytes { writeCommand(Command.closeStatement, $0) }
    }

    // MARK: Cursors

    func fetch(_ cursor: StatementCursor, _ sink: any ResultSink<DatabaseError>) {
        guard let statement = statementCache.cursorStatements[cursor.statementID] else {
            return sink.failed(.noCursor(cursor.statementID))
        }
        var payload: [UInt8] = []
        payload.append(littleEndian: statement.id)
        payload.append(littleEndian: cursor.rowsToFetch)
        send(Command.fetch, payload, .fetch(statement), sink)
    }

    package func hasCursor(_ statement: UInt32) -> Bool { statementCache.cursorStatements[statement] != nil }
    /// Whether any cursor has unfetched rows.
    package var hasOpenCursors: Bool {
        !statementCache.cursorStatements.isEmpty && statementCache.cursorStatements.values.contains(where: \.hasCursor)
    }
    package func closeCursor(_ statement: UInt32) { if let own = statementCache.removeCursor(statement) { close(own) } }
}

/// Discards the reply to a pipelined PREPARE. The following request reports any failure.
private final class IgnoredReply: ResultSink {

    func ended(_ summary: ResultEnd) {}
    func failed(_ error: DatabaseError) {}
}
