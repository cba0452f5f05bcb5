package import BinlogFormat
import CSystem
package import ClusterModel
import Digests
import Glibc
import LocalDatabase
import MySQLProtocol
package import Replication
package import SchemaCatalog
package import SystemIO

/// The reason reading the journal failed.
package enum JournalReadProblem: Error, Sendable, CustomStringConvertible {
    case positionNotInJournal(Position)
    case system(String, SystemError)
    case damaged(String, BinlogError)

    package var description: String {
        switch self {
        case .positionNotInJournal(let position): "the journal does not hold what comes after \(position)"
        case .system(let file, let error): "\(file): \(error)"
        case .damaged(let file, let error): "\(file): \(error)"
        }
    }
}

/// Reads the journal from a given position, as binlog dump packets or as raw events.
///
/// Not thread-safe: ownership passes from the loop to the read queue and back with each read.
package final class JournalReader: @unchecked Sendable {
    private static let chunkBytes = 512 << 10

    private enum OutputFormat {
        case packets(serverID: UInt32)
        case events
    }

    private let directory: String
    private let outputFormat: OutputFormat
    /// The last transaction that was read, at least in part.
    package private(set) var position: Position
    private var packetSequence: UInt8
    private var segment: JournalSegment?
    private var descriptor: Int32 = -1
    private var offset = 0
    private var isSkippingTransaction = true
    /// The sequence number of the transaction at which the last read stopped because of its limit.
    private var sequenceBeyondLimit: UInt64?
    private var buffer: [UInt8] = []
    /// The state of a partly read event that is larger than a chunk.
    private var partialEvent: (sum: EventChecksumVerifier, packets: StreamingPacketWriter)?
    /// Set while that event ends a statement that `splitter` has split.
    private var endPatch: RowStatementSplitter.EndPatch?
    private var splitter: RowStatementSplitter = RowStatementSplitter()
    /// The replica's current file name, which a heartbeat must contain.
    package private(set) var fileName = ""
    /// These two are set for the slave's own database. Change them only between reads.
    package var planner: ApplyPlanner?
    package var shapeGate: ShapeGate?
    /// The transaction at which the last read stopped, because the gate has not let it pass.
    package private(set) var shapeCheck: ShapeCheck?
    /// The transaction at which the last read stopped, because the planner has no approval for it.
    package private(set) var unapprovedChange: BulkChange?

    /// The parts of the schema that the transactions for the slave's own database change. The caller removes them
    /// between reads.
    package var schemaChanges: [(sequence: UInt64, scope: SchemaScope)] = []

    /// Creates a reader that produces dump packets, as a server with `serverID` would.
    package init(directory: String, after position: Position, serverID: UInt32, sequence: UInt8) {
        self.directory = directory
        self.position = position
        outputFormat = .packets(serverID: serverID)
        self.packetSequence = sequence
    }

    /// Creates a reader that produces concatenated transaction events and format descriptions.
    package init(directory: String, after position: Position) {
        self.directory = directory
        self.position = position
        outputFormat = .events
        packetSequence = 0
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
    }

    /// Whether the next read continues an event.
    package var isWithinEvent: Bool { partialEvent != nil }

    /// Whether `index` contains unread data. Transactions beyond the sequence number `limit` are not read.
    package func hasUnreadData(in index: JournalIndex, upTo limit: UInt64 = .max) -> Bool {
        if isHeldBack(by: limit) { return false }
        guard let segment else { return index.lastPosition != nil }
        guard let now = index.segment(number: segment.number) else { return true }
        return offset < now.sizeBytes || index.segment(number: segment.number + 1) != nil
    }

    private func isHeldBack(by limit: UInt64) -> Bool {
        guard let sequenceBeyondLimit else { return false }
        let approvedSequence: UInt64 = planner?.options.approvedSequence ?? .max
        let awaitsApproval: Bool = unapprovedChange != nil && sequenceBeyondLimit > approvedSequence
        let awaitsShapeCheck: Bool = shapeCheck != nil && shapeGate?.isWaiting == true
        return sequenceBeyondLimit > limit || awaitsApproval || awaitsShapeCheck
    }

    /// Returns about one chunk of the next events, which may end inside a large event. Empty if there is nothing more
    /// to read.
    package func read(_ index: JournalIndex, upTo limit: UInt64 = .max) throws(JournalReadProblem) -> [UInt8] {
        var out: [UInt8] = []
        sequenceBeyondLimit = nil
        unapprovedChange = nil
        shapeCheck = nil
        if segment == nil {
            guard let first = index.segment(after: position) else { throw .positionNotInJournal(position) }
            try openSegment(first, &out)
        }
        while out.isEmpty, sequenceBeyondLimit == nil, let current = segment {
            guard let now = index.segment(number: current.number) else { throw .positionNotInJournal(position) }
            if offset < now.sizeBytes {
                try readEvents(upTo: now.sizeBytes, limit, mayWait: true, &out)
            } else if let next = index.segment(number: current.number + 1) {
                try openSegment(next, &out)
            } else {
                break
            }
        }
        return out
    }

    /// Like `read`, but only from the page cache. Returns nil if the read would block or needs to open a file. It also
    /// returns nil on errors, which `read` then reports.
    package func readCached(_ index: JournalIndex, upTo limit: UInt64 = .max) -> [UInt8]? {
        if isHeldBack(by: limit) { return nil }
        sequenceBeyondLimit = nil
        unapprovedChange = nil
        shapeCheck = nil
        guard let segment, let now = index.segment(number: segment.number), offset < now.sizeBytes else { return nil }
        var out: [UInt8] = []
        do { try readEvents(upTo: now.sizeBytes, limit, mayWait: false, &out) } catch { return nil }
        return out.isEmpty ? nil : out
    }

    /// Returns a heartbeat for a caught-up replica. It uses the maximum offset, because the replica rejects one behind
    /// its own position.
    package func makeHeartbeatPacket() -> [UInt8] {
        var out: [UInt8] = []
        guard case .packets(let serverID) = outputFormat else { return out }
        appendEventArray(
            ArtificialEvent.heartbeat(file: fileName, position: .max, serverID: serverID, checksum: Digests.crc32),
            &out
        )
        return out
    }

    private func appendEventArray(_ event: [UInt8], _ out: inout [UInt8]) {
        event.withUnsafeBytes { appendEvent($0, &out) }
    }

    private func appendEvent(_ event: UnsafeRawBufferPointer, _ out: inout [UInt8]) {
        switch outputFormat {
        case .packets: PacketWriter.appendBinlogEvent(event, sequence: &packetSequence, into: &out)
        case .events: out.append(contentsOf: event)
        }
    }

    /// Opens a segment. A binlog dump starts each file with an artificial rotate event, the format description and a
    /// GTID list.
    private func openSegment(_ next: JournalSegment, _ out: inout [UInt8]) throws(JournalReadProblem) {
        if descriptor >= 0 { close(descriptor) }
        let path = directory + "/" + next.fileName
        descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw .system(path, SystemError("open")) }
        segment = next
        fileName = next.fileName
        offset = 4
        isSkippingTransaction = true
        guard case .packets(let serverID) = outputFormat else { return }
        let keepsSession = planner?.options.controlsLogging ?? false
        appendEventArray(
            ArtificialEvent.rotate(
                file: fileName,
                position: 4,
                serverID: serverID,
                keepsSession: keepsSession,
                checksum: Digests.crc32
            ),
            &out
        )
    }

    private func readEvents(upTo end: Int, _ limit: UInt64, mayWait: Bool, _ out: inout [UInt8])
        throws(JournalReadProblem)
    {
        try fillBuffer(min(Self.chunkBytes, end - offset), mayWait: mayWait)
        var at = partialEvent == nil ? 0 : try continueLargeEvent(&out)
        while at < buffer.count {
            guard let header = buffer.withUnsafeBytes({ EventHeader(UnsafeRawBufferPointer(rebasing: $0[at...])) })
            else { break }
            guard header.eventBytes >= EventHeader.byteCount, header.eventBytes <= end - offset - at else {
                throw .damaged(fileName, .truncated)
            }
            if at + header.eventBytes > buffer.count {
                // An event larger than a chunk is sent in pieces, the first of which is a full chunk.
                if at == 0 {
                    beginLargeEvent(header, &out)
                    at = try continueLargeEvent(&out)
                }
                break
            }
            if header.type == .gtid {
                let first = try parseGTIDEvent(header, at: at)
                guard first.gtid.sequence <= limit else {
                    sequenceBeyondLimit = first.gtid.sequence
                    break
                }
                let passedLimit: UInt64 = try examineShapes(from: first, at: at, upTo: end, limit, mayWait: mayWait)
                guard first.gtid.sequence <= passedLimit else {
                    shapeCheck = shapeGate?.pendingCheck
                    if shapeCheck != nil { sequenceBeyondLimit = first.gtid.sequence }
                    break
                }
                let step = try plan(header, first, at: at, upTo: end, passedLimit, mayWait: mayWait, &out)
                if case .merged(let last, let count) = step {
                    position = Position(last)
                    isSkippingTransaction = false
                    at = at + count
                    continue
                }
                if case .awaitsApproval(let change) = step {
                    sequenceBeyondLimit = change.gtid.sequence
                    unapprovedChange = change
                }
                guard step == .forward else { break }
            }
            try forwardEvent(header, at..<(at + header.eventBytes), &out)
            at += header.eventBytes
        }
        offset += at
        buffer = []
    }

    private func beginLargeEvent(_ header: EventHeader, _ out: inout [UInt8]) {
        if planner != nil, !isSkippingTransaction {
            buffer.withUnsafeBytes(recordSchemaChanges)
            let next = typeOfEvent(at: header.eventBytes)
            let endsStatement = buffer.withUnsafeBytes {
                splitter.begin($0, nextType: { next }) { appendEvent($0, &out) }
            }
            if endsStatement { endPatch = .init(eventBytes: header.eventBytes) }
        }
        var packets = StreamingPacketWriter(payloadBytes: header.eventBytes + 1)
        if case .packets = outputFormat, !isSkippingTransaction {
            withUnsafeBytes(of: UInt8(0)) { packets.append($0, sequence: &packetSequence, into: &out) }
        }
        partialEvent = (EventChecksumVerifier(eventBytes: header.eventBytes), packets)
    }

    private func recordSchemaChanges(_ event: UnsafeRawBufferPointer) {
        for scope in StatementEvent(event)?.schemaScopes ?? [] { schemaChanges.append((position.sequence, scope)) }
    }

    /// Returns the type of the event at this offset from the buffer's start, even if the buffer ends before it.
    private func typeOfEvent(at start: Int) -> EventType? {
        let place = start + 4
        let byte =
            place < buffer.count ? buffer[place] : (try? FileIO.read(descriptor, from: offset + place, count: 1))?.first
        return byte.map(EventType.init)
    }

    /// Forwards the buffered part of the current large event and returns its length. If the checksum is wrong, the last
    /// piece is withheld, so that the database discards the incomplete event.
    private func continueLargeEvent(_ out: inout [UInt8]) throws(JournalReadProblem) -> Int {
        guard var (sum, packets) = partialEvent else { return 0 }
        var piece = Array(buffer.prefix(sum.remainingBytes))
        piece.withUnsafeBytes { sum.update($0, Digests.crc32) }
        guard sum.remainingBytes > 0 || sum.isValid else { throw .damaged(fileName, .badChecksum) }
        endPatch?.apply(to: &piece, Digests.crc32)
        if !isSkippingTransaction {
            switch outputFormat {
            case .packets: piece.withUnsafeBytes { packets.append($0, sequence: &packetSequence, into: &out) }
            case .events: out.append(contentsOf: piece)
            }
        }
        partialEvent = sum.remainingBytes > 0 ? (sum, packets) : nil
        if partialEvent == nil { endPatch = nil }
        return piece.count
    }

    private func fillBuffer(_ count: Int, mayWait: Bool) throws(JournalReadProblem) {
        let descriptor = descriptor
        let offset = offset
        do throws(SystemError) {
            buffer = try FileIO.readFully(count) { to, most, done in
                mayWait
                    ? pread(descriptor, to, most, off_t(offset + done))
                    : ddb_read_cached(descriptor, to, most, off_t(offset + done))
            }
            guard buffer.count == count else { throw SystemError("pread", EIO) }
        } catch {
            throw .system(fileName, error)
        }
    }

    private func parseGTIDEvent(_ header: EventHeader, at start: Int) throws(JournalReadProblem) -> GTIDEvent {
        let result = buffer.withUnsafeBytes { bytes in
            Result { () throws(BinlogError) in
                try GTIDEvent(event: UnsafeRawBufferPointer(rebasing: bytes[start...]), header: header)
            }
        }
        do throws(BinlogError) { return try result.get() } catch { throw .damaged(fileName, error) }
    }

    /// Shows the gate the transactions from offset `start` of the buffer on. Returns the last sequence number that may
    /// be sent.
    private func examineShapes(
        from first: GTIDEvent,
        at start: Int,
        upTo end: Int,
        _ limit: UInt64,
        mayWait: Bool
    ) throws(JournalReadProblem) -> UInt64 {
        guard var gate = shapeGate.take() else { return limit }
        defer { shapeGate = gate }
        guard first.gtid.sequence > gate.passedSequence else { return min(limit, gate.passedSequence) }
        gate.beginScan()
        var next: Int? = Self.visitEvents(in: buffer[start...]) { gate.examine($1, $0, upTo: limit) }.map {
            offset + start + $0
        }
        // The buffer cannot hold a transaction that begins at its start and is still undecided.
        if let rest = next, start == 0, mayWait, gate.passedSequence < first.gtid.sequence {
            next = try readAhead(from: rest, upTo: end) { header, event in
                event.map { gate.examine($0, header, upTo: first.gtid.sequence) } ?? true
            }
        }
        if next == end { gate.endTransaction() }
        return min(limit, gate.passedSequence)
    }

    /// Asks the planner about the transaction that begins at offset `start` of the buffer.
    private func plan(
        _ header: EventHeader,
        _ first: GTIDEvent,
        at start: Int,
        upTo end: Int,
        _ limit: UInt64,
        mayWait: Bool,
        _ out: inout [UInt8]
    ) throws(JournalReadProblem) -> ApplyPlanner.Step {
        guard var planner, position.isFollowed(by: first.gtid) else { return .forward }
        defer { self.planner = planner }
        let result = buffer.withUnsafeBytes { bytes in
            Result { () throws(BinlogError) in
                try planner.plan(UnsafeRawBufferPointer(rebasing: bytes[start...]), upTo: limit) {
                    appendEvent($0, &out)
                }
            }
        }
        let step: ApplyPlanner.Step
        do throws(BinlogError) { step = try result.get() } catch { throw .damaged(fileName, error) }
        guard step == .incomplete, start == 0, mayWait else { return step }
        var rows = ChangedRows(limits: planner.rowLimits)
        if planner.needsChangedRows(of: first.gtid) {
            try countRows(&rows, from: offset + header.eventBytes, upTo: end)
        }
        return planner.planLarge(header, first, rows) { appendEvent($0, &out) }
    }

    /// Reads ahead to the next transaction. It skips events that are larger than a chunk, each of which has only one
    /// row.
    private func countRows(_ rows: inout ChangedRows, from start: Int, upTo end: Int) throws(JournalReadProblem) {
        _ = try readAhead(from: start, upTo: end) { header, event in
            guard header.type != .gtid else { return false }
            if let event { rows.add(event, header.type) } else { rows.skip(header.type) }
            return true
        }
    }

    /// Visits the file's events until `visit` returns false, and then returns nil. An event that is larger than a chunk
    /// has no bytes.
    private func readAhead(
        from start: Int,
        upTo end: Int,
        visit: (EventHeader, UnsafeRawBufferPointer?) -> Bool
    ) throws(JournalReadProblem) -> Int? {
        var next: Int = start
        while next < end {
            let chunk: [UInt8]
            do throws(SystemError) {
                chunk = try FileIO.read(descriptor, from: next, count: min(Self.chunkBytes, end - next))
            } catch {
                throw .system(fileName, error)
            }
            guard let count = Self.visitEvents(in: chunk[...], visit) else { return nil }
            next += count
            guard count == 0 else { continue }
            guard let header = chunk.withUnsafeBytes(EventHeader.init), header.eventBytes > chunk.count,
                header.eventBytes <= end - next
            else {
                throw .damaged(fileName, .truncated)
            }
            guard visit(header, nil) else { return nil }
            next += header.eventBytes
        }
        return next
    }

    /// Visits the complete events at the start of the bytes. Returns their length, or nil if `visit` has returned
    /// false.
    private static func visitEvents(
        in events: ArraySlice<UInt8>,
        _ visit: (EventHeader, UnsafeRawBufferPointer) -> Bool
    ) -> Int? {
        events.withUnsafeBytes { bytes in
            var rest: UnsafeRawBufferPointer = bytes
            while let header = EventHeader(rest), header.eventBytes >= EventHeader.byteCount,
                header.eventBytes <= rest.count
            {
                guard visit(header, UnsafeRawBufferPointer(rebasing: rest[..<header.eventBytes])) else { return nil }
                rest = UnsafeRawBufferPointer(rebasing: rest[header.eventBytes...])
            }
            return bytes.count - rest.count
        }
    }

    private func forwardEvent(_ header: EventHeader, _ range: Range<Int>, _ out: inout [UInt8])
        throws(JournalReadProblem)
    {
        let result: Result<Void, BinlogError> = buffer.withUnsafeBytes { bytes in
            let event = UnsafeRawBufferPointer(rebasing: bytes[range])
            // The data may have been corrupted on disk since it was written. Detect that here, before it reaches the
            // database.
            guard header.type == .formatDescription || verifyChecksum(event: event, Digests.crc32) else {
                return .failure(.badChecksum)
            }
            return Result { () throws(BinlogError) in try forwardEvent(header, event, end: range.upperBound, &out) }
        }
        if case .failure(let error) = result { throw .damaged(fileName, error) }
    }

    private func forwardEvent(_ header: EventHeader, _ event: UnsafeRawBufferPointer, end: Int, _ out: inout [UInt8])
        throws(BinlogError)
    {
        switch header.type {
        case .formatDescription:
            let format = try FormatDescription(event: event, checksum: Digests.crc32)
            appendEventArray(format.bytesForResumingReplica(Digests.crc32), &out)
        case .gtidList:
            guard case .packets(let serverID) = outputFormat else { return }
            let known = position.gtid.map { [$0] } ?? []
            appendEventArray(
                ArtificialEvent.gtidList(known, serverID: serverID, endPosition: 0, checksum: Digests.crc32),
                &out
            )
        case .gtid:
            let gtid = try GTIDEvent(event: event, header: header).gtid
            isSkippingTransaction = gtid.sequence <= position.sequence
            if isSkippingTransaction { return }
            guard position.isFollowed(by: gtid) else { throw .gap(gtid, after: position) }
            position = Position(gtid)
            fallthrough
        default:
            guard !isSkippingTransaction else { return }
            guard planner != nil else { return appendEvent(event, &out) }
            recordSchemaChanges(event)
            if let drop = FailedReplacement.drop(replacing: event, checksum: Digests.crc32) {
                return appendEventArray(drop, &out)
            }
            splitter.forward(event, nextType: { typeOfEvent(at: end) }, Digests.crc32) { appendEvent($0, &out) }
        }
    }
}
