package import EventLoop
import MariaDBConnector
import Synchronization

/// Counts the connected clients of all event loops. Clients that have not logged in are evicted when connection slots
/// run out.
package final class ClientSlots: Sendable {
    /// A client that has not logged in.
    package struct AnonymousClient: Sendable {
        let clientNumber: UInt64
        let host: PeerHost
        private let evictions: LoopMailbox<Eviction>

        package init(session: UInt64, host: PeerHost, evictions: LoopMailbox<Eviction>) {
            self.clientNumber = session
            self.host = host
            self.evictions = evictions
        }

        package func evictForNewClient() { evictions.send(.forNewClient(clientNumber)) }
        func evictForHostLimit() { evictions.send(.forHostLimit(clientNumber)) }
    }

    /// A request to disconnect the client with this number.
    package enum Eviction: Sendable {
        /// A new client needs its slot.
        case forNewClient(UInt64)
        /// Its address has too many connections that have not logged in.
        case forHostLimit(UInt64)
    }

    private struct State {
        var usedSlotCount = 0
        /// The oldest comes first.
        var anonymousClients: [AnonymousClient] = []
        var anonymousCountByHost: [PeerHost: Int] = [:]
        /// The sessions of the accounts that have a limit.
        var sessionCountByAccount: [String: Int] = [:]

        mutating func add(_ client: AnonymousClient) {
            anonymousClients.append(client)
            anonymousCountByHost[client.host, default: 0] += 1
        }

        mutating func removeFirst(where matches: (AnonymousClient) -> Bool) -> AnonymousClient? {
            guard let index = anonymousClients.firstIndex(where: matches) else { return nil }
            let client = anonymousClients.remove(at: index)
            let remaining = (anonymousCountByHost[client.host] ?? 1) - 1
            anonymousCountByHost[client.host] = remaining > 0 ? remaining : nil
            return client
        }
    }

    private static let unidentifiedTotalMax = 64
    /// After a wrong password, even cached logins go through the rate limiter for this long.
    private static let wrongPasswordCooldownMs = 60_000

    /// The number of loops that serve clients.
    package let loopCount: Int
    private let state = Mutex(State())
    private let lastClientNumber = Atomic<UInt64>(0)
    private let handoffCount = Atomic<Int>(0)
    private let lastWrongPasswordMs = Atomic<Int>(Int.min / 2)

    package init(loops: Int) { self.loopCount = loops }

    package var clientCount: Int { state.withLock(\.usedSlotCount) }

    package func nextClientNumber() -> UInt64 { lastClientNumber.wrappingAdd(1, ordering: .relaxed).newValue }

    /// Takes a slot. If the client's address then has more than `anonymousPerHostMax` anonymous connections, the oldest
    /// is evicted.
    package func acquireSlot(_ anonymous: AnonymousClient?, anonymousPerHostMax: Int) {
        let evicted = state.withLock { state -> AnonymousClient? in
            state.usedSlotCount += 1
            guard let anonymous else { return nil }
            state.add(anonymous)
            // All clients of a Unix socket have the same, unknown address.
            guard anonymous.host.hasIPAddress,
                state.anonymousCountByHost[anonymous.host, default: 0] > anonymousPerHostMax
            else { return nil }
            return state.removeFirst { $0.host == anonymous.host }
        }
        evicted?.evictForHostLimit()
    }

    /// Puts a client back on the list of eviction candidates, after it was chosen for eviction but stayed connected.
    package func cancelEviction(_ anonymous: AnonymousClient) { state.withLock { $0.add(anonymous) } }

    package func releaseSlot(_ session: UInt64) {
        state.withLock { state in
            state.usedSlotCount -= 1
            _ = state.removeFirst { $0.clientNumber == session }
        }
    }

    func recordLogin(_ session: UInt64) {
        state.withLock { state in _ = state.removeFirst { $0.clientNumber == session } }
    }

    /// Returns false if the account has no room for another session.
    func beginSession(within limit: ConnectionLimit) -> Bool {
        state.withLock { state in
            guard state.sessionCountByAccount[limit.account, default: 0] < limit.sessionsMax else { return false }
            state.sessionCountByAccount[limit.account, default: 0] += 1
            return true
        }
    }

    func endSession(of account: String) {
        state.withLock {
            $0.sessionCountByAccount[account] = $0.sessionCountByAccount[account].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
    }

    /// Removes and returns the client that has been anonymous for longest.
    package func takeOldestAnonymous() -> AnonymousClient? { state.withLock { $0.removeFirst { _ in true } } }

    // MARK: Connections without a slot

    /// How many connections without a slot each loop may hold while it waits for their first line, which shows whether
    /// they come from nodes.
    package var unidentifiedPerLoopMax: Int {
        max(1, min(Self.unidentifiedTotalMax, DescriptorReserve.reservedCount / 2) / loopCount)
    }

    /// Counts an accepted connection until its event loop picks it up. Returns false if too many are pending and the
    /// descriptor is reserved.
    package func beginHandoff(_ descriptor: Int32) -> Bool {
        guard
            handoffCount.load(ordering: .relaxed) < Self.unidentifiedTotalMax
                || !DescriptorReserve.isReserved(descriptor)
        else { return false }
        handoffCount.wrappingAdd(1, ordering: .relaxed)
        return true
    }

    package func endHandoff() { handoffCount.wrappingSubtract(1, ordering: .relaxed) }

    // MARK: Password guessing

    func recordWrongPassword() { lastWrongPasswordMs.store(EventLoop.nowMs(), ordering: .relaxed) }

    /// Whether a cached login may skip the rate limiter, which it may if no client has sent a wrong password recently.
    var maySkipRateLimiter: Bool {
        EventLoop.nowMs() - lastWrongPasswordMs.load(ordering: .relaxed) > Self.wrongPasswordCooldownMs
    }
}
