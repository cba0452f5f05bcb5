/// The role that a node is started with and reports. Unlike `Role`, it includes witnesses, which have no database and
/// run no statements.
package enum NodeKind: String, Sendable, CaseIterable {
    /// Accepts writes until another node becomes master.
    case master
    /// Replicates from the master, and can be promoted.
    case slave
    /// Votes in elections but stores no data.
    case witness
    /// Forwards the sessions of an application to the master. It is no member of the cluster.
    case gateway
}
