package import ClusterModel
import Glibc

/// Validates the constraints between settings that are individually valid.
///
/// A check is skipped if one of its settings is already invalid, to avoid reporting the same mistake twice.
extension SettingsDraft {
    mutating func check() {
        checkRole()
        checkAddresses()
        checkMySQL()
        checkSecret()
        checkTLS()
        checkDatabase()
        checkDataDirectory()
        checkReplication()
    }

    private mutating func checkRole() {
        guard isGiven("role") else {
            return refuse("role", "must be given: --role master, slave or witness, or \"role\" in the file")
        }
        guard isSound("role") else { return }
        settings.fillRoleDefaults()
        switch settings.role {
        case .master:
            if isGiven("master") { refuse("master", "a master follows nobody: take this out, or make the node a slave") }
        case .slave, .witness:
            if !isGiven("master") {
                refuse("master", "must be given for a \(settings.role.rawValue): --master host:port, or \"master\" in the file")
            } else if isSound("master"), isSound("listen"), let master = settings.master, master == settings.listen || master == settings.advertise {
                refuse("master", "is this node's own address, \(master): name the node to follow")
            }
            if settings.session.files { refuse("session.files", "is for a master only: a slave's data comes from its master") }
            if settings.role == .witness { checkWitness() }
        }
    }

    /// A witness runs no SQL, so it needs neither a database nor accounts.
    private mutating func checkWitness() {
        for key in SettingKey.all.map(\.path) where key.hasPrefix("database.") && isGiven(key) {
            refuse(key, "is for nodes with data; a witness has no database: take this out")
        }
        if settings.authentication == .accounts, isSound("authentication") {
            refuse("authentication", "\"accounts\" is for nodes with data; a witness has no database that knows them, and runs no SQL: take this out")
        }
    }

    /// Refuses a MySQL port beyond loopback unless clients must log in, because MariaDB's accounts are that port's only protection.
    private mutating func checkMySQL() {
        if settings.role == .witness {
            for key in ["mysql.listen", "mysql.socket", "mysql.advertise", "mysql.multiStatements"] where isGiven(key) {
                refuse(key, "is for nodes with data; a witness runs no SQL: take this out")
            }
        }
        if let advertise = settings.mysql.advertise, isSound("mysql.advertise"), advertise.isWildcard {
            refuse("mysql.advertise", "\(advertise) is no address that others can connect to: name this machine")
        }
        guard settings.authentication == .none, isSound("authentication"), isSound("mysql.listen"),
            case .addresses(let addresses) = settings.mysql.listen, let open = addresses.first(where: { !$0.isLoopback })
        else { return }
        refuse("mysql.listen", "\(open) can be reached from other machines, and clients need no password: set \"authentication\" to \"accounts\"")
    }

    private mutating func checkAddresses() {
        if let advertise = settings.advertise, isSound("advertise"), advertise.isWildcard {
            refuse("advertise", "\(advertise) is no address that others can connect to: name this machine")
        }
        guard isSound("listen"), let listen = settings.listen else { return }
        if listen.isWildcard, !isGiven("advertise") {
            refuse("listen", "\(listen) is every address of this machine: set \"advertise\" to the one that the other nodes are to use")
        }
        if !listen.isLoopback, isSound("authentication"), settings.authentication == .none, settings.role != .witness {
            warn("listen", "whoever reaches \(listen) can run SQL: set \"authentication\" to \"accounts\", or keep strangers out by a firewall")
        }
    }

    private mutating func checkSecret() {
        if isGiven("cluster.secret"), isGiven("cluster.secretFile") {
            return refuse("cluster.secretFile", "give either this or cluster.secret, not both")
        }
        if let path = settings.cluster.secretFile {
            settings.cluster.secret = secret(from: path, for: "cluster.secretFile", bytesMin: 16)
        }
        if var former = settings.cluster.formerSecretFile {
            former.secret = secret(from: former.path, for: "cluster.formerSecretFile", bytesMin: 16)
            settings.cluster.formerSecretFile = former
            if settings.cluster.secret == nil, isSound("cluster.secret"), isSound("cluster.secretFile") {
                refuse("cluster.formerSecretFile", "goes with the new secret: name that as cluster.secretFile")
            }
        }
        useSharedSecret()
        let isLacking = settings.cluster.secret == nil && isSound("cluster.secret") && isSound("cluster.secretFile")
        if isLacking, isSound("listen"), let listen = settings.listen, !listen.isLoopback {
            let advice = "put 16 bytes or more in a file that only you may open and name it as cluster.secretFile, the same on every node"
            refuse("listen", "\(listen) can be reached from other machines, and there is no secret to tell nodes from strangers: \(advice)")
        }
    }

    private mutating func checkTLS() {
        for (key, other) in [
            ("tls.certificate", "tls.key"), ("tls.key", "tls.certificate"), ("tls.revocations", "tls.authorities"),
        ]
        where isGiven(key) && !isGiven(other) && isSound(other) {
            refuse(key, "goes with \(other): give both, or neither")
        }
        if !settings.tls.operators.isEmpty, settings.tls.authorities == nil, isSound("tls.authorities") {
            refuse("tls.operators", "needs tls.authorities, which tells whose certificates count")
        }
        guard settings.tls.clients == .off, isSound("tls.clients") else { return }
        for key in ["tls.certificate", "tls.authorities"] where isGiven(key) {
            refuse(key, "is for clients, and tls.clients is \"off\": take one of the two out")
        }
    }

