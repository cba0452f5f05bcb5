package import ClusterModel

/// Which nodes' tables verifications found to differ from the master's, and no later one found to be the same. Each node keeps the same list.
package struct KnownDifferences: Hashable, Sendable {
    package struct Difference: Hashable, Sendable, Comparable {
        package let node: NodeID
        package let name: TableName

        package init(_ node: NodeID, _ name: TableName) { (self.node, self.name) = (node, name) }

        package static func < (a: Difference, b: Difference) -> Bool { (a.node, a.name) < (b.node, b.name) }
    }

    /// Beyond that many tables a few more tell nothing new.
    private static let countMax = 1000
    private static let namedMax = 3

    private var all: Set<Difference>

    package init(_ all: Set<Difference> = []) { self.all = all }

    /// A verification is through that `covered` these; `found` differ.
    package mutating func verified(_ covered: (Difference) -> Bool, found: Set<Difference>) {
        all = Set((all.filter { !covered($0) }.union(found)).sorted().prefix(Self.countMax))
    }

    /// A sentence for a tired operator; nil where these nodes hold the same, as far as is known.
    package func words(of members: Set<NodeID>) -> String? {
        let byNode = Dictionary(grouping: all.filter { members.contains($0.node) }.sorted(), by: \.node).sorted { $0.key < $1.key }
        guard !byNode.isEmpty else { return nil }
        let nodes = byNode.map { node, found in
            let named = found.prefix(Self.namedMax).map(\.name.description).joined(separator: ", ")
            return "node \(node) (\(named)\(found.count > Self.namedMax ? " and \(found.count - Self.namedMax) more" : ""))"
        }
        return "Not all nodes hold the same: .verify found differences from the master on \(nodes.joined(separator: ", ")); "
            + "say .rebuild there, then .verify again."
    }

    // MARK: As text

    /// Three words each, node, database and table, with a zero byte behind each: no name holds one.
    package var text: String { all.sorted().map { "\($0.node)\0\($0.name.database)\0\($0.name.table ?? "")\0" }.joined() }

    /// Nil for what is no such list.
    package init?(text: String) {
        let words = text.split(separator: "\0", omittingEmptySubsequences: false).dropLast()
        guard text.isEmpty || text.hasSuffix("\0"), words.count % 3 == 0, words.count <= 3 * Self.countMax else { return nil }
        all = []
        var rest = words[...]
        while let node = rest.popFirst(), let database = rest.popFirst(), let table = rest.popFirst() {
            guard let id = NodeID(node) else { return nil }
            all.insert(Difference(id, TableName(database: String(database), table: table.isEmpty ? nil : String(table))))
        }
    }
}
