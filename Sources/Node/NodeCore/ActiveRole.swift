package import ClusterModel
package import EventLoop
package import TextProtocol

/// What a node does because of its role.
@LoopActor package protocol ActiveRole: AnyObject {
    /// How clients' statements are treated.
    var role: Role { get }
    /// The database answers: makes it fit for the role. `done` hears what is wrong, or nil when clients may be served.
    func databaseIsUp(_ done: @escaping @LoopActor (String?) -> Void)
    func databaseIsDown()
    /// The database will not come up by itself; true where the role does something about it.
    func databaseFailed(_ why: String) -> Bool
    /// What clients are told who can't be served, where the role knows better than its node.
    var notReady: ReplyError? { get }
    /// A connection wants to become a link between nodes; `rest` is what came behind its first line.
    func linkArrived(_ channel: Channel, rest: [UInt8])
    /// Why a write would only wait now; nil when it need not.
    var writeRefusal: ReplyError? { get }
    /// Everybody this node knows of.
    func nodes() -> [NodeStatus]
    /// Up to where a linearizable read must see that comes now.
    func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void)
    /// How old what is applied here may be, in milliseconds; nil: not known.
    var stalenessMs: Int? { get }
    /// Takes a node out of the cluster. `done` hears once the next master knows it, too.
    func remove(_ id: NodeID, _ done: @escaping @LoopActor (Result<[ReplyField], ReplyError>) -> Void)
    func statusRows() -> [[String?]]
    /// A sentence for a tired operator.
    var health: String { get }
    func stop()
}