    /// If clients must log in, nodes must authenticate too, because a peer that poses as a node could copy all data. A node that listens only
    /// on loopback and has no secret uses `SharedSecretFile`.
    private mutating func useSharedSecret() {
        guard settings.authentication == .accounts, settings.role != .witness, settings.cluster.secret == nil else { return }
        guard isSound("authentication"), isSound("cluster.secret"), isSound("cluster.secretFile"), settings.listen?.isLoopback ?? true else { return }
        guard let path = SharedSecretFile.path else {
            let advice = "name a file with the nodes' secret as cluster.secretFile, the same on every node"
            return refuse("authentication", "\"accounts\" needs a secret of the nodes, and this user has no home folder to keep one in: \(advice)")
        }
        settings.cluster.secretFile = path
        // If the file does not exist yet, the node creates it at startup.
        if SharedSecretFile.exists(path) { settings.cluster.secret = secret(from: path, for: "authentication", bytesMin: 16) }
    }

    /// Reads a secret file. If it is unusable, records a problem and returns nil.
    private mutating func secret(from path: String, for key: String, bytesMin: Int) -> Secret? {
        do throws(SecretFile.Refusal) {
            let secret = try SecretFile.read(path)
            if secret.bytes.count >= bytesMin { return secret }
            refuse(key, "\(quoted(path)) must hold \(bytesMin) to \(Secret.bytesMax) bytes, holds \(secret.bytes.count)")
        } catch {
            refuse(key, error.description)
        }
        return nil
    }

    private mutating func checkDatabase() {
        guard isSound("database.mode") else { return }
        switch settings.database.mode {
        case .private:
            for key in ["socket", "host", "port", "user", "password", "passwordFile"] where isGiven("database.\(key)") {
                refuse("database.\(key)", "is for an external database: set database.mode to \"external\", or take this out")
            }
            // The text protocol's request limit grows with `max_allowed_packet`, unless it is set explicitly.
            if !isGiven("limits.lineBytes"), let bytes = settings.database.packetBytes {
                settings.limits.lineBytes = max(settings.limits.lineBytes, bytes)
            }
            checkTimeZone()
        case .external:
            for key in ["program", "installProgram", "options"] where isGiven("database.\(key)") {
                refuse("database.\(key)", "is for a private database, which the node starts itself: take this out")
            }
            checkExternalDatabase()
        }
    }

    /// Refuses a named time zone for a new database: its time zone tables are empty, so mariadbd would not start.
    private mutating func checkTimeZone() {
        guard let zone = settings.database.option("default_time_zone"), zone.first?.isLetter == true, zone.uppercased() != "SYSTEM" else { return }
        guard let data = settings.data ?? settings.listen.map({ "./ddbnode-data/node-\($0.port)" }), !exists(data + "/mariadb") else { return }
        refuse(
            "database.options",
            "default_time_zone: a new database has no time zone tables; give an offset such as \"+01:00\", or start the node with TZ=\(zone)")
    }

    private mutating func checkDataDirectory() {
        guard let data = settings.data, isSound("data"), !exists(data + "/node.state") else { return }
        guard ["ibdata1", "aria_log_control", "mysql/db.frm", "mysql.ibd"].contains(where: { exists(data + "/" + $0) }) else { return }
        refuse(
            "data",
            """
            \(quoted(data)) is a MariaDB data directory, and the node would start an empty database beside its files: choose an empty directory. \
            To found a cluster on this data, stop its server and move the directory to <data>/mariadb of the master
            """)
    }

    private func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    private mutating func checkExternalDatabase() {
        switch (isGiven("database.socket"), isGiven("database.host")) {
        case (false, false): refuse("database.mode", "an external database must be named: set database.socket or database.host")
        case (true, true): refuse("database.host", "give either this or database.socket, not both")
        case (true, false):
            if isGiven("database.port") { refuse("database.port", "goes with database.host; a socket has no port: take this out") }
        case (false, true): break
        }
        if isSound("authentication"), settings.authentication == .none {
            warn(
                "authentication",
                "with \"none\" clients run SQL as database.user itself, and nothing but the gate stands before the server: set it to \"accounts\"")
        }
        if !isGiven("database.user") { refuse("database.user", "must be given for an external database: the account the node works as") }
        if isGiven("database.password"), isGiven("database.passwordFile") {
            refuse("database.passwordFile", "give either this or database.password, not both")
        } else if let path = settings.database.passwordFile {
            settings.database.password = secret(from: path, for: "database.passwordFile", bytesMin: 1)
        }
    }

    private mutating func checkReplication() {
        let replication = settings.replication
        if isSound("replication.heartbeatMs"), isSound("replication.peerTimeoutMs"), replication.peerTimeoutMs <= 2 * replication.heartbeatMs {
            let message = "must be more than twice replication.heartbeatMs (\(replication.heartbeatMs)), is \(replication.peerTimeoutMs)"
            refuse("replication.peerTimeoutMs", message)
        }
        let (segment, most) = (replication.journalSegmentBytes, replication.journalBytesMax)
        if isSound("replication.journalSegmentBytes"), isSound("replication.journalBytesMax"), most < 2 * segment {
            refuse("replication.journalBytesMax", "must be at least twice replication.journalSegmentBytes (\(segment)), is \(most)")
        }
    }

    /// Warns if the configuration file contains a secret and is accessible to other users.
    mutating func checkFile(isOpenToOthers: Bool) {
        guard isOpenToOthers else { return }
        for key in ["cluster.secret", "database.password"] where isGiven(key) {
            warn(key, "others than the file's owner may read this: chmod 600 the file, or put it in a file of its own (\(key)File)")
        }
    }
}

extension NodeAddress {
    /// Whether the address binds to all interfaces.
    package var isWildcard: Bool { host == "0.0.0.0" || host == "::" }
}
