import ClusterModel

extension SettingKey {
    /// All configuration keys, in the order of `Docs/Configuration.md`.
    package static let all =
        nodeKeys + databaseKeys + clientKeys + replicationKeys + failoverKeys + operationsKeys + backupKeys

    private static let dayMs = 86_400_000
    private static let listenAddressFormat = ValueFormat.address(
        explanation: "host:port (port 0: any free one)",
        port: 0...
    )
    private static let connectAddressFormat = ValueFormat.address(explanation: "host:port", port: 1...)

    private static let siteFormat: ValueFormat<String> = .text(
        "1 to 64 letters, digits, _, . or -",
        where: isClusterName
    )

    private static let nodeKeys = [
        SettingKey(
            "role",
            \.role,
            .enumCase,
            flag: FlagBinding("--role", \.role),
            fallback: "none: required without `peers` or `ddbnode init`",
            """
            The role at the first start: a master accepts writes, a slave follows it, a witness only votes, and a \
            [gateway](Gateway.md) only forwards.
            """
        ),
        SettingKey(
            "id",
            \.id,
            ValueFormat.nodeID.optional(),
            flag: FlagBinding("--id", \.nodeID),
            fallback: "1 for a master; the master assigns the others",
            "The node's permanent ID in the cluster."
        ),
        SettingKey(
            "listen",
            \.listenAddress,
            listenAddressFormat.optional(),
            flag: FlagBinding("--listen", \.listenAddress),
            fallback: "127.0.0.1:7001; for a slave or witness the first free port after 7001",
            "The address of the node port, for other nodes and text clients."
        ),
        SettingKey(
            "advertise",
            \.advertisedAddress,
            connectAddressFormat.optional(),
            fallback: "the value of `listen`",
            "The address that other nodes connect to. It is required if `listen` is 0.0.0.0 or [::]."
        ),
        SettingKey(
            "site",
            \.site,
            siteFormat,
            reloadable: true,
            flag: FlagBinding("--site", \.site),
            "The [site](Sites.md) of this node, such as a data center or an availability zone."
        ),
        SettingKey(
            "mysql.listen",
            \.mysql.listenMode,
            .listenMode,
            flag: FlagBinding("--mysql-listen", \.mysqlListenAddress),
            fallback: "127.0.0.1, at the node's port + 100",
            """
            The addresses of the MySQL port, for drivers. An address beyond loopback requires `authentication` \
            `accounts`.
            """
        ),
        SettingKey(
            "mysql.masterListen",
            \.mysql.masterListenMode,
            .listenMode,
            flag: FlagBinding("--mysql-master-listen", \.mysqlMasterListenAddress),
            """
            The addresses of the master port. Its sessions run on the master, under a master's rules, whichever node \
            they connect to.
            """
        ),
        SettingKey(
            "mysql.socket",
            \.mysql.socketPath,
            ValueFormat.text("a path of 1 to 107 bytes", where: isSocketPath).optional(),
            "A Unix socket for drivers, which any local user may open."
        ),
        SettingKey(
            "mysql.advertise",
            \.mysql.advertisedAddress,
            connectAddressFormat.optional(),
            fallback: "the first of `mysql.listen`",
            "The address that is advertised to drivers."
        ),
        SettingKey(
            "mysql.multiStatements",
            \.mysql.allowsMultiStatements,
            .boolean,
            reloadable: true,
            "Whether a driver may enable multi-statement requests."
        ),
        SettingKey(
            "http.listen",
            \.http.listenMode,
            .listenMode,
            flag: FlagBinding("--http-listen", \.httpListenAddress),
            fallback: "127.0.0.1, at the node's port + 200",
            "The addresses of the HTTP port, for probes, metrics and the dashboard."
        ),
        SettingKey(
            "http.tags",
            \.http.tags,
            .tags,
            reloadable: true,
            """
            Labels of this node, such as `{\"dc\": \"east\"}`. The probe `/replica?tag_dc=east` passes only on nodes \
            with that label.
            """
        ),
        SettingKey(
            "http.plainProbes",
            \.http.allowsPlainProbes,
            .boolean,
            reloadable: true,
            """
            Whether probes and `/metrics`, which need no login, are served without TLS although `tls.clients` is \
            `require`.
            """
        ),
        SettingKey(
            "master",
            \.masterAddress,
            connectAddressFormat.optional(),
            flag: FlagBinding("--master", \.masterAddress),
            "The address at which a slave, witness or gateway reaches the cluster. It is not allowed for a master."
        ),
        SettingKey(
            "peers",
            \.peers,
            .addressList,
            """
            The addresses of all initial nodes, equal on each. It replaces `role` and `master`, and the nodes \
            [bootstrap one cluster](Containers.md#peers).
            """
        ),
        SettingKey(
            "data",
            \.dataDirectory,
            ValueFormat.path.optional(),
            flag: FlagBinding("--data", \.dataDirectory),
            fallback: "./ddbnode-data/node-<port>",
            "The data directory, which holds the private database, the journal and the node's state."
        ),
        SettingKey(
            "cluster.name",
            \.cluster.name,
            .text("1 to 64 letters, digits, _, . or -", where: isClusterName),
            "The cluster's name. Nodes with another name are refused."
        ),
        SettingKey(
            "cluster.secret",
            \.cluster.secret,
            ValueFormat.secret(16...Secret.bytesMax).optional(),
            reloadable: true,
            """
            The shared secret that authenticates nodes. This key or `cluster.secretFile` is required to listen beyond \
            loopback.
            """
        ),
        SettingKey(
            "cluster.secretFile",
            \.cluster.secretFile,
            ValueFormat.path.optional(),
            reloadable: true,
            fallback: "none; with `authentication` `accounts`, `~/.ddbnode/secret`, created at the first start",
            "A file with the secret, accessible only to its owner. It replaces `cluster.secret`."
        ),
        SettingKey(
            "cluster.formerSecretFile",
            \.cluster.formerSecretFile,
            ValueFormat.secretInFile.optional(),
            reloadable: true,
            "A file with the previous secret, which is still accepted during a rotation."
        ),
        SettingKey(
            "gateway.key",
            \.gateway.key,
            ValueFormat.secret(16...Secret.bytesMax).optional(),
            reloadable: true,
            "A gateway's [key](Gateway.md#keys). This key or `gateway.keyFile` is required if the cluster has a secret."
        ),
        SettingKey(
            "gateway.keyFile",
            \.gateway.keyFile,
            ValueFormat.path.optional(),
            reloadable: true,
            """
            A file with the key, accessible only to its owner. It replaces `gateway.key`, and the gateway rewrites it \
            when the secret changes.
            """
        ),
        SettingKey(
            "tls.nodes",
            \.tls.nodeEncryption,
            .enumCase,
            """
            Nodes with a secret encrypt their traffic. `require` refuses nodes that connect without TLS, and `prefer` \
            accepts them.
            """
        ),
        SettingKey(
            "tls.clients",
            \.tls.clientEncryption,
            .enumCase,
            reloadable: true,
            """
            `prefer` offers TLS on every port. `require` refuses clients without TLS, except on Unix sockets. `off` \
            disables it.
            """
        ),
        SettingKey(
            "tls.certificate",
            \.tls.certificatePath,
            ValueFormat.path.optional(),
            reloadable: true,
            fallback: "`certificate.pem` in `data`, created at the first start",
            "A PEM file with the certificate that the node presents to clients, followed by its chain."
        ),
        SettingKey(
            "tls.key",
            \.tls.keyPath,
            ValueFormat.path.optional(),
            reloadable: true,
            fallback: "the key of the self-signed certificate",
            "A PEM file with the private key of `tls.certificate`. It must not be world-readable."
        ),
        SettingKey(
            "tls.authorities",
            \.tls.caCertificatesPath,
            ValueFormat.path.optional(),
            reloadable: true,
            "A PEM file with the CAs of client certificates, for accounts with `REQUIRE X509`, `ISSUER` or `SUBJECT`."
        ),
        SettingKey(
            "tls.revocations",
            \.tls.revocationListsPath,
            ValueFormat.path.optional(),
            reloadable: true,
            "A PEM file with certificate revocation lists, one for each CA up to the root."
        ),
        SettingKey(
            "tls.operators",
            \.tls.operatorCommonNames,
            .nameList,
            reloadable: true,
            """
            Common names (CN) of client certificates that grant operator access on the node and HTTP ports, without an \
            account.
            """
        ),
        SettingKey(
            "tls.version",
            \.tls.minimumVersion,
            .enumCase,
            reloadable: true,
            "The oldest TLS version that clients may use."
        ),
        SettingKey(
            "tls.ciphers",
            \.tls.ciphers,
            ValueFormat.text("a text of 1 to 1024 bytes", where: { (1...1024).contains($0.utf8.count) }).optional(),
            reloadable: true,
            fallback: "all but weak ciphers",
            """
            The ciphers for clients, as OpenSSL names separated by `:`. TLS 1.2 or 1.3 keeps its defaults if none of \
            its ciphers is named. `TLS_AES_128_GCM_SHA256`, which the nodes use, is always enabled.
            """
        ),
        SettingKey(
            "tls.groups",
            \.tls.keyExchangeGroups,
            ValueFormat.text("a text of 1 to 1024 bytes", where: { (1...1024).contains($0.utf8.count) }).optional(),
            reloadable: true,
            fallback: "the system's",
            """
            The key exchange groups, as OpenSSL names such as `X25519:P-256`. The other nodes' systems must allow one \
            of them.
            """
        ),
        SettingKey(
            "authentication",
            \.authentication,
            .enumCase,
            """
            With `none`, every client runs SQL as one shared account. With `accounts`, clients log in to MariaDB \
            accounts.
            """
        ),
    ]

