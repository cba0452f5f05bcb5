/// Receives a snapshot stream in pieces and verifies it against the sender's summary.
package protocol SnapshotReceiver: Sendable {
    /// Must be called once, before the other methods.
    func start()
    func receive(_ piece: [UInt8])
    /// Ends the stream, which must match `summary`.
    func finish(_ summary: SnapshotSummary)
    /// Aborts and removes the received data, unless `ready` was already reported.
    func cancel()
}

extension SnapshotRestore: SnapshotReceiver {}
