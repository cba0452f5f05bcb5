package import ClusterModel

/// The control frames waiting for a blocked link to a slave. Only the newest frame of each kind is kept, because it
/// supersedes the others.
package struct CoalescedControlFrames: Sendable {
    package var memberListText: String?
    package var commitLimit: CommitLimit?
    package var heartbeat: Frame.Heartbeat?

    package init() {}

    /// Removes and returns all pending frames.
    package mutating func takeFrames() -> [Frame] {
        defer { self = CoalescedControlFrames() }
        return [
            memberListText.map { .members($0) }, commitLimit.map { .committed($0) }, heartbeat.map { .heartbeat($0) },
        ].compactMap { $0 }
    }
}
