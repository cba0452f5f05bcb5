package import BinlogFormat
import CSystem
package import ClusterModel
import Digests
import EventLoop
import Glibc
import MySQLProtocol
package import Replication
package import SystemIO

/// The reason reading the journal failed.
package enum JournalReadProblem: Error, Sendable, CustomStringConvertible {
    case notReaching(Position)
    case system(String, SystemError)
    case damaged(String, BinlogError)

    package var description: String {
        switch self {
        case .notReaching(let position): "the journal does not hold what comes after \(position)"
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

    private enum Form {
        case packets(serverID: UInt32)
        case events
    }

    private let directory: String
    private let form: Form
    private var position: Position
    private var sequence: UInt8
    private var segment: JournalSegment?
    private var descriptor: Int32 = -1
    private var offset = 0
    private var isSkipping = true
    /// The sequence number of the transaction at which the last read stopped because of its limit.
    private var heldAt: UInt64?
    private var buffer: [UInt8] = []
    /// The state of a partly read event that is larger than a chunk.
    private var underWay: (sum: EventChecksumVerifier, packets: StreamingPacketWriter)?
    /// The replica's current file name, which a heartbeat must contain.
    package private(set) var fileName = ""

    /// Creates a reader that produces dump packets, as a server with `serverID` would.
    package init(directory: String, after position: Position, serverID: UInt32, sequence: UInt8) {
        self.directory = directory
        self.position = position
        form = .packets(serverID: serverID)
        self.sequence = sequence
    }

    /// Creates a reader that produces concatenated transaction events and format descriptions.
    package init(directory: String, after position: Position) {
        self.directory = directory
        self.position = position
        form = .events
        sequence = 0
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
    }

    /// Whether the next read continues an event.
    package var isWithinEvent: Bool { underWay != nil }

    /// Whether `index` contains unread data. Transactions beyond the sequence number `limit` are not read.
    package func hasMore(in index: JournalIndex, upTo limit: UInt64 = .max) -> Bool {
        if let heldAt, heldAt > limit { return false }
        guard let segment else { return index.last != nil }
        guard let now = index.segment(number: segment.number) else { return true }
        return offset < now.bytes || index.segment(number: segment.number + 1) != nil
    }

    /// Returns about one chunk of the next events, which may end inside a large event. Empty if there is nothing more to read.
    package func read(_ index: JournalIndex, upTo limit: UInt64 = .max) throws(JournalReadProblem) -> [UInt8] {
        var out: [UInt8] = []
        heldAt = nil
        if segment == nil {
            guard let first = index.segment(after: position) else { throw .notReaching(position) }
            try open(first, &out)
        }
        while out.isEmpty, heldAt == nil, let current = segment {
            guard let now = index.segment(number: current.number) else { throw .notReaching(position) }
            if offset < now.bytes {
                try readEvents(upTo: now.bytes, limit, mayWait: true, &out)
            } else if let next = index.segment(number: current.number + 1) {
                try open(next, &out)
            } else {
                break
            }
        }
        return out
    }

    /// Like `read`, but only from the page cache. Returns nil if the read would block or needs to open a file. It also returns nil on
    /// errors, which `read` then reports.
    package func readCached(_ index: JournalIndex, upTo limit: UInt64 = .max) -> [UInt8]? {
        if let heldAt, heldAt > limit { return nil }
        heldAt = nil
        guard let segment, let now = index.segment(number: segment.number), offset < now.bytes else { return nil }
        var out: [UInt8] = []
        do { try readEvents(upTo: now.bytes, limit, mayWait: false, &out) } catch { return nil }
        return out.isEmpty ? nil : out
    }

    /// Returns a heartbeat for a caught-up replica. It uses the maximum offset, because the replica rejects one behind its own position.
    package func heartbeat() -> [UInt8] {
        var out: [UInt8] = []
        guard case .packets(let serverID) = form else { return out }
        frame(ArtificialEvent.heartbeat(file: fileName, position: .max, serverID: serverID, checksum: Digests.crc32), &out)
        return out
    }

    private func frame(_ event: [UInt8], _ out: inout [UInt8]) {
        event.withUnsafeBytes { put($0, &out) }
    }

    private func put(_ event: UnsafeRawBufferPointer, _ out: inout [UInt8]) {
        switch form {
        case .packets: PacketWriter.event(event, sequence: &sequence, into: &out)
        case .events: out.append(contentsOf: event)
        }
    }

    /// Opens a segment. A binlog dump starts each file with an artificial rotate event, the format description and a GTID list.
    private func open(_ next: JournalSegment, _ out: inout [UInt8]) throws(JournalReadProblem) {
        if descriptor >= 0 { close(descriptor) }
        let path = directory + "/" + next.fileName
        descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw .system(path, SystemError("open")) }
        segment = next
        fileName = next.fileName
        offset = 4
        isSkipping = true
        guard case .packets(let serverID) = form else { return }
        frame(ArtificialEvent.rotate(file: fileName, position: 4, serverID: serverID, checksum: Digests.crc32), &out)
    }

    private func readEvents(upTo end: Int, _ limit: UInt64, mayWait: Bool, _ out: inout [UInt8]) throws(JournalReadProblem) {
        try fill(min(Self.chunkBytes, end - offset), mayWait: mayWait)
        var at = underWay == nil ? 0 : try goOn(&out)
        while at < buffer.count {
            guard let header = buffer.withUnsafeBytes({ EventHeader(UnsafeRawBufferPointer(rebasing: $0[at...])) }) else { break }
            guard header.eventBytes >= EventHeader.byteCount, header.eventBytes <= end - offset - at else { throw .damaged(fileName, .truncated) }
            if at + header.eventBytes > buffer.count {
                // An event larger than a chunk is sent in pieces, the first of which is a full chunk.
                if at == 0 {
                    begin(header, &out)
                    at = try goOn(&out)
                }
                break
            }
            if header.type == .gtid, try isHeld(header, at..<(at + header.eventBytes), limit) { break }
            try pass(header, at..<(at + header.eventBytes), &out)
            at += header.eventBytes
        }
        offset += at
        buffer = []
    }

    private func begin(_ header: EventHeader, _ out: inout [UInt8]) {
        var packets = StreamingPacketWriter(payloadBytes: header.eventBytes + 1)
        if case .packets = form, !isSkipping { withUnsafeBytes(of: UInt8(0)) { packets.append($0, sequence: &sequence, into: &out) } }
        underWay = (EventChecksumVerifier(eventBytes: header.eventBytes), packets)
    }

    /// Forwards the buffered part of the current large event and returns its length. If the checksum is wrong, the last piece is withheld, so
    /// that the database discards the incomplete event.
    private func goOn(_ out: inout [UInt8]) throws(JournalReadProblem) -> Int {
        guard var (sum, packets) = underWay else { return 0 }
        let piece = buffer.prefix(sum.left)
        piece.withUnsafeBytes { sum.take($0, Digests.crc32) }
        guard sum.left > 0 || sum.isRight else { throw .damaged(fileName, .badChecksum) }
        if !isSkipping {
            switch form {
            case .packets: piece.withUnsafeBytes { packets.append($0, sequence: &sequence, into: &out) }
            case .events: out.append(contentsOf: piece)
            }
        }
        underWay = sum.left > 0 ? (sum, packets) : nil
        return piece.count
    }

    private func fill(_ count: Int, mayWait: Bool) throws(JournalReadProblem) {
        let (descriptor, offset) = (descriptor, offset)
        do throws(SystemError) {
            buffer = try FileIO.fill(count) { to, most, done in
                mayWait ? pread(descriptor, to, most, off_t(offset + done)) : ddb_read_cached(descriptor, to, most, off_t(offset + done))
            }
            guard buffer.count == count else { throw SystemError("pread", EIO) }
        } catch {
            throw .system(fileName, error)
        }
    }

    /// Whether the transaction that begins here is beyond the read limit.
    private func isHeld(_ header: EventHeader, _ range: Range<Int>, _ limit: UInt64) throws(JournalReadProblem) -> Bool {
        let result: Result<UInt64, BinlogError> = buffer.withUnsafeBytes { bytes in
            Result { () throws(BinlogError) in try GTIDEvent(event: UnsafeRawBufferPointer(rebasing: bytes[range]), header: header).gtid.sequence }
        }
        switch result {
        case .failure(let error): throw .damaged(fileName, error)
        case .success(let sequence):
            heldAt = sequence > limit ? sequence : nil
            return sequence > limit
        }
    }

    private func pass(_ header: EventHeader, _ range: Range<Int>, _ out: inout [UInt8]) throws(JournalReadProblem) {
        let result: Result<Void, BinlogError> = buffer.withUnsafeBytes { bytes in
            let event = UnsafeRawBufferPointer(rebasing: bytes[range])
            // The data may have been corrupted on disk since it was written. Detect that here, before it reaches the database.
            guard header.type == .formatDescription || verifyChecksum(event: event, Digests.crc32) else { return .failure(.badChecksum) }
            return Result { () throws(BinlogError) in try pass(header, event, &out) }
        }
        if case .failure(let error) = result { throw .damaged(fileName, error) }
    }

    private func pass(_ header: EventHeader, _ event: UnsafeRawBufferPointer, _ out: inout [UInt8]) throws(BinlogError) {
        switch header.type {
        case .formatDescription:
            let format = try FormatDescription(event: event, checksum: Digests.crc32)
            frame(format.resumed(Digests.crc32), &out)
        case .gtidList:
            guard case .packets(let serverID) = form else { return }
            let known = position.gtid.map { [$0] } ?? []
            frame(ArtificialEvent.gtidList(known, serverID: serverID, endPosition: 0, checksum: Digests.crc32), &out)
        case .gtid:
            let gtid = try GTIDEvent(event: event, header: header).gtid
            isSkipping = gtid.sequence <= position.sequence
            if isSkipping { return }
            guard position.isFollowed(by: gtid) else { throw .gap(gtid, after: position) }
            position = Position(gtid)
            put(event, &out)
        default:
            if !isSkipping { put(event, &out) }
        }
    }
}
