import BlockingClient
import ByteCoding
import ClusterModel
import Digests

/// An account or a role, with the statements that recreate it.
struct Account: Equatable, Sendable {
    private static let reservedUsers: Set<String> = [
        "", "mariadb.sys", "debian-sys-maint", "rdsadmin", "rdsrepladmin", TargetCluster.accountsUser,
        TargetCluster.reverseUser,
    ]
    /// An account has been dropped since it was listed.
    private static let absenceErrors: Set<UInt32> = [1133, 1141, 1396]

    let user: String
    let host: String
    let isRole: Bool
    let plugin: String
    /// The CREATE statement, and any that complete it.
    var login: [String] = []
    var grants: [Grant] = []
    /// The Unix time from which the password's lifetime counts, or nil if the server has none.
    var passwordTime: Int?
    /// The grants and credentials that the conversion has left out.
    var losses: [Loss] = []

    var quotedName: String {
        isPublic ? "PUBLIC" : Quoting.identifier(user) + (isRole ? "" : "@" + Quoting.identifier(host))
    }
    /// The beginning of the names of its differences.
    var plainName: String { isRole ? user : user + "@" + host }
    var isPublic: Bool { isRole && user == "PUBLIC" }
    var dropSQL: String { "DROP \(isRole ? "ROLE" : "USER") IF EXISTS \(quotedName)" }

    /// Whether the account belongs to a server's installation or to a node. The cluster has its own.
    var isReserved: Bool {
        Self.reservedUsers.contains(user) || user.hasPrefix("ddbnode_") || user.hasPrefix("mysql.")
            || ["root", "mysql"].contains(user) && ["localhost", "127.0.0.1", "::1"].contains(host)
    }

    var loginKey: [UInt8] { Array(login.joined(separator: "; ").utf8) }

    /// A short digest stands for each password hash.
    var loginWithoutSecrets: String {
        var tokens: [DDLToken] = DDLToken.split(loginKey)
        for index in tokens.indices.dropFirst()
        where tokens[index].isString && ["password", "using"].contains(tokens[index - 1].word) {
            tokens[index].bytes = Array("<digest \(Hex.encode(Digests.sha256(tokens[index].bytes)).prefix(4))>".utf8)
        }
        return tokens.text
    }

    /// Returns the accounts without their statements, roles first.
    static func list(on server: BlockingConnection) throws(OperationFailure) -> [Account] {
        let rest: String =
            server.isMariaDB
            ? """
            is_role, plugin, JSON_VALUE(Priv, '$.password_last_changed') FROM mysql.user JOIN mysql.global_priv USING \
            (User, Host)
            """
            : "'N', plugin, UNIX_TIMESTAMP(password_last_changed) FROM mysql.user"
        return try server.textRows("SELECT User, Host, \(rest) ORDER BY 3 DESC, 1, 2").decode { row in
            Account(
                user: row.text(),
                host: row.text(),
                isRole: row.text() == "Y",
                plugin: row.text(),
                passwordTime: Int(row.text()).flatMap { $0 > 0 ? $0 : nil }
            )
        }
    }

    /// Returns those that are not reserved.
    static func all(on server: BlockingConnection) throws(OperationFailure) -> [Account] {
        var all: [Account] = []
        for var account in try list(on: server) where !account.isReserved {
            do throws(OperationFailure) { try account.read(from: server) } catch {
                if absenceErrors.contains(error.number) { continue }
                throw error.explaining("the account \(account.quotedName) cannot be read")
            }
            all.append(account)
        }
        return all
    }

    /// Returns the accounts as the cluster must get them.
    static func converted(from source: BlockingConnection) throws(OperationFailure) -> [Account] {
        let hasLiteralNames: Bool =
            source.isMariaDB ? false : try source.textValue("SELECT @@GLOBAL.partial_revokes") == "1"
        return try all(on: source).map { found in
            var account: Account = found
            account.leaveOut(
                where: \.isProxy,
                "A node cannot grant PROXY.",
                fix: "Grant the privileges directly, if the account needs them."
            )
            if !source.isMariaDB { account.convertFromMySQL(hasLiteralNames: hasLiteralNames) }
            return account
        }
    }

    /// Finds the rows of the privilege tables that SHOW GRANTS omits, because somebody has inserted them directly.
    static func unlistedGrants(on source: BlockingConnection) throws(OperationFailure) -> [Loss] {
        let imported: [Account] = try list(on: source)
        var losses: [Loss] = []
        for table in ["db", "tables_priv", "procs_priv"] {
            // Each of these tables begins with the columns Host, Db and User.
            for fields in try source.textRows("SELECT * FROM mysql.\(table)") {
                var row: RowReader = RowReader(fields)
                let host: String = row.text()
                let database: String = row.text()
                let user: String = row.text()
                let owner: Account? = imported.first { $0.user == user && $0.host == host }
                let isEmpty: Bool = table == "db" && !row.rest.contains("Y")
                guard isEmpty ? owner?.isReserved != true : owner == nil else { continue }
                let subject: String = "A row of mysql.\(table) for \(user)@\(host) and the database \(database)"
                losses.append(
                    Loss(
                        "\(user)@\(host):unlisted-\(table):\(database)",
                        of: "a row of mysql.\(table)",
                        subject
                            + (isEmpty
                                ? " withholds what wider grants allow, which GRANT cannot express."
                                : " belongs to no account, and is left out."),
                        fix: "Replace it with GRANT statements for the single databases, and delete it.",
                        isObstacle: isEmpty
                    )
                )
            }
        }
        return losses
    }

