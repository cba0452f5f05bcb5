package import AdminClient
import BlockingClient
import ClusterModel
import Console
import DataDirectory
import Glibc
import JSONCoding
import NodeConfig
import SystemIO

/// `ddbnode gateway take-over`: at an import's cutover, gives this machine's gateway the loopback port and the socket
/// of its MariaDB server.
///
/// The server keeps the address at which the cluster reaches it, so it goes on following. Everything is in
/// `TakeoverFiles`, which `undo` removes.
package struct ServerTakeover {
    private static let unit: String = TakeoverFiles.serverUnit
    /// The cutover sets these variables, which must outlast the restart.
    private static let keptVariables: [String] = [
        "read_only", "event_scheduler", "server_id", "gtid_strict_mode", "replicate_wild_ignore_table",
        "log_bin_trust_function_creators", "binlog_format",
    ]
    private static let rootAdvice: String =
        "Root has no login without a password through the gateway. See Migration, \"Jobs that run as root\"."
    private static let cutoverSecondsMax: Int = 86_400, portSecondsMax: Int = 120
    private static let pollMs: Int = 20

    private let files: TakeoverFiles = TakeoverFiles()
    private let socket: String
    private let terminal: Terminal
    /// The server's address after the takeover. By default it is the one from which this machine reaches the master.
    package var serverAddress: String?
    /// Whether it is a success that the work is done already.
    package var acceptsNoChange: Bool = false

    /// - Parameter socket: the path at which applications reach the server.
    package init(socket: String, _ terminal: Terminal) {
        self.socket = socket
        self.terminal = terminal
    }

    private var service: SystemService { files.gateway }

    private func systemctl(_ words: String...) throws(CommandFailure) {
        let output: ProcessCommand.Output = ProcessCommand("systemctl", words).run(timeoutSeconds: 3600)
        guard output.code == 0 else {
            throw CommandFailure("systemctl \(words.joined(separator: " ")) has failed: \(output.text)")
        }
    }

    private func readVariables(at socket: String) throws(CommandFailure) -> [String: String] {
        do throws(OperationFailure) {
            return try BlockingConnection(
                .socket(socket),
                name: "the MariaDB server at \(socket)",
                user: "root",
                password: "",
                timeoutSeconds: 10,
                usesTLS: false
            ).variables()
        } catch {
            throw CommandFailure("nothing was changed, because root cannot log in without a password to \(error)")
        }
    }

    private func requireServices() throws(CommandFailure) {
        guard service.isAvailable, ProcessCommand("systemctl", ["cat", Self.unit]).run().code == 0 else {
            throw CommandFailure(
                "run this command as root on the old server's machine, where systemd has the services ddbnode and mariadb",
                .usage
            )
        }
    }

    // MARK: Taking over

    package func run() throws(CommandFailure) {
        try requireServices()
        guard !files.hasMovedGateway else {
            return try terminal.reportNoChange("the gateway has taken over already", isAccepted: acceptsNoChange)
        }
        let gateway: ClusterClient = ClusterClient(NodeAccess(.dataDirectory(service.dataPath)))
        guard let status = try? gateway.request(".status"), status["role"] == "gateway",
            let importing = status["importing"], importing != "-"
        else {
            throw CommandFailure(
                """
                no gateway with a master runs here; set one up with ddbnode join <token> --gateway --mysql-listen \
                127.0.0.1:3307 --mysql-socket off
                """
            )
        }
        let before: [String: String] = try readVariables(at: socket)
        guard status["importing"] == "yes" || before["read_only"] == "ON" else {
            throw CommandFailure(
                """
                nothing was changed, because the cluster is not importing, and this server is writable; run ddbnode \
                import start first
                """
            )
        }
        let master: NodeAddress? = status["master"]?.split(separator: "@").last.flatMap { NodeAddress(String($0)) }
        func isReachable(_ host: String) -> Bool {
            let place: NodeAddress = NodeAddress(host: host, port: 0)
            return place.isNumeric && !place.isLoopback && !place.isWildcard && LocalNetwork.bindError(place) == nil
        }
        let address: String? = serverAddress ?? master.flatMap { LocalNetwork.ownAddress(towards: $0.host) }
        guard let address, isReachable(address) else {
            throw CommandFailure(
                "give the numeric address at which the nodes reach this server with --server-address",
                .usage
            )
        }
        guard files.optionFile != nil, let port = before["port"].flatMap({ UInt16($0) }),
            SystemService.canUse(socket), TextFile.parentDirectory(of: socket).hasPrefix("/run/")
        else {
            throw CommandFailure(
                """
                nothing was changed, because this command needs a directory of option files, and a socket in a \
                directory below /run
                """
            )
        }
        let listen: NodeAddress = NodeAddress(host: "127.0.0.1", port: port)
        terminal.say(
            """
            At the cutover, the gateway takes \(listen) and \(socket), and the server restarts on \
            \(NodeAddress(host: address, port: port)). Now run this on a node:
            """
        )
        terminal.say(["", "  ddbnode import cutover --reverse", ""])
        let variables: [String: String] = try awaitCutover(gateway)
        let began: ContinuousClock.Instant = .now
        do throws(CommandFailure) {
            try moveServer(variables, to: address)
            try startGateway(at: listen)
        } catch {
            throw CommandFailure(
                """
                \(error.message)\nThe cluster has the writes. Remove the cause, and run systemctl restart \(service.name) \
                mariadb.
                """
            )
        }
        let tookMs: Int = Int(began.duration(to: .now) / .milliseconds(1))
        terminal.say("The gateway serves \(listen) and \(socket), \(tookMs) ms after the cutover.")
        try systemctl("start", Self.unit)
        let own: String = Self.ownSocket(variables)
        terminal.result(
            [
                """
                The old server runs again, read-only. Its socket is \(own), and ddbnode import status shows whether it \
                follows.
                """,
                "To go back, run ddbnode import revert on a node, and then ddbnode gateway take-over --undo here.",
                "To stay, run ddbnode import finish on a node, and then systemctl disable --now mariadb here.",
                Self.rootAdvice,
            ],
            json: .object([
                ("mysql", .text("\(listen)")), ("socket", .text(socket)), ("server_socket", .text(own)),
                ("took_ms", .number(tookMs)), ("changed", .boolean(true)),
            ])
        )
    }

    /// A cutover that fails makes the server writable again, and never opens the cluster.
    private func awaitCutover(_ gateway: ClusterClient) throws(CommandFailure) -> [String: String] {
        let deadline: ContinuousClock.Instant = .now + .seconds(Self.cutoverSecondsMax)
        while .now < deadline {
            if (try? gateway.request(".status"))?["importing"] == "no" {
                let variables: [String: String] = try readVariables(at: socket)
                guard variables["read_only"] == "ON" else {
                    throw CommandFailure("nothing was changed, because the import has ended without a cutover")
                }
                return variables
            }
            terminal.progress("waiting for the cutover")
            SystemThread.pause(milliseconds: Self.pollMs)
        }
        throw CommandFailure("nothing was changed, because there was no cutover in a day")
    }

    private static func ownSocket(_ variables: [String: String]) -> String {
        (variables["datadir"] ?? "/") + "mysqld.sock"
    }

    /// The server gives up its port and its socket at the beginning of its shutdown, which can take long.
    private func moveServer(_ variables: [String: String], to address: String)
        throws(CommandFailure)
    {
        let places: [String] = [
            "bind_address = \(address)", "socket = \(Self.ownSocket(variables))",
            "pid_file = \(variables["datadir"] ?? "/")mysqld.pid",
        ]
        let kept: [String] = Self.keptVariables.compactMap { name in
            variables[name].flatMap { $0.isEmpty ? nil : "\(name) = \($0)" }
        }
        try files.write(serverOptions: places + kept, port: variables["port"] ?? "", socket: socket)
        try systemctl("stop", "--no-block", Self.unit, service.unit)
    }

    private func startGateway(at listen: NodeAddress) throws(CommandFailure) {
        let deadline: ContinuousClock.Instant = .now + .seconds(Self.portSecondsMax)
        while LocalNetwork.bindError(listen) != nil || FileIO.exists(socket) {
            guard .now < deadline else {
                throw CommandFailure("the server has not given up \(listen) and \(socket) in \(Self.portSecondsMax) s")
            }
            SystemThread.pause(milliseconds: Self.pollMs)
        }
        try systemctl("start", service.unit)
        try service.awaitGateway(data: service.dataPath, terminal)
    }

    // MARK: Undoing

    /// - Parameter isForced: whether the server gets the addresses although it may lack the cluster's writes.
    package func undo(isForced: Bool) throws(CommandFailure) {
        try requireServices()
        guard let own = files.serverSocket else {
            return try terminal.reportNoChange(
                "the gateway has not taken over from a server on this machine",
                isAccepted: acceptsNoChange
            )
        }
        guard isForced || (try? readVariables(at: own))?["read_only"] == "OFF" else {
            throw CommandFailure(
                """
                nothing was changed, because the server is stopped or read-only, and may lack the cluster's writes. \
                While the import is open, run ddbnode import revert on a node first. After its end, see the manual's \
                Leaving page; --force makes the server writable with the data that it has.
                """
            )
        }
        files.remove(datadir: TextFile.parentDirectory(of: own))
        try systemctl("restart", Self.unit)
        terminal.result(
            ["The server has its port and \(socket) again, and the gateway has its former address."],
            json: .object([("socket", .text(socket)), ("changed", .boolean(true))])
        )
    }
}
