package import ClusterModel
import NodeConfig

/// The master's copy of the cluster's configuration in `ddbnode.configuration`, which puts its changes into the log.
///
/// The transaction that records a change of an option also removes that option's `SET GLOBAL`, so the later of the two
/// wins on every node and after every restore. A restored cluster takes its configuration from this table.
package enum RecordedConfiguration {
    package static let selectSQL: String = "SELECT name, value, revision, author FROM ddbnode.configuration"
    private static let createTableSQL: String = """
        CREATE TABLE IF NOT EXISTS ddbnode.configuration (name VARCHAR(128) CHARACTER SET ascii NOT NULL PRIMARY KEY, \
        value TEXT CHARACTER SET utf8mb4 NULL, revision BIGINT NOT NULL, author TINYTEXT CHARACTER SET utf8mb4 NOT \
        NULL) ENGINE=InnoDB
        """

    package static func configuration(rows: [[String?]]) -> ClusterConfiguration {
        let entries: [(String, ClusterConfiguration.Entry)] = rows.decode { row in
            let key: String? = row.optionalText()
            let value: String? = row.optionalText()
            let revision: Int? = row.number()
            let author: String = row.text()
            guard let key, let revision else { return nil }
            return (key, ClusterConfiguration.Entry(value: value, revision: revision, author: author))
        }
        return ClusterConfiguration(entries: Dictionary(entries) { $1 })
    }

    /// An entry of release 0.3.0 may be older than a `SET GLOBAL`, so it removes none.
    static func recordingSQL(_ wanted: ClusterConfiguration, recorded: ClusterConfiguration, globals: StoredGlobals)
        -> [String]
    {
        let statements: [String] = wanted.keys.flatMap { key -> [String] in
            guard let entry = wanted.entries[key], entry != recorded.entries[key] else { return [] }
            let option: String? = entry.author == ClusterConfiguration.Entry.master ? ClusterKeys.option(in: key) : nil
            let values: [String] = [key, entry.value, "\(entry.revision)", entry.author].map {
                $0.map { Quoting.stringLiteral($0) } ?? "NULL"
            }
            return ["REPLACE INTO ddbnode.configuration VALUES (\(values.joined(separator: ", ")))"]
                + (option.map(globals.names(ofOption:)) ?? []).map(StoredGlobals.deletingSQL)
        }
        guard !statements.isEmpty else { return [] }
        return (recorded.entries.isEmpty ? [createTableSQL] : []) + ["START TRANSACTION"] + statements + ["COMMIT"]
    }
}
