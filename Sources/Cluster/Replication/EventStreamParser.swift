import BinlogFormat
import ClusterModel

/// Parses the master's event stream, which may be split at any byte, and returns the actions to perform on the journal.
///
/// A large event is forwarded in pieces, so it is never buffered whole and stalls nothing. Its transaction counts as
/// complete only after the last byte has arrived and the checksum is valid.
struct EventStreamParser: Sendable {
    private let checksum: Checksum
    private var groupTracker = GroupTracker()
    /// The last complete transaction.
    private var lastTransaction = Position.start
    /// The first bytes of an event, still too few to classify it.
    private var eventPrefix: [UInt8] = []
    /// An event that is classified but only partly received, and the transaction that it completes, if any.
    private var partialEvent: (sum: EventChecksumVerifier, ends: GTID?)?

    init(_ checksum: @escaping Checksum) { self.checksum = checksum }

    /// Starts a stream that continues after `position`.
    mutating func begin(after position: Position) {
        lastTransaction = position
        eventPrefix = []
        partialEvent = nil
        groupTracker.reset()
    }

    /// Unless `isMore` is set, the bytes start a new event, and any incomplete earlier event is dropped. If this
    /// throws, the caller must still perform the actions added so far.
    mutating func consume(_ bytes: [UInt8], isMore: Bool, _ actions: inout [ReceiverMachine.Action]) throws(LinkRefusal)
    {
        if !isMore, partialEvent != nil || !eventPrefix.isEmpty {
            eventPrefix = []
            partialEvent = nil
            groupTracker.reset()
            actions.append(.dropOpenGroup)
        }
        let events = eventPrefix.isEmpty ? bytes : eventPrefix + bytes
        eventPrefix = []
        var scan = Scan()
        while scan.end < events.count, try parseNextEvent(events, &scan, &actions) {}
        let end = scan.end
        emitAppendAction(events, &scan, &actions)
        if end < events.count { eventPrefix = Array(events[end...]) }
    }

    /// The progress of a scan: the range of bytes that is parsed but not yet forwarded.
    private struct Scan {
        var start = 0
        var end = 0
        var lastTransactionEnd: Int?
        var lastCompletedGTID: GTID?
    }

    /// Returns false if more input is needed.
    private mutating func parseNextEvent(
        _ events: [UInt8],
        _ scan: inout Scan,
        _ actions: inout [ReceiverMachine.Action]
    ) throws(LinkRefusal) -> Bool {
        if partialEvent != nil {
            try continueEvent(events, &scan)
            return true
        }
        let at = scan.end
        guard let (header, bytes, step) = try classify(events, at) else { return false }
        let isWhole = bytes == header.eventBytes
        switch step {
        case .success(.groupBegan(let gtid)) where isWhole:
            try validateNextGTID(gtid)
            // Each append covers only one writer, because the journal's history records only the last transaction of an
            // append.
            if let through = scan.lastCompletedGTID, through.serverID != gtid.serverID {
                emitAppendAction(events, &scan, &actions)
            }
            scan.end = at + bytes
        case .success(.groupContinued):
            scan.end = at + bytes
            if !isWhole { begin(header, events[at...], ends: nil) }
        case .success(.groupEnded(let gtid)):
            scan.end = at + bytes
            if isWhole { completeTransaction(gtid, &scan) } else { begin(header, events[at...], ends: gtid) }
        case .success(.formatDescription) where isWhole:
            emitAppendAction(events, &scan, &actions)
            actions.append(.format(try parseFormatDescription(events, at, header)))
            scan.end = at + bytes
            scan.start = scan.end
        case .success(.ignored) where isWhole:
            emitAppendAction(events, &scan, &actions)
            scan.end = at + bytes
            scan.start = scan.end
        case .success(.groupBegan), .success(.formatDescription), .success(.ignored):
            throw LinkRefusal(.badStream, BinlogError.tooLarge(bytes: header.eventBytes).description)
        case .failure(.groupInterrupted):
            // The master's database crashed while writing this transaction. Drop it; the next step parses the current
            // event again.
            emitAppendAction(events, &scan, &actions)
            actions.append(.dropOpenGroup)
        case .failure(let error):
            throw LinkRefusal(.badStream, error.description)
        }
        return true
    }

