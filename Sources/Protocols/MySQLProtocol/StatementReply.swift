/// One column of a result set, as MariaDB describes it.
package struct ColumnDefinition: Sendable, Equatable {
    /// All that the server told of it, as it came: where it is from, and what extensions add.
    package let payload: [UInt8]
    private let nameBytes: Range<Int>
    package var name: ArraySlice<UInt8> { payload[nameBytes] }
    /// The protocol's type number (`enum_field_types`).
    package let type: UInt8
    /// The protocol's flags (`UNSIGNED_FLAG`, `BINARY_FLAG`, …).
    package let flags: UInt16
    /// 63 is `binary`: for string types, bytes rather than text.
    package let charset: UInt16
    /// The longest value, in bytes.
    package let length: UInt32
    package let decimals: UInt8
}

/// How one result of a statement ended.
package struct StatementEnd: Sendable, Equatable {
    package var affected: UInt64 = 0
    package var insertID: UInt64 = 0
    package var warnings: UInt16 = 0
    package var status: ServerStatus = []
    /// What it did, in words: `Rows matched: 1  Changed: 1  Warnings: 0`.
    package var info: [UInt8] = []
    package var session = SessionChange()
}

/// What the server says of the session with each end.
@usableFromInline package struct ServerStatus: OptionSet, Sendable {
    @usableFromInline package let rawValue: UInt16
    @inlinable package init(rawValue: UInt16) { self.rawValue = rawValue }

    package static let inTransaction = ServerStatus(rawValue: 0x0001)
    package static let autocommit = ServerStatus(rawValue: 0x0002)
    /// Another result of the same request follows.
    package static let moreResults = ServerStatus(rawValue: 0x0008)
    /// The rows are fetched by and by.
    package static let cursorExists = ServerStatus(rawValue: 0x0040)
    /// Of a cursor: there are no more.
    package static let lastRowSent = ServerStatus(rawValue: 0x0080)
    /// The session's `sql_mode` has NO_BACKSLASH_ESCAPES. Drivers escape values by this flag.
    package static let noBackslashEscapes = ServerStatus(rawValue: 0x0200)
    package static let inReadOnlyTransaction = ServerStatus(rawValue: 0x2000)
    /// The session's `sql_mode` has ANSI_QUOTES.
    package static let ansiQuotes = ServerStatus(rawValue: 0x8000)
    /// A `SessionChange` came along.
    package static let sessionChanged = ServerStatus(rawValue: 0x4000)
}

/// What a statement takes and gives, as the server tells when it prepares it.
package struct PreparedStatement: Sendable, Equatable {
    /// By which the server knows it, on this connection.
    package var id: UInt32 = 0
    package var parameters: [ColumnDefinition] = []
    package var columns: [ColumnDefinition] = []
    package var warnings: UInt16 = 0
    /// Where its tables are, unless their names say so; nil: it was prepared outside of any database.
    package var database: [UInt8]?

    package init() {}
}

