/// The role that a node is started with and reports. Unlike `Role`, which governs statements, it includes witnesses, which run none.
package enum NodeKind: String, Sendable, CaseIterable {
    /// Accepts writes until another node becomes master.
    case master
    /// Replicates from the master, and can be promoted.
    case slave
    /// Votes in elections but stores no data.
    case witness
}
