package import ClusterModel

/// One column of a result set, as MariaDB describes it.
package struct ColumnDefinition: Sendable, Equatable {
    /// The raw column definition packet, including the column's origin and any extended metadata.
    package let payload: [UInt8]
    private let nameRange: Range<Int>
    package var name: ArraySlice<UInt8> { payload[nameRange] }
    /// The protocol's type number (`enum_field_types`).
    package let type: UInt8
    /// The protocol's flags (`UNSIGNED_FLAG`, `BINARY_FLAG`, …).
    package let flags: UInt16
    /// The collation ID. For string types, 63 (`binary`) means that values are bytes rather than text.
    package let charset: UInt16
    /// The maximum length of a value, in bytes.
    package let length: UInt32
    package let decimals: UInt8
}

/// The contents of the OK packet that ends one result of a statement.
package struct StatementEnd: Sendable, Equatable {
    package var affectedRows: UInt64 = 0
    package var insertID: UInt64 = 0
    package var warnings: UInt16 = 0
    package var status: ServerStatus = []
    /// The human-readable summary, such as `Rows matched: 1  Changed: 1  Warnings: 0`.
    package var info: [UInt8] = []
    /// It has one element if the server has reported a change. Most replies have none, and are then cheap to pass on.
    var sessionChanges: [SessionChange] = []

    package var hasSessionChange: Bool { !sessionChanges.isEmpty }
    package var sessionChange: SessionChange {
        get { sessionChanges.first ?? SessionChange() }
        set { sessionChanges = [newValue] }
    }
}

/// A statement's parameters and result columns, as the server reports them when it prepares the statement.
package struct PreparedStatement: Sendable, Equatable {
    /// The server's statement ID, valid only on this connection.
    package var id: UInt32 = 0
    package var parameters: [ColumnDefinition] = []
    package var columns: [ColumnDefinition] = []
    package var warnings: UInt16 = 0
    /// The database that resolves unqualified table names, or nil if none was selected when the statement was prepared.
    package var database: [UInt8]?
    /// The session's settings when the statement was prepared. Only the client's node knows them.
    package var parsingSettings: ParsingSettings?

    package init() {}
}

