package import ClusterModel

/// The complete transactions in a chunk of a binlog file. The chunk must start at a transaction boundary but may end
/// anywhere.
package struct CompleteGroups: Sendable {
    package struct Group: Equatable, Sendable {
        package let gtid: GTID
        /// The group's byte range within the chunk.
        package let range: Range<Int>
    }

    package private(set) var groups: [Group] = []
    /// The offset after the last complete transaction, or after any events outside a transaction that follow it.
    package private(set) var consumedBytes = 0

    /// Parses up to the first incomplete event. Throws if the bytes are not valid events.
    package init(_ piece: UnsafeRawBufferPointer, _ checksum: Checksum) throws(BinlogError) {
        var tracker = GroupTracker()
        var at = 0
        while let header = EventHeader(UnsafeRawBufferPointer(rebasing: piece[at...])) {
            try header.checkLength()
            guard header.eventBytes <= piece.count - at else { return }
            let event = UnsafeRawBufferPointer(rebasing: piece[at..<at + header.eventBytes])
            guard header.type == .formatDescription || verifyChecksum(event: event, checksum) else {
                throw .badChecksum
            }
            at += header.eventBytes
            switch try tracker.received(event) {
            case .groupBegan, .groupContinued: continue
            case .groupEnded(let gtid): groups.append(Group(gtid: gtid, range: consumedBytes..<at))
            case .ignored, .formatDescription: guard tracker.openGroup == nil else { continue }
            }
            consumedBytes = at
        }
    }
}
