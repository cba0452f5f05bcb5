package import AdminAPI
import ClusterModel
package import JSONCoding
package import Telemetry

/// The rules of `ddbnode doctor`: conditions that will cause trouble later, each with its fix.
package struct Diagnosis: Sendable {
    package struct Finding: Equatable, Sendable {
        /// A name for programs, which does not change.
        package let check: String
        package let nodes: [Int]
        package let message: String
        package let fix: String

        package var json: JSON {
            .object([
                ("check", .text(check)), ("nodes", .list(nodes.map { .number($0) })), ("message", .text(message)),
                ("fix", .text(fix)),
            ])
        }
    }

    private static let troubleshooting: String =
        "If this lasts, look up the symptom on the manual's Troubleshooting page."
    private static let slowSyncMicroseconds: Int = 10_000
    private static let certificateDaysMin: Int = 30
    private static let clockSpreadMsMax: Int = 5000
    /// These variables may differ between machines, or depend on the node's role.
    private static let perNodeVariables: Set<String> = [
        "version", "innodb_buffer_pool_size", "innodb_log_file_size", "event_scheduler",
    ]

    package private(set) var findings: [Finding] = []

    /// - Parameters:
    ///   - inspections: the facts of each node that answered.
    ///   - clockOffsetsMs: each node's clock minus a common reference.
    ///   - sharedKeys: the configuration keys that should be equal on all nodes.
    package init(
        _ cluster: ClusterOverview,
        inspections: [Int: Inspection],
        clockOffsetsMs: [Int: Int],
        sharedKeys: [String]
    ) {
        guard !cluster.isReportedByOutsider else {
            add("node", [cluster.reportedBy], cluster.verdict, "Run ddbnode doctor on a member of the cluster.")
            return
        }
        checkConnections(cluster, inspections)
        checkHealth(cluster, inspected: Set(inspections.keys))
        let stores = inspections.filter { cluster.member($0.key)?.isWitness == false }
        let surveyed = stores.filter { $0.value[.keylessTableCount] != nil }
        if let tables = cluster.master.flatMap({ surveyed[$0.id] }) ?? surveyed.min(by: { $0.key < $1.key })?.value {
            checkTables(tables)
        }
        checkDifferences(cluster, stores, sharedKeys: sharedKeys)
        checkConfiguration(cluster)
        if let facts = cluster.master.flatMap({ stores[$0.id] }) { findings += Self.gatewayFindings(cluster, facts) }
        if let facts = cluster.master.flatMap({ stores[$0.id] }), cluster.members.count > 1 { checkSessions(facts) }
        for node in cluster.members {
            guard let facts = inspections[node.id] else { continue }
            checkMachine(of: node, facts)
            let master: Inspection? = node.isMaster || node.isWitness ? nil : cluster.master.flatMap { stores[$0.id] }
            var readiness: TakeoverReadiness = TakeoverReadiness(node: node.id, facts: facts, master: master)
            readiness.isBesideGateway = cluster.hasGateway(onMachineOf: node)
            findings += readiness.findings
        }
        if let early = clockOffsetsMs.min(by: { $0.value < $1.value }),
            let late = clockOffsetsMs.max(by: { $0.value < $1.value }), late.value - early.value > Self.clockSpreadMsMax
        {
            add(
                "clocks",
                [early.key, late.key].sorted(),
                """
                The clock of node \(late.key) is \((late.value - early.value) / 1000) s ahead of node \(early.key)'s, \
                so NOW() jumps at a failover.
                """,
                "Run an NTP client, such as systemd-timesyncd, on every machine."
            )
        }
    }

    /// - Parameter facts: those of the master.
    package static func gatewayFindings(_ cluster: ClusterOverview, _ facts: Inspection) -> [Finding] {
        let accounts: [GatewayLogins.Account] = facts.all(.account).map { name, host in
            (String(name.dropLast(host.count + 1)), host)
        }
        let addresses: [String] = cluster.remoteGatewayAddresses
        return GatewayLogins.unmatched(accounts, gateways: addresses).map { user, host in
            Finding(
                check: "gateway-account",
                nodes: [],
                message:
                    """
                    The account \(user)@\(host) matches no login through a gateway, because the master sees those from \
                    \(addresses.prefix(10).joined(separator: ", ")).
                    """,
                fix:
                    """
                    If an application uses it, run ddbnode gateway allow \(user)@\(host). Otherwise drop it, or lock \
                    it.
                    """
            )
        }
    }

    private mutating func add(_ check: String, _ nodes: [Int], _ message: String, _ fix: String) {
        findings.append(Finding(check: check, nodes: nodes, message: message, fix: fix))
    }

    /// - Parameter facts: those of the master.
    private mutating func checkSessions(_ facts: Inspection) {
        for (name, count) in facts.all(.sessionsAtRisk) {
            let kinds: Substring = name.prefix { $0 != ":" }
            let account: Substring = name.dropFirst(kinds.count + 1)
            let sessions: String = count == "1" ? "1 open session" : "\(count) open sessions"
            add(
                "sessions",
                [],
                "A failover would end \(sessions) of the account \(account), because of this state: \(kinds).",
                """
                Make sure that this application connects again after a lost connection, or that a supervisor restarts \
                it.
                """
            )
        }
    }

    /// A node that is down is left to `checkHealth`.
    private mutating func checkConnections(_ cluster: ClusterOverview, _ inspections: [Int: Inspection]) {
        for node in cluster.members where node.state != nil || node.isLinked {
            let reasons: [Int: String] = inspections.compactMapValues { $0[.unreachable, "\(node.id)"] }
            guard !reasons.isEmpty || node.state == nil else { continue }
            let sources: [Int] = reasons.isEmpty ? [cluster.reportedBy] : reasons.keys.sorted()
            // A node that moves can have another address in an inspection than in the overview.
            let sourcesByAddress: [String: [Int]] = Dictionary(grouping: sources) {
                inspections[$0]?[.unreachableAddress, "\(node.id)"] ?? node.address
            }
            for (address, sources) in sourcesByAddress.sorted(by: { $0.key < $1.key }) {
                let listed: String = sources.map { "node \($0) (\(reasons[$0] ?? "it gets no answer"))" }.joined(
                    separator: ", "
                )
                add(
                    "connection",
                    [node.id] + sources,
                    """
                    Node \(node.id) runs, but \(address) cannot be reached from \(listed). It could not serve those \
                    nodes as master.
                    """,
                    "Open that port to all other nodes, or correct listen and advertise in its configuration."
                )
            }
        }
    }

    private mutating func checkHealth(_ cluster: ClusterOverview, inspected: Set<Int>) {
        if cluster.isMajorityLost {
            add(
                "majority",
                [],
                """
                Too few voters answer to elect a master. The others may have one that node \(cluster.reportedBy) does \
                not see.
                """,
                cluster.lostSiteNote
                    ?? "Bring them back. Only if they are lost and fenced, run ddbnode promote --force."
            )
        }
        for node in cluster.members where node.state != nil || !node.isLinked {
            if let problem = node.problem {
                // Only a master removes a node.
                let absent: String =
                    cluster.master == nil
                    ? "Start it, or restore the network to it."
                    : "Start it, or run ddbnode remove \(node.id) if it is lost."
                let fix = node.state == nil ? absent : Self.troubleshooting
                add(
                    "node",
                    [node.id],
                    "Node \(node.id) \(problem)." + (node.ownProblems.isEmpty ? "" : " " + node.ownProblems),
                    fix
                )
            } else if !inspected.contains(node.id) {
                add(
                    "inspection",
                    [node.id],
                    "Node \(node.id) could not be inspected.",
                    "Upgrade and restart it, or run ddbnode doctor on that machine."
                )
            }
        }
        guard cluster.level != .well, findings.isEmpty else { return }
        let isTooSmall = cluster.members.count(where: \.votes) < 3
        let fix =
            isTooSmall ? "Add nodes until three vote: ddbnode token create prints the command." : Self.troubleshooting
        add(
            "redundancy",
            [],
            cluster.verdict
                + (cluster.master.flatMap { isTooSmall || $0.ownProblems.isEmpty ? nil : " " + $0.ownProblems } ?? ""),
            fix
        )
    }

    private mutating func checkConfiguration(_ cluster: ClusterOverview) {
        let hasListedValues: Bool = findings.contains {
            ["differing-setting", "differing-variable"].contains($0.check)
        }
        for note in cluster.settingsNotes where note.kind != .differingValues || !hasListedValues {
            add(note.kind.rawValue, [], note.message, note.advice)
        }
        guard let site = cluster.preferredSite,
            !cluster.members.contains(where: { $0.site == site && $0.votes && !$0.isWitness })
        else { return }
        add(
            "preferred-site",
            [],
            "The preferred site \(site) has no voting node with data.",
            cluster.members.contains { $0.site == site && !$0.isWitness }
                ? "Run ddbnode switchover --site \(site), or prefer another site."
                : "Run ddbnode config set failover.preferredSite with one of the cluster's sites."
        )
    }

    private mutating func checkTables(_ facts: Inspection) {
        for (name, problem) in facts.all(.diverging) {
            let split = problem.lastIndex(of: ";") ?? problem.endIndex
            let remedy = problem[split...].dropFirst(2)
            add(
                "diverging-table",
                [],
                "The table \(name) can differ between nodes because of its column \(problem[..<split]).",
                remedy.prefix(1).uppercased() + remedy.dropFirst() + ". Then run ddbnode verify."
            )
        }
        if let count = facts[.divergingTableCount], count > Inspection.tablesListedMax {
            add(
                "more-tables",
                [],
                "\(count - Inspection.tablesListedMax) more tables can differ between nodes.",
                "Fix the tables above, and run ddbnode doctor again."
            )
        }
        for (name, _) in facts.all(.keyless) {
            add(
                "table-without-key",
                [],
                "The table \(name) has no primary key, so slaves scan it for each changed row.",
                facts[.keylessFix, name]
                    ?? "ALTER TABLE \(name) ADD ddb_row_id BIGINT UNSIGNED INVISIBLE AUTO_INCREMENT PRIMARY KEY;"
            )
        }
        for (name, engine) in facts.all(.nonTransactional) {
            add(
                "non-transactional-table",
                [],
                "The table \(name) uses \(engine), so a crash or failover can leave it different between nodes.",
                "ALTER TABLE \(name) ENGINE=InnoDB;"
            )
        }
        let unlisted = [Inspection.Number.keylessTableCount, .nonTransactionalTableCount].map {
            max(0, (facts[$0] ?? 0) - Inspection.tablesListedMax)
        }
        guard unlisted != [0, 0] else { return }
        add(
            "more-tables",
            [],
            "\(unlisted[0]) more tables have no primary key, and \(unlisted[1]) more are not transactional.",
            "Fix the tables above, which are the largest, and run ddbnode doctor again."
        )
    }

    private mutating func checkDifferences(
        _ cluster: ClusterOverview,
        _ stores: [Int: Inspection],
        sharedKeys: [String]
    ) {
        let versions = Dictionary(uniqueKeysWithValues: cluster.members.map { ($0.id, $0) })
        let rolling = "then run ddbnode restart --rolling."
        compare(
            "version",
            "ddbnode",
            versions.mapValues(\.version).filter { $1 != "" },
            "Install the same release on every machine, \(rolling)"
        )
        let servers = versions.mapValues { String($0.databaseVersion.prefix { $0 != "-" }) }.filter { $1 != "" }
        let isUpgrading: Bool = Set(cluster.members.compactMap(\.series)).count > 1
        compare(
            "database-version",
            "MariaDB",
            servers,
            isUpgrading ? "Run ddbnode upgrade." : "Install the same MariaDB on every machine, \(rolling)"
        )
        for key in sharedKeys {
            let isAccess: Bool =
                key.hasPrefix("backup.") && !["backup.schedule", "backup.keep", "backup.verifySchedule"].contains(key)
            let fix: String =
                key == "authentication"
                ? "Set \(key) to one value in every node.json, \(rolling)"
                : isAccess ? "Run ddbnode backup enable." : "Run ddbnode config set \(key) <value>."
            compare("setting", key, stores.compactMapValues { $0[.setting, key] }, fix)
        }
        for name in Set(stores.values.flatMap { $0.all(.variable).map(\.name) }).subtracting(Self.perNodeVariables)
            .sorted()
        {
            let fix =
                name == "system_time_zone"
                ? "Give every machine the same time zone,"
                : "Give \(name) one value, with ddbnode config set or in every node's database.options,"
            compare("variable", name, stores.compactMapValues { $0[.variable, name] }, "\(fix) \(rolling)")
        }
    }

    private mutating func compare(_ check: String, _ subject: String, _ values: [Int: String], _ fix: String) {
        guard Set(values.values).count > 1 else { return }
        let listed = values.sorted { $0.key < $1.key }.map { "node \($0) has \($1.isEmpty ? "an empty value" : $1)" }
            .joined(separator: ", ")
        add("differing-" + check, values.keys.sorted(), "The nodes differ in \(subject): \(listed).", fix)
    }

    private mutating func checkMachine(of node: ClusterOverview.Member, _ facts: Inspection) {
        let id = node.id
        for (part, reason) in facts.all(.error) {
            add(
                "inspection",
                [id],
                "The \(part) of node \(id) could not be inspected: \(reason).",
                "See that node's log, and run ddbnode doctor again."
            )
        }
        if let pool = facts[.variable, "innodb_buffer_pool_size"].flatMap({ Int($0) }), let memory = facts[.memoryBytes]
        {
            let tables = facts[.tableBytes] ?? 0
            let sizing: DatabaseSizing = DatabaseSizing(memoryBytes: memory)
            let advised: Int = sizing.bufferPoolBytes(forTableBytes: tables)
            if pool < tables, pool <= sizing.bufferPoolBytes / 2 {
                add(
                    "buffer-pool",
                    [id],
                    """
                    Node \(id) has a buffer pool of \(ByteSize.text(pool)) for \(ByteSize.text(tables)) of tables, \
                    with \(ByteSize.text(memory)) of memory.
                    """,
                    """
                    Run ddbnode config set database.options.innodb_buffer_pool_size \(ByteSize.option(advised)), or \
                    set that in its own file, and restart.
                    """
                )
            }
        }
        let fileBytes: Int = facts[.fileBytes] ?? 0
        if let free = node.diskFreeBytes, facts[.isDiskLow] == 1 || free < fileBytes {
            add(
                "disk-space",
                [id],
                """
                Node \(id) has only \(ByteSize.text(free)) of free disk space, and a rebuild needs \
                \(ByteSize.text(facts[.fileBytes] ?? 0)).
                """,
                "Enlarge the disk, or lower replication.binlogBytesMax."
            )
        }
        if let sync = facts[.fsyncMicroseconds], sync > Self.slowSyncMicroseconds, !node.isWitness {
            add(
                "slow-fsync",
                [id],
                "An fsync takes \(sync / 1000) ms on node \(id), and a commit can wait for it.",
                "Move its data directory to an SSD, or to a disk with a protected write cache."
            )
        }
        if let days = facts[.certificateDaysLeft], days <= Self.certificateDaysMin {
            add(
                "certificate",
                [id],
                "The TLS certificate of node \(id) \(days < 0 ? "has expired" : "expires in \(days) days").",
                "Replace the files of tls.certificate and tls.key if it has them, then run ddbnode rotate certificates."
            )
        }
    }
}
