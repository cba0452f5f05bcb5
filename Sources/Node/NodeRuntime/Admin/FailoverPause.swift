import AdminAPI
import AdminService
import ClusterModel
import DataDirectory
import EventLoop
import LocalDatabase
import Monitoring
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import SystemIO

/// Implements `.pause` and `.resume`. A pause only stops nodes from campaigning, so no write is lost if nodes disagree
/// about it.
@LoopActor final class FailoverPause {
    private unowned let node: any NodeServices
    /// Nil if the pause began before this process did.
    private var pausedSinceMs: Int?
    /// Whether failover has resumed, which a stalled disk cannot store yet.
    private var isResumptionUnstored: Bool = false

    init(_ node: any NodeServices) {
        self.node = node
    }

    private var context: NodeContext { node.context }

    var isPaused: Bool { context.directory.state.failoverPausedFor != nil && !isResumptionUnstored }

    func setOnAllNodes(_ pauses: Bool, done: @escaping AdminHandler.Done) {
        let leader = node.elections.leader
        if pauses, leader == nil {
            return done(.failure(ReplyError(.notReady, "failover was not paused: \(node.roles.noMasterReason)")))
        }
        node.monitor.queryAllMembers(.pause(pauses ? leader : nil)) { answers in
            let missed = answers.filter { $0.reply == nil }.map { "node \($0.node)" }.joined(separator: ", ")
            guard !missed.isEmpty else { return done(.success(.failoverPaused(pauses))) }
            let state = "failover is \(pauses ? "paused" : "resumed") on all but \(missed)"
            done(
                .failure(
                    ReplyError(
                        .notReady,
                        "\(state), which did not confirm it; a node that returns adopts its master's setting"
                    )
                )
            )
        }
    }

    /// Stores the master that failover is paused for, or nil to resume. Returns false if that fails.
    @discardableResult func store(pausedFor master: NodeID?) -> Bool {
        let wasPaused = isPaused
        // The write would block the loop, and with it the handover that the operator asks for.
        isResumptionUnstored = master == nil && context.probe.isDiskStalled
        do throws(SystemError) { if !isResumptionUnstored { try context.directory.store(pausedFor: master) } } catch {
            context.log.error("the failover pause state can't be stored", ["error": "\(error)"])
            return false
        }
        if isPaused, !wasPaused {
            pausedSinceMs = EventLoop.nowMs()
            context.log.logAndAudit("failover is paused")
        } else if wasPaused, !isPaused {
            context.log.logAndAudit(
                "failover is resumed",
                ["after_ms": pausedSinceMs.take().map { "\(EventLoop.nowMs() - $0)" } ?? "-"]
            )
        }
        return true
    }

    func databaseRecovered() { if isResumptionUnstored { store(pausedFor: nil) } }

    /// Moves an active pause to the new master, because an operator may change the master while failover is paused.
    func masterChanged(to master: NodeID) { if isPaused { store(pausedFor: master) } }
}
