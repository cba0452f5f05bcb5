package import ClusterModel
import SystemIO

/// A node's validated settings, with defaults applied.
///
/// This file defines the defaults. `SettingKey.all` defines each key's name, valid values and meaning.
package struct NodeSettings: Sendable, Equatable {
    package var role = NodeKind.master
    /// False if the data directory or `peers` determines the role. `role` is then a placeholder until the node has done
    /// so.
    package var isRoleConfigured: Bool = true
    /// The addresses of all initial nodes, for nodes that start from one identical configuration.
    package var peers: [NodeAddress] = []
    /// Nil if the master is to assign the ID.
    package var id: NodeID?
    /// The address for clients and other nodes. If nil, a slave or witness uses the first free port after 7001 on
    /// 127.0.0.1. Port 0 selects any free port.
    package var listenAddress: NodeAddress?
    /// The address announced to clients and other nodes. Nil means `listenAddress`. Required if that is a wildcard
    /// address.
    package var advertisedAddress: NodeAddress?
    /// The name of the place whose nodes can fail together.
    package var site: String = NodeSettings.defaultSite
    package static let defaultSite: String = "default"
    package var mysql = MySQLSettings()
    package var http = HTTPSettings()
    /// The master's address. Required for a slave or witness, and nil for a master.
    package var masterAddress: NodeAddress?
    /// Nil means `./ddbnode-data/node-<port>`.
    package var dataDirectory: String?
    package var cluster = ClusterSettings()
    package var gateway: GatewaySettings = GatewaySettings()
    package var tls = TLSSettings()
    package var authentication = Authentication.none
    package var database = DatabaseSettings()
    /// The number of threads that serve clients. If nil, `clientLoopCount` derives it from the number of cores.
    package var configuredLoopCount: Int?
    package var pool = PoolSettings()
    package var limits = LimitSettings()
    package var session = SessionSettings()
    package var replication = ReplicationSettings()
    package var failover = FailoverSettings()
    package var outcomes = OutcomeSettings()
    package var verify = VerifySettings()
    package var shutdown = ShutdownSettings()
    package var log = LogSettings()
    package var events = EventSettings()
    package var backup: BackupSettings = BackupSettings()
    /// Warnings to log about valid but questionable settings, formatted like `Problem.description`.
    package var warnings: [String] = []

    /// Creates the defaults that all roles share, leaving `id` and `listenAddress` unset.
    init() {}

    /// Creates the default settings for `role`.
    package init(role: NodeKind) {
        self.role = role
        fillRoleDefaults()
    }

    mutating func fillRoleDefaults() {
        switch role {
        case .master:
            listenAddress = listenAddress ?? NodeAddress(host: "127.0.0.1", port: 7001)
        case .slave, .witness:
            break
        case .gateway:
            if mysql.listenMode == .automatic { mysql.listenMode = .addresses([GatewaySettings.defaultAddress]) }
        }
    }
}

/// Settings for the MySQL protocol listener.
package struct MySQLSettings: Sendable, Equatable {
    package var listenMode = ListenMode.automatic
    /// The master port, whose sessions are the master's on every node.
    package var masterListenMode = ListenMode.off
    /// The path of an additional Unix socket.
    package var socketPath: String?
    /// The address announced to clients. Nil means the first address of `listenMode`.
    package var advertisedAddress: NodeAddress?
    package var allowsMultiStatements = true

    /// The offset from the node's port to the default MySQL port on loopback.
    package static let portOffset: UInt16 = 100
}

/// Settings for the HTTP listener, which serves load balancers, Prometheus and browsers.
package struct HTTPSettings: Sendable, Equatable {
    package var listenMode = ListenMode.automatic
    /// This node's labels. An HTTP health check with `tag_<name>=<value>` parameters passes only if they match these
    /// labels.
    package var tags: [String: String] = [:]
    /// Whether probes and metrics need no TLS although `tls.clients` requires it.
    package var allowsPlainProbes: Bool = false

    package static let portOffset: UInt16 = 200
}

