package import ClusterModel
import EventLoop
package import MariaDBConnector
import NodeCore

/// A client that reads this node's binlog, as a replica does.
extension ClientSession {
    /// How its account reaches this node's database, whose binlog it wants; nil: not now.
    package var binlogTarget: DatabaseTarget? {
        guard isAllowed, service.node.dataRefusal == nil, var target = service.database?.target else { return nil }
        target.account = local.account ?? target.account
        return target
    }

    /// It reads the binlog from now on.
    package func becameReplica(serverID: UInt32) {
        service.common.replicas.enter(number, serverID: serverID, address: remoteAddress ?? "127.0.0.1")
        isReplica = true
    }

    /// Whether a transaction of this node's binlog is there for good: on a master it waits for the other nodes. `later` is called once it is.
    package func mayShow(_ transaction: GTID, later: @escaping () -> Void) -> Bool {
        let position = Position(transaction)
        // A slave's database has only what is.
        guard service.role == .master, service.commitsWait, service.applied.value < position else {
            service.common.replicas.sent(position, to: number)
            return true
        }
        appliedWait = service.applied.wait(for: position, milliseconds: 3_600_000, on: service.loop) { [weak self] isThere in
            guard let self, self.isConnected else { return }
            self.appliedWait = nil
            if isThere { later() } else { self.client?.close() }
        }
        return false
    }
}
