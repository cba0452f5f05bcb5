package import AdminAPI
import ClusterModel
import Synchronization

/// The MariaDB replicas and change data capture clients that read this node's binlog, by session number.
package final class StockReplicas: Sendable {
    private let replicas = Mutex<[UInt64: StockReplica]>([:])

    func register(_ session: UInt64, _ replica: StockReplica) { replicas.withLock { $0[session] = replica } }
    func recordSentPosition(_ position: Position, to session: UInt64) {
        replicas.withLock { $0[session]?.lastSentPosition = position }
    }
    func unregister(_ session: UInt64) { replicas.withLock { _ = $0.removeValue(forKey: session) } }

    package var sortedByServerID: [StockReplica] { replicas.withLock(\.values).sorted { $0.serverID < $1.serverID } }
}
