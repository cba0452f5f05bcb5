/// Tracks whether a node's database is healthy: it responds, and its disk completes writes and has free space.
///
/// Time is measured in the caller's ticks, so that a stall of the node itself is not mistaken for a database failure.
package struct DatabaseHealthCheck: Sendable {
    package enum Trouble: Equatable, Sendable {
        /// The database has not responded for this long to a probe that any free server thread could answer.
        case unresponsive(ms: Int)
        /// Only this many bytes are free on the database's disk, so the next write fails or blocks.
        case diskFull(freeBytes: UInt64)
        /// Neither the probe's write nor a transaction has completed for this long.
        case diskStalled(ms: Int)
    }

    package static let tickMs = 500
    /// A disk counts as full below this many free bytes, and remains so until `diskRecoveredAtBytes` are free.
    package static let diskFullBelowBytes: UInt64 = 16 << 20
    package static let diskRecoveredAtBytes: UInt64 = 64 << 20
    /// Temporary files can fill a disk briefly, so it is reported as full only after this long.
    package static let diskFullDelayMs = 2000

    /// Nil disables the timeout.
    package var responseTimeoutMs: Int?
    private var unansweredTicks = 0
    private var lowDiskTicks = 0
    private var stalledTicks: Int = 0
    private var freeBytes: UInt64?

    package init(silentAfterMs: Int?) { self.responseTimeoutMs = silentAfterMs }

    /// Advances time by half a second.
    ///
    /// - Parameters:
    ///   - isAnswered: Whether every probe has received a response. An error counts as a response.
    ///   - freeBytes: The free space on the database's disk, or nil if unknown.
    ///   - isDiskProgressing: Whether the probe's last write has ended, or a transaction has since the last tick.
    package mutating func recordTick(isAnswered: Bool, freeBytes: UInt64?, isDiskProgressing: Bool = true) {
        stalledTicks = isDiskProgressing ? 0 : stalledTicks + 1
        unansweredTicks = isAnswered ? 0 : unansweredTicks + 1
        self.freeBytes = freeBytes
        let limit = lowDiskTicks > 0 ? Self.diskRecoveredAtBytes : Self.diskFullBelowBytes
        let isDiskLow: Bool = freeBytes.map { $0 < limit } ?? false
        lowDiskTicks = isDiskLow ? lowDiskTicks + 1 : 0
    }

    /// The current problem, or nil if there is none. An unresponsive database takes precedence over a full disk.
    package var currentProblem: Trouble? {
        let silentMs = unansweredTicks * Self.tickMs
        if let responseTimeoutMs, unansweredTicks > 0, silentMs >= responseTimeoutMs {
            return .unresponsive(ms: silentMs)
        }
        // A busy disk can take seconds for one write, so it gets twice the time.
        let stalledMs: Int = stalledTicks * Self.tickMs
        if let responseTimeoutMs, stalledTicks > 0, stalledMs >= 2 * responseTimeoutMs {
            return .diskStalled(ms: stalledMs)
        }
        guard let freeBytes, lowDiskTicks * Self.tickMs >= Self.diskFullDelayMs else { return nil }
        return .diskFull(freeBytes: freeBytes)
    }
}

/// The space on the disk that a database writes to.
package struct DiskSpace: Equatable, Sendable {
    package let freeBytes: UInt64
    package let sizeBytes: UInt64

    package init(freeBytes: UInt64, sizeBytes: UInt64) {
        self.freeBytes = freeBytes
        self.sizeBytes = sizeBytes
    }

    /// Whether to warn an operator about low disk space. `freeBytesMin` defaults to a tenth of the disk, but at most 10
    /// GiB.
    package func isLow(freeBytesMin: Int?) -> Bool {
        let threshold: UInt64 = freeBytesMin.map { UInt64($0) } ?? min(sizeBytes / 10, 10 << 30)
        return freeBytes < threshold
    }
}
