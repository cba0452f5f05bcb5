import ClusterModel
import Consensus
import EventLoop
import Master
import NodeCore
import ReplicationLog
import Slave

/// The node's current role.
@LoopActor enum NodeRole {
    /// The node is starting, or has stepped down as master and is restarting its database to become a slave.
    case none
    /// The node is the elected leader. It serves as master once its takeover is complete.
    case master(MasterRole)
    case slave(SlaveRole)
    case witness(WitnessRole)

    var master: MasterRole? { if case .master(let master) = self { master } else { nil } }
    var slave: SlaveRole? { if case .slave(let slave) = self { slave } else { nil } }

    var activeRole: (any ActiveRole)? {
        switch self {
        case .none: nil
        case .master(let master): master
        case .slave(let slave): slave
        case .witness(let witness): witness
        }
    }

    var follower: (any FollowingRole)? {
        switch self {
        case .none, .master: nil
        case .slave(let slave): slave
        case .witness(let witness): witness
        }
    }

    /// The role that determines which statements clients may run.
    var statementRole: Role { master?.statementRole ?? .slave }

    var logHistory: LogHistory? {
        switch self {
        case .none, .witness: nil
        case .master(let master): master.logHistory
        case .slave(let slave): slave.journal.history
        }
    }
}
