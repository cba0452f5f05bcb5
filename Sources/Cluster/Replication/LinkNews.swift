package import ClusterModel

/// Messages to a slave that a later one of the same kind replaces. While its link takes nothing, only the newest of each kind is kept.
package struct LinkNews: Sendable {
    package var members: String?
    package var committed: Commitment?
    package var heartbeat: Frame.Heartbeat?

    package init() {}

    /// All that waits; nothing does any more.
    package mutating func take() -> [Frame] {
        defer { self = LinkNews() }
        return [members.map { .members($0) }, committed.map { .committed($0) }, heartbeat.map { .heartbeat($0) }].compactMap { $0 }
    }
}
