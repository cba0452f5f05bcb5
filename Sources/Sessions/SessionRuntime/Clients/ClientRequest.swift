package import Authentication
package import ClusterModel
package import MySQLProtocol
package import SessionMachine
import StatementGate
package import TextProtocol

/// One request of a client of any protocol. Requests are answered in order, and each gets exactly one reply.
package enum ClientRequest: Equatable, Sendable {
    case statement([UInt8], StatementForm)
    case command(Command)
    /// Sets the options of the session's database connections. `isDriver` is true for a client of MariaDB's protocol.
    case begin(LoginOptions, isDriver: Bool)
    /// The client changes its user, in the way that its protocol defines.
    case logInAgain
    /// A slave logs in on behalf of its client.
    case logIn(ForwardedLogin)
    /// A slave sends part of the file that the running statement reads. This has no reply.
    case filePart([UInt8])
    /// A slave kills the running statement. This has no reply.
    case interruption
    /// A slave gives the open transaction an ID before its COMMIT.
    case commitID(TransactionID)
    /// A slave describes the client's session. It sends this only to a master whose greeting has `identity`.
    case identity(ForwardedIdentity)
    /// A slave gives the options of its next statement, under the same condition. This has no reply.
    case runOptions(RunOptions)
    case closeCursor(UInt32)
    /// An invalid request. It gets this error, and the connection stays open.
    case malformed(ReplyError)
    /// An error after which the start of the next request is unknown, so the connection is closed.
    case fatal(ReplyError)

    package static func sql(_ sql: [UInt8]) -> ClientRequest { .statement(sql, .text) }

    var isLogin: Bool {
        switch self {
        case .command(.auth), .logIn, .logInAgain: true
        case .statement, .command, .begin, .identity, .runOptions, .commitID, .closeCursor, .filePart, .interruption, .malformed, .fatal: false
        }
    }

    /// The size of the request's SQL and parameter values.
    var byteCount: Int {
        guard case .statement(let sql, let form) = self else { return 0 }
        guard case .execution(let values) = form else { return sql.count }
        return sql.count + values.byteCount
    }
}

/// The encoding of requests in the forwarding protocol. Each is the body of a `.sql` command, and begins with NUL unless it is SQL text.
extension ClientRequest {
    private static let nonSQLPrefixByte: UInt8 = 0

    private enum Kind: UInt8 {
        case preparation = 1, execution, fetch, closeCursor, fieldList, begin, logIn, filePart, interruption, commitID, identity, runOptions
    }

    /// Returns nil if the bytes are SQL text.
    package init?(packed bytes: [UInt8]) {
        guard bytes.first == Self.nonSQLPrefixByte else { return nil }
        self =
            bytes.withUnsafeBytes { Self.unpack(PayloadReader(UnsafeRawBufferPointer(rebasing: $0[1...]))) }
            ?? .fatal(ReplyError(.badRequest, "this request is not valid in this version's forwarding protocol; the connection is closed"))
    }

    private static func unpack(_ bytes: PayloadReader) -> ClientRequest? {
        var reader = bytes
        do {
            switch Kind(rawValue: try reader.integer(UInt8.self)) {
            case .preparation: return .statement([UInt8](reader.unreadBytes), .preparation)
            case .execution:
                guard let kind = StatementValues.Kind(rawValue: try reader.integer(UInt8.self)) else { return nil }
                let cursor = try reader.integer(UInt32.self)
                let hasDatabase = try reader.integer(UInt8.self) != 0
                let database = [UInt8](try reader.lengthEncodedString())
                let sql = [UInt8](try reader.lengthEncodedString())
                let payload = [UInt8](try reader.lengthEncodedString())
                var long: [StatementValues.LongData] = []
                while !reader.unreadBytes.isEmpty {
                    long.append(
                        StatementValues.LongData(parameter: try reader.integer(UInt16.self), bytes: [UInt8](try reader.lengthEncodedString())))
                }
                let values = StatementValues(
                    kind, payload: payload, long: long, database: hasDatabase ? database : nil, cursor: cursor == 0 ? nil : cursor)
                return .statement(sql, .execution(values))
            case .fetch:
                return .statement([], .fetch(StatementCursor(statement: try reader.integer(UInt32.self), rows: try reader.integer(UInt32.self))))
            case .filePart: return .filePart([UInt8](reader.unreadBytes))
            case .interruption: return .interruption
            case .identity: return try ForwardedIdentity(&reader).map { .identity($0) }
            case .commitID: return TransactionID(String(decoding: reader.unreadBytes, as: UTF8.self)).map { .commitID($0) }
            case .runOptions:
                let flags = try reader.integer(UInt8.self)
                let values = PinnedValues(
                    unixTimeMicroseconds: try reader.integer(UInt64.self), randomSeed: try reader.integer(UInt64.self),
                    insertID: try reader.integer(UInt64.self))
                let id = TransactionID(String(decoding: reader.unreadBytes, as: UTF8.self))
                guard id?.isAutomatic ?? reader.unreadBytes.isEmpty else { return nil }
                var options = RunOptions(pinnedValues: flags & 1 != 0 ? values : nil, isRepetition: flags & 2 != 0, outcomeID: id)
                options.followsSlaveRead = flags & 4 != 0
                options.missingCounts = EarlierCounts(rawValue: flags >> 3).intersection(.all)
                return .runOptions(options)
            case .logIn: return .logIn(try ForwardedLogin(&reader))
            case .fieldList: return .statement([UInt8](reader.unreadBytes), .fieldList)
            case .closeCursor: return .closeCursor(try reader.integer(UInt32.self))
            case .begin:
                let flags = try reader.integer(UInt8.self)
                let isDriver = try reader.integer(UInt8.self) != 0
                let collation = String(decoding: reader.unreadBytes, as: UTF8.self)
                var options = LoginOptions(
                    countsFoundRows: flags & 1 != 0, sendsFiles: flags & 2 != 0, collation: collation.isEmpty ? nil : collation)
                options.ignoresSpace = flags & 4 != 0
                return .begin(options, isDriver: isDriver)
            case nil: return nil
            }
        } catch {
            return nil
        }
    }

