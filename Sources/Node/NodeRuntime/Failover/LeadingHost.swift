import ClusterModel
import Consensus
import EventLoop
import Master
import NodeCore
import NodeLogging
import NodeStorage
import PeerTransport
import SessionRuntime
import SystemIO
import TextProtocol

/// What a master asks of its node.
extension Node: LeadingHost {
    /// Without its list on disk a master leads nobody. Where others can take over it has resigned by now.
    func cannotLead(_ master: MasterRole, _ problem: MembershipDriver.Problem) {
        guard activeRole === master else { return }
        failed?("this node can't be master: \(problem.words); check that the data directory has space and belongs to the user that runs ddbnode")
    }

    var transactionIDs: any TransactionIDKeeper { clients.upkeep }
    func slaveFellSilent(_ id: NodeID) { clients.tell { $0.slaveFellSilent(id) } }
    func spreadMemoryTables() { memoryTables.spread() }
    func lookAtFitness() { unfitMaster.look() }
    func isLeading(as master: MasterRole) -> Bool { activeRole === master }

    /// The others live on. What this node wrote without them is not the cluster's, and it has no say before it follows their master.
    func giveWay(to rival: NodeID) {
        do throws(SystemError) { try directory.keep(gaveWay: true) } catch {
            return log.error(
                "this node is to give way to the others' master, but can't store it; trying again", ["master": "\(rival)", "error": "\(error)"])
        }
        log.record(
            "the others were only cut off, and went on with a master of their own: this node, made master by force, gives way; what it wrote without them is kept in \(directory.path)/cut-off",
            ["master": "\(rival)"], as: .error)
        elections.resign(.othersWentOn(rival))
    }

    /// This node's log is the start of its master's: it has a say again.
    func logMatches() {
        do throws(SystemError) { try directory.keep(gaveWay: false) } catch {
            log.warning("that this node has a say again could not be stored; it has none until the next link", ["error": "\(error)"])
        }
    }
}
