import AdminAPI
import BlockingClient
import ClusterModel

/// The part of a check that concerns accounts and definers.
struct AccountCheck {
    let source: BlockingConnection
    let target: BlockingConnection
    let findings: Findings

    func run() throws(OperationFailure) {
        let accounts: [Account] = try Account.converted(from: source)
        let existing: Set<String> = Set(try Account.list(on: target).map(\.quotedName))
        for account in accounts {
            guard account.isPublic || !existing.contains(account.quotedName) else {
                findings.add(
                    .warning,
                    "account",
                    "The account \(account.quotedName) is left out, because the cluster has one of that name.",
                    "Rename one of them if both are needed.",
                    naming: account.plainName
                )
                continue
            }
            findings.add(account.losses)
            for grant in account.grants where source.versionNumber / 100 != target.versionNumber / 100 {
                guard let error = try target.syntaxError(in: Array(grant.grantSQL(to: account.quotedName).utf8)) else {
                    continue
                }
                findings.add(
                    .obstacle,
                    "privilege",
                    "The account \(account.quotedName) has a privilege that the cluster lacks: \(error).",
                    "Revoke it, or install the source's MariaDB series on the nodes."
                )
            }
        }
        for warning in LocalLogins.warnings(for: accounts.map { ($0.user, $0.host) }) {
            findings.add(.warning, "account", warning.message, warning.fix)
        }
        for account in accounts where !account.isRole && GatewayLogins.isLocal(account.host) {
            let hasOthers: Bool = accounts.contains {
                $0.user == account.user && !$0.isRole && !GatewayLogins.isLocal($0.host)
            }
            findings.add(
                .warning,
                "local-account",
                """
                The account \(account.plainName) matches no login through a gateway, for which the master takes the \
                gateway's address.
                """
                    + (hasOthers
                        ? " Another account of that user may match in its place, with its own password and privileges."
                        : ""),
                """
                If an application uses it, run this after ddbnode import start: ddbnode gateway allow \
                \(account.plainName)
                """,
                naming: account.plainName + ":gateway"
            )
        }
        try checkRoot()
        findings.add(try Account.unlistedGrants(on: source))
        try checkDefiners()
        if source.isMariaDB {
            try checkPlugins(accounts)
            try checkWriters()
        } else if let roles = try mandatoryRoles() {
            findings.add(
                .obstacle,
                "conversion",
                "Every account has the roles \(roles), and MySQL's roles cannot be imported.",
                "Grant their privileges directly, and clear mandatory_roles."
            )
        }
    }

    /// Nothing shows whether a job uses the account, because it connects only while it runs.
    private func checkRoot() throws(OperationFailure) {
        guard try Account.list(on: source).contains(where: { $0.plainName == "root@localhost" }) else { return }
        findings.add(
            .warning,
            "root-login",
            """
            The account root@localhost is not imported. Once a gateway has this server's socket, a job that runs as root, \
            such as a nightly mariadb-dump, gets error 1045.
            """,
            """
            If there is such a job, run CREATE USER dump@localhost IDENTIFIED BY '<password>'; GRANT SELECT, SHOW VIEW, \
            TRIGGER, EVENT, LOCK TABLES ON *.* TO dump@localhost on the source. Put that login under [mariadb-dump] in \
            /root/.my.cnf, and run ddbnode gateway allow dump@localhost after ddbnode import start.
            """
        )
    }

    private func checkPlugins(_ accounts: [Account]) throws(OperationFailure) {
        let sql =
            """
            SELECT PLUGIN_NAME, PLUGIN_LIBRARY FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE' AND \
            PLUGIN_LIBRARY IS NOT NULL
            """
        let present = try target.textDictionary(sql)
        for (plugin, library) in try source.textDictionary(sql).sorted(by: <)
        where present[plugin] == nil && !library.hasPrefix("provider_") {
            findings.add(
                accounts.contains { $0.plugin == plugin } ? .obstacle : .warning,
                "plugin",
                "The source has the plugin \(plugin), and the cluster has not.",
                """
                Add \"plugin_load_add\": \"\(library)\" to database.options on all nodes, then run ddbnode restart \
                --rolling.
                """
            )
        }
    }

    /// The roles that MySQL gives to every account, or nil if there are none.
    private func mandatoryRoles() throws(OperationFailure) -> String? {
        let roles: String = try source.textValue("SELECT @@GLOBAL.mandatory_roles")
        return roles.isEmpty ? nil : roles
    }

    private func checkWriters() throws(OperationFailure) {
        let connected = try source.textColumn(
            """
            SELECT DISTINCT p.USER FROM information_schema.PROCESSLIST p JOIN information_schema.USER_PRIVILEGES g \
            ON LEFT(g.GRANTEE, CHAR_LENGTH(p.USER) + 3) = CONCAT('''', p.USER, '''@') \
            WHERE g.PRIVILEGE_TYPE = 'READ_ONLY ADMIN' AND p.USER <> SUBSTRING_INDEX(USER(), '@', 1)
            """
        )
        for user in connected {
            findings.add(
                .warning,
                "privileged-writer",
                "The user \(user) is connected, and can write while the source is read-only.",
                "Stop that client before the cutover, or revoke READ_ONLY ADMIN from it and make it reconnect."
            )
        }
    }

    /// An object whose definer is left out is imported without an error, and fails only when it is used.
    private func checkDefiners() throws(OperationFailure) {
        func name(_ account: Account) -> String { account.user + "@" + account.host }
        let reserved = try Account.list(on: source).filter(\.isReserved)
        let missing = Set(reserved.map(name)).subtracting(try Account.list(on: target).map(name))
        let queries = [
            ("trigger", "TRIGGER_SCHEMA", "TRIGGER_NAME", "TRIGGERS", "TRUE"),
            ("event", "EVENT_SCHEMA", "EVENT_NAME", "EVENTS", "TRUE"),
            ("routine", "ROUTINE_SCHEMA", "ROUTINE_NAME", "ROUTINES", "SECURITY_TYPE = 'DEFINER'"),
            ("view", "TABLE_SCHEMA", "TABLE_NAME", "VIEWS", "SECURITY_TYPE = 'DEFINER'"),
        ]
        for (kind, database, object, view, condition) in queries {
            let sql =
                """
                SELECT \(database), \(object), DEFINER FROM information_schema.\(view) WHERE \
                \(Table.isImported(database)) AND \(condition)
                """
            let objects: [(name: QualifiedName, definer: String)] = try source.textRows(sql).decode {
                (name: QualifiedName(row: &$0), definer: $0.text())
            }
            for (name, definer) in objects where missing.contains(definer) {
                findings.add(
                    .obstacle,
                    "definer",
                    """
                    The \(kind) \(name.quoted) runs as \(definer), an account that is not imported.
                    """,
                    "Create it again with DEFINER=root@localhost, or with an account of the application."
                )
            }
        }
    }
}