    private static let databaseKeys = [
        SettingKey(
            "database.mode",
            \.database.mode,
            .enumCase,
            """
            With `private`, the node creates and supervises its own MariaDB in `data`. With `external`, it uses an \
            existing server.
            """
        ),
        SettingKey(
            "database.program",
            \.database.serverProgramPath,
            ValueFormat.path.optional(),
            fallback: "searched in the standard locations",
            "The path of mariadbd, for a private database."
        ),
        SettingKey(
            "database.installProgram",
            \.database.installProgramPath,
            ValueFormat.path.optional(),
            fallback: "searched in the standard locations",
            "The path of mariadb-install-db, for a private database."
        ),
        SettingKey(
            "database.initScripts",
            \.database.initScriptsPath,
            .path,
            """
            A directory of [scripts](Containers.md#first-start) that run once, when this node bootstraps a cluster. It \
            need not exist.
            """
        ),
        SettingKey(
            "database.memoryBytes",
            \.database.memoryBytes,
            ValueFormat.integer(1...1 << 50).optional(),
            reloadable: true,
            fallback: "the machine's or the cgroup's memory",
            "The node's share of the memory, within which `ddbnode doctor` advises a buffer pool."
        ),
        SettingKey(
            "database.options",
            \.database.options,
            .databaseOptions,
            """
            Additional [server options](#server-options) for a private database, such as \
            `{\"innodb_buffer_pool_size\": \"1G\"}`.
            """
        ),
        SettingKey(
            "database.socket",
            \.database.socketPath,
            ValueFormat.text("a path of 1 to 107 bytes", where: isSocketPath).optional(),
            "The Unix socket of an external database."
        ),
        SettingKey(
            "database.host",
            \.database.host,
            ValueFormat.text("a host name or address", where: isHost).optional(),
            "The host of an external database, as an alternative to its socket."
        ),
        SettingKey("database.port", \.database.port, .integer(1...65535), "The port of an external database."),
        SettingKey(
            "database.user",
            \.database.user,
            ValueFormat.text("a text of 1 to 128 bytes", where: { (1...128).contains($0.utf8.count) }).optional(),
            "The node's account in an external database. It is required in that mode."
        ),
        SettingKey(
            "database.password",
            \.database.password,
            ValueFormat.secret(1...Secret.bytesMax).optional(),
            "The password of `database.user`."
        ),
        SettingKey(
            "database.passwordFile",
            \.database.passwordFile,
            ValueFormat.path.optional(),
            "A file with the password, accessible only to its owner. It replaces `database.password`."
        ),
    ]