    mutating func read(from server: BlockingConnection) throws(OperationFailure) {
        grants = try server.textColumn("SHOW GRANTS FOR \(quotedName)").compactMap { Grant($0, grantee: user) }
        // A node grants some of its own tables and procedures to everybody.
        if isPublic { grants.removeAll { $0.database == "ddbnode" } }
        login = isRole ? ["CREATE ROLE \(quotedName)"] : try server.textColumn("SHOW CREATE USER \(quotedName)")
    }

    // MARK: Conversions

    private mutating func leaveOut(
        where isLost: (Grant) -> Bool,
        _ reason: String,
        fix: String,
        isObstacle: Bool = false
    ) {
        for grant in grants where isLost(grant) {
            let message: String = "The account \(quotedName) loses \(grant.summary). \(reason)"
            losses.append(
                Loss("\(plainName):lost-\(grant.aspect)", of: "\(grant)", message, fix: fix, isObstacle: isObstacle)
            )
        }
        grants.removeAll(where: isLost)
    }

    /// No account may gain a privilege, so it loses those that MariaDB cannot restrict as MySQL does.
    ///
    /// - Parameter hasLiteralNames: whether `_` and `%` in the name of a database are no wildcards.
    mutating func convertFromMySQL(hasLiteralNames: Bool) {
        convertMySQLLogin()
        leaveOut(
            where: { $0.kind == .role },
            "MySQL's roles cannot be imported.",
            fix: "Grant the role's privileges directly, and revoke the role.",
            isObstacle: true
        )
        leaveOut(
            where: { $0.kind == .privileges && $0.privileges.contains { $0.prefix { $0 != "(" }.contains("_") } },
            "MariaDB has no dynamic privileges.",
            fix: "Grant MariaDB's own after the cutover."
        )
        let revoked: [Grant] = grants.filter { $0.kind == .partialRevoke }
        let withheld: Set<String> = Set(revoked.flatMap(\.privileges))
        if !revoked.isEmpty {
            let names: String = withheld.sorted().joined(separator: ", ")
            losses.append(
                Loss(
                    "\(plainName):partial-revoke:\(names.replacing(" ", with: ""))",
                    of: revoked.map { "REVOKE \($0)" }.joined(separator: "; "),
                    "The account \(quotedName) loses its global \(names), because MariaDB has no partial revokes.",
                    fix: "Grant that for each database instead."
                )
            )
        }
        grants = grants.filter { $0.kind != .partialRevoke }.map { found in
            var grant: Grant = found
            let lost: Set<String> = grant.subject == "*.*" ? withheld.union(["CREATE ROLE", "DROP ROLE"]) : []
            grant.privileges = grant.privileges.filter { !lost.contains($0) }.map {
                $0 == "REPLICATION CLIENT" ? "BINLOG MONITOR" : $0
            }.sorted()
            if hasLiteralNames, grant.isBroad { grant.subject = grant.subject.replacing(/\\?([_%])/) { "\\" + $0.1 } }
            return grant
        }.filter { !$0.isEmpty }
    }

    /// MariaDB can verify only MySQL's native password hashes. Any other account is locked until it gets a new
    /// password. The clauses are in the order in which MariaDB prints them.
    private mutating func convertMySQLLogin() {
        let tokens: [DDLToken] = DDLToken.split(login.first ?? "")
        func clauses(_ phrases: String...) -> String {
            phrases.compactMap { tokens.range(of: $0) }.map { " " + tokens[$0].text }.joined()
        }
        let isNative: Bool = plugin == "mysql_native_password" && !tokens.has("and identified")
        let hash: String = isNative ? tokens.value(of: "as _").map { " IDENTIFIED BY PASSWORD " + [$0].text } ?? "" : ""
        let certificate: String = clauses("issuer _", "subject _", "cipher _")
        let limits: String = clauses(
            "max_queries_per_hour _",
            "max_updates_per_hour _",
            "max_connections_per_hour _",
            "max_user_connections _"
        )
        let expiry: String =
            tokens.has("password expire account")
            ? " PASSWORD EXPIRE" : clauses("password expire never", "password expire interval _ day")
        let parts: [String] = [
            "CREATE USER \(quotedName)", hash,
            certificate.isEmpty ? clauses("require ssl", "require x509") : " REQUIRE" + certificate,
            limits.isEmpty ? "" : " WITH" + limits, isNative ? clauses("account lock") : " ACCOUNT LOCK", expiry,
        ]
        login = [parts.joined()]
        guard !isNative else { return }
        losses.append(
            Loss(
                "\(plainName):password",
                of: "a password for \(plugin)",
                "The password of \(quotedName) cannot move (\(plugin)), so the account will be locked.",
                fix: "After the cutover: ALTER USER \(quotedName) IDENTIFIED BY '…' ACCOUNT UNLOCK;"
            )
        )
    }
}