/// Settings for the hook that runs on audit events.
package struct EventSettings: Sendable, Equatable {
    package static let defaultAlarmDelayMs: Int = 10_000

    /// The program and its arguments. Empty disables the hook.
    package var hookCommand: [String] = []
    package var hookTimeoutMs = 10_000
    package var passesOnlyAlarms: Bool = false
    package var alarmDelayMs: Int = EventSettings.defaultAlarmDelayMs
}

package enum ListenMode: Sendable, Equatable {
    /// Listens on loopback, at the node's port plus the protocol's `portOffset`.
    case automatic
    case off
    case addresses([NodeAddress])
}

/// The TLS policy for connections between nodes that have a cluster secret.
package enum NodeEncryption: String, Sendable, CaseIterable {
    /// Requires TLS, authenticated on both sides by the secret.
    case require
    /// Like `require`, but also accepts nodes that connect without TLS.
    case prefer
}

/// The TLS policy for client connections.
package enum ClientEncryption: String, Sendable, CaseIterable {
    case off
    /// Uses TLS if the client requests it.
    case prefer
    /// Requires TLS, except on Unix sockets.
    case require
}

package enum TLSVersion: String, Sendable, CaseIterable {
    case tls12 = "1.2"
    case tls13 = "1.3"
}

package struct TLSSettings: Sendable, Equatable {
    package var nodeEncryption = NodeEncryption.require
    package var clientEncryption = ClientEncryption.prefer
    /// The PEM files of the certificate and key. If nil, the node uses the certificate that it generated at its first
    /// start.
    package var certificatePath: String?
    package var keyPath: String?
    /// The CA certificates and the revocation list for client certificates. Without CAs, the node requests no client
    /// certificates.
    package var caCertificatesPath: String?
    package var revocationListsPath: String?
    /// A client whose certificate has one of these common names gets operator access.
    package var operatorCommonNames: [String] = []
    package var minimumVersion = TLSVersion.tls12
    package var ciphers: String?
    package var keyExchangeGroups: String?

    /// Compares bytes instead of using Unicode equivalence, because a CA may issue a lookalike name to a different
    /// subject.
    package func isOperator(_ name: String) -> Bool {
        operatorCommonNames.contains { $0.utf8.elementsEqual(name.utf8) }
    }
}

/// The name and secret that the nodes of a cluster share.
package struct ClusterSettings: Sendable, Equatable {
    /// 1 to 64 letters, digits, `_`, `.` or `-`. Nodes with a different cluster name are rejected.
    package var name = "ddb"
    /// The secret with which nodes authenticate each other: 16 to 1024 bytes, read from `secretFile` if that is set.
    /// Nil disables authentication.
    package var secret: Secret?
    /// The path of the secret file. `secret` is nil if this is the default file and the node has yet to create it.
    package var secretFile: String?
    /// The previous secret, which other nodes may still use during rotation.
    package var formerSecretFile: SecretInFile?
    /// The other secrets that are valid during `ddbnode rotate secret`.
    package var acceptedSecrets: [Secret] = []

    /// Whether other clusters of this user may have the same secret file.
    package var usesSharedSecretFile: Bool { secretFile != nil && secretFile == SharedSecretFile.path }
}

/// Settings for the role `gateway`.
package struct GatewaySettings: Sendable, Equatable {
    package static let defaultAddress: NodeAddress = NodeAddress(host: "127.0.0.1", port: 3306)

    /// The gateway's keys, separated by spaces and the newest first. They are read from `keyFile` if that is set.
    package var key: Secret?
    package var keyFile: String?
}

package struct SecretInFile: Sendable, Equatable {
    package let path: String
    /// The contents of the file.
    package var secret: Secret?
}

/// The authentication mode for clients.
package enum Authentication: String, Sendable, CaseIterable {
    /// Any client that can connect runs SQL as the node's client account.
    case none
    /// Clients must first log in to a MariaDB account, with `.auth user password`.
    case accounts
}

