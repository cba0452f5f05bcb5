package import ClusterModel

/// Classifies the error that stopped a slave's database from applying, by whether a retry can help. No other code makes
/// this decision.
package enum ApplyErrorKind: Equatable, Sendable {
    /// A transient error unrelated to the data, such as a lock conflict, a killed thread or a server shutdown.
    case transient
    /// A lack of disk space, memory or file descriptors. Retried indefinitely, because a rebuild would need even more
    /// of them.
    case outOfResources
    /// The transaction conflicts with the database's contents and fails on every attempt. All unrecognized errors are
    /// of this kind.
    case permanent

    /// - Parameters:
    ///   - error: MariaDB's error number, or 0 if the replica threads stopped without one.
    ///   - explanation: MariaDB's error message, which includes the system error if one is the cause.
    package init(error: Int, explanation: String) {
        if Self.transientErrors.contains(error) {
            self = .transient
        } else if Self.resourceErrors.contains(error)
            || Self.resourceErrnos.contains(where: { explanation.contains($0) })
        {
            self = .outOfResources
        } else {
            self = .permanent
        }
    }

    /// Lock waits and deadlocks (1205, 1213, 1613, 1614), a conflicting backup lock (1223), interrupted, killed or
    /// timed out (1317, 1927, 1969, 1053), a broken connection (2003, 2006, 2013), a row that changed concurrently
    /// (1020).
    private static let transientErrors: Set<Int> = [
        0, 1020, 1053, 1205, 1213, 1223, 1317, 1613, 1614, 1927, 1969, 2003, 2006, 2013,
    ]

    /// A full disk (20, 1021, 1114), files that cannot be created or written (1, 3, 1004, 1026), memory (5, 1037, 1038,
    /// 1041, 1206), file descriptors (23, 24), connections and threads (1040, 1135).
    private static let resourceErrors: Set<Int> = [
        1, 3, 5, 20, 23, 24, 1004, 1021, 1026, 1037, 1038, 1040, 1041, 1114, 1135, 1206,
    ]

    /// System errors as they appear in MariaDB's messages: out of memory, too many open files, no space, quota
    /// exceeded.
    private static let resourceErrnos = [12, 24, 28, 122].flatMap {
        ["Errcode: \($0) ", "errno: \($0) ", "Got error \($0) "]
    }
}

/// The reason that a slave's database is not applying its journal.
package struct ApplyFailure: Equatable, Sendable {
    /// MariaDB's error number, or 0 if the replica threads stopped without one.
    package let errorNumber: Int
    /// MariaDB's error message. It names the table or database, but contains no statement or value.
    package let explanation: String
    /// The last transaction that the database applied. The next one is the one that fails.
    package let lastApplied: Position
    package var isPermanent: Bool

    package init(error: Int, explanation: String, after: Position, isLasting: Bool) {
        self.errorNumber = error
        self.explanation = explanation
        self.lastApplied = after
        self.isPermanent = isLasting
    }

    /// The position and the error, as a sentence fragment.
    package var description: String {
        let number = errorNumber > 0 && !explanation.contains("\(errorNumber)") ? "error \(errorNumber): " : ""
        return "the transaction after \(lastApplied) can't be applied: \(number)\(explanation)"
    }
}

/// Detects apply failures from successive samples of the status of a slave's replica threads.
package struct ApplyMonitor: Sendable {
    /// An error of the `permanent` kind is confirmed after this many consecutive samples. Each sample is followed by a
    /// retry.
    package static let samplesUntilPermanent = 2
    /// A transient error counts as permanent after it has persisted for this long.
    package static let transientMsMax = 300_000

    /// One sample of the replica threads' status.
    package struct ReplicaThreadStatus: Sendable {
        package var isSQLThreadRunning: Bool
        /// The I/O thread reads the journal from this node.
        package var isIOThreadRunning: Bool
        /// The SQL thread's error number, or 0 if there is none.
        package var errorNumber: Int
        /// The SQL thread's error message, or else the I/O thread's. Empty if there is none.
        package var explanation: String
        /// The position that the database reports as applied.
        package var applied: Position

        package init(applies: Bool, receives: Bool, error: Int, explanation: String, applied: Position) {
            self.isSQLThreadRunning = applies
            self.isIOThreadRunning = receives
            self.errorNumber = error
            self.explanation = explanation
            self.applied = applied
        }
    }

    private var currentFailure: ApplyFailure?
    private var sampleCount = 0
    private var failingSinceMs = 0

    package init() {}

    /// Returns nil if the database appears to be applying.
    package mutating func recordSample(_ look: ReplicaThreadStatus, nowMs: Int) -> ApplyFailure? {
        if currentFailure?.lastApplied != look.applied { currentFailure = nil }
        // Running threads do not clear an earlier failure: a long transaction that is being retried may still fail in
        // the same way.
        guard !look.isSQLThreadRunning || !look.isIOThreadRunning else { return nil }
        let explanation = look.explanation.isEmpty ? "its replica threads are not running" : look.explanation
        if currentFailure?.errorNumber != look.errorNumber {
            sampleCount = 0
            failingSinceMs = nowMs
        }
        if currentFailure == nil {
            sampleCount = 0
            failingSinceMs = nowMs
        }
        sampleCount += 1
        let found = ApplyFailure(
            error: look.errorNumber,
            explanation: explanation,
            after: look.applied,
            isLasting: isPermanent(look, nowMs: nowMs)
        )
        currentFailure = found
        return found
    }

    private func isPermanent(_ look: ReplicaThreadStatus, nowMs: Int) -> Bool {
        // The I/O thread reads from this node itself, so a rebuild cannot fix its errors.
        guard !look.isSQLThreadRunning else { return false }
        return switch ApplyErrorKind(error: look.errorNumber, explanation: look.explanation) {
        case .permanent: sampleCount >= Self.samplesUntilPermanent
        case .transient: nowMs - failingSinceMs >= Self.transientMsMax
        case .outOfResources: false
        }
    }
}
