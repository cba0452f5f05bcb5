package import BinlogFormat
import CSystem
import ClusterModel
import Digests
import Glibc
import SystemIO

/// Saves the transactions truncated from a journal as a binlog file, so that an operator can inspect them.
package final class TruncatedTailWriter {
    /// The number of most recent files to keep in a directory.
    static let savedFilesMax = 10
    private static let chunkBytes = 1 << 20

    private let path: String
    private let directory: String
    private let temporaryPath: String
    private var descriptor: Int32
    private var writeBuffer: [UInt8]
    private var writtenBytes = 0
    private var format: FormatDescription

    /// `state` is the GTID state before the first transaction. The file appears at `path` only after `finish`, with a
    /// number added if that name is taken.
    init(_ path: String, _ format: FormatDescription, after state: ArraySlice<GTID>) throws(JournalProblem) {
        self.path = path
        self.format = format
        directory = path.lastIndex(of: "/").map { String(path[..<$0]) } ?? "."
        temporaryPath = path + ".new"
        writeBuffer = [0xfe, 0x62, 0x69, 0x6e] + format.bytesForNewReplica
        writeBuffer += ArtificialEvent.gtidList(
            Array(state),
            serverID: state.last?.serverID ?? 1,
            checksum: Digests.crc32
        )
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST else { throw .system(directory, SystemError("mkdir")) }
        descriptor = open(temporaryPath, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw .system(temporaryPath, SystemError("open")) }
    }

    deinit {
        if descriptor >= 0 {
            close(descriptor)
            unlink(temporaryPath)
        }
    }

    /// Sets the format of the following events.
    package func switchFormat(_ format: FormatDescription) {
        guard format.bytesForNewReplica != self.format.bytesForNewReplica else { return }
        self.format = format
        writeBuffer += format.bytesForNewReplica
    }

    package func add(_ event: ArraySlice<UInt8>) throws(JournalProblem) {
        writeBuffer += event
        if writeBuffer.count >= Self.chunkBytes { try flush() }
    }

    private func flush() throws(JournalProblem) {
        try DiskFile.write(writeBuffer, to: descriptor, at: writtenBytes, temporaryPath)
        writtenBytes += writeBuffer.count
        writeBuffer.removeAll(keepingCapacity: true)
    }

    /// Makes the file durable and returns its path.
    package func finish() throws(JournalProblem) -> String {
        try flush()
        guard fsync(descriptor) == 0 else { throw .system(temporaryPath, SystemError("fsync")) }
        let free = unusedPath()
        guard rename(temporaryPath, free) == 0 else { throw .system(free, SystemError("rename")) }
        close(descriptor)
        descriptor = -1
        try DiskFile.syncDirectory(directory)
        try removeOldestFiles()
        return free
    }

    /// A truncation that is repeated after a crash has less to save, and must not overwrite the first file.
    private func unusedPath() -> String {
        let stem = path.hasSuffix(".binlog") ? String(path.dropLast(7)) : path
        let suffix = String(path.dropFirst(stem.count))
        var free = path
        var number = 1
        while access(free, F_OK) == 0 {
            number += 1
            free = "\(stem).\(number)\(suffix)"
        }
        return free
    }

    private func removeOldestFiles() throws(JournalProblem) {
        let saved = try DiskFile.names(in: directory).filter { $0.hasSuffix(".binlog") }.map { name in
            var status = stat()
            stat("\(directory)/\(name)", &status)
            return (name: name, seconds: status.st_mtim.tv_sec, nanoseconds: status.st_mtim.tv_nsec)
        }
        let oldestFirst = saved.sorted { ($0.seconds, $0.nanoseconds, $0.name) < ($1.seconds, $1.nanoseconds, $1.name) }
        for old in oldestFirst.dropLast(Self.savedFilesMax) { unlink("\(directory)/\(old.name)") }
    }
}
