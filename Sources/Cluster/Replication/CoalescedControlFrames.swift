package import ClusterModel

/// The control frames waiting for a blocked link to a slave. Only the newest frame of each kind is kept, because it supersedes the others.
package struct CoalescedControlFrames: Sendable {
    package var members: String?
    package var committed: CommitLimit?
    package var heartbeat: Frame.Heartbeat?

    package init() {}

    /// Removes and returns all pending frames.
    package mutating func take() -> [Frame] {
        defer { self = CoalescedControlFrames() }
        return [members.map { .members($0) }, committed.map { .committed($0) }, heartbeat.map { .heartbeat($0) }].compactMap { $0 }
    }
}
