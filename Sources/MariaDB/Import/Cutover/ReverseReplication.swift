import AdminAPI
import BlockingClient
import ClusterModel
import Digests
import SystemIO

/// Makes the source a stock replica of the cluster, so that applications can go back to it.
struct ReverseReplication {
    /// A replica skips transactions with its own server ID, and no node's ID ends in the byte 255. The source's earlier
    /// GTIDs may be higher than the cluster's, it lacks the node's own tables, and it would refuse a function that does
    /// not call itself deterministic.
    static let settings: KeyValuePairs<String, String> = [
        "server_id": "2147483647", "gtid_strict_mode": "OFF", "replicate_wild_ignore_table": "ddbnode.%",
        "log_bin_trust_function_creators": "ON",
    ]
    static let dropAccountSQL: String = "DROP USER IF EXISTS \(user)"
    private static let user: String = TargetCluster.reverseUser

    private let cluster: TargetCluster
    private let source: BlockingConnection
    private let target: BlockingConnection
    private let address: NodeAddress
    private let password: String
    /// The warnings about the source's own replicas.
    let notes: [String]

    init(_ cluster: TargetCluster, _ source: BlockingConnection, _ record: ImportRecord, accepted: [String])
        throws(OperationFailure)
    {
        guard source.isMariaDB else { throw OperationFailure("MySQL cannot follow the cluster; leave out --reverse") }
        guard try source.rows("SHOW ALL SLAVES STATUS").isEmpty else {
            throw OperationFailure(
                "the source is a replica of another server; run RESET SLAVE ALL on it, or leave out --reverse"
            )
        }
        // A transaction that the source skips would be missing after a revert, without any error.
        let filters = try source.variables().filter { name, value in
            name.contains(/^replicate_(wild_)?(do|ignore|rewrite)_|^slave_skip_errors$/)
                && !["", "OFF"].contains(value)
                && value != Self.settings.first { $0.key == name }?.value
        }
        guard filters.isEmpty else {
            let names = filters.keys.sorted().joined(separator: ", ")
            throw OperationFailure(
                "the source would skip some of the cluster's writes; clear its \(names), or leave out --reverse"
            )
        }
        if record.connection.hasLateEndOfTime, !source.hasLateEndOfTime,
            let table = try Table.all(on: source).first(where: { !$0.period.isEmpty })
        {
            throw OperationFailure(
                """
                the source's older MariaDB cannot follow the cluster's changes to the system-versioned table \
                \(table.quotedName); leave out --reverse
                """
            )
        }
        let variables: [String: String] = try source.variables()
        try Self.requireChangeableSettings(of: source, variables)
        let replicas: (effect: String, fix: String)? = Self.effectOnReplicas(of: source, variables)
        if let replicas, variables["log_slave_updates"] != "ON", !accepted.contains("replicas") {
            throw OperationFailure(
                "\(replicas.effect); add log_slave_updates to its my.cnf, leave out --reverse, or add --accept replicas"
            )
        }
        notes = replicas.map { ["From now on, \($0.effect). \($0.fix)"] } ?? []
        guard let address = cluster.settings.mysqlAddress else {
            throw OperationFailure("the source needs a MySQL port to follow; set mysql.listen on the master")
        }
        // CHANGE MASTER accepts at most 32 characters.
        guard let password = try? Digests.randomHex(12) else {
            throw OperationFailure("the system's random source is not readable")
        }
        self.cluster = cluster
        self.source = source
        target = record.connection
        self.address = address
        self.password = cluster.settings.hasAccounts ? "DDb-0_" + password : ""
    }

    /// Assigns each setting its present value, so that a refusal comes before the source is read-only.
    private static func requireChangeableSettings(of source: BlockingConnection, _ variables: [String: String])
        throws(OperationFailure)
    {
        for (name, _) in settings {
            do throws(OperationFailure) { try source.run(assignment(name, variables[name] ?? "")) } catch {
                let isGaleraID: Bool = name == "server_id" && variables["wsrep_gtid_mode"] == "ON"
                throw error.explaining("the source needs another \(name) to follow the cluster")
                    .adding("\(isGaleraID ? "turn its wsrep_gtid_mode off, or " : "")leave out --reverse")
            }
        }
    }

    /// Returns nil if the source has no replica, or does not reveal that.
    static func effectOnReplicas(of source: BlockingConnection, _ variables: [String: String]) -> (
        effect: String, fix: String
    )? {
        guard let hosts = try? source.textRows("SHOW SLAVE HOSTS"), !hosts.isEmpty else { return nil }
        let addresses: [String] = hosts.decode { row in
            // This is the server ID.
            row.skip()
            let host: String = row.text()
            let port: String = row.text()
            return "\(host):\(port)"
        }
        let replicas: String = "the source's replicas (\(addresses.joined(separator: ", ")))"
        guard variables["log_slave_updates"] == "ON" else {
            return (
                "\(replicas) lack the cluster's writes, because the source does not log them",
                "Add log_slave_updates to the source's my.cnf before the cutover, or rebuild them after a revert."
            )
        }
        return (
            "\(replicas) receive the cluster's GTIDs, which may be lower than theirs",
            "Run SET GLOBAL gtid_strict_mode = OFF on them, and then START SLAVE."
        )
    }

