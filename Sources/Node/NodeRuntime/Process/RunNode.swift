import AdminAPI
import Authentication
import CSystem
import ClusterConfig
package import ClusterModel
import DataDirectory
import Dispatch
import EventLoop
import Glibc
import HTTPFrontEnd
import LocalDatabase
import Logging
import Monitoring
package import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime
import StatementGate
import SystemIO
import TextFrontEnd

/// Runs a node until it is stopped, then exits the process.
///
/// `source` rereads the settings. `interrupted` is called on Ctrl-C, and returns true if it has handled the signal.
/// `ready` is called once, on the loop, when clients can be served. `firstStart` prepares a new cluster: it runs on a
/// thread of its own once this node serves as master, and returns an error message or nil.
package func runNode(
    _ own: LoadedSettings,
    source: SettingsSource,
    firstStart: (@Sendable () -> String?)? = nil,
    interrupted: @escaping @Sendable () -> Bool = { false },
    ready: @escaping @Sendable (NodeEndpoint) -> Void
) -> Never {
    Restart.prepare()
    let settings: NodeSettings = own.settings
    let log = NodeLog(level: settings.log.level.loggerLevel, json: settings.log.format == .json)
    for warning in settings.warnings + settings.database.unsupportedOptionWarnings { log.warning(warning) }
    // A core dump would contain the cluster secret and clients' credentials.
    var noCore = rlimit(rlim_cur: 0, rlim_max: 0)
    if settings.authentication == .accounts || settings.cluster.secret != nil || settings.role == .gateway {
        setrlimit(__rlimit_resource_t(RLIMIT_CORE.rawValue), &noCore)
    }
    let descriptors = ddb_raise_descriptor_limit()
    let upstreamMax: Int = settings.role == .gateway ? settings.limits.connectionsMax : settings.pool.connectionsMax
    if descriptors >= 0, descriptors < Int64(settings.limits.connectionsMax + upstreamMax + 64) {
        log.warning("the open-files limit is too low for limits.connectionsMax; raise it", ["limit": "\(descriptors)"])
    }
    // The node's own name is needed before the data directory is opened.
    if let directory = settings.dataDirectory { AddressBook.restore(from: directory) }
    LoopActor.queue.async {
        LoopActor.assumeIsolated {
            let reload: @Sendable () -> Result<NodeSettings, ConfigProblems> = { source.load().map(\.settings) }
            if settings.role == .gateway { return GatewayProcess.begin(settings, log, source.hasFiles ? reload : nil) }
            RunningProcess.begin(own, log, source, firstStart, interrupted, ready)
        }
    }
    dispatchMain()
}

/// The process that hosts a node. It owns the listeners, handles signals and exits.
@LoopActor private final class RunningProcess: NodeProcess {
    private static var current: RunningProcess?
    /// A slave or witness without a configured port tries these ports, which follow the master's default.
    private static let slavePorts: ClosedRange<UInt16> = 7002...7999
    private static let slowLogBytesMax = 64 << 20
    /// The delay before a restart, which leaves time to send the reply to the command.
    private static let restartDelayMs = 50
    private static let tickMs: Int = 1000
    private static let unadmittedTicksMax: Int = 20

    private let loop: EventLoop
    private let log: NodeLog
    private let node: Node
    private let listener: Listener
    /// The operators' Unix socket in the data directory.
    private var operatorListener: Listener?
    private let mysql, masterPort, http: ProtocolListeners
    private let signals = Signals()
    private var onReady: (@Sendable (NodeEndpoint) -> Void)?
    private var exitCode = ExitCode.stopped
    private var isRestarting = false
    private var firstStart: (@Sendable () -> String?)?
    /// The number of ticks for which the database has been up while no master has admitted this node.
    private var unadmittedTicks: Int = 0

    static func begin(
        _ loaded: LoadedSettings,
        _ log: NodeLog,
        _ source: SettingsSource,
        _ firstStart: (@Sendable () -> String?)?,
        _ interrupted: @escaping @Sendable () -> Bool,
        _ ready: @escaping @Sendable (NodeEndpoint) -> Void
    ) {
        do {
            var own: LoadedSettings = loaded
            own.settings = try SharedSecret.loadOrCreate(own.settings, log: log)
            let process = try RunningProcess(own, log, source)
            current = process
            process.firstStart = firstStart
            process.node.reporter.hasFirstStartWork = firstStart != nil
            process.run(interrupted, ready)
        } catch {
            let explanation =
                (error as? StartProblem)?.explanation ?? (error as? SharedSecret.Problem)?.explanation ?? "\(error)"
            LogWriter.standardError.write("ddbnode: \(explanation)\n")
            flushLogsAndExit((error as? StartProblem)?.code ?? ExitCode.failed)
        }
    }

