import ClusterModel
import Consensus
import Replication

/// What a leader keeps in memory while it leads.
struct Leading {
    /// The leader's end of a link.
    struct Peer {
        let link: Int
        let member: Member
        /// The follower's log is known to be the start of this one; a witness has none.
        var isMatched = false
        var heardMs: Int
        /// How many entries went to it.
        var sent = 0
        var ack: Frame.Ack = Frame.Ack(received: .start, applied: .start, state: .unknown, heartbeat: 0)
        var catchUpRounds = CatchUpRounds()
    }

    struct Read {
        /// Up to where it must see: what was committed when it came.
        let count: Int
        /// What clients knew of by then.
        let floor: Int
    }

    let epoch: Epoch
    /// Under which its database writes.
    let server: UInt32
    /// Nil: nobody elected it.
    var takeover: Takeover?
    /// How many entries were in its log when it began, with the marker if it was elected.
    let tailCount: Int
    /// Its database runs, so that its log can be read. One that was elected has its journal.
    var isLogOpen: Bool
    /// Of one that nobody elected: the tail is committed.
    var isOpen = false
    var quorum: QuorumTracker
    /// Nil until it has its own list, in which it stands.
    var changes: MemberChanges?
    /// Where there is a witness, and commits wait for sure.
    var inSync: InSyncSet?
    /// By the nodes' places.
    var peers: [Int: Peer] = [:]
    /// When the last heartbeats were sent.
    var sentMs: [UInt64: Int] = [:]
    /// How many the watermark covers; 0 before it moved.
    var watermarkCount = 0
    var profile: NodeProfile = NodeProfile()
    var rebuildTurns: RebuildTurns = RebuildTurns()
    /// Whether the witness has connected, and has not confirmed its record since.
    var mayWitnessLackRecord: Bool = false
    /// How many entries clients were answered for.
    var answered: Int
    var reads = ReadIndex<Read>()
    /// To whom a planned switch is under way: no new writes.
    var successor: NodeID?
    var lastClientCommit: Position?
    /// Set if the node was elected only to hand its log over.
    var relay: LogRelay?
    var configuring: Configuring?

    var isServing: Bool { takeover.map { $0.phase == .serving } ?? isOpen }
}
