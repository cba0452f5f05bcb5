/// A part of a row that is too large to be handed over whole.
package enum RowPart {
    /// A field that is SQL NULL.
    case null
    /// A value begins; so many bytes follow.
    case value(bytes: UInt64)
    case bytes(UnsafeRawBufferPointer)
    case valueEnds
    /// All of its fields came.
    case rowEnds
}

/// Reads a row of the text protocol that comes piece by piece, and holds nothing of it.
package struct RowParts: Sendable {
    private enum Place {
        case betweenFields
        /// In the length of a value: its bytes so far, how many of them there were, and how many there are.
        case length(UInt64, read: Int, of: Int)
        case value(left: UInt64)
    }

    private let count: Int
    private var fields = 0
    private var place = Place.betweenFields

    /// `count`: how many fields the row has.
    package init(count: Int) { self.count = count }

    /// Every field came.
    package var isWhole: Bool { fields == count }

    /// Takes the next piece. False where this is no row.
    package mutating func take(_ piece: UnsafeRawBufferPointer, _ body: (RowPart) -> Void) -> Bool {
        var rest = piece
        while let first = rest.first {
            switch place {
            case .value(let left):
                let part = UnsafeRawBufferPointer(rebasing: rest.prefix(Int(clamping: left)))
                body(.bytes(part))
                rest = UnsafeRawBufferPointer(rebasing: rest[part.count...])
                goOn(left - UInt64(part.count), body)
                continue
            case .length(let value, let read, let bytes):
                let value = value | UInt64(first) << (8 * UInt64(read))
                if read + 1 < bytes { place = .length(value, read: read + 1, of: bytes) } else { begin(value, body) }
            case .betweenFields:
                guard fields < count else { return false }
                switch first {
                case 0xfb:
                    body(.null)
                    fieldEnded(body)
                case 0xfc: place = .length(0, read: 0, of: 2)
                case 0xfd: place = .length(0, read: 0, of: 3)
                case 0xfe: place = .length(0, read: 0, of: 8)
                case 0xff: return false
                default: begin(UInt64(first), body)
                }
            }
            rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst())
        }
        return true
    }

    private mutating func begin(_ bytes: UInt64, _ body: (RowPart) -> Void) {
        body(.value(bytes: bytes))
        goOn(bytes, body)
    }

    private mutating func goOn(_ left: UInt64, _ body: (RowPart) -> Void) {
        guard left == 0 else { return place = .value(left: left) }
        place = .betweenFields
        body(.valueEnds)
        fieldEnded(body)
    }

    private mutating func fieldEnded(_ body: (RowPart) -> Void) {
        fields += 1
        if isWhole { body(.rowEnds) }
    }
}
