import ClusterModel
import LocalDatabase
import MariaDBConnector
import SessionMachine
import StatementGate
import Synchronization

/// Tracks the transactions with IDs across all loops: those that are open on this node, and the outcomes of recent
/// ones.
package final class OutcomeRegistry: Sendable {
    private static let cachedOutcomesMax = 10_000
    /// Further IDs stay until they expire.
    private static let confirmedCountMax: Int = 100_000

    private struct State {
        var openTransactions: [TransactionID: IdentifiedTransaction] = [:]
        /// The transactions whose connection broke while they were open, by its ID. Each may commit as long as the
        /// server has that thread.
        var lostTransactions: [UInt: TransactionID] = [:]
        var recentOutcomes = OutcomeCache(entriesMax: OutcomeRegistry.cachedOutcomesMax)
        var uptimeClock: ClusterUptimeClock?
        var fence: OutcomeFence = OutcomeFence()
        var confirmedIDs: [TransactionID] = []

        mutating func recordLoss(of transaction: IdentifiedTransaction) {
            guard openTransactions[transaction.id] === transaction else { return }
            openTransactions[transaction.id] = nil
            lostTransactions[transaction.connectionID] = transaction.id
        }

        /// A connection may close without notice.
        mutating func recordLossIfClosed(_ id: TransactionID) {
            if let transaction = openTransactions[id], !transaction.isOpen { recordLoss(of: transaction) }
        }
    }

    private let appliedPosition: AppliedPosition
    private let state = Mutex(State())

    init(_ applied: AppliedPosition) { self.appliedPosition = applied }

    /// The clock by which IDs expire. Nil until this node first prepares to serve as master.
    var uptimeClock: ClusterUptimeClock? {
        get { state.withLock(\.uptimeClock) }
        set { state.withLock { $0.uptimeClock = newValue } }
    }

    // MARK: Open transactions

    /// Assigns the ID to the transaction on `connection`. Returns false if another undecided transaction has it.
    ///
    /// - Parameter obeysFence: whether the ID arrives with the request that commits. Its slave may have given that
    ///   request up and told the client of a rollback, so it is refused if its outcome may have been asked for.
    func assignID(_ id: TransactionID, on connection: MariaDBConnection, obeysFence: Bool = false) -> Bool {
        guard id.isAutomatic || !isAwaitingQuorum(id) else { return false }
        let new = IdentifiedTransaction(id, connectionID: connection.connectionID)
        let own = connection.transaction
        let isFree = state.withLock { state in
            if obeysFence, state.fence.excludes(id) { return false }
            state.recordLossIfClosed(id)
            if let holder = state.openTransactions[id], holder !== own { return false }
            state.openTransactions[id] = new
            return true
        }
        if isFree { connection.transaction = new }
        return isFree
    }

    /// Call before a lookup of the ID. See `assignID`.
    func fence(_ id: TransactionID) { if id.isAutomatic { state.withLock { $0.fence.add(id) } } }

    /// Ends the connection's transaction if the statement ended it. If the server rolled it back after an error, that
    /// shows only with the next statement, and the transaction counts as open until then.
    func statementEnded(_ what: Classification, on connection: MariaDBConnection, succeeded: Bool, gtid: GTID?) {
        guard connection.transaction != nil else { return }
        if !connection.inTransaction || succeeded && what.transactionVerb?.commits == true {
            transactionEnded(on: connection, gtid)
        }
    }

    /// Records the end of the connection's transaction. A GTID means that it committed.
    func transactionEnded(on connection: MariaDBConnection, _ gtid: GTID? = nil) {
        guard let transaction = connection.transaction else { return }
        connection.transaction = nil
        let isLost: Bool = gtid == nil && !connection.isOpen
        state.withLock { state in
            guard !isLost else { return state.recordLoss(of: transaction) }
            if state.openTransactions[transaction.id] === transaction { state.openTransactions[transaction.id] = nil }
            if let gtid, !transaction.id.isAutomatic { state.recentOutcomes.add(transaction.id, gtid) }
        }
    }

    /// Whether the transaction is committed in the local database but has not reached a quorum.
    private func isAwaitingQuorum(_ id: TransactionID) -> Bool { gtid(of: id).map(lacksQuorum) ?? false }

    func lacksQuorum(_ gtid: GTID) -> Bool { appliedPosition.quorumLimit.map { $0 < Position(gtid) } ?? false }

    /// Whether the transaction is open or waiting for a quorum.
    func isUndecided(_ id: TransactionID) -> Bool {
        state.withLock { $0.openTransactions[id]?.isOpen ?? false } || isAwaitingQuorum(id)
    }

    // MARK: Lost transactions

    /// Returns the IDs of the database connections that broke while a transaction with this ID was open.
    func lostConnectionIDs(of id: TransactionID) -> [UInt] {
        state.withLock { state in
            state.recordLossIfClosed(id)
            return state.lostTransactions.compactMap { $0.value == id ? $0.key : nil }
        }
    }

    func allLostConnectionIDs() -> [UInt] {
        state.withLock { state in
            for id in state.openTransactions.keys { state.recordLossIfClosed(id) }
            return Array(state.lostTransactions.keys)
        }
    }

    /// Call this when the server no longer has these threads.
    func forgetLostConnections(_ ids: some Sequence<UInt>) {
        state.withLock { for id in ids { $0.lostTransactions[id] = nil } }
    }

    /// Call this when a new server process has started. It runs none of the earlier transactions, and gives their
    /// threads' IDs to other connections.
    package func databaseRestarted() {
        state.withLock { state in
            state.openTransactions = [:]
            state.lostTransactions = [:]
        }
    }

    // MARK: Confirmed outcomes

    /// Call this if no node will ask for the outcome of an automatic ID, and no request with it can still arrive.
    func confirm(_ id: TransactionID) {
        state.withLock { if $0.confirmedIDs.count < Self.confirmedCountMax { $0.confirmedIDs.append(id) } }
    }

    /// Removes and returns a number of IDs in that range, or else none.
    func takeConfirmedIDs(_ counts: ClosedRange<Int>) -> [TransactionID] {
        state.withLock { state in
            guard state.confirmedIDs.count >= counts.lowerBound else { return [] }
            defer { state.confirmedIDs.removeFirst(min(counts.upperBound, state.confirmedIDs.count)) }
            return Array(state.confirmedIDs.prefix(counts.upperBound))
        }
    }

    // MARK: Cached outcomes

    func gtid(of id: TransactionID) -> GTID? { state.withLock { $0.recentOutcomes[id] } }
    func unstoredEntries(atMost most: Int) -> (entries: [OutcomeCache.Entry], end: Int) {
        state.withLock { $0.recentOutcomes.unstoredEntries(atMost: most) }
    }
    func markStored(upTo end: Int) { state.withLock { $0.recentOutcomes.markStored(upTo: end) } }
}