/// The client-side state machine that parses a server's responses to statements.
///
/// Idle → (request sent) → awaiting → columns → rows → awaiting, while more results follow, or idle. The handshake must
/// have negotiated CLIENT_PROTOCOL_41 and CLIENT_DEPRECATE_EOF, so that a result set ends with an OK packet.
///
/// Sources: https://mariadb.com/kb/en/com_query/ https://mariadb.com/kb/en/result-set-packets/
package struct StatementReply: Sendable {
    /// The meaning of a received packet.
    package enum Step: Sendable, Equatable {
        /// The packet is part of the column metadata, and more must follow.
        case partial
        /// The column metadata is complete.
        case columns([ColumnDefinition])
        /// The payload is a binary row, or a text row that `RowFields` can read.
        case row
        case prepared(PreparedStatement)
        case ended(StatementEnd)
        case failed(ERRPacket)
        /// The server requests this file for LOAD DATA LOCAL. The statement's result follows once the file is sent.
        case wantsFile([UInt8])
        /// The packet is invalid in this state, so the connection is unusable.
        case unintelligible
        /// The payload is a progress report for a long-running statement.
        case progress
    }

    /// The kind of request that the next response answers.
    package enum Request: Sendable {
        case query
        /// COM_STMT_EXECUTE, with the statement's cached column metadata, which the server may then omit.
        case execution([ColumnDefinition])
        case preparation
        /// COM_STMT_FETCH, whose response starts directly with rows.
        case fetch
        /// COM_FIELD_LIST, whose response has column definitions, each followed by the column's default value.
        case fieldList
    }

    /// CLIENT_DEPRECATE_EOF. This parser works only if the handshake requested it.
    package static let deprecateEOFCapability: UInt = 1 << 24
    /// The largest payload of a response: the maximum `max_allowed_packet` plus a margin.
    package static let payloadBytesMax = (1 << 30) + (1 << 20)
    /// A sanity limit far above any real column count. MariaDB has no limit of its own.
    private static let columnsMax: UInt64 = 1 << 20

    /// The error code that marks a progress report, which is sent only to clients that requested them.
    private static let progressReportErrorCode: UInt16 = 0xffff

    private enum State { case awaiting, columns(left: Int), rows, preparedParts(left: Int) }

    private var state = State.awaiting { didSet { rowFormat = isReadingRows ? formatOfRequest : nil } }
    private var columns: [ColumnDefinition] = []
    private var columnCount = 0
    private var request = Request.query
    private var prepared = PreparedStatement()
    private var parameterCount = 0

    package init() {}

    /// Sets the kind of the next response. Call this only between responses.
    package mutating func expect(_ request: Request) {
        self.request = request
        switch request {
        case .fetch, .fieldList: state = .rows
        case .query, .execution, .preparation: state = .awaiting
        }
    }

    /// Whether the parser expects rows, which may be delivered in chunks.
    package var isReadingRows: Bool { if case .rows = state { true } else { false } }

    /// The format of the rows that may come next. It is nil if the next packet cannot be a row.
    package private(set) var rowFormat: RowPackets.Format?

    private var formatOfRequest: RowPackets.Format? {
        switch request {
        case .query: .text(columnCount: columnCount)
        case .execution, .fetch: .binary
        case .preparation, .fieldList: nil
        }
    }

    private var hasBinaryRows: Bool { if case .query = request { false } else { true } }

    /// Parses the next packet of the response.
    package mutating func received(_ payload: UnsafeRawBufferPointer) -> Step {
        guard let first = payload.first else { return .unintelligible }
        switch state {
        case .awaiting: return receivedFirstPacket(payload, first)
        case .columns(let left): return receivedColumn(payload, left: left)
        case .rows: return receivedRow(payload, first)
        case .preparedParts(let left): return receivedPreparedColumn(payload, left: left)
        }
    }

    private mutating func receivedFirstPacket(_ payload: UnsafeRawBufferPointer, _ first: UInt8) -> Step {
        if first == 0x00 {
            if case .preparation = request { return receivedPrepareOK(payload) }
            return receivedOK(payload)
        }
        if first == 0xff { return receivedError(payload) }
        var reader = PayloadReader(payload)
        // 0xfb requests a file for LOAD DATA LOCAL. The server sends it only if the handshake enabled local files.
        if first == 0xfb { return .wantsFile([UInt8](payload.dropFirst())) }
        guard let count = try? reader.lengthEncodedInteger(), (1...Self.columnsMax).contains(count) else {
            return .unintelligible
        }
        columnCount = Int(count)
        // If metadata caching was negotiated, one byte says whether column definitions follow.
        let flag: UInt8? = reader.unreadBytes.count == 1 ? reader.unreadBytes[0] : nil
        if flag == 0, case .execution(let known) = request, known.count == columnCount {
            state = .rows
            return .columns(known)
        }
        guard reader.unreadBytes.isEmpty || flag == 1 else { return .unintelligible }
        columns.removeAll(keepingCapacity: true)
        state = .columns(left: columnCount)
        return .partial
    }

    /// Parses COM_STMT_PREPARE_OK: statement ID, column count, parameter count, a zero byte and warning count.
    private mutating func receivedPrepareOK(_ payload: UnsafeRawBufferPointer) -> Step {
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
        return advancePrepareResponse(left: parameterCount + columnCount)
    }

    private mutating func advancePrepareResponse(left: Int) -> Step {
        guard left == 0 else {
            state = .preparedParts(left: left)
            return .partial
        }
        state = .awaiting
        defer { prepared = PreparedStatement() }
        return .prepared(prepared)
    }

    private mutating func receivedPreparedColumn(_ payload: UnsafeRawBufferPointer, left: Int) -> Step {
        guard let column = try? ColumnDefinition(payload: payload) else { return .unintelligible }
        if prepared.parameters.count < parameterCount {
            prepared.parameters.append(column)
        } else {
            prepared.columns.append(column)
        }
        return advancePrepareResponse(left: left - 1)
    }

    private mutating func receivedColumn(_ payload: UnsafeRawBufferPointer, left: Int) -> Step {
        if payload.first == 0xff { return receivedError(payload) }
        guard let column = try? ColumnDefinition(payload: payload) else { return .unintelligible }
        columns.append(column)
        state = left > 1 ? .columns(left: left - 1) : .rows
        guard left == 1 else { return .partial }
        defer { columns = [] }
        if hasBinaryRows { request = .execution(columns) }
        return .columns(columns)
    }

    private mutating func receivedRow(_ payload: UnsafeRawBufferPointer, _ first: UInt8) -> Step {
        // A row can also start with 0xfe, but only if it is longer than one packet.
        if first == 0xfe, payload.count < Packet.payloadBytesMax { return receivedOK(payload) }
        if first == 0xff { return receivedError(payload) }
        if case .fieldList = request { return .row }
        return hasBinaryRows
            ? (first == 0 ? .row : .unintelligible)
            : RowFields.hasExactFieldCount(payload, count: columnCount) ? .row : .unintelligible
    }

    private mutating func receivedOK(_ payload: UnsafeRawBufferPointer) -> Step {
        guard let end = try? StatementEnd(payload: payload) else { return .unintelligible }
        state = .awaiting
        return .ended(end)
    }

    private mutating func receivedError(_ payload: UnsafeRawBufferPointer) -> Step {
        guard let error = ERRPacket(payload: payload) else { return .unintelligible }
        guard error.code != Self.progressReportErrorCode else { return .progress }
        state = .awaiting
        return .failed(error)
    }
}

