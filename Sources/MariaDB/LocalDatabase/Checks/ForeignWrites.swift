package import ClusterModel
import EventLoop
import NodeConfig
import NodeLogging

/// Detects writes to a slave's database that bypass the node, such as root loading a dump over the socket. The node logs nothing under a
/// slave's own server ID, so such a transaction did not come from the cluster, and the master's next one could not be applied after it.
package struct ForeignWrites {
    /// The last such transaction at the first check after the database started.
    private var known: UInt64?
    package private(set) var found: GTID?

    package init() {}

    /// - Parameter state: the database's `gtid_binlog_state`, which lists each writer's last transaction.
    package mutating func looked(_ state: String, server: UInt32) {
        let logged = state.split(separator: ",").compactMap { GTID($0) }
        // A node that has not joined yet runs its database under another idle id.
        let own = logged.filter { $0.server == server || $0.server >= WriterID.idleFirst }
        let last = own.max { $0.sequence < $1.sequence }
        let sequence = last?.sequence ?? 0
        // The start removes what crash recovery logged. A log that ends with an own transaction afterwards has therefore been written to.
        let endsLog = own.contains { write in !logged.contains { $0.domain == write.domain && $0.sequence > write.sequence } }
        if endsLog || sequence > known ?? sequence { found = last }
        known = known ?? sequence
    }
}