/// Settings for the node's MariaDB server.
package struct DatabaseSettings: Sendable, Equatable {
    package init() {}
    package var mode = DatabaseMode.private
    /// The path of mariadbd, or nil to search for it. This, `installProgramPath` and `options` apply only in private
    /// mode.
    package var serverProgramPath: String?
    /// The path of mariadb-install-db, or nil to search for it.
    package var installProgramPath: String?
    /// The directory of the scripts that run once, when this node bootstraps a cluster.
    package var initScriptsPath: String = "/docker-entrypoint-initdb.d"
    /// The memory that the node may use, or nil for all of the machine's.
    package var memoryBytes: Int?
    /// Additional mariadbd options.
    package var options: [DatabaseOption] = []
    /// The server's Unix socket. External mode requires either this or `host`.
    package var socketPath: String?
    package var host: String?
    package var port = 3306
    /// The account that the node logs in with. Required in external mode.
    package var user: String?
    /// The account's password, read from `passwordFile` if that is set.
    package var password: Secret?
    package var passwordFile: String?
}

/// Whether the node manages its MariaDB server.
package enum DatabaseMode: String, Sendable, CaseIterable {
    /// The node creates the database in its data directory, and starts, supervises and stops the server.
    case `private`
    /// The server already exists and is managed externally.
    case external
}

/// The files in a data directory that are read before the node starts.
package enum StartFiles {
    package static let state: String = "node.state"
    /// The statements that a new cluster's first master has yet to run. The file also permits its node to bootstrap
    /// that cluster.
    package static let firstStart: String = "first-start.sql"
    /// The directory in which a restore works, and the file that describes a finished one.
    package static let restoring: String = "restoring", restored: String = "restored"
}

/// An option of mariadbd, as in `--name=value`.
package struct DatabaseOption: Sendable, Hashable {
    /// The name in lower case, with underscores as separators.
    package let name: String
    /// The single-line value as passed to mariadbd. JSON `true` and `false` become `ON` and `OFF`.
    package let value: String

    package init(name: String, value: String) {
        self.name = name
        self.value = value
    }
}

/// Settings for the database connections of clients' sessions.
package struct PoolSettings: Sendable, Equatable {
    package var configuredConnectionsMax: Int?
    package var connectionsMax: Int { configuredConnectionsMax ?? Self.machineConnectionsMax }

    private static let machineConnectionsMax: Int = defaultConnectionsMax(
        memoryBytes: MachineResources().memoryBytes ?? 0,
        descriptorsMax: MachineResources.descriptorsMax
    )

    /// An idle connection costs the server about 130 KiB. The minimum leaves each account more connections than the 151
    /// of a plain server.
    package static func defaultConnectionsMax(memoryBytes: Int, descriptorsMax: Int) -> Int {
        max(256, min(memoryBytes / (2 << 20), descriptorsMax / 4, 10_000))
    }

    /// The default for an external database, whose `max_connections` the node does not set.
    static let externalConnectionsMax = 64
    /// The time after which an idle connection is closed.
    package var idleTimeoutMs = 60_000
}

/// Resource limits for clients.
package struct LimitSettings: Sendable, Equatable {
    package var connectionsMax = 10_000
    package var requestBytesMax = 16 << 20

    package var pipelinedRequestsMax = 1024
    /// 0 disables the timeout.
    package var idleTimeoutMs = 0
    /// 0 disables the timeout.
    package var statementTimeoutMs = 0
    package var outputBufferBytes = 1 << 20
    package var totalRequestBytesMax = 256 << 20
    package var totalOutputBytesMax = 256 << 20

    /// The node warns if free disk space falls below this. Nil means a tenth of the disk, but at most 10 GiB.
    package var diskFreeBytesMin: Int?
}

/// Settings for client sessions.
package struct SessionSettings: Sendable, Equatable {
    package var readYourWritesTimeoutMs = 5000
    package var allowsMultiStatements = false
    /// Whether statements may access the server's files. Valid only on a master.
    package var allowsFileAccess = false
    package var usesDirectPath: Bool = true
    package var savesRoundTrips: Bool = true
    package var ddlAttemptMs: Int = 150
    package var ddlGraceMs: Int = 0
}

