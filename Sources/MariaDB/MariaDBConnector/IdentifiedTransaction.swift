package import ClusterModel
import Synchronization

/// A transaction that a client gave an id, from when that is stored in it until it ends: known to every loop.
package final class IdentifiedTransaction: Sendable {
    package let id: TransactionID
    private let hasConnection = Atomic(true)

    package init(_ id: TransactionID) { self.id = id }

    /// The connection that it is open on is there.
    package var isOpen: Bool { hasConnection.load(ordering: .acquiring) }
    func connectionEnded() { hasConnection.store(false, ordering: .releasing) }
}