/// What the client's side has to know to run statements on a server.
///
/// Idle → (request sent) → awaiting → columns → rows → awaiting, while more results follow, or idle. The login must have agreed on
/// CLIENT_PROTOCOL_41 and CLIENT_DEPRECATE_EOF: the end of a result set then tells what an OK packet tells.
///
/// Sources: https://mariadb.com/kb/en/com_query/ https://mariadb.com/kb/en/result-set-packets/
package struct StatementReply: Sendable {
    /// What the packet was.
    package enum Step: Sendable, Equatable {
        /// A part of the columns' description: more must come before it means something.
        case partial
        /// The columns are known.
        case columns([ColumnDefinition])
        /// The payload is a row: of text, as `RowFields` reads it, or binary.
        case row
        case prepared(PreparedStatement)
        case ended(StatementEnd)
        case failed(ERRPacket)
        /// The statement reads a file of that name, which is to be sent; its end follows.
        case wantsFile([UInt8])
        /// The packet makes no sense here: the connection can't be used any more.
        case unintelligible
        /// How far a long statement is; the payload says it.
        case progress
    }

    /// What kind of request the next reply is to.
    package enum Request: Sendable {
        case query
        /// COM_STMT_EXECUTE, of a statement whose results were last described so: then the server need not do so again.
        case execution([ColumnDefinition])
        case preparation
        /// The next rows of a cursor: they come at once.
        case fetch
        /// Definitions of columns, each with the column's default value behind it.
        case fieldList
    }

    /// CLIENT_DEPRECATE_EOF, which the login must ask for.
    package static let neededCapability: UInt = 1 << 24
    /// The longest payload of a reply: the largest `max_allowed_packet` that a server may have, and a little.
    package static let payloadBytesMax = (1 << 30) + (1 << 20)
    /// More than anybody asks for, though MariaDB has no limit of its own; a list that is longer is no list of columns.
    private static let columnsMax: UInt64 = 1 << 20

    /// No error but a report of how far a long statement is, for logins that ask for them.
    private static let progressCode: UInt16 = 0xffff

    private enum State { case awaiting, columns(left: Int), rows, preparedParts(left: Int) }

    private var state = State.awaiting
    private var columns: [ColumnDefinition] = []
    private var columnCount = 0
    private var request = Request.query
    private var prepared = PreparedStatement()
    private var parameterCount = 0

    package init() {}

    /// Between two replies.
    package mutating func expect(_ request: Request) {
        self.request = request
        switch request {
        case .fetch, .fieldList: state = .rows
        case .query, .execution, .preparation: state = .awaiting
        }
    }

    /// A row may come in pieces now.
    package var isInRows: Bool { if case .rows = state { true } else { false } }

    private var isBinary: Bool { if case .query = request { false } else { true } }

    /// A packet of the reply came.
    package mutating func received(_ payload: UnsafeRawBufferPointer) -> Step {
        guard let first = payload.first else { return .unintelligible }
        switch state {
        case .awaiting: return receivedHead(payload, first)
        case .columns(let left): return receivedColumn(payload, left: left)
        case .rows: return receivedRow(payload, first)
        case .preparedParts(let left): return receivedPart(payload, left: left)
        }
    }

    private mutating func receivedHead(_ payload: UnsafeRawBufferPointer, _ first: UInt8) -> Step {
        if first == 0x00 {
            if case .preparation = request { return receivedPreparation(payload) }
            return ended(payload)
        }
        if first == 0xff { return failed(payload) }
        var reader = PayloadReader(payload)
        // Only where the login allowed it.
        if first == 0xfb { return .wantsFile([UInt8](payload.dropFirst())) }
        guard let count = try? reader.lengthEncodedInteger(), (1...Self.columnsMax).contains(count) else { return .unintelligible }
        columnCount = Int(count)
        // Where the login agreed on it, a byte says whether the columns are described again.
        if reader.rest.elementsEqual([0]), case .execution(let known) = request, known.count == columnCount {
            state = .rows
            return .columns(known)
        }
        guard reader.rest.isEmpty || reader.rest.elementsEqual([1]) else { return .unintelligible }
        columns.removeAll(keepingCapacity: true)
        state = .columns(left: columnCount)
        return .partial
    }

    /// The statement's number, how many columns and parameters are described behind it, a zero byte, the warnings.
    private mutating func receivedPreparation(_ payload: UnsafeRawBufferPointer) -> Step {
        var reader = PayloadReader(payload)
        prepared = PreparedStatement()
        do {
            _ = try reader.integer(UInt8.self)
            prepared.id = try reader.integer(UInt32.self)
            columnCount = Int(try reader.integer(UInt16.self))
            parameterCount = Int(try reader.integer(UInt16.self))
            _ = try reader.integer(UInt8.self)
            prepared.warnings = try reader.integer(UInt16.self)
        } catch {
            return .unintelligible
        }
        return preparedPart(left: parameterCount + columnCount)
    }

    private mutating func preparedPart(left: Int) -> Step {
        guard left == 0 else {
            state = .preparedParts(left: left)
            return .partial
        }
        state = .awaiting
        defer { prepared = PreparedStatement() }
        return .prepared(prepared)
    }

    private mutating func receivedPart(_ payload: UnsafeRawBufferPointer, left: Int) -> Step {
        guard let column = try? ColumnDefinition(payload: payload) else { return .unintelligible }
        if prepared.parameters.count < parameterCount { prepared.parameters.append(column) } else { prepared.columns.append(column) }
        return preparedPart(left: left - 1)
    }

    private mutating func receivedColumn(_ payload: UnsafeRawBufferPointer, left: Int) -> Step {
        if payload.first == 0xff { return failed(payload) }
        guard let column = try? ColumnDefinition(payload: payload) else { return .unintelligible }
        columns.append(column)
        state = left > 1 ? .columns(left: left - 1) : .rows
        guard left == 1 else { return .partial }
        defer { columns = [] }
        if isBinary { request = .execution(columns) }
        return .columns(columns)
    }

    private mutating func receivedRow(_ payload: UnsafeRawBufferPointer, _ first: UInt8) -> Step {
        // A row may begin with 0xfe, too, but only one that is longer than a packet.
        if first == 0xfe, payload.count < Packet.payloadBytesMax { return ended(payload) }
        if first == 0xff { return failed(payload) }
        if case .fieldList = request { return .row }
        return isBinary ? (first == 0 ? .row : .unintelligible) : RowFields.isWhole(payload, count: columnCount) ? .row : .unintelligible
    }

    private mutating func ended(_ payload: UnsafeRawBufferPointer) -> Step {
        guard let end = try? StatementEnd(payload: payload) else { return .unintelligible }
        state = .awaiting
        return .ended(end)
    }

    private mutating func failed(_ payload: UnsafeRawBufferPointer) -> Step {
        guard let error = ERRPacket(payload: payload) else { return .unintelligible }
        guard error.code != Self.progressCode else { return .progress }
        state = .awaiting
        return .failed(error)
    }
}

