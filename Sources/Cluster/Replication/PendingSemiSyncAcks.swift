import BinlogFormat
package import ClusterModel

/// The binlog coordinates at which the transactions that await a semi-sync ack end, oldest first.
package struct PendingSemiSyncAcks: Sendable {
    private var binlogFileName: [UInt8] = []
    private var offset: UInt64 = 0
    private var waitingCommits: [(position: Position, place: BinlogCoordinates)] = []
    private var releasedCount = 0

    package init() {}

    /// Call this when the binlog reader restarts. Transactions that are still waiting will be read again.
    package mutating func reset() { self = PendingSemiSyncAcks() }

    /// Tracks the binlog file and offset. `event` must be exactly as the database sent it.
    package mutating func trackEvent(_ event: UnsafeRawBufferPointer) {
        guard let header = EventHeader(event) else { return }
        if header.type == .rotate {
            // Strip the 4-byte checksum from the file name. A rotate event has one even before checksums are
            // negotiated.
            let name = event.dropFirst(EventHeader.byteCount + 8).dropLast(4)
            binlogFileName = Array(name)
            offset = 0
        } else if header.endPosition != 0 {
            // An event carries only the low 32 bits of the offset, but a single transaction can make a file larger than
            // that.
            let low = UInt64(header.endPosition)
            let high = offset & ~0xffff_ffff
            offset = high + low < offset ? high + (1 << 32) + low : high + low
        } else if !header.isArtificial, header.type != .formatDescription, header.type != .heartbeat {
            // From MariaDB 11.4 on, the events inside a transaction have no end position.
            offset += UInt64(header.eventBytes)
        }
    }

    /// The coordinates just after the last event.
    package var coordinates: BinlogCoordinates { BinlogCoordinates(file: binlogFileName, offset: offset) }

    /// Records that the transaction that ends at the current coordinates awaits an ack.
    package mutating func addWaitingCommit(_ position: Position) { waitingCommits.append((position, coordinates)) }

    /// Returns the coordinates to acknowledge now that a quorum stores everything up to `position`, or nil if that
    /// releases no commit.
    package mutating func release(upTo position: Position) -> BinlogCoordinates? {
        var last: BinlogCoordinates?
        while releasedCount < waitingCommits.count, waitingCommits[releasedCount].position <= position {
            last = waitingCommits[releasedCount].place
            releasedCount += 1
        }
        if releasedCount == waitingCommits.count || releasedCount > 1024 {
            waitingCommits.removeFirst(releasedCount)
            releasedCount = 0
        }
        return last
    }
}
