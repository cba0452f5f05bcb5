/// A running write or an open transaction, which a switchover waits for.
package struct ActiveWork: Sendable {
    /// The database's ID of the connection, or 0 if there is none yet.
    package let connectionID: UInt
    package let isReplayable: Bool
    /// Whether it is only an idle client's named lock, which a change of master takes away together with that client's
    /// connection.
    package var isOnlyLock: Bool = false
}
