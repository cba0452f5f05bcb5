package import ClusterModel
import Synchronization

/// A transaction with a client-assigned ID, tracked from when the ID is stored until the transaction ends. Shared by all event loops.
package final class IdentifiedTransaction: Sendable {
    package let id: TransactionID
    private let hasConnection = Atomic(true)

    package init(_ id: TransactionID) { self.id = id }

    /// Whether the transaction's connection is still open.
    package var isOpen: Bool { hasConnection.load(ordering: .acquiring) }
    func connectionEnded() { hasConnection.store(false, ordering: .releasing) }
}
