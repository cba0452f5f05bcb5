package import ClusterModel
import Glibc
import JSONCoding

/// Validates the constraints between settings that are individually valid.
///
/// A check is skipped if one of its settings is already invalid, to avoid reporting the same mistake twice.
extension SettingsDraft {
    mutating func validate() {
        fillInListenHosts()
        if settings.role == .gateway { return checkGateway() }
        for key in ["gateway.key", "gateway.keyFile"] where isSpecified(key) {
            recordError(key, "is for a gateway only: take this out")
        }
        checkRole()
        checkAddresses()
        checkMySQL()
        checkSecret()
        checkTLS()
        checkDatabase()
        checkDataDirectory()
        checkReplication()
    }

    /// An address without a host takes that of `listen`, so that a node moves by a change of one key.
    private mutating func fillInListenHosts() {
        let modes: [(String, WritableKeyPath<NodeSettings, ListenMode>)] = [
            ("mysql.listen", \.mysql.listenMode), ("mysql.masterListen", \.mysql.masterListenMode),
            ("http.listen", \.http.listenMode),
        ]
        for (key, path) in modes {
            guard case .addresses(let addresses) = settings[keyPath: path], addresses.contains(where: \.host.isEmpty)
            else { continue }
            if !isSpecified("listen") {
                recordError(key, "has no host, and takes that of listen: set listen, or give host:port")
            }
            let host: String = settings.listenAddress?.host ?? "127.0.0.1"
            settings[keyPath: path] = .addresses(
                addresses.map { $0.host.isEmpty ? NodeAddress(host: host, port: $0.port) : $0 }
            )
        }
    }

    private mutating func checkRole() {
        if !settings.peers.isEmpty || !isValid("peers") { return checkPeers() }
        guard isSpecified("role") else { return checkStoredRole() }
        guard isValid("role") else { return }
        settings.fillRoleDefaults()
        if settings.database.mode == .external, !isSpecified("pool.connectionsMax") {
            settings.pool.configuredConnectionsMax = PoolSettings.externalConnectionsMax
        }
        switch settings.role {
        case .master:
            if isSpecified("master") {
                recordError("master", "a master follows nobody: take this out, or make the node a slave")
            }
        case .slave, .witness, .gateway:
            if !isSpecified("master") {
                recordError(
                    "master",
                    "must be given for a \(settings.role.rawValue): --master host:port, or \"master\" in the file"
                )
            } else if isValid("master"), isValid("listen"), let master = settings.masterAddress,
                master == settings.listenAddress || master == settings.advertisedAddress
            {
                recordError("master", "is this node's own address, \(master): name the node to follow")
            }
            if settings.session.allowsFileAccess {
                recordError("session.files", "is for a master only: a slave's data comes from its master")
            }
            if settings.role == .witness { checkWitness() }
        }
    }

    /// A configuration without a role cannot bootstrap a second cluster after its data directory has been lost.
    private mutating func checkStoredRole() {
        settings.isRoleConfigured = false
        let message = "must be given: --role master, slave or witness, or \"role\" in the file"
        guard let data = settings.dataDirectory, settings.listenAddress != nil else {
            return recordError("role", message)
        }
        guard ![StartFiles.state, StartFiles.firstStart].contains(where: { fileExists(data + "/" + $0) }) else {
            return
        }
        recordError(
            "role",
            message + ". If \(quoted(data)) has lost its data, add this machine again with ddbnode join --force"
        )
    }

    private mutating func checkPeers() {
        settings.isRoleConfigured = false
        for key in ["role", "master", "id"] where isSpecified(key) {
            recordError(key, "follows from peers: take one of the two out")
        }
        if !isSpecified("data") { recordError("data", "must be given with peers") }
        if settings.database.mode == .external {
            recordError("peers", "needs a private database: give role and master instead")
        }
        if settings.session.allowsFileAccess {
            recordError("session.files", "is for a master only, and with peers any node may be a slave")
        }
        guard settings.authentication == .accounts || settings.peers.contains(where: { !$0.isLoopback }),
            !isSpecified("cluster.secret"), !isSpecified("cluster.secretFile")
        else { return }
        recordError(
            "peers",
            """
            these nodes need a secret to recognize each other: set cluster.secret or cluster.secretFile, the same on \
            each
            """
        )
    }

