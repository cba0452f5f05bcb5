package import ClusterModel
package import MySQLProtocol
package import SessionMachine
import StatementGate

/// One part of the master's reply to a forwarded statement. It keeps the database's format, so that any front end can
/// encode it.
///
/// Each part is one packet: a byte for its kind, then its payload. `sessionState` follows the last part of a reply.
package enum ForwardedReply {
    enum Kind: UInt8 {
        case column = 1, lastColumn, row, rowPiece, ended, failed, done, sessionState, prepared, wantsFile, progress,
            announcedResult
        case carriedVariables, rows, authChallenge, sessionBegan, announcedVariables, announcedDDL, carriedLocks
    }

    /// A part must be able to hold the largest row that is forwarded in one piece, and its header.
    package static let partBytesMax = 4 << 20

    case column(ColumnDefinition, isLast: Bool)
    case row(UnsafeRawBufferPointer)
    /// The bytes of `RowPackets`.
    case rows(UnsafeRawBufferPointer)
    case rowPiece(PayloadChunk)
    indirect case prepared(PreparedStatement)
    case wantsFile([UInt8])
    case progress([UInt8])
    /// The database's challenge to the client of a gateway.
    case authChallenge([UInt8])
    case ended(ResultEnd)
    /// The result that an autocommit write with `RunOptions.outcomeID` has if its commit succeeds.
    case announcedResult(ResultEnd)
    /// The user variables that such a write has assigned. It precedes `announcedResult`.
    case announcedVariables(SessionSetting)
    indirect case announcedDDL(DDLMark)
    /// The master has stepped down while the session held these locks. No part follows.
    indirect case carriedLocks(CarriedLocks, hasBegunRequest: Bool)
    case failed(ReplyError)
    case done([ReplyField])
    /// The state that now pins the session on the master, and its lexical mode there.
    case sessionState(MasterSessionReport)
    /// The state after the master has turned the session's user variables into settings. It belongs to no reply.
    case carriedVariables(MasterSessionReport)
    /// All earlier parts belong to the connection's former session. No `sessionState` follows.
    case sessionBegan(MasterTerm?)

    /// Returns nil if the packet is malformed or of an unknown kind.
    package init?(_ payload: UnsafeRawBufferPointer) {
        guard let kind = payload.first.flatMap(Kind.init) else { return nil }
        let rest = UnsafeRawBufferPointer(rebasing: payload[1...])
        var reader = PayloadReader(rest)
        do {
            switch kind {
            case .column, .lastColumn: self = .column(try ColumnDefinition(payload: rest), isLast: kind == .lastColumn)
            case .row: self = .row(rest)
            case .rows: self = .rows(rest)
            case .rowPiece: self = .rowPiece(try PayloadChunk(&reader))
            case .wantsFile: self = .wantsFile([UInt8](rest))
            case .authChallenge: self = .authChallenge([UInt8](rest))
            case .sessionBegan:
                self = .sessionBegan(rest.isEmpty ? nil : MasterTerm(rawValue: try reader.integer(UInt64.self)))
            case .progress: self = .progress([UInt8](rest))
            case .prepared: self = .prepared(try PreparedStatement(&reader))
            case .ended: self = .ended(try ResultEnd(&reader))
            case .announcedResult: self = .announcedResult(try ResultEnd(&reader))
            case .announcedVariables: self = .announcedVariables(try SessionSetting(&reader))
            case .announcedDDL: self = .announcedDDL(try DDLMark(&reader))
            case .carriedLocks:
                let hasBegunRequest: Bool = try reader.integer(UInt8.self) != 0
                self = .carriedLocks(try CarriedLocks(&reader), hasBegunRequest: hasBegunRequest)
            case .failed:
                guard let error = try ReplyError(&reader) else { return nil }
                self = .failed(error)
            case .done:
                var fields: [ReplyField] = []
                while !reader.unreadBytes.isEmpty { fields.append(try ReplyField(&reader)) }
                self = .done(fields)
            case .sessionState: self = .sessionState(try MasterSessionReport(&reader))
            case .carriedVariables: self = .carriedVariables(try MasterSessionReport(&reader))
            }
        } catch {
            return nil
        }
    }

    /// Appends the part as the master sends it.
    package func encode(sequence: inout UInt8, into output: inout [UInt8]) {
        PacketWriter.frame(sequence: &sequence, into: &output) { encodeFrame(into: &$0) }
    }

    private func encodeFrame(into frame: inout [UInt8]) {
        frame.append(kind.rawValue)
        switch self {
        case .column(let column, _): column.payload.withUnsafeBytes { frame.append(bytes: $0) }
        case .row(let bytes), .rows(let bytes): frame.append(bytes: bytes)
        case .rowPiece(let piece): frame += piece.forwardingBytes
        case .prepared(let statement): frame += statement.forwardingBytes
        case .wantsFile(let bytes), .progress(let bytes), .authChallenge(let bytes): frame += bytes
        case .ended(let end), .announcedResult(let end): end.encode(into: &frame)
        case .sessionBegan(let term): if let term { frame.append(littleEndian: term.rawValue) }
        case .announcedVariables(let setting): frame += setting.forwardingBytes
        case .announcedDDL(let mark): frame += mark.forwardingBytes
        case .carriedLocks(let locks, let hasBegunRequest): frame += [hasBegunRequest ? 1 : 0] + locks.forwardingBytes
        case .failed(let error): frame += error.forwardingBytes
        case .done(let fields): frame += fields.flatMap(\.forwardingBytes)
        case .sessionState(let report), .carriedVariables(let report): report.encode(into: &frame)
        }
    }

    private var kind: Kind {
        switch self {
        case .column(_, let isLast): isLast ? .lastColumn : .column
        case .row: .row
        case .rows: .rows
        case .rowPiece: .rowPiece
        case .prepared: .prepared
        case .wantsFile: .wantsFile
        case .progress: .progress
        case .authChallenge: .authChallenge
        case .sessionBegan: .sessionBegan
        case .ended: .ended
        case .announcedResult: .announcedResult
        case .announcedVariables: .announcedVariables
        case .announcedDDL: .announcedDDL
        case .carriedLocks: .carriedLocks
        case .failed: .failed
        case .done: .done
        case .sessionState: .sessionState
        case .carriedVariables: .carriedVariables
        }
    }
}

