import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import SessionMachine
import StatementGate
import Synchronization

/// Tracks the transactions with IDs across all loops: those that are open on this node, and the outcomes of recent ones.
package final class OutcomeRegistry: Sendable {
    private static let rememberedMax = 10_000
    private static let lostMax = 10_000

    private struct State {
        var open: [TransactionID: IdentifiedTransaction] = [:]
        /// The database connection IDs of transactions whose connection broke while they were open. They may still be committing.
        var lost: [TransactionID: UInt] = [:]
        var remembered = OutcomeCache(entriesMax: OutcomeRegistry.rememberedMax)
        var time: ClusterUptimeClock?
    }

    private let applied: AppliedPosition
    private let state = Mutex(State())

    init(_ applied: AppliedPosition) { self.applied = applied }

    /// The clock by which IDs expire. Nil until this node first prepares to serve as master.
    var time: ClusterUptimeClock? {
        get { state.withLock(\.time) }
        set { state.withLock { $0.time = newValue } }
    }

    // MARK: Open transactions

    /// Assigns the ID to the transaction on `connection`. Returns false if another undecided transaction has it.
    func begin(_ id: TransactionID, on connection: MariaDBConnection) -> Bool {
        guard !waits(id) else { return false }
        let new = IdentifiedTransaction(id)
        let own = connection.transaction
        let isFree = state.withLock { state in
            if let holder = state.open[id], holder.isOpen, holder !== own { return false }
            state.open[id] = new
            return true
        }
        if isFree { connection.transaction = new }
        return isFree
    }

    /// Ends the connection's transaction if the statement ended it. If the server rolled it back after an error, that shows only with the next
    /// statement, and the transaction counts as open until then.
    func ran(_ what: Classification, on connection: MariaDBConnection, succeeded: Bool, gtid: GTID?) {
        guard connection.transaction != nil else { return }
        if !connection.inTransaction || succeeded && what.transaction?.commits == true { ended(on: connection, gtid) }
    }

    /// Records the end of the connection's transaction. A GTID means that it committed.
    func ended(on connection: MariaDBConnection, _ gtid: GTID? = nil) {
        guard let transaction = connection.transaction else { return }
        connection.transaction = nil
        let lostIn = connection.isOpen ? nil : connection.connectionID
        state.withLock { state in
            if state.open[transaction.id] === transaction { state.open[transaction.id] = nil }
            if let gtid {
                state.remembered.remember(transaction.id, gtid)
            } else if let lostIn, state.lost.count < Self.lostMax {
                state.lost[transaction.id] = lostIn
            }
        }
    }

    /// Must be called periodically, because a connection may close without notice.
    func removeClosed() { state.withLock { $0.open = $0.open.filter { $1.isOpen } } }
    func removeLost() { state.withLock { $0.lost = [:] } }

    /// Whether the transaction is committed in the local database but has not reached a quorum.
    private func waits(_ id: TransactionID) -> Bool { gtid(of: id).map(isBeyondWatermark) ?? false }

    func isBeyondWatermark(_ gtid: GTID) -> Bool { applied.limit.map { $0 < Position(gtid) } ?? false }

    /// Whether the transaction is open or waiting for a quorum.
    func isUndecided(_ id: TransactionID) -> Bool { state.withLock { $0.open[id]?.isOpen ?? false } || waits(id) }

    /// Returns the ID of the database connection that broke while the transaction was open, if any.
    func lostSession(of id: TransactionID) -> UInt? { state.withLock { $0.lost[id] } }
    func clearLost(_ id: TransactionID) { state.withLock { $0.lost[id] = nil } }

    // MARK: Cached outcomes

    func gtid(of id: TransactionID) -> GTID? { state.withLock { $0.remembered[id] } }
    func unstored(atMost most: Int) -> (entries: [OutcomeCache.Entry], end: Int) { state.withLock { $0.remembered.unstored(atMost: most) } }
    func stored(upTo end: Int) { state.withLock { $0.remembered.store(upTo: end) } }
}
