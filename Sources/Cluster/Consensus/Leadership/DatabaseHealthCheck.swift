/// Tracks whether a node's database is healthy: it responds, and its disk has free space.
///
/// Time is measured in the caller's ticks, so that a stall of the node itself is not mistaken for a database failure.
package struct DatabaseHealthCheck: Sendable {
    package enum Trouble: Equatable, Sendable {
        /// The database has not responded for this long to a probe that any free server thread could answer.
        case silent(ms: Int)
        /// Only this many bytes are free on the database's disk, so the next write fails or blocks.
        case full(freeBytes: UInt64)
    }

    package static let tickMs = 500
    /// A disk counts as full below this many free bytes, and remains so until `diskRecoveredAtBytes` are free.
    package static let lowBytes: UInt64 = 16 << 20
    package static let enoughBytes: UInt64 = 64 << 20
    /// Temporary files can fill a disk briefly, so it is reported as full only after this long.
    package static let fullForMs = 2000

    /// Nil disables the timeout.
    package var silentAfterMs: Int?
    private var unansweredTicks = 0
    private var lowTicks = 0
    private var freeBytes: UInt64?

    package init(silentAfterMs: Int?) { self.silentAfterMs = silentAfterMs }

    /// Advances time by half a second.
    ///
    /// - Parameters:
    ///   - isAnswered: Whether every probe has received a response. An error counts as a response.
    ///   - freeBytes: The free space on the database's disk, or nil if unknown.
    package mutating func ticked(isAnswered: Bool, freeBytes: UInt64?) {
        unansweredTicks = isAnswered ? 0 : unansweredTicks + 1
        self.freeBytes = freeBytes
        let limit = lowTicks > 0 ? Self.enoughBytes : Self.lowBytes
        lowTicks = (freeBytes ?? .max) < limit ? lowTicks + 1 : 0
    }

    /// The current problem, or nil if there is none. An unresponsive database takes precedence over a full disk.
    package var trouble: Trouble? {
        let silentMs = unansweredTicks * Self.tickMs
        if let silentAfterMs, unansweredTicks > 0, silentMs >= silentAfterMs { return .silent(ms: silentMs) }
        guard let freeBytes, lowTicks * Self.tickMs >= Self.fullForMs else { return nil }
        return .full(freeBytes: freeBytes)
    }
}

/// The space on the disk that a database writes to.
package struct DiskSpace: Equatable, Sendable {
    package let freeBytes: UInt64
    package let sizeBytes: UInt64

    package init(freeBytes: UInt64, sizeBytes: UInt64) { (self.freeBytes, self.sizeBytes) = (freeBytes, sizeBytes) }

    /// Whether to warn an operator about low disk space. `freeBytesMin` defaults to a tenth of the disk, but at most 10 GiB.
    package func isLow(freeBytesMin: Int?) -> Bool { freeBytes < freeBytesMin.map { UInt64($0) } ?? min(sizeBytes / 10, 10 << 30) }
}
