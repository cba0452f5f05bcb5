package import AdminClient
import BackupRepository
import ClusterModel
import Digests
import JSONCoding
import JoinTokens
package import NodeConfig
import NodeLogging
import Restore
import Telemetry

/// `ddbnode init`: sets up the first node of a cluster, which is empty or has restored data.
package struct ClusterFounder {
    private static let defaultName: String = "ddb"
    private static let defaultAdministrator: String = "admin"

    private static let gatewayInstructions: [String] = [
        """
        The cluster has a new secret, so every gateway needs a new token. Run the first command here, and the second \
        on each gateway's machine:
        """,
        "", "  ddbnode token create --gateway", "  ddbnode join <token> --gateway --force",
    ]

    private let installation: Installation
    private let restoration: Restoration
    /// Each of these is nil if the operator has not chosen it. A restored cluster then keeps what it had.
    package var clusterName: String?, clientEncryption: ClientEncryption?, administrator: String?
    /// If nil, a password is generated and written to a file.
    package var password: String?
    package var tokenLifetimeSeconds: Int = JoinToken.defaultLifetimeSeconds

    package init(_ installation: Installation, _ restoration: Restoration) {
        self.installation = installation
        self.restoration = restoration
    }

    package func run(_ terminal: Terminal) throws(CommandFailure) {
        let restored: RestoredDirectory? = try restoration.prepare(installation, terminal)
        let name: String =
            clusterName ?? restored.map {
                ($0.environment.clusterName ?? Self.defaultName).prefix($0.isClone ? 58 : 64)
                    + ($0.isClone ? "-clone" : "")
            } ?? Self.defaultName
        let user: String? = try newAdministrator(restored)
        let (secret, generatedPassword, token): (String, String, JoinToken)
        do throws(Digests.RandomSourceError) {
            secret = try Digests.randomHex(32)
            generatedPassword = try Digests.randomHex(16)
            token = try JoinToken(clusterName: name, issuer: installation.address)
        } catch { throw CommandFailure(error.description) }
        var inherited: Restoration.Inheritance =
            try restored.map { directory throws(CommandFailure) in try restoration.inheritance(of: directory) }
            ?? Restoration.Inheritance()
        if clientEncryption != nil { inherited.cluster = inherited.cluster.filter { $0 != "tls.clients" } }
        let shared: ClusterConfiguration = inherited.takeRepository()
        let accounts: InitialAccounts? = user.map {
            InitialAccounts(administrator: $0, password: password ?? generatedPassword)
        }
        if let restored, let user, let accounts { try restoration.add(accounts, named: user, to: restored) }
        let now = Int(WallClock.unixTimeMs() / 1000)
        let passwordPath = user != nil && password == nil ? installation.companionPath("admin.password") : nil
        let settings: NodeSettings = try installation.write(
            configuration(name, inherited),
            secret: Array(secret.utf8),
            files: inherited.files,
            cluster: shared
        ) {
            try FirstStart.record(restored == nil ? accounts : nil, in: installation.dataPath)
            var tokens = try IssuedTokens(directory: installation.dataPath)
            try tokens.add(token, expiry: now + tokenLifetimeSeconds, now: now)
            if let passwordPath {
                try installation.replace(passwordPath, with: Array((generatedPassword + "\n").utf8), mode: 0o600)
            }
        }
        installation.warnAboutRepository(settings.backup, terminal)
        let hasStarted = try installation.start(terminal) != nil
        let expiry = WallClock.iso8601Timestamp(UInt64(now + tokenLifetimeSeconds) * 1000)
        let login =
            installation.sqlAddress.map { ["", "  mariadb -h \($0.host) -P \($0.port) -u \(user ?? "<user>") -p"] }
            ?? []
        let account: String =
            user.map {
                "The administrator's account is \($0)." + (passwordPath.map { " Its password is in \($0)." } ?? "")
            }
            ?? "The former accounts have their passwords of that moment."
        let paragraphs: [[String]] = [
            restored?.report ?? [],
            installation.summary,
            hasStarted ? ["The cluster \(name) runs, with this node as its master."] : installation.startInstructions,
            [account] + login, TokenClient.instructions(token: "\(token)", expiry: expiry),
            restored?.isClone == false ? Self.gatewayInstructions : [],
        ]
        let fields: [(String, JSON)] = [
            ("cluster", .text(name)), ("started", .boolean(hasStarted)), ("administrator", .text(user)),
            ("password_file", .text(passwordPath)), ("token", .text("\(token)")), ("token_id", .text(token.id)),
            ("token_expires", .text(expiry)),
        ]
        terminal.result(
            Array(paragraphs.filter { !$0.isEmpty }.joined(separator: [""])),
            json: .object(installation.json + fields + (restored?.json ?? []))
        )
    }

    /// A restored cluster gets a new account only if the operator asks for one, or if it has none that can create
    /// others.
    private func newAdministrator(_ restored: RestoredDirectory?) throws(CommandFailure) -> String? {
        let user: String = administrator ?? Self.defaultAdministrator
        guard let restored else { return user }
        guard administrator != nil || password != nil || !restored.hasAdministrator else { return nil }
        guard !restored.hasAccount(user) else {
            throw CommandFailure(
                """
                the restored data has an account \(user), which is not changed; repeat the command with another \
                --admin-user
                """,
                .usage
            )
        }
        return user
    }

    /// The file has no role. Only the data directory permits a bootstrap, so a lost disk cannot cause a second cluster.
    private func configuration(_ name: String, _ inherited: Restoration.Inheritance) -> ConfigurationText {
        var text: ConfigurationText = installation.configuration(
            ConfigurationText(),
            cluster: name,
            options: inherited.options
        )
        text.set("authentication", Authentication.accounts.rawValue)
        let tlsKey: String = ConfigurationText.asDefault("tls.clients")
        // The applications of a cluster that had accounts may be unable to use TLS.
        if inherited.settings["authentication"] == nil { text.set(tlsKey, ClientEncryption.require.rawValue) }
        text.inherit(inherited.settings)
        if let clientEncryption { text.set(tlsKey, clientEncryption.rawValue) }
        return text
    }
}
