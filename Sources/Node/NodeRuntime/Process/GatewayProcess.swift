import Authentication
import ClusterModel
import DataDirectory
import Digests
import EventLoop
import Glibc
import HTTPFrontEnd
import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime
import SystemIO
import TLS
import TextFrontEnd

/// The process that hosts a gateway. It owns the listeners, handles signals and exits.
@LoopActor final class GatewayProcess {
    private static var current: GatewayProcess?
    private static let drainPollMs: Int = 50
    /// While the gateway drains, a session without a transaction is closed after this time without a request.
    private static let drainIdleMs: Int = 250

    private let loop: EventLoop
    private let log: NodeLog
    private let directory: String
    private let lockDescriptor: Int32
    private let gateway: Gateway
    private let mysql: ProtocolListeners, http: ProtocolListeners
    private var operatorListener: Listener?
    private let signals: Signals = Signals()
    private let readSettings: (@Sendable () -> Result<NodeSettings, ConfigProblems>)?

    static func begin(
        _ settings: NodeSettings,
        _ log: NodeLog,
        _ reload: (@Sendable () -> Result<NodeSettings, ConfigProblems>)?
    ) {
        do {
            current = try GatewayProcess(settings, log, reload)
            try current?.run()
        } catch {
            LogWriter.standardError.write("ddbnode: \(error)\n")
            flushLogsAndExit((error as? StartProblem)?.code ?? ExitCode.failed)
        }
    }

    private init(
        _ settings: NodeSettings,
        _ log: NodeLog,
        _ reload: (@Sendable () -> Result<NodeSettings, ConfigProblems>)?
    ) throws {
        loop = try LoopActor.makeLoop()
        self.log = log
        readSettings = reload
        let port: UInt16 =
            if case .addresses(let addresses) = settings.mysql.listenMode { addresses.first?.port ?? 0 } else { 0 }
        directory = settings.dataDirectory ?? "./ddbnode-data/gateway-\(port)"
        do throws(SystemError) { try FileIO.createDirectories(directory, mode: 0o700) } catch {
            throw StartProblem(
                explanation:
                    "the data directory \(directory) can't be created: \(error.reason); choose another with --data",
                code: ExitCode.failed
            )
        }
        guard !FileIO.exists(directory + "/" + StartFiles.state) else {
            throw StartProblem(
                explanation: "\(directory) is the data directory of a node; choose another with --data",
                code: ExitCode.usage
            )
        }
        do throws(NodeDirectory.Problem) { lockDescriptor = try NodeDirectory.acquireLock(directory) } catch {
            throw StartProblem(explanation: "\(error)", code: ExitCode.usage)
        }
        gateway = Gateway(
            loop,
            try ClientThreads(settings),
            settings,
            directory: directory,
            instance: try Digests.randomHex(16),
            log: log
        )
        mysql = ProtocolListeners(.mysql, loop, log, gateway.clients)
        http = ProtocolListeners(.http, loop, log, gateway.clients)
    }

    private func run() throws {
        let settings: NodeSettings = gateway.settings
        try loadCredentials(settings, isStart: true)
        if let folder = settings.mysql.socketPath.map(TextFile.parentDirectory), mkdir(folder, 0o755) == 0 {
            chmod(folder, 0o755)
        }
        http.serveHTTP = { [meters = gateway.clients.meters.map(\.meter)] (service, bound) throws(SystemError) in
            try GatewayRoutes(service, meters: meters).listen(bound)
        }
        http.onHTTPFailure = { _ in flushLogsAndExit(ExitCode.failed) }
        let problem: String? =
            mysql.open(settings.mysql.listenMode, socket: settings.mysql.socketPath, besides: 0)
            ?? http.open(
                settings.http.listenMode,
                besides: mysql.addresses.first?.port ?? GatewaySettings.defaultAddress.port
            )
        if let problem { throw StartProblem(explanation: problem, code: ExitCode.failed) }
        gateway.endpoints = mysql.endpoints
        gateway.clients.publishNow()
        listenForOperators()
        for number in [SIGTERM, SIGINT] { signals.addHandler(number) { [unowned self] in stop() } }
        signals.addHandler(SIGHUP) { [unowned self] in reload() }
        gateway.start()
        reportAlive()
    }

