import ClusterModel
import ConsistencyCheck
package import EventLoop
import NodeCore
import ReplicationLog

/// Briefly pauses a slave's database at one position for a consistent read view, by capping what the local binlog
/// server sends.
///
/// The slave keeps receiving and acknowledging, so the master's commits are not delayed. The cap expires automatically.
@LoopActor package final class ApplyHold: ApplyPause {
    private let scope: RoleScope
    private let window: ApplyWindow
    private let journal: Journal
    private var expiryTimer: RoleScope.Timer?
    private var beganMs = 0

    init(_ scope: RoleScope, _ window: ApplyWindow, _ journal: Journal) {
        self.scope = scope
        self.window = window
        self.journal = journal
    }

    package var isPaused: Bool { window.heldSequence(by: .verification) != nil }

    var pausedForMs: Int { isPaused ? EventLoop.nowMs() - beganMs : 0 }

    /// Stops sending further transactions for at most `milliseconds`. Returns the last sequence number that may already
    /// have been sent.
    package func begin(milliseconds: Int) -> UInt64 {
        let last = min(window.sequenceLimit, journal.writtenPosition.sequence)
        beganMs = EventLoop.nowMs()
        setSequenceCap(at: last, milliseconds)
        return last
    }

    /// Moves the cap to `sequence` for at most `milliseconds`. Returns false if there is no hold, or if later
    /// transactions may already have been sent.
    package func advancePause(to sequence: UInt64, milliseconds: Int) -> Bool {
        guard let hold = window.heldSequence(by: .verification), hold <= sequence else { return false }
        self.setSequenceCap(at: sequence, milliseconds)
        return true
    }

    private func setSequenceCap(at sequence: UInt64, _ milliseconds: Int) {
        scope.cancel(expiryTimer)
        window.hold(at: sequence, by: .verification)
        expiryTimer = scope.after(milliseconds: milliseconds) { [weak self] in self?.end() }
    }

    package func end() {
        scope.cancel(expiryTimer)
        expiryTimer = nil
        if isPaused { window.hold(at: nil, by: .verification) }
    }
}
