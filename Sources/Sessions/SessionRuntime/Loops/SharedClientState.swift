package import Authentication
package import EventLoop
package import LocalDatabase
package import MariaDBConnector
package import NodeCore
import Synchronization
package import TLS

/// The state that all client loops share. It is small and thread-safe.
package final class SharedClientState: Sendable {
    let ddlOrder: DDLOrder = DDLOrder()
    package let appliedPosition: AppliedPosition
    package let outcomes: OutcomeRegistry
    package let poolBudget: PoolBudget
    let privilegedPoolBudget: PoolBudget = PoolBudget(connectionsMax: 32)
    package let privilegeGeneration = PrivilegeGeneration()
    let schema: SharedSchema
    package let definitionsClock: DefinitionsClock
    package let preparedAnswers: PreparedAnswers = PreparedAnswers()
    package let outputBudget: OutputBudget
    package let encryption: Encryption
    package let replicas = StockReplicas()
    let sessions = SessionDirectory()
    let gracePeriod: SharedGracePeriod
    let sequences: SequenceWatch
    let writeGate: WriteGate
    let leaderLease: LeaderLease
    let pendingDDL: PendingDDL?
    let mayHaveTemporaryIndex: SharedFlag, hasRecentReaders: SharedFlag
    package let watchdog: LoopWatchdog = LoopWatchdog()
    private let admittedGateways: Mutex<[String: AdmittedGateway]> = Mutex([:])
    package let slots: ClientSlots
    /// The total size in bytes of clients' incomplete, queued and running requests.
    private let totalRequestBytes = Atomic<Int>(0)

    private let shortages = Mutex(ResourceShortages())
    private static let dialFailureMsMax: Int = 10_000
    private let lastDialFailure: Mutex<(reason: String, atMs: Int)?> = Mutex(nil)

    private let hasSeenTableDamage = Atomic<Bool>(false)
    /// The number of connections whose sessions are between statements, and have no state in them.
    private let retainedConnectionCount = Atomic<Int>(0)
    /// - Parameter loops: the number of loops that serve clients.
    package init(
        _ applied: AppliedPosition,
        _ encryption: Encryption = Encryption(nil, isRequired: false),
        connectionsMax: Int,
        outputBytes: Int,
        loops: Int = 1,
        writeGate: WriteGate = WriteGate(),
        leaderLease: LeaderLease = LeaderLease(),
        gracePeriod: SharedGracePeriod = SharedGracePeriod(),
        mayHaveTemporaryIndex: SharedFlag = SharedFlag(),
        hasRecentReaders: SharedFlag = SharedFlag(),
        pendingDDL: PendingDDL? = nil,
        schema: SharedSchema = SharedSchema()
    ) {
        self.schema = schema
        definitionsClock = DefinitionsClock(schema, privilegeGeneration)
        sequences = SequenceWatch(schema)
        self.pendingDDL = pendingDDL
        self.writeGate = writeGate
        self.leaderLease = leaderLease
        self.gracePeriod = gracePeriod
        self.mayHaveTemporaryIndex = mayHaveTemporaryIndex
        self.hasRecentReaders = hasRecentReaders
        self.encryption = encryption
        slots = ClientSlots(loops: loops)
        self.appliedPosition = applied
        outcomes = OutcomeRegistry(applied)
        poolBudget = PoolBudget(connectionsMax: connectionsMax)
        outputBudget = OutputBudget(bytesMax: outputBytes)
    }

    /// Creates the state of a gateway, which has no database.
    package convenience init(_ encryption: Encryption, outputBytes: Int, loops: Int) {
        self.init(AppliedPosition(), encryption, connectionsMax: 1, outputBytes: outputBytes, loops: loops)
    }

    // MARK: Gateways

    /// - Parameter gateway: nil if the master no longer accepts new sessions of the instance.
    package func setAdmission(_ gateway: AdmittedGateway?, of instance: String) {
        admittedGateways.withLock { $0[instance] = gateway }
    }

    func admission(of instance: String) -> AdmittedGateway? { admittedGateways.withLock { $0[instance] } }

    // MARK: Memory

    var requestBytes: Int { totalRequestBytes.load(ordering: .relaxed) }
    func adjustCount(requestBytes change: Int) {
        if change != 0 { totalRequestBytes.wrappingAdd(change, ordering: .relaxed) }
    }

    // MARK: Connections

    func adjustCount(retainedConnections change: Int) {
        if change != 0 { retainedConnectionCount.wrappingAdd(change, ordering: .relaxed) }
    }

    /// The pool as operators see it. A connection without state counts as idle, because any session that lacks one can
    /// have it.
    package var poolUsage: (inUse: Int, idle: Int, waiting: Int) {
        let inUse = poolBudget.inUseCount + privilegedPoolBudget.inUseCount
        let retained = retainedConnectionCount.load(ordering: .relaxed)
        return (max(0, inUse - retained), poolBudget.idleCount + min(inUse, retained), poolBudget.waiterCount)
    }

    // MARK: Damaged tables

    /// Called with each error of a client's statement on this node's database.
    func recordIfTableDamage(_ error: DatabaseError) {
        if error.isTableDamage { hasSeenTableDamage.store(true, ordering: .relaxed) }
    }

    /// Whether a statement has failed on a damaged table since the last call.
    package func consumeTableDamage() -> Bool { hasSeenTableDamage.exchange(false, ordering: .relaxed) }

    // MARK: Shortages

    /// Records a shortage. Returns true if there was no recent one of this kind.
    func reportShortage(of kind: ResourceShortages.Kind) -> Bool {
        shortages.withLock { $0.record(kind, nowMs: EventLoop.nowMs()) }
    }

    /// Records the result of an attempt to connect to the master.
    package func recordDial(failure: String?) {
        lastDialFailure.withLock { $0 = failure.map { ($0, EventLoop.nowMs()) } }
    }

    /// The reason why a session has lately failed to connect to the master, unless one has succeeded since.
    package var dialFailure: String? {
        lastDialFailure.withLock {
            $0.flatMap { EventLoop.nowMs() - $0.atMs < Self.dialFailureMsMax ? $0.reason : nil }
        }
    }

    package var lacksDescriptors: Bool { shortages.withLock { $0.isRecent(.descriptors, EventLoop.nowMs()) } }

    /// Describes the recent shortages in complete sentences. Nil if there were none.
    package var shortageMessage: String? {
        let met = shortages.withLock { shortages in
            ResourceShortages.Kind.allCases.filter { shortages.isRecent($0, EventLoop.nowMs()) }
        }
        return met.isEmpty ? nil : met.map(\.healthMessage).joined(separator: " ")
    }
}
