/// A part of a row that is too large to be delivered whole.
package enum RowPart {
    /// A field that is SQL NULL.
    case null
    /// The start of a value of this length.
    case value(bytes: UInt64)
    case bytes(UnsafeRawBufferPointer)
    case valueEnds
    /// All fields of the row have arrived.
    case rowEnds
}

/// A streaming parser for one text-protocol row, which buffers none of the row's data.
package struct StreamingRowParser: Sendable {
    private enum State {
        case betweenFields
        /// Inside a length prefix: its value so far, the number of bytes read, and its total number of bytes.
        case length(UInt64, read: Int, of: Int)
        case value(left: UInt64)
    }

    private let fieldCount: Int
    private var parsedFieldCount = 0
    private var state = State.betweenFields

    package init(count: Int) { self.fieldCount = count }

    package var isComplete: Bool { parsedFieldCount == fieldCount }

    /// Parses the next chunk. Returns false if the bytes are not a valid row.
    package mutating func parse(_ piece: UnsafeRawBufferPointer, _ body: (RowPart) -> Void) -> Bool {
        var rest = piece
        while let first = rest.first {
            switch state {
            case .value(let left):
                let part = UnsafeRawBufferPointer(rebasing: rest.prefix(Int(clamping: left)))
                body(.bytes(part))
                rest = UnsafeRawBufferPointer(rebasing: rest[part.count...])
                continueValue(left - UInt64(part.count), body)
                continue
            case .length(let value, let read, let bytes):
                let value = value | UInt64(first) << (8 * UInt64(read))
                if read + 1 < bytes {
                    state = .length(value, read: read + 1, of: bytes)
                } else {
                    beginValue(value, body)
                }
            case .betweenFields:
                guard parsedFieldCount < fieldCount else { return false }
                switch first {
                case 0xfb:
                    body(.null)
                    fieldEnded(body)
                case 0xfc: state = .length(0, read: 0, of: 2)
                case 0xfd: state = .length(0, read: 0, of: 3)
                case 0xfe: state = .length(0, read: 0, of: 8)
                case 0xff: return false
                default: beginValue(UInt64(first), body)
                }
            }
            rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst())
        }
        return true
    }

    private mutating func beginValue(_ bytes: UInt64, _ body: (RowPart) -> Void) {
        body(.value(bytes: bytes))
        continueValue(bytes, body)
    }

    private mutating func continueValue(_ left: UInt64, _ body: (RowPart) -> Void) {
        guard left == 0 else { return state = .value(left: left) }
        state = .betweenFields
        body(.valueEnds)
        fieldEnded(body)
    }

    private mutating func fieldEnded(_ body: (RowPart) -> Void) {
        parsedFieldCount += 1
        if isComplete { body(.rowEnds) }
    }
}
