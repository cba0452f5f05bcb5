/// The state of a node, as `.nodes` shows it and as nodes report it to each other. Clients rely on the names, so they
/// must not change.
package enum MemberState: Hashable, Sendable, CustomStringConvertible {
    case serving, starting, stopping, removed, streaming, catchingUp, voting, unknown, joining, rejoining
    case takingOver, applyFailed, takingSnapshot, needsSnapshot, refused, journalFailed
    case databaseDown, databaseFailed, databaseSilent, diskFull, diskStalled
    /// The node has no link to its master.
    case away
    /// The node runs on a copy of another member's data directory.
    case copy
    /// A state that this release does not know, reported by a node that runs a newer one.
    case other(String)

    /// A state that is missing here is read as `other`.
    private static let knownStates: [MemberState] = [
        .serving, .starting, .stopping, .removed, .streaming, .catchingUp, .voting, .away, .unknown, .joining,
        .rejoining, .takingOver, .applyFailed, .takingSnapshot, .needsSnapshot, .refused, .journalFailed, .databaseDown,
        .databaseFailed, .databaseSilent, .diskFull, .diskStalled, .copy,
    ]
    private static let byName: [String: MemberState] = Dictionary(
        uniqueKeysWithValues: knownStates.map { ($0.description, $0) }
    )

    package init(name: String) { self = Self.byName[name] ?? .other(name) }

    package var description: String {
        switch self {
        case .serving: "serving"
        case .starting: "starting"
        case .stopping: "stopping"
        case .removed: "removed"
        case .streaming: "streaming"
        case .catchingUp: "catching-up"
        case .voting: "voting"
        case .away: "away"
        case .unknown: "unknown"
        case .joining: "joining"
        case .rejoining: "rejoining"
        case .takingOver: "taking-over"
        case .applyFailed: "apply-failed"
        case .takingSnapshot: "taking-snapshot"
        case .needsSnapshot: "needs-snapshot"
        case .refused: "refused"
        case .journalFailed: "journal-failed"
        case .databaseDown: "database-down"
        case .databaseFailed: "database-failed"
        case .databaseSilent: "database-silent"
        case .diskFull: "disk-full"
        case .diskStalled: "disk-stalled"
        case .copy: "copy"
        case .other(let name): name
        }
    }

    /// Whether the node is a slave that receives and applies the log.
    package var isReplicating: Bool { self == .streaming || self == .catchingUp }
    /// Whether the node is operating normally: serving as master, replicating as a slave, or voting as a witness.
    package var isWorking: Bool { isReplicating || self == .serving || self == .voting }
}
