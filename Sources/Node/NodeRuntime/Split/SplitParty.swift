import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import LocalDatabase
import Master
import NodeCore
import NodeLogging
import PeerTransport
import Replication
import ReplicationLog
import Slave
import SlaveMachine
import SystemIO

/// This node as a party to a split: the facts about its log, and the step with which it gives way to the other side.
@LoopActor struct SplitParty {
    let context: NodeContext
    let elections: ElectionDriver
    let role: @LoopActor () -> NodeRole
    let storeList: @LoopActor (MemberList) throws(SystemError) -> Void

    /// The master role, while this node is still the leader.
    var master: MasterRole? { elections.isLeader ? role().master : nil }

    /// The writers of this node's log. Nil while its end is unknown.
    var history: LogHistory? {
        switch role() {
        case .none: return nil
        case .witness: return LogHistory(isComplete: true)
        case .slave(let slave):
            return slave.replica.isLogEndKnown || slave.replica.machine.awaitsSnapshot ? slave.journal.history : nil
        case .master(let master):
            var history: LogHistory? = master.logHistory
            history?.truncate(to: master.logEnd)
            return history
        }
    }

    /// Nil unless this node leads a forced side that has excluded members.
    var claim: SplitClaim? {
        guard let split = context.splitSide.split, !context.membership.list.excludedMembers.isEmpty, let master,
            let history = master.logHistory, let inheritedEnd = master.inheritedLogEnd
        else { return nil }
        let ageMs: Int = Int(WallClock.unixTimeMs()) - split.beganAtUnixMs
        let lastWrite: UInt64? = history.lastClientWrite(
            in: split,
            inheritedEnd: inheritedEnd,
            unwrittenThrough: context.directory.state.unwrittenThrough,
            lastClientCommit: context.appliedPosition.lastClientCommit
        )
        return SplitClaim(epoch: master.epoch, ageMs: ageMs < 0 ? nil : ageMs, lastWrite: lastWrite, history: history)
            .stated(for: split)
    }

    /// Leaves this node's side for that of `winner`. Returns false if that can't be stored, in which case the caller
    /// tries again.
    ///
    /// - Parameter kept: the last position that both sides have, if this node gives up later writes that may have been
    ///   acknowledged.
    @discardableResult func giveWay(to winner: NodeID, list: MemberList, losingWritesAfter kept: Position?) -> Bool {
        let writes: CutOffWrites? = kept.map { CutOffWrites(after: $0, atUnixMs: WallClock.unixTimeMs()) }
        do throws(SystemError) {
            try context.directory.storeGivingWay(undoing: context.splitSide.split?.id, writes)
            context.log.logAndAudit(
                "this node gives way to the other side of a forced promotion",
                ["node": "\(winner)"],
                as: .warning
            )
            if let kept {
                CutOffAlarm(context).audit(
                    after: kept,
                    why: "the side of node \(winner) prevailed after a forced promotion"
                )
            }
            elections.resign(.othersWentOn(winner))
            // A node that joined only the losing side is not in the winner's list.
            if list.validationError(for: context.identity) == nil { try storeList(list) }
            return true
        } catch {
            context.log.error(
                "this node must give way to the other side, but can't store that; trying again",
                ["error": "\(error)"]
            )
            return false
        }
    }
}
