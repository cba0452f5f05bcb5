import ClusterModel
import EventLoop
import Monitoring
import NodeCore
import NodeLogging
import NodeStorage
import PeerTransport
import SessionRuntime
import SystemIO
import Telemetry
import TextProtocol

/// `.pause` and `.resume`. A pause only keeps nodes from standing for election, so nodes that disagree about it lose no write by that.
extension Node {
    var isPaused: Bool { directory.state.pausedFor != nil }
    /// The master of a paused cluster comes back as its master.
    var standsUnasked: Bool { electsByItself && (directory.state.pausedFor ?? id) == id }

    func pause(_ isPaused: Bool, done: @escaping ClientHost.Done) {
        if isPaused, elections.leader == nil { return done(.failure(ReplyError(.notReady, "failover was not paused: \(noMasterWords)"))) }
        let word = isPaused ? "paused" : "resumed"
        observer.askAll(.pause(isPaused ? elections.leader : nil)) { answers in
            let missed = answers.filter { $0.rows == nil }.map { "node \($0.node)" }.joined(separator: ", ")
            guard !missed.isEmpty else { return done(.success([.text("failover", word)])) }
            done(
                .failure(
                    ReplyError(
                        .notReady, "failover is \(word) on all but \(missed), which did not confirm it; a node that comes back goes by its master"))
            )
        }
    }

    func keep(pausedFor master: NodeID?) -> Bool {
        let wasPaused = isPaused
        do throws(SystemError) { try directory.keep(pausedFor: master) } catch {
            log.error("whether failover is paused can't be stored", ["error": "\(error)"])
            return false
        }
        if isPaused, !wasPaused {
            pausedMs = EventLoop.nowMs()
            log.record("failover is paused")
        } else if wasPaused, !isPaused {
            log.record("failover is resumed", ["after_ms": pausedMs.take().map { "\(EventLoop.nowMs() - $0)" } ?? "-"])
        }
        return true
    }

    /// An operator may change the master meanwhile.
    func keepPause(for master: NodeID) { if isPaused { _ = keep(pausedFor: master) } }
}
