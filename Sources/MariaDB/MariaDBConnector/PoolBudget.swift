import EventLoop
import Synchronization

/// What the pools of several loops take of one database's connections, in sum; who of them is next is for `PoolPlaces` to say.
///
/// A connection has a place from the moment it is being opened until it is closed, whether it is in use or idle.
package final class PoolBudget: Sendable {
    private struct State {
        var places: PoolPlaces
        /// Has a pool look again: there may be something for its callers, or others need one of its idle connections.
        var looks: [LoopCallback] = []
        /// Pools that were told so, and have not looked yet.
        var told: Set<Int> = []
        var waiting = 0
        var lanes = 0
        var besides = 0

        /// Whom to call for that, once the lock is open.
        mutating func tell(_ isMeant: (Int) -> Bool) -> [LoopCallback] {
            looks.indices.filter { isMeant($0) && told.insert($0).inserted }.map { looks[$0] }
        }

        /// Something has become free.
        mutating func tellLacking() -> [LoopCallback] {
            guard places.lacking > 0 else { return [] }
            let places = places
            return tell { places.lacks($0) }
        }
    }

    /// Connections whose statement nobody waits for any more may be so many beyond the pools': the database has room for them.
    package static let besidesMax = 32

    private let state: Mutex<State>

    package init(connectionsMax: Int) { state = Mutex(State(places: PoolPlaces(connectionsMax: connectionsMax))) }

    package var connectionsMax: Int {
        get { state.withLock(\.places.connectionsMax) }
        set {
            change {
                $0.places.connectionsMax = newValue
                return $0.tellLacking()
            }
        }
    }

    /// Connections that callers hold, or that are being opened for them.
    package var inUse: Int { state.withLock(\.places.busy) }
    package var idle: Int { state.withLock { $0.places.taken - $0.places.busy } }
    /// Callers that wait.
    package var waiting: Int { state.withLock(\.waiting) }

    private func change(_ body: (inout State) -> [LoopCallback]) { for look in state.withLock({ body(&$0) }) { look.call() } }

    // MARK: Pools

    func join(look: LoopCallback) -> Int {
        state.withLock { state in
            state.looks.append(look)
            return state.places.join()
        }
    }

    func wait(_ change: Int) { state.withLock { $0.waiting += change } }

    /// That pool looks now: whatever comes from here on it is told again.
    func looks(_ pool: Int) { state.withLock { _ = $0.told.remove(pool) } }

    // MARK: Places

    /// A place for one more connection; false: all are taken.
    func takePlace() -> Bool { state.withLock { $0.places.takePlace() } }

    var hasPlace: Bool { state.withLock { $0.places.taken < $0.places.connectionsMax } }

    func leavePlace() {
        change {
            $0.places.leavePlace()
            return $0.tellLacking()
        }
    }

    /// An idle connection is in the way of another pool's callers.
    func needsPlace(besides pool: Int) -> Bool { state.withLock { $0.places.needsPlace(besides: pool) } }

    /// Notes what a pool lacks for its callers. True where some of it can be had by now.
    func note(_ wants: [PoolPlaces.Want], of pool: Int) -> Bool {
        let nowMs = EventLoop.nowMs()
        var isThere = false
        change { state in
            let hasPlace = state.places.taken < state.places.connectionsMax
            if hasPlace, wants.contains(where: state.places.isFree), state.places.first(before: pool, nowMs: nowMs) == nil {
                isThere = true
                return []
            }
            state.places.note(wants, of: pool, nowMs: nowMs)
            // An idle connection is in the way, or this pool was in the way of others.
            if state.places.needsPlace(besides: nil) { return state.tell { $0 != pool } }
            let places = state.places
            return hasPlace ? state.tell { $0 != pool && places.isNext($0, nowMs: nowMs) } : []
        }
        return isThere
    }

    // MARK: Shares

    var free: Int { state.withLock { $0.places.connectionsMax - $0.places.busy } }

    func isFree(_ want: PoolPlaces.Want) -> Bool { state.withLock { $0.places.isFree(want) } }

    /// Whether a pool may have one more connection for that. Where another goes first, that one is told.
    func mayTake(_ want: PoolPlaces.Want, _ pool: Int) -> Bool {
        var may = false
        change { state in
            guard state.places.isFree(want) else { return [] }
            guard state.places.lacking > 0, let first = state.places.first(before: pool, nowMs: EventLoop.nowMs()) else {
                may = true
                return []
            }
            return state.tell { $0 == first }
        }
        return may
    }

    /// A pool's callers hold one more connection of an account, or one less.
    func use(_ pool: Int, _ account: DatabaseAccount, _ change: Int) {
        let nowMs = EventLoop.nowMs()
        self.change {
            $0.places.use(pool, account, change, nowMs: nowMs)
            return change < 0 ? $0.tellLacking() : []
        }
    }

    func share(of account: DatabaseAccount) -> Int { state.withLock { $0.places.shares[account] } }

    // MARK: Lanes

    /// Lanes take no more than a quarter of the places.
    var hasRoomForLane: Bool { state.withLock { $0.lanes < $0.places.connectionsMax / 4 } }
    package var lanes: Int { state.withLock(\.lanes) }
    func lane(_ change: Int) { state.withLock { $0.lanes += change } }

    // MARK: Beside the pools

    /// A place among those beyond the pools'; false: all are taken.
    package func enterBesides() -> Bool {
        state.withLock { state in
            guard state.besides < Self.besidesMax else { return false }
            state.besides += 1
            return true
        }
    }

    package func leaveBesides() { state.withLock { $0.besides -= 1 } }
}

/// How often accounts' rights changed: connections that were opened before serve nobody any more, on any loop.
package final class RightsAge: Sendable {
    private let age = Atomic<UInt64>(0)

    package init() {}

    package var value: UInt64 { age.load(ordering: .acquiring) }
    package func changed() { age.wrappingAdd(1, ordering: .releasing) }
}
