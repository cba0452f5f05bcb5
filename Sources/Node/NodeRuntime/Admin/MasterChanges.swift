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
import NodeLogging

/// Owns the switchover or the promotion that is in progress, and the failover pause.
@LoopActor final class MasterChanges {
    let failoverPause: FailoverPause
    private var switchover: Switchover? { didSet { node.roles.isSwitchingOver = switchover != nil } }
    /// The number of the switchover that waits for lasting work, if one does. A forced one takes its place.
    private var waitingNumber: Int?
    private var lastNumber: Int = 0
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

    func switchOver(to id: NodeID?, _ patience: LastingWork.Patience, done: @escaping AdminHandler.Done) {
        do throws(ReplyError) { _ = try switchoverTarget(id) } catch { return done(.failure(error)) }
        guard waitingNumber == nil || patience == .force else { return done(.failure(.changeInProgress)) }
        lastNumber += 1
        let number: Int = lastNumber
        waitingNumber = number
        LastingWorkWait(node: node).run(seconds: patience == .force ? 0 : LastingWorkWait.secondsMax) { [self] left in
            guard waitingNumber == number else { return done(.failure(.changeInProgress)) }
            waitingNumber = nil
            let mayCut: Bool = patience != .wait || context.probe.healthProblem != nil
            guard left.isEmpty || mayCut || !node.roles.isMaster else { return refuse(cutting: left, done) }
            beginSwitchover(to: id, cutting: left, mayCut: mayCut, done: done)
        }
    }

    private func refuse(cutting work: [LastingWork], _ done: AdminHandler.Done) {
        let error: ReplyError = .wouldCut(work, afterMs: LastingWorkWait.secondsMax * 1000)
        context.log.warning("the master was not changed", ["why": error.messageText])
        done(.failure(error))
    }

    private func beginSwitchover(
        to id: NodeID?,
        cutting work: [LastingWork],
        mayCut: Bool,
        done: @escaping AdminHandler.Done
    ) {
        let target: Member
        do throws(ReplyError) { target = try switchoverTarget(id) } catch { return done(.failure(error)) }
        switchover = Switchover(node, database, to: target, cutting: work, mayCut: mayCut) { [self] result in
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
        guard switchover == nil else { throw .changeInProgress }
        guard context.database.isPrivate else {
            throw ReplyError(.badRequest, "a master with an external database can't be changed by the node")
        }
        guard context.membership.memberSet.voters.count > 1 else {
            throw ReplyError(.unknownNode, "there is no other voting node; .nodes lists them")
        }
        return try master.candidates.switchoverTarget(id)
    }
}

extension ReplyError {
    fileprivate static let changeInProgress: ReplyError = ReplyError(.notReady, "the master is being changed already")

    static func wouldCut(_ work: [LastingWork], afterMs: Int) -> ReplyError {
        ReplyError(
            .notReady,
            """
            the master was not changed: after \(afterMs) ms that would still cut \(LastingWork.describe(work)); try \
            again later, or use ddbnode switchover --force
            """
        )
    }
}
