import ByteCoding
import ClusterModel
import Digests
import MariaDBConnector
import NodeConfig

/// The first accounts and database of a new cluster, as statements that can be repeated and that contain no password.
struct InitialAccounts {
    private(set) var statements: [String] = []
    private(set) var database: String?
    /// The password that `MARIADB_RANDOM_ROOT_PASSWORD` asked for.
    private(set) var generatedRootPassword: String?

    /// The values that scripts find in their environment, with `_FILE` resolved and under both prefixes.
    private(set) var scriptVariables: [String: String] = [:]
    private(set) var loadsTimeZones: Bool = false

    /// The official image gives these variables a meaning that a node has no use for.
    static let ignoredNames: [String] = [
        "MARIADB_MYSQL_LOCALHOST_USER", "MARIADB_MYSQL_LOCALHOST_GRANTS", "MARIADB_HEALTHCHECK_GRANTS",
    ]
    private static let aliasedNames: [String] = [
        "ROOT_HOST", "DATABASE", "USER", "PASSWORD", "ROOT_PASSWORD", "RANDOM_ROOT_PASSWORD", "INITDB_SKIP_TZINFO",
    ]
    private static let plainNames: [String] = [
        "PASSWORD_HASH", "ROOT_PASSWORD_HASH", "USER_HOST", "REPLICATION_USER", "REPLICATION_PASSWORD",
        "REPLICATION_PASSWORD_HASH",
    ]

    static func passwordHash(_ password: String) -> String {
        "*" + Hex.encode(Digests.sha1(Digests.sha1(Array(password.utf8)))).uppercased()
    }

    init(administrator user: String, password: String) {
        addAccount(user, "%", hash: Self.passwordHash(password), grant: "*.*", mayGrant: true)
    }

    /// Reads the variables of the official MariaDB image. Source: its `docker-entrypoint.sh`.
    init(_ environment: EnvironmentVariables) throws(EnvironmentVariables.Failure) {
        // Applications use names such as MYSQL_USER too, so that prefix counts only together with a choice of root
        // password.
        let rootNames = [
            "ROOT_PASSWORD", "ROOT_PASSWORD_FILE", "ROOT_PASSWORD_HASH", "ROOT_PASSWORD_HASH_FILE",
            "RANDOM_ROOT_PASSWORD", "ALLOW_EMPTY_PASSWORD",
        ]
        let readsAliases = rootNames.contains {
            environment.names.contains("MYSQL_" + $0) || environment.names.contains("MARIADB_" + $0)
        }
        func value(_ name: String) throws(EnvironmentVariables.Failure) -> String? {
            if let found = try environment.read("MARIADB_" + name) { return found.value }
            return readsAliases ? try environment.read("MYSQL_" + name)?.value : nil
        }
        func hash(_ name: String) throws(EnvironmentVariables.Failure) -> String? {
            guard let hash = try value(name + "_HASH") else { return try value(name).map(Self.passwordHash) }
            guard hash.utf8.count == 41, hash.first == "*", hash.dropFirst().allSatisfy(\.isHexDigit) else {
                throw EnvironmentVariables.Failure(
                    "MARIADB_\(name)_HASH",
                    "must be the result of SELECT PASSWORD('…'): * and 40 hexadecimal digits"
                )
            }
            return hash
        }
        guard try environment.read("MARIADB_MASTER_HOST") == nil else {
            throw EnvironmentVariables.Failure(
                "MARIADB_MASTER_HOST",
                "a node cannot be another server's replica; use DDBNODE_MASTER to join a cluster, or ddbnode import"
            )
        }
        scriptVariables = ["MARIADB_ROOT_HOST": "%", "MYSQL_ROOT_HOST": "%", "MARIADB_USER_HOST": "%"]
        for name in Self.aliasedNames + Self.plainNames {
            guard let text = try value(name) else { continue }
            scriptVariables["MARIADB_" + name] = text
            if Self.aliasedNames.contains(name) { scriptVariables["MYSQL_" + name] = text }
        }
        let skipsTimeZones: Bool = try value("INITDB_SKIP_TZINFO") != nil
        defer { loadsTimeZones = !skipsTimeZones && !statements.isEmpty }
        var rootHash = try hash("ROOT_PASSWORD")
        if try value("RANDOM_ROOT_PASSWORD") != nil {
            generatedRootPassword = try? Digests.randomHex(16)
            rootHash = generatedRootPassword.map(Self.passwordHash)
        } else if rootHash == nil,
            try value("ALLOW_EMPTY_ROOT_PASSWORD") != nil || environment.names.contains("MYSQL_ALLOW_EMPTY_PASSWORD")
        {
            rootHash = ""
        }
        if let rootHash { addRoot(host: try value("ROOT_HOST") ?? "%", hash: rootHash) }
        database = try value("DATABASE")
        if let database { statements.append("CREATE DATABASE IF NOT EXISTS \(Quoting.identifier(database));") }
        if let replicator = try value("REPLICATION_USER") {
            guard let hash = try hash("REPLICATION_PASSWORD") else {
                throw EnvironmentVariables.Failure("MARIADB_REPLICATION_USER", "needs MARIADB_REPLICATION_PASSWORD too")
            }
            addAccount(replicator, "%", hash: hash, grant: nil, mayGrant: false)
            statements.append("GRANT REPLICATION SLAVE ON *.* TO \(Quoting.identifier(replicator))@`%`;")
        }
        guard let user = try value("USER") else { return }
        guard user != "root" else {
            throw EnvironmentVariables.Failure(
                "MARIADB_USER",
                "must not be root; MARIADB_ROOT_PASSWORD creates that account"
            )
        }
        guard let userHash = try hash("PASSWORD") else {
            throw EnvironmentVariables.Failure("MARIADB_USER", "needs MARIADB_PASSWORD too")
        }
        // In a grant, `_` and `%` in a database name are wildcards.
        let pattern = database.map {
            String(
                String.UnicodeScalarView(
                    $0.unicodeScalars.flatMap { "_%\\".unicodeScalars.contains($0) ? ["\\", $0] : [$0] }
                )
            )
        }
        addAccount(
            user,
            try value("USER_HOST") ?? "%",
            hash: userHash,
            grant: pattern.map { Quoting.identifier($0) + ".*" },
            mayGrant: false
        )
    }

    private mutating func addRoot(host: String, hash: String) {
        for host in host == "%" ? [host] : [DatabaseAccount.localRootHost] + (host == "localhost" ? [] : [host]) {
            addAccount("root", host, hash: hash, grant: "*.*", mayGrant: true)
        }
    }

    private mutating func addAccount(_ user: String, _ host: String, hash: String, grant: String?, mayGrant: Bool) {
        let account = Quoting.identifier(user) + "@" + Quoting.identifier(host)
        statements.append("CREATE USER IF NOT EXISTS \(account) IDENTIFIED BY PASSWORD '\(hash)';")
        if let grant {
            statements.append("GRANT ALL PRIVILEGES ON \(grant) TO \(account)\(mayGrant ? " WITH GRANT OPTION" : "");")
        }
    }
}
