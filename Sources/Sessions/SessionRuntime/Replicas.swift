import ClusterModel
import EventLoop
import MariaDBConnector
import NodeCore
import Synchronization

/// Stock replicas, and readers of changes, that are connected to this node.
package final class Replicas: Sendable {
    private struct Replica {
        let serverID: UInt32
        let address: String
        var position: Position
    }

    private let all = Mutex<[UInt64: Replica]>([:])

    func enter(_ session: UInt64, serverID: UInt32, address: String) {
        all.withLock { $0[session] = Replica(serverID: serverID, address: address, position: .start) }
    }

    func sent(_ position: Position, to session: UInt64) { all.withLock { $0[session]?.position = position } }
    func leave(_ session: UInt64) { all.withLock { _ = $0.removeValue(forKey: session) } }

    /// As `.nodes` has them.
    var rows: [[String?]] {
        all.withLock(\.values).sorted { $0.serverID < $1.serverID }.map {
            ["\($0.serverID)", "replica", $0.address, "streaming", "\($0.position)", nil, nil, "0"]
        }
    }
}
