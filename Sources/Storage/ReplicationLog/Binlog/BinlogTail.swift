import BinlogFormat
import CSystem
package import ClusterModel
import Digests
package import EventLoop
import Glibc
package import SystemIO

/// Tails the local database's binlog file for transactions that are written but not yet synced.
///
/// The database streams a transaction only after syncing it. Reading the file ships it to the slaves earlier, so all
/// nodes fsync in parallel. A transaction read from the file is not durable, and does not count as this node's copy
/// until the database streams it.
@LoopActor package final class BinlogTail: DescriptorWatcher {
    /// The read-ahead limit beyond what the database has sent. Larger transactions come from the database.
    private static let readAheadBytesMax = 256 << 10

    private let loop: EventLoop
    private let directory: String
    private let onFileGrew: @LoopActor () -> Void
    private let inotifyDescriptor: Int32
    private var inotifyWatchID: WatchID?
    private var isClosed = false
    private var fileName: [UInt8] = []
    private var descriptor: Int32 = -1
    private var fileWatch: Int32 = -1
    /// The file offset of the next transaction.
    private var offset: UInt64 = 0
    /// The file offset up to which the database has sent events.
    private var sent: UInt64 = 0
    private var buffer: [UInt8] = []
    /// Whether the next transaction exceeds the read-ahead limit until `sent` advances.
    private var isAtReadAheadLimit = false

    /// `grew` is called when the file may have grown.
    package init(_ loop: EventLoop, directory: String, grew: @escaping @LoopActor () -> Void) throws(SystemError) {
        self.loop = loop
        self.directory = directory
        self.onFileGrew = grew
        inotifyDescriptor = inotify_init1(Int32(IN_NONBLOCK) | Int32(IN_CLOEXEC))
        guard inotifyDescriptor >= 0 else { throw SystemError("inotify_init1") }
        do throws(SystemError) { inotifyWatchID = try loop.watch(inotifyDescriptor, for: .readable, self) } catch {
            Glibc.close(inotifyDescriptor)
            throw error
        }
    }

    /// Records that the database has sent everything up to `place`. `isAll` means that nothing later was read ahead, so
    /// reading resumes there.
    package func sent(upTo place: BinlogCoordinates, isAll: Bool) {
        if place.file == fileName, sent < place.offset {
            sent = place.offset
            isAtReadAheadLimit = false
        }
        guard isAll, !isClosed else { return }
        if place.file != fileName { open(place.file) }
        offset = place.offset
        sent = place.offset
        isAtReadAheadLimit = false
    }

    /// Nothing more is read until `sent(upTo:isAll:)` sets a new position.
    package func closeFile() {
        if fileWatch >= 0 { inotify_rm_watch(inotifyDescriptor, fileWatch) }
        if descriptor >= 0 { Glibc.close(descriptor) }
        fileWatch = -1
        descriptor = -1
        fileName = []
    }

    private func open(_ name: [UInt8]) {
        closeFile()
        fileName = name
        let path = "\(directory)/\(String(decoding: name, as: UTF8.self))"
        descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        fileWatch = inotify_add_watch(inotifyDescriptor, path, UInt32(IN_MODIFY))
    }

    /// Passes the events of each transaction completed since the last call to `take`. Never blocks on the disk.
    package func readNewTransactions(_ take: (GTID, UnsafeRawBufferPointer) -> Void) {
        let end = sent + UInt64(Self.readAheadBytesMax)
        guard descriptor >= 0, !isClosed, !isAtReadAheadLimit, offset < end else { return }
        if buffer.isEmpty { buffer = [UInt8](repeating: 0, count: Self.readAheadBytesMax) }
        let room = min(buffer.count, Int(end - offset))
        buffer.withUnsafeMutableBytes { bytes in
            let count = ddb_read_cached(descriptor, bytes.baseAddress, room, off_t(offset))
            guard count > 0 else { return }
            let piece = UnsafeRawBufferPointer(rebasing: bytes[..<count])
            do throws(BinlogError) {
                let whole = try CompleteGroups(piece, Digests.crc32)
                for group in whole.groups { take(group.gtid, UnsafeRawBufferPointer(rebasing: piece[group.range])) }
                offset += UInt64(whole.consumedBytes)
                isAtReadAheadLimit = whole.consumedBytes == 0 && count == room
            } catch {
                // The file is encrypted or in a format that only the database reads. Stop reading ahead until the next
                // file.
                let file = fileName
                closeFile()
                self.fileName = file
            }
        }
    }

    package func handleReadiness(_ ready: Readiness) {
        // Drain the inotify events unparsed: only one file is watched, so they all mean the same.
        withUnsafeTemporaryAllocation(byteCount: 4096, alignment: 16) {
            _ = Glibc.read(inotifyDescriptor, $0.baseAddress, $0.count)
        }
        if !isClosed { onFileGrew() }
    }

    package func close() {
        guard !isClosed else { return }
        isClosed = true
        closeFile()
        if let inotifyWatchID { loop.unwatch(inotifyWatchID, inotifyDescriptor) }
        Glibc.close(inotifyDescriptor)
    }
}
