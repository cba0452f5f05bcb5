package import BlockingClient
import ByteCoding
package import ClusterModel
import Digests
import NodeLogging

/// Stores a mariadb-backup stream in parts. The manifest, which is written last, makes the backup exist.
///
/// One caller at a time may use it.
package final class BaseWriter: @unchecked Sendable {
    private static let partBytes: Int = 8 << 20
    private static let uploadsMax: Int = 3
    /// The file that describes the backup is at the end of the stream.
    private static let tailBytes: Int = 8 << 10

    private let history: History
    private let name: String = History.makeID()
    private let hash: StreamHash = StreamHash()
    private var buffer: [UInt8] = []
    private var tail: [UInt8] = []
    /// Each upload yields its stored size.
    private var uploads: [Pending<Int>] = []
    private var storedBytes: Int = 0
    private var partCount: Int = 0
    package private(set) var bytes: Int = 0

    package init(_ history: History) { self.history = history }

    package func append(_ piece: [UInt8]) throws(OperationFailure) {
        piece.withUnsafeBytes(hash.update)
        buffer += piece
        bytes += piece.count
        tail = Array((tail + piece.suffix(Self.tailBytes)).suffix(Self.tailBytes))
        if buffer.count >= Self.partBytes { try writePart() }
    }

    private func writePart() throws(OperationFailure) {
        try waitForUploads(leaving: Self.uploadsMax - 1)
        uploads.append(
            Pending { [history, buffer, part = history.partName(partCount, ofBase: name)] () throws(OperationFailure) in
                try history.repository.write(part, buffer[...])
            }
        )
        partCount += 1
        buffer = []
        buffer.reserveCapacity(Self.partBytes + Self.partBytes / 8)
    }

    private func waitForUploads(leaving count: Int) throws(OperationFailure) {
        while uploads.count > count { storedBytes += try uploads.removeFirst().value() }
    }

    /// - Parameter digest: the sender's hash of the stream.
    package func finish(at position: Position, digest: [UInt8], environment: ServerEnvironment) throws(OperationFailure)
    {
        guard digest == hash.digest() else { throw OperationFailure("the stream was damaged on its way") }
        if !buffer.isEmpty { try writePart() }
        try waitForUploads(leaving: 0)
        var fields: [String: String] = [
            "position": "\(position)", "time": "\(Moment.now.seconds)", "parts": "\(partCount)", "bytes": "\(bytes)",
            "stored": "\(storedBytes)", "digest": Hex.encode(digest),
        ]
        fields["files_series"] = String(decoding: tail, as: UTF8.self).matches(of: /\nserver_version = (\d+\.\d+)/).last
            .map { String($0.1) }
        try history.repository.write(
            history.path("base/\(name)/manifest"),
            fields: fields.merging(environment.fields) { first, _ in first }
        )
    }

    /// The store may have the manifest although its upload has failed.
    package func discard() {
        for upload in uploads { _ = try? upload.value() }
        try? Retention.removeBase(name, history)
    }
}
