import EventLoop
import MariaDBConnector

/// Parks the sessions of one loop while others wait at the pool's limit. The session that has been idle longest goes
/// first.
final class ConnectionReclaimer {
    private static let pollMs: Int = 2
    /// Parking costs several statements, so a session keeps a connection for this long, unless very many wait.
    private static let turnMsMax: Int = 10
    /// The time in which every waiting session should get its turn.
    private static let roundMs: Int = 500
    /// A connection cannot move to another loop, whose waiters therefore first get those of its own sessions, or of
    /// long idle ones.
    private static let otherLoopWaitMs: Int = 20
    private static let longIdleMs: Int = 100
    /// A session loses its warnings only if no other has been parked for this long.
    private static let lossWaitMs: Int = 50

    private let environment: SessionEnvironment
    private let session: (UInt64) -> ConnectionUpkeep?
    private var timer: TimerID?
    private var parkingSessions: Set<UInt64> = []
    private var shortageBeganMs: Int?
    private var lastProgressMs: Int = 0

    init(_ environment: SessionEnvironment, session: @escaping (UInt64) -> ConnectionUpkeep?) {
        self.environment = environment
        self.session = session
    }

    private var pool: ConnectionPool { environment.pool }

    /// The number of waiters for which no connection is on its way. A waiting login counts as one.
    private var wantedCount: Int {
        pool.hasSlotShortage ? max(1, pool.budget.waiterCount) - parkingSessions.count - pool.resettingCount : 0
    }

    /// The work is deferred, because the pool calls this in the middle of changing its own state.
    func shortageBegan() { if timer == nil { schedule(afterMs: 0) } }

    private func schedule(afterMs: Int) {
        timer = environment.loop.after(milliseconds: afterMs) { [self] in reclaim() }
    }

    private func reclaim() {
        parkingSessions.formIntersection(environment.connectionOwners)
        guard pool.hasSlotShortage else { return shortageEnded() }
        let nowMs: Int = EventLoop.nowMs()
        if shortageBeganMs == nil {
            shortageBeganMs = nowMs
            lastProgressMs = nowMs
        }
        let count: Int = wantedCount
        let chosen: ArraySlice<UInt64> = count > 0 ? candidates(nowMs: nowMs).prefix(count) : []
        for number in chosen { park(number) }
        // A busy session is between two requests only for a moment.
        environment.onConnectionUnused = chosen.count < count ? { [self] in offer($0) } : nil
        schedule(afterMs: Self.pollMs)
    }

    private func shortageEnded() {
        timer = nil
        shortageBeganMs = nil
        environment.onConnectionUnused = nil
    }

    private func candidates(nowMs: Int) -> [UInt64] {
        let turnMs: Int = turnMs
        let found: [(cost: SessionParking.Cost, activeAtMs: Int, number: UInt64)] = environment.connectionOwners
            .compactMap { number in
                guard let session = session(number), let cost = cost(of: session, turnMs: turnMs, nowMs: nowMs) else {
                    return nil
                }
                return (cost, session.lastActiveAtMs, number)
            }
        return found.sorted(by: <).map(\.number)
    }

    private var turnMs: Int {
        min(Self.turnMsMax, Self.roundMs * pool.limits.connectionsMax / max(1, pool.budget.waiterCount))
    }

    /// Returns nil unless the session may be parked now.
    private func cost(of session: ConnectionUpkeep, turnMs: Int, nowMs: Int) -> SessionParking.Cost? {
        let idleMs: Int = nowMs - session.lastActiveAtMs
        let shortageMs: Int = nowMs - (shortageBeganMs ?? nowMs)
        let isWanted: Bool = pool.hasBlockedWaiters || idleMs >= Self.longIdleMs || shortageMs >= Self.otherLoopWaitMs
        guard isWanted, let cost = session.parkingCost(ifOwnerSinceMs: nowMs - turnMs) else { return nil }
        return cost == .none || nowMs - lastProgressMs >= Self.lossWaitMs ? cost : nil
    }

    private func offer(_ number: UInt64) {
        guard wantedCount > 0, let session = session(number),
            cost(of: session, turnMs: turnMs, nowMs: EventLoop.nowMs()) != nil
        else { return }
        park(number)
    }

    private func park(_ number: UInt64) {
        guard let session = session(number) else { return }
        if session.parkingCost(ifOwnerSinceMs: .max) == SessionParking.Cost.none { lastProgressMs = EventLoop.nowMs() }
        parkingSessions.insert(number)
        session.park { [self] in
            parkingSessions.remove(number)
            if !environment.connectionOwners.contains(number) { environment.meter.addParkedSession() }
        }
    }
}