extension ColumnDefinition {
    private static let fixedBytes = 12

    package init(payload: UnsafeRawBufferPointer) throws(ShortPayload) {
        self.payload = [UInt8](payload)
        var reader = PayloadReader(payload)
        // Catalogue, schema, the table's alias, the table; the column's own name follows its alias.
        for _ in 0..<4 { _ = try reader.lengthEncodedString() }
        let name = try reader.lengthEncodedString()
        let end = payload.count - reader.rest.count
        nameBytes = end - name.count..<end
        // Counted from the end: what stands between depends on the extensions that the login agreed on.
        reader = PayloadReader(UnsafeRawBufferPointer(rebasing: reader.rest.suffix(Self.fixedBytes)))
        charset = try reader.integer(UInt16.self)
        length = try reader.integer(UInt32.self)
        type = try reader.integer(UInt8.self)
        flags = try reader.integer(UInt16.self)
        decimals = try reader.integer(UInt8.self)
    }

    /// The definition as it goes to a client: with what extensions add, where it knows them (`extendedMetadata`), or without.
    package func payload(isExtended: Bool) -> [UInt8] {
        // The column's real name follows its alias; what stands between that and the fixed part is the extensions'.
        let extensions = payload.withUnsafeBytes { bytes in
            var reader = PayloadReader(UnsafeRawBufferPointer(rebasing: bytes[nameBytes.upperBound...]))
            _ = try? reader.lengthEncodedString()
            return bytes.count - reader.rest.count
        }
        let end = payload.count - Self.fixedBytes - 1
        guard isExtended == (extensions == end) else { return payload }
        return payload[..<extensions] + (isExtended ? [0] : []) + payload[end...]
    }

    /// The same for a definition that stands before a default value; nil where it is none.
    package static func listed(_ payload: UnsafeRawBufferPointer, isExtended: Bool) -> [UInt8]? {
        var reader = PayloadReader(payload)
        do {
            for _ in 0..<6 { _ = try reader.lengthEncodedString() }
            let before = payload.count - reader.rest.count
            var extended = reader
            _ = try extended.lengthEncodedString()
            // Only behind the extensions does the fixed part fit.
            var probe = extended
            let hasExtensions =
                (try? probe.lengthEncodedString().count) == fixedBytes && (probe.rest.first == 0xfb || (try? probe.lengthEncodedString()) != nil)
            guard hasExtensions != isExtended else { return [UInt8](payload) }
            return payload[..<before] + (isExtended ? [0] : []) + (hasExtensions ? extended.rest : reader.rest)
        } catch {
            return nil
        }
    }

