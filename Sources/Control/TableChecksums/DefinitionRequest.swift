package import SchemaCatalog

/// A request about a node's definitions and accounts. It needs no snapshot, so a node answers it during any
/// verification.
package enum DefinitionRequest: Hashable, Codable, Sendable {
    /// Name the scopes that may have changed in the node's own database. Without a cursor, they begin at the settled
    /// one.
    case changes(after: DefinitionCursor?)
    /// Note that all members were equal when the node's record of changes was at this cursor.
    case settle(at: DefinitionCursor)
    /// Read one page, once the node has applied the sequence number `atLeast`.
    ///
    /// A portable digest leaves out whatever versions of MariaDB may print differently.
    case read(DefinitionPage.Start, isPortable: Bool, atLeast: UInt64)
    /// Read one page as the reference, and report the position that a slave needs to have the same. Sent to the master.
    case readReference(DefinitionPage.Start, isPortable: Bool)
    /// Name the scope if it may have changed since the cursor. Sent to the master.
    case change(of: DefinitionScope, after: DefinitionCursor)
    /// Replace the node's known differences of definitions.
    case store(KnownDifferences)
}

/// A node's response to a `DefinitionRequest`.
package struct DefinitionReply: Hashable, Codable, Sendable {
    /// The node's record of changes when it received the request, or behind `changedScopes`.
    package var cursor: DefinitionCursor
    package var changedScopes: [DefinitionScope] = []
    package var page: DefinitionPage = DefinitionPage()
    /// In a reply to `readReference`, the end of the log after the reading.
    package var sequence: UInt64 = 0

    package init(cursor: DefinitionCursor) { self.cursor = cursor }
}
