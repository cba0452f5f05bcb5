/// Tracks the resources that the node recently ran out of, causing it to reject or delay clients.
package struct ResourceShortages: Sendable {
    package enum Kind: CaseIterable, Sendable {
        case descriptors, clientSlots, databaseConnections, requestMemory, replyMemory
    }

    private static let recentWindowMs = 10_000

    private var lastOccurrenceMs: [Kind: Int] = [:]

    /// Records a shortage. Returns true if there was no recent one of this kind.
    mutating func record(_ kind: Kind, nowMs: Int) -> Bool {
        let isNew = !isRecent(kind, nowMs)
        lastOccurrenceMs[kind] = nowMs
        return isNew
    }

    func isRecent(_ kind: Kind, _ nowMs: Int) -> Bool {
        lastOccurrenceMs[kind].map { nowMs - $0 < Self.recentWindowMs } ?? false
    }
}

extension ResourceShortages.Kind {
    var logMessage: String {
        switch self {
        case .descriptors: "no descriptor left for new clients; raise the open-files limit"
        case .clientSlots: "rejecting clients: limits.connectionsMax is reached"
        case .databaseConnections: "the database is rejecting connections: max_connections is reached"
        case .requestMemory: "rejecting requests: their total size has reached limits.allRequestBytes"
        case .replyMemory: "delaying replies: unread replies have reached limits.allOutputBytes"
        }
    }

    var healthMessage: String {
        switch self {
        case .descriptors:
            "Clients are being rejected: the node has no descriptor left for them (raise its open-files limit)."
        case .clientSlots: "Clients are being rejected: all connection slots are in use (limits.connectionsMax)."
        case .databaseConnections:
            """
            The database is rejecting connections: it is at its limit (max_connections, error 1040); close those that \
            bypass the node.
            """
        case .requestMemory:
            "Requests are being rejected: the memory for clients' requests is used up (limits.allRequestBytes)."
        case .replyMemory:
            """
            Replies are being delayed: the memory for replies that clients have not read is used up \
            (limits.allOutputBytes).
            """
        }
    }
}
