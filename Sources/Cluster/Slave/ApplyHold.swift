import ClusterModel
import ConsistencyCheck
package import EventLoop
package import NodeStorage

/// Keeps a slave's database at one position for a moment, for a snapshot there: a cap on what the local binlog server hands out.
///
/// The slave receives and acknowledges all the while, so the master's commits don't wait for it. The cap goes by itself after its time.
@LoopActor package final class ApplyHold: PositionHold {
    private let loop: EventLoop
    private let relay: LocalBinlogServer
    private let journal: Journal
    private var timer: TimerID?
    private var beganMs = 0

    package init(_ loop: EventLoop, _ relay: LocalBinlogServer, _ journal: Journal) {
        self.loop = loop
        self.relay = relay
        self.journal = journal
    }

    package var isHolding: Bool { relay.hold != nil }

    /// Since it began.
    var heldMs: Int { isHolding ? EventLoop.nowMs() - beganMs : 0 }

    /// Hands out no more from now on, for at most so long; the last sequence that may be handed out already.
    package func begin(milliseconds: Int) -> UInt64 {
        let last = min(relay.limit, journal.written.sequence)
        beganMs = EventLoop.nowMs()
        hold(at: last, milliseconds)
        return last
    }

    /// Hands out what comes up to `sequence`, and no more for at most so long; false when nothing is held, or more may be handed out already.
    package func move(to sequence: UInt64, milliseconds: Int) -> Bool {
        guard let hold = relay.hold, hold <= sequence else { return false }
        self.hold(at: sequence, milliseconds)
        return true
    }

    private func hold(at sequence: UInt64, _ milliseconds: Int) {
        loop.cancel(timer)
        relay.hold = sequence
        timer = loop.after(milliseconds: milliseconds) { [weak self] in self?.end() }
    }

    package func end() {
        loop.cancel(timer)
        timer = nil
        if isHolding { relay.hold = nil }
    }
}