    private static let clientKeys = [
        SettingKey(
            "loops",
            \.configuredLoopCount,
            ValueFormat.integer(1...256).optional(),
            fallback: "the number of cores minus one, at least 1",
            "The number of threads that serve clients. Replication, elections and operators use one more."
        ),
        SettingKey(
            "pool.connectionsMax",
            \.pool.configuredConnectionsMax,
            ValueFormat.integer(1...10_000).optional(),
            reloadable: true,
            fallback:
                """
                one for each 2 MiB of memory and each four open files, from 256 to 10,000; 64 with an external database
                """,
            "The maximum number of database connections for clients' sessions. Beyond it, idle sessions are parked."
        ),
        SettingKey(
            "pool.idleMs",
            \.pool.idleTimeoutMs,
            .integer(1000...dayMs),
            reloadable: true,
            "The time after which an unused database connection is closed."
        ),
        SettingKey(
            "limits.connectionsMax",
            \.limits.connectionsMax,
            .integer(1...1_000_000),
            reloadable: true,
            "The maximum number of connected clients."
        ),
        SettingKey(
            "limits.lineBytes",
            \.limits.requestBytesMax,
            .integer(1024...1 << 30),
            reloadable: true,
            fallback: "16777216, or `max_allowed_packet` in `database.options` if that is larger",
            "The maximum size of a request."
        ),
        SettingKey(
            "limits.pipelinedRequests",
            \.limits.pipelinedRequestsMax,
            .integer(1...65_536),
            reloadable: true,
            """
            The maximum number of unanswered requests of one client. At the limit, the node stops reading from that \
            client.
            """
        ),
        SettingKey(
            "limits.idleMs",
            \.limits.idleTimeoutMs,
            .integer(0...dayMs),
            reloadable: true,
            "The time after which an idle client is disconnected; 0 disables the timeout."
        ),
        SettingKey(
            "limits.statementMs",
            \.limits.statementTimeoutMs,
            .integer(0...dayMs),
            reloadable: true,
            """
            The statement timeout, unless the session sets `max_statement_time`, or the server or the account has a \
            lower one; 0 disables it.
            """
        ),
        SettingKey(
            "limits.outputBufferBytes",
            \.limits.outputBufferBytes,
            .integer(64 << 10...1 << 30),
            reloadable: true,
            "The maximum unread reply data of one client. At the limit, the node stops reading from the database."
        ),
        SettingKey(
            "limits.allRequestBytes",
            \.limits.totalRequestBytesMax,
            .integer(1 << 20...1 << 40),
            reloadable: true,
            "The memory for the unanswered requests of all clients. A request that exceeds it is refused."
        ),
        SettingKey(
            "limits.allOutputBytes",
            \.limits.totalOutputBytesMax,
            .integer(1 << 20...1 << 40),
            reloadable: true,
            "The memory for the unread replies of all clients. Beyond it, each client gets only a small buffer."
        ),
        SettingKey(
            "limits.diskFreeBytesMin",
            \.limits.diskFreeBytesMin,
            ValueFormat.integer(0...1 << 50).optional(),
            reloadable: true,
            fallback: "a tenth of the disk, at most 10 GiB",
            "`health` warns when the disk of `data` has less free space than this; 0 disables the warning."
        ),
        SettingKey(
            "session.readYourWritesMs",
            \.session.readYourWritesTimeoutMs,
            .integer(0...600_000),
            reloadable: true,
            "How long a read on a slave waits for the session's own forwarded writes."
        ),
        SettingKey(
            "session.multiStatements",
            \.session.allowsMultiStatements,
            .boolean,
            reloadable: true,
            "Whether a request of the text protocol may contain several statements."
        ),
        SettingKey(
            "session.directPath",
            \.session.usesDirectPath,
            .boolean,
            reloadable: true,
            """
            Whether plain statements take the direct path. The results are the same, and the throughput is lower \
            without it.
            """
        ),
        SettingKey(
            "session.saveRoundTrips",
            \.session.savesRoundTrips,
            .boolean,
            reloadable: true,
            """
            Whether a gateway answers a plain BEGIN, a reset and a repeated PREPARE by itself. It does so only if the \
            master has this on too.
            """
        ),
        SettingKey(
            "session.ddlAttemptMs",
            \.session.ddlAttemptMs,
            .integer(0...60_000),
            reloadable: true,
            """
            How long each attempt to get the locks of DDL may delay other clients. With 0, DDL waits in the server's \
            queue.
            """
        ),
        SettingKey(
            "session.ddlGraceMs",
            \.session.ddlGraceMs,
            .integer(0...dayMs),
            reloadable: true,
            """
            How long a transaction may keep a DDL statement in the server's queue before it is ended. With 0, it is \
            never ended.
            """
        ),
        SettingKey(
            "session.files",
            \.session.allowsFileAccess,
            .boolean,
            reloadable: true,
            """
            Whether statements may read and write server files (`LOAD_FILE()`, `INTO OUTFILE`). It is allowed on a \
            master only.
            """
        ),
    ]

