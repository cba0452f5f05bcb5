package import BinlogFormat
import Digests
import Glibc
import SystemIO

/// Reads a journal or binlog file event by event. It buffers one chunk, or one event if that is larger.
package struct BinlogFileReader: ~Copyable {
    private static let chunkBytes = 1 << 20
    private static let binlogMagic: [UInt8] = [0xfe, 0x62, 0x69, 0x6e]

    package struct Event {
        fileprivate let path: String
        let header: EventHeader
        /// The event's offset in the file.
        package let offset: Int
        package let bytes: ArraySlice<UInt8>

        package var endOffset: Int { offset + bytes.count }

        /// Parses the complete event with `body`, reporting a failure as file damage.
        func parse<Value>(_ body: (UnsafeRawBufferPointer) throws(BinlogError) -> Value) throws(JournalProblem) -> Value
        {
            do throws(BinlogError) {
                return try bytes.withUnsafeBytes { event in Result { () throws(BinlogError) in try body(event) } }.get()
            } catch {
                throw damageError(error)
            }
        }

        func checkChecksum() throws(JournalProblem) {
            // A format description's checksum excludes one flag, so its parser verifies it instead.
            guard
                header.type == .formatDescription || bytes.withUnsafeBytes({ verifyChecksum(event: $0, Digests.crc32) })
            else {
                throw damageError(.badChecksum)
            }
        }

        package func parseFormatDescription() throws(JournalProblem) -> FormatDescription {
            try parse { event throws(BinlogError) in try FormatDescription(event: event, checksum: Digests.crc32) }
        }

        package func classify(_ groups: inout GroupTracker) throws(JournalProblem) -> EventStep {
            var tracker = groups
            defer { groups = tracker }
            return try parse { event throws(BinlogError) in try tracker.received(event) }
        }

        package func damageError(_ error: BinlogError) -> JournalProblem {
            .damaged(file: path, JournalFault(error: error, offset: UInt64(offset)))
        }
    }

    package let path: String
    private let descriptor: Int32
    /// The file offset at which reading stops.
    private let endOffset: Int
    /// The file offset of the next event.
    private var offset: Int
    private var buffer: [UInt8] = []
    /// The offset of the next event in `buffer`.
    private var bufferOffset = 0

    /// Reads from the event at `offset` (by default the first) to the event that ends at `end` (by default the end of
    /// the file).
    init(_ path: String, from offset: Int = Self.binlogMagic.count, upTo end: Int? = nil) throws(JournalProblem) {
        self.path = path
        self.offset = offset
        descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        var status = stat()
        let isOpen = descriptor >= 0 && fstat(descriptor, &status) == 0
        let failure = SystemError("open")
        self.endOffset = min(end ?? Int(status.st_size), Int(status.st_size))
        guard isOpen else { throw .system(path, failure) }
        guard try read(Self.binlogMagic.count, from: 0) == Self.binlogMagic else {
            throw .damaged(file: path, JournalFault(error: .badMagic, offset: 0))
        }
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    /// Returns the next event, or nil at the end of the file. The caller verifies the checksum. Throws `damaged` if the
    /// bytes are not an event or the file ends inside one.
    package mutating func next() throws(JournalProblem) -> Event? {
        guard offset < endOffset else { return nil }
        if buffer.count - bufferOffset < EventHeader.byteCount { try fillBuffer(Self.chunkBytes) }
        guard
            let header = buffer.withUnsafeBytes({ EventHeader(UnsafeRawBufferPointer(rebasing: $0[bufferOffset...])) })
        else {
            throw damageError(.truncated)
        }
        do throws(BinlogError) { try header.checkLength() } catch { throw damageError(error) }
        guard header.eventBytes <= endOffset - offset else { throw damageError(.truncated) }
        if buffer.count - bufferOffset < header.eventBytes { try fillBuffer(max(Self.chunkBytes, header.eventBytes)) }
        guard header.eventBytes <= buffer.count - bufferOffset else { throw damageError(.truncated) }
        let event = Event(
            path: path,
            header: header,
            offset: offset,
            bytes: buffer[bufferOffset..<(bufferOffset + header.eventBytes)]
        )
        bufferOffset += header.eventBytes
        offset += header.eventBytes
        return event
    }

    /// Returns the offset of the first valid event at or after `start`, ignoring any bytes before it, or nil if there
    /// is none.
    static func firstValidEvent(in path: String, from start: Int) throws(JournalProblem) -> Int? {
        let descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw .system(path, SystemError("open")) }
        defer { close(descriptor) }
        let search = ValidEventScanner(checksum: Digests.crc32)
        var offset = start
        while true {
            let chunk = try DiskFile.read(
                descriptor,
                path,
                from: offset,
                count: chunkBytes + ValidEventScanner.eventBytesMax
            )
            if chunk.isEmpty { return nil }
            if let found = chunk.withUnsafeBytes({ search.firstEventOffset(in: $0, places: chunkBytes) }) {
                return offset + found
            }
            offset += chunkBytes
        }
    }

    private func damageError(_ error: BinlogError) -> JournalProblem {
        .damaged(file: path, JournalFault(error: error, offset: UInt64(offset)))
    }

    private mutating func fillBuffer(_ count: Int) throws(JournalProblem) {
        buffer = try read(min(count, endOffset - offset), from: offset)
        bufferOffset = 0
    }

    /// Returns fewer than `count` bytes at the end of the file.
    private func read(_ count: Int, from offset: Int) throws(JournalProblem) -> [UInt8] {
        try DiskFile.read(descriptor, path, from: offset, count: count)
    }
}
