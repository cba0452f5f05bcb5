package import AdminClient
package import BackupRepository
import BlockingClient
import ByteCoding
import ClusterModel
import Glibc
package import JSONCoding
package import NodeConfig
package import Restore
import SystemIO
import Telemetry

/// Restores a data directory, and derives a node's settings from it.
package struct Restoration {
    /// The parts of a configuration that come from the former cluster.
    struct Inheritance {
        var options: [String: String] = [:]
        /// Each value is JSON.
        var settings: [String: String] = [:]
        var files: [String: [UInt8]] = [:]
        var cluster: ClusterConfiguration = ClusterConfiguration()

        /// Moves the repository into the cluster's configuration, as `ddbnode backup enable` would have stored it.
        mutating func takeRepository() -> ClusterConfiguration {
            var values: [String: String?] = [:]
            for key in ClusterKeys.backupAccess {
                if let file = files[key], file.count > ClusterKeys.fileBytesMax { continue }
                let text: String? = settings.removeValue(forKey: key).flatMap(Restoration.text(inJSON:))
                if let value = files.removeValue(forKey: key).map(Base64.encode) ?? text { values[key] = value }
            }
            return ClusterConfiguration(entries: cluster.setting(values, author: "init").entries)
        }
    }

    private static func text(inJSON json: String) -> String? {
        JSON.members(of: Array("{\"value\": \(json)}".utf8))?["value"]
    }

    /// The keys that say how to reach a repository. The former cluster's values may name a store or files that are
    /// gone.
    private static let accessKeys: [String] = [
        "backup.repository", "backup.keyFile", "backup.endpoint", "backup.region", "backup.accessKeyId",
        "backup.secretKeyFile", "backup.caFile",
    ]
    private static let fileBytesMax: Int = 4 << 20

    private let backup: BackupSettings
    private let machine: DatabaseSettings
    /// Nil if nothing is to be restored now.
    package var request: RestorePlan.Request?
    package var isClone: Bool = false

    /// - Parameter machine: the settings of this machine's server.
    package init(_ backup: BackupSettings, machine: DatabaseSettings) {
        self.backup = backup
        self.machine = machine
    }

    package func openRepository() throws(CommandFailure) -> Repository {
        try Self.reporting { () throws(OperationFailure) in
            try Repository(backup) { reason in
                if let reason { Terminal(printsJSON: false).warn("\(reason); trying again") }
            }
        }
    }

    /// Returns the directory as it is if an earlier command has restored the same moment into it.
    package func restore(_ request: RestorePlan.Request, into data: String, _ terminal: Terminal) throws(CommandFailure)
        -> RestoredDirectory
    {
        let repository: Repository = try openRepository()
        let plan: RestorePlan = try Self.reporting { () throws(OperationFailure) in
            try RestorePlan(repository, request, waiting: terminal.progress)
        }
        if let earlier = RestoredDirectory(at: data, allowing: Installation.seededFiles), earlier.isResult(of: plan) {
            return earlier
        }
        do throws(SystemError) { try FileIO.createDirectories(data, mode: 0o700) } catch {
            throw CommandFailure("\(data) cannot be created: \(error)")
        }
        var access: NodeSettings = NodeSettings(role: .master)
        access.backup = absoluteSettings
        let directory: RestoredDirectory = try Self.reporting { () throws(OperationFailure) in
            try RestoredDirectory(
                restoring: plan,
                into: data,
                repositoryKeys: access.sharedSettingsJSON,
                machine: machine,
                progress: terminal.progress
            )
        }
        try Self.giveToService(data)
        return directory
    }

    /// The settings as they hold in any directory and in any shell.
    private var absoluteSettings: BackupSettings {
        var settings: BackupSettings = backup.completed(by: ProcessEnvironment.all)
        if !settings.isInBucket { settings.repository = settings.repository.map(Installation.absolute) }
        for (_, path, _) in BackupSettings.fileKeys {
            settings[keyPath: path] = settings[keyPath: path].map(Installation.absolute)
        }
        return settings
    }

    /// Checks the machine for `init`, and returns the restored data that the node is to start with, if there is any.
    func prepare(_ installation: Installation, _ terminal: Terminal) throws(CommandFailure) -> RestoredDirectory? {
        var found: RestoredDirectory? = RestoredDirectory(at: installation.dataPath, allowing: Installation.seededFiles)
        if found == nil, request == nil, FileIO.exists(installation.dataPath + "/" + StartFiles.restoring) {
            throw CommandFailure(
                "the restore in \(installation.dataPath) is unfinished, and nothing was changed; repeat its command"
            )
        }
        let others: [String] =
            (found == nil ? [] : ["mariadb"])
            + (found == nil && request == nil ? [] : [StartFiles.restored, StartFiles.restoring])
        _ = try installation.check(terminal, allowing: others)
        AppArmorProfile().allow(installation.dataPath, terminal)
        if let request { found = try restore(request, into: installation.dataPath, terminal) }
        guard var directory = found else {
            guard !isClone else {
                throw CommandFailure(
                    "--clone needs --restore, or a data directory that ddbnode restore has made",
                    .usage
                )
            }
            return nil
        }
        if isClone || directory.isClone {
            try Self.reporting { () throws(OperationFailure) in try directory.makeClone(machine: machine) }
            try Self.giveToService(directory.path)
        }
        let environment: ServerEnvironment = directory.environment
        for name in environment.secretOptionNames {
            terminal.warn("the backup does not have the secret option \(name); add it to database.options")
        }
        if let zone = environment.timeZone, zone != ServerEnvironment.systemTimeZone {
            terminal.warn(
                "this machine's time zone rules differ from the former master's, so NOW() may too; check timedatectl"
            )
        }
        return directory
    }

    func add(_ accounts: InitialAccounts, named user: String, to directory: RestoredDirectory) throws(CommandFailure) {
        try Self.reporting { () throws(OperationFailure) in
            try directory.addAccount(user, by: accounts.statements, machine: machine)
        }
        try Self.giveToService(directory.path)
    }

    func inheritance(of directory: RestoredDirectory) throws(CommandFailure) -> Inheritance {
        var inherited: Inheritance = Inheritance(options: directory.environment.relocatedOptions)
        inherited.settings = directory.environment.nodeSettings.filter { key, _ in
            (NodeSettings.sharedKeys.contains(key) || ClusterKeys.isSettable(key)) && !Self.accessKeys.contains(key)
                && key != ClusterKeys.preferredSite && !(directory.isClone && key.hasPrefix("backup."))
        }
        inherited.cluster = directory.configuration.filter { key in
            ClusterKeys.isSettable(key) && key != ClusterKeys.preferredSite
                && !(directory.isClone && key.hasPrefix("backup."))
                && !ClusterKeys.sizingOptions.contains(ClusterKeys.option(in: key) ?? "")
        }
        // The base backup does not tell the cluster's options from the node's own.
        let clusterOptions: [String] = inherited.cluster.keys.compactMap {
            ClusterKeys.option(in: ClusterKeys.normalized($0))
        }
        inherited.options = inherited.options.filter { !clusterOptions.contains(DatabaseOption.plainName(of: $0.key)) }
        guard !directory.isClone else { return inherited }
        var given: NodeSettings = NodeSettings(role: .master)
        given.backup = absoluteSettings
        inherited.settings.merge(
            backup.repository == nil || request == nil ? directory.repositoryKeys : given.sharedSettingsJSON
        ) { $1 }
        for (key, _, _) in BackupSettings.fileKeys {
            guard let path = inherited.settings[key].flatMap(Self.text(inJSON:)) else { continue }
            guard let contents = try? FileIO.readAll(path, bytesMax: Self.fileBytesMax) else {
                throw CommandFailure(
                    "\(path), which the restore has used as \(key), cannot be read; put it back, and repeat the command"
                )
            }
            inherited.files[key] = contents
        }
        // The service does not have this shell's variables.
        if inherited.settings["backup.repository"]?.hasPrefix("\"s3://") == true,
            inherited.files["backup.secretKeyFile"] == nil, let keys = backup.lastingKeys(in: ProcessEnvironment.all)
        {
            inherited.settings["backup.accessKeyId"] = JSON.text(keys.id).encodedText
            inherited.files["backup.secretKeyFile"] = Array((keys.secret + "\n").utf8)
        }
        return inherited
    }

    private static func giveToService(_ data: String) throws(CommandFailure) {
        guard let owner = SystemService.owner else { return }
        do throws(SystemError) { try FileTree.changeOwner(of: data, user: owner.user, group: owner.group) } catch {
            throw CommandFailure(
                """
                the data is restored, but the service cannot use it: \(error); run chown -R \(SystemService.userName): \
                \(shellWord(data))
                """
            )
        }
    }

    private static func reporting<Value>(_ body: () throws(OperationFailure) -> Value) throws(CommandFailure) -> Value {
        do throws(OperationFailure) { return try body() } catch { throw CommandFailure(error.description) }
    }
}

extension RestoredDirectory {
    package var report: [String] {
        ["History \(history) was restored to \(position) (\(time))."] + notes
            + (isClone ? ["This is a clone: it cannot write to the repository, and its event scheduler is off."] : [])
    }

    package var json: [(String, JSON)] {
        [
            ("history", .text(history)), ("base", .text(base)), ("position", .text(position)), ("time", .text(time)),
            ("notes", .list(notes.map { .text($0) })),
        ]
    }
}
