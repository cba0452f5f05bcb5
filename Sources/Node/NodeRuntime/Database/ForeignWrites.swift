import ClusterModel
import EventLoop
import NodeConfig
import NodeLogging
import Slave
import TextProtocol

/// Whether somebody writes to a slave's database without its node, such as root who loads a dump by its socket. The node itself logs nothing under a slave
/// database's own server id, so whatever is logged under it did not come from the cluster, and the master's next transaction could not be applied after it.
struct ForeignWrites {
    /// The last such transaction at the first check after the database started.
    private var known: UInt64?
    private(set) var found: GTID?

    /// - Parameter state: the database's `gtid_binlog_state`: of each writer the last transaction.
    mutating func looked(_ state: String, server: UInt32) {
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

extension Node {
    /// Whatever was written is on no other node: a copy of another's database takes its place.
    func takeBack(_ write: GTID) {
        log.error(
            "somebody wrote to this slave's database past its node; what was written is lost. Write through a node",
            [
                "last": "\(write)",
                "do": settings.database.mode == .private ? "nothing: a copy of another node's database takes its place" : "say .rebuild",
            ])
        guard settings.database.mode == .private, let slave = activeRole as? SlaveRole, !slave.isTakingSnapshot else { return }
        do { _ = try slave.rebuilding.order("somebody wrote to its database past its node") } catch {
            log.error("this slave can't be rebuilt yet", ["why": error.text])
        }
    }
}
