package import ClusterModel

/// Tracks when and how a node lost its master, so that it can report the write outage if it becomes the next master.
package struct FailoverTimer: Sendable {
    package struct Change: Equatable, Sendable {
        /// Whether an operator requested the change.
        package let isPlanned: Bool
        package let former: NodeID
        package let cause: String
        package let withoutWritesMs: Int
    }

    private let timeoutMs: Int
    private var last: (master: NodeID, heardMs: Int)?
    private var ending: (sinceMs: Int, cause: String)?
    private var handover: (toldMs: Int, waitedMs: Int, trouble: String?)?

    /// - Parameter timeoutMs: the silence after which a master counts as lost.
    package init(timeoutMs: Int) { self.timeoutMs = timeoutMs }

    package mutating func heard(_ master: NodeID, nowMs: Int) {
        // Forget a handover only if the master has changed or the timeout has passed, because the old master keeps sending for a moment.
        if let told = handover?.toldMs, master != last?.master || nowMs - told > timeoutMs { handover = nil }
        (last, ending) = ((master, nowMs), nil)
    }

    /// Records that the link to the master was closed.
    package mutating func gone(_ master: NodeID, nowMs: Int) {
        guard let last, last.master == master, ending == nil, nowMs - last.heardMs < timeoutMs else { return }
        ending = (nowMs, "closed its connection: its process or database ended, or it stepped down")
    }

    /// Records that this node stepped down as master.
    package mutating func steppedDown(_ own: NodeID, nowMs: Int) { (last, ending, handover) = ((own, nowMs), (nowMs, "had stepped down"), nil) }

    /// - Parameters:
    ///   - waitedMs: how long writes have already waited on the old master.
    ///   - trouble: the reason why the old master cannot continue, or nil if an operator requested the handover.
    package mutating func handedOver(waitedMs: Int, trouble: String?, nowMs: Int) { handover = (nowMs, waitedMs, trouble) }

    /// Describes the change of master that has just ended. Returns nil if this node has not heard from any master since it started.
    package func change(nowMs: Int) -> Change? {
        guard let last else { return nil }
        let handed = handover.map { ($0.toldMs - $0.waitedMs, $0.trouble.map { "handed over: \($0)" } ?? "handed over, as an operator asked") }
        let (sinceMs, cause) = handed ?? ending ?? (last.heardMs, "fell silent: it hangs, or its machine or network is gone")
        return Change(
            isPlanned: handover.map { $0.trouble == nil } ?? false, former: last.master, cause: "node \(last.master) \(cause)",
            withoutWritesMs: nowMs - sinceMs)
    }
}
