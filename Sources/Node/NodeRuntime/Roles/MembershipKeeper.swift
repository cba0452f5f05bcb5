import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import Master
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import Replication
import SessionRuntime
import Slave
import SystemIO

/// Stores the member lists that this node makes or receives, and tracks whether the node belongs to its cluster.
@LoopActor final class MembershipKeeper {
    /// A message for `health`, if another running cluster has the same name as this cluster.
    private(set) var duplicateClusterProblem: String?
    /// Whether the node started as master on an empty data directory.
    private var isBootstrapNode = false
    private unowned let node: any NodeServices
    private let database: DatabaseSupervisor
    private let context: NodeContext
    /// Connects to the leader again.
    private let reconnect: (NodeID) -> Void

    init(_ node: any NodeServices, _ database: DatabaseSupervisor, reconnect: @escaping (NodeID) -> Void) {
        self.node = node
        self.database = database
        self.reconnect = reconnect
        context = node.context
    }

    private var directory: NodeDirectory { context.directory }
    private var log: NodeLog { context.log }

    var otherMembers: [Member] { context.membership.memberSet.members.filter { $0.id != context.id } }

    func start() {
        if context.membership.memberSet.isKnown {
            recordListExists()
        } else {
            isBootstrapNode = context.settings.role == .master
        }
    }

    // MARK: Lists

    /// Stores a list that this node has made.
    func store(_ list: MemberList) throws(SystemError) {
        let wasAutomatic = context.hasAutomaticFailover
        try context.membership.install(list)
        recordListExists()
        guard context.hasAutomaticFailover, !wasAutomatic else { return }
        log.notice("automatic failover is now active", ["voters": "\(list.memberSet.voters.count)"])
        if node.roles.isMaster { context.neverRestartDatabase() }
    }

    /// Stores another node's list if it is newer.
    func install(_ text: String, isFromMaster: Bool) {
        // Ignore member lists until the master has admitted this node and assigned its ID.
        guard directory.state.id != nil else { return }
        let list = Membership.parse(text)
        if let list, !context.splitSide.mayInstall(list, isFromMaster: isFromMaster) { return }
        if case .master = node.roles.current {
            // A leader keeps its own list. It steps down if the received list has a later epoch.
            if let list { node.elections.observeEpoch(list.memberSet.stamp.epoch) }
            return
        }
        switch context.membership.evaluateOffer(text, to: context.identity, isFromMaster: isFromMaster) {
        case .ignored: break
        case .refused(let problem):
            log.error("another node's list of members is invalid and was ignored", ["why": problem.explanation])
        case .newer(let list):
            // A master makes a learner a voter only when it has caught up, and may need its vote from then on.
            if context.membership.memberSet.member(context.id)?.kind == .learner,
                list.memberSet.member(context.id)?.kind == .voter
            {
                node.roles.caughtUpWithMaster()
            }
            do throws(SystemError) { try context.membership.install(list) } catch {
                return log.error("the list of members could not be stored", ["error": "\(error)"])
            }
            recordListExists()
            // The new list may contain the leader's address, so try to connect again.
            if let leader = node.elections.leader, leader != context.id, node.roles.leaderLink?.isJoined == false {
                reconnect(leader)
            }
        }
    }

    /// Records in the node's state that a member list exists, so that a later start can detect that the list's file is
    /// missing.
    private func recordListExists() {
        do throws(SystemError) { try directory.storeHasMemberList() } catch {
            log.warning("the node cannot store that it has a list of members", ["error": "\(error)"])
        }
    }

    // MARK: Removal

    /// The error for clients of a removed node, whose data is no longer current. Nil on a member.
    var removalError: ReplyError? {
        guard directory.state.isRemoved else { return nil }
        let advice = "to have it join again, stop it, empty its data directory (\(directory.path)) and start it"
        return ReplyError(.removed, "node \(context.id) was removed from the cluster, so it serves no data; \(advice)")
    }

    /// Stores that this node was removed. The removal must survive a restart, because the cluster never admits this
    /// data directory again.
    func removedByMaster() {
        guard !directory.state.isRemoved else { return }
        // The master's refusal is not authenticated. So with a cluster secret, the member list must also show this node
        // as removed.
        guard
            !context.hasClusterSecret
                || context.membership.removedMembers.contains(where: { $0.uuid == directory.state.uuid })
        else { return }
        log.logAndAudit(
            """
            this node was removed from the cluster, and serves no data any more; to join again it needs an empty data \
            folder
            """,
            as: .error
        )
        do throws(SystemError) { try directory.storeRemoved(true) } catch {
            log.warning(
                "the node cannot store that it was removed, and asks again after a restart",
                ["error": "\(error)"]
            )
        }
        node.clients.broadcast { $0.closeMasterConnections() }
    }

    /// Clears a stored removal. This is needed if the master that removed this node failed before another node had the
    /// new member list.
    func admittedByMaster() {
        guard directory.state.isRemoved else { return }
        log.notice("this node is a member of the cluster after all, and serves again")
        do throws(SystemError) { try directory.storeRemoved(false) } catch {
            log.warning("the node cannot store that it is a member again", ["error": "\(error)"])
        }
    }

    // MARK: Accidental bootstrap

    /// Handles a peer that has this cluster's name and secret, but expects a different data directory at this node's
    /// address. That happens when this node has lost its data directory and bootstrapped a second cluster by mistake.
    func foundExistingCluster(of peer: Frame.Hello) {
        guard case .master(let master) = node.roles.current,
            !context.membership.memberSet.members.contains(where: { $0.uuid == peer.uuid })
        else { return }
        let finding = """
            a cluster named \(context.settings.cluster.name) runs already, and this address is one of its nodes', with \
            another data directory: node \(peer.id) at \(peer.address) says so
            """
        // A node that has just bootstrapped and has no writes yet exits, because that loses nothing.
        guard !isBootstrapNode || database.hasServedClients && master.advertisedPosition > .start else {
            return node.fail(
                """
                \(finding). To join it as a new node, empty \(directory.path) and start as a slave: "role": "slave", \
                "master": "\(peer.address)". To bootstrap another, stop the nodes of the old one first
                """
            )
        }
        guard duplicateClusterProblem == nil else { return }
        log.logAndAudit("two clusters have this name", ["why": finding], as: .error)
        duplicateClusterProblem = "There are two clusters: \(finding)."
    }
}