extension PayloadReader {
    mutating func lengthEncodedText() throws(TruncatedPayloadError) -> String {
        String(decoding: try lengthEncodedString(), as: UTF8.self)
    }
}

extension [UInt8] {
    mutating func append(text: String) { append(lengthEncoded: Array(text.utf8)) }
}

extension PayloadChunk {
    private enum Flag { static let first: UInt8 = 1, last: UInt8 = 2, beginsPacket: UInt8 = 4 }

    fileprivate init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        let flags = try reader.integer(UInt8.self)
        let packetBytes = try reader.integer(UInt32.self)
        self.init(
            bytes: reader.unreadBytes,
            packetBytes: flags & Flag.beginsPacket != 0 ? Int(packetBytes) : nil,
            isFirst: flags & Flag.first != 0,
            isLast: flags & Flag.last != 0
        )
    }

    var forwardingBytes: [UInt8] {
        var head = [
            (isFirst ? Flag.first : 0) | (isLast ? Flag.last : 0) | (packetBytes == nil ? 0 : Flag.beginsPacket)
        ]
        head.append(littleEndian: UInt32(packetBytes ?? 0))
        return head + bytes
    }
}

extension PreparedStatement {
    fileprivate init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        self.init()
        warnings = try reader.integer(UInt16.self)
        let name = [UInt8](try reader.lengthEncodedString())
        database = name.isEmpty ? nil : name
        let count = try reader.lengthEncodedInteger()
        while !reader.unreadBytes.isEmpty {
            let column = try ColumnDefinition(payload: try reader.lengthEncodedString())
            if parameters.count < count { parameters.append(column) } else { columns.append(column) }
        }
    }

    var forwardingBytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(littleEndian: warnings)
        bytes.append(lengthEncoded: database ?? [])
        bytes.append(lengthEncoded: UInt64(parameters.count))
        for column in parameters + columns { bytes.append(lengthEncoded: column.payload) }
        return bytes
    }
}

