/// Whether a slave could lead.
package struct Candidacy: Sendable {
    /// Failover is automatic in its cluster; or an operator, or the master for one, wants this node to stand.
    private let isWanted: Bool
    /// Its journal and its database are known to belong together, and neither is being replaced.
    private let keepsLog: Bool
    private let isStopping: Bool

    package init(isWanted: Bool, keepsLog: Bool = true, isStopping: Bool = false) {
        (self.isWanted, self.keepsLog, self.isStopping) = (isWanted, keepsLog, isStopping)
    }

    package var isElectable: Bool { isWanted && keepsLog && !isStopping }
}
