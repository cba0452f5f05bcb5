import CSystem
import Dispatch
import Synchronization
import SystemIO

/// Runs a loop's `HandshakeStep`s in order. The thread lives as long as the process.
///
/// The thread uses SCHED_BATCH, so that it does not preempt the event loops. It keeps its normal CPU share, because
/// other nodes also need handshakes and must be able to connect to a busy machine.
final class HandshakeThread: Sendable {
    private let pendingSteps = Mutex<[@Sendable () -> Void]>([])
    private let stepsAvailable = DispatchSemaphore(value: 0)

    /// Returns nil if the thread cannot be created.
    init?() { if SystemThread.spawn({ self.runStepsForever() }) != nil { return nil } }

    func enqueue(_ step: @escaping @Sendable () -> Void) {
        let isFirst = pendingSteps.withLock {
            $0.append(step)
            return $0.count == 1
        }
        if isFirst { stepsAvailable.signal() }
    }

    private func runStepsForever() {
        ddb_give_way("handshakes")
        while true {
            stepsAvailable.wait()
            for step in pendingSteps.withLock({ exchange(&$0, with: []) }) { step() }
        }
    }
}
