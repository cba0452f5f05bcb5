package import ClusterModel

/// Remembers when and how a node lost its master, so that it can tell what the change cost once it serves in that one's place.
package struct FailoverTimer: Sendable {
    package struct Change: Equatable, Sendable {
        /// An operator wanted it.
        package let isPlanned: Bool
        package let former: NodeID
        package let cause: String
        package let withoutWritesMs: Int
    }

    private let timeoutMs: Int
    private var last: (master: NodeID, heardMs: Int)?
    private var ending: (sinceMs: Int, cause: String)?
    private var handover: (toldMs: Int, waitedMs: Int, trouble: String?)?

    /// - Parameter timeoutMs: a master that is silent for so long is missed.
    package init(timeoutMs: Int) { self.timeoutMs = timeoutMs }

    package mutating func heard(_ master: NodeID, nowMs: Int) {
        // A master that hands over is heard a moment longer.
        if let told = handover?.toldMs, master != last?.master || nowMs - told > timeoutMs { handover = nil }
        (last, ending) = ((master, nowMs), nil)
    }

    /// Its link was closed.
    package mutating func gone(_ master: NodeID, nowMs: Int) {
        guard let last, last.master == master, ending == nil, nowMs - last.heardMs < timeoutMs else { return }
        ending = (nowMs, "closed its connection: its process or database ended, or it stepped down")
    }

    /// This node was the master.
    package mutating func steppedDown(_ own: NodeID, nowMs: Int) { (last, ending, handover) = ((own, nowMs), (nowMs, "had stepped down"), nil) }

    /// - Parameters:
    ///   - waitedMs: for so long writes have waited there already.
    ///   - trouble: why it can't go on; nil: an operator asked for it.
    package mutating func handedOver(waitedMs: Int, trouble: String?, nowMs: Int) { handover = (nowMs, waitedMs, trouble) }

    /// Nil where no master was heard since the start.
    package func change(nowMs: Int) -> Change? {
        guard let last else { return nil }
        let handed = handover.map { ($0.toldMs - $0.waitedMs, $0.trouble.map { "handed over: \($0)" } ?? "handed over, as an operator asked") }
        let (sinceMs, cause) = handed ?? ending ?? (last.heardMs, "fell silent: it hangs, or its machine or network is gone")
        return Change(
            isPlanned: handover.map { $0.trouble == nil } ?? false, former: last.master, cause: "node \(last.master) \(cause)",
            withoutWritesMs: nowMs - sinceMs)
    }
}
