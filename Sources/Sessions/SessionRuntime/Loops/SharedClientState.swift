package import Authentication
package import EventLoop
package import LocalDatabase
package import MariaDBConnector
import NodeCore
import Synchronization
package import TLS

/// The state that all client loops share. It is small and thread-safe.
package final class SharedClientState: Sendable {
    package let applied: AppliedPosition
    package let outcomes: OutcomeRegistry
    package let pool: PoolBudget
    package let rights = PrivilegeGeneration()
    package let views = SessionViewFlag()
    package let output: OutputBudget
    package let encryption: Encryption
    package let replicas = StockReplicas()
    package let slots: ClientSlots
    /// The total size in bytes of clients' incomplete, queued and running requests.
    private let requests = Atomic<Int>(0)

    private let shortages = Mutex(ResourceShortages())

    private let metDamage = Atomic<Bool>(false)
    /// The number of connections that sessions retain only for the diagnostics of their last statement.
    private let retained = Atomic<Int>(0)
    /// - Parameter loops: the number of loops that serve clients.
    package init(
        _ applied: AppliedPosition, _ encryption: Encryption = Encryption(nil, isRequired: false), connectionsMax: Int, outputBytes: Int,
        loops: Int = 1
    ) {
        self.encryption = encryption
        slots = ClientSlots(loops: loops)
        self.applied = applied
        outcomes = OutcomeRegistry(applied)
        pool = PoolBudget(connectionsMax: connectionsMax)
        output = OutputBudget(bytesMax: outputBytes)
    }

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
    package func consumeTableDamage() -> Bool { metDamage.exchange(false, ordering: .relaxed) }

    // MARK: Shortages

    /// Records a shortage. Returns true if there was no recent one of this kind.
    func reportShortage(of kind: ResourceShortages.Kind) -> Bool { shortages.withLock { $0.met(kind, nowMs: EventLoop.nowMs()) } }

    /// Describes the recent shortages in complete sentences. Nil if there were none.
    package var shortageMessage: String? {
        let met = shortages.withLock { shortages in ResourceShortages.Kind.allCases.filter { shortages.isMet($0, EventLoop.nowMs()) } }
        return met.isEmpty ? nil : met.map(\.sentence).joined(separator: " ")
    }
}
