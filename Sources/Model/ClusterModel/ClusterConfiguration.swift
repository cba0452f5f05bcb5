/// The values that a cluster has chosen for all of its nodes. Only the master makes a new version, and every node
/// stores the whole document.
package struct ClusterConfiguration: Equatable, Codable, Sendable {
    /// Orders the versions of the document. The epoch is 0 until a master has stamped it.
    package struct Stamp: Comparable, Codable, Sendable {
        package var epoch: Epoch
        package var version: Int

        package init(epoch: Epoch, version: Int) {
            self.epoch = epoch
            self.version = version
        }

        package static func < (a: Stamp, b: Stamp) -> Bool { (a.epoch, a.version) < (b.epoch, b.version) }
    }

    package struct Entry: Equatable, Codable, Sendable {
        /// The author of the entries that a master has made for an operator.
        package static let master: String = "master"

        /// Nil for a key that was removed.
        package let value: String?
        /// The number of the change that has made this entry.
        package let revision: Int
        /// A word that breaks a tie between two writers of release 0.3.0.
        package let author: String

        package init(value: String?, revision: Int, author: String) {
            self.value = value
            self.revision = revision
            self.author = author
        }
    }

    /// One line of `ddbnode config history`. A nil value means that the cluster had none.
    package struct Change: Equatable, Codable, Sendable {
        package let time: Moment
        package let author: String, command: String, key: String
        package let value: String?, formerValue: String?

        package init(time: Moment, author: String, command: String, key: String, value: String?, formerValue: String?) {
            self.time = time
            self.author = String(author.prefix(200))
            self.command = command
            self.key = key
            self.value = value
            self.formerValue = formerValue
        }

        fileprivate var byteCount: Int {
            [author, key, value ?? "", formerValue ?? ""].reduce(100) { $0 + $1.utf8.count }
        }
    }

    /// The limit on keys and values together. The whole document must fit into one frame.
    package static let bytesMax: Int = 400 << 10
    package static let versionMax: Int = 1 << 52
    private static let historyBytesMax: Int = 64 << 10

    package var stamp: Stamp = Stamp(epoch: Epoch(rawValue: 0), version: 0)
    package private(set) var entries: [String: Entry]
    /// The oldest change comes first.
    package private(set) var history: [Change] = []

    /// Returns a document that no master has stamped. Of two such documents, one that has all changes of the other has
    /// the later stamp.
    package init(entries: [String: Entry] = [:]) {
        self.entries = entries
        stamp.version = entries.values.reduce(0) { min(Self.versionMax, $0 + $1.revision) }
    }

    package subscript(key: String) -> String? { entries[key]?.value }

    package var values: [String: String] { entries.compactMapValues(\.value) }

    /// All keys including the removed ones, the least recently changed first.
    package var keys: [String] {
        entries.sorted { ($0.value.revision, $0.key) < ($1.value.revision, $1.key) }.map(\.key)
    }

    /// The number of the latest change.
    package var revision: Int { entries.values.map(\.revision).max() ?? 0 }

    package var isStamped: Bool { stamp.epoch >= .first }

    package var isWithinLimits: Bool {
        (0...Self.versionMax).contains(stamp.version)
            && entries.values.allSatisfy { (1...Self.versionMax).contains($0.revision) }
            && entries.reduce(0) { $0 + 50 + $1.key.utf8.count + ($1.value.value?.utf8.count ?? 0) } <= Self.bytesMax
    }

    /// - Parameter changes: nil removes a key's value.
    package func setting(_ changes: [String: String?], author: String = Entry.master) -> ClusterConfiguration {
        var new: ClusterConfiguration = self
        new.entries.merge(changes.mapValues { [revision] in Entry(value: $0, revision: revision + 1, author: author) })
        { $1 }
        return new
    }

    /// Adds to the history, and forgets the oldest changes beyond its limit.
    package func recording(_ changes: [Change]) -> ClusterConfiguration {
        var new: ClusterConfiguration = self
        var bytesLeft: Int = Self.historyBytesMax
        new.history = (history + changes).reversed().prefix {
            bytesLeft -= $0.byteCount
            return bytesLeft >= 0
        }.reversed()
        return new
    }

    /// Takes the later entry of each key. Release 0.3.0 has no other order, so its documents are combined in this way.
    package func merging(_ other: ClusterConfiguration) -> ClusterConfiguration {
        func rank(_ entry: Entry) -> (Int, String, String) {
            (entry.revision, entry.author, entry.value.map { "=" + $0 } ?? "")
        }
        var merged: ClusterConfiguration = self
        merged.entries.merge(other.entries) { rank($0) < rank($1) ? $1 : $0 }
        return merged
    }

    /// Whether a member replaces this copy by one from the master of its present epoch.
    ///
    /// A copy of a later epoch comes from the side of a split that has lost, so it is replaced too.
    package func isReplaced(by offer: ClusterConfiguration, in epoch: Epoch) -> Bool {
        offer.stamp.epoch == epoch && (stamp.epoch != epoch || offer.stamp > stamp)
    }

    package func filter(_ isIncluded: (String) -> Bool) -> ClusterConfiguration {
        ClusterConfiguration(entries: entries.filter { isIncluded($0.key) })
    }
}
