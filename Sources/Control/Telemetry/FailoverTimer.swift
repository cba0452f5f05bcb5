package import ClusterModel

/// Tracks when and how a node lost its master, so that it can report the write outage if it becomes the next master.
package struct FailoverTimer: Sendable {
    package struct MasterChange: Equatable, Sendable {
        /// Whether an operator requested the change.
        package let isPlanned: Bool
        package let formerMaster: NodeID
        package let cause: String
        package let writeOutageMs: Int
    }

    private let masterTimeoutMs: Int
    private var lastMasterContact: (master: NodeID, heardMs: Int)?
    private var masterLoss: (sinceMs: Int, cause: String)?
    private var handover: (toldMs: Int, waitedMs: Int, trouble: String?)?

    /// - Parameter timeoutMs: the silence after which a master counts as lost.
    package init(timeoutMs: Int) { self.masterTimeoutMs = timeoutMs }

    package mutating func recordContact(_ master: NodeID, nowMs: Int) {
        // Forget a handover only if the master has changed or the timeout has passed, because the old master keeps
        // sending for a moment.
        if let told = handover?.toldMs, master != lastMasterContact?.master || nowMs - told > masterTimeoutMs {
            handover = nil
        }
        lastMasterContact = (master, nowMs)
        masterLoss = nil
    }

    /// Records that the link to the master was closed.
    package mutating func recordDisconnect(_ master: NodeID, nowMs: Int) {
        guard let lastMasterContact, lastMasterContact.master == master, masterLoss == nil,
            nowMs - lastMasterContact.heardMs < masterTimeoutMs
        else {
            return
        }
        masterLoss = (nowMs, "closed its connection: its process or database ended, or it stepped down")
    }

    /// Records that this node stepped down as master.
    package mutating func recordStepDown(_ own: NodeID, nowMs: Int) {
        lastMasterContact = (own, nowMs)
        masterLoss = (nowMs, "had stepped down")
        handover = nil
    }

    /// - Parameters:
    ///   - waitedMs: how long writes have already waited on the old master.
    ///   - trouble: the reason why the old master cannot continue, or nil if an operator requested the handover.
    package mutating func recordHandover(waitedMs: Int, trouble: String?, nowMs: Int) {
        handover = (nowMs, waitedMs, trouble)
    }

    /// Describes the change of master that has just ended. Returns nil if this node has not heard from any master since
    /// it started.
    package func masterChange(nowMs: Int) -> MasterChange? {
        guard let lastMasterContact else { return nil }
        let handed = handover.map {
            ($0.toldMs - $0.waitedMs, $0.trouble.map { "handed over: \($0)" } ?? "handed over, as an operator asked")
        }
        let (sinceMs, cause) =
            handed ?? masterLoss ?? (
                lastMasterContact.heardMs, "fell silent: it hangs, or its machine or network is gone"
            )
        return MasterChange(
            isPlanned: handover.map { $0.trouble == nil } ?? false,
            formerMaster: lastMasterContact.master,
            cause: "node \(lastMasterContact.master) \(cause)",
            writeOutageMs: nowMs - sinceMs
        )
    }
}
