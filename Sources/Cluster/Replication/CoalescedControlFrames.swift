package import ClusterModel

/// Control frames for a slave that a later frame of the same kind supersedes. While the link is blocked, only the newest of each is kept.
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
