package import ClusterModel

/// The master's queue of automatic rebuilds. One slave at a time may replace its database, so the others keep serving
/// reads and stay electable.
package struct RebuildTurns: Sendable {
    package enum Request: String, Sendable {
        case idle, waiting, running
    }

    /// The slave that may begin a rebuild now.
    package enum Turn: Equatable, Sendable {
        case nobody
        case node(NodeID)
    }

    /// A slave reconnects when its snapshot begins and ends, so it keeps its turn for this long without a link.
    package static let absenceMsMax: Int = 5000

    private var queue: [NodeID] = []
    private var holder: NodeID?
    private var lastRequests: [NodeID: (request: Request, atMs: Int)] = [:]

    package init() {}

    /// - Parameter requests: The latest request of each connected slave.
    package mutating func assign(_ requests: [NodeID: Request], nowMs: Int) -> Turn {
        for (id, request) in requests { lastRequests[id] = (request, nowMs) }
        lastRequests = lastRequests.filter { $0.value.request != .idle && nowMs - $0.value.atMs <= Self.absenceMsMax }
        if let id = holder, lastRequests[id] == nil { holder = nil }
        let waiting: [NodeID] = lastRequests.filter { $0.value.request == .waiting && $0.key != holder }.keys.sorted()
        queue = queue.filter(waiting.contains) + waiting.filter { !queue.contains($0) }
        // A rebuild that runs without a turn was requested by an operator, or began under an earlier master.
        if holder == nil, !queue.isEmpty, !lastRequests.values.contains(where: { $0.request == .running }) {
            holder = queue.removeFirst()
        }
        return holder.map { .node($0) } ?? .nobody
    }

}
