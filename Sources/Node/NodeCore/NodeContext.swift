import ByteCoding
package import ClusterModel
package import Consensus
package import DataDirectory
import Digests
package import EventLoop
import JSONCoding
package import LocalDatabase
package import MariaDBConnector
package import NodeConfig
package import NodeLogging
package import Replication
package import ReplicationLog
package import TLS
package import Telemetry

/// The state that all components of a node share: its loop, log, settings, data directory, identity, membership and
/// database.
@LoopActor package final class NodeContext {
    package let loop: EventLoop
    package let log: NodeLog
    package private(set) var settings: NodeSettings
    package let directory: NodeDirectory
    /// The address at which clients and other nodes reach this node.
    package let advertisedAddress: String
    package var membership: Membership {
        didSet { if membership.memberSet.policy != oldValue.memberSet.policy { summarizeConfiguration() } }
    }
    package let encryption: Encryption
    package let database: LocalDatabase
    package let replicationLog: ReplicationLog
    package let writeGate = WriteGate()
    package let leaderLease: LeaderLease = LeaderLease()
    package let gracePeriod: SharedGracePeriod = SharedGracePeriod()
    package var isStopping = false
    /// Whether this node leads only to hand its log over. It then follows the rules of automatic failover, whatever
    /// `failover.mode` says.
    package var isRelayingLog: Bool = false
    /// The MariaDB settings that must be equal on all nodes. Empty until the database has started for the first time.
    package var clusterWideServerSettings: [String: String] = [:]
    package var counters = NodeCounters()
    package var clusterConfiguration: ClusterConfiguration = ClusterConfiguration() {
        didSet { summarizeConfiguration() }
    }
    /// Two nodes with the same fingerprint have the same entries in `clusterConfiguration`.
    package private(set) var configurationFingerprint: String = ""
    /// Whether this process has compared its configuration with a master's, or has tried to.
    package var hasComparedConfiguration: Bool = false
    package var upgradeRecord: UpgradeRecord {
        clusterConfiguration[UpgradeRecord.key].flatMap { JSON.decode($0.utf8) } ?? UpgradeRecord()
    }
    /// On a master: whether a quorum of the voters stores the cluster's configuration.
    package var isConfigurationOnQuorum: @LoopActor () -> Bool = { true }
    package private(set) var sites: SiteMap = SiteMap()
    /// The certificate chain presented to clients, as PEM. Nil until it is loaded.
    private var certificateChainPEM: [UInt8]?
    private var lastCertificateWarning: String?

    package init(_ loop: EventLoop, _ settings: NodeSettings, _ directory: NodeDirectory, address: String, log: NodeLog)
        throws(MembershipFileError)
    {
        self.loop = loop
        self.log = log
        self.settings = settings
        self.directory = directory
        self.advertisedAddress = address
        membership = try Membership(
            path: directory.path + "/members",
            own: directory.identity(settings),
            isExpected: directory.state.hasMemberList
        )
        database = LocalDatabase(loop, settings, directory: directory.path)
        replicationLog = ReplicationLog(loop, directory, database, settings.replication, log: log)
        encryption = Encryption(settings.cluster.secrets, isRequired: settings.tls.nodeEncryption == .require)
        summarizeConfiguration()
    }

    private func summarizeConfiguration() {
        let values: [String: String] = clusterConfiguration.values
        configurationFingerprint = Hex.encode(
            Array(Digests.sha256(Array(clusterConfiguration.entriesText.utf8)).prefix(12))
        )
        sites = SiteMap(
            Dictionary(values.compactMap { key, site in NodeEntry.site.node(in: key).map { ($0, site) } }) { first, _ in
                first
            },
            defaultSite: NodeSettings.defaultSite,
            nonVoters: membership.memberSet.policy.nonVoters.union(
                values.keys.compactMap(NodeEntry.nonVoter.node(in:))
            ),
            preferredSite: settings.failover.preferredSite
        )
    }

    package func isInOwnSite(_ node: NodeID) -> Bool { sites.site(of: node) == settings.site }

    /// The node's ID, or a placeholder until the master assigns one.
    package var id: NodeID { directory.state.id ?? settings.id ?? .unassigned }

    package var isWitness: Bool { settings.role == .witness }

    /// The address and account for the node's own database connections. Nil while the database is down.
    package var adminTarget: DatabaseTarget? { database.administratorTarget }
    package var appliedPosition: AppliedPosition { database.appliedPosition }
    package var probe: DatabaseProbe { database.probe }

    /// Returns the handshake frame for a new connection to another node. Its authentication proof is still empty.
    package func makeHelloFrame() throws -> Frame.Hello {
        Frame.Hello(
            cluster: settings.cluster.name,
            uuid: directory.state.uuid,
            id: (directory.state.id ?? settings.id)?.rawValue ?? 0,
            address: advertisedAddress,
            nonce: Frame.Hello.nonce(try Digests.randomBytes(32)),
            proof: [],
            isWitness: isWitness
        )
    }

    /// Whether nodes authenticate each other with a shared secret.
    package var hasClusterSecret: Bool { !encryption.validSecrets.isEmpty }

    /// Returns the credentials for an outgoing connection to `address`.
    package func linkIdentity(to address: String) -> LinkIdentity { linkIdentity(by: encryption.secret(to: address)) }
    /// Returns the credentials for an incoming connection.
    package func linkIdentity(over channel: Channel) -> LinkIdentity {
        linkIdentity(by: encryption.secret(of: channel))
    }

    private func linkIdentity(by secret: [UInt8]?) -> LinkIdentity {
        LinkIdentity(
            cluster: settings.cluster.name,
            uuid: directory.state.uuid,
            prove: secret.map { key in { @Sendable in Digests.hmacSHA256(key: key, $0) } },
            equal: Digests.constantTimeEquals
        )
    }

    /// Whether the cluster elects its master automatically, according to this node's settings and member list.
    package var hasAutomaticFailover: Bool { electionRules.allowsElections(membership.memberSet) }

    package var electionRules: ElectionRules {
        electionRules(isAutomatic: settings.failover.mode == .automatic || isRelayingLog)
    }

    /// Whether the other nodes elect their master automatically, provided that their `failover.mode` says so.
    package var clusterMayElect: Bool { electionRules(isAutomatic: true).allowsElections(membership.memberSet) }

    private func electionRules(isAutomatic: Bool) -> ElectionRules {
        ElectionRules(
            isAutomatic: isAutomatic && settings.database.mode == .private,
            mayLoseWrites: settings.failover.mayLoseWrites,
            acks: settings.replication.acks
        )
    }

    package var splitSide: SplitSide {
        SplitSide(own: id, list: membership.list, undone: directory.state.undonePromotion)
    }

    /// With automatic failover, keeps a crashed database down. Its crash recovery could otherwise commit transactions
    /// that lack a quorum.
    package func neverRestartDatabase() { if hasAutomaticFailover { database.server?.disableRestart() } }

    /// Encrypts an outgoing connection to another node.
    package func startEncryption(_ channel: Channel, to address: String) { encryption.startTLS(channel, to: address) }
    /// Whether this channel meets the encryption requirements for traffic between nodes.
    package func meetsTLSRequirement(_ channel: Channel) -> Bool { encryption.allowsNodeConnection(channel) }

    /// While this is true, a waiting commit must not be interrupted, because the database would then complete it
    /// without a quorum.
    package var commitsWaitForQuorum: Bool { appliedPosition.quorumLimit != nil }

    /// The values that must match this node's entry in the member list.
    package var identity: NodeIdentity { directory.identity(settings) }

    /// Applies the settings that can change while the node runs.
    package func reload(_ new: NodeSettings) {
        let before = settings.cluster
        settings.reload(from: new)
        replicationLog.settings = settings.replication
        probe.silentAfterMs = new.failover.activeDatabaseTimeoutMs
        summarizeConfiguration()
        guard settings.cluster != before else { return }
        encryption.setSecrets(settings.cluster.secrets, isRequired: settings.tls.nodeEncryption == .require)
        guard settings.cluster.secret != before.secret || settings.cluster.formerSecretFile != before.formerSecretFile
        else { return }
        let acceptsFormer: Bool = settings.cluster.formerSecretFile != nil || !settings.cluster.acceptedSecrets.isEmpty
        log.logAndAudit("the cluster's secret was changed", ["former": acceptsFormer ? "accepted, too" : "refused"])
    }

    /// Loads the certificate for new client connections. If the new certificate is unusable, the previous one stays in
    /// use.
    package func loadCertificates(_ settings: TLSSettings) throws(ClientCertificates.Problem) {
        try ClientCertificates.install(
            settings,
            in: directory.path,
            address: advertisedAddress,
            into: encryption,
            isStart: certificateChainPEM == nil
        )
        let chain: [UInt8] = encryption.clientIdentity?.certificates ?? []
        if let former = certificateChainPEM, former != chain {
            log.logAndAudit("the certificate was changed", ["days_left": certificateDaysLeft.map { "\($0)" } ?? "-"])
        }
        certificateChainPEM = chain
        warnIfCertificateExpires()
    }

    /// Logs a warning whenever the expiry message changes, which is once a day during the certificate's last thirty
    /// days.
    package func warnIfCertificateExpires() {
        let explanation = certificateProblem
        if let explanation, explanation != lastCertificateWarning {
            log.warning("the node's TLS certificate needs renewal", ["state": explanation])
        }
        lastCertificateWarning = explanation
    }

    /// The time until the certificate presented to clients expires. Nil if there is none.
    package var certificateSecondsLeft: Int? { encryption.secondsUntilExpiry }
    package var certificateDaysLeft: Int? { certificateSecondsLeft.map { $0 < 0 ? min(-1, $0 / 86400) : $0 / 86400 } }

    /// A message for `health`, if the certificate is not valid or expires soon.
    package var certificateProblem: String? {
        if let reason = ClientCertificates.invalidity(of: encryption) {
            return "The node's TLS certificate \(reason): renew it, then send SIGHUP."
        }
        guard let seconds = encryption.secondsUntilExpiry, seconds < ClientCertificates.expiryWarningSeconds else {
            return nil
        }
        return "The node's TLS certificate expires in \(seconds / 86400) days: renew it, then send SIGHUP."
    }
}

extension NodeDirectory {
    /// Returns the values that must match this node's entry in the member list.
    fileprivate func identity(_ settings: NodeSettings) -> NodeIdentity {
        NodeIdentity(id: state.id ?? settings.id, uuid: state.uuid, isWitness: state.role == .witness)
    }
}

extension ClusterSettings {
    fileprivate var secrets: Encryption.Secrets? {
        secret.map {
            Encryption.Secrets(
                $0.bytes,
                former: ([formerSecretFile?.secret].compactMap(\.self) + acceptedSecrets).map(\.bytes)
            )
        }
    }
}
