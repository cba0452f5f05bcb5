package import AdminClient
import ClusterModel
import Digests
import JoinTokens
package import NodeConfig
import NodeLogging
import Telemetry

/// `ddbnode init`: sets up the first node of a cluster.
package struct ClusterFounder {
    private let installation: Installation
    package var clusterName: String = "ddb"
    package var clientEncryption: ClientEncryption = .require
    package var administrator: String = "admin"
    /// If nil, a password is generated and written to a file.
    package var password: String?
    package var tokenLifetimeSeconds: Int = JoinToken.defaultLifetimeSeconds

    package init(_ installation: Installation) { self.installation = installation }

    package func run(_ terminal: Terminal) throws(CommandFailure) {
        _ = try installation.check(terminal)
        let (secret, generatedPassword, token): (String, String, JoinToken)
        do throws(Digests.RandomSourceError) {
            secret = try Digests.randomHex(32)
            generatedPassword = try Digests.randomHex(16)
            token = try JoinToken(clusterName: clusterName, issuer: installation.address)
        } catch {
            throw CommandFailure(error.description)
        }
        // The file has no role. Only the data directory permits a bootstrap, so a lost disk cannot cause a second
        // cluster.
        var configuration = installation.configuration(ConfigurationText(), cluster: clusterName)
        configuration.set("authentication", Authentication.accounts.rawValue)
        configuration.set("tls.clients", clientEncryption.rawValue)
        let now = Int(WallClock.unixTimeMs() / 1000)
        let passwordPath = password == nil ? installation.companionPath("admin.password") : nil
        try installation.write(configuration, secret: Array(secret.utf8)) {
            try FirstStart.record(
                InitialAccounts(administrator: administrator, password: password ?? generatedPassword),
                in: installation.dataPath)
            var tokens = try IssuedTokens(directory: installation.dataPath)
            try tokens.add(token, expiry: now + tokenLifetimeSeconds, now: now)
            if let passwordPath {
                try installation.replace(passwordPath, with: Array((generatedPassword + "\n").utf8), mode: 0o600)
            }
        }
        let hasStarted = try installation.start(terminal) != nil
        let expiry = WallClock.iso8601Timestamp(UInt64(now + tokenLifetimeSeconds) * 1000)
        let login =
            installation.sqlAddress.map { ["", "  mariadb -h \($0.host) -P \($0.port) -u \(administrator) -p"] } ?? []
        let paragraphs = [
            ["The configuration is in \(installation.configPath), and the data in \(installation.dataPath)."],
            hasStarted
                ? ["The cluster \(clusterName) runs, with this node as its master."] : installation.startInstructions,
            [
                "The administrator's account is \(administrator)."
                    + (passwordPath.map { " Its password is in \($0)." } ?? "")
            ] + login,
            TokenClient.instructions(token: "\(token)", expiry: expiry),
        ]
        let fields: [(String, JSONValueTree)] = [
            ("cluster", .text(clusterName)), ("started", .boolean(hasStarted)), ("administrator", .text(administrator)),
            ("password_file", .text(passwordPath)), ("token", .text("\(token)")), ("token_id", .text(token.id)),
            ("token_expires", .text(expiry)),
        ]
        terminal.result(Array(paragraphs.joined(separator: [""])), json: .object(installation.json + fields))
    }
}