    /// Returns the event's header, the number of its bytes available, and its classification, or nil if too few bytes
    /// are available.
    private mutating func classify(_ events: [UInt8], _ at: Int) throws(LinkRefusal) -> (
        EventHeader, Int, Result<EventStep, BinlogError>
    )? {
        var groups = self.groupTracker
        defer { self.groupTracker = groups }
        return try events.withUnsafeBytes {
            bytes -> Result<(EventHeader, Int, Result<EventStep, BinlogError>)?, LinkRefusal> in
            let rest = UnsafeRawBufferPointer(rebasing: bytes[at...])
            guard let header = EventHeader(rest) else { return .success(nil) }
            guard header.eventBytes >= EventHeader.byteCount else {
                return .failure(LinkRefusal(.badStream, BinlogError.truncated.description))
            }
            let event = UnsafeRawBufferPointer(rebasing: rest.prefix(header.eventBytes))
            let isWhole = event.count == header.eventBytes
            guard isWhole || event.count >= GroupTracker.prefixBytesMin else { return .success(nil) }
            guard !isWhole || header.type == .formatDescription || verifyChecksum(event: event, checksum) else {
                return .success((header, event.count, .failure(.badChecksum)))
            }
            return .success((header, event.count, Result { () throws(BinlogError) in try groups.received(event) }))
        }.get()
    }

    private mutating func begin(_ header: EventHeader, _ piece: ArraySlice<UInt8>, ends: GTID?) {
        var sum = EventChecksumVerifier(eventBytes: header.eventBytes)
        piece.withUnsafeBytes { sum.update($0, checksum) }
        partialEvent = (sum, ends)
    }

    private mutating func continueEvent(_ events: [UInt8], _ scan: inout Scan) throws(LinkRefusal) {
        guard var sum = partialEvent?.sum else { return }
        let ends = partialEvent?.ends
        let piece = events[scan.end...].prefix(sum.remainingBytes)
        piece.withUnsafeBytes { sum.update($0, checksum) }
        scan.end = piece.endIndex
        partialEvent = sum.remainingBytes > 0 ? (sum, ends) : nil
        guard sum.remainingBytes == 0 else { return }
        guard sum.isValid else { throw LinkRefusal(.badStream, BinlogError.badChecksum.description) }
        if let ends { completeTransaction(ends, &scan) }
    }

    private mutating func completeTransaction(_ gtid: GTID, _ scan: inout Scan) {
        lastTransaction = Position(gtid)
        scan.lastTransactionEnd = scan.end
        scan.lastCompletedGTID = gtid
    }

    private func validateNextGTID(_ gtid: GTID) throws(LinkRefusal) {
        guard gtid.domain == 0 else {
            throw LinkRefusal(
                .badStream,
                "transaction \(gtid) is not of domain 0: the master's database must keep gtid_domain_id=0"
            )
        }
        guard gtid.sequence > lastTransaction.sequence else {
            throw LinkRefusal(
                .badStream,
                "transaction \(gtid) came after \(lastTransaction): the master's binlog goes backwards"
            )
        }
        // On a gap, close the link. The master resends the missing transaction over the next link, or reports that its
        // binlog lacks it.
        guard lastTransaction.isFollowed(by: gtid) else {
            throw LinkRefusal(.badStream, BinlogError.gap(gtid, after: lastTransaction).description)
        }
    }

    private func parseFormatDescription(_ events: [UInt8], _ at: Int, _ header: EventHeader) throws(LinkRefusal)
        -> FormatDescription
    {
        let result = events.withUnsafeBytes { bytes in
            Result { () throws(BinlogError) in
                try FormatDescription(
                    event: UnsafeRawBufferPointer(rebasing: bytes[at..<(at + header.eventBytes)]),
                    checksum: checksum
                )
            }
        }
        switch result {
        case .success(let format): return format
        case .failure(let error): throw LinkRefusal(.badStream, error.description)
        }
    }

    private func emitAppendAction(_ events: [UInt8], _ scan: inout Scan, _ actions: inout [ReceiverMachine.Action]) {
        if scan.end > scan.start {
            let whole = scan.start == 0 && scan.end == events.count
            let bytes = whole ? events : Array(events[scan.start..<scan.end])
            actions.append(
                .append(
                    bytes,
                    through: scan.lastCompletedGTID,
                    wholeBytes: scan.lastTransactionEnd.map { $0 - scan.start } ?? 0
                )
            )
        }
        scan.start = scan.end
        scan.lastTransactionEnd = nil
        scan.lastCompletedGTID = nil
    }
}
