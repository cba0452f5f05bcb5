package import AdminClient
import ClusterModel
import Console
import Glibc
import NodeConfig
import SystemIO
import Telemetry

/// `ddbnode demo`: runs three nodes and a gateway on loopback until it is interrupted, and starts each again if it
/// ends.
package final class DemoCluster {
    private static let restartDelay: Duration = .seconds(5)
    private static let startTimeout: Duration = .seconds(180)
    /// The gateway takes the number before the first node's, and so the MySQL port before that node's.
    private static let gatewayID: Int = 0

    private let firstPort: UInt16
    private let keptDirectory: String?
    private let terminal: Terminal
    private var directory: String = ""
    private var nodes: [Int: ChildProcess] = [:]
    private var stopSignals: sigset_t = sigset_t()

    /// - Parameter directory: keeps the data. If it is nil, a temporary directory is used and deleted.
    package init(firstPort: UInt16, directory: String?, _ terminal: Terminal) {
        self.firstPort = firstPort
        keptDirectory = directory
        self.terminal = terminal
    }

    private func address(_ id: Int, offset: UInt16 = 0) -> NodeAddress {
        NodeAddress(host: "127.0.0.1", port: firstPort - 1 + UInt16(id) + offset)
    }
    private var gatewayAddress: NodeAddress { address(Self.gatewayID, offset: MySQLSettings.portOffset) }
    private func name(_ id: Int) -> String { id == Self.gatewayID ? "The gateway" : "Node \(id)" }
    private func dataPath(_ id: Int) -> String {
        id == Self.gatewayID ? "\(directory)/gateway" : "\(directory)/node\(id)"
    }
    private func logPath(_ id: Int) -> String { dataPath(id) + ".log" }

    package func run() throws(CommandFailure) {
        let offsets: [UInt16] = [0, MySQLSettings.portOffset, HTTPSettings.portOffset]
        for wanted in (1...3).flatMap({ id in offsets.map { address(id, offset: $0) } }) + [gatewayAddress] {
            if let error = LocalNetwork.bindError(wanted) {
                throw CommandFailure("cannot listen on \(wanted): \(error.reason); choose other ports with --port")
            }
        }
        sigemptyset(&stopSignals)
        for number in [SIGINT, SIGTERM, SIGHUP] { sigaddset(&stopSignals, number) }
        pthread_sigmask(SIG_BLOCK, &stopSignals, nil)
        try createDirectory()
        defer { stop() }
        terminal.say("Starting three nodes and a gateway in \(directory).")
        for id in Self.gatewayID...3 { try start(id) }
        guard try waitUntilHealthy() else { return }
        printInstructions()
        var endedAt: [Int: ContinuousClock.Instant] = [:]
        while !isInterrupted() {
            for (id, node) in nodes where node.hasEnded {
                let delay: Int64 = Self.restartDelay.components.seconds
                terminal.say(
                    "\(name(id)) ended with exit code \(node.reap().shellCode). It starts again in \(delay) s."
                )
                nodes[id] = nil
                endedAt[id] = .now
            }
            for (id, time) in endedAt where time.duration(to: .now) >= Self.restartDelay {
                endedAt[id] = nil
                try start(id)
                terminal.say("\(name(id)) runs again as process \(nodes[id]?.pid ?? 0).")
            }
        }
    }

    /// Waits a quarter of a second for a signal.
    private func isInterrupted() -> Bool {
        var pause = timespec(tv_sec: 0, tv_nsec: 250_000_000)
        return sigtimedwait(&stopSignals, nil, &pause) > 0
    }

    private func createDirectory() throws(CommandFailure) {
        do throws(SystemError) {
            if let keptDirectory {
                directory = keptDirectory
                return try FileIO.createDirectories(keptDirectory, mode: 0o700)
            }
            directory = try FileTree.createTemporary(prefix: "ddbnode-demo")
        } catch { throw CommandFailure("the demo's directory can't be created: \(error); choose one with --data") }
    }

    private func start(_ id: Int) throws(CommandFailure) {
        let log = open(logPath(id), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        guard log >= 0 else { throw CommandFailure("\(SystemError("open " + logPath(id)))") }
        defer { close(log) }
        // Settings in the environment are meant for one real node.
        let unset = (SettingKey.all.map(\.variableName) + ["DDBNODE_CONFIG"]).flatMap { [$0, $0 + "_FILE"] }
        let arguments: [String] = roleArguments(id) + ["--data", dataPath(id), "--no-console"]
        var command: ProcessCommand = ProcessCommand(ProcessEnvironment.programPath, arguments)
        for name in unset { command.environment.updateValue(nil, forKey: name) }
        do throws(SystemError) { nodes[id] = try ChildProcess(command, errors: log) } catch {
            throw CommandFailure("\(name(id).lowercased()) can't be started: \(error)")
        }
    }

    private func roleArguments(_ id: Int) -> [String] {
        let master: [String] = ["--master", "\(address(1))"]
        guard id != Self.gatewayID else {
            return ["--role", "gateway", "--mysql-listen", "\(gatewayAddress)", "--http-listen", "off"] + master
        }
        return (id == 1 ? ["--role", "master"] : ["--role", "slave"] + master) + [
            "--id", "\(id)", "--listen", "\(address(id))",
        ]
    }

    /// Returns false if the user interrupts the wait.
    private func waitUntilHealthy() throws(CommandFailure) -> Bool {
        let client = ClusterClient(NodeAccess(.address(address(1))))
        let deadline = ContinuousClock.now + Self.startTimeout
        while true {
            let overview: ClusterOverview? = try? client.overview()
            let working: Int = overview?.members.count { $0.isWorking && $0.votes } ?? 0
            if working >= 3, overview?.gateways.isEmpty == false { return true }
            terminal.progress("\(working) of 3 nodes are ready")
            if isInterrupted() { return false }
            guard let failed = nodes.first(where: \.value.hasEnded)?.key ?? (ContinuousClock.now > deadline ? 1 : nil)
            else { continue }
            let lines: String = FileIO.lastLines(of: logPath(failed), count: 5).joined(separator: "\n")
            throw CommandFailure(
                "the cluster did not start. The log of \(name(failed).lowercased()) ends with:\n" + lines
            )
        }
    }

    private func printInstructions() {
        let sql = (1...3).map { "\(address($0, offset: MySQLSettings.portOffset).port)" }
        let processes = (1...3).map { "node \($0) is \(nodes[$0]?.pid ?? 0)" }.joined(separator: ", ")
        terminal.say([
            """
            The cluster is ready. Its gateway accepts SQL on port \(gatewayAddress.port), and its nodes on \
            \(sql.joined(separator: ", ")).
            """,
            "They ask for no password. In another terminal, try:", "",
            "  mariadb -h 127.0.0.1 -P \(gatewayAddress.port)", "  ddbnode status \(address(2))",
            "  ddbnode switchover \(address(2))", "  kill -9 <process>    (\(processes))", "",
            "The dashboard is at http://\(address(2, offset: HTTPSettings.portOffset))/.",
            "Press Ctrl-C to stop the cluster\(keptDirectory == nil ? " and delete its data" : "").",
        ])
    }

    private func stop() {
        for node in nodes.values { node.signal(SIGTERM) }
        let deadline = ContinuousClock.now + .seconds(60)
        while !nodes.values.allSatisfy(\.hasEnded), ContinuousClock.now < deadline, !isInterrupted() {}
        for node in nodes.values { node.terminate(graceMs: 0) }
        if keptDirectory == nil { try? FileTree.remove(directory) }
        terminal.say("The cluster has stopped.")
    }
}