    private static let replicationKeys = [
        SettingKey(
            "replication.acks",
            \.replication.acks,
            .acks,
            reloadable: true,
            fallback: "\"majority\" with three or more voters, otherwise 0",
            """
            The number of slaves that must store a commit on disk before it is visible and acknowledged. \
            `\"majority\"` counts the master too. The master's value applies to the whole cluster.
            """
        ),
        SettingKey(
            "replication.ackTimeoutMs",
            \.replication.ackTimeoutMs,
            .integer(100...600_000),
            reloadable: true,
            """
            How long a client waits for a quorum that makes no progress before it receives `NO-QUORUM`. The commit \
            itself keeps waiting.
            """
        ),
        SettingKey(
            "replication.applyLagMs",
            \.replication.applyLagMsMax,
            .integer(0...dayMs),
            reloadable: true,
            """
            The master slows writes so that the best electable slave can apply its backlog within this time. 0 turns \
            that off.
            """
        ),
        SettingKey(
            "replication.readerGraceMs",
            \.replication.readerGraceMs,
            .integer(0...dayMs),
            reloadable: true,
            "How long a reader on a slave may block replication before it is ended. With 0, only a takeover ends it."
        ),
        SettingKey(
            "replication.heartbeatMs",
            \.replication.heartbeatMs,
            .integer(100...60_000),
            reloadable: true,
            "The longest interval between heartbeats."
        ),
        SettingKey(
            "replication.peerTimeoutMs",
            \.replication.peerTimeoutMs,
            .integer(500...600_000),
            reloadable: true,
            "The time after which a silent node is disconnected. It must exceed twice `replication.heartbeatMs`."
        ),
        SettingKey(
            "replication.journalSegmentBytes",
            \.replication.journalSegmentBytes,
            .integer(1 << 20...1 << 30),
            "The size at which a slave starts a new journal file."
        ),
        SettingKey(
            "replication.journalBytesMax",
            \.replication.journalBytesMax,
            .integer(16 << 20...1 << 50),
            reloadable: true,
            """
            The journal size at which a slave stops receiving until its database catches up. It must be at least twice \
            `replication.journalSegmentBytes`.
            """
        ),
        SettingKey(
            "replication.sendBufferBytes",
            \.replication.sendBufferBytes,
            .integer(64 << 10...1 << 30),
            reloadable: true,
            "The maximum data in flight from the master to one slave. The rest is read from the binlog later."
        ),
        SettingKey(
            "replication.binlogBytesMax",
            \.replication.binlogBytesMax,
            .integer(1 << 20...1 << 50),
            reloadable: true,
            """
            The maximum binlog size that a private database retains for unreachable nodes. A node that needs more \
            takes a snapshot.
            """
        ),
        SettingKey(
            "replication.binlogKeepMs",
            \.replication.binlogRetentionMs,
            .integer(0...365 * dayMs),
            reloadable: true,
            "How long a binlog file is retained even though every node has received it."
        ),
        SettingKey(
            "replication.compression",
            \.replication.compressesEvents,
            .boolean,
            reloadable: true,
            """
            Whether the master compresses events of up to 256 KiB for its slaves (zlib, fastest level). It helps on \
            slow links and costs CPU.
            """
        ),
        SettingKey(
            "replication.snapshotAfterTransactions",
            \.replication.snapshotAfterTransactions,
            .integer(0...1 << 53),
            reloadable: true,
            """
            An empty slave replays at most this many transactions of the master's binlog. Beyond that, it takes a \
            snapshot.
            """
        ),
    ]

