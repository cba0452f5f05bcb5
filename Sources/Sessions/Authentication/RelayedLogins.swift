import EventLoop
import MariaDBConnector

/// Limits concurrent logins in which the database challenges the client directly. Each holds a pooled connection until the client responds, so slow
/// clients could exhaust the pool. A client that keeps other logins waiting is disconnected.
final class RelayedLogins {
    private struct Login {
        let relay: any LoginRelay
        let cameMs = EventLoop.nowMs()
        let begin: () -> Void
        let evict: (_ hasBegun: Bool) -> Void
    }

    /// Relayed logins may use at most a quarter of the pool's connections.
    static let poolShare = 4
    /// The time that a client has to respond while other logins wait.
    private static let answerMs = 1000
    private static let waitMs = 10_000
    private static let waitingMax = 10_000
    private static let lookMs = 100

    private let loop: EventLoop
    private var slotsMax = 1
    private var running: [Login] = []
    private var waiting: [Login] = []
    private var timer: TimerID?

    init(_ loop: EventLoop) { self.loop = loop }

    /// Queues a login, and calls `begin` when a slot is free. The caller must then call `releaseSlot`. `evict` must disconnect the client.
    func enter(_ relay: any LoginRelay, slotsMax: Int, begin: @escaping () -> Void, evict: @escaping (_ hasBegun: Bool) -> Void) {
        self.slotsMax = max(1, slotsMax)
        if waiting.count == Self.waitingMax { waiting.removeFirst().evict(false) }
        waiting.append(Login(relay: relay, begin: begin, evict: evict))
        proceed()
    }

    func leave(_ relay: any LoginRelay) {
        running.removeAll { $0.relay === relay }
        // Deferred, because logins that fail immediately would recurse.
        if !waiting.isEmpty { loop.after(milliseconds: 0) { self.proceed() } }
    }

    private func proceed() {
        // The newest login goes first, because under overload the oldest clients have already given up.
        while running.count < slotsMax, let next = waiting.popLast() {
            running.append(next)
            next.begin()
        }
        if !waiting.isEmpty, timer == nil { timer = loop.after(milliseconds: Self.lookMs) { self.look() } }
    }

    private func look() {
        timer = nil
        let nowMs = EventLoop.nowMs()
        let late = waiting.prefix { nowMs - $0.cameMs > Self.waitMs }
        waiting.removeFirst(late.count)
        let silent = running.filter { nowMs - ($0.relay.askedMs ?? nowMs) > Self.answerMs }
        for login in late { login.evict(false) }
        for login in silent.prefix(waiting.count) { login.evict(true) }
        proceed()
    }
}