extension ColumnDefinition {
    private static let fixedFieldsBytes = 12

    package init(payload: UnsafeRawBufferPointer) throws(TruncatedPayloadError) {
        self.payload = [UInt8](payload)
        var reader = PayloadReader(payload)
        // Skip the catalog, schema, table alias and table. The column's alias comes next, then its original name.
        for _ in 0..<4 { _ = try reader.lengthEncodedString() }
        let name = try reader.lengthEncodedString()
        let end = payload.count - reader.unreadBytes.count
        nameRange = end - name.count..<end
        // Read the fixed fields from the end, because the fields before them depend on the negotiated extensions.
        reader = PayloadReader(UnsafeRawBufferPointer(rebasing: reader.unreadBytes.suffix(Self.fixedFieldsBytes)))
        charset = try reader.integer(UInt16.self)
        length = try reader.integer(UInt32.self)
        type = try reader.integer(UInt8.self)
        flags = try reader.integer(UInt16.self)
        decimals = try reader.integer(UInt8.self)
    }

    /// Returns the definition for a client, with the extended metadata field only if the client supports
    /// `extendedMetadata`.
    package func payload(isExtended: Bool) -> [UInt8] {
        // The original name follows the alias. Extended metadata lies between that name and the fixed fields.
        let extensions = payload.withUnsafeBytes { bytes in
            var reader = PayloadReader(UnsafeRawBufferPointer(rebasing: bytes[nameRange.upperBound...]))
            _ = try? reader.lengthEncodedString()
            return bytes.count - reader.unreadBytes.count
        }
        let end = payload.count - Self.fixedFieldsBytes - 1
        guard isExtended == (extensions == end) else { return payload }
        return payload[..<extensions] + (isExtended ? [0] : []) + payload[end...]
    }

    /// Like `payload(isExtended:)`, for a COM_FIELD_LIST definition, which ends with a default value. Returns nil if it
    /// is malformed.
    package static func fieldListPayload(_ payload: UnsafeRawBufferPointer, isExtended: Bool) -> [UInt8]? {
        var reader = PayloadReader(payload)
        do {
            for _ in 0..<6 { _ = try reader.lengthEncodedString() }
            let before = payload.count - reader.unreadBytes.count
            var extended = reader
            _ = try extended.lengthEncodedString()
            // Extended metadata is present if the fixed fields parse correctly after it.
            var probe = extended
            let hasExtensions =
                (try? probe.lengthEncodedString().count) == fixedFieldsBytes
                && (probe.unreadBytes.first == 0xfb || (try? probe.lengthEncodedString()) != nil)
            guard hasExtensions != isExtended else { return [UInt8](payload) }
            return payload[..<before] + (isExtended ? [0] : [])
                + (hasExtensions ? extended.unreadBytes : reader.unreadBytes)
        } catch {
            return nil
        }
    }

