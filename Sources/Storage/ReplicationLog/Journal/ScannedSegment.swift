package import BinlogFormat
import ClusterModel
import Digests
import Glibc
import Replication
import SystemIO

/// The result of scanning a journal file: the extent of its valid data, and what follows it.
package struct ScannedSegment {
    package enum TailState: Equatable {
        /// Nothing follows the valid data, except possibly preallocated zeros.
        case clean
        /// The valid data is followed by invalid data and no further valid event, as after a crash. The string gives
        /// the reason.
        case torn(at: Int, String)
        /// Valid events follow invalid data, which a process crash cannot cause.
        case damaged(at: Int, String)
    }

    private static let chunkBytes = 1 << 20

    package let path: String
    /// The segment up to the last complete transaction before any invalid data.
    let segment: JournalSegment
    package let summary: JournalSummary
    package let fileBytes: Int
    package let end: TailState

    /// Whether the header, which holds the format description and the preceding GTID state, could be read.
    var hasValidHeader: Bool { summary.formatDescription != nil && summary.initialGTIDState != nil }

    init(_ directory: String, _ number: UInt32) throws(JournalProblem) {
        let path = JournalFiles.path(directory, JournalSegment(number: number, after: .start, last: .start, bytes: 0))
        let descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw .system(path, SystemError("open")) }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw .system(path, SystemError("fstat")) }
        self.path = path
        fileBytes = Int(status.st_size)
        var scanner = JournalScanner(checksum: Digests.crc32)
        let fault = try Self.scan(descriptor, path, &scanner)
        summary = scanner.summary
        end = try Self.end(scanner, fault, descriptor, path)
        let after = summary.initialGTIDState?.filter { $0.domain == 0 }.map { Position($0) }.max() ?? .start
        segment = JournalSegment(
            number: number,
            after: after,
            last: summary.lastGTID.map { Position($0) } ?? after,
            bytes: Int(summary.validBytes)
        )
    }

    private static func scan(_ descriptor: Int32, _ path: String, _ scanner: inout JournalScanner)
        throws(JournalProblem) -> JournalFault?
    {
        var offset = 0
        while true {
            let chunk = try DiskFile.read(descriptor, path, from: offset, count: chunkBytes)
            if chunk.isEmpty { return nil }
            offset += chunk.count
            var moved = scanner
            defer { scanner = moved }
            do throws(JournalFault) {
                try chunk.withUnsafeBytes { bytes in Result { () throws(JournalFault) in try moved.scan(bytes) } }.get()
            } catch {
                return error
            }
        }
    }

    private static func end(
        _ scanner: JournalScanner,
        _ fault: JournalFault?,
        _ descriptor: Int32,
        _ path: String
    ) throws(JournalProblem) -> TailState {
        let at = Int(fault?.offset ?? scanner.offset)
        let open = scanner.summary.openGroup
        let hasRest = try holdsMoreThanZeros(descriptor, path, from: at)
        if !hasRest, open == nil { return .clean }
        let why = hasRest ? "\(fault?.error ?? .truncated)" : open.map { "transaction \($0) is incomplete" } ?? ""
        return try BinlogFileReader.firstValidEvent(in: path, from: at) == nil
            ? .torn(at: at, why) : .damaged(at: at, why)
    }

    private static func holdsMoreThanZeros(_ descriptor: Int32, _ path: String, from start: Int) throws(JournalProblem)
        -> Bool
    {
        var offset = start
        while true {
            let chunk = try DiskFile.read(descriptor, path, from: offset, count: chunkBytes)
            if chunk.isEmpty { return false }
            if chunk.contains(where: { $0 != 0 }) { return true }
            offset += chunk.count
        }
    }
}