    private static let gatewayKeyPrefixes: [String] = [
        "role", "master", "peers", "data", "cluster.name", "gateway.", "mysql.listen", "mysql.socket",
        "mysql.multiStatements", "http.listen", "http.plainProbes",
        "tls.clients", "tls.certificate", "tls.key", "tls.version", "tls.ciphers", "tls.groups", "loops",
        "limits.connectionsMax", "limits.lineBytes", "limits.pipelinedRequests", "limits.idleMs",
        "limits.outputBufferBytes", "limits.all", "session.directPath", "session.saveRoundTrips",
        "failover.clientWaitMs", "failover.replay", "failover.whenUnavailable", "shutdown.", "events.", "log.level",
        "log.format",
    ]

    /// Other keys cause only a warning, because an image may set them for its nodes.
    private mutating func checkGateway() {
        settings.fillRoleDefaults()
        for key in SettingKey.all.map(\.path)
        where isSpecified(key) && !Self.gatewayKeyPrefixes.contains(where: key.hasPrefix) {
            if key.hasPrefix("cluster.") {
                recordError(
                    key,
                    """
                    a gateway must not have the cluster's secret: take this out, and give it a key with ddbnode join \
                    --gateway
                    """
                )
            } else {
                recordWarning(key, "has no effect on a gateway")
            }
        }
        if !isSpecified("master"), !isSpecified("peers") {
            recordError(
                "master",
                "must be given for a gateway: --master host:port of any node, or \"peers\" in the file"
            )
        }
        if settings.limits.connectionsMax > 100_000 {
            recordError("limits.connectionsMax", "must be at most 100000 on a gateway")
        }
        if settings.mysql.listenMode == .off, !isSpecified("mysql.socket") {
            recordError("mysql.listen", "a gateway needs an address for its application: give one, or mysql.socket")
        }
        if isSpecified("gateway.key"), isSpecified("gateway.keyFile") {
            recordError("gateway.keyFile", "give either this or gateway.key, not both")
        } else if let path = settings.gateway.keyFile {
            settings.gateway.key = readSecret(from: path, for: "gateway.keyFile", bytesMin: 16)
        }
        checkTLS()
    }

    /// A witness runs no SQL, so it needs neither a database nor accounts.
    private mutating func checkWitness() {
        if !settings.failover.votes { recordError("failover.votes", "a witness does nothing but vote: take this out") }
        for key in SettingKey.all.map(\.path) where key.hasPrefix("database.") && isSpecified(key) {
            recordError(key, "is for nodes with data; a witness has no database: take this out")
        }
        if settings.authentication == .accounts, isValid("authentication") {
            recordError(
                "authentication",
                """
                \"accounts\" is for nodes with data; a witness has no database that knows them, and runs no SQL: take \
                this out
                """
            )
        }
    }

    /// Refuses a MySQL port beyond loopback unless clients must log in, because MariaDB's accounts are that port's only
    /// protection.
    private mutating func checkMySQL() {
        if settings.role == .witness {
            for key in ["mysql.listen", "mysql.socket", "mysql.advertise", "mysql.multiStatements"]
            where isSpecified(key) {
                recordError(key, "is for nodes with data; a witness runs no SQL: take this out")
            }
        }
        if let advertise = settings.mysql.advertisedAddress, isValid("mysql.advertise"), advertise.isWildcard {
            recordError("mysql.advertise", "\(advertise) is no address that others can connect to: name this machine")
        }
        guard settings.authentication == .none, isValid("authentication") else { return }
        for (key, mode) in [
            ("mysql.listen", settings.mysql.listenMode), ("mysql.masterListen", settings.mysql.masterListenMode),
        ] where isValid(key) {
            guard case .addresses(let addresses) = mode, let open = addresses.first(where: { !$0.isLoopback }) else {
                continue
            }
            recordError(
                key,
                """
                \(open) can be reached from other machines, and clients need no password: set \"authentication\" to \
                \"accounts\"
                """
            )
        }
    }

    private mutating func checkAddresses() {
        if let advertise = settings.advertisedAddress, isValid("advertise"), advertise.isWildcard {
            recordError("advertise", "\(advertise) is no address that others can connect to: name this machine")
        }
        guard isValid("listen"), let listen = settings.listenAddress else { return }
        if listen.isWildcard, !isSpecified("advertise"), !isSpecified("peers") {
            recordError(
                "listen",
                """
                \(listen) is every address of this machine: set \"advertise\" to the one that the other nodes are to \
                use
                """
            )
        }
        if !listen.isLoopback, isValid("authentication"), settings.authentication == .none, settings.role != .witness {
            recordWarning(
                "listen",
                """
                whoever reaches \(listen) can run SQL: set \"authentication\" to \"accounts\", or keep strangers out \
                by a firewall
                """
            )
        }
    }

