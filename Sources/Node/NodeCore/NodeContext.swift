package import ClusterModel
package import Consensus
package import DataDirectory
import Digests
package import EventLoop
package import LocalDatabase
package import MariaDBConnector
package import NodeConfig
package import NodeLogging
package import Replication
package import ReplicationLog
package import TLS
package import Telemetry

/// What every part of a node is given: its loop, log, settings and folder, who it is and with whom, and how far its database is.
@LoopActor package final class NodeContext {
    package let loop: EventLoop
    package let log: NodeLog
    package private(set) var settings: NodeSettings
    package let directory: NodeDirectory
    /// What clients and other nodes are told to connect to.
    package let address: String
    package var membership: Membership
    package let encryption: Encryption
    package let database: LocalDatabase
    package let replicationLog: ReplicationLog
    package var isStopping = false
    /// The server settings that must be equal on all nodes. It is empty until the database has been up.
    package var layout: [String: String] = [:]
    package var measures = NodeCounters()
    /// What clients are shown, as PEM; nil until it was loaded.
    private var certificates: [UInt8]?
    private var certificateWarning: String?

    package init(_ loop: EventLoop, _ settings: NodeSettings, _ directory: NodeDirectory, address: String, log: NodeLog) throws(MembershipFileError) {
        self.loop = loop
        self.log = log
        self.settings = settings
        self.directory = directory
        self.address = address
        membership = try Membership(path: directory.path + "/members", own: directory.identity(settings), isExpected: directory.state.isListed)
        database = LocalDatabase(loop, settings, directory: directory.path)
        replicationLog = ReplicationLog(loop, directory, database, settings.replication, log: log)
        encryption = Encryption(settings.cluster.secrets, isRequired: settings.tls.nodes == .require)
    }

    /// The number the node has, or the one it answers with until its master gives it one.
    package var id: NodeID { directory.state.id ?? settings.id ?? .unnamed }

    package var isWitness: Bool { settings.role == .witness }

    /// How the node itself reaches its database; nil while that is down.
    package var administrator: DatabaseTarget? { database.administrator }
    package var applied: AppliedPosition { database.applied }
    package var probe: DatabaseProbe { database.probe }

    /// Who this node is, for a new link; its proof is not made yet.
    package func hello() throws -> Frame.Hello {
        Frame.Hello(
            cluster: settings.cluster.name, uuid: directory.state.uuid, id: (directory.state.id ?? settings.id)?.rawValue ?? 0, address: address,
            nonce: Frame.Hello.nonce(try Digests.random(32)), proof: [], isWitness: isWitness)
    }

    /// Whether nodes prove to each other who they are.
    package var hasSecret: Bool { !encryption.secrets.isEmpty }

    /// How this node proves itself to the one that it dials.
    package func linkIdentity(to address: String) -> LinkIdentity { linkIdentity(by: encryption.secret(to: address)) }
    /// The same to one that came by that channel.
    package func linkIdentity(over channel: Channel) -> LinkIdentity { linkIdentity(by: encryption.secret(of: channel)) }

    private func linkIdentity(by secret: [UInt8]?) -> LinkIdentity {
        LinkIdentity(
            cluster: settings.cluster.name, uuid: directory.state.uuid,
            prove: secret.map { key in { @Sendable in Digests.hmacSHA256(key: key, $0) } }, equal: Digests.equal)
    }

    /// Whether nodes choose their master by themselves in this cluster, as far as this one knows.
    package var hasAutomaticFailover: Bool { electionRules.elects(membership.configuration) }

    package var electionRules: ElectionRules {
        let acks = settings.replication.acks
        return ElectionRules(
            isAutomatic: settings.failover.mode == .automatic && settings.database.mode == .private, mayLoseWrites: settings.failover.mayLoseWrites,
            copies: { acks.copies(voters: $0) })
    }

    /// Where others take over when this database dies, nothing in it is decided by starting it again.
    package func neverRestartDatabase() { if hasAutomaticFailover { database.server?.neverRestart() } }

    /// To another node goes nothing that others can read.
    package func secure(_ channel: Channel, to address: String) { encryption.secure(channel, to: address) }
    /// Whether what comes by this channel can be another node.
    package func admits(_ channel: Channel) -> Bool { encryption.admits(channel) }

    /// Whether commits wait for other nodes: then a commit under way must not be broken off, since the database would let it through.
    package var commitsWait: Bool { applied.limit != nil }

    /// What binds this node to its line in the list of members.
    package var identity: NodeIdentity { directory.identity(settings) }

    /// Takes over what can change while the node runs.
    package func reload(_ new: NodeSettings) {
        let before = settings.cluster
        settings.reload(from: new)
        replicationLog.settings = settings.replication
        probe.silentAfterMs = new.failover.silentDatabaseMs
        guard settings.cluster != before else { return }
        encryption.use(settings.cluster.secrets, isRequired: settings.tls.nodes == .require)
        log.record("the cluster's secret was changed", ["former": settings.cluster.formerSecretFile == nil ? "refused" : "accepted, too"])
    }

    /// Clients that come from now on see the certificate that is there now. Where it can't be used, all stays as it was.
    package func loadCertificates(_ settings: TLSSettings) throws(ClientCertificates.Problem) {
        let clients = try ClientCertificates.load(settings, in: directory.path, address: address)
        do throws(TransportError) { try encryption.serve(clients) } catch {
            throw ClientCertificates.Problem(description: "TLS for clients can't be set up: \(error); see the settings below \"tls\"")
        }
        if let former = certificates, former != clients?.identity.certificates ?? [] {
            log.record("the certificate was changed", ["days_left": certificateDays.map { "\($0)" } ?? "-"])
        }
        certificates = clients?.identity.certificates ?? []
        watchCertificate()
    }

    /// Warns whenever there is something new to say of the certificate's end: once a day during its last thirty.
    package func watchCertificate() {
        let explanation = certificateProblem
        if let explanation, explanation != certificateWarning { log.warning("the certificate that clients see", ["state": explanation]) }
        certificateWarning = explanation
    }

    /// Until the certificate that clients see ends; nil: they see none.
    package var certificateSeconds: Int? { encryption.secondsLeft }
    package var certificateDays: Int? { certificateSeconds.map { $0 / 86400 } }

    /// Where an operator has to act.
    package var certificateProblem: String? {
        guard let seconds = encryption.secondsLeft, seconds < ClientCertificates.warningSeconds else { return nil }
        guard seconds > 0 else { return "The certificate that clients see has ended: renew it, then send SIGHUP." }
        return "The certificate that clients see ends in \(seconds / 86400) days: renew it, then send SIGHUP."
    }
}

extension NodeDirectory {
    /// What the list of members must say of this node.
    fileprivate func identity(_ settings: NodeSettings) -> NodeIdentity {
        NodeIdentity(id: state.id ?? settings.id, uuid: state.uuid, isWitness: state.role == .witness)
    }
}

extension ClusterSettings {
    fileprivate var secrets: Encryption.Secrets? { secret.map { Encryption.Secrets($0.bytes, former: formerSecretFile?.secret?.bytes) } }
}