    /// A column of text that is no table's.
    package init(text name: String) {
        var bytes: [UInt8] = []
        // Catalogue, schema, table, its real name; the column's name, and its real name, which an expression has none of.
        for text in ["def", "", "", "", name, ""] { bytes.append(lengthEncoded: Array(text.utf8)) }
        bytes.append(UInt8(Self.fixedBytes))
        (charset, length, type, flags, decimals) = (Self.utf8, 1024, Self.varString, 0, 0)
        bytes.append(littleEndian: charset)
        bytes.append(littleEndian: length)
        bytes.append(type)
        bytes.append(littleEndian: flags)
        bytes.append(contentsOf: [decimals, 0, 0])
        let end = bytes.count - 2 - Self.fixedBytes
        (payload, nameBytes) = (bytes, end - name.utf8.count..<end)
    }

    private static let varString: UInt8 = 0xfd
    private static let utf8: UInt16 = 33
}

extension StatementEnd {
    /// An OK packet, under either of its first bytes.
    init(payload: UnsafeRawBufferPointer) throws(ShortPayload) {
        var reader = PayloadReader(payload)
        _ = try reader.integer(UInt8.self)
        affected = try reader.lengthEncodedInteger()
        insertID = try reader.lengthEncodedInteger()
        status = ServerStatus(rawValue: try reader.integer(UInt16.self))
        warnings = try reader.integer(UInt16.self)
        guard !reader.rest.isEmpty else { return }
        info = [UInt8](try reader.lengthEncodedString())
        guard status.contains(.sessionChanged), !reader.rest.isEmpty else { return }
        session = try SessionChange(payload: try reader.lengthEncodedString())
    }
}

/// The fields of one row of the text protocol.
package enum RowFields {
    /// A row that is no table's; nil is NULL.
    package static func payload(of values: [[UInt8]?]) -> [UInt8] {
        var bytes: [UInt8] = []
        for value in values {
            if let value { bytes.append(lengthEncoded: value) } else { bytes.append(0xfb) }
        }
        return bytes
    }

    /// Calls `body` with each field in turn, nil for SQL NULL. The payload was a `.row`.
    @inline(__always)
    package static func forEach(_ payload: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer?) -> Void) {
        var offset = 0
        while offset < payload.count {
            guard payload[offset] != 0xfb else {
                offset += 1
                body(nil)
                continue
            }
            guard let field = field(payload, at: offset) else { return }
            body(UnsafeRawBufferPointer(rebasing: payload[field]))
            offset = field.upperBound
        }
    }

    /// Whether the payload is just so many fields.
    package static func isWhole(_ payload: UnsafeRawBufferPointer, count: Int) -> Bool {
        var offset = 0
        var fields = 0
        while offset < payload.count {
            if payload[offset] == 0xfb {
                offset += 1
            } else {
                guard let field = field(payload, at: offset) else { return false }
                offset = field.upperBound
            }
            fields += 1
        }
        return fields == count
    }

    @inline(__always)
    private static func field(_ payload: UnsafeRawBufferPointer, at offset: Int) -> Range<Int>? {
        let first = payload[offset]
        guard first >= 0xfb else {
            let start = offset + 1
            let end = start + Int(first)
            return end <= payload.count ? start..<end : nil
        }
        return longField(payload, at: offset)
    }

    private static func longField(_ payload: UnsafeRawBufferPointer, at offset: Int) -> Range<Int>? {
        var reader = PayloadReader(UnsafeRawBufferPointer(rebasing: payload[offset...]))
        guard let bytes = try? reader.lengthEncodedString() else { return nil }
        let end = payload.count - reader.rest.count
        return end - bytes.count..<end
    }
}