extension ResultEnd {
    private enum PositionTag { static let none: UInt8 = 0, start: UInt8 = 1, gtid: UInt8 = 2 }

    fileprivate init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        self.init()
        affectedRows = try reader.lengthEncodedInteger()
        insertID = try reader.lengthEncodedInteger()
        warningCount = try reader.lengthEncodedInteger()
        status = ServerStatus(rawValue: try reader.integer(UInt16.self))
        hasMoreResults = try reader.integer(UInt8.self) != 0
        position = try Self.readPosition(&reader)
        let message: UnsafeRawBufferPointer = try reader.lengthEncodedString()
        if !message.isEmpty { infoMessage = [UInt8](message) }
        if !reader.unreadBytes.isEmpty { sessionTrackingData = [UInt8](reader.unreadBytes) }
    }

    private static func readPosition(_ reader: inout PayloadReader) throws(TruncatedPayloadError) -> Position? {
        switch try reader.integer(UInt8.self) {
        case PositionTag.none: return nil
        case PositionTag.start: return .start
        case PositionTag.gtid:
            return Position(
                GTID(
                    domain: try reader.integer(UInt32.self),
                    server: try reader.integer(UInt32.self),
                    sequence: try reader.integer(UInt64.self)
                )
            )
        default: throw TruncatedPayloadError()
        }
    }

    fileprivate func encode(into frame: inout [UInt8]) {
        frame.append(lengthEncoded: affectedRows)
        frame.append(lengthEncoded: insertID)
        frame.append(lengthEncoded: warningCount)
        frame.append(littleEndian: (status ?? .autocommit).rawValue)
        frame.append(hasMoreResults ? 1 : 0)
        encodePosition(into: &frame)
        frame.append(lengthEncoded: infoMessage)
        if !sessionTrackingData.isEmpty { frame += sessionTrackingData }
    }

    private func encodePosition(into frame: inout [UInt8]) {
        guard let gtid = position?.gtid else {
            return frame.append(position == nil ? PositionTag.none : PositionTag.start)
        }
        frame.append(PositionTag.gtid)
        frame.append(littleEndian: gtid.domain)
        frame.append(littleEndian: gtid.serverID)
        frame.append(littleEndian: gtid.sequence)
    }
}

extension ReplyError {
    /// Returns nil for an error code that this node does not know.
    fileprivate init?(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        let number = try reader.integer(UInt16.self)
        let word = try reader.lengthEncodedText()
        let state = try reader.lengthEncodedText()
        let message = try reader.lengthEncodedString()
        if word.isEmpty {
            self.init(number: number, state: state, message: [UInt8](message))
        } else {
            guard let code = ProtocolErrorCode(rawValue: word) else { return nil }
            self.init(code, String(decoding: message, as: UTF8.self))
        }
    }

    var forwardingBytes: [UInt8] {
        var bytes: [UInt8] = []
        var number: UInt16 = 0
        var word: String = ""
        switch code {
        case .database(let told): number = told
        case .node(let told): word = told.rawValue
        }
        bytes.append(littleEndian: number)
        bytes.append(text: word)
        bytes.append(text: sqlState)
        bytes.append(lengthEncoded: message)
        return bytes
    }
}

extension ReplyField {
    private enum Kind { static let word: UInt8 = 0, text: UInt8 = 1, number: UInt8 = 2 }

    fileprivate init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        let kind = try reader.integer(UInt8.self)
        let name = try reader.lengthEncodedText()
        switch kind {
        case Kind.word: self = .bareKey(name)
        case Kind.text: self = .text(name, try reader.lengthEncodedText())
        case Kind.number: self = .number(name, try reader.lengthEncodedInteger())
        default: throw TruncatedPayloadError()
        }
    }

    var forwardingBytes: [UInt8] {
        var bytes: [UInt8] = []
        switch self {
        case .bareKey(let word):
            bytes.append(Kind.word)
            bytes.append(text: word)
        case .text(let name, let value):
            bytes.append(Kind.text)
            bytes.append(text: name)
            bytes.append(text: value)
        case .number(let name, let value):
            bytes.append(Kind.number)
            bytes.append(text: name)
            bytes.append(lengthEncoded: value)
        }
        return bytes
    }
}

