import AdminAPI
import BlockingClient
import ClusterModel

/// Lists everything that would hinder an import, or that will differ afterwards, each with its fix. It changes nothing.
struct SourceCheck {
    typealias Severity = ImportFinding.Severity

    let findings: Findings = Findings()
    private let source: BlockingConnection
    private let target: BlockingConnection
    private let variables: [String: String]

    init(_ server: ImportSource, _ cluster: TargetCluster) throws(OperationFailure) {
        source = try server.connect()
        target = try cluster.connect(nil)
        variables = try source.variables()
        let mayRead = try checkPrivileges()
        checkVersion(isVerified: !server.trustedCAs.isEmpty)
        if source.isMariaDB { try checkBinlog() }
        try SchemaCheck(source: source, target: target, variables: variables, findings: findings).run(
            cluster,
            mayRead: mayRead
        )
        if mayRead {
            try AccountCheck(source: source, target: target, findings: findings).run()
            findings.add(try Self.lostObjects(from: source, to: target))
            for (things, reason) in try Self.leftOut(from: source, to: target) {
                findings.add(
                    .warning,
                    "left-out",
                    "The import leaves out \(things), because \(reason).",
                    "Check that no application needs that."
                )
            }
        }
        try checkSettings(of: server, cluster)
        try checkTarget()
    }

    /// Returns whether the account may read everything.
    private func checkPrivileges() throws(OperationFailure) -> Bool {
        let lists = try source.textColumn("SHOW GRANTS").compactMap {
            $0.prefixMatch(of: /GRANT ([A-Z_, ]+) ON \*\.\* TO/)?.1
        }
        let held = Set(lists.flatMap { $0.split(separator: ",") }.map { String($0.drop { $0 == " " }) })
        let current = try source.textValue("SELECT CURRENT_USER()")
        let at = current.lastIndex(of: "@") ?? current.endIndex
        let account =
            Quoting.identifier(String(current[..<at])) + "@" + Quoting.identifier(String(current[at...].dropFirst()))
        let needs: [(Severity, String, [String])] = [
            (.obstacle, "the copy", ["SELECT", "SHOW VIEW", "TRIGGER", "EVENT", "LOCK TABLES"]),
            (.obstacle, "following", source.isMariaDB ? ["REPLICATION SLAVE", "BINLOG MONITOR"] : []),
            (.warning, "the cutover", source.isMariaDB ? ["SUPER", "READ_ONLY ADMIN", "PROCESS"] : ["SUPER"]),
            (.warning, "the events after a revert", source.isMariaDB ? ["UPDATE", "SET USER"] : []),
            (
                .warning, "cutover --reverse",
                source.isMariaDB
                    ? [
                        "RELOAD", "REPLICATION SLAVE ADMIN", "SLAVE MONITOR", "BINLOG ADMIN",
                        "REPLICATION MASTER ADMIN",
                    ] : []
            ),
        ]
        for (severity, purpose, names) in needs where !held.contains("ALL PRIVILEGES") {
            let missing = names.filter { !held.contains($0) }.joined(separator: ", ")
            guard !missing.isEmpty else { continue }
            let alternative: String =
                purpose == "the cutover" ? " On a managed service, use cutover --wait-for-read-only instead." : ""
            findings.add(
                severity,
                "privileges",
                "The account lacks privileges for \(purpose): \(missing).",
                "GRANT \(missing) ON *.* TO \(account);\(alternative)"
            )
        }
        return !held.isDisjoint(with: ["ALL PRIVILEGES", "SELECT"])
    }

