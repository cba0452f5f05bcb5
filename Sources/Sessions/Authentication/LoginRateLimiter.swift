import EventLoop

/// Rate-limits wrong passwords by client address, however many connections the address has.
///
/// Each login adds `costPerLoginMs` to its address's debt, which passing time pays off. A correct password is refunded,
/// so a host with many valid clients is not slowed down. Logins wait while the debt is at `debtMaxMs`. A connection's
/// first login has priority over retries.
struct LoginRateLimiter {
    static let costPerLoginMs = 100
    static let debtMaxMs = 1000
    /// An address's wrong passwords are forgotten after this long without another.
    static let failureRetentionMs = 60_000
    static let hostsMax = 10_000
    /// This many wrong passwords count as guessing rather than mistyping.
    static let guessingThreshold = 10

    private struct AddressState {
        /// The time at which the address's debt falls to zero.
        var debtPaidAtMs: Int
        var wrongPasswordCount = 0
        var lastWrongPasswordMs = Int.min / 2
        var waitingFirstAttempts: [UInt64] = []
        var waitingRetries: [UInt64] = []

        var hasWaitingLogins: Bool { !waitingFirstAttempts.isEmpty || !waitingRetries.isEmpty }

        func isIdle(_ nowMs: Int) -> Bool {
            !hasWaitingLogins && debtPaidAtMs <= nowMs
                && (wrongPasswordCount == 0 || lastWrongPasswordMs < nowMs - failureRetentionMs)
        }

        mutating func admitLogins(_ nowMs: Int) -> [UInt64] {
            var going: [UInt64] = []
            while hasWaitingLogins, max(debtPaidAtMs, nowMs) + costPerLoginMs <= nowMs + debtMaxMs {
                debtPaidAtMs = max(debtPaidAtMs, nowMs) + costPerLoginMs
                going.append(
                    waitingFirstAttempts.isEmpty ? waitingRetries.removeFirst() : waitingFirstAttempts.removeFirst()
                )
            }
            return going
        }
    }

    private var addressStates: [PeerHost: AddressState] = [:]
    private var waitingHosts: Set<PeerHost> = []

    var hasWaitingLogins: Bool { !waitingHosts.isEmpty }

    /// Queues a login. Returns the logins that may proceed now.
    mutating func enqueue(_ login: UInt64, from host: PeerHost, hasFailed: Bool, nowMs: Int) -> [UInt64] {
        if addressStates[host] == nil, addressStates.count >= Self.hostsMax { evictAddresses(nowMs) }
        var visitor = addressStates[host] ?? AddressState(debtPaidAtMs: nowMs)
        if hasFailed { visitor.waitingRetries.append(login) } else { visitor.waitingFirstAttempts.append(login) }
        return admitLogins(on: host, visitor, nowMs)
    }

    /// Dequeues and returns the waiting logins that may proceed now.
    mutating func admitWaitingLogins(nowMs: Int) -> [UInt64] {
        var going: [UInt64] = []
        for host in waitingHosts {
            if let visitor = addressStates[host] { going += admitLogins(on: host, visitor, nowMs) }
        }
        return going
    }

    private mutating func admitLogins(on host: PeerHost, _ visitor: AddressState, _ nowMs: Int) -> [UInt64] {
        var visitor = visitor
        let going = visitor.admitLogins(nowMs)
        if visitor.hasWaitingLogins { waitingHosts.insert(host) } else { waitingHosts.remove(host) }
        addressStates[host] = visitor.isIdle(nowMs) ? nil : visitor
        return going
    }

    /// Records the result of an admitted login. Returns the number of recent wrong passwords from the address.
    mutating func recordResult(from host: PeerHost, isWrong: Bool, nowMs: Int) -> Int {
        var visitor = addressStates[host] ?? AddressState(debtPaidAtMs: nowMs)
        if isWrong {
            visitor.wrongPasswordCount =
                visitor.lastWrongPasswordMs < nowMs - Self.failureRetentionMs ? 1 : visitor.wrongPasswordCount + 1
            visitor.lastWrongPasswordMs = nowMs
        } else {
            visitor.debtPaidAtMs -= Self.costPerLoginMs
        }
        addressStates[host] = visitor.isIdle(nowMs) ? nil : visitor
        return visitor.wrongPasswordCount
    }

    mutating func cancelWaitingLogin(_ login: UInt64, from host: PeerHost) {
        addressStates[host]?.waitingFirstAttempts.removeAll { $0 == login }
        addressStates[host]?.waitingRetries.removeAll { $0 == login }
        if !(addressStates[host]?.hasWaitingLogins ?? false) { waitingHosts.remove(host) }
    }

    private mutating func evictAddresses(_ nowMs: Int) {
        addressStates = addressStates.filter { !$0.value.isIdle(nowMs) }
        guard addressStates.count >= Self.hostsMax else { return }
        // Evict the addresses whose last wrong password is oldest.
        let rest = addressStates.filter { !$0.value.hasWaitingLogins }.sorted {
            $0.value.lastWrongPasswordMs < $1.value.lastWrongPasswordMs
        }
        for visitor in rest.prefix(Self.hostsMax / 10) { addressStates[visitor.key] = nil }
    }

    /// Returns the addresses that are guessing passwords, sorted by most failures first.
    func guessingAddresses(nowMs: Int) -> [(host: PeerHost, wrong: Int)] {
        addressStates.filter {
            $0.value.wrongPasswordCount >= Self.guessingThreshold
                && $0.value.lastWrongPasswordMs >= nowMs - Self.failureRetentionMs
        }
        .map { (host: $0.key, wrong: $0.value.wrongPasswordCount) }.sorted { $0.wrong > $1.wrong }
    }
}
