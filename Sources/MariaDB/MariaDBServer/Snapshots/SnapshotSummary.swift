package import ClusterModel

/// An incremental digest, updated from one thread and read at the end of the stream.
package protocol StreamDigest: AnyObject, Sendable {
    func update(_ bytes: UnsafeRawBufferPointer)
    /// Returns the digest of all the input. Call it once.
    func digest() -> [UInt8]
}

/// The data with which a receiver verifies a complete snapshot.
package struct SnapshotSummary: Sendable, Equatable {
    /// The length of the stream.
    package let bytes: UInt64
    /// The digest of the stream.
    package let digest: [UInt8]
    /// The last transaction that the snapshot contains.
    package let position: Position

    package init(bytes: UInt64, digest: [UInt8], position: Position) {
        self.bytes = bytes
        self.digest = digest
        self.position = position
    }

    /// Throws if the received stream's length or digest differs from the sender's.
    func verifyReceived(bytes found: UInt64, _ digest: any StreamDigest) throws(MariaDBServerError) {
        guard bytes == found else { throw .snapshotUnusable("received \(found) of \(bytes) bytes") }
        guard !self.digest.isEmpty, self.digest == digest.digest() else {
            throw .snapshotUnusable("its digest does not match the sender's")
        }
    }
}