    private static let failoverKeys = [
        SettingKey(
            "failover.mode",
            \.failover.mode,
            .enumCase,
            reloadable: true,
            "Whether this node may take over when the master fails. With `manual`, an operator runs `.promote`."
        ),
        SettingKey(
            "failover.electionTimeoutMs",
            \.failover.electionTimeoutMs,
            .integer(200...600_000),
            """
            The silence after which slaves start an election and a master without a majority steps down. It must be \
            equal on all nodes.
            """
        ),
        SettingKey(
            "failover.clientWaitMs",
            \.failover.clientWaitForMasterMs,
            .integer(0...600_000),
            reloadable: true,
            "How long a statement that needs a master waits for one before it is refused."
        ),
        SettingKey(
            "failover.replay",
            \.failover.replay,
            .enumCase,
            reloadable: true,
            """
            What continues on a new master without an error: `transactions`, or `all`, which adds autocommit writes \
            through a gateway or a slave.
            """
        ),
        SettingKey(
            "failover.whenUnavailable",
            \.failover.whenUnavailable,
            .enumCase,
            reloadable: true,
            """
            What a driver gets when no master serves it: an `error` with the reason, or a `disconnect`, as from a \
            stopped server.
            """
        ),
        SettingKey(
            "failover.mayLoseWrites",
            \.failover.mayLoseWrites,
            .boolean,
            reloadable: true,
            "Whether failover is automatic even if `replication.acks` is too low to protect acknowledged writes."
        ),
        SettingKey(
            "failover.databaseTimeoutMs",
            \.failover.databaseTimeoutMs,
            .integer(0...600_000),
            reloadable: true,
            """
            A master hands over when its database does not answer for this long, or its disk completes no write for \
            twice as long; 0 disables both.
            """
        ),
        SettingKey(
            "failover.votes",
            \.failover.votes,
            .boolean,
            reloadable: true,
            flag: FlagBinding("--no-vote", \.votes, isSwitch: true),
            """
            Whether this slave votes. Commits never wait for a [slave without a vote](Sites.md#slaves-without-a-vote), \
            and it is never elected.
            """
        ),
        SettingKey(
            "failover.preferredSite",
            \.failover.preferredSite,
            siteFormat.optional(),
            reloadable: true,
            "The site in which the master should be. A master elsewhere hands over to a voter there."
        ),
        SettingKey(
            "failover.preferredSiteWaitMs",
            \.failover.preferredSiteWaitMs,
            .integer(1000...dayMs),
            reloadable: true,
            "How long that voter must have been healthy and current. The time doubles with each repeated handover."
        ),
    ]

