package import ClusterModel
package import MariaDBConnector
import MySQLProtocol
package import TextProtocol

/// One request of a client, whatever protocol it speaks, in the order the client sent them; each gets exactly one reply.
package enum ClientRequest: Equatable, Sendable {
    case statement([UInt8], StatementForm)
    case command(Command)
    /// What the session's connections begin with from now on. `isExact`: its client takes the node for a database server, and must see no difference.
    case begin(LoginOptions, isExact: Bool)
    /// The client says anew who it is, as its protocol has it.
    case logInAgain
    /// From a slave's node: who its client is.
    case logIn(ForwardedLogin)
    /// From a slave's node: a part of the file that the statement under way reads. It is no request, and has no reply.
    case filePart([UInt8])
    /// From a slave's node: the statement under way is to end. No request, either.
    case interruption
    /// From a slave's node: the id that the open transaction is to get, whose COMMIT comes next.
    case mark(TransactionID)
    /// The client needs the cursor of that statement no longer.
    case closeCursor(UInt32)
    /// Not a request: answered with this error in its place; the connection goes on.
    case malformed(ReplyError)
    /// Where the next request begins can't be told: answered with this error, then the connection is closed.
    case fatal(ReplyError)

    package static func sql(_ sql: [UInt8]) -> ClientRequest { .statement(sql, .text) }

    /// What comes behind it is read by what comes of it.
    var isLogin: Bool {
        switch self {
        case .command(.auth), .logIn, .logInAgain: true
        case .statement, .command, .begin, .mark, .closeCursor, .filePart, .interruption, .malformed, .fatal: false
        }
    }

    /// What it holds that came from the client.
    var byteCount: Int {
        guard case .statement(let sql, let form) = self else { return 0 }
        guard case .execution(let values) = form else { return sql.count }
        return sql.count + values.byteCount
    }
}

/// Requests between nodes that no line can say: a slave's node sends them as the bytes of `.sql`, and no SQL begins with their first byte.
extension ClientRequest {
    private static let mark: UInt8 = 0

    private enum Kind: UInt8 { case preparation = 1, execution, fetch, closeCursor, fieldList, begin, logIn, filePart, interruption, mark }

    /// Nil: it is SQL.
    package init?(packed bytes: [UInt8]) {
        guard bytes.first == Self.mark else { return nil }
        self =
            bytes.withUnsafeBytes { Self.unpacked(PayloadReader(UnsafeRawBufferPointer(rebasing: $0[1...]))) }
            ?? .fatal(ReplyError(.badRequest, "this is no request of a node of this version; the connection is closed"))
    }

    private static func unpacked(_ bytes: PayloadReader) -> ClientRequest? {
        var reader = bytes
        do {
            switch Kind(rawValue: try reader.integer(UInt8.self)) {
            case .preparation: return .statement([UInt8](reader.rest), .preparation)
            case .execution:
                guard let kind = StatementValues.Kind(rawValue: try reader.integer(UInt8.self)) else { return nil }
                let cursor = try reader.integer(UInt32.self)
                let hasDatabase = try reader.integer(UInt8.self) != 0
                let (database, sql, payload) = (
                    [UInt8](try reader.lengthEncodedString()), [UInt8](try reader.lengthEncodedString()), [UInt8](try reader.lengthEncodedString())
                )
                var long: [StatementValues.Long] = []
                while !reader.rest.isEmpty {
                    long.append(StatementValues.Long(parameter: try reader.integer(UInt16.self), bytes: [UInt8](try reader.lengthEncodedString())))
                }
                let values = StatementValues(
                    kind, payload: payload, long: long, database: hasDatabase ? database : nil, cursor: cursor == 0 ? nil : cursor)
                return .statement(sql, .execution(values))
            case .fetch:
                return .statement([], .fetch(StatementCursor(statement: try reader.integer(UInt32.self), rows: try reader.integer(UInt32.self))))
            case .filePart: return .filePart([UInt8](reader.rest))
            case .interruption: return .interruption
            case .mark: return TransactionID(String(decoding: reader.rest, as: UTF8.self)).map { .mark($0) }
            case .logIn: return .logIn(try ForwardedLogin(&reader))
            case .fieldList: return .statement([UInt8](reader.rest), .fieldList)
            case .closeCursor: return .closeCursor(try reader.integer(UInt32.self))
            case .begin:
                let (flags, isExact) = (try reader.integer(UInt8.self), try reader.integer(UInt8.self) != 0)
                let collation = String(decoding: reader.rest, as: UTF8.self)
                var options = LoginOptions(
                    countsFoundRows: flags & 1 != 0, sendsFiles: flags & 2 != 0, collation: collation.isEmpty ? nil : collation)
                options.ignoresSpace = flags & 4 != 0
                return .begin(options, isExact: isExact)
            case nil: return nil
            }
        } catch {
            return nil
        }
    }

    static func packed(_ options: LoginOptions, isExact: Bool) -> [UInt8] {
        [
            mark, Kind.begin.rawValue, (options.countsFoundRows ? 1 : 0) | (options.sendsFiles ? 2 : 0) | (options.ignoresSpace ? 4 : 0),
            isExact ? 1 : 0,
        ]
            + Array((options.collation ?? "").utf8)
    }

    static func packed(file bytes: [UInt8]) -> [UInt8] { [mark, Kind.filePart.rawValue] + bytes }

    static func packed(marking id: TransactionID) -> [UInt8] { [mark, Kind.mark.rawValue] + Array(id.description.utf8) }

    static let packedInterruption = [mark, Kind.interruption.rawValue]

    static func packed(_ login: ForwardedLogin) -> [UInt8] { [mark, Kind.logIn.rawValue] + login.packed }

    static func packed(closingCursor statement: UInt32) -> [UInt8] {
        var bytes = [mark, Kind.closeCursor.rawValue]
        bytes.append(littleEndian: statement)
        return bytes
    }

    static func packed(_ sql: [UInt8], _ form: StatementForm) -> [UInt8] {
        switch form {
        case .text: return sql
        case .fieldList: return [mark, Kind.fieldList.rawValue] + sql
        case .preparation: return [mark, Kind.preparation.rawValue] + sql
        case .execution(let values):
            var bytes = [mark, Kind.execution.rawValue, values.kind.rawValue]
            bytes.append(littleEndian: values.cursor ?? 0)
            bytes.append(values.database == nil ? 0 : 1)
            for text in [values.database ?? [], sql, values.payload] { bytes.append(lengthEncoded: text) }
            for long in values.long {
                bytes.append(littleEndian: long.parameter)
                bytes.append(lengthEncoded: long.bytes)
            }
            return bytes
        case .fetch(let cursor):
            var bytes = [mark, Kind.fetch.rawValue]
            bytes.append(littleEndian: cursor.statement)
            bytes.append(littleEndian: cursor.rows)
            return bytes
        }
    }
}
