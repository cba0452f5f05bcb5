import ClusterModel
import Consensus
import Replication

/// What can happen. Nodes are named by their place in the cluster's list.
enum Event {
    case datagram(Datagram, from: Sender, to: Int)
    case linkOpened(link: Int)
    case stream(Frame, link: Int, toLeader: Bool)
    case linkLost(link: Int, atLeader: Bool)
    /// For a node, in one of its lives: a crash ends one, and with it all that was under way.
    case own(OwnEvent, node: Int, life: Int)
    case restarted(node: Int, life: Int)
    case resumed(node: Int, pause: Int)
    case client
    case gatewayTick
    case fault
    case healed(partition: Int)
    case crash(node: Int, life: Int)
    /// Somebody looks after the cluster.
    case operatorLooks
}

/// What a node's own timers, disk and database report.
enum OwnEvent {
    case due
    /// The request may be repeated. A real node does that only if it has no reply.
    case voteOverdue(VoteRequest, NodeID)
    case heartbeat
    case configurationOverdue(Int)
    case dial(Int)
    case persisted
    case synced(count: Int, cuts: Int)
    /// A step of its database or of a snapshot.
    case step(() -> Void)
    case opened(Epoch, isOpen: Bool)
    case handedOver(Epoch)
    /// The other members were asked for a later epoch, and had their time to answer.
    case asked
    /// A client's.
    case write(value: Int)
    case read
}

/// Who a node says that it is, on each message between peers.
struct Sender {
    let place: Int
    let id: NodeID
    let uuid: String
}

/// What goes between any two nodes.
enum Datagram {
    case election(ElectionMessage)
    case members(MemberList)
    /// The sender leads this epoch, and has no link to whom it tells.
    case leads(Epoch)
    case epochWanted
    case epoch(Epoch)
    /// To a witness, and what it has on disk after that.
    case record(InSyncRecord)
    case recorded(InSyncRecord)
    /// The epoch of a node that has given way after a split.
    case yielded(Epoch)
    case claim(SplitClaim, MemberList, number: Int)
    case verdict(SplitVerdict, Epoch, MemberList, number: Int)
    /// The sender has left the side of this forced promotion, and now has this list.
    case undone(WriterID, MemberList)
    case configuration(ConfigurationMessage, number: Int)

    /// Else it is an answer.
    var isAsked: Bool {
        switch self {
        case .election(.voteReply), .members, .epoch, .recorded, .yielded, .claim, .verdict, .undone: false
        case .configuration(.copy, _), .configuration(.verdict, _), .configuration(.fetched, _): false
        case .election, .leads, .epochWanted, .record, .configuration: true
        }
    }
}