    private func checkVersion(isVerified: Bool) {
        if !source.isEncrypted {
            findings.add(
                .warning,
                "tls",
                "The source offers no TLS, so its data travels unencrypted.",
                "Set ssl_cert and ssl_key on it."
            )
        } else if !isVerified {
            findings.add(.warning, "tls", "The source's certificate is not verified.", "Give its CA with --source-ca.")
        }
        if source.versionNumber < (source.isMariaDB ? 100_500 : 80_000) {
            findings.add(
                .obstacle,
                "version",
                "The source's version \(source.version) is too old.",
                "Upgrade it to MariaDB 10.11, or load a dump."
            )
        } else if !source.isMariaDB {
            findings.add(
                .warning,
                "version",
                """
                The source is MySQL \(source.version), which is copied but not followed. JSON columns become MariaDB's \
                JSON type, whose values compare and sort as text.
                """,
                "Stop the writers before ddbnode import start. The cutover fails if the data has changed."
            )
        } else if source.versionNumber / 100 > target.versionNumber / 100 {
            findings.add(
                .warning,
                "version",
                """
                The source (\(source.version)) is newer than the cluster (\(target.version)), which may refuse its DDL.
                """,
                "Install the source's MariaDB series on the nodes."
            )
        }
        if variables["wsrep_on"] == "ON" {
            findings.add(
                .warning,
                "galera",
                "The cutover makes only this Galera node read-only.",
                "Direct all writers to this node before the cutover."
            )
        }
    }

    private func checkBinlog() throws(OperationFailure) {
        if variables["log_bin"] != "ON" {
            findings.add(
                .obstacle,
                "binlog",
                "The source writes no binlog.",
                "Add log_bin to its my.cnf, and restart it."
            )
        }
        let required = ["binlog_format": "ROW", "binlog_row_image": "FULL"]
        for (name, wanted) in required.sorted(by: <) where variables[name] != nil && variables[name] != wanted {
            findings.add(
                .obstacle,
                name,
                "The source's \(name) is \(variables[name] ?? "").",
                "SET GLOBAL \(name) = '\(wanted)'; add it to my.cnf too, and make the applications reconnect."
            )
        }
        let isReplica = ((try? source.rows("SHOW ALL SLAVES STATUS")) ?? []).isEmpty == false
        if isReplica {
            findings.add(
                .warning,
                "replica",
                "The source is a replica, so the cutover cannot stop its writes.",
                "Import from its primary, or stop that server's writers and this one's replication before the cutover."
            )
        }
        if isReplica || variables["wsrep_on"] == "ON", variables["log_slave_updates"] != "ON" {
            findings.add(
                .obstacle,
                "log_slave_updates",
                "The source does not log other servers' writes.",
                "Add log_slave_updates to its my.cnf, and restart it."
            )
        }
        if let warning = ReverseReplication.effectOnReplicas(of: source, variables) {
            findings.add(.warning, "replicas", "After cutover --reverse, \(warning.effect).", warning.fix)
        }
        if let row = try? source.textRows("SHOW MASTER STATUS").first, row.dropFirst(2).contains(where: { !$0.isEmpty })
        {
            findings.add(
                .obstacle,
                "binlog-filter",
                "The source filters its binlog.",
                "Remove binlog_do_db and binlog_ignore_db from its my.cnf, and restart it."
            )
        }
        if let seconds = variables["binlog_expire_logs_seconds"].flatMap({ Int($0) }), (1..<86_400).contains(seconds) {
            findings.add(
                .warning,
                "binlog-retention",
                "The source deletes binlog files after \(seconds) s, which may be before the copy ends.",
                "SET GLOBAL binlog_expire_logs_seconds = 259200;"
            )
        }
        if variables["sync_binlog"] != "1" {
            findings.add(
                .warning,
                "sync_binlog",
                "After a power failure of the source, the import would have to start again.",
                "SET GLOBAL sync_binlog = 1;"
            )
        }
        if try !source.rows("XA RECOVER").isEmpty {
            findings.add(
                .obstacle,
                "xa",
                "The source has prepared XA transactions, which cannot be followed.",
                "Stop the applications that use XA."
            )
        }
    }

    /// Returns the loadable functions and the foreign servers that the cluster lacks.
    static func lostObjects(from source: BlockingConnection, to target: BlockingConnection) throws(OperationFailure)
        -> [Loss]
    {
        let sql: String =
            """
            SELECT name, 'loadable function' FROM mysql.func UNION SELECT Server_name, 'foreign server' FROM \
            mysql.servers
            """
        struct ServerObject: Hashable {
            let name: String
            let kind: String
        }
        func objects(on server: BlockingConnection) throws(OperationFailure) -> Set<ServerObject> {
            Set(try server.textRows(sql).decode { ServerObject(name: $0.text(), kind: $0.text()) })
        }
        return try objects(on: source).subtracting(objects(on: target)).sorted { $0.name < $1.name }.map { object in
            Loss(
                "\(object.name):\(object.kind.replacing(" ", with: "-"))",
                of: "this \(object.kind)",
                "The import leaves out the \(object.kind) \(object.name).",
                fix: "Create it after the cutover, if the application needs it."
            )
        }
    }

