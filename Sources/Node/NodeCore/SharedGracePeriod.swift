package import ClusterModel
package import Consensus
import EventLoop
import Synchronization

/// The master's `GracePeriod`, which the node's loop drives, and the client loops consult.
package final class SharedGracePeriod: Sendable {
    private let period: Mutex<GracePeriod?> = Mutex(nil)
    /// Each statement reads this copy, which takes no lock.
    private let isOpenCopy: Atomic<Bool> = Atomic(false)
    private let runningReplayCount: Atomic<Int> = Atomic(0)

    package init() {}

    package var isOpen: Bool { isOpenCopy.load(ordering: .acquiring) }

    package func begin(formerWriter: UInt32?, lastHeardTerm: MasterTerm?, isHandover: Bool) {
        change {
            $0 = GracePeriod(
                formerWriter: formerWriter,
                lastHeardTerm: lastHeardTerm,
                isHandover: isHandover,
                nowMs: EventLoop.nowMs()
            )
        }
    }

    package func check(_ claimants: [GracePeriod.Claimant]) {
        let isReplayRunning: Bool = runningReplayCount.load(ordering: .relaxed) > 0
        change { $0?.check(claimants, isReplayRunning: isReplayRunning, nowMs: EventLoop.nowMs()) }
    }

    package func abandon() { change { $0 = nil } }

    package func acceptsClaim(from term: MasterTerm) -> Bool {
        period.withLock { $0?.acceptsClaim(from: term) == true }
    }

    /// - Parameter change: 1 if a request of a replay has begun, -1 if one has ended, and 0 for other progress.
    package func replaysAdvanced(by change: Int) {
        runningReplayCount.wrappingAdd(change, ordering: .relaxed)
        if isOpen { period.withLock { $0?.replaysAdvanced(nowMs: EventLoop.nowMs()) } }
    }

    private func change(_ body: (inout GracePeriod?) -> Void) {
        period.withLock {
            body(&$0)
            isOpenCopy.store($0?.isOpen == true, ordering: .releasing)
        }
    }
}