    /// Gives the listener's callbacks access to the node, which is created after the listener.
    @LoopActor private final class NodeReference {
        weak var node: Node?
    }

    private init(_ own: LoadedSettings, _ log: NodeLog, _ source: SettingsSource) throws {
        loop = try LoopActor.makeLoop()
        self.log = log
        let door = NodeReference()
        let (listener, directory, host) = try Self.claimPortAndDirectory(loop, own.settings, log, door)
        self.listener = listener
        let address = own.settings.advertisedAddress ?? NodeAddress(host: host, port: listener.port)
        let start: StartConfiguration = try StartConfiguration(own, source, directory, address: address.description)
        let settings: NodeSettings = start.settings
        NodeLog.setLevel(settings.log.level.loggerLevel)
        let threads = try ClientThreads(settings)
        do throws(MembershipFileError) {
            node = try Node(loop, threads, start, directory, address: address.description, log: log)
        } catch {
            // A retry cannot fix an invalid member list, so that is a usage error.
            throw StartProblem(
                explanation: error.description,
                code: error.isSystemError ? ExitCode.failed : ExitCode.usage
            )
        }
        do throws(ClientCertificates.Problem) { try node.context.loadCertificates(settings.tls) } catch {
            throw StartProblem(explanation: error.description, code: ExitCode.usage)
        }
        do throws(SystemError) {
            try AuditLog.shared.startWriting(directory.path + "/audit.log", bytesMax: settings.log.auditBytesMax)
            if !node.context.isWitness {
                try AuditLog.slowQueryLog.startWriting(directory.path + "/slow.log", bytesMax: Self.slowLogBytesMax)
            }
        } catch {
            throw StartProblem(
                explanation: "the slow log or the audit log can't be written in \(directory.path): \(error.reason)",
                code: ExitCode.failed
            )
        }
        door.node = node
        mysql = ProtocolListeners(.mysql, loop, log, node.clients)
        masterPort = ProtocolListeners(.masterPort, loop, log, node.clients)
        http = ProtocolListeners(.http, loop, log, node.clients)
        for listeners in [mysql, masterPort] {
            listeners.admitsNetworkClients = { [node] in !node.reporter.isFirstStartPending }
        }
        http.serveHTTP = { [monitor = node.monitor, feed = node.liveFeed] (service, bound) throws(SystemError) in
            try HTTPAcceptor(service, monitor, feed).listen(bound)
        }
        http.onHTTPFailure = { [node] in node.reporter.httpProblem = $0 }
        do throws(SystemError) {
            operatorListener = try Listener(loop, folder: directory.path, name: NodeEndpoint.socketName) {
                [node] descriptor in
                node.clients.postToOperatorLoop { [peers = node.peers] in
                    TextAcceptor($0, peers).acceptOperator(descriptor)
                }
            } exhausted: { [node] _ in
                node.clients.reportShortage(of: .descriptors)
            }
        } catch {
            log.warning(
                "the node can't listen on the socket in its data directory; connect by its address",
                ["data": directory.path, "why": "\(error)"]
            )
        }
        let problem =
            mysql.open(
                node.context.isWitness ? .off : settings.mysql.listenMode,
                socket: settings.mysql.socketPath,
                besides: listener.port
            )
            ?? masterPort.open(node.context.isWitness ? .off : settings.mysql.masterListenMode, besides: listener.port)
            ?? http.open(settings.http.listenMode, besides: listener.port)
        if let problem { throw StartProblem(explanation: problem, code: ExitCode.failed) }
        node.reporter.mysqlAddress = settings.mysql.advertisedAddress ?? mysql.addresses.first
        node.reporter.httpAddress = http.addresses.first
        node.reporter.endpoints = mysql.endpoints
        node.reporter.masterPortAddress = masterPort.addresses.first
        log.notice(
            "listening",
            [
                "role": settings.role.rawValue, "address": "\(NodeAddress(host: host, port: listener.port))",
                "data": directory.path,
            ]
        )
    }

