import ClusterModel
import Master
import Slave
import TextProtocol

extension Node {
    /// An operator insists that this node's database is replaced by a copy of another's.
    func rebuild() throws(ReplyError) -> [ReplyField] {
        switch activeRole {
        case let slave as SlaveRole: return try slave.rebuilding.order()
        case is WitnessRole: throw ReplyError(.badRequest, "a witness has no database that could be rebuilt")
        case let master as MasterRole where master.role == .master:
            throw ReplyError(
                .badRequest, "this node is master, and what it has is what others are rebuilt from: say .switchover first, then .rebuild here")
        default: throw ReplyError(.notReady, "this node is starting, or was just elected; .status tells more")
        }
    }
}
