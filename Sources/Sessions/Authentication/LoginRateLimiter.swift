import EventLoop
import NodeCore

/// Lets wrong passwords cost time, by the address that they come from, however many connections that has.
///
/// Each login costs its address some time, which it gets back when its password is right; an address may be a little ahead of that, and then its logins
/// wait. So who guesses is slowed down, and who has many clients is not. A connection's first login goes before those of connections that failed before.
struct LoginRateLimiter {
    static let costMs = 100
    static let aheadMs = 1000
    /// An address that guessed no more for so long is as any other.
    static let rememberedMs = 60_000
    static let hostsMax = 10_000
    /// So many wrong passwords are more than people mistype.
    static let failuresMin = 10

    private struct AddressState {
        /// By then all that it tried is paid for.
        var paidMs: Int
        var wrong = 0
        var lastWrongMs = Int.min / 2
        /// Who waits: for a connection's first login, and after others.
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

    /// Somebody wants to log in; gives the logins that may go on now.
    mutating func came(_ login: UInt64, from host: PeerHost, hasFailed: Bool, nowMs: Int) -> [UInt64] {
        if visitors[host] == nil, visitors.count >= Self.hostsMax { makeRoom(nowMs) }
        var visitor = visitors[host] ?? AddressState(paidMs: nowMs)
        if hasFailed { visitor.again.append(login) } else { visitor.first.append(login) }
        return go(on: host, visitor, nowMs)
    }

    /// Time has passed; gives the logins that may go on now.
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

    /// A login that went on is over; gives how many wrong passwords came from there lately.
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

    /// Who waited is gone.
    mutating func left(_ login: UInt64, from host: PeerHost) {
        visitors[host]?.first.removeAll { $0 == login }
        visitors[host]?.again.removeAll { $0 == login }
        if !(visitors[host]?.isWaiting ?? false) { waitingHosts.remove(host) }
    }

    private mutating func makeRoom(_ nowMs: Int) {
        visitors = visitors.filter { !$0.value.isIdle(nowMs) }
        guard visitors.count >= Self.hostsMax else { return }
        // Those whose last wrong password is the oldest.
        let rest = visitors.filter { !$0.value.isWaiting }.sorted { $0.value.lastWrongMs < $1.value.lastWrongMs }
        for visitor in rest.prefix(Self.hostsMax / 10) { visitors[visitor.key] = nil }
    }

    /// Who guesses, the most first.
    func suspects(nowMs: Int) -> [(host: PeerHost, wrong: Int)] {
        visitors.filter { $0.value.wrong >= Self.failuresMin && $0.value.lastWrongMs >= nowMs - Self.rememberedMs }
            .map { (host: $0.key, wrong: $0.value.wrong) }.sorted { $0.wrong > $1.wrong }
    }
}
