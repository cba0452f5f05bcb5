import AdminClient
import ArgumentParser
import BackupRepository
import ClusterModel
import JSONCoding
import NodeConfig
import Provisioning
import SystemIO
import Telemetry

struct EnableBackupCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "enable",
        abstract: "Turn on backups for the whole cluster.",
        discussion: """
            The command tests the repository on every node, gives all nodes the key, and ends with a first backup and \
            a drill. For a bucket, it passes on this shell's AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, unless they \
            are temporary. Run it again to change the repository or the credentials. ddbnode config unset \
            backup.repository turns backups off.
            """
    )

    @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
    @Option(help: ArgumentHelp("A directory that all nodes share, or s3://bucket/prefix.", valueName: "location"))
    var repository: String
    @Option(
        help: ArgumentHelp(
            "A file with the key. If it does not exist, it gets the cluster's key, or a new one.",
            valueName: "file"
        )
    )
    var keyFile: String?
    @Option(help: ArgumentHelp("The interval between base backups (default: 24h).", valueName: "interval"))
    var schedule: String?
    @Option(help: ArgumentHelp("How far back every moment stays restorable (default: 7d).", valueName: "interval"))
    var keep: String?
    @OptionGroup(title: "Object stores") var store: StoreOptions
    @OptionGroup(title: "Object stores") var credentials: Credentials
    @OptionGroup var repetition: RepetitionOption
    @OptionGroup var cluster: ClusterOptions

    struct Credentials: ParsableArguments {
        @Option(help: ArgumentHelp("The ID of the store's access key.", valueName: "id")) var accessKeyId: String?
        @Option(help: ArgumentHelp("A file with the store's secret key.", valueName: "file")) var secretKeyFile: String?
        @Option(help: ArgumentHelp("AES256, aws:kms, aws:kms:dsse or none.", valueName: "kind"))
        var serverSideEncryption: String?
        @Option(help: ArgumentHelp("The KMS key for that encryption.", valueName: "id")) var kmsKeyId: String?
    }

    func validate() throws {
        guard BackupSettings.isRepository(repository) else {
            throw ValidationError("--repository must be an absolute path, or s3://bucket/prefix.")
        }
        guard (credentials.accessKeyId == nil) == (credentials.secretKeyFile == nil) else {
            throw ValidationError("--access-key-id and --secret-key-file go together.")
        }
        guard credentials.kmsKeyId == nil || credentials.serverSideEncryption?.hasPrefix("aws:kms") != false else {
            throw ValidationError("--kms-key-id goes only with the encryption aws:kms or aws:kms:dsse.")
        }
    }

    func run() throws {
        var settings: BackupSettings = BackupSettings()
        settings.repository = repository
        settings.keyFile = keyFile
        settings.accessKeyID = credentials.accessKeyId
        settings.secretKeyFile = credentials.secretKeyFile
        settings.serverSideEncryption = credentials.serverSideEncryption
        settings.kmsKeyID = credentials.kmsKeyId
        store.apply(to: &settings)
        // The service does not have this shell's variables. A system's whole list of CAs is on every node already.
        settings = settings.completed(by: ProcessEnvironment.all)
        if store.caFile == nil, let path = settings.caFile,
            (try? FileIO.readAll(path, bytesMax: ClusterKeys.fileBytesMax)) == nil
        {
            settings.caFile = nil
        }
        let keys: (id: String, secret: String)? =
            settings.isInBucket && settings.secretKeyFile == nil
            ? settings.lastingKeys(in: ProcessEnvironment.all) : nil
        settings.accessKeyID = settings.accessKeyID ?? keys?.id
        try cluster.run(at: node) { client, terminal in
            var enabler: BackupEnabler = BackupEnabler(client, terminal, settings)
            enabler.secretKey = keys?.secret
            enabler.addressing = store.addressing
            enabler.schedules = ["backup.schedule": schedule, "backup.keep": keep]
            enabler.skipsIfDone = repetition.ifNeeded
            try enabler.run()
            return 0
        }
    }
}

struct AllowBackupCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "allow",
        abstract: "Let this machine's service write to a directory.",
        discussion:
            "The service's sandbox allows directories under /mnt, /media, /srv and /var/backups without this command."
    )

    @Argument(help: "The repository's directory.") var directory: String
    @OptionGroup var output: OutputOptions

    func run() throws {
        try output.run { terminal in
            let path: String = Installation.absolute(directory)
            try SystemService.serving(.node).allowRepository(path)
            terminal.result(
                [
                    """
                    The service may write to \(path) from its next start on. When every machine is prepared, run \
                    ddbnode restart --rolling.
                    """
                ],
                json: .object([("directory", .text(path))])
            )
            return 0
        }
    }
}
