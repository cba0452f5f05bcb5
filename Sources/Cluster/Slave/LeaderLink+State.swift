package import ClusterModel

extension LeaderLink {
    /// The state of the link to the leader.
    package enum State: Equatable {
        case away(String)
        case connecting
        case receiving
        /// The leader's binlog lacks the next transaction.
        case gone(String)
        case refused(String)
        case journalFailed(String)

        /// The state as `.nodes` shows it.
        package var memberState: MemberState {
            switch self {
            case .away, .connecting: .away
            case .receiving: .streaming
            case .gone: .needsSnapshot
            case .refused: .refused
            case .journalFailed: .journalFailed
            }
        }
    }
}
