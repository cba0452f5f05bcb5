package import ClusterModel

/// Writes one result set. For each row, call `beginRow`, `field` for each column, and `endRow`. Then call `end` or
/// `endWithError` once.
///
/// Stores only the column types, so a result of any size can be streamed.
package struct RowsWriter: Sendable {
    /// The number of rows written so far.
    package private(set) var rowCount: UInt64 = 0

    private let format: ReplyFormat
    private let jsonForms: [ColumnType.JSONForm]
    private var field = 0
    /// The trailing bytes of a chunked JSON value that cannot be encoded until the next chunk arrives.
    private var unencodedTail: [UInt8] = []

    init(format: ReplyFormat, columns: [Column], into out: inout [UInt8]) {
        self.format = format
        self.jsonForms = columns.map(\.type.jsonForm)
        switch format {
        case .tsv: TSV.appendColumnHeader(columns, to: &out)
        case .json: JSONReplies.appendColumnHeader(columns, to: &out)
        }
    }

    package mutating func beginRow(into out: inout [UInt8]) {
        field = 0
        if format == .json { out.append(ascii: rowCount == 0 ? "[" : ",[") }
    }

    /// Writes the next column's value, given in MariaDB's text protocol format. Nil represents NULL.
    package mutating func field(_ bytes: UnsafeRawBufferPointer?, into out: inout [UInt8]) {
        precondition(field < jsonForms.count, "a row has a field for each column")
        switch format {
        case .tsv:
            if field > 0 { out.append(.tab) }
            TSV.append(bytes, to: &out)
        case .json:
            if field > 0 { out.append(.comma) }
            JSONReplies.append(bytes, as: jsonForms[field], to: &out)
        }
        field += 1
    }

    // MARK: Large values

    /// Starts a value that is written in chunks with `appendFieldChunk` and finished with `endField`.
    package mutating func beginField(into out: inout [UInt8]) {
        precondition(field < jsonForms.count, "a row has a field for each column")
        switch format {
        case .tsv: if field > 0 { out.append(.tab) }
        case .json:
            if field > 0 { out.append(.comma) }
            if jsonForms[field].isQuoted { out.append(.quote) }
        }
    }

    package mutating func appendFieldChunk(_ bytes: UnsafeRawBufferPointer, into out: inout [UInt8]) {
        guard format == .json else { return TSV.append(bytes, to: &out) }
        unencodedTail.append(contentsOf: bytes)
        let whole = unencodedTail.withUnsafeBytes { JSONReplies.encodablePrefixLength(of: $0, as: jsonForms[field]) }
        unencodedTail.withUnsafeBytes { JSONReplies.append(part: $0.slice(0..<whole), as: jsonForms[field], to: &out) }
        unencodedTail.removeFirst(whole)
    }

    package mutating func endField(into out: inout [UInt8]) {
        if format == .json {
            let form = jsonForms[field]
            unencodedTail.withUnsafeBytes {
                form.isQuoted
                    ? JSONReplies.append(part: $0, as: form, to: &out) : JSONReplies.append($0, as: form, to: &out)
            }
            if form.isQuoted { out.append(.quote) }
            unencodedTail = []
        }
        field += 1
    }

    package mutating func endRow(into out: inout [UInt8]) {
        precondition(field == jsonForms.count, "a row has a field for each column")
        rowCount += 1
        switch format {
        case .tsv: out.append(.lineFeed)
        case .json: out.append(ascii: "]")
        }
    }

    package func end(warnings: UInt64, gtid: Position?, more: Bool = false, into out: inout [UInt8]) {
        let fields = ResultEnd(warnings: warnings, position: gtid, more: more)
        switch format {
        case .tsv:
            out.append(ascii: "\\. rows=")
            out.append(decimal: rowCount)
            TSV.appendEnd(of: fields, to: &out)
        case .json:
            out.append(ascii: #"],"end":{"rows":"#)
            out.append(decimal: rowCount)
            JSONReplies.appendEnd(of: fields, to: &out)
            out.append(ascii: "}\n")
        }
    }

    /// The last row must be complete.
    package func endWithError(_ error: ReplyError, into out: inout [UInt8]) {
        ReplyWriter(format: format).endRowsWithError(error, into: &out)
    }
}
