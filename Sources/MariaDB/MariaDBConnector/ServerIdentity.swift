import Synchronization

/// Counts the changes of a server's `server_id`. A session copies that variable when it begins, so an older session
/// would log its writes under the identity of the node's previous role.
package final class ServerIdentity: Sendable {
    private let changes: Atomic<Int> = Atomic(0)

    package init() {}

    var changeCount: Int { changes.load(ordering: .acquiring) }

    /// Call this after the server has the new value.
    package func changed() { changes.add(1, ordering: .releasing) }
}
