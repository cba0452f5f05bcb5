import CSystem
import Dispatch
import Synchronization
import SystemIO

/// Takes a loop's `HandshakeStep`s, in their order. It lives as long as the process.
///
/// It gives way to threads that wake up, but keeps its share of the cores: other nodes shake hands, too, and a busy machine must not keep them out.
final class HandshakeThread: Sendable {
    private let steps = Mutex<[@Sendable () -> Void]>([])
    private let hasSteps = DispatchSemaphore(value: 0)

    /// Nil: the system has no thread to give.
    init?() { if SystemThread.run({ self.work() }) != nil { return nil } }

    func add(_ step: @escaping @Sendable () -> Void) {
        let isFirst = steps.withLock {
            $0.append(step)
            return $0.count == 1
        }
        if isFirst { hasSteps.signal() }
    }

    private func work() {
        ddb_give_way("handshakes")
        while true {
            hasSteps.wait()
            for step in steps.withLock({ exchange(&$0, with: []) }) { step() }
        }
    }
}
