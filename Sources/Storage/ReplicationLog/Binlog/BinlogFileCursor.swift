import BinlogFormat
package import ClusterModel
import Consensus

/// Reads the transactions in a stopped database's binlog files, from a given position.
///
/// Not thread-safe: ownership passes from the loop to the read queue and back with each read.
package final class BinlogFileCursor: @unchecked Sendable {
    private static let chunkBytes = 512 << 10

    private let directory: String
    private let endPosition: Position
    /// Nil before the first read.
    private var remainingPaths: ArraySlice<String>?
    private var reader: BinlogFileReader?
    private var groupTracker = GroupTracker()
    private var isSkippingTransaction = false
    /// The last complete transaction read.
    private var lastTransaction: Position
    private var undeliveredBytes: ArraySlice<UInt8> = []

    package init(_ directory: String, after position: Position, upTo end: Position) {
        self.directory = directory
        self.endPosition = end
        lastTransaction = position
    }

    /// Returns the files starting with the last one that begins at or before `lastTransaction`.
    private func findPathsToRead() throws(JournalProblem) -> ArraySlice<String> {
        let all = try BinlogFiles(directory).paths
        for index in all.indices.reversed() where try BinlogFiles.historyBefore(all[index]).end <= lastTransaction { return all[index...] }
        throw .notInBinlog(directory: directory, lastTransaction)
    }

    /// Returns a chunk of complete transactions, or the next piece of a larger one. Throws if the files end too early.
    package func readChunk() throws(JournalProblem) -> LogChunk {
        let isMore = !undeliveredBytes.isEmpty
        if !isMore { undeliveredBytes = try readTransactions()[...] }
        defer { undeliveredBytes = undeliveredBytes.dropFirst(Self.chunkBytes) }
        return LogChunk(
            events: Array(undeliveredBytes.prefix(Self.chunkBytes)), isMore: isMore,
            last: undeliveredBytes.count > Self.chunkBytes ? nil : lastTransaction)
    }

    private func readTransactions() throws(JournalProblem) -> [UInt8] {
        if remainingPaths == nil { remainingPaths = try findPathsToRead() }
        var out: [UInt8] = []
        while lastTransaction < endPosition, out.count < Self.chunkBytes || groupTracker.openGroup != nil {
            guard let event = try nextEvent() else { break }
            switch try event.classify(&groupTracker) {
            case .formatDescription: out += try event.parseFormatDescription().bytesForNewReplica
            case .groupBegan(let gtid):
                isSkippingTransaction = gtid.sequence <= lastTransaction.sequence || gtid.writer == nil
                guard isSkippingTransaction || lastTransaction.isFollowed(by: gtid) else {
                    throw event.damageError(.gap(gtid, after: lastTransaction))
                }
                if !isSkippingTransaction { out += event.bytes }
            case .groupContinued: if !isSkippingTransaction { out += event.bytes }
            case .groupEnded(let gtid):
                guard !isSkippingTransaction else { continue }
                out += event.bytes
                lastTransaction = Position(gtid)
            case .ignored: break
            }
        }
        guard !out.isEmpty else { throw .notInBinlog(directory: directory, endPosition) }
        return out
    }

    private func nextEvent() throws(JournalProblem) -> BinlogFileReader.Event? {
        while true {
            if reader == nil {
                guard let path = remainingPaths?.popFirst() else { return nil }
                groupTracker.reset()
                reader = try BinlogFileReader(path)
            }
            if let event = try reader?.next() {
                try event.checkChecksum()
                return event
            }
            reader = nil
        }
    }
}
