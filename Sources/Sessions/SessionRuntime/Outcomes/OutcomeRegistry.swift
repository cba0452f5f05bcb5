import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import SessionMachine
import StatementGate
import Synchronization

/// The transactions with ids, of all loops: which are open here, and what became of the others.
package final class OutcomeRegistry: Sendable {
    private static let rememberedMax = 10_000
    private static let lostMax = 10_000

    private struct State {
        var open: [TransactionID: IdentifiedTransaction] = [:]
        /// The connection broke while the transaction was open: it may be committing still, in the server's session of that number.
        var lost: [TransactionID: UInt] = [:]
        var remembered = OutcomeCache(entriesMax: OutcomeRegistry.rememberedMax)
        var time: ClusterUptimeClock?
    }

    private let applied: AppliedPosition
    private let state = Mutex(State())

    init(_ applied: AppliedPosition) { self.applied = applied }

    /// By which ids age; nil before this node was about to serve as master.
    var time: ClusterUptimeClock? {
        get { state.withLock(\.time) }
        set { state.withLock { $0.time = newValue } }
    }

    // MARK: What is open

    /// The transaction on `connection` has this id from now on; false where another one has it that is open.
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

    /// A statement is through. Where the server has rolled the transaction back by itself it does not say so: then it counts as open until the next one.
    func ran(_ what: Classification, on connection: MariaDBConnection, succeeded: Bool, gtid: GTID?) {
        guard connection.transaction != nil else { return }
        if !connection.inTransaction || succeeded && what.transaction?.commits == true { ended(on: connection, gtid) }
    }

    /// The transaction is over; committed where there is a GTID.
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

    /// Called from time to time: a connection may go without a word.
    func removeClosed() { state.withLock { $0.open = $0.open.filter { $1.isOpen } } }
    func removeLost() { state.withLock { $0.lost = [:] } }

    /// The database has committed it, and too few nodes have it.
    private func waits(_ id: TransactionID) -> Bool { gtid(of: id).map(isBeyondWatermark) ?? false }

    func isBeyondWatermark(_ gtid: GTID) -> Bool { applied.limit.map { $0 < Position(gtid) } ?? false }

    /// Open, or waiting for other nodes.
    func isUndecided(_ id: TransactionID) -> Bool { state.withLock { $0.open[id]?.isOpen ?? false } || waits(id) }

    /// Where it was open when its connection broke.
    func lostSession(of id: TransactionID) -> UInt? { state.withLock { $0.lost[id] } }
    func clearLost(_ id: TransactionID) { state.withLock { $0.lost[id] = nil } }

    // MARK: What is remembered

    func gtid(of id: TransactionID) -> GTID? { state.withLock { $0.remembered[id] } }
    func unstored(atMost most: Int) -> (entries: [OutcomeCache.Entry], end: Int) { state.withLock { $0.remembered.unstored(atMost: most) } }
    func stored(upTo end: Int) { state.withLock { $0.remembered.store(upTo: end) } }
}