    /// Objects that clients have created on the cluster can have a definer that the source lacks, such as the account
    /// that all clients share. These statements change nothing on the cluster, and create it as a locked account on the
    /// source.
    static func shareDefiners(with source: BlockingConnection, from target: BlockingConnection) throws(OperationFailure)
        -> [String]
    {
        let views: [String: String] = [
            "TRIGGERS": "TRIGGER_SCHEMA", "EVENTS": "EVENT_SCHEMA", "ROUTINES": "ROUTINE_SCHEMA",
            "VIEWS": "TABLE_SCHEMA",
        ]
        let definers: [String] = try target.textColumn(
            views.map { "SELECT DEFINER FROM information_schema.\($0) WHERE \(Table.isImported($1))" }.joined(
                separator: " UNION "
            )
        )
        let missing: Set<String> = Set(definers).subtracting(try Account.list(on: source).map(\.plainName))
        var notes: [String] = []
        for var account in try Account.list(on: target) where missing.contains(account.plainName) {
            try account.read(from: target)
            try target.run("CREATE USER IF NOT EXISTS \(account.quotedName) ACCOUNT LOCK")
            // A grant on a table that the source lacks would stop its replication.
            for grant in account.grants where grant.isBroad { try target.run(grant.grantSQL(to: account.quotedName)) }
            notes.append(
                """
                The source got the locked account \(account.quotedName) with its privileges on databases, because it \
                is the definer of new objects.
                """
            )
        }
        return notes
    }

    private static func assignment(_ name: String, _ value: String) -> String {
        "SET GLOBAL \(name)=\(UInt32(value) != nil ? value : Quoting.stringLiteral(value))"
    }

    func undoSQL(_ variables: [String: String]) -> [String] {
        [
            "STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL gtid_strict_mode=OFF",
            Self.assignment("gtid_slave_pos", variables["gtid_slave_pos"] ?? ""),
        ]
            + Self.settings.map { name, _ in Self.assignment(name, variables[name] ?? "") }
    }

    func createAccount() throws(OperationFailure) {
        guard cluster.settings.hasAccounts else { return }
        try target.run(
            "CREATE OR REPLACE USER \(Self.user) IDENTIFIED BY '\(password)'",
            "GRANT REPLICATION SLAVE ON *.* TO \(Self.user)"
        )
    }

    /// Both sides must have the same data.
    func start() throws(OperationFailure) {
        for (name, value) in Self.settings { try source.run(Self.assignment(name, value)) }
        try source.run(
            Self.assignment("gtid_slave_pos", try target.textValue("SELECT @@GLOBAL.gtid_binlog_pos")),
            """
            CHANGE MASTER TO MASTER_HOST=\(Quoting.stringLiteral(address.host)), MASTER_PORT=\(address.port), \
            MASTER_USER='\(Self.user)', MASTER_PASSWORD='\(password)', MASTER_USE_GTID=slave_pos, \
            MASTER_CONNECT_RETRY=2, MASTER_SSL=\(cluster.settings.offersTLS ? 1 : 0), MASTER_SSL_VERIFY_SERVER_CERT=0
            """,
            "START SLAVE"
        )
        let deadline = ContinuousClock.now + .seconds(3)
        while let problem = try Self.problem(of: source) {
            guard ContinuousClock.now < deadline else {
                throw OperationFailure("the source cannot follow the cluster at \(address): \(problem)")
            }
            SystemThread.pause(milliseconds: 10)
        }
    }

    /// Points a source that has lost its node at the current master.
    static func redirect(_ source: BlockingConnection, to cluster: TargetCluster) throws(OperationFailure) {
        guard let address = cluster.settings.mysqlAddress, let threads = try ReplicaThreads.read(on: source) else {
            return
        }
        let followsMaster: Bool = threads.masterHost == address.host && threads.masterPort == "\(address.port)"
        guard threads.receiverState == "Connecting", !followsMaster else { return }
        try source.run(
            "STOP SLAVE",
            "CHANGE MASTER TO MASTER_HOST=\(Quoting.stringLiteral(address.host)), MASTER_PORT=\(address.port)",
            "START SLAVE"
        )
    }

    /// Returns nil while the source replicates.
    static func problem(of source: BlockingConnection) throws(OperationFailure) -> String? {
        guard let threads = try ReplicaThreads.read(on: source) else { return "its replication has been reset" }
        guard threads.receiverState != "Yes" || threads.applierState != "Yes" else { return nil }
        let error: ReplicaThreads.LastError =
            threads.applierError.number == "0" ? threads.receiverError : threads.applierError
        // The statement that may follow the message can contain a password.
        let message: Substring = error.message.split(separator: ". Query: ").first?.prefix(300) ?? ""
        return "its replication does not run"
            + (error.number == "0" ? "; run START SLAVE there" : ": \(message) (error \(error.number))")
    }

    /// Waits until the cluster's running writes have ended and the source has applied them all. The cluster must refuse
    /// new writes.
    static func drain(_ source: BlockingConnection, from target: BlockingConnection) throws(OperationFailure) {
        let deadline = ContinuousClock.now + .seconds(30)
        while ContinuousClock.now < deadline {
            let position = try target.textValue("SELECT @@GLOBAL.gtid_binlog_pos")
            let hasApplied =
                try source.textValue("SELECT MASTER_GTID_WAIT(\(Quoting.stringLiteral(position)), 1)") == "0"
            // InnoDB refreshes its list of transactions at most ten times a second.
            SystemThread.pause(milliseconds: 300)
            let running = try target.textValue(
                """
                SELECT COUNT(*) FROM information_schema.PROCESSLIST LEFT JOIN information_schema.INNODB_TRX ON \
                trx_mysql_thread_id = ID WHERE COMMAND IN ('Query', 'Execute', 'Bulk_execute', 'Connect') AND USER NOT \
                IN ('ddbnode_admin', 'system user') AND (trx_is_read_only IS NULL OR trx_is_read_only = 0)
                """
            )
            if hasApplied, running == "0", try target.textValue("SELECT @@GLOBAL.gtid_binlog_pos") == position {
                return
            }
        }
        throw OperationFailure(
            """
            the source did not catch up in 30 s: \
            \(try problem(of: source) ?? "it lags, or a long statement runs on the cluster")
            """
        )
    }
}
