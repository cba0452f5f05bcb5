package import AdminClient
import ClusterModel
import Console
import DataDirectory
import Glibc
import JSONCoding
package import JoinTokens
import NodeConfig
import SystemIO
import TLS
import Telemetry

/// `ddbnode join --gateway`: exchanges a token for a key, and sets up a gateway with it.
package struct GatewayJoiner {
    /// The socket that this machine's client takes for `localhost`, which depends on the distribution.
    package static var defaultSocketPath: String {
        let help: String = ProcessCommand("mariadb", ["--help"], environment: ["HOME": "/nonexistent"]).run().text
        return help.firstMatch(of: /\nsocket +(\/run\/[\w-]+\/[\w.-]+)\n/).map { String($0.1) }
            ?? "/run/mysqld/mysqld.sock"
    }

    private let installation: Installation
    private let token: JoinToken
    /// Nil if the gateway has no Unix socket.
    private let socketPath: String?

    /// - Parameter socket: a path, `off`, or nil for the usual path if this user may create it.
    package init(_ installation: Installation, token: JoinToken, socket: String?) {
        self.installation = installation
        self.token = token
        socketPath =
            socket == "off" ? nil : socket.map(Installation.absolute) ?? (geteuid() == 0 ? Self.defaultSocketPath : nil)
    }

    private var listen: String { installation.mysqlListen ?? GatewaySettings.defaultAddress.description }
    private var keyPath: String { installation.dataPath + "/gateway.key" }

    /// Returns the key, and the addresses of the members.
    package static func fetchKey(_ token: JoinToken, _ terminal: Terminal) throws(CommandFailure) -> (
        key: String, members: [String]
    ) {
        guard token.isForGateways else {
            throw CommandFailure(
                """
                this token yields the cluster's secret, which a gateway must not have; run ddbnode token create \
                --gateway on a node
                """,
                .usage
            )
        }
        let grant: JoinGrant = try TokenRedeemer(token: token).redeem(terminal)
        guard let key = GatewayKey(text: String(decoding: grant.secret, as: UTF8.self)) else {
            throw CommandFailure("\(token.issuer) has sent no gateway's key")
        }
        return (key.text, grant.memberAddresses)
    }

    package func run(_ terminal: Terminal) throws(CommandFailure) {
        try check()
        let (key, members): (String, [String]) = try Self.fetchKey(token, terminal)
        var text: ConfigurationText = ConfigurationText()
        text.set("role", NodeKind.gateway.rawValue)
        text.set("peers", json: JSON.list(members.map { .text($0) }).encodedText)
        text.set("data", installation.dataPath)
        text.set("cluster.name", token.clusterName)
        text.set("gateway.keyFile", keyPath)
        text.set("mysql.listen", listen)
        text.set(ClusterKeys.whenUnavailable, OutageReply.disconnect.rawValue)
        if let socketPath { text.set("mysql.socket", socketPath) }
        if let http = installation.httpListen { text.set("http.listen", http) }
        do { try write(text, key: key) } catch let problems as ConfigProblems {
            throw CommandFailure("the configuration would be invalid:\n\(problems)", .usage)
        } catch {
            throw CommandFailure(
                """
                the gateway's files can't be written: \(error); run the command as root, or choose your own paths with \
                --config and --data
                """
            )
        }
        let starts: Bool = try installation.startGateway(terminal)
        let addresses: String = [listen == "off" ? nil : listen, socketPath].compactMap(\.self).joined(
            separator: " and "
        )
        terminal.result(
            [
                """
                The configuration is in \(installation.configPath). Applications reach the cluster \
                \(token.clusterName) at \(addresses).
                """
            ] + (installation.neighbor == nil ? [] : ["The gateway has the service \(installation.service.name)."])
                + (starts ? [] : [""] + installation.startInstructions),
            json: .object([
                ("config", .text(installation.configPath)), ("data", .text(installation.dataPath)),
                ("mysql", .text(listen)), ("socket", .text(socketPath)), ("cluster", .text(token.clusterName)),
                ("key", .text(GatewayKey(text: key)?.id)), ("started", .boolean(starts)),
                ("service", .text(installation.service.name)), ("changed", .boolean(true)),
            ])
        )
    }

    private func check() throws(CommandFailure) {
        try installation.checkNeighbor()
        guard !FileIO.exists(installation.dataPath + "/" + StartFiles.state) else {
            throw CommandFailure(
                """
                \(installation.dataPath) is the data directory of a node, and nothing was changed; give another with \
                --data
                """
            )
        }
        try installation.checkPaths()
        // A gateway that is to get a new key still has its port.
        guard !FileIO.exists(keyPath), let address = NodeAddress(listen), let error = LocalNetwork.bindError(address)
        else { return }
        if let node = installation.neighbor {
            throw CommandFailure(
                """
                cannot listen on \(address): \(error.reason); if this machine's node has that port, set \
                mysql.masterListen to "off" in \(node.configPath), and run ddbnode restart --rolling; otherwise choose \
                another address with --mysql-listen
                """
            )
        }
        throw CommandFailure(
            """
            cannot listen on \(address): \(error.reason); if the MariaDB server on this machine is being imported, add \
            --mysql-listen 127.0.0.1:3307 --mysql-socket off, and run ddbnode gateway take-over later; otherwise stop \
            that server, or choose another address
            """
        )
    }

    /// Writes the configuration last, so that the command can be repeated after a failure.
    private func write(_ text: ConfigurationText, key: String) throws {
        let config: String = installation.configPath
        let data: String = installation.dataPath
        try FileIO.createDirectories(TextFile.parentDirectory(of: config), mode: 0o755)
        try FileIO.createDirectories(data, mode: 0o700)
        try TextFile.replace(keyPath, with: key + "\n")
        _ = try SettingsSource(file: config).load(Array(text.text.utf8)).get()
        try installation.replace(config, with: Array(text.text.utf8), mode: 0o644)
        guard let owner = SystemService.owner else { return }
        var owned: [String] = [data, keyPath]
        if let folder = socketPath.map(TextFile.parentDirectory), mkdir(folder, 0o755) == 0 { owned.append(folder) }
        for path in owned where chown(path, owner.user, owner.group) != 0 { throw SystemError("chown \(path)") }
        guard installation.service.isAvailable, [config, data].allSatisfy(SystemService.canUse) else { return }
        try installation.service.configure(socket: socketPath)
        try installation.service.configure(config: config, data: data, repository: nil)
    }
}
