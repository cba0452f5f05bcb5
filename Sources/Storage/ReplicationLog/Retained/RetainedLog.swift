package import ClusterModel
import Glibc
import SystemIO

/// A file in binlog format, and the part of the cluster's log that it holds.
package struct LogFile: Equatable, Sendable {
    package let path: String
    package let startsAfter: Position
    /// The file may go on after this transaction, but that part must not be read.
    package let end: Position

    package init(path: String, after start: Position, end: Position) {
        self.path = path
        self.startsAfter = start
        self.end = end
    }
}

/// The oldest part of a node's log: hard links to journal files that the database has applied, and to binlog files that
/// it has written.
///
/// The files are contiguous. Their names are the positions at which they start and end, so the directory needs no
/// index. No commit depends on them: if one is lost, a node that needs it takes a snapshot instead.
package struct RetainedLog {
    package struct Entry {
        package let file: LogFile
        package let bytes: Int
        /// The loop time at which this process first saw the file.
        package let seenAtMs: Int
    }

    /// Oldest first.
    package private(set) var entries: [Entry] = []
    private let directory: String

    package init(directory: String, nowMs: Int) {
        self.directory = directory
        let files = ((try? DiskFile.names(in: directory)) ?? []).compactMap { name -> LogFile? in
            let positions = name.split(separator: "_").map { $0 == "start" ? .start : GTID($0).map { Position($0) } }
            guard positions.count == 2, let start = positions[0], let end = positions[1] else { return nil }
            return LogFile(path: "\(directory)/\(name)", after: start, end: end)
        }
        for file in files.sorted(by: { $0.end < $1.end }) { append(file, nowMs: nowMs) }
    }

    package var totalBytes: Int { entries.reduce(0) { $0 + $1.bytes } }
    package var end: Position? { entries.last?.file.end }

    /// Returns the file that has the transaction after `position`.
    package func file(after position: Position) -> LogFile? {
        entries.first { $0.file.startsAfter <= position && position < $0.file.end }?.file
    }

    /// Links the files, which must be in order. If one leaves a gap, the older ones are removed.
    package mutating func add(_ files: [LogFile], nowMs: Int) throws(JournalProblem) {
        for file in files where file.startsAfter < file.end {
            if let end, file.end <= end { continue }
            guard mkdir(directory, 0o700) == 0 || errno == EEXIST else {
                throw .system(directory, SystemError("mkdir"))
            }
            let path =
                directory + "/"
                + [file.startsAfter, file.end].map { $0.gtid?.description ?? "start" }.joined(separator: "_")
            guard link(file.path, path) == 0 || errno == EEXIST else { throw .system(file.path, SystemError("link")) }
            append(LogFile(path: path, after: file.startsAfter, end: file.end), nowMs: nowMs)
        }
    }

    private mutating func append(_ file: LogFile, nowMs: Int) {
        while let last = entries.last, file.startsAfter <= last.file.startsAfter || last.file.end < file.startsAfter {
            unlink(entries.removeLast().file.path)
        }
        var status = stat()
        entries.append(
            Entry(file: file, bytes: stat(file.path, &status) == 0 ? Int(status.st_size) : 0, seenAtMs: nowMs)
        )
    }

    /// Removes the oldest entry, and returns the path that the caller must unlink.
    package mutating func takeOldest() -> String { entries.removeFirst().file.path }

    package mutating func removeAll() {
        guard !entries.isEmpty else { return }
        while !entries.isEmpty { unlink(takeOldest()) }
        try? DiskFile.syncDirectory(directory)
    }
}
