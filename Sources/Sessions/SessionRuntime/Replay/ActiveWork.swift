/// A running write or an open transaction, which a switchover waits for.
package struct ActiveWork: Sendable {
    package let activity: SessionReport.Activity
    package let isReplayable: Bool
    /// Whether it is only an idle client's named lock, which a change of master takes away together with that client's
    /// connection.
    package let isOnlyLock: Bool

    init(_ activity: SessionReport.Activity, isReplayable: Bool, isOnlyLock: Bool = false) {
        self.activity = activity
        self.isReplayable = isReplayable
        self.isOnlyLock = isOnlyLock
    }
}
