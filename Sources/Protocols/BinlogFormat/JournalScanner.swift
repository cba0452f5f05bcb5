package import ClusterModel

/// An error in a journal or binlog file, with its location.
package struct JournalFault: Error, Equatable, CustomStringConvertible {
    package let error: BinlogError
    /// The file offset of the faulty event.
    package let offset: UInt64

    package init(error: BinlogError, offset: UInt64) {
        self.error = error
        self.offset = offset
    }

    package var description: String { "at byte \(offset): \(error)" }
}

/// The results of a scan so far.
package struct JournalSummary: Sendable, Equatable {
    /// The file's first event.
    package var formatDescription: FormatDescription?
    /// The GTID state at the start of the file, or nil if the file has no GTID list.
    package var initialGTIDState: [GTID]?
    /// The first group that starts in the file, complete or not.
    package var firstGTID: GTID?
    /// The last complete group.
    package var lastGTID: GTID?
    /// One GTID for each run of consecutive transactions with the same server ID: the run's last complete one. The runs
    /// are in file order.
    package var lastGTIDPerServerRun: [GTID] = []
    /// The group that has started but not ended.
    package var openGroup: GTID?
    /// The length of the usable prefix, which ends after the last complete group or event between groups. A crash can
    /// leave a torn tail beyond it.
    package var validBytes: UInt64 = 0
    /// The number of bytes scanned.
    package var scannedBytes: UInt64 = 0

    /// The last complete group in domain 0.
    private var lastOfCluster: GTID?

    /// The position in GTID domain 0 that the next transaction must follow. Nil until a transaction or the GTID list
    /// has been read.
    fileprivate var previousPosition: Position? {
        if let lastOfCluster { return Position(lastOfCluster) }
        return initialGTIDState.map { Position($0.filter { $0.domain == 0 }.max { $0.sequence < $1.sequence }) }
    }

    fileprivate mutating func recordCompleteGroup(_ gtid: GTID) {
        lastGTID = gtid
        if gtid.domain == 0 { lastOfCluster = gtid }
        if lastGTIDPerServerRun.last?.serverID == gtid.serverID { lastGTIDPerServerRun.removeLast() }
        lastGTIDPerServerRun.append(gtid)
    }
}