    /// Binds the port and opens the data directory. A slave or witness without a configured port takes the first port
    /// for which both are free.
    private static func claimPortAndDirectory(
        _ loop: EventLoop,
        _ settings: NodeSettings,
        _ log: NodeLog,
        _ door: NodeReference
    ) throws(StartProblem)
        -> (
            Listener, NodeDirectory, String
        )
    {
        if let listen = settings.listenAddress {
            let listener = try self.listen(loop, listen, log, door)
            do {
                return (listener, try openDataDirectory(settings, port: listener.port), listen.host)
            } catch {
                throw StartProblem(
                    explanation: error.description,
                    code: error.isUsageError ? ExitCode.usage : ExitCode.failed
                )
            }
        }
        for port in slavePorts {
            guard let listener = try? self.listen(loop, NodeAddress(host: "127.0.0.1", port: port), log, door) else {
                continue
            }
            do {
                return (listener, try openDataDirectory(settings, port: port), "127.0.0.1")
            } catch {
                listener.close()
                // This port's default data directory belongs to another node. Try the next port, which has a different
                // directory.
                if settings.dataDirectory == nil, error.isUsageError { continue }
                throw StartProblem(
                    explanation: error.description,
                    code: error.isUsageError ? ExitCode.usage : ExitCode.failed
                )
            }
        }
        throw StartProblem(
            explanation:
                """
                no port of 127.0.0.1 from \(slavePorts.lowerBound) to \(slavePorts.upperBound) is free; give one with \
                --listen
                """,
            code: ExitCode.failed
        )
    }

    private static func listen(_ loop: EventLoop, _ address: NodeAddress, _ log: NodeLog, _ door: NodeReference)
        throws(StartProblem) -> Listener
    {
        do throws(SystemError) {
            return try Listener(loop, host: address.host, port: address.port) { descriptor in
                guard let node = door.node, node.clients.sharedState.slots.beginHandoff(descriptor) else {
                    return _ = close(descriptor)
                }
                node.clients.postToNextClientLoop { [peers = node.peers] in
                    $0.environment.sharedState.slots.endHandoff()
                    TextAcceptor($0, peers).accepted(descriptor)
                }
            } exhausted: { error in
                if let node = door.node {
                    node.clients.reportShortage(of: .descriptors)
                } else {
                    log.warning("no descriptor left", ["error": "\(error)"])
                }
            }
        } catch {
            let advice =
                error.code == EADDRINUSE
                ? "; another program listens there: stop it, or choose another with --listen" : ""
            throw StartProblem(
                explanation: "cannot listen on \(address): \(error.reason)\(advice)",
                code: ExitCode.failed
            )
        }
    }

    private static func openDataDirectory(_ settings: NodeSettings, port: UInt16) throws(NodeDirectory.Problem)
        -> NodeDirectory
    {
        try NodeDirectory.open(
            settings.dataDirectory ?? "./ddbnode-data/node-\(port)",
            role: settings.role,
            id: settings.id,
            cluster: settings.cluster.name
        )
    }

    // MARK: Running

    private func run(_ interrupted: @escaping @Sendable () -> Bool, _ ready: @escaping @Sendable (NodeEndpoint) -> Void)
    {
        signals.addHandler(SIGTERM) { [unowned self] in stop("SIGTERM") }
        signals.addHandler(SIGINT) { [unowned self] in if !interrupted() { stop("SIGINT") } }
        signals.addHandler(SIGHUP) { [unowned self] in _ = try? reload(by: "SIGHUP") }
        self.onReady = ready
        node.start(in: self)
        tick()
    }

    /// The timer runs on the main loop, so systemd's watchdog ends a node if that loop or another one hangs.
    private func tick() {
        guard !node.context.isStopping || isRestarting else { return }
        node.clients.sharedState.watchdog.reportAlive(
            status: "\(node.roles.reportedRole.rawValue): \(node.reporter.health.text)"
        )
        // The peer through which this node meant to join may be gone. A restart asks all peers again.
        if !node.context.settings.peers.isEmpty, node.context.directory.state.id == nil, node.context.database.isUp,
            !isRestarting
        {
            unadmittedTicks += 1
            if unadmittedTicks == Self.unadmittedTicksMax { stop("no master has admitted this node", thenStarts: true) }
        }
        loop.after(milliseconds: Self.tickMs) { [self] in tick() }
    }