    /// Creates a text column that belongs to no table.
    package init(text name: String) {
        var bytes: [UInt8] = []
        // Catalog, schema, table alias, table, column alias, and the original column name, which is empty for an
        // expression.
        for text in ["def", "", "", "", name, ""] { bytes.append(lengthEncoded: Array(text.utf8)) }
        bytes.append(UInt8(Self.fixedFieldsBytes))
        charset = Self.utf8CollationID
        length = 1024
        type = Self.varStringType
        flags = 0
        decimals = 0
        bytes.append(littleEndian: charset)
        bytes.append(littleEndian: length)
        bytes.append(type)
        bytes.append(littleEndian: flags)
        bytes.append(contentsOf: [decimals, 0, 0])
        let end = bytes.count - 2 - Self.fixedFieldsBytes
        payload = bytes
        nameRange = end - name.utf8.count..<end
    }

    private static let varStringType: UInt8 = 0xfd
    private static let utf8CollationID: UInt16 = 33
}

extension StatementEnd {
    /// Parses an OK packet that starts with either 0x00 or 0xfe.
    init(payload: UnsafeRawBufferPointer) throws(TruncatedPayloadError) {
        var reader = PayloadReader(payload)
        _ = try reader.integer(UInt8.self)
        affectedRows = try reader.lengthEncodedInteger()
        insertID = try reader.lengthEncodedInteger()
        status = ServerStatus(rawValue: try reader.integer(UInt16.self))
        warnings = try reader.integer(UInt16.self)
        guard !reader.unreadBytes.isEmpty else { return }
        let message: UnsafeRawBufferPointer = try reader.lengthEncodedString()
        if !message.isEmpty { info = [UInt8](message) }
        guard status.contains(.sessionChanged), !reader.unreadBytes.isEmpty else { return }
        sessionChange = try SessionChange(payload: try reader.lengthEncodedString())
    }
}

/// The fields of one row of the text protocol.
package enum RowFields {
    /// Encodes the values as a row, with nil for NULL.
    package static func payload(of values: [[UInt8]?]) -> [UInt8] {
        var bytes: [UInt8] = []
        for value in values {
            if let value { bytes.append(lengthEncoded: value) } else { bytes.append(0xfb) }
        }
        return bytes
    }

    /// Calls `body` with each field in order, passing nil for NULL. The payload must have been accepted as a `.row`.
    @inline(__always)
    package static func forEach(_ payload: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer?) -> Void) {
        var offset = 0
        while offset < payload.count {
            guard payload[offset] != 0xfb else {
                offset += 1
                body(nil)
                continue
            }
            guard let field = fieldRange(payload, at: offset) else { return }
            body(UnsafeRawBufferPointer(rebasing: payload[field]))
            offset = field.upperBound
        }
    }

    /// Whether the payload consists of exactly `count` fields.
    package static func hasExactFieldCount(_ payload: UnsafeRawBufferPointer, count: Int) -> Bool {
        var offset = 0
        var fields = 0
        while offset < payload.count {
            if payload[offset] == 0xfb {
                offset += 1
            } else {
                guard let field = fieldRange(payload, at: offset) else { return false }
                offset = field.upperBound
            }
            fields += 1
        }
        return fields == count
    }

    @inline(__always)
    private static func fieldRange(_ payload: UnsafeRawBufferPointer, at offset: Int) -> Range<Int>? {
        let first = payload[offset]
        guard first >= 0xfb else {
            let start = offset + 1
            let end = start + Int(first)
            return end <= payload.count ? start..<end : nil
        }
        return longFieldRange(payload, at: offset)
    }

    private static func longFieldRange(_ payload: UnsafeRawBufferPointer, at offset: Int) -> Range<Int>? {
        var reader = PayloadReader(UnsafeRawBufferPointer(rebasing: payload[offset...]))
        guard let bytes = try? reader.lengthEncodedString() else { return nil }
        let end = payload.count - reader.unreadBytes.count
        return end - bytes.count..<end
    }
}