    private static let operationsKeys = [
        SettingKey(
            "outcomes.keepMs",
            \.outcomes.retentionMs,
            .integer(1000...365 * dayMs),
            reloadable: true,
            "How long the IDs of committed transactions are retained. An ID that is reused later counts as new."
        ),
        SettingKey(
            "verify.snapshotMs",
            \.verify.readViewLifetimeMs,
            .integer(100...3_600_000),
            reloadable: true,
            """
            How long a verification uses one read view before it opens a new one. An open read view delays InnoDB's \
            purge.
            """
        ),
        SettingKey(
            "verify.schedule",
            \.verify.schedule,
            .interval,
            reloadable: true,
            "The time from the end of one verification of all tables until the master begins the next."
        ),
        SettingKey(
            "verify.loadPercent",
            \.verify.loadPercent,
            .integer(1...50),
            reloadable: true,
            "The share of the time in which a scheduled verification reads. It rests for the remainder."
        ),
        SettingKey(
            "shutdown.drainMs",
            \.shutdown.drainTimeoutMs,
            .integer(0...600_000),
            reloadable: true,
            "How long a shutdown waits for running statements."
        ),
        SettingKey(
            "log.level",
            \.log.level,
            .enumCase,
            reloadable: true,
            flag: FlagBinding("--log-level", \.logLevel),
            "The lowest level that is logged."
        ),
        SettingKey(
            "log.format",
            \.log.format,
            .enumCase,
            flag: FlagBinding("--log-format", \.logFormat),
            "The format of log lines."
        ),
        SettingKey(
            "log.auditBytesMax",
            \.log.auditBytesMax,
            .integer(65_536...1 << 40),
            reloadable: true,
            "The maximum size of the audit log. At the limit, its older half is deleted."
        ),
        SettingKey(
            "log.slowMs",
            \.log.slowQueryThresholdMs,
            .integer(0...dayMs),
            reloadable: true,
            """
            The duration from which a statement is written to `slow.log` in `data`, without its values; 0 disables the \
            log.
            """
        ),
        SettingKey(
            "log.planMs",
            \.log.planThresholdMs,
            .integer(0...dayMs),
            reloadable: true,
            "The age from which the plan of a running statement is taken for `ddbnode top`; 0 takes none."
        ),
        SettingKey(
            "events.command",
            \.events.hookCommand,
            .command,
            reloadable: true,
            "A hook that runs for each event of this node, one at a time, with the event as JSON on standard input."
        ),
        SettingKey(
            "events.timeoutMs",
            \.events.hookTimeoutMs,
            .integer(100...600_000),
            reloadable: true,
            "The time after which `events.command` is killed."
        ),
        SettingKey(
            "events.alarmsOnly",
            \.events.passesOnlyAlarms,
            .boolean,
            reloadable: true,
            "Whether `events.command` runs only for [alarms](Alarms.md) and their recoveries."
        ),
        SettingKey(
            "events.alarmDelayMs",
            \.events.alarmDelayMs,
            .integer(1000...3_600_000),
            reloadable: true,
            "How long a problem must last before its alarm, and must be gone before its recovery."
        ),
    ]

