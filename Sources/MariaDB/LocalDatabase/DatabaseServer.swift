import CSystem
package import ClusterModel
package import Digests
import Dispatch
package import EventLoop
import Glibc
package import MariaDBConnector
import MariaDBServer
package import NodeConfig
package import NodeLogging
import StatementGate
import TLS

/// The database under the node: a private one that it runs, or an external one that it was given.
@LoopActor package final class DatabaseServer {
    package enum Event {
        /// It takes connections.
        case up(version: String)
        case down(String)
        /// It will not come up by itself.
        case failed(String)
        /// No server runs, and none is started before somebody says how.
        case halted
        case stopped
    }

    /// How a private server is started.
    package struct ServerStart: Equatable {
        package var role: Role
        package var serverID: UInt32
        /// What waits for other nodes is taken back.
        package var rollsBack = false

        package init(role: Role, serverID: UInt32, rollsBack: Bool = false) {
            self.role = role
            self.serverID = serverID
            self.rollsBack = rollsBack
        }
    }

    private static let externalRetryMs = 1000
    private static let patienceMs = 1500
    private static let startTellsMs = 5000
    /// Of a private database, besides the clients': a binlog reader for each of 256 links, the node's own, and those that are only just being closed.
    private static let ownConnections = 384
    /// Each loop that serves clients looks things up by one, and ends statements by another.
    private static let ownConnectionsOfLoop = 2
    /// The most the server takes, in seconds: when an idle connection ends is for the node to say.
    package static let waitTimeoutS = 31_536_000

    /// What is to be done while no server runs.
    private struct Replacement {
        let work: @Sendable () throws -> Void
        let done: @LoopActor @Sendable ((any Error)?) -> Void
    }

    private static let replacing = DispatchQueue(label: "ddbnode.database-files")

    private let loop: EventLoop
    private let settings: DatabaseSettings
    private let event: @LoopActor (Event) -> Void
    private var server: PrivateServer?
    private var watch: MariaDBConnection?
    private var opening: ConnectAttempt?
    private var isStopped = false
    /// Of a server that does not take connections yet.
    private var startingPID: Int32?
    package private(set) var crashes = 0
    /// The private server did not shut down cleanly before its last start.
    package private(set) var startedAfterCrash = false
    /// mariadbd removes this file when it shuts down cleanly.
    private let pidFile: String
    private let remake: (@LoopActor (DatabaseServer, ServerStart) -> PrivateServer)?
    private var serverStart: ServerStart?
    private var replacement: Replacement?
    private let administratorAccount: DatabaseAccount
    private let clientAccount: DatabaseAccount
    private let grantingAccount: DatabaseAccount
    private let tls: DatabaseTLS?
    package private(set) var endpoint: DatabaseEndpoint?
    /// What the private server was started for.
    package private(set) var connectionsMax = 0
    /// As the private server made them at its start.
    private var madeAccounts: [ServerAccount] = []
    private let log: NodeLog

    package init(
        _ loop: EventLoop, _ settings: NodeSettings, directory: String, log: NodeLog,
        event: @escaping @LoopActor (Event) -> Void
    ) throws(Digests.NoRandomness) {
        self.loop = loop
        self.settings = settings.database
        self.event = event
        self.log = log
        pidFile = directory + "/mariadb/mariadb.pid"
        tls = try? DatabaseTLS(isTrustedByServer: settings.database.mode == .private)
        switch settings.database.mode {
        case .private:
            // The prefix satisfies password validation plugins, which an adopted database may have installed.
            administratorAccount = DatabaseAccount(user: "ddbnode_admin", password: "DDb-0_" + (try Digests.randomHex(16)))
            clientAccount = DatabaseAccount(user: "ddbnode_client", password: "DDb-0_" + (try Digests.randomHex(16)))
            grantingAccount = DatabaseAccount(user: "ddbnode_accounts", password: "DDb-0_" + (try Digests.randomHex(16)))
        case .external:
            let password = settings.database.password.map { String(decoding: $0.bytes, as: UTF8.self) } ?? ""
            administratorAccount = DatabaseAccount(user: settings.database.user ?? "", password: password)
            clientAccount = administratorAccount
            grantingAccount = administratorAccount
        }
        guard settings.database.mode == .private else {
            remake = nil
            return
        }
        remake = { $0.makeServer(settings, directory, $1) }
    }

    private func makeServer(_ settings: NodeSettings, _ directory: String, _ start: ServerStart) -> PrivateServer {
        var options = PrivateServerOptions(directory: directory, serverID: start.serverID, role: start.role)
        options.rollsBack = start.rollsBack
        options.program = settings.database.program
        options.installProgram = settings.database.installProgram
        options.extra = settings.database.options.map { ServerSetting(name: $0.name, value: $0.value) }
        // After the operator's, so that it wins.
        options.extra.append(ServerSetting(name: "init-slave", value: SessionVariables.forAppliers))
        let loops = settings.clientLoops(cores: Int(ddb_core_count()))
        options.connectionsMax = settings.pool.connectionsMax + Self.ownConnections + Self.ownConnectionsOfLoop * loops
        connectionsMax = options.connectionsMax
        options.accounts = accounts(files: settings.session.files)
        options.encryption = tls.map {
            (String(decoding: $0.server.key + $0.server.certificates, as: UTF8.self), String(decoding: $0.authorities, as: UTF8.self))
        }
        madeAccounts = options.accounts
        return PrivateServer(options: options) { [weak self] event in
            LoopActor.post { self?.heard(event) }
        }
    }

    /// What makes the node's accounts again as they were at the private server's start; see `AccountScript`.
    func accountStatements(replacing: Bool) -> [String] { (try? AccountScript.statements(for: madeAccounts, replacing: replacing)) ?? [] }

    private func accounts(files: Bool) -> [ServerAccount] {
        NodeAccounts.all(administrator: administratorAccount, client: clientAccount, granting: grantingAccount, files: files)
    }

    package func start(_ how: ServerStart) {
        serverStart = how
        switch settings.mode {
        case .private: if server == nil, replacement == nil { startServer() }
        case .external: if watch == nil { connectExternal() }
        }
    }

    private func startServer() {
        guard !isStopped, let serverStart else { return }
        startedAfterCrash = access(pidFile, F_OK) == 0
        server = remake?(self, serverStart)
        server?.start()
    }

    /// The private server ends, and is not started before `start` says how; ends in `halted`. `killing`: at once, so that nothing is let through that
    /// waits for other nodes.
    package func halt(killing: Bool) {
        serverStart = nil
        guard let server else { return event(.halted) }
        endpoint = nil
        server.stop(killing: killing)
    }

    /// From now on its end is not followed by another start: see `halt`.
    package func neverRestart() { server?.neverRestart() }

    /// The server lets the node tell where a client is, and matches accounts by that; else all clients count as the node.
    package private(set) lazy var acceptsProxyHeaders = settings.mode == .private

    /// - Parameter networks: an external server's `proxy_protocol_networks`: who may tell; `localhost` is whoever comes by its socket.
    package func setProxyNetworks(_ networks: String) {
        let listed = networks.split { $0 == "," || $0 == " " }
        let names: Set<Substring> = settings.socket != nil ? ["*", "localhost"] : settings.host == "127.0.0.1" ? ["*", "127.0.0.1"] : ["*"]
        acceptsProxyHeaders = listed.contains(where: names.contains)
    }

    /// As an account that wants TLS reaches it.
    private var secure: (@Sendable (NegotiatedTLS) throws(TransportError) -> any Transport)? {
        guard let tls else { return nil }
        return { (client: NegotiatedTLS) throws(TransportError) -> any Transport in try tls.transport(like: client) }
    }

    // MARK: Targets

    /// The node's own statements must not depend on the session defaults that an operator chose for applications.
    private static let administratorSetup = """
        SET NAMES utf8mb4 COLLATE utf8mb4_general_ci, SESSION sql_mode='', max_statement_time=0, autocommit=1, wait_timeout=\(waitTimeoutS), \
        completion_type=NO_CHAIN, sql_select_limit=\(UInt64.max), max_join_size=\(UInt64.max), sql_big_selects=1, sql_safe_updates=0, \
        group_concat_max_len=\(1 << 28), max_session_mem_used=\(Int64.max), idle_transaction_timeout=0, idle_readonly_transaction_timeout=0, \
        idle_write_transaction_timeout=0, enforce_storage_engine=NULL, query_cache_type=OFF
        """

    /// The node's own connections.
    package var administrator: DatabaseTarget? {
        endpoint.map {
            DatabaseTarget(
                endpoint: $0, account: administratorAccount,
                setup: [Self.administratorSetup])
        }
    }

    /// Clients' connections; `setup` makes their sessions what the node expects.
    package func client(setup: [String], multiStatements: Bool) -> DatabaseTarget? {
        endpoint.map {
            var target = DatabaseTarget(endpoint: $0, account: clientAccount, setup: setup, multiStatements: multiStatements)
            target.acceptsProxyHeader = acceptsProxyHeaders
            target.secure = secure
            return target
        }
    }

    package var administratorLogin: DatabaseAccount { administratorAccount }
    /// Runs what the gate found to be one statement about accounts.
    package var grantingLogin: DatabaseAccount { grantingAccount }

    // MARK: Private

    private func heard(_ event: ServerEvent) {
        switch event {
        case .creating: log.notice("creating the database")
        case .orphanStopped(let pid): log.warning("a database left behind by an earlier run was stopped", ["pid": "\(pid)"])
        case .starting(let pid):
            log.info("database starting", ["pid": "\(pid)"])
            logSlowStart(pid)
        case .ready(let server):
            startingPID = nil
            endpoint = .socket(server.socket)
            log.info("database ready", ["pid": "\(server.pid)", "version": server.version])
            self.event(.up(version: server.version))
        case .exited(let exit):
            (endpoint, startingPID) = (nil, nil)
            log.error(
                "database died",
                [
                    "how": exit.explanation, "restart_ms": exit.restartInMs.map { "\($0)" } ?? "-", "failures": "\(exit.failuresInARow)",
                    "log": exit.lastLogLines.suffix(3).joined(separator: " | "),
                ])
            crashes += 1
            startedAfterCrash = true
            // What the server logs may hold SQL.
            AuditLog.node.add("database died", [("how", exit.explanation)])
            self.event(.down("it \(exit.explanation)" + (exit.restartInMs == nil ? "" : "; it is started again")))
        case .failed(let problem):
            (endpoint, startingPID) = (nil, nil)
            self.event(.failed(problem.description))
        case .stopped:
            (endpoint, startingPID) = (nil, nil)
            server = nil
            if isStopped { return self.event(.stopped) }
            if let replacement { replace(replacement) } else { self.event(.halted) }
        }
    }

    /// A recovery may take long, and is not to pass for a node that hangs.
    private func logSlowStart(_ pid: Int32) {
        startingPID = pid
        loop.after(milliseconds: Self.startTellsMs) { [weak self] in
            guard let self, self.startingPID == pid, !self.isStopped else { return }
            self.log.warning("the database is still starting; mariadb.log in the data folder tells what it does", ["pid": "\(pid)"])
            self.logSlowStart(pid)
        }
    }

    // MARK: Replacing

    /// Stops the private server, does `work` where it may wait, and starts a server on what is there then; `done` hears what went wrong.
    package func replaceFiles(_ work: @escaping @Sendable () throws -> Void, done: @escaping @LoopActor @Sendable ((any Error)?) -> Void) {
        guard !isStopped, replacement == nil else { return }
        let new = Replacement(work: work, done: done)
        replacement = new
        endpoint = nil
        event(.down("its files are being replaced"))
        if let server { server.stop() } else { replace(new) }
    }

    private func replace(_ replacement: Replacement) {
        // Gone before the next one takes its lock.
        server = nil
        Self.replacing.async {
            var problem: (any Error)?
            do { try replacement.work() } catch { problem = error }
            let found = problem
            LoopActor.post { [weak self] in self?.replaced(found) }
        }
    }

    private func replaced(_ problem: (any Error)?) {
        let done = replacement?.done
        replacement = nil
        if isStopped { return event(.stopped) }
        startServer()
        done?(problem)
    }

    // MARK: External

    private func connectExternal() {
        guard !isStopped else { return }
        let endpoint: DatabaseEndpoint =
            if let socket = settings.socket { .socket(socket) } else {
                .tcp(host: settings.host ?? "127.0.0.1", port: UInt16(clamping: settings.port))
            }
        let setup = ["SET SESSION wait_timeout=\(Self.waitTimeoutS)"]
        let target = DatabaseTarget(endpoint: endpoint, account: administratorAccount, setup: setup)
        let patience = loop.after(milliseconds: Self.patienceMs) { [log] in
            log.warning("no answer yet from the database", ["database": "\(endpoint)"])
        }
        opening = MariaDBConnection.open(loop, target, for: self) { this, result in
            this.loop.cancel(patience)
            this.opening = nil
            switch result {
            case .success(let connection):
                this.watch = connection
                this.endpoint = endpoint
                connection.lostWhileIdle = { [weak this] in this?.lostExternal("it closed the connection") }
                this.event(.up(version: connection.serverVersion))
            case .failure(let error) where error.number == 1045 || error.number == 1698 || error.number == 1130:
                this.event(.failed("the database at \(endpoint) refuses the node's account: \(error)"))
            case .failure(let error): this.lostExternal("\(endpoint): \(error)")
            }
        }
    }

    /// Lets go of the external server and connects to it again.
    package func reconnect(_ why: String) {
        guard !isStopped, watch != nil else { return }
        watch?.lostWhileIdle = nil
        lostExternal(why)
    }

    private func lostExternal(_ why: String) {
        watch?.close()
        watch = nil
        endpoint = nil
        log.warning("no connection to the database; trying again", ["why": why])
        event(.down(why))
        loop.after(milliseconds: Self.externalRetryMs) { [weak self] in self?.connectExternal() }
    }

    // MARK: Stopping

    /// Ends in `.stopped`. `killing` as in `halt`.
    package func stop(killing: Bool = false) {
        isStopped = true
        opening?.cancel()
        watch?.close()
        watch = nil
        // Between two servers it ends when the work is done.
        if let server { server.stop(killing: killing) } else if replacement == nil { event(.stopped) }
    }
}
