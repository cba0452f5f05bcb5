import CSystem
package import ClusterModel
package import Digests
import Dispatch
package import EventLoop
import Glibc
package import MariaDBConnector
package import MariaDBServer
package import NodeConfig
package import NodeLogging
import StatementGate
import SystemIO
import TLS

/// The node's MariaDB server: either a private one that the node runs, or an external one that it connects to.
@LoopActor package final class DatabaseServer {
    package enum Event {
        /// The server accepts connections.
        case up(version: String)
        case down(String)
        /// The server cannot start without intervention.
        case failed(String)
        /// No server is running, and none starts until `start` is called.
        case halted
        case stopped
    }

    /// The parameters for starting a private server.
    package struct StartParameters: Equatable {
        package var role: Role
        package var serverID: UInt32
        package var rollsBackWaitingCommits = false

        package init(role: Role, serverID: UInt32, rollsBack: Bool = false) {
            self.role = role
            self.serverID = serverID
            self.rollsBackWaitingCommits = rollsBack
        }
    }

    private static let externalRetryMs = 1000
    private static let slowConnectWarningMs = 1500
    private static let slowStartLogIntervalMs = 5000
    /// The connections reserved on a private server: up to 256 binlog readers for other nodes, the node's own
    /// connections, and those still closing.
    private static let reservedConnections = 384
    /// Each client loop has one connection for lookups and one for killing statements.
    private static let reservedConnectionsPerLoop = 2
    /// The largest `wait_timeout` that the server accepts, in seconds. The node itself decides when to close idle
    /// connections.
    package nonisolated static let waitTimeoutS = 31_536_000

    /// Work on the server's files that must run while the server is stopped.
    private struct FileReplacement {
        let work: @Sendable () throws -> Void
        let done: @LoopActor @Sendable ((any Error)?) -> Void
    }

    private static let fileReplacementQueue = DispatchQueue(label: "ddbnode.database-files")

    private let loop: EventLoop
    private let settings: DatabaseSettings
    private let onEvent: @LoopActor (Event) -> Void
    private var server: PrivateServer?
    private var livenessConnection: MariaDBConnection?
    private var connectAttempt: ConnectAttempt?
    private var isStopped = false
    private var version: String = ""
    /// The series of the server, even if it does not start. Nil until it is known.
    package private(set) var series: ServerSeries?
    /// The record of a private server's files, once it has run.
    package private(set) var files: SeriesRecord?
    package private(set) var isUpgrading: Bool = false
    /// The endpoint of a server that `suspend` has left running.
    private var suspendedEndpoint: DatabaseEndpoint?
    /// Whether the running server was started as a master's, and has since become a slave's without a restart.
    package private(set) var hasResumed: Bool = false
    /// Such a server does not restart by itself, because its options are a master's.
    private var replacesServerAtExit: Bool = false
    /// The process ID of a server that does not accept connections yet.
    private var startingPID: Int32?
    package private(set) var crashCount = 0
    /// Whether the private server's last start followed an unclean shutdown.
    package private(set) var startedAfterCrash = false
    /// Whether the private server is down after a clean shutdown.
    package var hasStoppedCleanly: Bool { access(pidFile, F_OK) != 0 }
    /// mariadbd removes this file when it shuts down cleanly.
    private let pidFile: String
    private let serverFactory: (@LoopActor (DatabaseServer, StartParameters) -> PrivateServer)?
    private var startParameters: StartParameters?
    private var pendingReplacement: FileReplacement?
    private let administratorAccount: DatabaseAccount
    private let clientAccount: DatabaseAccount
    private let grantingAccount: DatabaseAccount
    private let tls: DatabaseTLS?
    package private(set) var endpoint: DatabaseEndpoint?
    /// The `max_connections` that the private server was started with.
    package private(set) var connectionsMax = 0
    private var createdAccounts: [ServerAccount] = []
    private let log: NodeLog
    let identity: ServerIdentity = ServerIdentity()

    package init(
        _ loop: EventLoop,
        _ settings: NodeSettings,
        directory: String,
        log: NodeLog,
        event: @escaping @LoopActor (Event) -> Void
    ) throws(Digests.RandomSourceError) {
        self.loop = loop
        self.settings = settings.database
        self.onEvent = event
        self.log = log
        pidFile = directory + "/mariadb/mariadb.pid"
        tls = try? DatabaseTLS(isTrustedByServer: settings.database.mode == .private)
        switch settings.database.mode {
        case .private:
            // The prefix satisfies password validation plugins, which an adopted database may have installed.
            administratorAccount = DatabaseAccount(
                user: "ddbnode_admin",
                password: "DDb-0_" + (try Digests.randomHex(16))
            )
            clientAccount = DatabaseAccount(user: "ddbnode_client", password: "DDb-0_" + (try Digests.randomHex(16)))
            grantingAccount = DatabaseAccount(
                user: "ddbnode_accounts",
                password: "DDb-0_" + (try Digests.randomHex(16))
            )
        case .external:
            let password = settings.database.password.map { String(decoding: $0.bytes, as: UTF8.self) } ?? ""
            administratorAccount = DatabaseAccount(user: settings.database.user ?? "", password: password)
            clientAccount = administratorAccount
            grantingAccount = administratorAccount
        }
        guard settings.database.mode == .private else {
            serverFactory = nil
            return
        }
        serverFactory = { $0.makeServer(settings, directory, $1) }
    }

    private func makeServer(_ settings: NodeSettings, _ directory: String, _ start: StartParameters) -> PrivateServer {
        var options = PrivateServerOptions(directory: directory, serverID: start.serverID, role: start.role)
        options.rollsBackWaitingCommits = start.rollsBackWaitingCommits
        options.program = settings.database.serverProgramPath
        options.installProgram = settings.database.installProgramPath
        let preparedMax: Int = PreparedStatementLimits.serverMax(connectionsMax: settings.pool.connectionsMax)
        options.operatorSettings =
            [ServerSetting(name: "max-prepared-stmt-count", value: "\(preparedMax)")]
            + settings.database.options.map { ServerSetting(name: $0.name, value: $0.value) }
        // This option comes after the operator's options, so that it overrides them.
        options.operatorSettings.append(ServerSetting(name: "init-slave", value: SessionVariables.applierSetupSQL))
        // The setup statement turns logging on in a single applier thread. Parallel workers do not run it.
        options.operatorSettings.append(
            ServerSetting(name: "log-slave-updates", value: settings.database.appliesInParallel ? "1" : "0")
        )
        let loops = settings.clientLoopCount(cores: MachineResources().coreCount(schedulable: Int(ddb_core_count())))
        options.connectionsMax =
            settings.pool.connectionsMax + Self.reservedConnections + Self.reservedConnectionsPerLoop * loops
        connectionsMax = options.connectionsMax
        options.accounts = accounts(files: settings.session.allowsFileAccess)
        options.tlsCredentials = tls.map {
            (
                String(decoding: $0.serverIdentity.key + $0.serverIdentity.certificates, as: UTF8.self),
                String(decoding: $0.caCertificates, as: UTF8.self)
            )
        }
        createdAccounts = options.accounts
        return PrivateServer(options: options) { [weak self] event in
            LoopActor.post { self?.handleServerEvent(event) }
        }
    }

    /// Returns the statements that restore the node's accounts to their state at the server's start. See
    /// `AccountScript`.
    func accountStatements(replacing: Bool) -> [String] {
        (try? AccountScript.statements(for: createdAccounts, replacing: replacing)) ?? []
    }

    private func accounts(files: Bool) -> [ServerAccount] {
        NodeAccounts.all(
            administrator: administratorAccount,
            client: clientAccount,
            granting: grantingAccount,
            files: files
        )
    }

    package func start(_ how: StartParameters) {
        startParameters = how
        if let suspended = suspendedEndpoint.take() {
            return resume(at: suspended, rollsBack: how.rollsBackWaitingCommits)
        }
        switch settings.mode {
        case .private: if server == nil, pendingReplacement == nil { startServer() }
        case .external: if livenessConnection == nil { connectExternal() }
        }
    }

    private func startServer() {
        guard !isStopped, let startParameters else { return }
        startedAfterCrash = !hasStoppedCleanly
        hasResumed = false
        replacesServerAtExit = false
        server = serverFactory?(self, startParameters)
        server?.start()
    }

    /// Stops the private server until the next `start`, and then reports `halted`. `killing` stops it immediately, so
    /// that no commit that waits for a quorum can complete.
    package func halt(killing: Bool) {
        startParameters = nil
        guard let server else { return onEvent(.halted) }
        endpoint = nil
        server.stop(killing: killing)
    }

    /// Like `halt`, but the server keeps running, and the next `start` reports it as up. It must have a slave's
    /// settings and no sessions.
    package func suspend() {
        startParameters = nil
        replacesServerAtExit = true
        server?.disableRestart()
        suspendedEndpoint = endpoint.take()
        onEvent(.halted)
    }

    private func resume(at suspended: DatabaseEndpoint, rollsBack: Bool) {
        guard !rollsBack else { return server?.stop(killing: true) ?? () }
        endpoint = suspended
        hasResumed = true
        startedAfterCrash = false
        loop.after(milliseconds: 0) { [self] in
            if endpoint != nil, hasResumed, !isStopped { onEvent(.up(version: version)) }
        }
    }

    /// Disables the automatic restart of the running server. See `PrivateServer.disableRestart()`.
    package func disableRestart() {
        replacesServerAtExit = false
        server?.disableRestart()
    }

    /// Whether the server accepts PROXY headers, and so matches accounts by the client's address. Otherwise it sees the
    /// node's address.
    package private(set) lazy var acceptsProxyHeaders = settings.mode == .private

    /// - Parameter networks: an external server's `proxy_protocol_networks`, in which `localhost` means its Unix
    ///   socket.
    package func setProxyNetworks(_ networks: String) {
        let listed = networks.split { $0 == "," || $0 == " " }
        let names: Set<Substring> =
            settings.socketPath != nil
            ? ["*", "localhost"] : settings.host == "127.0.0.1" ? ["*", "127.0.0.1"] : ["*"]
        acceptsProxyHeaders = listed.contains(where: names.contains)
    }

    /// Creates the TLS transport for accounts that require TLS.
    private var tlsTransportFactory: (@Sendable (NegotiatedTLS) throws(TransportError) -> any Transport)? {
        guard let tls else { return nil }
        return { (client: NegotiatedTLS) throws(TransportError) -> any Transport in try tls.transport(like: client) }
    }

    // MARK: Targets

    /// The node's own statements must not depend on the session defaults that an operator chose for applications.
    package nonisolated static let administratorSetupSQL = """
        SET NAMES utf8mb4 COLLATE utf8mb4_general_ci, SESSION sql_mode='', max_statement_time=0, autocommit=1, \
        wait_timeout=\(waitTimeoutS), completion_type=NO_CHAIN, sql_select_limit=\(UInt64.max), \
        max_join_size=\(UInt64.max), sql_big_selects=1, sql_safe_updates=0, group_concat_max_len=\(1 << 28), \
        max_session_mem_used=\(Int64.max), idle_transaction_timeout=0, idle_readonly_transaction_timeout=0, \
        idle_write_transaction_timeout=0, enforce_storage_engine=NULL, query_cache_type=OFF, \
        system_versioning_asof=DEFAULT, sql_if_exists=0
        """

    /// The target of the node's own connections.
    package var administratorTarget: DatabaseTarget? {
        endpoint.map {
            var target = DatabaseTarget(
                endpoint: $0,
                account: administratorAccount,
                setup: [Self.administratorSetupSQL]
            )
            target.serverIdentity = identity
            return target
        }
    }

    /// Returns the target of clients' connections. The `setup` statements initialize each session.
    package func clientTarget(setup: [String], multiStatements: Bool) -> DatabaseTarget? {
        endpoint.map {
            var target = DatabaseTarget(
                endpoint: $0,
                account: clientAccount,
                setup: setup,
                multiStatements: multiStatements
            )
            target.acceptsProxyHeader = acceptsProxyHeaders
            target.tlsTransportFactory = tlsTransportFactory
            return target
        }
    }

    package var administratorLogin: DatabaseAccount { administratorAccount }
    /// The account that runs a client's account management statement, such as GRANT, after the statement gate has
    /// classified it.
    package var grantingLogin: DatabaseAccount { grantingAccount }

    // MARK: Private

    private func handleServerEvent(_ event: ServerEvent) {
        isUpgrading = event == .upgrading
        switch event {
        case .seriesFound(let found): series = found
        case .upgrading:
            startingPID = nil
            log.logAndAudit("upgrading the database's files", ["to": series?.description ?? "-"])
        case .creating: log.notice("creating the database")
        case .orphanStopped(let pid):
            log.warning("a database left behind by an earlier run was stopped", ["pid": "\(pid)"])
        case .starting(let pid):
            log.info("database starting", ["pid": "\(pid)"])
            logSlowStart(pid)
        case .ready(let server):
            startingPID = nil
            endpoint = .socket(server.socket)
            version = server.version
            hasResumed = false
            files = server.files
            log.info("database ready", ["pid": "\(server.pid)", "version": server.version])
            self.onEvent(.up(version: server.version))
        case .exited(let exit):
            endpoint = nil
            suspendedEndpoint = nil
            startingPID = nil
            log.error(
                "database died",
                [
                    "how": exit.explanation, "restart_ms": exit.restartInMs.map { "\($0)" } ?? "-",
                    "failures": "\(exit.failuresInARow)", "log": exit.lastLogLines.suffix(3).joined(separator: " | "),
                ]
            )
            crashCount += 1
            startedAfterCrash = true
            // The server's log lines are left out, because they may contain SQL.
            AuditLog.shared.addEvent("database died", [("how", exit.explanation)])
            self.onEvent(.down("it \(exit.explanation)" + (exit.restartInMs == nil ? "" : "; it is started again")))
        case .failed(let problem):
            endpoint = nil
            startingPID = nil
            self.onEvent(.failed(problem.description))
        case .stopped:
            endpoint = nil
            startingPID = nil
            server = nil
            if isStopped { return self.onEvent(.stopped) }
            if let pendingReplacement { return runReplacement(pendingReplacement) }
            guard replacesServerAtExit, startParameters != nil else { return self.onEvent(.halted) }
            startServer()
        }
    }

    /// Logs periodically during a slow start, so that a long crash recovery is not mistaken for a hung node.
    private func logSlowStart(_ pid: Int32) {
        startingPID = pid
        loop.after(milliseconds: Self.slowStartLogIntervalMs) { [weak self] in
            guard let self, self.startingPID == pid, !self.isStopped else { return }
            self.log.warning("the database is still starting; see mariadb.log in the data directory", ["pid": "\(pid)"])
            self.logSlowStart(pid)
        }
    }

    // MARK: Replacing

    /// Stops the private server, runs `work` on a queue where it may block, and starts the server again. `done`
    /// receives any error from `work`.
    package func replaceFiles(
        _ work: @escaping @Sendable () throws -> Void,
        done: @escaping @LoopActor @Sendable ((any Error)?) -> Void
    ) {
        guard !isStopped, pendingReplacement == nil else { return }
        let new = FileReplacement(work: work, done: done)
        pendingReplacement = new
        endpoint = nil
        suspendedEndpoint = nil
        onEvent(.down("its files are being replaced"))
        if let server { server.stop() } else { runReplacement(new) }
    }

    private func runReplacement(_ replacement: FileReplacement) {
        // Release the old server before the next one takes its lock.
        server = nil
        Self.fileReplacementQueue.async {
            var problem: (any Error)?
            do { try replacement.work() } catch { problem = error }
            let found = problem
            LoopActor.post { [weak self] in self?.finishReplacement(found) }
        }
    }

    private func finishReplacement(_ problem: (any Error)?) {
        let done = pendingReplacement?.done
        pendingReplacement = nil
        if isStopped { return onEvent(.stopped) }
        startServer()
        done?(problem)
    }

    // MARK: External

    private func connectExternal() {
        guard !isStopped else { return }
        let endpoint: DatabaseEndpoint =
            if let socket = settings.socketPath { .socket(socket) } else {
                .tcp(host: settings.host ?? "127.0.0.1", port: UInt16(clamping: settings.port))
            }
        let setup = ["SET SESSION wait_timeout=\(Self.waitTimeoutS)"]
        let target = DatabaseTarget(endpoint: endpoint, account: administratorAccount, setup: setup)
        let patience = loop.after(milliseconds: Self.slowConnectWarningMs) { [log] in
            log.warning("no answer yet from the database", ["database": "\(endpoint)"])
        }
        connectAttempt = MariaDBConnection.open(loop, target, for: self) { this, result in
            this.loop.cancel(patience)
            this.connectAttempt = nil
            switch result {
            case .success(let connection):
                this.livenessConnection = connection
                this.endpoint = endpoint
                this.series = ServerSeries(version: connection.serverVersion)
                connection.onLostWhileIdle = { [weak this] in this?.handleExternalDisconnect("it closed the connection")
                }
                this.onEvent(.up(version: connection.serverVersion))
            case .failure(let error) where error.number == 1045 || error.number == 1698 || error.number == 1130:
                this.onEvent(.failed("the database at \(endpoint) refuses the node's account: \(error)"))
            case .failure(let error): this.handleExternalDisconnect("\(endpoint): \(error)")
            }
        }
    }

    /// Closes the connection to the external server and reconnects.
    package func reconnect(_ why: String) {
        guard !isStopped, livenessConnection != nil else { return }
        livenessConnection?.onLostWhileIdle = nil
        handleExternalDisconnect(why)
    }

    private func handleExternalDisconnect(_ why: String) {
        livenessConnection?.close()
        livenessConnection = nil
        endpoint = nil
        log.warning("no connection to the database; trying again", ["why": why])
        onEvent(.down(why))
        loop.after(milliseconds: Self.externalRetryMs) { [weak self] in self?.connectExternal() }
    }

    // MARK: Stopping

    /// Stops the server for good, and then reports `stopped`. `killing` has the same meaning as in `halt`.
    package func stop(killing: Bool = false) {
        isStopped = true
        suspendedEndpoint = nil
        connectAttempt?.cancel()
        livenessConnection?.close()
        livenessConnection = nil
        // During a replacement, `stopped` is reported when the work is done.
        if let server { server.stop(killing: killing) } else if pendingReplacement == nil { onEvent(.stopped) }
    }
}
