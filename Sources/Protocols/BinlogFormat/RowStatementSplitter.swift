/// Ends a statement before row events that update or delete, if its first row event did something else.
///
/// A replica decides from a statement's first row event which child tables a cascade may change. A later event of another kind crashes it if
/// a child has an indexed virtual column. Triggers, REPLACE and upserts log such statements. Splitting is safe, because a replica applies
/// and checks each row alone, so the parts are statements that the master could have logged in the same transaction.
package struct RowStatementSplitter: Sendable {
    /// Sets the end-of-statement flag in a row event that passes in pieces, and replaces its checksum.
    package struct EndPatch: Sendable {
        private let bodyBytes: Int
        private var offset: Int = 0
        private var sum: UInt32 = 0

        package init(eventBytes: Int) { bodyBytes = eventBytes - checksumBytes }

        package mutating func apply(to piece: inout [UInt8], _ checksum: Checksum) {
            if piece.indices.contains(RowEvent.flagsOffset - offset) { piece[RowEvent.flagsOffset - offset] |= RowEvent.statementEndFlag }
            let count = max(0, min(piece.count, bodyBytes - offset))
            if count > 0 { sum = piece[..<count].withUnsafeBytes { checksum(sum, $0) } }
            for index in count..<piece.count { piece[index] = UInt8(truncatingIfNeeded: sum >> UInt32(8 * (offset + index - bodyBytes))) }
            offset += piece.count
        }
    }

    /// The table maps of the current statement, one after another.
    private var maps: [UInt8] = []
    private var firstKind: RowEvent.Kind?

    package init() {}

    /// Passes a complete event on, with whatever a split needs.
    ///
    /// - Parameter nextType: the type of the event that follows. It is evaluated only inside a statement.
    package mutating func forward(
        _ event: UnsafeRawBufferPointer, nextType: () -> EventType?, _ checksum: Checksum, send: (UnsafeRawBufferPointer) -> Void
    ) {
        guard endsStatement(after: event, nextType: nextType) else { return send(event) }
        var (copy, patch) = ([UInt8](event), EndPatch(eventBytes: event.count))
        patch.apply(to: &copy, checksum)
        copy.withUnsafeBytes(send)
        beginStatement(send)
    }

    /// Takes note of an event, of which only a row event may be incomplete. If it returns true, the caller must apply an `EndPatch` to the
    /// event, and then call `beginStatement`.
    package mutating func endsStatement(after event: UnsafeRawBufferPointer, nextType: () -> EventType?) -> Bool {
        guard let header = EventHeader(event) else { return false }
        if header.type == .gtid { firstKind = nil }
        if header.type == .tableMap, event.count == header.eventBytes { maps.append(contentsOf: event) }
        guard let kind = RowEvent.Kind(header.type), event.count > RowEvent.flagsOffset else { return false }
        guard event[RowEvent.flagsOffset] & RowEvent.statementEndFlag == 0 else {
            maps.removeAll(keepingCapacity: true)
            firstKind = nil
            return false
        }
        let first = firstKind ?? kind
        let splits = nextType().flatMap(RowEvent.Kind.init).map { $0 != .write && $0 != first } ?? false
        firstKind = splits ? nil : first
        return splits
    }

    /// Sends the table maps again, because a replica forgets them at the end of a statement.
    package func beginStatement(_ send: (UnsafeRawBufferPointer) -> Void) {
        maps.withUnsafeBytes { bytes in
            var rest = bytes
            while let header = EventHeader(rest) {
                send(UnsafeRawBufferPointer(rebasing: rest[..<header.eventBytes]))
                rest = UnsafeRawBufferPointer(rebasing: rest[header.eventBytes...])
            }
        }
    }
}
