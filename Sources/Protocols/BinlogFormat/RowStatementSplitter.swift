/// Ends a statement before row events that update or delete, if its first row event did something else.
///
/// A replica decides from a statement's first row event which child tables a cascade may change. A later event of
/// another kind crashes it if a child has an indexed virtual column. Triggers, REPLACE and upserts log such statements.
/// Splitting is safe, because a replica applies and checks each row alone, so the parts are statements that the master
/// could have logged in the same transaction.
///
/// Each row event after a split is a statement with only its own table map. A replica would otherwise open the children
/// of the other mapped tables too, which the master has not opened, and a later SAVEPOINT fails if one of their
/// triggers uses an Aria table. For the same reason, a statement with several table maps is split from its start if its
/// first row event updates or deletes.
package struct RowStatementSplitter: Sendable {
    /// Sets the end-of-statement flag in a row event that passes in pieces, and replaces its checksum.
    package struct EndPatch: Sendable {
        private let bodyBytes: Int
        private var offset: Int = 0
        private var sum: UInt32 = 0

        package init(eventBytes: Int) { bodyBytes = eventBytes - checksumBytes }

        package mutating func apply(to piece: inout [UInt8], _ checksum: Checksum) {
            if piece.indices.contains(RowEvent.flagsOffset - offset) {
                piece[RowEvent.flagsOffset - offset] |= RowEvent.statementEndFlag
            }
            let count = max(0, min(piece.count, bodyBytes - offset))
            if count > 0 { sum = piece[..<count].withUnsafeBytes { checksum(sum, $0) } }
            for index in count..<piece.count {
                piece[index] = UInt8(truncatingIfNeeded: sum >> UInt32(8 * (offset + index - bodyBytes)))
            }
            offset += piece.count
        }
    }

    /// The table maps of the current statement, one after another.
    private var maps: [UInt8] = []
    /// The number of maps that wait for the statement's first row event, or nil if the maps have been passed on.
    private var heldMapCount: Int? = 0
    private var firstKind: RowEvent.Kind?
    private var isSplit: Bool = false

    package init() {}

    /// Passes a complete event on, with whatever a split needs.
    ///
    /// - Parameter nextType: the type of the event that follows. It is evaluated only inside a statement.
    package mutating func forward(
        _ event: UnsafeRawBufferPointer,
        nextType: () -> EventType?,
        _ checksum: Checksum,
        send: (UnsafeRawBufferPointer) -> Void
    ) {
        if let count = heldMapCount, EventHeader(event)?.type == .tableMap {
            heldMapCount = count + 1
            return maps.append(contentsOf: event)
        }
        guard begin(event, nextType: nextType, send: send) else { return send(event) }
        var copy = [UInt8](event)
        var patch = EndPatch(eventBytes: event.count)
        patch.apply(to: &copy, checksum)
        copy.withUnsafeBytes(send)
    }

    /// Takes note of an event, of which only a row event may be incomplete, and sends what must precede it. If it
    /// returns true, the caller must apply an `EndPatch` to the event.
    package mutating func begin(
        _ event: UnsafeRawBufferPointer,
        nextType: () -> EventType?,
        send: (UnsafeRawBufferPointer) -> Void
    ) -> Bool {
        guard let header = EventHeader(event) else { return false }
        if header.type == .gtid { endStatement() }
        if let count = heldMapCount, count > 0 || header.type == .tableMap {
            heldMapCount = nil
            isSplit =
                count > 1 && event.count > RowEvent.flagsOffset
                && RowEvent.Kind(header.type).map { $0 != .write } == true
            if !isSplit { sendMaps(send) { _ in true } }
        }
        if header.type == .tableMap, event.count == header.eventBytes { maps.append(contentsOf: event) }
        guard let kind = RowEvent.Kind(header.type), event.count > RowEvent.flagsOffset else { return false }
        // A replica forgets the maps at the end of a statement.
        if isSplit { sendMaps(send) { TableMap.tableID($0) == TableMap.tableID(event) } }
        guard event[RowEvent.flagsOffset] & RowEvent.statementEndFlag == 0 else {
            endStatement()
            return false
        }
        let first: RowEvent.Kind = firstKind ?? kind
        firstKind = first
        if !isSplit, let next = nextType().flatMap(RowEvent.Kind.init) { isSplit = next != .write && next != first }
        return isSplit
    }

    private mutating func endStatement() {
        maps.removeAll(keepingCapacity: true)
        heldMapCount = 0
        firstKind = nil
        isSplit = false
    }

    private func sendMaps(_ send: (UnsafeRawBufferPointer) -> Void, where isWanted: (UnsafeRawBufferPointer) -> Bool) {
        maps.withUnsafeBytes { bytes in
            var rest = bytes
            while let header = EventHeader(rest) {
                let map = UnsafeRawBufferPointer(rebasing: rest[..<header.eventBytes])
                if isWanted(map) { send(map) }
                rest = UnsafeRawBufferPointer(rebasing: rest[header.eventBytes...])
            }
        }
    }
}
