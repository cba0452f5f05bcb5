import ClusterModel

/// A mariadbd option that the operator adds, passed as `--name=value`.
package struct ServerSetting: Sendable, Equatable {
    /// The name without leading dashes, such as `innodb-buffer-pool-size`.
    package var name: String
    package var value: String

    package init(name: String, value: String) {
        self.name = name
        self.value = value
    }

    /// Besides the character set, a node's defaults that an application can notice.
    package static let applicationDefaults: [ServerSetting] = [
        ServerSetting(name: "default-storage-engine", value: "InnoDB"),
        ServerSetting(name: "max-allowed-packet", value: "64M"),
    ]

    private static let valuelessOptions: Set<String> = ["ansi", "safe_mode", "skip_host_cache"]
    /// These options determine the format of the data files, so the files must be created with them.
    private static let fileFormatOptions: Set<String> = [
        "innodb_page_size", "innodb_data_file_path", "innodb_undo_tablespaces", "innodb_checksum_algorithm",
        "lower_case_table_names",
    ]

    /// The name with underscores and without the `loose` prefix.
    var normalizedName: String { String(name.replacing("-", with: "_").trimmingPrefix("loose_")) }

    var affectsFileFormat: Bool { Self.fileFormatOptions.contains(normalizedName) }

    /// The arguments with which a temporary server treats data as the node's own does.
    package static func arguments(for settings: [ServerSetting]) -> [String] {
        Arguments.characterSetDefaults(for: settings) + settings.flatMap(\.arguments)
    }

    package static func isZoneName(_ zone: String) -> Bool {
        zone.first?.isLetter == true && zone.uppercased() != "SYSTEM"
    }

    var isSecret: Bool { isSecretOption(name, value: value) }

    /// The setting in an option file.
    package var optionFileLines: [String] {
        let isZone: Bool = normalizedName == "default_time_zone"
        return (isSecret || isZone ? ["--\(name)=\(value)"] : arguments).map { argument in
            let parts: [Substring] = argument.dropFirst(2).split(
                separator: "=",
                maxSplits: 1,
                omittingEmptySubsequences: false
            )
            return parts.count == 1
                ? String(parts[0]) : "\(parts[0]) = \(Quoting.stringLiteral(String(parts[1]), in: "\""))"
        }
    }

    /// The setting on mariadbd's command line. `ServerProcess` passes a secret one in a file instead.
    var arguments: [String] {
        guard !isSecret else { return [] }
        // The server would not start without the zone in its tables, which a new node has yet to receive.
        // `GlobalsAdmin` sets it later.
        if normalizedName == "default_time_zone", Self.isZoneName(value) { return [] }
        if ["ignore_db_dirs", "performance_schema_instrument"].contains(normalizedName) {
            return value.split(separator: ",").map { "--\(name)=\($0)" }
        }
        // This flag has had no effect since MariaDB 10.1, whose successors print it until 11.0 refuses it.
        if normalizedName == "optimizer_switch" {
            return ["--\(name)=\(FlagSet(value).removing("engine_condition_pushdown").text)"]
        }
        let isOff = ["OFF", "FALSE", "0"].contains(value.uppercased())
        if Self.valuelessOptions.contains(normalizedName) { return isOff ? [] : ["--\(name)"] }
        // With these prefixes, mariadbd treats every value except 0 as true.
        if isOff, ["skip_", "disable_", "enable_"].contains(where: normalizedName.hasPrefix) { return ["--\(name)=0"] }
        return ["--\(name)=\(value)"]
    }
}

/// A `localhost` database account for the node's own use. It is recreated at every start.
package struct ServerAccount: Sendable, Equatable {
    package var name: String
    package var password: String
    /// The text between `GRANT` and `TO`, such as `SELECT, INSERT ON *.*`.
    package var privileges: [String]

    package init(name: String, password: String, privileges: [String]) {
        self.name = name
        self.password = password
        self.privileges = privileges
    }
}

/// The configuration of a private server.
package struct PrivateServerOptions: Sendable {
    /// The absolute path of the node's data directory. The server's files are in its `mariadb` subdirectory and its log
    /// is `mariadb.log`.
    package var dataDirectory: String
    /// Must be unique in the cluster and not 0.
    package var serverID: UInt32
    /// The settings that replication depends on. They override the operator's.
    package var requiredSettings: [ServerSetting]
    /// Makes crash recovery roll back unacknowledged commits and truncate the binlog. The server refuses to start if
    /// that is impossible.
    package var rollsBackWaitingCommits = false
    /// The path or name of mariadbd, or nil to search the standard directories.
    package var program: String?
    /// The path or name of mariadb-install-db, or nil to search the standard directories.
    package var installProgram: String?
    /// The operator's options. The options that the node depends on override them.
    package var operatorSettings: [ServerSetting] = []
    /// The first one has all privileges.
    package var accounts: [ServerAccount] = []
    package var connectionsMax = defaultConnectionsMax
    static let defaultConnectionsMax: Int = 512
    /// The server's key and certificate, and its trusted CAs, as PEM, for accounts that require TLS. Nil disables TLS.
    package var tlsCredentials: (identity: String, authorities: String)?
    /// Startup fails if the log does not grow for this long. While the log grows, as during crash recovery, startup may
    /// take up to an hour.
    package var startTimeoutMs: UInt64 = 60_000
    /// The time between SIGTERM and SIGKILL.
    package var stopTimeoutMs: UInt64 = 30_000

    package init(directory: String, serverID: UInt32, required: [ServerSetting]) {
        self.dataDirectory = directory
        self.serverID = serverID
        self.requiredSettings = required
    }
}
