import EventLoop
import NodeCore
import NodeLogging

/// What a node ran out of lately, so that somebody was turned away.
package struct ResourceShortages: Sendable {
    package enum Kind: CaseIterable, Sendable { case descriptors, places, databaseConnections, requestMemory, replyMemory }

    private static let lastsMs = 10_000

    private var lastMs: [Kind: Int] = [:]

    /// True where that is news.
    mutating func met(_ kind: Kind, nowMs: Int) -> Bool {
        let isNew = !isMet(kind, nowMs)
        lastMs[kind] = nowMs
        return isNew
    }

    func isMet(_ kind: Kind, _ nowMs: Int) -> Bool { lastMs[kind].map { nowMs - $0 < Self.lastsMs } ?? false }
}

extension ResourceShortages.Kind {
    /// For the log.
    var event: String {
        switch self {
        case .descriptors: "no descriptor left for new clients; raise the open-files limit"
        case .places: "clients are turned away: limits.connectionsMax are connected"
        case .databaseConnections: "the database turns connections away: max_connections are open"
        case .requestMemory: "requests are refused: clients' requests together take limits.allRequestBytes"
        case .replyMemory: "replies are held up: those that clients don't read take limits.allOutputBytes"
        }
    }

    /// For `health`.
    var sentence: String {
        switch self {
        case .descriptors: "Clients are turned away: the node has no descriptor left for them (raise its open-files limit)."
        case .places: "Clients are turned away: all places are taken (limits.connectionsMax)."
        case .databaseConnections:
            "The database turns connections away: all that it takes are open (max_connections, error 1040); end those that are not the node's."
        case .requestMemory: "Requests are refused: those of all clients together take all the memory that they may (limits.allRequestBytes)."
        case .replyMemory: "Replies are held up: clients don't read theirs, which take all the memory that they may (limits.allOutputBytes)."
        }
    }
}