extension LexicalMode {
    fileprivate init(forwarded bits: UInt8) {
        self = .standard
        ansiQuotes = bits & 1 != 0
        noBackslashEscapes = bits & 2 != 0
        isOracleMode = bits & 4 != 0
        charset = ClientCharset(rawValue: bits >> 3) ?? .unreadable
    }

    var forwardingByte: UInt8 {
        (ansiQuotes ? 1 : 0) | (noBackslashEscapes ? 2 : 0) | (isOracleMode ? 4 : 0) | charset.rawValue << 3
    }
}

extension MasterSessionReport {
    private enum Flag {
        static let hasUncopiedVariables: UInt8 = 1, mayHaveSequenceValues: UInt8 = 2, hasRefusedBegin: UInt8 = 4
        static let hasGrant: UInt8 = 8, allowsDeferral: UInt8 = 16, hasPrivileges: UInt8 = 32
    }

    fileprivate init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        self.init(
            pins: PinReasons(rawValue: try reader.integer(UInt16.self)),
            lexicalMode: LexicalMode(forwarded: try reader.integer(UInt8.self))
        )
        guard !reader.unreadBytes.isEmpty else { return }
        let flags: UInt8 = try reader.integer(UInt8.self)
        var details = Details(
            hasUncopiedVariables: flags & Flag.hasUncopiedVariables != 0,
            lastInsertID: try reader.integer(UInt64.self),
            settings: []
        )
        details.mayHaveSequenceValues = flags & Flag.mayHaveSequenceValues != 0
        details.hasRefusedBegin = flags & Flag.hasRefusedBegin != 0
        if flags & Flag.hasGrant != 0 {
            details.grant = ShortcutGrant(
                allowsDeferral: flags & Flag.allowsDeferral != 0,
                privileges: flags & Flag.hasPrivileges == 0 ? nil : try reader.integer(UInt64.self),
                version: DefinitionsVersion(rawValue: try reader.integer(UInt64.self))
            )
        }
        details.values = PinnedValues(
            unixTimeMicroseconds: try reader.integer(UInt64.self),
            randomSeed: try reader.integer(UInt64.self)
        )
        for _ in 0..<(try reader.integer(UInt8.self)) { details.settings.append(try SessionSetting(&reader)) }
        if !reader.unreadBytes.isEmpty { details.writes = TransactionWrites(rawValue: try reader.integer(UInt8.self)) }
        if !reader.unreadBytes.isEmpty {
            let name: [UInt8] = [UInt8](try reader.lengthEncodedString())
            details.partialEffects = PartialEffects(
                database: name.isEmpty ? nil : name,
                lastWrite: Position(GTID(try reader.lengthEncodedText()))
            )
        }
        self.details = details
    }

    fileprivate func encode(into bytes: inout [UInt8]) {
        bytes.append(littleEndian: pins.rawValue)
        bytes.append(lexicalMode.forwardingByte)
        guard let details else { return }
        var flags: UInt8 = 0
        if details.hasUncopiedVariables { flags |= Flag.hasUncopiedVariables }
        if details.mayHaveSequenceValues { flags |= Flag.mayHaveSequenceValues }
        if details.hasRefusedBegin { flags |= Flag.hasRefusedBegin }
        if details.grant != nil { flags |= Flag.hasGrant }
        if details.grant?.allowsDeferral == true { flags |= Flag.allowsDeferral }
        if details.grant?.privileges != nil { flags |= Flag.hasPrivileges }
        bytes.append(flags)
        bytes.append(littleEndian: details.lastInsertID)
        if let privileges = details.grant?.privileges { bytes.append(littleEndian: privileges) }
        if let version = details.grant?.version { bytes.append(littleEndian: version.rawValue) }
        bytes.append(littleEndian: details.values.unixTimeMicroseconds)
        bytes.append(littleEndian: details.values.randomSeed)
        bytes.append(UInt8(details.settings.count))
        for setting in details.settings { bytes += setting.forwardingBytes }
        guard let writes = details.writes else { return }
        bytes.append(writes.rawValue)
        guard let effects = details.partialEffects else { return }
        bytes.append(lengthEncoded: effects.database ?? [])
        bytes.append(text: effects.lastWrite.description)
    }
}
