/// The additions to the forwarding protocol that a node understands. Each level includes the earlier ones.
package enum ForwardingLevel: UInt8, Comparable, Sendable {
    /// From release 0.4.0 on, a master fences every ID whose outcome was asked for, checks that a pinned insert ID is
    /// still unused, and says whether names lead to a non-transactional table. Both sides exchange a database's name in
    /// UTF-8 if it is not ASCII.
    case fencedRecovery = 3
    /// From release 0.5.0 on, a master can be told that another statement of the client's request follows. It also
    /// resets a session, judges claims on locks, announces DDL, dumps its binlog, and grants shortcuts. Both sides
    /// carry named locks and user variables.
    case splitRequests

    package static let current: ForwardingLevel = .splitRequests

    /// Returns the level that both this node and a peer with that level understand, or nil if the peer is too old.
    package init?(peerLevel: UInt8) {
        guard peerLevel >= Self.fencedRecovery.rawValue else { return nil }
        self = ForwardingLevel(rawValue: peerLevel) ?? .current
    }

    package static func < (one: ForwardingLevel, other: ForwardingLevel) -> Bool { one.rawValue < other.rawValue }
}