    private mutating func checkSecret() {
        if isSpecified("cluster.secret"), isSpecified("cluster.secretFile") {
            return recordError("cluster.secretFile", "give either this or cluster.secret, not both")
        }
        if let given = settings.cluster.secret {
            let trimmed: Secret = Secret(trimming: given.bytes)
            if trimmed.bytes.count >= 16 { settings.cluster.secret = trimmed }
        }
        if let path = settings.cluster.secretFile {
            settings.cluster.secret = readSecret(from: path, for: "cluster.secretFile", bytesMin: 16)
        }
        if var former = settings.cluster.formerSecretFile {
            former.secret = readSecret(from: former.path, for: "cluster.formerSecretFile", bytesMin: 16)
            settings.cluster.formerSecretFile = former
            if settings.cluster.secret == nil, isValid("cluster.secret"), isValid("cluster.secretFile") {
                recordError("cluster.formerSecretFile", "goes with the new secret: name that as cluster.secretFile")
            }
        }
        defaultToSharedSecretFile()
        let isLacking = settings.cluster.secret == nil && isValid("cluster.secret") && isValid("cluster.secretFile")
        if isLacking, isValid("listen"), isValid("peers"), let listen = settings.listenAddress, !listen.isLoopback {
            let advice =
                """
                put 16 bytes or more in a file that only you may open and name it as cluster.secretFile, the same on \
                every node
                """
            recordError(
                "listen",
                """
                \(listen) can be reached from other machines, and there is no secret to tell nodes from strangers: \
                \(advice)
                """
            )
        }
    }

    private mutating func checkTLS() {
        for (key, other) in [
            ("tls.certificate", "tls.key"), ("tls.key", "tls.certificate"), ("tls.revocations", "tls.authorities"),
        ]
        where isSpecified(key) && !isSpecified(other) && isValid(other) {
            recordError(key, "goes with \(other): give both, or neither")
        }
        if !settings.tls.operatorCommonNames.isEmpty, settings.tls.caCertificatesPath == nil, isValid("tls.authorities")
        {
            recordError("tls.operators", "needs tls.authorities, which tells whose certificates count")
        }
        guard settings.tls.clientEncryption == .off, isValid("tls.clients") else { return }
        for key in ["tls.certificate", "tls.authorities"] where isSpecified(key) {
            recordError(key, "is for clients, and tls.clients is \"off\": take one of the two out")
        }
    }

    /// If clients must log in, nodes must authenticate too, because a peer that poses as a node could copy all data. A
    /// node that listens only on loopback and has no secret uses `SharedSecretFile`.
    private mutating func defaultToSharedSecretFile() {
        guard settings.authentication == .accounts, settings.role != .witness, settings.cluster.secret == nil else {
            return
        }
        guard isValid("authentication"), isValid("cluster.secret"), isValid("cluster.secretFile"),
            settings.listenAddress?.isLoopback ?? true
        else {
            return
        }
        guard let path = SharedSecretFile.path else {
            let advice = "name a file with the nodes' secret as cluster.secretFile, the same on every node"
            return recordError(
                "authentication",
                "\"accounts\" needs a secret of the nodes, and this user has no home folder to keep one in: \(advice)"
            )
        }
        settings.cluster.secretFile = path
        // If the file does not exist yet, the node creates it at startup.
        if SharedSecretFile.exists(path) {
            settings.cluster.secret = readSecret(from: path, for: "authentication", bytesMin: 16)
        }
    }

    /// Reads a secret file. If it is unusable, records a problem and returns nil.
    private mutating func readSecret(from path: String, for key: String, bytesMin: Int) -> Secret? {
        do throws(SecretFile.Refusal) {
            let secret = try SecretFile.read(path)
            if secret.bytes.count >= bytesMin { return secret }
            if secret.untrimmedBytes.count >= bytesMin { return Secret(bytes: secret.untrimmedBytes) }
            recordError(
                key,
                "\(quoted(path)) must hold \(bytesMin) to \(Secret.bytesMax) bytes, holds \(secret.bytes.count)"
            )
        } catch {
            recordError(key, error.description)
        }
        return nil
    }

    private mutating func checkDatabase() {
        guard isValid("database.mode") else { return }
        switch settings.database.mode {
        case .private:
            for key in ["socket", "host", "port", "user", "password", "passwordFile"]
            where isSpecified("database.\(key)") {
                recordError(
                    "database.\(key)",
                    "is for an external database: set database.mode to \"external\", or take this out"
                )
            }
            // The text protocol's request limit grows with `max_allowed_packet`, unless it is set explicitly.
            if !isSpecified("limits.lineBytes"), let bytes = settings.database.maxAllowedPacketBytes {
                settings.limits.requestBytesMax = max(settings.limits.requestBytesMax, bytes)
            }
            checkTimeZone()
        case .external:
            for key in ["program", "installProgram", "options"] where isSpecified("database.\(key)") {
                recordError("database.\(key)", "is for a private database, which the node starts itself: take this out")
            }
            checkExternalDatabase()
        }
    }

