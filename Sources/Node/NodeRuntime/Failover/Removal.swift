import ClusterModel
import Consensus
import EventLoop
import NodeCore
import NodeLogging
import NodeStorage
import Replication
import SessionRuntime
import Slave
import SystemIO
import TextProtocol

/// A node that was taken out of its cluster and runs on.
extension Node {
    /// Why this node answers nothing about data; nil: it does.
    var dataRefusal: ReplyError? { isWitness ? witnessRefusal : removal }

    /// What clients are told there; nil on any other node. What it has grows old, and what it forwarded would come from a stranger.
    var removal: ReplyError? {
        guard directory.state.isRemoved else { return nil }
        return ReplyError(
            .removed,
            "node \(id) was removed from the cluster, so it serves no data; to have it join again, stop it, empty its data folder (\(directory.path)) and start it"
        )
    }

    /// The master says so. It counts across restarts: the cluster lets this data folder in no more.
    func wasRemoved() {
        guard !directory.state.isRemoved else { return }
        // A refusal carries no proof; the list does, which the others give to whoever finds no master.
        guard !context.hasSecret || membership.removed.contains(where: { $0.uuid == directory.state.uuid }) else { return }
        log.record("this node was removed from the cluster, and serves no data any more; to join again it needs an empty data folder", as: .error)
        do throws(SystemError) { try directory.keepRemoved(true) } catch {
            log.warning("that this node was removed could not be stored; it asks again after a restart", ["error": "\(error)"])
        }
        clients.tell { $0.dropForwarded() }
    }

    /// A master let this node in although it had been removed: the master that removed it failed before any other node had its list.
    func isMemberAgain() {
        guard directory.state.isRemoved else { return }
        log.notice("this node is a member of the cluster after all, and serves again")
        do throws(SystemError) { try directory.keepRemoved(false) } catch {
            log.warning("that this node is a member again could not be stored", ["error": "\(error)"])
        }
    }
}
