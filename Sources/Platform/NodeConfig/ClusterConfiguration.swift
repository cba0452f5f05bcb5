package import ClusterModel

/// The configuration values that a cluster has chosen for all of its nodes. Every node stores a copy.
///
/// Each key is a last-writer-wins register, so copies can be merged in any order and still converge. A removed key keeps its stamp.
package struct ClusterConfiguration: Equatable, Sendable {
    /// Orders the changes of a key.
    package struct Stamp: Comparable, Sendable {
        /// It exceeds every version that the author has seen.
        let version: Int
        /// A word that breaks the tie between concurrent authors.
        let author: String

        package init(version: Int, author: String) {
            self.version = version
            self.author = author
        }

        package static func < (a: Stamp, b: Stamp) -> Bool { (a.version, a.author) < (b.version, b.author) }
    }

    private struct Entry: Equatable {
        let stamp: Stamp
        let value: String?
    }

    package static let textBytesMax: Int = 512 << 10
    private static let versionMax: Int = 1 << 52

    private var entries: [String: Entry] = [:]

    package init() {}

    /// - Parameter changes: the new values, each on one line. Nil removes a key.
    package init(_ changes: [String: String?], at stamp: Stamp) { entries = changes.mapValues { Entry(stamp: stamp, value: $0) } }

    package subscript(key: String) -> String? { entries[key]?.value }

    package var values: [String: String] { entries.compactMapValues(\.value) }

    /// All keys including the removed ones, the least recently changed first.
    package var keys: [String] { entries.sorted { ($0.value.stamp, $0.key) < ($1.value.stamp, $1.key) }.map(\.key) }

    package var version: Int { entries.values.map(\.stamp.version).max() ?? 0 }

    package func merging(_ other: ClusterConfiguration) -> ClusterConfiguration {
        var merged: ClusterConfiguration = self
        merged.entries.merge(other.entries) { a, b in
            (a.stamp, a.value.map { "=" + $0 } ?? "") < (b.stamp, b.value.map { "=" + $0 } ?? "") ? b : a
        }
        return merged
    }

    package func filter(_ isIncluded: (String) -> Bool) -> ClusterConfiguration {
        var part: ClusterConfiguration = self
        part.entries = entries.filter { isIncluded($0.key) }
        return part
    }

    // MARK: Text format

    /// Each line has a key, a version, an author and, unless the key was removed, a value. One space separates them.
    package var text: String {
        entries.sorted { $0.key < $1.key }.map { key, entry in
            "\(key) \(entry.stamp.version) \(entry.stamp.author)" + (entry.value.map { " " + $0 } ?? "") + "\n"
        }.joined()
    }

    /// Returns nil if the text is malformed or too long.
    package init?(text: some StringProtocol) {
        guard text.utf8.count <= Self.textBytesMax else { return nil }
        for line in text.utf8.split(separator: 0x0A) {
            let words: [String] = line.split(separator: 0x20, maxSplits: 3, omittingEmptySubsequences: false).map {
                String(decoding: $0, as: UTF8.self)
            }
            guard words.count >= 3, let version = Int(words[1]), (1...Self.versionMax).contains(version), line.allSatisfy({ $0 >= 0x20 })
            else { return nil }
            entries[words[0]] = Entry(stamp: Stamp(version: version, author: words[2]), value: words.dropFirst(3).first)
        }
    }
}

/// An entry of the cluster's configuration that concerns one node.
package enum NodeEntry: String, Sendable {
    /// The node's `site`, which the node publishes.
    case site
    /// The node publishes this entry while its `failover.votes` is false.
    case nonVoter
    /// An operator's value for the node's `failover.votes`.
    case votes

    static let prefix: String = "node."

    package func key(of id: some CustomStringConvertible) -> String { "\(Self.prefix)\(id).\(rawValue)" }

    /// Returns the node that the key concerns, if the key is of this kind.
    package func node(in key: String) -> NodeID? {
        key.split(separator: ".").dropFirst().first.flatMap { NodeID($0) }.flatMap { self.key(of: $0) == key ? $0 : nil }
    }
}
