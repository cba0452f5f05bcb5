import EventLoop
import MariaDBConnector

/// Limits concurrent logins in which the database challenges the client directly. Each holds a pooled connection until
/// the client responds, so slow clients could exhaust the pool. A client that keeps other logins waiting is
/// disconnected.
final class RelayedLogins {
    private struct Login {
        let relay: any LoginRelay
        let queuedAtMs = EventLoop.nowMs()
        let begin: () -> Void
        let evict: (_ hasBegun: Bool) -> Void
    }

    /// Relayed logins may use at most a quarter of the pool's connections.
    static let poolSizeDivisor = 4
    /// The time that a client has to respond while other logins wait.
    private static let responseTimeoutMs = 1000
    private static let queueTimeoutMs = 10_000
    private static let waitingLoginsMax = 10_000
    private static let timeoutCheckIntervalMs = 100

    private let loop: EventLoop
    private var slotsMax = 1
    private var runningLogins: [Login] = []
    private var waitingLogins: [Login] = []
    private var timer: TimerID?

    init(_ loop: EventLoop) { self.loop = loop }

    /// Queues a login, and calls `begin` when a slot is free. The caller must then call `releaseSlot`. `evict` must
    /// disconnect the client.
    func enqueue(
        _ relay: any LoginRelay,
        slotsMax: Int,
        begin: @escaping () -> Void,
        evict: @escaping (_ hasBegun: Bool) -> Void
    ) {
        self.slotsMax = max(1, slotsMax)
        if waitingLogins.count == Self.waitingLoginsMax { waitingLogins.removeFirst().evict(false) }
        waitingLogins.append(Login(relay: relay, begin: begin, evict: evict))
        startWaitingLogins()
    }

    func releaseSlot(_ relay: any LoginRelay) {
        runningLogins.removeAll { $0.relay === relay }
        // Deferred, because logins that fail immediately would recurse.
        if !waitingLogins.isEmpty { loop.after(milliseconds: 0) { self.startWaitingLogins() } }
    }

    private func startWaitingLogins() {
        // The newest login goes first, because under overload the oldest clients have already given up.
        while runningLogins.count < slotsMax, let next = waitingLogins.popLast() {
            runningLogins.append(next)
            next.begin()
        }
        if !waitingLogins.isEmpty, timer == nil {
            timer = loop.after(milliseconds: Self.timeoutCheckIntervalMs) { self.evictTimedOutLogins() }
        }
    }

    private func evictTimedOutLogins() {
        timer = nil
        let nowMs = EventLoop.nowMs()
        let late = waitingLogins.prefix { nowMs - $0.queuedAtMs > Self.queueTimeoutMs }
        waitingLogins.removeFirst(late.count)
        let silent = runningLogins.filter { login in
            guard let sentMs = login.relay.challengeSentMs else { return false }
            return nowMs - sentMs > Self.responseTimeoutMs
        }
        for login in late { login.evict(false) }
        for login in silent.prefix(waitingLogins.count) { login.evict(true) }
        startWaitingLogins()
    }
}
