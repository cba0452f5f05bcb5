/// A command that a client sends after authentication.
///
/// Source: https://mariadb.com/kb/en/2-text-protocol/ https://mariadb.com/kb/en/3-binary-protocol-prepared-statements/
package enum ClientCommand: Equatable, Sendable {
    case quit
    case enterDatabase([UInt8])
    case query([UInt8])
    /// COM_FIELD_LIST: lists the table's columns that match a LIKE pattern. An empty pattern matches all.
    case listFields(table: [UInt8], pattern: [UInt8])
    /// COM_REFRESH: flushes the items that the bits select.
    case refresh(UInt8)
    case statistics
    case listProcesses
    case kill(UInt32)
    case ping
    /// COM_CHANGE_USER: authenticates again, possibly as a different user.
    case changeUser(ChangeUser)
    case resetConnection
    case prepare([UInt8])
    /// COM_STMT_EXECUTE, with the statement ID and the rest of the payload.
    case execute(UInt32, [UInt8])
    case executeBulk(UInt32, [UInt8])
    case sendLongData(UInt32, parameter: UInt16, [UInt8])
    case closeStatement(UInt32)
    case resetStatement(UInt32)
    case fetch(UInt32, rows: UInt32)
    case setMultiStatements(Bool)
    /// COM_REGISTER_SLAVE, with the complete payload.
    case registerReplica([UInt8])
    /// COM_BINLOG_DUMP, with the complete payload.
    case dumpBinlog([UInt8])
    /// An unknown or malformed command.
    case unknown(UInt8)

    package struct ChangeUser: Equatable, Sendable {
        package var user: [UInt8] = []
        package var authResponse: [UInt8] = []
        package var database: [UInt8]?
        package var collation: UInt16?
        package var plugin: [UInt8]?
        package var attributes: [UInt8] = []
    }

    /// Whether the code is that of COM_QUERY or COM_STMT_EXECUTE.
    package static func runsStatement(code: UInt8) -> Bool { code == 0x03 || code == 0x17 }

    /// Reads a COM_STMT_EXECUTE without copying it. Returns nil for any other payload.
    package static func execution(in payload: UnsafeRawBufferPointer) -> (
        statementID: UInt32, rest: UnsafeRawBufferPointer
    )? {
        var reader: PayloadReader = PayloadReader(payload)
        guard (try? reader.integer(UInt8.self)) == 0x17, let id = try? reader.integer(UInt32.self) else { return nil }
        return (id, reader.unreadBytes)
    }

    package init(payload: UnsafeRawBufferPointer, capabilities: Capabilities) {
        guard let code = payload.first else {
            self = .unknown(0)
            return
        }
        let body = PayloadReader(UnsafeRawBufferPointer(rebasing: payload[1...]))
        do {
            self = try Self.read(code, body, capabilities) ?? .unknown(code)
        } catch {
            self = .unknown(code)
        }
    }

    private static func read(_ code: UInt8, _ body: PayloadReader, _ capabilities: Capabilities)
        throws(TruncatedPayloadError) -> ClientCommand?
    {
        var reader = body
        switch code {
        case 0x01: return .quit
        case 0x02: return .enterDatabase([UInt8](reader.unreadBytes))
        case 0x03: return .query([UInt8](reader.unreadBytes))
        case 0x04:
            return .listFields(
                table: [UInt8](try reader.nulTerminated()),
                pattern: [UInt8](reader.unreadBytes.prefix { $0 != 0 })
            )
        case 0x07: return .refresh(try reader.integer(UInt8.self))
        case 0x09: return .statistics
        case 0x0a: return .listProcesses
        case 0x0c: return .kill(try reader.integer(UInt32.self))
        case 0x0e: return .ping
        case 0x11: return .changeUser(try ChangeUser(&reader, capabilities))
        case 0x12: return .dumpBinlog([code] + reader.unreadBytes)
        case 0x15: return .registerReplica([code] + reader.unreadBytes)
        case 0x16: return .prepare([UInt8](reader.unreadBytes))
        case 0x17: return .execute(try reader.integer(UInt32.self), [UInt8](reader.unreadBytes))
        case 0x18:
            return .sendLongData(
                try reader.integer(UInt32.self),
                parameter: try reader.integer(UInt16.self),
                [UInt8](reader.unreadBytes)
            )
        case 0x19: return .closeStatement(try reader.integer(UInt32.self))
        case 0x1a: return .resetStatement(try reader.integer(UInt32.self))
        case 0x1b:
            switch try reader.integer(UInt16.self) {
            case 0: return .setMultiStatements(true)
            case 1: return .setMultiStatements(false)
            default: return nil
            }
        case 0x1c: return .fetch(try reader.integer(UInt32.self), rows: try reader.integer(UInt32.self))
        case 0x1f: return .resetConnection
        case 0xfa: return .executeBulk(try reader.integer(UInt32.self), [UInt8](reader.unreadBytes))
        default: return nil
        }
    }
}

extension ClientCommand.ChangeUser {
    fileprivate init(_ reader: inout PayloadReader, _ capabilities: Capabilities) throws(TruncatedPayloadError) {
        user = [UInt8](try reader.nulTerminated())
        authResponse = [UInt8](
            capabilities.contains(.secureConnection) ? try reader.shortString() : try reader.nulTerminated()
        )
        let name = [UInt8](try reader.nulTerminated())
        database = name.isEmpty ? nil : name
        guard !reader.unreadBytes.isEmpty else { return }
        collation = try reader.integer(UInt16.self)
        guard capabilities.contains(.pluginAuth), !reader.unreadBytes.isEmpty else { return }
        plugin = [UInt8](try reader.nulTerminated())
        if capabilities.contains(.connectAttributes), !reader.unreadBytes.isEmpty {
            attributes = [UInt8](try reader.lengthEncodedString())
        }
    }
}
