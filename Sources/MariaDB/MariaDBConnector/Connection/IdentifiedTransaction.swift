package import ClusterModel
import Synchronization

/// A transaction with a client-assigned ID, tracked from when the ID is stored until the transaction ends. Shared by
/// all event loops.
package final class IdentifiedTransaction: Sendable {
    package let id: TransactionID
    package let connectionID: UInt
    private let hasConnection = Atomic(true)

    package init(_ id: TransactionID, connectionID: UInt) {
        self.id = id
        self.connectionID = connectionID
    }

    /// Whether the transaction's connection is still open.
    package var isOpen: Bool { hasConnection.load(ordering: .acquiring) }
    func connectionEnded() { hasConnection.store(false, ordering: .releasing) }
}
