import EventLoop
import NodeCore

/// Rate-limits wrong passwords by client address, however many connections the address has.
///
/// Each login adds `costPerLoginMs` to its address's debt, which passing time pays off. A correct password is refunded, so a host with many valid
/// clients is not slowed down. Logins wait while the debt is at `debtMaxMs`. A connection's first login has priority over retries.
struct LoginRateLimiter {
    static let costMs = 100
    static let aheadMs = 1000
    /// An address's wrong passwords are forgotten after this long without another.
    static let rememberedMs = 60_000
    static let hostsMax = 10_000
    /// This many wrong passwords count as guessing rather than mistyping.
    static let failuresMin = 10

    private struct AddressState {
        /// The time at which the address's debt falls to zero.
        var paidMs: Int
        var wrong = 0
        var lastWrongMs = Int.min / 2
        var first: [UInt64] = []
        var again: [UInt64] = []

        var isWaiting: Bool { !first.isEmpty || !again.isEmpty }

        func isIdle(_ nowMs: Int) -> Bool { !isWaiting && paidMs <= nowMs && (wrong == 0 || lastWrongMs < nowMs - rememberedMs) }

        mutating func next(_ nowMs: Int) -> [UInt64] {
            var going: [UInt64] = []
            while isWaiting, max(paidMs, nowMs) + costMs <= nowMs + aheadMs {
                paidMs = max(paidMs, nowMs) + costMs
                going.append(first.isEmpty ? again.removeFirst() : first.removeFirst())
            }
            return going
        }
    }

    private var visitors: [PeerHost: AddressState] = [:]
    private var waitingHosts: Set<PeerHost> = []

    var isWaiting: Bool { !waitingHosts.isEmpty }

    /// Queues a login. Returns the logins that may proceed now.
    mutating func came(_ login: UInt64, from host: PeerHost, hasFailed: Bool, nowMs: Int) -> [UInt64] {
        if visitors[host] == nil, visitors.count >= Self.hostsMax { makeRoom(nowMs) }
        var visitor = visitors[host] ?? AddressState(paidMs: nowMs)
        if hasFailed { visitor.again.append(login) } else { visitor.first.append(login) }
        return go(on: host, visitor, nowMs)
    }

    /// Dequeues and returns the waiting logins that may proceed now.
    mutating func ticked(nowMs: Int) -> [UInt64] {
        var going: [UInt64] = []
        for host in waitingHosts { if let visitor = visitors[host] { going += go(on: host, visitor, nowMs) } }
        return going
    }

    private mutating func go(on host: PeerHost, _ visitor: AddressState, _ nowMs: Int) -> [UInt64] {
        var visitor = visitor
        let going = visitor.next(nowMs)
        if visitor.isWaiting { waitingHosts.insert(host) } else { waitingHosts.remove(host) }
        visitors[host] = visitor.isIdle(nowMs) ? nil : visitor
        return going
    }

    /// Records the result of an admitted login. Returns the number of recent wrong passwords from the address.
    mutating func ended(from host: PeerHost, isWrong: Bool, nowMs: Int) -> Int {
        var visitor = visitors[host] ?? AddressState(paidMs: nowMs)
        if isWrong {
            visitor.wrong = visitor.lastWrongMs < nowMs - Self.rememberedMs ? 1 : visitor.wrong + 1
            visitor.lastWrongMs = nowMs
        } else {
            visitor.paidMs -= Self.costMs
        }
        visitors[host] = visitor.isIdle(nowMs) ? nil : visitor
        return visitor.wrong
    }

    mutating func left(_ login: UInt64, from host: PeerHost) {
        visitors[host]?.first.removeAll { $0 == login }
        visitors[host]?.again.removeAll { $0 == login }
        if !(visitors[host]?.isWaiting ?? false) { waitingHosts.remove(host) }
    }

    private mutating func makeRoom(_ nowMs: Int) {
        visitors = visitors.filter { !$0.value.isIdle(nowMs) }
        guard visitors.count >= Self.hostsMax else { return }
        // Evict the addresses whose last wrong password is oldest.
        let rest = visitors.filter { !$0.value.isWaiting }.sorted { $0.value.lastWrongMs < $1.value.lastWrongMs }
        for visitor in rest.prefix(Self.hostsMax / 10) { visitors[visitor.key] = nil }
    }

    /// Returns the addresses that are guessing passwords, sorted by most failures first.
    func suspects(nowMs: Int) -> [(host: PeerHost, wrong: Int)] {
        visitors.filter { $0.value.wrong >= Self.failuresMin && $0.value.lastWrongMs >= nowMs - Self.rememberedMs }
            .map { (host: $0.key, wrong: $0.value.wrong) }.sorted { $0.wrong > $1.wrong }
    }
}
