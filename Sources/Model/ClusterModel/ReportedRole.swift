/// A node's role as clients and operators see it. Clients rely on the names, so they must not change.
package enum ReportedRole: String, Codable, Sendable, CaseIterable {
    case master
    case slave
    /// The node knows of no master although failover is automatic, or has won an election and does not serve as master
    /// yet.
    case candidate
    case witness
}
