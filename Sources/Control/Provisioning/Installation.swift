import AdminClient
import BackupRepository
import ClusterConfig
package import ClusterModel
import Console
import DataDirectory
import Glibc
import JSONCoding
import JoinTokens
import Maintenance
import MariaDBServer
import NodeConfig
import SystemIO
import Telemetry

/// The part that `ddbnode init` and `ddbnode join` share: it checks this machine, writes a node's files and starts its
/// service.
package struct Installation {
    /// The files of a data directory that a repeated command writes again.
    static let seededFiles: [String] = [StartFiles.firstStart, IssuedTokens.fileName, ConfigurationFile.name]
    private static let masterPort: UInt16 = 3306

    package let role: SystemService.Role
    let service: SystemService
    /// The service of the other role, if this machine has one.
    let neighbor: SystemService?
    package let address: NodeAddress
    package let configPath: String
    package let dataPath: String
    /// Each overrides the default of its key with an address or `off`.
    package var mysqlListen: String?, mysqlMasterListen: String?, httpListen: String?
    package var memoryBytes: Int?
    package var site: String?
    package var votes: Bool = true
    package var isWitness: Bool = false, replacesFiles: Bool = false, startsService: Bool = true
    /// The value of `database.program`.
    package var serverProgram: String?
    let bindHost: String

    /// A path that is nil is the one that the service has, or else its default.
    package init(_ role: SystemService.Role, address: NodeAddress, configPath: String?, dataPath: String?) {
        self.role = role
        self.address = address
        service = SystemService.serving(role)
        neighbor = SystemService.existing(role.other)
        let configured: String = service.configPath
        self.configPath = configPath.map(Self.absolute) ?? configured
        self.dataPath =
            dataPath.map(Self.absolute) ?? (self.configPath == configured ? service.dataPath : service.defaultDataPath)
        bindHost = LocalNetwork.bindHost(for: address)
    }

    package static func absolute(_ path: String) -> String {
        let directory = getcwd(nil, 0)
        defer { free(directory) }
        let whole = path.hasPrefix("/") ? path : (directory.map { String(cString: $0) } ?? "") + "/" + path
        return "/" + whole.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    }

    /// The path of a file beside the configuration. Configurations that share a directory get different files.
    func companionPath(_ name: String) -> String {
        guard !configPath.hasSuffix("/node.json") else { return TextFile.parentDirectory(of: configPath) + "/" + name }
        return (configPath.hasSuffix(".json") ? String(configPath.dropLast(5)) : configPath) + "." + name
    }

    private var listeners: [(key: String, flag: String, address: String)] {
        func at(_ port: UInt16) -> String { NodeAddress(host: bindHost, port: port).description }
        // The port 3306 is left to a gateway on the same machine.
        let masterPortDefault: String = neighbor == nil ? at(Self.masterPort) : "off"
        let drivers = [
            ("mysql.masterListen", "--mysql-master-listen", mysqlMasterListen ?? masterPortDefault),
            ("mysql.listen", "--mysql-listen", mysqlListen ?? at(address.port &+ MySQLSettings.portOffset)),
        ]
        return [("listen", "--listen", at(address.port))] + (isWitness ? [] : drivers) + [
            ("http.listen", "--http-listen", httpListen ?? at(address.port &+ HTTPSettings.portOffset))
        ]
    }

    /// The address to give to applications.
    var sqlAddress: NodeAddress? { reachableAddress(ofKeys: "mysql.") }
    private var dashboard: String? { reachableAddress(ofKeys: "http.").map { "http://\($0)/" } }

    private func reachableAddress(ofKeys prefix: String) -> NodeAddress? {
        listeners.filter { $0.key.hasPrefix(prefix) }.compactMap { NodeAddress($0.address) }.first.map {
            $0.isWildcard ? NodeAddress(host: address.host, port: $0.port) : $0
        }
    }

    /// It says where the node's files are, and what it binds.
    var summary: [String] {
        let bound: String = listeners.map(\.address).filter { $0 != "off" }.joined(separator: ", ")
        let wildcard: String =
            "That means all addresses of this machine, because \(address.host) is a loopback address here. "
            + "To bind only one, correct /etc/hosts, and change listen in the configuration."
        let shared: String =
            "The gateway keeps the service \(neighbor?.name ?? ""), and the node has the service \(service.name)."
        let lines: [String?] = [
            "The configuration is in \(configPath), and the data in \(dataPath).", neighbor == nil ? nil : shared,
            "The node listens on \(bound).", bindHost == address.host ? nil : wildcard,
            dashboard.map { "Its dashboard is at \($0)" },
        ]
        return lines.compactMap(\.self)
    }

    // MARK: Checks

    /// Changes nothing. Returns the installed MariaDB's version, or nil on a witness.
    ///
    /// - Parameter others: the names of further files that the data directory may have.
    func check(_ terminal: Terminal, allowing others: [String] = []) throws(CommandFailure) -> String? {
        try checkNeighbor()
        let allowed: [String] = ["lost+found"] + Self.seededFiles + ConfigurationFile.fileNames + others
        guard ((try? FileIO.entryNames(in: dataPath)) ?? []).allSatisfy(allowed.contains) else {
            throw CommandFailure(
                FileIO.exists(dataPath + "/" + StartFiles.state)
                    ? "this machine is a node already, with its data in \(dataPath), which is never replaced. "
                        + "Nothing was changed; a further node needs its own --data and --config."
                    : "the data directory \(dataPath) is not empty, and nothing was changed; give another with --data"
            )
        }
        try checkPaths()
        try checkPorts()
        guard !isWitness else { return nil }
        let programs: MariaDBPrograms = MariaDBPrograms(server: serverProgram)
        guard let version = programs.serverVersion() else {
            throw CommandFailure(
                """
                mariadbd is missing or does not run; install it: apt-get install mariadb-server-core mariadb-client \
                mariadb-backup
                """
            )
        }
        if (try? programs.backup()) == nil {
            terminal.warn("snapshots need mariadb-backup: apt-get install mariadb-backup")
        }
        if neighbor != nil, memoryBytes == nil {
            terminal.warn(
                "the database is sized for all memory of this machine; --memory leaves the application its share"
            )
        }
        return version
    }

    /// Refuses the paths of the other role, even with `--force`.
    func checkNeighbor() throws(CommandFailure) {
        guard let neighbor else { return }
        let taken: [String] = [neighbor.configPath, neighbor.dataPath]
        guard let path = [configPath, dataPath].first(where: taken.contains) else { return }
        throw CommandFailure(
            """
            nothing was changed, because \(path) belongs to this machine's \(role.other.rawValue); without --config and \
            --data, the \(role.rawValue) gets \(service.defaultConfigPath) and \(service.defaultDataPath)
            """
        )
    }

    func checkPaths() throws(CommandFailure) {
        guard replacesFiles || !FileIO.exists(configPath) else {
            throw CommandFailure(
                """
                \(configPath) exists already, and nothing was changed; replace it with --force, or give another with \
                --config
                """
            )
        }
        if startsService, service.isAvailable,
            let path = [configPath, dataPath].first(where: { !SystemService.canUse($0) })
        {
            throw CommandFailure(
                """
                the service's sandbox cannot use \(path); choose a plain path under /etc, /srv or /var/lib, or give \
                --no-start
                """,
                .usage
            )
        }
    }

    private func checkPorts() throws(CommandFailure) {
        var taken: Set<NodeAddress> = []
        for (_, flag, text) in listeners where text != "off" {
            guard let wanted = NodeAddress(text), wanted.port > 0 else {
                throw CommandFailure("\(flag) must be host:port or off, is \"\(text)\"", .usage)
            }
            guard taken.insert(wanted).inserted else {
                throw CommandFailure("\(wanted) would serve two protocols; choose another with \(flag)", .usage)
            }
            guard let error = LocalNetwork.bindError(wanted) else { continue }
            let user = wanted.port == Self.masterPort ? "another program, probably a MariaDB server" : "another program"
            throw CommandFailure(
                error.code == EADDRINUSE
                    ? "the port \(wanted) is taken: it is in use by \(user); stop that, or choose another with \(flag)"
                    : "cannot listen on \(wanted): \(error.reason); give an address of this machine with \(flag)"
            )
        }
    }

    // MARK: Files

    /// Returns the settings that depend on this machine.
    ///
    /// - Parameter options: the cluster's `database.options`, whose sizes are replaced.
    func configuration(_ leading: ConfigurationText, cluster: String, options: [String: String] = [:])
        -> ConfigurationText
    {
        var text = leading
        if bindHost != address.host { text.set("advertise", address) }
        for (key, _, listen) in listeners {
            let port: UInt16? = NodeAddress(listen).flatMap { key != "listen" && $0.host == bindHost ? $0.port : nil }
            text.set(key, port.map { ":\($0)" } ?? listen)
        }
        if let site { text.set("site", site) }
        if !votes { text.set(ConfigurationText.asDefault(ClusterKeys.votes), json: "false") }
        text.set(ConfigurationText.asDefault("http.plainProbes"), json: "true")
        text.set("data", dataPath)
        text.set("cluster.name", cluster)
        text.set("cluster.secretFile", companionPath("secret"))
        guard !isWitness else { return text }
        text.set(ConfigurationText.asDefault(ClusterKeys.whenUnavailable), OutageReply.disconnect.rawValue)
        if let serverProgram { text.set("database.program", serverProgram) }
        if let memoryBytes { text.set("database.memoryBytes", json: "\(max(1, memoryBytes))") }
        var path = dataPath
        while FileTree.freeBytes(in: path) == nil, path != "/" { path = TextFile.parentDirectory(of: path) }
        let memory = memoryBytes ?? MachineResources().memoryBytes ?? 0
        let sizing = DatabaseSizing(memoryBytes: memory, diskFreeBytes: FileTree.freeBytes(in: path) ?? 0)
        text.set(ConfigurationText.asDefault("database.options"), object: options.merging(sizing.options) { $1 })
        return text
    }

    /// Writes the configuration last, so that the command can be repeated after a failure.
    ///
    /// - Parameters:
    ///   - files: the contents of the files that backup settings name, by key. The node gets its own copies.
    ///   - cluster: the cluster's configuration, which the node then has at its first start.
    ///   - seed: writes the initial files of the data directory.
    /// - Returns: the settings as the node will read them.
    @discardableResult func write(
        _ given: ConfigurationText,
        secret: [UInt8],
        files: [String: [UInt8]] = [:],
        cluster: ClusterConfiguration = ClusterConfiguration(),
        seed: () throws -> Void = {}
    ) throws(CommandFailure) -> NodeSettings {
        var configuration: ConfigurationText = given
        let owner = SystemService.owner
        do {
            try FileIO.createDirectories(TextFile.parentDirectory(of: configPath), mode: 0o755)
            try FileIO.createDirectories(dataPath, mode: 0o700)
            let seeded = (Self.seededFiles + ConfigurationFile.fileNames).map { dataPath + "/" + $0 }
            for name in Self.seededFiles { FileIO.removeIfPresent(dataPath + "/" + name) }
            if cluster != ClusterConfiguration() { try ConfigurationFile(in: dataPath).store(cluster) }
            try seed()
            // The reader of a secret file drops one line ending.
            try replace(
                companionPath("secret"),
                with: secret + Array((secret.last == 0x0D ? "\r\n" : "\n").utf8),
                mode: 0o600
            )
            var copies: [String] = []
            for (key, _, name) in BackupSettings.fileKeys {
                guard let contents = files[key] else { continue }
                try replace(companionPath(name), with: contents, mode: 0o600)
                // A default would not apply beside the cluster's repository.
                let isShared: Bool = cluster[ClusterKeys.repository] != nil
                configuration.set(isShared ? key : ConfigurationText.asDefault(key), companionPath(name))
                copies.append(companionPath(name))
            }
            let bytes = Array(configuration.text.utf8)
            _ = try SettingsSource(file: configPath).load(bytes).get()
            for path in [dataPath, companionPath("secret")] + copies + seeded.filter(FileIO.exists) {
                if let owner, chown(path, owner.user, owner.group) != 0 { throw SystemError("chown \(path)") }
            }
            guard chmod(dataPath, 0o700) == 0 else { throw SystemError("chmod \(dataPath)") }
            try replace(configPath, with: bytes, mode: 0o640)
            if let owner, chown(configPath, 0, owner.group) != 0 { throw SystemError("chown \(configPath)") }
            let settings: NodeSettings = SettingsSource(file: configPath).loadValidPartsOfNode()
            if service.isAvailable, [configPath, dataPath].allSatisfy(SystemService.canUse) {
                try service.configure(
                    config: configPath,
                    data: dataPath,
                    secret: companionPath("secret"),
                    repository: settings.backup.isInBucket ? nil : settings.backup.repository
                )
            }
            return settings
        } catch let error as SystemError where error.code == EACCES || error.code == EPERM {
            throw CommandFailure("\(error); run the command as root, or choose your own paths with --config and --data")
        } catch let problems as ConfigProblems {
            throw CommandFailure("the configuration would be invalid:\n\(problems)", .usage)
        } catch {
            throw CommandFailure(
                "the node's files can't be written: \((error as? IssuedTokens.Failure)?.reason ?? "\(error)")"
            )
        }
    }

    /// Names what would keep the service from archiving.
    func warnAboutRepository(_ backup: BackupSettings, _ terminal: Terminal) {
        guard let location = backup.repository, !isWitness else { return }
        guard !backup.isInBucket else {
            if backup.secretKeyFile == nil {
                terminal.warn(
                    """
                    the configuration has no keys for \(location), so the node needs them in its environment \
                    (systemctl edit \(service.name))
                    """
                )
            }
            return
        }
        var header: stat = stat()
        if stat(location + "/" + repositoryHeaderName, &header) != 0 {
            terminal.warn("the backup repository \(location) is not on this machine; mount it")
        } else if let owner = SystemService.owner, header.st_uid != owner.user {
            terminal.warn(
                """
                the backup repository belongs to another user; give \(SystemService.userName) the same ID on all \
                machines, and run chown -R \(SystemService.userName): \(shellWord(location))
                """
            )
        } else if service.isAvailable, !SystemService.canUse(location) {
            terminal.warn(
                "add \(location) to ReadWritePaths with systemctl edit \(service.name), if the service's sandbox can reach it"
            )
        }
    }

    /// Writes a file durably. An earlier file with other content is kept with the suffix `.old`.
    func replace(_ path: String, with bytes: [UInt8], mode: mode_t) throws(SystemError) {
        if let old = try FileIO.readAll(path, bytesMax: TextFile.bytesMax) {
            guard (old == bytes ? unlink(path) : rename(path, path + ".old")) == 0 else {
                throw SystemError("rename \(path)")
            }
        }
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw SystemError("open \(path)") }
        defer { close(descriptor) }
        do throws(SystemError) {
            try FileIO.write(bytes, to: descriptor)
            guard fchmod(descriptor, mode) == 0, fsync(descriptor) == 0 else { throw SystemError("fsync") }
        } catch {
            unlink(path)
            throw SystemError("write \(path)", error.code)
        }
        try FileIO.syncDirectory(TextFile.parentDirectory(of: path))
    }

    // MARK: Starting

    /// Starts the service and waits until the node works and has its vote. Returns nil if it was not to be started,
    /// or systemd cannot run it.
    func start(_ terminal: Terminal) throws(CommandFailure) -> ClusterOverview? {
        guard startsService, service.isAvailable else { return nil }
        try service.start()
        let client = ClusterClient(NodeAccess(.dataDirectory(dataPath)))
        var cluster: ClusterOverview? = nil
        var total: Int?? = nil
        do throws(CommandFailure) {
            try client.wait(for: "the node", seconds: 120, terminal) { () throws(CommandFailure) in
                guard service.isRunning else { throw CommandFailure("the service has stopped") }
                cluster = try? client.overview()
                guard let cluster, let own = cluster.member(cluster.reportedBy), own.address != "-" else {
                    return "the node is starting"
                }
                if own.state == .takingSnapshot, total == nil {
                    total = .some(client.snapshotBytes(of: cluster.master?.id))
                }
                return client.obstacle(of: own.id, in: cluster, snapshotBytes: total ?? nil)
                    ?? (own.votes || !votes ? nil : "node \(own.id) does not vote yet")
            }
        } catch { throw service.failure(error.message) }
        return cluster
    }

    /// Starts the service and waits until a master has admitted the gateway. Returns false where `start` returns nil.
    func startGateway(_ terminal: Terminal) throws(CommandFailure) -> Bool {
        guard startsService, service.isAvailable else { return false }
        try service.start()
        try service.awaitGateway(data: dataPath, terminal)
        return true
    }

    var startInstructions: [String] {
        let asUser = SystemService.owner == nil ? "" : "runuser -u \(SystemService.userName) -- "
        let isService = service.isAvailable && [configPath, dataPath].allSatisfy(SystemService.canUse)
        let reason =
            startsService
            ? "systemd does not run the service \(service.name) here, so start it yourself:"
            : "Start the \(role.rawValue) with:"
        return [
            reason, "",
            "  "
                + (isService
                    ? "systemctl enable --now \(service.name)" : "\(asUser)ddbnode --config \(shellWord(configPath))"),
        ]
    }

    var json: [(String, JSON)] {
        [
            ("config", .text(configPath)), ("data", .text(dataPath)), ("address", .text("\(address)")),
            ("mysql", .text(sqlAddress?.description)), ("dashboard", .text(dashboard)),
            ("service", .text(service.name)), ("changed", .boolean(true)),
        ]
    }
}

/// Quotes a word of a command that is printed for the operator to run.
package func shellWord(_ text: String) -> String {
    guard text.wholeMatch(of: /[A-Za-z0-9_\/.:@+=,-]+/) == nil else { return text }
    return "'" + text.unicodeScalars.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
}
