import BinlogFormat
package import ClusterModel
import Digests

/// Reads the transactions of one log file that follow a position.
///
/// Not thread-safe: ownership passes from the loop to the read queue and back with each read.
package final class LogFileCursor: @unchecked Sendable {
    private static let chunkBytes: Int = 512 << 10

    /// The last complete transaction that was read.
    package private(set) var position: Position
    private let file: LogFile
    private var reader: BinlogFileReader?
    private var groupTracker = GroupTracker()
    private var isSkippingTransaction: Bool = false
    private var undeliveredBytes: ArraySlice<UInt8> = []

    package init(_ file: LogFile, after position: Position) {
        self.file = file
        self.position = position
    }

    package var isAtEnd: Bool { position >= file.end && undeliveredBytes.isEmpty }

    /// Returns the next events, or the next piece of them. Throws if the file ends too early.
    package func readChunk() throws(JournalProblem) -> LogChunk {
        let isMore = !undeliveredBytes.isEmpty
        if !isMore { undeliveredBytes = try readEvents()[...] }
        defer { undeliveredBytes = undeliveredBytes.dropFirst(Self.chunkBytes) }
        let isLast = position >= file.end && undeliveredBytes.count <= Self.chunkBytes
        return LogChunk(
            events: Array(undeliveredBytes.prefix(Self.chunkBytes)),
            isMore: isMore,
            last: isLast ? position : nil
        )
    }

    /// Like `readEvents`, but begins as a server begins a binlog dump.
    package func readDumpEvents() throws(JournalProblem) -> [UInt8] {
        guard reader == nil else { return try readEvents() }
        return ArtificialEvent.rotate(file: "retained.000001", position: 4, serverID: .max - 1, checksum: Digests.crc32)
            + (try readEvents())
    }

    /// Returns about one chunk of complete events. The first is the format description.
    package func readEvents() throws(JournalProblem) -> [UInt8] {
        if reader == nil { reader = try BinlogFileReader(file.path) }
        var out: [UInt8] = []
        while position < file.end, out.count < Self.chunkBytes {
            guard let event = try reader?.next() else { throw .notInBinlog(directory: file.path, file.end) }
            try event.checkChecksum()
            switch try event.classify(&groupTracker) {
            case .formatDescription: out += try event.parseFormatDescription().bytesForResumingReplica(Digests.crc32)
            case .groupBegan(let gtid):
                isSkippingTransaction = gtid.sequence <= position.sequence || gtid.writer == nil
                guard isSkippingTransaction || position.isFollowed(by: gtid) else {
                    throw event.damageError(.gap(gtid, after: position))
                }
                if !isSkippingTransaction { out += event.bytes }
            case .groupContinued: if !isSkippingTransaction { out += event.bytes }
            case .groupEnded(let gtid):
                guard !isSkippingTransaction else { continue }
                out += event.bytes
                position = Position(gtid)
            case .ignored: break
            }
        }
        return out
    }
}
