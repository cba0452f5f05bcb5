/// The conditions under which a slave is eligible to become leader.
package struct Candidacy: Sendable {
    /// Failover is automatic, or an operator (directly or through the master) asked this node to campaign.
    private let isCampaignAllowed: Bool
    /// The journal and the database are known to match, and neither is being replaced.
    private let hasConsistentLog: Bool
    private let isStopping: Bool

    package init(isWanted: Bool, hasConsistentLog: Bool = true, isStopping: Bool = false) {
        self.isCampaignAllowed = isWanted
        self.hasConsistentLog = hasConsistentLog
        self.isStopping = isStopping
    }

    package var isElectable: Bool { isCampaignAllowed && hasConsistentLog && !isStopping }
}