    /// Describes what belongs to a server's installation.
    static func leftOut(from source: BlockingConnection, to target: BlockingConnection) throws(OperationFailure) -> [(
        things: String, reason: String
    )] {
        let systemObjects: String = """
            SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.TABLES WHERE BINARY TABLE_SCHEMA IN \
            ('mysql', 'sys') UNION SELECT CONCAT(ROUTINE_SCHEMA, '.', ROUTINE_NAME) FROM information_schema.ROUTINES \
            WHERE BINARY ROUTINE_SCHEMA IN ('mysql', 'sys')
            """
        let groups: [(kind: String, names: [String], reason: String)] = [
            (
                "accounts", try Account.list(on: source).filter(\.isReserved).map(\.quotedName),
                "they belong to the source's installation"
            ),
            (
                "objects",
                Set(try source.textColumn(systemObjects)).subtracting(try target.textColumn(systemObjects)).sorted(),
                "they are in the system databases"
            ), ("database", try source.textColumn("SHOW DATABASES LIKE 'ddbnode'"), "the cluster reserves that name"),
        ]
        return groups.filter { !$0.names.isEmpty }.map {
            ("the \($0.kind) \($0.names.joined(separator: ", "))", $0.reason)
        }
    }

    private func checkSettings(of server: ImportSource, _ cluster: TargetCluster) throws(OperationFailure) {
        let settings: SourceSettings = try SourceSettings(server, source, cluster)
        let existing: [String] = try ImportedObjects.existing(on: target)
        for (name, ours) in try settings.differing().sorted(by: <) {
            let option: String = "Set \"\(name)\": \"\(settings.values[name] ?? "")\" in database.options on all nodes"
            var fix: String =
                settings.refusal(of: name).map { "A node refuses that option, because \($0)." } ?? option + "."
            if SourceSettings.copiedVariables.contains(name) {
                // The cluster can judge a named time zone only once it has the source's time zone tables.
                let isZone: Bool = name == "time_zone" && !existing.contains(ImportedObjects.key(ofSetting: name))
                guard !isZone, let obstacle = try settings.obstacle(toCopying: name, existing: existing) else {
                    continue
                }
                fix = "It is not copied (\(obstacle)). If the application needs it, run SET GLOBAL on the cluster."
            }
            if let key = SourceSettings.nodeLimits[name] { fix = "Set \(key) on all nodes, which takes its place." }
            if name == "system_time_zone" { fix = "Give the nodes' machines the source's time zone." }
            let isObstacle: Bool = name == "lower_case_table_names"
            let difference: ImportDifference = settings.difference(name, ours)
            // The operator must accept this difference, because it would garble text without any error.
            let garblesText: Bool = settings.forcesCharacterSet(name)
            if garblesText {
                fix = """
                    The source overrides the character set that a client announces, and the cluster cannot, so it may \
                    store accents garbled. Give each application that character set in its own settings, and then add \
                    --accept \(name) to the cutover.
                    """
            }
            findings.add(
                isObstacle ? .obstacle : .warning,
                "setting",
                "The source's \(name) is \(difference.source), and the cluster's is \(difference.cluster).",
                isObstacle ? option + " of a new cluster." : fix,
                naming: garblesText ? nil : difference.name
            )
        }
    }

    private func checkTarget() throws(OperationFailure) {
        let databases = Set(try Definition.list(on: target).filter { $0.kind != .database }.map(\.database))
        for database in databases.sorted().map(Quoting.identifier) {
            findings.add(
                .obstacle,
                "target-not-empty",
                "The cluster is not empty: it has the database \(database).",
                "Use a new cluster, or DROP DATABASE \(database);"
            )
        }
        if try target.textValue("SELECT @@event_scheduler") == "ON" {
            findings.add(
                .obstacle,
                "event_scheduler",
                "The cluster would run the imported events too early.",
                "On the cluster: SET GLOBAL event_scheduler = OFF;"
            )
        }
    }
}
