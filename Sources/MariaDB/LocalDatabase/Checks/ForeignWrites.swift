package import ClusterModel

/// Detects writes to a slave's database that bypass the node, such as root loading a dump over the socket.
///
/// The node logs nothing under a slave's own server ID, so a transaction with that ID did not come from the cluster. It
/// would also prevent the slave from applying the master's next transaction.
package struct ForeignWrites {
    /// The sequence number of the last transaction under the slave's own server ID, at the first check after the
    /// database started.
    private var baselineSequence: UInt64?
    package private(set) var detectedWrite: GTID?

    package init() {}

    /// - Parameter state: the database's `gtid_binlog_state`, which lists each writer's last transaction.
    package mutating func checkBinlogState(_ state: String, server: UInt32) {
        let logged = state.split(separator: ",").compactMap { GTID($0) }
        // IDs from `WriterID.firstNonMasterServerID` up count too, because the database ran under one of them before
        // the node joined the cluster.
        let own = logged.filter { $0.serverID == server || $0.serverID >= WriterID.firstNonMasterServerID }
        let last = own.max { $0.sequence < $1.sequence }
        let sequence = last?.sequence ?? 0
        // Startup removes what crash recovery logged. So if the binlog still ends with a transaction of this server, a
        // write bypassed the node.
        let endsLog = own.contains { write in
            !logged.contains { $0.domain == write.domain && $0.sequence > write.sequence }
        }
        let isNew: Bool = baselineSequence.map { sequence > $0 } ?? false
        if endsLog || isNew { detectedWrite = last }
        baselineSequence = baselineSequence ?? sequence
    }
}
