package import ClusterModel

/// The tables and definitions, by node, that differed from the master's when they were last compared. Every node stores
/// the same list.
package struct KnownDifferences: Hashable, Sendable {
    package struct Difference: Hashable, Sendable, Comparable {
        package let node: NodeID
        package let name: TableName

        package init(_ node: NodeID, _ name: TableName) {
            self.node = node
            self.name = name
        }

        package static func < (a: Difference, b: Difference) -> Bool { (a.node, a.name) < (b.node, b.name) }
    }

    /// The maximum number of differences stored. More would tell an operator nothing new.
    private static let entriesMax = 1000
    private static let tablesPerMessageMax = 3

    private var entries: Set<Difference>

    package init(_ all: Set<Difference> = []) { self.entries = all }

    package var nodes: Set<NodeID> { Set(entries.map(\.node)) }
    package var tables: Set<TableName> { Set(entries.map(\.name)) }
    /// The entries that the comparison of definitions keeps, and those that only a verification of the table can clear.
    package var ofDefinitions: KnownDifferences {
        KnownDifferences(entries.filter { DefinitionName(entry: $0.name) != nil })
    }
    package var ofTables: KnownDifferences {
        KnownDifferences(entries.filter { DefinitionName(entry: $0.name) == nil })
    }
    package var isEmpty: Bool { entries.isEmpty }

    package func definitions(on node: NodeID) -> [DefinitionName] {
        entries.filter { $0.node == node }.compactMap { DefinitionName(entry: $0.name) }
    }

    /// Returns the objects that differ on every one of these nodes.
    package func common(to nodes: Set<NodeID>) -> Set<TableName> {
        nodes.isEmpty ? [] : tables.filter { name in nodes.allSatisfy { entries.contains(Difference($0, name)) } }
    }

    /// Returns the differences of both lists that concern these nodes.
    package func union(_ other: KnownDifferences, of members: Set<NodeID>) -> KnownDifferences {
        var all: KnownDifferences = self
        all.replaceEntries({ !members.contains($0.node) }, found: other.entries.filter { members.contains($0.node) })
        return all
    }

    /// The stored form of the first entries, or nil if there are none.
    package var abridgedText: String? {
        isEmpty ? nil : KnownDifferences(Set(entries.sorted().prefix(Self.tablesPerMessageMax))).serialized
    }

    /// Records a finished verification: replaces the entries that it `covered` with the differences that it `found`.
    package mutating func replaceEntries(_ covered: (Difference) -> Bool, found: Set<Difference>) {
        entries = Set((entries.filter { !covered($0) }.union(found)).sorted().prefix(Self.entriesMax))
    }

    /// Returns a message for the operator, or nil if none of these nodes is known to differ.
    package func healthMessage(of members: Set<NodeID>) -> String? {
        let findings: [String] = [
            ofDefinitions.list(of: members).map { "definitions or accounts differ from the master's on \($0)" },
            ofTables.list(of: members).map { ".verify found differences from the master on \($0)" },
        ].compactMap(\.self)
        return findings.isEmpty
            ? nil : "Not all nodes hold the same: \(findings.joined(separator: ", and ")); run .rebuild on those nodes."
    }

    private func list(of members: Set<NodeID>) -> String? {
        let byNode = Dictionary(grouping: entries.filter { members.contains($0.node) }.sorted(), by: \.node).sorted {
            $0.key < $1.key
        }
        guard !byNode.isEmpty else { return nil }
        let nodes = byNode.map { node, found in
            let named = found.prefix(Self.tablesPerMessageMax).map(\.name.description).joined(separator: ", ")
            return
                """
                node \(node) \
                (\(named)\(found.count > Self.tablesPerMessageMax ? " and \(found.count - Self.tablesPerMessageMax) more" : ""))
                """
        }
        return nodes.joined(separator: ", ")
    }

    // MARK: Serialization

    /// The stored form. Each entry has three NUL-terminated fields: node, database and table. No name can contain a NUL
    /// byte.
    package var serialized: String {
        entries.sorted().map { "\($0.node)\0\($0.name.database)\0\($0.name.table ?? "")\0" }.joined()
    }

    /// Returns nil if the text is malformed.
    package init?(text: String) {
        let words = text.split(separator: "\0", omittingEmptySubsequences: false).dropLast()
        guard text.isEmpty || text.hasSuffix("\0"), words.count % 3 == 0, words.count <= 3 * Self.entriesMax else {
            return nil
        }
        entries = []
        var rest = words[...]
        while let node = rest.popFirst(), let database = rest.popFirst(), let table = rest.popFirst() {
            guard let id = NodeID(node) else { return nil }
            entries.insert(
                Difference(id, TableName(database: String(database), table: table.isEmpty ? nil : String(table)))
            )
        }
    }
}

extension KnownDifferences: TextCodable {
    package init?(wireText: String) { self.init(text: wireText) }
    package var wireText: String { serialized }
}
