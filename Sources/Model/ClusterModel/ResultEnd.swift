/// The status that ends a result set, or a statement that returns no rows. Every layer from the database to the client
/// uses this type.
package struct ResultEnd: Equatable, Sendable {
    /// The number of affected rows. Zero for a result set.
    package var affectedRows: UInt64
    /// The first AUTO_INCREMENT value that the statement generated, or 0 if it generated none.
    package var insertID: UInt64
    package var warningCount: UInt64
    /// The flags that the database sent. Nil if the node made the reply itself.
    package var status: ServerStatus?
    /// The server's summary, such as `Rows matched: 1  Changed: 1  Warnings: 0`.
    package var infoMessage: [UInt8]
    /// The log position of the statement's commit. For a read, it is set to the node's applied position before the
    /// client gets the reply.
    package var position: Position?
    /// The raw session tracking data of the server's packet.
    package var sessionTrackingData: [UInt8]
    /// Whether the server reported a change of session state.
    package var hasSessionChanged: Bool
    package var hasMoreResults: Bool

    package init(
        affected: UInt64 = 0,
        insertID: UInt64 = 0,
        warnings: UInt64 = 0,
        status: ServerStatus? = nil,
        info: [UInt8] = [],
        position: Position? = nil,
        session: [UInt8] = [],
        changedSession: Bool = false,
        more: Bool = false
    ) {
        self.affectedRows = affected
        self.insertID = insertID
        self.warningCount = warnings
        self.status = status
        self.infoMessage = info
        self.position = position
        self.sessionTrackingData = session
        self.hasSessionChanged = changedSession
        self.hasMoreResults = more
    }
}