    private func listenForOperators() {
        do throws(SystemError) {
            operatorListener = try Listener(loop, folder: directory, name: NodeEndpoint.socketName) {
                [gateway] descriptor in
                gateway.clients.postToOperatorLoop { TextAcceptor($0).acceptOperator(descriptor) }
            } exhausted: { [gateway] _ in
                gateway.clients.reportShortage(of: .descriptors)
            }
        } catch {
            log.warning("ddbnode status cannot reach this gateway", ["data": directory, "why": "\(error)"])
        }
    }

    /// If this throws, the previous keys and certificate stay in use.
    private func loadCredentials(_ settings: NodeSettings, isStart: Bool) throws(StartProblem) {
        let texts: [Substring] = String(decoding: settings.gateway.key?.bytes ?? [], as: UTF8.self).split(
            whereSeparator: \.isWhitespace
        )
        let keys: [GatewayKey] = texts.compactMap { GatewayKey(text: $0) }
        guard keys.count == texts.count, !keys.isEmpty || gateway.keys.isEmpty else {
            throw StartProblem(
                explanation: "gateway.key is missing, or is not a gateway's key; ddbnode join --gateway fetches one",
                code: ExitCode.usage
            )
        }
        do {
            try ClientCertificates.install(
                settings.tls,
                in: directory,
                address: "",
                into: gateway.encryption,
                isStart: isStart
            )
        } catch {
            throw StartProblem(explanation: "\(error)", code: ExitCode.usage)
        }
        if gateway.keys.isEmpty || settings.gateway != gateway.settings.gateway { gateway.keys = keys }
    }

    private func reportAlive() {
        gateway.clients.sharedState.watchdog.reportAlive(status: "gateway: \(gateway.healthProblem ?? "All is well.")")
        loop.after(milliseconds: 1000) { [self] in if !gateway.own.isDraining { reportAlive() } }
    }

    private func reload() {
        guard let readSettings else { return log.notice("nothing to reload: the gateway was started without --config") }
        do {
            let new: NodeSettings = try readSettings().get()
            try loadCredentials(new, isStart: false)
            let difference: (changed: [String], fixed: [String]) = NodeSettings.changedKeys(
                from: gateway.settings,
                to: new
            )
            gateway.settings.reload(from: new)
            gateway.clients.reloadSettings()
            NodeLog.setLevel(new.log.level.loggerLevel)
            log.notice(
                "configuration reloaded",
                [
                    "changed": difference.changed.joined(separator: ","),
                    "need_restart": difference.fixed.joined(separator: ","),
                ]
            )
        } catch {
            log.error("the configuration was not reloaded", ["problems": "\(error)"])
        }
    }

    // MARK: Stopping

    private func stop() {
        guard !gateway.own.isDraining else { flushLogsAndExit(ExitCode.failed) }
        ServiceNotifier.reportStopping()
        log.notice("stopping", ["clients": "\(gateway.clients.sharedState.slots.clientCount)"])
        gateway.own.isDraining = true
        gateway.announceStop()
        mysql.close()
        operatorListener?.close()
        // A successor may start while this gateway drains.
        close(lockDescriptor)
        drain(untilMs: EventLoop.nowMs() + gateway.settings.shutdown.drainTimeoutMs)
    }

    /// Clients may finish their work until the deadline. Then only the running statements may.
    private func drain(untilMs deadlineMs: Int) {
        guard gateway.clients.sharedState.slots.clientCount > 0, EventLoop.nowMs() < deadlineMs else {
            gateway.isStopping = true
            return gateway.clients.drain { [log] in
                log.notice("stopped")
                flushLogsAndExit(ExitCode.stopped)
            }
        }
        gateway.clients.broadcast { [idleMs = Self.drainIdleMs] in $0.closeSessions(idleForMs: idleMs) }
        loop.after(milliseconds: Self.drainPollMs) { [self] in drain(untilMs: deadlineMs) }
    }
}
