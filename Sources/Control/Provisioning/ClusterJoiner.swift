import AdminAPI
package import AdminClient
import ClusterModel
import Glibc
import JSONCoding
package import JoinTokens
import Maintenance
import NodeConfig
import NodeLogging
import Replication
import Telemetry

/// `ddbnode join`: exchanges a token for the cluster's secret and settings, and sets up a new node with them.
package struct ClusterJoiner {
    private static let clockOffsetSecondsMax: Int = 60

    private let installation: Installation
    private let token: JoinToken

    package init(_ installation: Installation, token: JoinToken) {
        self.installation = installation
        self.token = token
    }

    package func run(_ terminal: Terminal) throws(CommandFailure) {
        let serverVersion = try installation.check(terminal)
        guard !installation.address.isLoopback || token.issuer.isLoopback else {
            throw CommandFailure(
                """
                the other nodes cannot reach \(installation.address); give this machine's network address with --listen
                """,
                .usage
            )
        }
        let grant = try TokenRedeemer(token: token).redeem(terminal)
        if let refusal = Self.refusal(of: grant, serverVersion: serverVersion, unixTimeMs: Int(WallClock.unixTimeMs()))
        {
            throw CommandFailure(refusal)
        }
        let problems: [String] = ReachabilityCheck(
            installation: installation,
            issuer: token.issuer,
            secret: grant.secret
        ).problems(terminal)
        guard problems.isEmpty || installation.replacesFiles else {
            let advice: String =
                "Open the node port in both directions, or give another address with --listen. --force joins anyway."
            throw CommandFailure(
                (["nothing was changed, because the nodes must reach each other:"] + problems + [advice]).joined(
                    separator: "\n"
                )
            )
        }
        problems.forEach(terminal.warn)
        var leading = ConfigurationText()
        leading.set("role", (installation.isWitness ? NodeKind.witness : .slave).rawValue)
        leading.set("master", grant.master == installation.address ? token.issuer : grant.master)
        let shared: ClusterConfiguration =
            grant.layers.flatMap { ClusterConfiguration(entriesText: $0.cluster) } ?? .init()
        let hasOwnBackups: Bool = !installation.isWitness && shared[ClusterKeys.repository] == nil
        var configuration = installation.configuration(
            leading,
            cluster: token.clusterName,
            options: grant.layers?.options ?? grant.databaseOptions
        )
        configuration.inherit(
            (grant.layers?.settings ?? grant.settings).filter { key, _ in
                ClusterKeys.backupAccess.contains(key)
                    ? hasOwnBackups : !installation.isWitness || key != "authentication" && !key.hasPrefix("mysql.")
            }
        )
        let settings: NodeSettings = try installation.write(
            configuration,
            secret: grant.secret,
            files: hasOwnBackups ? grant.files : [:],
            cluster: shared
        )
        if !installation.isWitness { AppArmorProfile().allow(installation.dataPath, terminal) }
        installation.warnAboutRepository(settings.backup, terminal)
        let cluster = try installation.start(terminal)
        let outcome = cluster.map {
            ["This machine is node \($0.reportedBy) of the cluster \($0.name).", ""] + StatusScreen.lines($0)
        }
        let fields: [(String, JSON)] = [
            ("cluster", .text(token.clusterName)), ("started", .boolean(cluster != nil)),
            ("node", .number(cluster?.reportedBy)),
        ]
        terminal.result(
            installation.summary + [""] + (outcome ?? installation.startInstructions),
            json: .object(installation.json + fields)
        )
    }

    /// Returns the reason why this machine cannot join, or nil if it can.
    ///
    /// - Parameter serverVersion: nil for a witness.
    static func refusal(of grant: JoinGrant, serverVersion: String?, unixTimeMs: Int) -> String? {
        guard
            grant.protocols.overlaps(
                Int(ProtocolVersion.oldestSupported.number)...Int(ProtocolVersion.newestSupported.number)
            )
        else {
            return
                """
                incompatible version: the cluster runs ddbnode \(grant.version), and this is \(DDBVersion.text); \
                install the cluster's release
                """
        }
        if let own = serverVersion.flatMap({ ServerSeries(version: $0) }),
            let needed = ServerSeries(version: grant.databaseVersion), own < needed
        {
            return "incompatible version: the cluster runs MariaDB \(needed), and this machine has \(own); "
                + "a new node needs that series or a later one in order to take a snapshot"
        }
        let offsetSeconds = (unixTimeMs - grant.unixTimeMs) / 1000
        guard abs(offsetSeconds) > clockOffsetSecondsMax else { return nil }
        return
            """
            this machine's clock is \(abs(offsetSeconds)) s \(offsetSeconds > 0 ? "ahead of" : "behind") the \
            cluster's; synchronize both with NTP (timedatectl set-ntp true), and join again
            """
    }
}