    private func runFirstStart() {
        guard let work = firstStart.take() else { return }
        guard node.roles.isMaster else {
            node.reporter.hasFirstStartWork = false
            return log.warning(
                "the first-start scripts did not finish, and this node is no longer master; run the rest on the master"
            )
        }
        let finish: @Sendable (StepResult) -> Void = { result in
            LoopActor.post { [self] in
                if let failure = result.failure {
                    if !node.context.isStopping { fail(failure.description) }
                } else {
                    node.reporter.hasFirstStartWork = false
                }
            }
        }
        if let code = SystemThread.spawn({ finish(work().map { .failure(StepFailure($0)) } ?? .succeeded) }) {
            finish(.failure("the first-start scripts can't run: \(SystemError("thread", code))"))
        }
    }

    func becameReady() {
        node.configuration.startSucceeded()
        log.logAndAudit(
            "ready",
            [
                "role": node.context.isWitness ? "witness" : node.roles.current.statementRole.rawValue,
                "address": node.context.advertisedAddress,
            ]
        )
        runFirstStart()
        // The console in the node's own terminal connects as an operator.
        if operatorListener != nil { return onReady?(.dataDirectory(node.context.directory.path)) ?? () }
        if let address = NodeAddress(node.context.advertisedAddress) {
            onReady?(.address(NodeAddress(host: address.host, port: listener.port)))
        }
    }

    func retryStart(after reason: String) -> Bool {
        guard !node.context.isStopping, node.configuration.startFailed(reason) else { return false }
        log.error(
            "the node does not start with the cluster's new values, and restarts with the former ones",
            ["why": reason]
        )
        stop("a failed start", thenStarts: true)
        return true
    }

    func fail(_ reason: String) {
        guard !retryStart(after: reason) else { return }
        LogWriter.standardError.write("ddbnode: \(reason)\n")
        exitCode = ExitCode.failed
        stop("failure")
    }

    func shutDown() { stop("an operator's command") }
    func reload() throws(ReplyError) -> AdminResult { try reload(by: "an operator's command") }

    func restart() throws(ReplyError) {
        guard !node.context.isStopping else { throw ReplyError(.shuttingDown, "this node is stopping already") }
        if let obstacle = Restart.reasonCannotRestart ?? node.configuration.obstacleToRestart {
            throw ReplyError(.badRequest, "the node was not restarted, because it would not work again: \(obstacle)")
        }
        node.monitor.announceRestart()
        loop.after(milliseconds: Self.restartDelayMs) { [self] in
            if !node.context.isStopping { stop("restart", thenStarts: true) }
        }
    }

    /// The arguments that keep an automatically chosen port across a restart, because the data directory may be named
    /// after it.
    private var samePortArguments: [String] {
        let listen = node.context.settings.listenAddress ?? NodeAddress(host: "127.0.0.1", port: 0)
        return listen.port == 0 ? ["--listen", "\(NodeAddress(host: listen.host, port: listener.port))"] : []
    }

    /// Stops the node. The HTTP listeners stay open, so probes are answered until the process exits.
    private func stop(_ why: String, thenStarts: Bool = false) {
        if isRestarting { return isRestarting = false }
        isRestarting = thenStarts
        if node.context.isStopping {
            // A second stop request exits immediately. The database dies with this process and recovers at its next
            // start.
            log.warning("stopped at once", ["signal": why])
            flushLogsAndExit(ExitCode.failed)
        }
        node.configuration.startCancelled()
        if !thenStarts { ServiceNotifier.reportStopping() }
        listener.close()
        operatorListener?.close()
        mysql.close()
        masterPort.close()
        node.stop(because: why) { [self] in
            log.notice("stopped")
            if isRestarting, let code = Restart.serviceExitCode, samePortArguments.isEmpty { flushLogsAndExit(code) }
            if isRestarting { Restart.scheduleAtExit(adding: samePortArguments) }
            flushLogsAndExit(exitCode)
        }
    }

    private func reload(by cause: String) throws(ReplyError) -> AdminResult {
        guard node.configuration.resolver.source.hasFiles else {
            let message = "nothing to reload: the node was started without --config"
            log.notice(message)
            throw ReplyError(.badRequest, message)
        }
        return try node.configuration.reload(by: cause, replacesSecret: true)
    }
}

extension LogLevel {
    var loggerLevel: Logger.Level {
        switch self {
        case .trace: .trace
        case .debug: .debug
        case .info: .info
        case .notice: .notice
        case .warning: .warning
        case .error: .error
        case .critical: .critical
        }
    }
}
