package import ClusterModel

/// The role of one event in the transaction structure of a stream.
package enum EventStep: Equatable, Sendable {
    /// A GTID event, which starts a group.
    case groupBegan(GTID)
    case groupContinued
    /// The event completes the group.
    case groupEnded(GTID)
    case formatDescription
    /// An event outside any group: rotate, stop, GTID list, checkpoint, heartbeat, or one flagged as ignorable.
    case ignored(EventType)
}

/// Finds the transaction boundaries in a stream of binlog events.
///
/// Between groups → (GTID event) → in a group → (its last event) → between groups. A transactional group ends with an
/// XID, an XA PREPARE, or a COMMIT or ROLLBACK query. A standalone group ends with the first event that does not merely
/// supply context for the next.
///
/// The caller must verify checksums.
package struct GroupTracker: Sendable {
    /// The minimum prefix of a larger event that is needed to classify it.
    package static let prefixBytesMin = 4096

    /// The group that has started but not yet ended.
    package private(set) var openGroup: GTID?
    private var openGroupIsStandalone = false

    package init() {}

    /// Discards the open group. Call this when the stream restarts.
    package mutating func reset() { openGroup = nil }

    /// Classifies an event, given whole with its checksum or as a prefix of at least `prefixBytesMin` bytes. For a
    /// prefix, the result applies only once the rest of the event has arrived.
    ///
    /// Throws if the event is malformed, out of place or an incident. On `groupInterrupted` the open group is
    /// discarded, and the interrupting event is not processed.
    package mutating func received(_ event: UnsafeRawBufferPointer) throws(BinlogError) -> EventStep {
        guard let header = EventHeader(event), event.count >= min(header.eventBytes, Self.prefixBytesMin),
            event.count <= header.eventBytes
        else {
            throw .truncated
        }
        try header.checkLength()
        return try received(header, head: event)
    }

    mutating func received(_ header: EventHeader, head: UnsafeRawBufferPointer) throws(BinlogError) -> EventStep {
        switch header.type {
        case .gtid:
            try expectBetweenGroups()
            return try beginGroup(GTIDEvent(event: head, header: header))
        case .formatDescription:
            try expectBetweenGroups()
            return .formatDescription
        case .heartbeat, .binlogCheckpoint:
            return .ignored(header.type)
        case .rotate, .stop, .gtidList, .startEncryption:
            // A dump inserts artificial events wherever the reader starts, so they may occur inside a group.
            if !header.isArtificial { try expectBetweenGroups() }
            return .ignored(header.type)
        case .incident:
            throw .incident
        default:
            return try receivedGroupEvent(header, head: head)
        }
    }

    private mutating func beginGroup(_ event: GTIDEvent) -> EventStep {
        openGroup = event.gtid
        openGroupIsStandalone = event.isStandalone
        return .groupBegan(event.gtid)
    }

    private mutating func receivedGroupEvent(_ header: EventHeader, head: UnsafeRawBufferPointer) throws(BinlogError)
        -> EventStep
    {
        guard let gtid = openGroup else {
            guard header.flags & EventHeader.ignorableFlag != 0 else { throw .outsideGroup(header.type) }
            return .ignored(header.type)
        }
        guard try openGroupIsStandalone ? endsStandalone(header, head: head) : endsTransaction(header, head: head)
        else { return .groupContinued }
        openGroup = nil
        return .groupEnded(gtid)
    }

    private func endsTransaction(_ header: EventHeader, head: UnsafeRawBufferPointer) throws(BinlogError) -> Bool {
        switch header.type {
        case .xid, .xaPrepare: true
        case .query: try QueryEvent.endsTransaction(header, head: head)
        default: false
        }
    }

    private func endsStandalone(_ header: EventHeader, head: UnsafeRawBufferPointer) throws(BinlogError) -> Bool {
        guard header.type.carriesRows else { return !header.type.isContextForNextEvent }
        // The flags follow the six-byte table ID. Bit 0 marks the statement's last row event.
        guard let flags = head.littleEndian(at: EventHeader.byteCount + 6, as: UInt16.self) else {
            throw .malformed(header.type)
        }
        return flags & 1 != 0
    }

    private mutating func expectBetweenGroups() throws(BinlogError) {
        guard let gtid = openGroup else { return }
        openGroup = nil
        throw .groupInterrupted(gtid)
    }
}