/// Settings for replication from the master to slaves.
package struct ReplicationSettings: Sendable, Equatable {
    package var acks = CommitAcks.automatic
    /// The time that a commit waits for acknowledgements before its outcome is reported as unknown.
    package var ackTimeoutMs = 10_000
    package var heartbeatMs = 1000
    /// Must be more than twice `heartbeatMs`.
    package var peerTimeoutMs = 10_000
    package var journalSegmentBytes = 64 << 20
    /// Must be at least twice `journalSegmentBytes`.
    package var journalBytesMax = 10 << 30
    package var sendBufferBytes = 4 << 20
    /// The size limit of a private database's binlog.
    package var binlogBytesMax = 8 << 30
    package var binlogRetentionMs = 3_600_000
    package var compressesEvents = false
    /// The backlog of the best electable slave, as the time needed to apply it, that the master allows. 0 disables flow
    /// control.
    package var applyLagMsMax = 1000
    /// The time for which a reader on a slave may block replication. 0 means that only a takeover ends such a reader.
    package var readerGraceMs = 30_000
    /// An empty slave replays at most this many transactions. If there are more, it loads a snapshot.
    package var snapshotAfterTransactions = 10_000
}

/// Settings for failure detection and failover.
package struct FailoverSettings: Sendable, Equatable {
    package var mode = FailoverMode.automatic
    /// Slaves start an election after this long without contact from the master. A master steps down after this long
    /// without a majority.
    package var electionTimeoutMs = 1000
    package var clientWaitForMasterMs = 5000
    package var replay = ReplayScope.all
    package var whenUnavailable: OutageReply = .error
    package var mayLoseWrites = false
    /// The time that a master's database may be unresponsive. 0 disables the timeout.
    package var databaseTimeoutMs = 5000
    /// False for a slave that commits and elections do without.
    package var votes: Bool = true
    package var preferredSite: String?
    package var preferredSiteWaitMs: Int = 60_000

    /// `databaseTimeoutMs`, or nil if the timeout is disabled.
    package var activeDatabaseTimeoutMs: Int? { databaseTimeoutMs > 0 ? databaseTimeoutMs : nil }
}

/// The work of drivers' sessions that a node completes on a new master.
package enum ReplayScope: String, Sendable, CaseIterable {
    case all, transactions, off
}

/// The way in which a driver learns that no master serves it.
package enum OutageReply: String, Sendable, CaseIterable {
    case error, disconnect
}

/// The method of choosing a new master.
package enum FailoverMode: String, Sendable, CaseIterable {
    /// The nodes elect one by majority.
    case automatic
    /// An operator promotes one with `.promote`.
    case manual
}

/// Retention settings for the outcomes of transactions that have client-chosen IDs.
package struct OutcomeSettings: Sendable, Equatable {
    package var retentionMs = 86_400_000
}

/// Settings for the consistency check (`.verify`).
package struct VerifySettings: Sendable, Equatable {
    /// The maximum lifetime of a read view. While one is open, the database retains all row versions changed since it
    /// began.
    package var readViewLifetimeMs = 600_000
    /// The interval between the master's own verifications, such as `24h`, or `off`.
    package var schedule: String = "24h"
    /// The share of the time in which such a verification reads.
    package var loadPercent: Int = 10

    package var intervalMs: Int? { BackupSettings.milliseconds(in: schedule) }
}

/// Settings for graceful shutdown.
package struct ShutdownSettings: Sendable, Equatable {
    package var drainTimeoutMs = 10_000
}

/// Settings for the node's logs.
package struct LogSettings: Sendable, Equatable {
    package var level = LogLevel.notice
    package var format = LogFormat.text
    package var auditBytesMax = 64 << 20
    /// The duration from which a statement is written to the slow log. 0 disables the slow log.
    package var slowQueryThresholdMs = 1000
    package var planThresholdMs: Int = 100
}

/// Log levels, from most to least verbose.
package enum LogLevel: String, Sendable, CaseIterable {
    case trace, debug, info, notice, warning, error, critical
}

package enum LogFormat: String, Sendable, CaseIterable {
    case text, json
}

extension NodeSettings {
    /// Returns the number of event loops that serve clients. The default is one less than the number of cores, but at
    /// least one.
    package func clientLoopCount(cores: Int) -> Int { configuredLoopCount ?? max(1, cores - 1) }
}
