import BinlogFormat
package import ClusterModel
import Consensus
import Replication

/// Reads the transactions in a stopped database's binlog files, from a given position.
///
/// Not thread-safe: ownership passes from the loop to the read queue and back with each read.
package final class BinlogFileCursor: @unchecked Sendable {
    private static let chunkBytes = 512 << 10

    private let directory: String
    private let end: Position
    /// Nil before the first read.
    private var paths: ArraySlice<String>?
    private var reader: BinlogFileReader?
    private var groups = GroupTracker()
    private var isSkipping = false
    /// The last complete transaction read.
    private var last: Position
    private var rest: ArraySlice<UInt8> = []

    package init(_ directory: String, after position: Position, upTo end: Position) {
        self.directory = directory
        self.end = end
        last = position
    }

    /// Returns the files starting with the last one that begins at or before `lastTransaction`.
    private func found() throws(JournalProblem) -> ArraySlice<String> {
        let all = try BinlogFiles(directory).paths
        for index in all.indices.reversed() where try BinlogFiles.historyBefore(all[index]).end <= last { return all[index...] }
        throw .notInBinlog(directory: directory, last)
    }

    /// Returns a chunk of complete transactions, or the next piece of a larger one. Throws if the files end too early.
    package func read() throws(JournalProblem) -> LogChunk {
        let isMore = !rest.isEmpty
        if !isMore { rest = try readTransactions()[...] }
        defer { rest = rest.dropFirst(Self.chunkBytes) }
        return LogChunk(events: Array(rest.prefix(Self.chunkBytes)), isMore: isMore, last: rest.count > Self.chunkBytes ? nil : last)
    }

    private func readTransactions() throws(JournalProblem) -> [UInt8] {
        if paths == nil { paths = try found() }
        var out: [UInt8] = []
        while last < end, out.count < Self.chunkBytes || groups.openGroup != nil {
            guard let event = try next() else { break }
            switch try event.step(&groups) {
            case .formatDescription: out += try event.format().served
            case .groupBegan(let gtid):
                isSkipping = gtid.sequence <= last.sequence || gtid.writer == nil
                guard isSkipping || last.isFollowed(by: gtid) else { throw event.damaged(.gap(gtid, after: last)) }
                if !isSkipping { out += event.bytes }
            case .groupContinued: if !isSkipping { out += event.bytes }
            case .groupEnded(let gtid):
                guard !isSkipping else { continue }
                out += event.bytes
                last = Position(gtid)
            case .ignored: break
            }
        }
        guard !out.isEmpty else { throw .notInBinlog(directory: directory, end) }
        return out
    }

    private func next() throws(JournalProblem) -> BinlogFileReader.Event? {
        while true {
            if reader == nil {
                guard let path = paths?.popFirst() else { return nil }
                groups.reset()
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
