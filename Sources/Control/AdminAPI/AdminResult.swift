package import ClusterModel
import JSONCoding

package enum AdminResult: Sendable {
    case status([StatusField])
    case nodes([NodeStatus], replicas: [StockReplica])
    case table(AdminTable)
    case removed(NodeID, NodeAddress)
    case rebuildBegun(from: Position)
    case promoted(NodeID, Epoch, without: AbsentVoters?)
    case switchedOver(to: NodeID, NodeAddress, tookMs: Int, cut: [LastingWork] = [])
    case failoverPaused(Bool)
    /// The nodes whose report of cut-off writes was cleared, and those that did not answer.
    case acknowledged([NodeID], unanswered: [NodeID])
    case reloaded(changed: [String], needRestart: [String])
    case restartBegun
    case shutdownBegun
    /// A result that is already in the client's form, such as that of another node.
    case presented(Presentation)
    case control(AdminReply)

    /// The voting nodes that did not take part in a manual promotion.
    package struct AbsentVoters: Sendable {
        let nodes: [NodeID]
        /// The end of the log that the new master keeps.
        let logEnd: Position?
        let mayHaveLostWrites: Bool

        package init(_ nodes: [NodeID], logEnd: Position?, mayHaveLostWrites: Bool) {
            self.nodes = nodes
            self.logEnd = logEnd
            self.mayHaveLostWrites = mayHaveLostWrites
        }
    }

    package enum Presentation: Codable, Sendable {
        case fields([ReplyField])
        case table(AdminTable)
    }

    /// The result in the form that is sent to the client. Clients rely on the names of fields and columns, so they must
    /// not change.
    package var presentation: Presentation {
        switch self {
        case .status(let fields):
            return .table(AdminTable(["name", "value"], fields.map { [$0.name, $0.value.description] }))
        case .nodes(let nodes, let replicas):
            let columns = ["node", "role", "address", "state", "received", "applied", "lag_ms", "last_seen_ms"]
            return .table(AdminTable(columns, nodes.map(Self.tableRow) + replicas.map(Self.tableRow)))
        case .table(let table): return .table(table)
        case .removed(let id, let address):
            return .fields([.number("removed", UInt64(id.rawValue)), .text("address", address.description)])
        case .rebuildBegun(let position):
            return .fields([.text("rebuild", "begun"), .text("from", position.description)])
        case .promoted(let id, let epoch, let absent):
            var fields: [ReplyField] = [.number("master", UInt64(id.rawValue)), .number("epoch", epoch.rawValue)]
            guard let absent else { return .fields(fields) }
            fields += [
                .text("without", absent.nodes.map { "\($0)" }.joined(separator: ",")),
                .text("keeps", absent.logEnd?.description ?? "-"),
            ]
            return .fields(fields + (absent.mayHaveLostWrites ? [.text("lost", "what-was-beyond")] : []))
        case .switchedOver(let id, let address, let tookMs, let cut):
            let fields: [ReplyField] = [
                .number("master", UInt64(id.rawValue)), .text("address", address.description),
                .number("took_ms", UInt64(tookMs)),
            ]
            return .fields(fields + (cut.isEmpty ? [] : [.text("cut", LastingWork.labels(cut))]))
        case .failoverPaused(let isPaused): return .fields([.text("failover", isPaused ? "paused" : "resumed")])
        case .acknowledged(let cleared, let unanswered):
            let lists: [String] = [cleared, unanswered].map { Self.commaSeparated($0.map { "\($0)" }) }
            return .fields([.text("acknowledged", lists[0]), .text("unanswered", lists[1])])
        case .reloaded(let changed, let needRestart):
            return .fields([
                .text("changed", Self.commaSeparated(changed)), .text("need_restart", Self.commaSeparated(needRestart)),
            ])
        case .presented(let presentation): return presentation
        case .control(let reply): return .table(AdminTable(["reply"], [[JSON.line(reply)]]))
        case .restartBegun: return .fields([.text("restart", "begun")])
        case .shutdownBegun: return .fields([.text("shutdown", "begun")])
        }
    }

    /// Joins configuration keys with commas. An empty list is `-`.
    package static func commaSeparated(_ keys: [String]) -> String { keys.isEmpty ? "-" : keys.joined(separator: ",") }

    private static func tableRow(_ node: NodeStatus) -> [String?] {
        let times: [String?] = [node.lagMs.map { "\($0)" }, node.lastSeenMs.map { "\($0)" }]
        return [
            "\(node.id)", node.role.rawValue, node.address, "\(node.state)", "\(node.receivedPosition)",
            "\(node.appliedPosition)",
        ] + times
    }

    private static func tableRow(_ replica: StockReplica) -> [String?] {
        [
            "\(replica.serverID)", "replica", replica.address, "\(MemberState.streaming)",
            "\(replica.lastSentPosition)", nil, nil, "0",
        ]
    }
}

package struct AdminTable: Codable, Sendable {
    private enum CodingKeys: String, CodingKey { case columns, rows }
    package let columns: [String]
    package let rows: [[String?]]
    /// The log position at which the rows were read, or nil if they do not depend on a position.
    package private(set) var position: Position?

    package init(_ columns: [String], _ rows: [[String?]], at position: Position? = nil) {
        self.columns = columns
        self.rows = rows
        self.position = position
    }
}

/// A MariaDB replica or a change data capture client that reads a node's binlog.
package struct StockReplica: Sendable {
    package let serverID: UInt32
    let address: String
    package var lastSentPosition = Position.start

    package init(serverID: UInt32, address: String) {
        self.serverID = serverID
        self.address = address
    }
}
