package import AdminAPI
package import ClusterModel
package import EventLoop

/// The operations that a master, a slave and a witness have in common. `NodeRole` says which of them a node is.
@LoopActor package protocol ActiveRole: AnyObject {
    /// The role that determines which statements clients may run.
    var statementRole: Role { get }

    /// Configures the database for the role. `done` receives an error message, or nil once clients may be served.
    func databaseIsUp(_ done: @escaping @LoopActor (StepResult) -> Void)
    func databaseIsDown()
    /// Called when the database cannot start. Returns true if the role handles the failure, and false if the node must
    /// exit.
    func databaseFailed(_ why: String) -> Bool
    /// A role-specific error for clients while the node cannot serve them. Nil selects the node's general error.
    var notReady: ReplyError? { get }

    /// Takes over a connection that began with `.link`. `rest` is the data after that line.
    func linkArrived(_ channel: Channel, rest: [UInt8])

    /// The error for writes while too few nodes are reachable for a quorum, and nil otherwise.
    var writeRefusal: ReplyError? { get }
    /// Finds the position that a linearizable read must see if it arrives now.
    func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void)
    /// The greatest possible age of the locally applied data, or nil if it is unknown.
    var stalenessMs: Int? { get }

    /// Returns all nodes that this one knows of.
    func nodes() -> [NodeStatus]
    var statusFields: [StatusField] { get }
    var health: Health { get }

    func stop()
}
