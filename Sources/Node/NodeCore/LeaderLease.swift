import Synchronization

/// The time until which no other node can have become master. The node's loop sets it, and the client loops read it
/// without waiting for that loop, which may not have run since a suspension.
package final class LeaderLease: Sendable {
    private let endMs: Atomic<Int> = Atomic(.max)

    package init() {}

    package func isValid(nowMs: Int) -> Bool { nowMs < endMs.load(ordering: .acquiring) }

    package func set(endMs new: Int) { endMs.store(new, ordering: .releasing) }
}
