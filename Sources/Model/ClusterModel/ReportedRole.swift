/// A node's role as clients and operators see it. The names are a released interface.
package enum ReportedRole: String, Sendable, CaseIterable {
    case master
    case slave
    /// The node knows no master, or was elected and does not serve yet.
    case candidate
    case witness
}
