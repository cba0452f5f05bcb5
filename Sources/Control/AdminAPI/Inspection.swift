import ClusterModel

/// The result of `.inspect`: facts about one node, as rows of name and value. A fact that the node could not determine
/// is left out.
package struct Inspection: Equatable, Sendable {
    package enum Number: String, Sendable, CaseIterable {
        case unixTimeMs = "time_ms"
        case memoryBytes = "memory_bytes"
        /// The size of the files that a snapshot copies.
        case fileBytes = "data.file_bytes"
        /// The size of the InnoDB tables and their indexes.
        case tableBytes = "data.table_bytes"
        case isDiskLow = "disk.low"
        /// The median time to append a block and sync it.
        case fsyncMicroseconds = "disk.fsync_us"
        case certificateDaysLeft = "certificate.days_left"
        case keylessTableCount = "tables.keyless"
        case nonTransactionalTableCount = "tables.non_transactional"
        case divergingTableCount = "tables.diverging"
        /// The revision of the node's copy of the cluster's configuration.
        case configurationVersion = "configuration.version"
        /// It is 1 if the node has a webhook or `events.command`, and otherwise 0.
        case alarms
    }

    /// The groups of facts whose names vary. The name follows the group and a dot.
    package enum Group: String, Sendable, CaseIterable {
        /// The database's global variables.
        case variable
        /// The node's configuration, without secrets.
        case setting
        /// The first tables without a key, and the first that are not transactional, each with its engine.
        case keyless, nonTransactional = "non_transactional"
        /// The steps that give each of those tables a key. Release 0.4.0 reports none.
        case keylessFix = "keyless_fix"
        /// The first tables that MariaDB replicates wrongly, each with a column, a reason, a semicolon and a remedy.
        case diverging
        /// The IDs of the members to which this node cannot connect, each with the reason.
        case unreachable
        /// The address that this node has tried for each of those members.
        case unreachableAddress = "unreachable_address"
        /// The features of this node that a master may need, such as a port, a certificate or a plugin. The value is
        /// the kind.
        case feature
        /// The work that this node cannot do now, each with the reason.
        case obstacle
        /// The accounts of the users that have a local one, as `user@host`, each with its host.
        case account
        /// From a master: the sessions that a failover would end, as kinds of state, a colon and an account, each with
        /// their number.
        case sessionsAtRisk = "sessions_at_risk"
        /// The fingerprints of keys.
        case fingerprint
        /// The reason why a part of the inspection failed.
        case error
    }

    package static let tablesListedMax: Int = 50

    private var facts: [String: String] = [:]

    package init() {}

    package init(rows: [[String?]]) {
        for fact in rows.filter({ $0.count == 2 }).namedValues { facts[fact.name] = fact.value }
    }

    package var table: AdminTable {
        AdminTable(["name", "value"], facts.sorted { $0.key < $1.key }.map { [$0.key, $0.value] })
    }

    package subscript(number: Number) -> Int? {
        get { facts[number.rawValue].flatMap { Int($0) } }
        set { facts[number.rawValue] = newValue.map(String.init) }
    }

    package subscript(group: Group, name: String) -> String? {
        get { facts["\(group.rawValue).\(name)"] }
        set { facts["\(group.rawValue).\(name)"] = newValue }
    }

    /// The facts of a group, sorted by name.
    package func all(_ group: Group) -> [(name: String, value: String)] {
        let prefix = (group.rawValue + ".").utf8
        return facts.filter { $0.key.utf8.starts(with: prefix) }.sorted { $0.key < $1.key }.map {
            (String(decoding: $0.key.utf8.dropFirst(prefix.count), as: UTF8.self), $0.value)
        }
    }

    /// Returns a server variable's value, or a placeholder if a variable of that name can hold a secret or SQL.
    package static func redacted(_ value: String, ofVariable name: String) -> String {
        let words = name.split { $0 == "_" || $0 == "-" || $0 == "." }
        return words.contains { ["password", "secret", "token", "auth", "filekey", "init", "url"].contains($0) }
            ? "(hidden)" : value
    }
}
