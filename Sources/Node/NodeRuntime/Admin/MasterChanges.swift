import AdminAPI
import AdminService
import ClusterModel
import Consensus
import ConsistencyCheck
import DataDirectory
import EventLoop
import LocalDatabase
import Master
import NodeCore

/// Owns the switchover or the promotion that is in progress, and the failover pause.
@LoopActor final class MasterChanges {
    let failoverPause: FailoverPause
    private var switchover: Switchover? { didSet { node.roles.isSwitchingOver = switchover != nil } }
    private var promotion: ManualPromotion? {
        didSet { node.roles.promotion = promotion.map { RoleState.Promotion(isForced: $0.isForced) } }
    }
    private unowned let node: any NodeServices
    private let database: DatabaseSupervisor
    private let members: MembershipKeeper

    init(_ node: any NodeServices, _ database: DatabaseSupervisor, _ members: MembershipKeeper) {
        self.node = node
        self.database = database
        self.members = members
        failoverPause = FailoverPause(node)
    }

    private var context: NodeContext { node.context }

    func leaderChanged(to leader: NodeID?) { switchover?.leaderChanged(to: leader) }

    func promote(force: Bool, isFinal: Bool = false, done: @escaping AdminHandler.Done) throws(ReplyError) {
        if node.roles.isMaster { throw ReplyError(.badRequest, "this node is master already") }
        guard context.database.isPrivate else {
            throw ReplyError(.badRequest, "a node with an external database can't be made master")
        }
        guard promotion == nil else { throw ReplyError(.notReady, "this node is being made master already") }
        promotion = ManualPromotion(node, members, force: force, isFinal: isFinal) { [self] result in
            promotion = nil
            done(result)
        }
        promotion?.begin()
    }

    func switchOver(to id: NodeID?, done: @escaping AdminHandler.Done) {
        let target: Member
        do throws(ReplyError) { target = try switchoverTarget(id) } catch { return done(.failure(error)) }
        switchover = Switchover(node, database, to: target) { [self] result in
            switchover = nil
            done(result)
        }
        node.importKeeper.stopWorker()
        node.verifier.endBackgroundWork()
        switchover?.begin()
    }

    private func switchoverTarget(_ id: NodeID?) throws(ReplyError) -> Member {
        guard let master = node.roles.current.master, node.roles.isMaster else {
            let whereabouts = node.roles.masterAddress.map { "it is at \($0)" } ?? node.roles.noMasterReason
            throw ReplyError(.notMaster, "only the master can switch over to another node; \(whereabouts)")
        }
        guard switchover == nil else { throw ReplyError(.notReady, "the master is being changed already") }
        guard context.database.isPrivate else {
            throw ReplyError(.badRequest, "a master with an external database can't be changed by the node")
        }
        guard context.membership.memberSet.voters.count > 1 else {
            throw ReplyError(.unknownNode, "there is no other voting node; .nodes lists them")
        }
        return try master.candidates.switchoverTarget(id)
    }
}
