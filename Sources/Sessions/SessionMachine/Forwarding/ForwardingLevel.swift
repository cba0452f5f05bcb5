/// The additions to the forwarding protocol that a node understands. Each level includes the earlier ones.
package enum ForwardingLevel: UInt8, Comparable, Sendable {
    /// The level of release 0.3.0.
    case checkedReplay = 2
    /// From release 0.4.0 on, a master fences every ID whose outcome was asked for, checks that a pinned insert ID is
    /// still unused, and says whether names lead to a non-transactional table. Both sides exchange a database's name in
    /// UTF-8 if it is not ASCII.
    case fencedRecovery
    /// From release 0.5.0 on, a master can be told that another statement of the client's request follows, and resets a
    /// session.
    case splitRequests

    package static let current: ForwardingLevel = .splitRequests

    /// Whether the master serves one session after another on a connection, and reads a session's first steps together.
    package var reusesConnections: Bool { self >= .fencedRecovery }

    package static func < (one: ForwardingLevel, other: ForwardingLevel) -> Bool { one.rawValue < other.rawValue }
}