/// Verifies the checksums and group boundaries of a journal or binlog file, which is fed in chunks of any size.
///
/// Buffers at most `prefixBytesMax` bytes of any event. A truncated file is not a fault, even if it ends inside an
/// event: see `JournalSummary.validBytes`. After a fault, `summary` describes the valid data before it.
package struct JournalScanner: Sendable {
    /// The maximum buffered prefix of an event. Format descriptions and GTID lists must fit in it.
    package static let prefixBytesMax = 64 << 10
    private static let magic: [UInt8] = [0xfe, 0x62, 0x69, 0x6e]

    package private(set) var summary = JournalSummary()
    private let checksum: Checksum
    private var tracker = GroupTracker()
    private var fault: JournalFault?
    /// The offset of the magic number or event being read. After a fault, it is the offset of the faulty event.
    package private(set) var offset: UInt64 = 0
    /// The current event's header, once all 19 bytes have arrived.
    private var header: EventHeader?
    private var eventPrefix: [UInt8] = []
    private var checksumVerifier = EventChecksumVerifier(eventBytes: 0)

    package init(checksum: @escaping Checksum) { self.checksum = checksum }

    /// Scans the next bytes of the file. Throws at the first fault, and rethrows that fault on every later call.
    package mutating func scan(_ chunk: UnsafeRawBufferPointer) throws(JournalFault) {
        if let fault { throw fault }
        var rest = chunk
        do {
            while !rest.isEmpty { try consume(&rest) }
        } catch {
            let found = JournalFault(error: error, offset: offset)
            fault = found
            throw found
        }
    }

    private mutating func consume(_ rest: inout UnsafeRawBufferPointer) throws(BinlogError) {
        if let header {
            try consumeBody(header, &rest)
        } else if offset == 0 {
            try consumeMagic(&rest)
        } else {
            try consumeHeader(&rest)
        }
    }

    private mutating func consumeMagic(_ rest: inout UnsafeRawBufferPointer) throws(BinlogError) {
        guard fillPrefix(&rest, upTo: Self.magic.count) else { return }
        guard eventPrefix == Self.magic else { throw .badMagic }
        beginEvent(at: UInt64(Self.magic.count))
        summary.validBytes = offset
    }

    private mutating func consumeHeader(_ rest: inout UnsafeRawBufferPointer) throws(BinlogError) {
        guard fillPrefix(&rest, upTo: EventHeader.byteCount),
            let header = eventPrefix.withUnsafeBytes({ EventHeader($0) })
        else { return }
        try header.checkLength()
        if summary.formatDescription == nil, header.type != .formatDescription { throw .noFormatDescription }
        if [.formatDescription, .gtidList].contains(header.type), header.eventBytes > Self.prefixBytesMax {
            throw .tooLarge(bytes: header.eventBytes)
        }
        checksumVerifier = EventChecksumVerifier(eventBytes: header.eventBytes)
        eventPrefix.withUnsafeBytes { checksumVerifier.update($0, checksum) }
        self.header = header
    }

    private mutating func consumeBody(_ header: EventHeader, _ rest: inout UnsafeRawBufferPointer) throws(BinlogError) {
        let piece = UnsafeRawBufferPointer(rebasing: rest.prefix(checksumVerifier.remainingBytes))
        checksumVerifier.update(piece, checksum)
        eventPrefix.append(contentsOf: piece.prefix(Self.prefixBytesMax - eventPrefix.count))
        advance(&rest, by: piece.count)
        if checksumVerifier.remainingBytes == 0 { try finishEvent(header) }
    }

    /// Buffers input until `eventPrefix` has `count` bytes. Returns true once it does.
    private mutating func fillPrefix(_ rest: inout UnsafeRawBufferPointer, upTo count: Int) -> Bool {
        let piece = rest.prefix(count - eventPrefix.count)
        eventPrefix.append(contentsOf: piece)
        advance(&rest, by: piece.count)
        return eventPrefix.count == count
    }

    private mutating func advance(_ rest: inout UnsafeRawBufferPointer, by count: Int) {
        rest = UnsafeRawBufferPointer(rebasing: rest[count...])
        summary.scannedBytes += UInt64(count)
    }

    private mutating func beginEvent(at offset: UInt64) {
        self.offset = offset
        header = nil
        eventPrefix.removeAll(keepingCapacity: true)
    }

    private mutating func finishEvent(_ header: EventHeader) throws(BinlogError) {
        let step = try validateEvent(header)
        beginEvent(at: offset + UInt64(header.eventBytes))
        summary.openGroup = tracker.openGroup
        if tracker.openGroup == nil { summary.validBytes = offset }
        switch step {
        case .groupBegan(let gtid): summary.firstGTID = summary.firstGTID ?? gtid
        case .groupEnded(let gtid): summary.recordCompleteGroup(gtid)
        case .groupContinued, .formatDescription, .ignored: break
        }
    }

    private mutating func validateEvent(_ header: EventHeader) throws(BinlogError) -> EventStep {
        switch header.type {
        case .formatDescription:
            // This event's checksum excludes the in-use flag, so it is recomputed from the whole event.
            let description = try withEventPrefix { event throws(BinlogError) in
                try FormatDescription(event: event, checksum: checksum)
            }
            summary.formatDescription = summary.formatDescription ?? description
        case .startEncryption:
            throw .encrypted
        default:
            guard checksumVerifier.isValid else { throw .badChecksum }
        }
        if header.type == .gtidList, summary.firstGTID == nil, summary.initialGTIDState == nil {
            summary.initialGTIDState = try withEventPrefix { event throws(BinlogError) in
                try GTIDList(event: event).gtids
            }
        }
        let step = try passToGroupTracker(header)
        if case .groupBegan(let gtid) = step, gtid.domain == 0, let before = summary.previousPosition,
            !before.isFollowed(by: gtid)
        {
            throw .gap(gtid, after: before)
        }
        return step
    }

    private mutating func passToGroupTracker(_ header: EventHeader) throws(BinlogError) -> EventStep {
        var tracker = tracker
        defer { self.tracker = tracker }
        return try withEventPrefix { head throws(BinlogError) in try tracker.received(header, head: head) }
    }

    /// Calls `eventPrefix.withUnsafeBytes` with a closure that throws a typed error.
    private func withEventPrefix<Value>(_ body: (UnsafeRawBufferPointer) throws(BinlogError) -> Value)
        throws(BinlogError) -> Value
    {
        try eventPrefix.withUnsafeBytes { bytes in Result { () throws(BinlogError) in try body(bytes) } }.get()
    }
}