    private static let backupKeys: [SettingKey] = [
        SettingKey(
            "backup.repository",
            \.backup.repository,
            ValueFormat.text("an absolute path, or s3://bucket/prefix", where: BackupSettings.isRepository).optional(),
            reloadable: true,
            """
            The [repository](Backup.md) for base backups and the archive of transactions. All nodes must reach the \
            same one.
            """
        ),
        SettingKey(
            "backup.keyFile",
            \.backup.keyFile,
            ValueFormat.path.optional(),
            reloadable: true,
            "A file with the key that encrypts the repository, which other users cannot read."
        ),
        SettingKey(
            "backup.schedule",
            \.backup.schedule,
            .interval,
            reloadable: true,
            "The interval between base backups."
        ),
        SettingKey(
            "backup.keep",
            \.backup.keep,
            .interval,
            reloadable: true,
            "How far back every moment stays restorable. With `off`, nothing is deleted."
        ),
        SettingKey(
            "backup.verifySchedule",
            \.backup.verifySchedule,
            .interval,
            reloadable: true,
            "The interval between restore drills."
        ),
        SettingKey(
            "backup.endpoint",
            \.backup.endpoint,
            ValueFormat.text("an http or https URL", where: BackupSettings.isEndpoint).optional(),
            reloadable: true,
            fallback: "`AWS_ENDPOINT_URL`, else Amazon S3",
            "The address of an S3-compatible store."
        ),
        SettingKey(
            "backup.region",
            \.backup.region,
            ValueFormat.text("a region's name", where: isClusterName).optional(),
            reloadable: true,
            fallback: "`AWS_REGION`, else us-east-1",
            "The store's region."
        ),
        SettingKey(
            "backup.accessKeyId",
            \.backup.accessKeyID,
            ValueFormat.text("a key's ID", where: isHost).optional(),
            reloadable: true,
            fallback: "`AWS_ACCESS_KEY_ID`",
            "The ID of the store's access key."
        ),
        SettingKey(
            "backup.secretKeyFile",
            \.backup.secretKeyFile,
            ValueFormat.path.optional(),
            reloadable: true,
            fallback: "the value of `AWS_SECRET_ACCESS_KEY`",
            "A file with the store's secret key, which other users cannot read."
        ),
        SettingKey(
            "backup.caFile",
            \.backup.caFile,
            ValueFormat.path.optional(),
            reloadable: true,
            fallback: "`AWS_CA_BUNDLE`, `CURL_CA_BUNDLE` or `SSL_CERT_FILE`",
            "A PEM file with the private CA of the store's certificate."
        ),
        SettingKey(
            "backup.addressing",
            \.backup.addressing,
            .enumCase,
            reloadable: true,
            "Whether the path or the host name has the bucket. `auto` takes the host name only for Amazon S3."
        ),
        SettingKey(
            "backup.serverSideEncryption",
            \.backup.serverSideEncryption,
            ValueFormat.text("\"AES256\", \"aws:kms\" or \"aws:kms:dsse\"") {
                ["AES256", "aws:kms", "aws:kms:dsse"].contains($0)
            }.optional(),
            reloadable: true,
            "The encryption that each upload asks of the store."
        ),
        SettingKey(
            "backup.kmsKeyId",
            \.backup.kmsKeyID,
            ValueFormat.text("a key's ID, alias or ARN") { $0.wholeMatch(of: /[A-Za-z0-9_:\/.-]{1,2048}/) != nil }
                .optional(),
            reloadable: true,
            "The KMS key for that encryption. It implies `aws:kms`."
        ),
    ]

    private static func isClusterName(_ text: String) -> Bool {
        (1...64).contains(text.utf8.count)
            && text.unicodeScalars.allSatisfy {
                $0.isASCII
                    && ($0.properties.isAlphabetic || $0.properties.numericType != nil
                        || "_.-".unicodeScalars.contains($0))
            }
    }

    // The path must fit in a sockaddr_un.
    private static func isSocketPath(_ text: String) -> Bool {
        (1...107).contains(text.utf8.count) && !text.utf8.contains(0)
    }

    private static func isHost(_ text: String) -> Bool {
        (1...255).contains(text.utf8.count)
            && !text.unicodeScalars.contains { $0.properties.isWhitespace || $0.value < 0x20 }
    }
}
