package import EventLoop
package import MariaDBConnector
package import NodeCore
import Synchronization
package import TLS
import TextProtocol

/// What the loops that serve clients have in common. All of it is small, and may be used by any of them at any time.
package final class ClientsInCommon: Sendable {
    package let applied: AppliedPosition
    package let outcomes: Outcomes
    package let pool: PoolBudget
    package let rights = RightsAge()
    package let views = ViewMarks()
    package let output: OutputBudget
    package let encryption: Encryption
    let replicas = Replicas()
    /// Of clients' requests that are not whole, wait, or run; in bytes.
    private let requests = Atomic<Int>(0)
    /// When somebody tried a wrong password, by the loops' clock.
    private let guessedMs = Atomic<Int>(Int.min / 2)
    private let shortages = Mutex(Shortages())
    private let lastSession = Atomic<UInt64>(0)
    private let metDamage = Atomic<Bool>(false)
    /// Connections that sessions retain only for the diagnostics of their last statement.
    private let retained = Atomic<Int>(0)
    let loops: Int
    private let arriving = Atomic<Int>(0)
    private let places = Mutex(Places())

    private struct Places {
        var taken = 0
        /// Clients that have not logged in, the oldest first.
        var strangers: [Stranger] = []
        var strangersOfHost: [PeerHost: Int] = [:]

        /// Gives how many there are of its address.
        mutating func add(_ stranger: Stranger) -> Int {
            strangers.append(stranger)
            strangersOfHost[stranger.host, default: 0] += 1
            return strangersOfHost[stranger.host] ?? 0
        }

        mutating func drop(_ session: UInt64) { if let index = strangers.firstIndex(where: { $0.session == session }) { _ = remove(index) } }

        mutating func remove(_ index: Int) -> Stranger {
            let stranger = strangers.remove(at: index)
            let left = (strangersOfHost[stranger.host] ?? 1) - 1
            strangersOfHost[stranger.host] = left > 0 ? left : nil
            return stranger
        }
    }

    struct Stranger: Sendable {
        let session: UInt64
        let host: PeerHost
        /// For whoever comes; where it has logged in meanwhile, another one is.
        let giveUp: LoopCallback
        /// Its address has too many of them.
        let leave: LoopCallback
    }

    /// - Parameter loops: those that serve clients.
    package init(
        _ applied: AppliedPosition, _ encryption: Encryption = Encryption(nil, isRequired: false), connectionsMax: Int, outputBytes: Int,
        loops: Int = 1
    ) {
        self.encryption = encryption
        self.loops = loops
        self.applied = applied
        outcomes = Outcomes(applied)
        pool = PoolBudget(connectionsMax: connectionsMax)
        output = OutputBudget(bytesMax: outputBytes)
    }

    // MARK: Clients

    private static let quietMs = 60_000

    package func noteGuess() { guessedMs.store(EventLoop.nowMs(), ordering: .relaxed) }
    /// Nobody has guessed passwords lately: who is known need not wait for its turn.
    var isQuiet: Bool { EventLoop.nowMs() - guessedMs.load(ordering: .relaxed) > Self.quietMs }

    /// How many are connected.
    package var clients: Int { places.withLock(\.taken) }

    func nextSession() -> UInt64 { lastSession.wrappingAdd(1, ordering: .relaxed).newValue }

    /// - Parameter most: so many of one address may wait to log in, before the oldest of them goes.
    func enter(_ stranger: Stranger?, ofHost most: Int) {
        let spare = places.withLock { places -> Stranger? in
            places.taken += 1
            guard let stranger else { return nil }
            let count = places.add(stranger)
            // By local sockets everybody comes from one place.
            return count > most && stranger.host.isKnown ? places.strangers.firstIndex { $0.host == stranger.host }.map { places.remove($0) } : nil
        }
        spare?.leave.call()
    }

    /// It was to go, and stays.
    func keep(_ stranger: Stranger) { places.withLock { _ = $0.add(stranger) } }

    func leave(_ session: UInt64) {
        places.withLock {
            $0.taken -= 1
            $0.drop(session)
        }
    }

    func loggedIn(_ session: UInt64) { places.withLock { $0.drop(session) } }

    /// Who has not logged in for longest, where somebody has not. Nobody is given twice.
    func nextStranger() -> Stranger? { places.withLock { $0.strangers.isEmpty ? nil : $0.remove(0) } }

    // MARK: Newcomers

    /// Connections without a client's place that a loop may keep until they have shown who they are.
    package var newcomersMax: Int { max(1, min(Self.allNewcomersMax, DescriptorReserve.size / 2) / loops) }
    private static let allNewcomersMax = 64

    /// A connection is on its way to a loop. False where it must not be: the loops take none just now, and it has one of the descriptors that the node needs itself.
    package func arrives(_ descriptor: Int32) -> Bool {
        guard arriving.load(ordering: .relaxed) < Self.allNewcomersMax || !DescriptorReserve.has(descriptor) else { return false }
        arriving.wrappingAdd(1, ordering: .relaxed)
        return true
    }

    package func arrived() { arriving.wrappingSubtract(1, ordering: .relaxed) }

    // MARK: Memory

    var requestBytes: Int { requests.load(ordering: .relaxed) }
    func count(requestBytes change: Int) { if change != 0 { requests.wrappingAdd(change, ordering: .relaxed) } }

    // MARK: Connections

    func count(retainedConnections change: Int) { if change != 0 { retained.wrappingAdd(change, ordering: .relaxed) } }

    /// The pool as operators see it. A retained connection counts as idle, because any session that lacks one can have it.
    package var poolUsage: (inUse: Int, idle: Int, waiting: Int) {
        let (inUse, retained) = (pool.inUse, retained.load(ordering: .relaxed))
        return (max(0, inUse - retained), pool.idle + min(inUse, retained), pool.waiting)
    }

    // MARK: Damaged tables

    /// Called with each error of a client's statement on this node's database.
    func noteError(_ error: DatabaseError) { if error.isTableDamage { metDamage.store(true, ordering: .relaxed) } }

    /// Whether a statement has failed on a damaged table since the last call.
    package func takeTableDamage() -> Bool { metDamage.exchange(false, ordering: .relaxed) }

    // MARK: Shortages

    /// True where that is news.
    func ranOut(of kind: Shortages.Kind) -> Bool { shortages.withLock { $0.met(kind, nowMs: EventLoop.nowMs()) } }

    /// Whole sentences; nil: nobody was turned away lately.
    package var shortageWords: String? {
        let met = shortages.withLock { shortages in Shortages.Kind.allCases.filter { shortages.isMet($0, EventLoop.nowMs()) } }
        return met.isEmpty ? nil : met.map(\.sentence).joined(separator: " ")
    }
}

/// Whether there is a view that reads what is each session's own: see `SessionViews`.
package final class ViewMarks: Sendable {
    private struct State {
        /// Looks that were asked for and are not answered: there may be one since.
        var asked = 1
        var look: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())
    /// The same at a glance, for every statement.
    private let may = Atomic(true)

    package init() {}

    var mayExist: Bool { may.load(ordering: .acquiring) }

    /// Somebody has to know about now.
    func ask() {
        let look = state.withLock { state in
            state.asked += 1
            may.store(true, ordering: .releasing)
            return state.look
        }
        look?()
    }

    func listen(_ look: @escaping @Sendable () -> Void) { state.withLock { $0.look = look } }

    /// How many looks are asked for.
    var asked: Int { state.withLock(\.asked) }

    /// So many are answered by that.
    func found(_ exist: Bool, answering answered: Int) -> Bool {
        state.withLock { state in
            state.asked -= min(answered, state.asked)
            may.store(exist || state.asked > 0, ordering: .releasing)
            return state.asked > 0
        }
    }

    /// The server was started: nothing is known.
    func forget() {
        state.withLock { state in
            state.asked = 1
            may.store(true, ordering: .releasing)
        }
    }
}