    /// Refuses a named time zone for a new cluster, whose time zone tables are empty. A new slave receives the
    /// master's.
    private mutating func checkTimeZone() {
        guard settings.role != .slave, let zone = settings.database.options[DatabaseOption.timeZone],
            zone.first?.isLetter == true, zone.uppercased() != "SYSTEM"
        else {
            return
        }
        guard let data = settings.dataDirectory ?? settings.listenAddress.map({ "./ddbnode-data/node-\($0.port)" }),
            !fileExists(data + "/mariadb")
        else { return }
        recordError(
            "database.options",
            """
            default_time_zone: a new database has no time zone tables; give an offset such as \"+01:00\", or start the \
            node with TZ=\(zone)
            """
        )
    }

    private mutating func checkDataDirectory() {
        guard let data = settings.dataDirectory, isValid("data"), !fileExists(data + "/node.state") else { return }
        if fileExists(data + "/" + StartFiles.restoring), !fileExists(data + "/mariadb") {
            return recordError(
                "data",
                "\(quoted(data)) holds an unfinished restore: run the restore again, or empty the directory"
            )
        }
        guard
            ["ibdata1", "aria_log_control", "mysql/db.frm", "mysql.ibd"].contains(where: { fileExists(data + "/" + $0) }
            )
        else { return }
        recordError(
            "data",
            """
            \(quoted(data)) is a MariaDB data directory, and the node would start an empty database beside its files: \
            choose an empty directory. To found a cluster on this data, stop its server and move the directory to \
            <data>/mariadb of the master
            """
        )
    }

    private func fileExists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    private mutating func checkExternalDatabase() {
        switch (isSpecified("database.socket"), isSpecified("database.host")) {
        case (false, false):
            recordError("database.mode", "an external database must be named: set database.socket or database.host")
        case (true, true): recordError("database.host", "give either this or database.socket, not both")
        case (true, false):
            if isSpecified("database.port") {
                recordError("database.port", "goes with database.host; a socket has no port: take this out")
            }
        case (false, true): break
        }
        if isValid("authentication"), settings.authentication == .none {
            recordWarning(
                "authentication",
                """
                with \"none\" clients run SQL as database.user itself, and nothing but the gate stands before the \
                server: set it to \"accounts\"
                """
            )
        }
        if !isSpecified("database.user") {
            recordError("database.user", "must be given for an external database: the account the node works as")
        }
        if isSpecified("database.password"), isSpecified("database.passwordFile") {
            recordError("database.passwordFile", "give either this or database.password, not both")
        } else if let path = settings.database.passwordFile {
            settings.database.password = readSecret(from: path, for: "database.passwordFile", bytesMin: 1)
        }
    }

    private mutating func checkReplication() {
        let replication = settings.replication
        if isValid("replication.heartbeatMs"), isValid("replication.peerTimeoutMs"),
            replication.peerTimeoutMs <= 2 * replication.heartbeatMs
        {
            let message =
                """
                must be more than twice replication.heartbeatMs (\(replication.heartbeatMs)), is \
                \(replication.peerTimeoutMs)
                """
            recordError("replication.peerTimeoutMs", message)
        }
        let segment = replication.journalSegmentBytes
        let most = replication.journalBytesMax
        if isValid("replication.journalSegmentBytes"), isValid("replication.journalBytesMax"), most < 2 * segment {
            recordError(
                "replication.journalBytesMax",
                "must be at least twice replication.journalSegmentBytes (\(segment)), is \(most)"
            )
        }
    }

    /// Warns if the configuration file contains a secret and is accessible to other users.
    mutating func warnAboutExposedSecrets(isOpenToOthers: Bool) {
        guard isOpenToOthers else { return }
        for key in ["cluster.secret", "database.password", "gateway.key"] where isSpecified(key) {
            recordWarning(
                key,
                """
                others than the file's owner may read this: chmod 600 the file, or put it in a file of its own \
                (\(key)File)
                """
            )
        }
    }
}

extension NodeAddress {
    /// Whether the address binds to all interfaces.
    package var isWildcard: Bool { host == "0.0.0.0" || host == "::" }
}
