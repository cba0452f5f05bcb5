package import BinlogFormat
import ClusterModel
import Consensus
import DataDirectory
import Glibc
import SystemIO

/// The binlog files of a stopped database.
package struct BinlogFiles {
    package let directory: String
    /// Oldest first.
    package let paths: [String]
    /// Whether the machine went down after the files were written. Unsynced blocks may then be missing before blocks
    /// that reached the disk.
    private let mayHaveHoles: Bool

    package init(_ directory: String, mayHaveHoles: Bool = false) throws(JournalProblem) {
        self.mayHaveHoles = mayHaveHoles
        self.directory = directory
        let list = directory + "/binlog.index"
        let text: String?
        do throws(SystemError) { text = try TextFile.read(list) } catch { throw .system(list, error) }
        paths = (text ?? "").split(separator: "\n").map { line in
            line.hasPrefix("/") ? String(line) : directory + "/" + (line.hasPrefix("./") ? line.dropFirst(2) : line)
        }
        guard !paths.isEmpty else { throw .noBinlog(directory: directory) }
    }

    /// Returns the files from the crash recovery checkpoint on. All transactions in earlier files are durable in the
    /// tables.
    func pathsSinceCheckpoint() throws(JournalProblem) -> ArraySlice<String> {
        for path in paths.reversed() {
            guard let named = try lastCheckpoint(in: path, isNewest: path == paths.last) else { continue }
            guard let first = paths.firstIndex(where: { $0.hasSuffix("/" + named) }) else {
                throw .checkpointMissing(file: path, named: named)
            }
            return paths[first...]
        }
        return paths[...]
    }

    /// Returns the readable files that begin before `end`, each limited to the transactions up to there.
    func logFiles(upTo end: Position) -> [LogFile] {
        let starts = paths.map { try? Self.historyBefore($0).end }
        return paths.indices.compactMap { index in
            guard let start = starts[index], start < end, let next = index + 1 < paths.count ? starts[index + 1] : end
            else { return nil }
            return LogFile(path: paths[index], after: start, end: min(next, end))
        }
    }

    /// Reads the XA groups of the last two files that have transactions. A statement that a crash interrupted is in one
    /// of them.
    func xaHistory() throws(JournalProblem) -> XAHistory {
        var recent: [String] = []
        for path in paths.reversed() where recent.count < 2 {
            var reader: BinlogFileReader = try BinlogFileReader(path)
            while let event = try? reader.next() {
                guard event.header.type == .gtid else { continue }
                recent.insert(path, at: 0)
                break
            }
        }
        var history: XAHistory = XAHistory()
        for path in recent {
            // Crash recovery leaves the torn end of a file in place, and clears the flag that marks the file as open.
            try forEachEvent(of: path, isNewest: true) { event throws(JournalProblem) in
                try event.parse { bytes throws(BinlogError) in try history.add(bytes, header: event.header) }
            }
        }
        return history
    }

    /// Fsyncs the newest file. The database synced each earlier file before starting the next.
    package func syncNewest() throws(JournalProblem) {
        let path = paths[paths.count - 1]
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        defer { if descriptor >= 0 { close(descriptor) } }
        guard descriptor >= 0, fsync(descriptor) == 0 else { throw .system(path, SystemError("fsync")) }
    }

    package func newestFormat() throws(JournalProblem) -> FormatDescription {
        var reader = try BinlogFileReader(paths[paths.count - 1])
        guard let event = try reader.next() else { throw .noGTIDListInHeader(file: reader.path) }
        return try event.parseFormatDescription()
    }

    private func lastCheckpoint(in path: String, isNewest: Bool) throws(JournalProblem) -> String? {
        var found: String?
        try forEachEvent(of: path, isNewest: isNewest) { event throws(JournalProblem) in
            guard event.header.type == .binlogCheckpoint else { return }
            found = try event.parse { bytes throws(BinlogError) in try BinlogCheckpoint(event: bytes).file }
        }
        return found
    }

    /// Returns the history that precedes a file, counting only transactions written by cluster masters.
    static func historyBefore(_ path: String) throws(JournalProblem) -> LogHistory {
        var reader = try BinlogFileReader(path)
        while let event = try reader.next(), event.header.type != .gtid {
            guard event.header.type == .gtidList else { continue }
            try event.checkChecksum()
            let list = try event.parse { bytes throws(BinlogError) in try GTIDList(event: bytes) }
            return LogHistory(state: list.gtids.filter { $0.writer != nil })
        }
        throw .noGTIDListInHeader(file: path)
    }

    /// Calls `body` for each event in a file. A torn tail is treated as the end of the newest file, or of a file whose
    /// writer crashed.
    func forEachEvent(
        of path: String,
        isNewest: Bool,
        _ body: (BinlogFileReader.Event) throws(JournalProblem) -> Void
    ) throws(JournalProblem) {
        var mayBeTorn = isNewest
        do throws(JournalProblem) {
            var reader = try BinlogFileReader(path)
            while let event = try reader.next() {
                if event.header.type == .formatDescription, event.header.flags & EventHeader.inUseFlag != 0 {
                    mayBeTorn = true
                }
                if event.header.type == .startEncryption { throw event.damageError(.encrypted) }
                try event.checkChecksum()
                try body(event)
            }
        } catch {
            guard mayBeTorn, case .damaged(_, let fault) = error, fault.error.suggestsTornWrite else { throw error }
            // A torn write is never followed by a valid event, so a valid event after the error means corruption.
            if !mayHaveHoles, try BinlogFileReader.firstValidEvent(in: path, from: Int(fault.offset)) != nil {
                throw error
            }
        }
    }
}

extension BinlogError {
    /// Whether this error is typical of a file whose end was only partly written to disk.
    fileprivate var suggestsTornWrite: Bool {
        switch self {
        case .truncated, .tooLarge, .badChecksum, .badMagic, .malformed: true
        case .noFormatDescription, .encrypted, .unsupportedVersion, .checksumsOff, .outsideGroup, .groupInterrupted,
            .gap, .incident:
            false
        }
    }
}