    /// The request as a slave sends it to the master.
    var forwardingBytes: [UInt8] {
        let body = packedBody
        return Array(".sql \(body.count)\n".utf8) + body + [UInt8(ascii: "\n")]
    }

    var packedBody: [UInt8] {
        switch self {
        case .statement(let sql, let form): return Self.packedBody(sql, form)
        case .begin(let options, let isDriver):
            let flags: UInt8 = (options.countsFoundRows ? 1 : 0) | (options.allowsLocalInfile ? 2 : 0) | (options.ignoresSpace ? 4 : 0)
            return [Self.nonSQLPrefixByte, Kind.begin.rawValue, flags, isDriver ? 1 : 0] + Array((options.collation ?? "").utf8)
        case .logIn(let login): return [Self.nonSQLPrefixByte, Kind.logIn.rawValue] + login.encodedBytes
        case .filePart(let bytes): return [Self.nonSQLPrefixByte, Kind.filePart.rawValue] + bytes
        case .interruption: return [Self.nonSQLPrefixByte, Kind.interruption.rawValue]
        case .identity(let identity): return [Self.nonSQLPrefixByte, Kind.identity.rawValue] + identity.encodedBytes
        case .runOptions(let options):
            let flags: UInt8 = (options.pinnedValues == nil ? 0 : 1) | (options.isRepetition ? 2 : 0) | (options.followsSlaveRead ? 4 : 0)
            var bytes = [Self.nonSQLPrefixByte, Kind.runOptions.rawValue, flags | options.missingCounts.rawValue << 3]
            let values = options.pinnedValues ?? PinnedValues()
            for value in [values.unixTimeMicroseconds, values.randomSeed, values.insertID] { bytes.append(littleEndian: value) }
            return bytes + (options.outcomeID?.description ?? "").utf8
        case .commitID(let id): return [Self.nonSQLPrefixByte, Kind.commitID.rawValue] + Array(id.description.utf8)
        case .closeCursor(let statement):
            var bytes = [Self.nonSQLPrefixByte, Kind.closeCursor.rawValue]
            bytes.append(littleEndian: statement)
            return bytes
        case .command, .logInAgain, .malformed, .fatal: preconditionFailure("this request is never forwarded")
        }
    }

    private static func packedBody(_ sql: [UInt8], _ form: StatementForm) -> [UInt8] {
        switch form {
        case .text: return sql
        case .fieldList: return [nonSQLPrefixByte, Kind.fieldList.rawValue] + sql
        case .preparation: return [nonSQLPrefixByte, Kind.preparation.rawValue] + sql
        case .execution(let values):
            var bytes = [nonSQLPrefixByte, Kind.execution.rawValue, values.kind.rawValue]
            bytes.append(littleEndian: values.cursorStatementID ?? 0)
            bytes.append(values.database == nil ? 0 : 1)
            for text in [values.database ?? [], sql, values.payload] { bytes.append(lengthEncoded: text) }
            for long in values.longData {
                bytes.append(littleEndian: long.parameter)
                bytes.append(lengthEncoded: long.bytes)
            }
            return bytes
        case .fetch(let cursor):
            var bytes = [nonSQLPrefixByte, Kind.fetch.rawValue]
            bytes.append(littleEndian: cursor.statementID)
            bytes.append(littleEndian: cursor.rowsToFetch)
            return bytes
        }
    }
}
