import MySQLProtocol

/// A statement that a connection has prepared, or is about to.
final class PreparedOnServer {
    /// The one that was prepared last, whatever its number is: so it can be run before that is known.
    static let last: UInt32 = .max

    var id = PreparedOnServer.last
    /// As the server described them last: it does so again only where they have changed.
    var columns: [ColumnDefinition] = []
    var failure: DatabaseError?
    /// Its rows are fetched by and by.
    var hasCursor = false
    let key: PreparedHere.Key

    init(_ key: PreparedHere.Key) { self.key = key }
}

/// What a connection has prepared, by all that a text's meaning depends on: sessions come and go, and prepare the same again and again.
struct PreparedHere {
    struct Key: Hashable {
        let sql: [UInt8]
        let database: [UInt8]?
        let sqlMode: String?
        let charset: String?
        /// Of one that may have a cursor: the client's number of it.
        var cursor: UInt32?

        func hash(into hasher: inout Hasher) { sql.withUnsafeBytes { hasher.combine(bytes: $0) } }
    }

    private static let countMax = 64

    private var known: [Key: (statement: PreparedOnServer, used: UInt64)] = [:]
    private var uses: UInt64 = 0
    /// Those that one session has, or had, cursors of.
    private(set) var withCursors: [UInt32: PreparedOnServer] = [:]

    mutating func find(_ key: Key) -> PreparedOnServer? {
        if let cursor = key.cursor { return withCursors[cursor].flatMap { $0.key == key ? $0 : nil } }
        guard let found = known.index(forKey: key) else { return nil }
        uses += 1
        known.values[found].used = uses
        return known.values[found].statement
    }

    /// Gives what it replaces, or what was not used for longest: that is to be closed.
    mutating func keep(_ statement: PreparedOnServer) -> PreparedOnServer? {
        if let cursor = statement.key.cursor { return withCursors.updateValue(statement, forKey: cursor) }
        uses += 1
        let replaced = known.updateValue((statement, uses), forKey: statement.key)?.statement
        if let replaced { return replaced }
        guard known.count > Self.countMax, let oldest = known.min(by: { $0.value.used < $1.value.used }) else { return nil }
        known[oldest.key] = nil
        return oldest.value.statement
    }
}

extension PreparedHere {
    mutating func takeCursor(_ statement: UInt32) -> PreparedOnServer? { withCursors.removeValue(forKey: statement) }

    mutating func takeCursors() -> [PreparedOnServer] {
        defer { withCursors = [:] }
        return Array(withCursors.values)
    }
}

/// What a request's reply is like.
enum RequestKind {
    case query
    case preparation(PreparedOnServer)
    case execution(PreparedOnServer)
    case fetch(PreparedOnServer)
    case fieldList
}

/// The protocol's commands that are sent to a server.
enum Command {
    static let quit: UInt8 = 0x01
    static let query: UInt8 = 0x03
    static let fieldList: UInt8 = 0x04
    static let prepare: UInt8 = 0x16
    static let sendLongData: UInt8 = 0x18
    static let closeStatement: UInt8 = 0x19
    static let fetch: UInt8 = 0x1c
    static let reset: UInt8 = 0x1f
}

/// Statements whose values come apart from their text.
extension MariaDBConnection {
    func prepare(_ sql: [UInt8], _ sink: any ResultSink) {
        send(Command.prepare, sql, .preparation(PreparedOnServer(key(sql, in: database))), sink)
    }

    /// Runs it with these values; prepares it first where that was not done on this connection.
    func execute(_ sql: [UInt8], with values: StatementValues, _ sink: any ResultSink) {
        let place = values.database ?? database
        var key = key(sql, in: place)
        key.cursor = values.cursor
        let statement = preparedHere.find(key) ?? prepareFirst(key, sink)
        var id: [UInt8] = []
        id.reserveCapacity(4 + values.payload.count)
        id.append(littleEndian: statement.id)
        for long in values.long {
            var payload = id
            payload.append(littleEndian: long.parameter)
            (payload + long.bytes).withUnsafeBytes { tell(Command.sendLongData, $0) }
        }
        id += values.payload
        send(values.kind.rawValue, id, .execution(statement), sink)
    }

    /// Both go at once: the server runs what it has prepared last.
    private func prepareFirst(_ key: PreparedHere.Key, _ sink: any ResultSink) -> PreparedOnServer {
        let statement = PreparedOnServer(key)
        let here = database
        if let place = key.database, place != here { query(SQLText.use(place)) { _ in } }
        send(Command.prepare, key.sql, .preparation(statement), IgnoredReply())
        if let here, let place = key.database, place != here { query(SQLText.use(here)) { _ in } }
        return statement
    }

    private func key(_ sql: [UInt8], in place: [UInt8]?) -> PreparedHere.Key {
        PreparedHere.Key(sql: sql, database: place, sqlMode: sqlMode, charset: variables["character_set_client"])
    }

    /// The server has prepared it.
    func keep(_ statement: PreparedOnServer) { if let old = preparedHere.keep(statement) { close(old) } }

    private func close(_ statement: PreparedOnServer) {
        var id: [UInt8] = []
        id.append(littleEndian: statement.id)
        id.withUnsafeBytes { tell(Command.closeStatement, $0) }
    }

    // MARK: Cursors

    func fetch(_ cursor: StatementCursor, _ sink: any ResultSink) {
        guard let statement = preparedHere.withCursors[cursor.statement] else { return sink.failed(.noCursor(cursor.statement)) }
        var payload: [UInt8] = []
        payload.append(littleEndian: statement.id)
        payload.append(littleEndian: cursor.rows)
        send(Command.fetch, payload, .fetch(statement), sink)
    }

    package func hasCursor(_ statement: UInt32) -> Bool { preparedHere.withCursors[statement] != nil }
    /// Some have rows that are not fetched.
    package var hasOpenCursors: Bool { preparedHere.withCursors.values.contains(where: \.hasCursor) }
    package func closeCursor(_ statement: UInt32) { if let own = preparedHere.takeCursor(statement) { close(own) } }
    /// Whoever has the connection next knows none of them.
    package func closeCursors() { for own in preparedHere.takeCursors() { close(own) } }
}

/// What comes of it is told with the request behind it.
private final class IgnoredReply: ResultSink {
    func columns(_ columns: [ColumnDefinition]) {}
    func row(_ row: borrowing ResultRow) -> Bool { true }
    func ended(_ summary: ResultSummary) {}
    func failed(_ error: DatabaseError) {}
}
