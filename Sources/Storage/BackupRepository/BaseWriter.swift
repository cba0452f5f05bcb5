package import BlockingClient
package import ClusterModel
import Digests
import Synchronization

/// Stores a mariadb-backup stream in parts. The manifest, which is written last, makes the backup exist.
///
/// One caller at a time may use it.
package final class BaseWriter: @unchecked Sendable {
    private static let partBytes: Int = 8 << 20

    private let history: History
    private let name: String = History.makeID()
    private let hash: StreamHash = StreamHash()
    private var buffer: [UInt8] = []
    private let uploads: Overlap = Overlap()
    private let storedBytes: Atomic<Int> = Atomic(0)
    private var partCount: Int = 0
    package private(set) var bytes: Int = 0

    package init(_ history: History) { self.history = history }

    package func append(_ piece: [UInt8]) throws(OperationFailure) {
        piece.withUnsafeBytes(hash.update)
        buffer += piece
        bytes += piece.count
        if buffer.count >= Self.partBytes { try writePart() }
    }

    private func writePart() throws(OperationFailure) {
        try uploads.start { [self, buffer, partCount] () throws(OperationFailure) in
            storedBytes.add(
                try history.repository.write(history.partName(partCount, ofBase: name), buffer[...]), ordering: .relaxed
            )
        }
        partCount += 1
        buffer = []
        buffer.reserveCapacity(Self.partBytes + Self.partBytes / 8)
    }

    /// - Parameter digest: the sender's hash of the stream.
    package func finish(at position: Position, digest: [UInt8], serverOptions: [String: String])
        throws(OperationFailure)
    {
        guard digest == hash.digest() else { throw OperationFailure("the stream was damaged on its way") }
        if !buffer.isEmpty { try writePart() }
        try uploads.wait()
        let fields = [
            "position": "\(position)", "time": "\(Moment.now.seconds)", "parts": "\(partCount)", "bytes": "\(bytes)",
            "stored": "\(storedBytes.load(ordering: .relaxed))", "digest": Digests.hex(digest),
        ]
        try history.repository.write(
            "\(history.id)/base/\(name)/manifest", fields: fields.merging(serverOptions.map { ("--" + $0, $1) }) { $1 })
    }

    package func discard() {
        try? uploads.wait()
        try? history.repository.removeAll(in: "\(history.id)/base/\(name)")
    }
}
